// Draw the scan in three planes, with the contours of the findings' masks.
// It uses a 2D canvas, because many hospital desktops have no GPU.
/** @import { BoxMask, Finding, Grid, Lps, Volume, Zyx } from "./types.js" */
/** @import { Ruler } from "./ruler.js" */
import { centerVoxel, containsVoxel, stridesOf } from "./arrays.js";
import { exactCenter, lpsToIndex } from "./geometry.js";
import { clamp } from "./numbers.js";
import { rulerLengthMm } from "./ruler.js";

/** @typedef {{left: number, top: number, width: number, height: number}} Rectangle */

/**
 * @typedef {object} Plane
 * @property {number} normal The scan's axis that is perpendicular to it; 0 is z.
 * @property {number} horizontal The scan's axis that runs to the right.
 * @property {number} vertical
 * @property {1 | -1} downwards -1 if the vertical axis runs upwards: the head is at the top.
 * @property {string} leftLabel The patient's side that is on the left: right or anterior.
 * @property {string} topLabel Anterior or superior.
 * @property {Rectangle} layout Its place beside the other two, in fractions of the canvas.
 */

/**
 * A plane as it is shown now: its place in CSS pixels, and the matrix from its voxels to these.
 * @typedef {Plane & {area: Rectangle, voxelsToPixels: DOMMatrix}} Pane
 */

/** @type {Record<string, Plane>} */
const PLANES = {
  axial: {
    normal: 0,
    horizontal: 2,
    vertical: 1,
    downwards: 1,
    leftLabel: "R",
    topLabel: "A",
    layout: { left: 0, top: 0, width: 0.62, height: 1 },
  },
  coronal: {
    normal: 1,
    horizontal: 2,
    vertical: 0,
    downwards: -1,
    leftLabel: "R",
    topLabel: "S",
    layout: { left: 0.62, top: 0, width: 0.38, height: 0.5 },
  },
  sagittal: {
    normal: 2,
    horizontal: 1,
    vertical: 0,
    downwards: -1,
    leftLabel: "A",
    topLabel: "S",
    layout: { left: 0.62, top: 0.5, width: 0.38, height: 0.5 },
  },
};
const WHOLE_CANVAS = { left: 0, top: 0, width: 1, height: 1 };
const COLOURS = {
  selectedMask: "#ffc800",
  tightMask: "#ff6ad5",
  otherMask: "#4cc2ff",
  crosshair: "#7dff8a90",
  ruler: "#00ffff",
};
/** The crosshair leaves this much free around its centre, so that it hides no nodule. */
const CROSSHAIR_GAP_PX = 40;
const RULER_END_PX = 4;

/** @typedef {{first: number, last: number}} Slab The indices of its outermost slices. */

/**
 * @typedef {object} ViewState
 * @property {Zyx} cursor The voxel where the planes meet.
 * @property {Zyx} zoomCenter The voxel in the middle of each pane, when zoomed in.
 * @property {number} zoom At 1, the scan just fits.
 * @property {string} plane A key of `PLANES`, or "all".
 * @property {number[]} displayWindow The values that are black and white.
 * @property {number} slabMm The thickness of the maximum intensity projection; 0 for one slice.
 * @property {Grid | null} scaleOf Another scan, at whose scale this one is shown around `zoomCenter`.
 * @property {string} caption Written into the main pane.
 * @property {Ruler | null} ruler
 * @property {boolean} showsMasks
 * @property {Finding[]} findings
 * @property {Finding | null} selected One of the findings.
 */

/** @param {HTMLCanvasElement} canvas */
function contextOf(canvas) {
  const context = canvas.getContext("2d");
  if (!context) throw new Error("this browser can't draw on a canvas");
  return context;
}

/** Shows a scan and its masks on a canvas. It dispatches a "change" event after each `update`. */
export class Viewer extends EventTarget {
  /** @type {Readonly<ViewState>} Change it with `update`. */
  state = {
    cursor: [0, 0, 0],
    zoomCenter: [0, 0, 0],
    zoom: 1,
    plane: "all",
    displayWindow: [0, 1],
    slabMm: 0,
    scaleOf: null,
    caption: "",
    ruler: null,
    showsMasks: true,
    findings: [],
    selected: null,
  };
  #canvas;
  #context;
  /** @type {Map<number, {key: string, canvas: HTMLCanvasElement}>} The last slice by `normal`. */
  #sliceCache = new Map();
  #animationFrame = 0;

