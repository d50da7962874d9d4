// The scan in three planes, with the findings' outlines. It needs no graphics card: many hospital desktops have none.
import { isInside } from "./shapes.js";
import { toIndex } from "./volume.js";

// By the axis that a plane is perpendicular to: its axes across and down, its share of the canvas, and the sides' letters.
const PLANES = [
  { across: 2, down: 1, place: [0, 0, 0.62, 1], letters: "RA" },
  { across: 2, down: 0, place: [0.62, 0, 0.38, 0.5], letters: "RS" },
  { across: 1, down: 0, place: [0.62, 0.5, 0.38, 0.5], letters: "AS" },
];
const COLOURS = { chosen: "#ffc800", tight: "#ff6ad5", other: "#4cc2ff", stroke: "#ffffff80", cross: "#7dff8a90" };
const GAP_PX = 40;

export class Viewer {
  /** @param {HTMLCanvasElement} canvas */
  constructor(canvas) {
    Object.assign(this, { canvas, findings: [], chosen: null, stroke: [], zoom: 1, view: "all", isOutlined: true });
    this.slices = PLANES.map(() => document.createElement("canvas"));
    new ResizeObserver(() => this.update()).observe(canvas);
  }

  /** @param {import("./volume.js").Volume} scan */
  open(scan) {
    const index = scan.shape.map((side) => side >> 1);
    this.update({ scan, index, middle: index, drawn: [] });
  }

  /** Change what is shown, and draw it with the next frame. */
  update(changes = {}) {
    Object.assign(this, changes);
    cancelAnimationFrame(this.frame);
    if (this.scan) this.frame = requestAnimationFrame(() => this.draw());
  }

  /** Move all planes to a voxel (z, y, x). */
  moveTo(index) {
    this.update({ index: index.map((v, a) => Math.max(0, Math.min(this.scan.shape[a] - 1, Math.round(v)))) });
  }

  /** Move all planes to an LPS point, and put it in their middle. */
  look(point) {
    this.moveTo(toIndex(this.scan, point));
    this.middle = this.index;
  }

  /** Return the planes that are shown: their box in the canvas, and the matrix from voxels to pixels. */
  panes() {
    const { shape, spacing_mm } = this.scan, size = [this.canvas.clientWidth, this.canvas.clientHeight];
    return PLANES.map((plane, axis) => {
      const box = (this.view === "all" ? plane.place : [0, 0, 1, 1]).map((share, k) => share * size[k % 2]), axes = [plane.across, plane.down];
      const scale = this.zoom * Math.min(...axes.map((a, k) => box[2 + k] / shape[a] / spacing_mm[a]));
      const [u, v] = axes.map((a) => (this.zoom > 1 ? this.middle[a] : (shape[a] - 1) / 2));
      // The head is at the top.
      const matrix = new DOMMatrix().translate(box[0] + box[2] / 2, box[1] + box[3] / 2)
        .scale(scale * spacing_mm[plane.across], scale * spacing_mm[plane.down] * (axis ? -1 : 1)).translate(-u, -v);
      return { ...plane, axis, box, matrix };
    }).filter(({ axis }) => this.view === "all" || Number(this.view) === axis);
  }

  /** Return the plane under a pointer. */
  paneAt({ offsetX: x, offsetY: y }) {
    const panes = this.panes();
    return panes.findLast(({ box }) => x >= box[0] && y >= box[1]) ?? panes[0];
  }

  /** Return the fractional index under a pointer, in a plane. */
  indexAt({ offsetX, offsetY }, { across, down, matrix }) {
    const { x, y } = matrix.inverse().transformPoint({ x: offsetX, y: offsetY });
    return this.index.with(across, x).with(down, y);
  }