  /**
   * @param {HTMLCanvasElement} canvas
   * @param {Volume} scan
   * @param {boolean} isSideKnown Whether the scan's geometry can be trusted to tell left from right.
   */
  constructor(canvas, scan, isSideKnown) {
    super();
    /** @readonly */
    this.scan = scan;
    /** @readonly */
    this.isSideKnown = isSideKnown;
    this.#canvas = canvas;
    this.#context = contextOf(canvas);
    const center = centerVoxel(scan.shape);
    this.update({ cursor: center, zoomCenter: center });
    new ResizeObserver(() => this.update({})).observe(canvas);
  }

  /**
   * Change what is shown, and draw it with the next frame.
   * @param {Partial<ViewState>} changes
   */
  update(changes) {
    this.state = { ...this.state, ...changes };
    cancelAnimationFrame(this.#animationFrame);
    this.#animationFrame = requestAnimationFrame(() => this.#draw());
    this.dispatchEvent(new Event("change"));
  }

  /**
   * Move the cursor to the nearest voxel of the scan.
   * @param {Zyx} index
   */
  moveTo(index) {
    const { shape } = this.scan;
    const cursor = index.map((position, axis) => clamp(Math.round(position), 0, shape[axis] - 1));
    this.update({ cursor });
  }

  /**
   * @param {number} axis
   * @param {number} numVoxels
   */
  moveBy(axis, numVoxels) {
    const { cursor } = this.state;
    this.moveTo(cursor.with(axis, cursor[axis] + numVoxels));
  }

  /**
   * Move the cursor to a point, and zoom around it.
   * @param {Lps} point
   */
  centerOn(point) {
    this.moveTo(lpsToIndex(this.scan, point));
    this.update({ zoomCenter: this.state.cursor });
  }

  /** The largest pane, which keys and buttons act on. */
  get mainPane() {
    return this.#panes()[0];
  }

  /**
   * Return the pane under a pointer.
   * @param {MouseEvent} event
   */
  paneAt({ offsetX, offsetY }) {
    const pane = this.#panes().findLast(({ area }) => offsetX >= area.left && offsetY >= area.top);
    return pane ?? this.mainPane;
  }

  /**
   * Return the fractional index under a pointer, in a pane's slice.
   * @param {MouseEvent} event
   * @param {Pane} pane
   * @returns {Zyx}
   */
  indexAt({ offsetX, offsetY }, { horizontal, vertical, voxelsToPixels }) {
    const { x, y } = voxelsToPixels.inverse().transformPoint({ x: offsetX, y: offsetY });
    return this.state.cursor.with(horizontal, x).with(vertical, y);
  }

  #panes() {
    const { plane: name } = this.state;
    if (name !== "all") return [this.#layOut(PLANES[name], WHOLE_CANVAS)];
    return Object.values(PLANES).map((plane) => this.#layOut(plane, plane.layout));
  }

  /**
   * Return a plane's pane: its area on the canvas, and the matrix from voxel indices to pixels.
   * @param {Plane} plane
   * @param {Rectangle} layout In fractions of the canvas.
   * @returns {Pane}
   */
  #layOut(plane, layout) {
    const { horizontal, vertical, downwards } = plane;
    const { shape, spacingMm } = this.scan;
    const { zoom, zoomCenter, scaleOf } = this.state;
    const { clientWidth, clientHeight } = this.#canvas;
    const area = {
      left: layout.left * clientWidth,
      top: layout.top * clientHeight,
      width: layout.width * clientWidth,
      height: layout.height * clientHeight,
    };
    const fitted = scaleOf ?? this.scan;
    const widthMm = fitted.shape[horizontal] * fitted.spacingMm[horizontal];
    const heightMm = fitted.shape[vertical] * fitted.spacingMm[vertical];
    const pixelsPerMm = zoom * Math.min(area.width / widthMm, area.height / heightMm);
    const center = zoom > 1 || scaleOf ? zoomCenter : exactCenter(shape);
    const voxelsToPixels = new DOMMatrix()
      .translate(area.left + area.width / 2, area.top + area.height / 2)
      .scale(pixelsPerMm * spacingMm[horizontal], pixelsPerMm * spacingMm[vertical] * downwards)
      .translate(-center[horizontal], -center[vertical]);
    return { ...plane, area, voxelsToPixels };
  }

  #draw() {
    const context = this.#context;
    // Setting the size also clears the canvas.
    this.#canvas.width = this.#canvas.clientWidth * devicePixelRatio;
    this.#canvas.height = this.#canvas.clientHeight * devicePixelRatio;
    context.scale(devicePixelRatio, devicePixelRatio);
    for (const pane of this.#panes()) {
      const { left, top, width, height } = pane.area;
      context.save();
      context.beginPath();
      context.rect(left + 1, top + 1, width - 2, height - 2);
      context.clip();
      if (this.#isInScan(pane.normal)) this.#drawVoxels(pane);
      if (this.state.showsMasks) this.#drawMasks(pane);
      this.#drawCrosshair(pane);
      this.#drawRuler(pane);
      this.#drawLabels(pane);
      context.restore();
    }
    this.#drawText(this.state.caption, 8, 18);
  }

  /** @param {Pane} pane */
  #drawVoxels(pane) {
    const context = this.#context;
    const { a, b, c, d, e, f } = pane.voxelsToPixels;
    context.save();
    context.transform(a, b, c, d, e, f);
    // An index is a voxel's centre, and the canvas draws from corners.
    context.translate(-0.5, -0.5);
    context.drawImage(this.#currentSlice(pane), 0, 0);
    context.restore();
  }

  /**
   * Return a canvas with the plane's slice or slab at the cursor. It is cached per plane.
   * @param {Plane} plane
   */
  #currentSlice(plane) {
    const { displayWindow } = this.state;
    const slab = this.#slab(plane.normal);
    const key = `${slab.first} ${slab.last} ${displayWindow}`;
    const cached = this.#sliceCache.get(plane.normal);
    if (cached?.key === key) return cached.canvas;

    const image = renderSlab(this.scan, plane, slab, displayWindow);
    const canvas = cached?.canvas ?? document.createElement("canvas");
    canvas.width = image.width;
    canvas.height = image.height;
    contextOf(canvas).putImageData(image, 0, 0);
    this.#sliceCache.set(plane.normal, { key, canvas });
    return canvas;
  }

  /**
   * Return whether the cursor is within the scan along an axis. In the earlier scan's viewer it
   * may not, since that cursor follows the present scan's.
   * @param {number} normal
   */
  #isInScan(normal) {
    const position = this.state.cursor[normal];
    return position >= 0 && position < this.scan.shape[normal];
  }

  /**
   * Return the slices around the cursor that are projected into one picture.
   * @param {number} normal
   * @returns {Slab}
   */
  #slab(normal) {
    const { cursor, slabMm } = this.state;
    const { shape, spacingMm } = this.scan;
    const numSlices = Math.max(1, Math.round(slabMm / spacingMm[normal]));
    const first = cursor[normal] - Math.floor(numSlices / 2);
    return { first: Math.max(first, 0), last: Math.min(first + numSlices, shape[normal]) - 1 };
  }

  /** @param {Pane} pane */
  #drawMasks(pane) {
    const { findings, selected } = this.state;
    if (selected?.tightMask) this.#drawContour(pane, selected.tightMask, COLOURS.tightMask);
    for (const finding of findings) {
      const colour = finding === selected ? COLOURS.selectedMask : COLOURS.otherMask;
      if (finding.mask) this.#drawContour(pane, finding.mask, colour);
    }
  }

  /**
   * @param {Pane} pane
   * @param {BoxMask} mask
   * @param {string} colour
   */
  #drawContour(pane, mask, colour) {
    // The path is transformed instead of the context, so that the line's width stays in pixels.
    const path = new Path2D();
    path.addPath(traceContour(mask, pane, this.state.cursor), pane.voxelsToPixels);
    this.#context.strokeStyle = colour;
    this.#context.lineWidth = 1.5;
    this.#context.stroke(path);
  }

  /** @param {Pane} pane */
  #drawCrosshair({ horizontal, vertical, area, voxelsToPixels }) {
    const context = this.#context;
    const { cursor } = this.state;
    const { x, y } = voxelsToPixels.transformPoint({ x: cursor[horizontal], y: cursor[vertical] });
    context.fillStyle = COLOURS.crosshair;
    for (const sign of [-1, 1]) {
      context.fillRect(x + sign * CROSSHAIR_GAP_PX, y - 0.5, sign * area.width, 1);
      context.fillRect(x - 0.5, y + sign * CROSSHAIR_GAP_PX, 1, sign * area.height);
    }
  }

  /**
   * Draw the ruler and its length, if it is in the pane's slice.
   * @param {Pane} pane
   */
  #drawRuler({ normal, horizontal, vertical, voxelsToPixels }) {
    const { ruler, cursor } = this.state;
    if (ruler?.normal !== normal || ruler.from[normal] !== cursor[normal]) return;
    const context = this.#context;
    const [from, to] = [ruler.from, ruler.to].map((index) =>
      voxelsToPixels.transformPoint({ x: index[horizontal], y: index[vertical] }),
    );
    context.beginPath();
    context.moveTo(from.x, from.y);
    context.lineTo(to.x, to.y);
    for (const { x, y } of [from, to]) {
      context.rect(x - RULER_END_PX / 2, y - RULER_END_PX / 2, RULER_END_PX, RULER_END_PX);
    }
    context.strokeStyle = COLOURS.ruler;
    context.lineWidth = 1.5;
    context.stroke();
    this.#drawText(`${rulerLengthMm(this.scan, ruler).toFixed(1)} mm`, to.x + 8, to.y - 8);
  }

  /**
   * Draw the letters of the patient's sides, and the slice's number.
   * @param {Pane} pane
   */
  #drawLabels({ normal, leftLabel, topLabel, area }) {
    const { first, last } = this.#slab(normal);
    const slabMm = (last - first + 1) * this.scan.spacingMm[normal];
    const projection = last > first ? `, MIP ${slabMm.toFixed(1)} mm` : "";
    const sliceNumber = `${this.state.cursor[normal] + 1} / ${this.scan.shape[normal]}${projection}`;
    const labels = [
      { text: this.isSideKnown ? leftLabel : "?", x: 8, y: area.height / 2 - 6 },
      { text: topLabel, x: area.width / 2 + 6, y: 18 },
      { text: this.#isInScan(normal) ? sliceNumber : "not scanned", x: 8, y: area.height - 10 },
    ];
    for (const { text, x, y } of labels) this.#drawText(text, area.left + x, area.top + y);
  }

  /**
   * Draw white text with a black edge, from a point in CSS pixels.
   * @param {string} text
   * @param {number} x
   * @param {number} y
   */
  #drawText(text, x, y) {
    const context = this.#context;
    context.font = "600 14px system-ui";
    context.fillStyle = "#fff";
    context.strokeStyle = "#000";
    context.lineWidth = 3;
    context.strokeText(text, x, y);
    context.fillText(text, x, y);
  }
}