  draw() {
    const { canvas, chosen } = this, pen = canvas.getContext("2d");
    [canvas.width, canvas.height] = [canvas.clientWidth * devicePixelRatio, canvas.clientHeight * devicePixelRatio];
    pen.scale(devicePixelRatio, devicePixelRatio);
    for (const pane of this.panes()) {
      const { axis, across, down, box, matrix: { a, d, e, f } } = pane;
      pen.save();
      pen.beginPath();
      pen.rect(box[0] + 1, box[1] + 1, box[2] - 2, box[3] - 2);
      pen.clip();
      pen.save();
      pen.transform(a, 0, 0, d, e, f);
      pen.drawImage(this.slice(pane), -0.5, -0.5);
      pen.beginPath();
      for (const voxel of this.stroke) if (voxel[axis] === this.index[axis]) pen.rect(voxel[across] - 0.5, voxel[down] - 0.5, 1, 1);
      pen.fillStyle = COLOURS.stroke;
      pen.fill();
      pen.restore();
      if (this.isOutlined) {
        this.drawEdge(pen, pane, chosen?.tight, COLOURS.tight);
        for (const one of this.findings) this.drawEdge(pen, pane, one.outline, one === chosen ? COLOURS.chosen : COLOURS.other);
      }
      this.drawGuides(pen, pane);
      pen.restore();
    }
  }

  /** Return a plane's slice in grey values. */
  slice({ axis, across, down }) {
    const { data, shape } = this.scan, canvas = this.slices[axis], key = `${this.index[axis]} ${this.window}`;
    if (this.drawn[axis] === key) return canvas;
    const steps = [shape[1] * shape[2], shape[2], 1], [low, high] = this.window, image = new ImageData(shape[across], shape[down]);
    const pixels = image.data.fill(255);
    for (let v = 0, to = 0; v < shape[down]; v++) {
      for (let u = 0, from = this.index[axis] * steps[axis] + v * steps[down]; u < shape[across]; u++, from += steps[across], to += 4) {
        pixels[to] = pixels[to + 1] = pixels[to + 2] = 255 * (data[from] - low) / (high - low);
      }
    }
    [canvas.width, canvas.height, this.drawn[axis]] = [image.width, image.height, key];
    canvas.getContext("2d").putImageData(image, 0, 0);
    return canvas;
  }

  /** Draw the line between the voxels inside and outside an outline. */
  drawEdge(pen, { across, down, matrix }, outline, colour) {
    if (!outline) return;
    const { start, shape } = outline, edge = new Path2D(), shown = new Path2D(), voxel = [...this.index];
    const has = (u, v) => {
      [voxel[across], voxel[down]] = [u, v];
      return isInside(outline, voxel);
    };
    for (let v = start[down]; v <= start[down] + shape[down]; v++) for (let u = start[across]; u <= start[across] + shape[across]; u++) {
      if (has(u, v) !== has(u - 1, v)) edge.rect(u - 0.5, v - 0.5, 0, 1);
      if (has(u, v) !== has(u, v - 1)) edge.rect(u - 0.5, v - 0.5, 1, 0);
    }
    shown.addPath(edge, matrix);
    Object.assign(pen, { strokeStyle: colour, lineWidth: 1.5 }).stroke(shown);
  }

  /** Draw the cross where the planes meet, the sides' letters and the slice's number. */
  drawGuides(pen, { axis, across, down, matrix, letters, box: [left, top, width, height] }) {
    const { x, y } = matrix.transformPoint({ x: this.index[across], y: this.index[down] });
    pen.fillStyle = COLOURS.cross;
    for (const sign of [-1, 1]) {
      pen.fillRect(x + sign * GAP_PX, y - 0.5, sign * width, 1);
      pen.fillRect(x - 0.5, y + sign * GAP_PX, 1, sign * height);
    }
    Object.assign(pen, { font: "600 14px system-ui", fillStyle: "#fff", strokeStyle: "#000", lineWidth: 3 });
    const number = `${this.index[axis] + 1} / ${this.scan.shape[axis]}`;
    for (const [text, u, v] of [[letters[0], 8, height / 2 - 6], [letters[1], width / 2 + 6, 18], [number, 8, height - 10]]) {
      pen.strokeText(text, left + u, top + v);
      pen.fillText(text, left + u, top + v);
    }
  }
}