/**
 * Return a slab's maximum intensity projection as a grey image, with one pixel per voxel.
 * @param {Volume} scan
 * @param {Plane} plane
 * @param {Slab} slab
 * @param {number[]} displayWindow
 */
function renderSlab({ data, shape }, { normal, horizontal, vertical }, slab, [black, white]) {
  const strides = stridesOf(shape);
  const width = shape[horizontal];
  const height = shape[vertical];
  const image = new ImageData(width, height);
  const rgba = image.data;
  for (let row = 0; row < height; row++) {
    for (let column = 0; column < width; column++) {
      const inFirstSlice = row * strides[vertical] + column * strides[horizontal];
      let value = -Infinity;
      for (let slice = slab.first; slice <= slab.last; slice++) {
        value = Math.max(value, data[inFirstSlice + slice * strides[normal]]);
      }
      // The array clips it to 0 .. 255.
      const grey = (255 * (value - black)) / (white - black);
      const pixel = 4 * (row * width + column);
      rgba[pixel] = grey;
      rgba[pixel + 1] = grey;
      rgba[pixel + 2] = grey;
      rgba[pixel + 3] = 255;
    }
  }
  return image;
}

/**
 * Return the edges between a mask's voxels and the others, in the slice through the cursor.
 * @param {BoxMask} mask
 * @param {Plane} plane
 * @param {Zyx} cursor
 */
function traceContour(mask, { horizontal, vertical }, cursor) {
  const voxel = [...cursor];
  /** @type {(column: number, row: number) => boolean} */
  const isInside = (column, row) => {
    voxel[horizontal] = column;
    voxel[vertical] = row;
    return containsVoxel(mask, voxel);
  };
  const stopRow = mask.start[vertical] + mask.shape[vertical];
  const stopColumn = mask.start[horizontal] + mask.shape[horizontal];
  const edges = new Path2D();
  // Each voxel adds its edges to the previous column and row, as flat rectangles. So
  // the loops go one voxel beyond the box, for the last edges.
  for (let row = mask.start[vertical]; row <= stopRow; row++) {
    for (let column = mask.start[horizontal]; column <= stopColumn; column++) {
      const here = isInside(column, row);
      if (here !== isInside(column - 1, row)) edges.rect(column - 0.5, row - 0.5, 0, 1);
      if (here !== isInside(column, row - 1)) edges.rect(column - 0.5, row - 0.5, 1, 0);
    }
  }
  return edges;
}
