"use strict";
// One sample's cube in three planes and in 3D. A click on [data-cube] loads NiiVue and the cube.
// Arrays are flat, in the order z, y, x. The helpers `closestToTarget` and `loadScript` are
// in report.js.

/** Unless the whole cube is wanted, this much is shown around the readers' masks. */
const MARGIN_MM = 12;
/** Contours are thin lines only on a finer grid. The highest factor that fits the limit is used. */
const UPSAMPLING_FACTORS = [4, 3, 2];
const MAX_UPSAMPLED_VOXELS = 1.6e6;
/** @type {Record<string, number[]>} */
const DISPLAY_WINDOWS_HU = {
  "lung (−1350 to 150 HU)": [-1350, 150],
  "mediastinum (−160 to 240 HU)": [-160, 240],
  "bone (−450 to 1050 HU)": [-450, 1050],
};
const HEAT_MAP_OPACITY = 0.6;
/** Lower values of a heat map are transparent. */
const HEAT_MAP_MIN = 0.05;
const AXIS_NAMES = ["slice", "row", "column"];
const NIIVUE_GRID_LAYOUT = 2;
// Depth, azimuth and elevation. At a depth of 2, the plane lies outside the volume.
const CLIP_PLANE_ON = [0, 270, 0];
const CLIP_PLANE_OFF = [2, 270, 0];

/** @typedef {Uint8Array | Int16Array | Float32Array} Voxels */

/**
 * @typedef {object} Grid
 * @property {Zyx} shape
 * @property {Zyx} spacingMm
 * @property {number[]} originLpsMm The centre of the first voxel.
 * @property {number[]} direction As in `Cube`.
 */

/**
 * The box of a cube that is drawn, from the cube's voxel `start` on.
 * @typedef {Grid & {start: Zyx, upsampling: number}} Region
 */

/**
 * @typedef {object} Contour
 * @property {string} label
 * @property {string} className The CSS class with its colour.
 * @property {Int32Array[]} surfaces The offsets of each structure's outermost voxels on the
 *   upsampled grid.
 * @property {string[]} colours Each structure's, as #rrggbb.
 * @property {boolean} isShown
 */

/** @typedef {{label: string, colormap: string, values: Float32Array}} HeatMap */

/**
 * All that can be drawn of a cube. The image and the heat maps are on the region's grid.
 * @typedef {object} Scene
 * @property {Region} region
 * @property {Voxels} image
 * @property {number[]} windowHu Black and white, as in the report's pictures.
 * @property {Contour[]} contours
 * @property {HeatMap[]} heatMaps
 */

// Arrays

/** @param {Zyx} shape */
function numVoxels([depth, height, width]) {
  return depth * height * width;
}

/**
 * @param {number} offset
 * @param {Zyx} shape
 * @returns {Zyx}
 */
function unravelIndex(offset, [, height, width]) {
  const row = Math.floor(offset / width);
  return [Math.floor(row / height), row % height, offset % width];
}

/**
 * @param {Zyx} index
 * @param {Zyx} shape
 */
function ravelIndex([z, y, x], [, height, width]) {
  return (z * height + y) * width + x;
}

/**
 * @param {number} value
 * @param {number} low
 * @param {number} high
 */
function clamp(value, low, high) {
  return Math.max(low, Math.min(high, value));
}

/**
 * @param {Voxels} voxels
 * @param {number} length
 * @returns {Voxels}
 */
function zerosLike(voxels, length) {
  const ArrayType = /** @type {new (length: number) => Voxels} */ (voxels.constructor);
  return new ArrayType(length);
}

/**
 * Return the box around some voxels, from `start` to before `stop`; null if there are none.
 * @param {Iterable<number>} offsets
 * @param {Zyx} shape
 */
function boundingBox(offsets, shape) {
  const start = [...shape];
  const stop = [0, 0, 0];
  for (const offset of offsets) {
    for (const [axis, position] of unravelIndex(offset, shape).entries()) {
      start[axis] = Math.min(start[axis], position);
      stop[axis] = Math.max(stop[axis], position + 1);
    }
  }
  return stop[0] > 0 ? { start, stop } : null;
}

/**
 * @param {Voxels} voxels Of the whole cube.
 * @param {Zyx} cubeShape
 * @param {Region} region
 */
function cropToRegion(voxels, cubeShape, { start, shape }) {
  const [depth, height, width] = shape;
  const cropped = zerosLike(voxels, numVoxels(shape));
  for (let z = 0; z < depth; z++) {
    for (let y = 0; y < height; y++) {
      const rowStart = ravelIndex([start[0] + z, start[1] + y, start[2]], cubeShape);
      cropped.set(voxels.subarray(rowStart, rowStart + width), ravelIndex([z, y, 0], shape));
    }
  }
  return cropped;
}

/**
 * Upsample one axis of a flat array by linear interpolation. The array is viewed as 3D, with that
 * axis in the middle.
 * @param {Voxels} voxels
 * @param {number[]} shape The product of the sides before the axis, its length, and that after it.
 * @param {number} factor
 */
function upsampleAxis(voxels, [numBlocks, length, stride], factor) {
  const upsampled = zerosLike(voxels, voxels.length * factor);
  for (let block = 0; block < numBlocks; block++) {
    for (let i = 0; i < length * factor; i++) {
      // The new voxel's centre as a fractional old index. Both grids have the same outer edges.
      const position = clamp((i + 0.5) / factor - 0.5, 0, length - 1);
      const lower = Math.floor(position);
      const upper = Math.min(lower + 1, length - 1);
      const weight = position - lower;
      const lowerStart = (block * length + lower) * stride;
      const upperStart = (block * length + upper) * stride;
      const target = (block * length * factor + i) * stride;
      for (let j = 0; j < stride; j++) {
        upsampled[target + j] =
          (1 - weight) * voxels[lowerStart + j] + weight * voxels[upperStart + j];
      }
    }
  }
  return upsampled;
}

/**
 * Return a region's voxels on its finer grid.
 * @param {Voxels} voxels
 * @param {Region} region
 */
function upsample(voxels, { shape: [depth, height, width], upsampling: factor }) {
  const alongX = upsampleAxis(voxels, [depth * height, width, 1], factor);
  const alongY = upsampleAxis(alongX, [depth, height, factor * width], factor);
  return upsampleAxis(alongY, [1, depth, factor * height * factor * width], factor);
}

/**
 * Return the offsets of a mask's outermost voxels on the region's finer grid.
 * @param {Voxels} mask On the region's grid.
 * @param {Region} region
 */
function surfaceOf(mask, region) {
  const fractions = upsample(Float32Array.from(mask), region);
  const { shape } = upsampledGrid(region);
  const strides = [shape[1] * shape[2], shape[2], 1];
  /** @param {number} offset */
  const isOutside = (offset) => fractions[offset] < 0.5;

  const surface = [];
  for (let offset = 0; offset < fractions.length; offset++) {
    if (isOutside(offset)) continue;
    const touchesOutside = unravelIndex(offset, shape).some((position, axis) => {
      const isOpenBefore = position > 0 && isOutside(offset - strides[axis]);
      const isOpenAfter = position < shape[axis] - 1 && isOutside(offset + strides[axis]);
      return isOpenBefore || isOpenAfter;
    });
    if (touchesOutside) surface.push(offset);
  }
  return Int32Array.from(surface);
}

/**
 * Return `surfaceOf` for one structure. Only the box around it is upsampled.
 * @param {Voxels} labels The number of each voxel's structure, on the region's grid.
 * @param {number} label
 * @param {Region} region
 */
function structureSurface(labels, label, region) {
  const offsets = [];
  for (let offset = 0; offset < labels.length; offset++) {
    if (labels[offset] === label) offsets.push(offset);
  }
  const box = boundingBox(offsets, region.shape);
  if (!box) return new Int32Array();
  const start = box.start.map((position) => Math.max(position - 1, 0));
  const shape = box.stop.map((stop, axis) => Math.min(stop + 1, region.shape[axis]) - start[axis]);
  const part = { ...region, start, shape };
  const mask = cropToRegion(labels, region.shape, part).map((value) => Number(value === label));

  const partShape = upsampledGrid(part).shape;
  const wholeShape = upsampledGrid(region).shape;
  const fineStart = start.map((position) => position * region.upsampling);
  const firstOffset = ravelIndex(fineStart, wholeShape);
  return surfaceOf(mask, part).map(
    (offset) => firstOffset + ravelIndex(unravelIndex(offset, partShape), wholeShape),
  );
}

// Geometry

/**
 * @param {Grid} grid
 * @param {Zyx} index It may be fractional.
 */
function indexToLps({ originLpsMm, direction, spacingMm }, index) {
  const [zMm, yMm, xMm] = index.map((position, axis) => position * spacingMm[axis]);
  return originLpsMm.map((originMm, row) => {
    const [perX, perY, perZ] = direction.slice(3 * row, 3 * row + 3);
    return originMm + perX * xMm + perY * yMm + perZ * zMm;
  });
}

/**
 * Return the voxel of a grid that is nearest to a point.
 * @param {Grid} grid
 * @param {number[]} lpsMm
 * @returns {Zyx}
 */
function nearestVoxel({ originLpsMm, direction, spacingMm, shape }, lpsMm) {
  const [left, back, up] = lpsMm.map((mm, row) => mm - originLpsMm[row]);
  return shape.map((side, axis) => {
    // `direction` is a 3 x 3 matrix, row by row. Its columns are the grid's axes x, y, z in LPS.
    const column = 2 - axis;
    const alongMm =
      direction[column] * left + direction[3 + column] * back + direction[6 + column] * up;
    return clamp(Math.round(alongMm / spacingMm[axis]), 0, side - 1);
  });
}

/**
 * Convert between DICOM's LPS and the RAS of NIfTI and NiiVue, either way.
 * @param {number[]} vector
 */
function swapLpsRas([x, y, z]) {
  return [-x, -y, z];
}

/**
 * @param {Region} region
 * @returns {Grid}
 */
function upsampledGrid(region) {
  const factor = region.upsampling;
  // The finer grid's first voxel lies nearer to the corner.
  const firstCenter = (1 / factor - 1) / 2;
  return {
    shape: region.shape.map((side) => side * factor),
    spacingMm: region.spacingMm.map((mm) => mm / factor),
    originLpsMm: indexToLps(region, [firstCenter, firstCenter, firstCenter]),
    direction: region.direction,
  };
}

/**
 * Return the part of a cube to draw, with its upsampling factor: the box around the readers' masks
 * plus a margin, or the whole cube.
 * @param {Cube} cube
 * @param {Voxels} union
 * @param {boolean} showsWholeCube
 * @returns {Region}
 */
function chooseRegion(cube, union, showsWholeCube) {
  /** @type {Grid} */
  const grid = {
    shape: cube.shape,
    spacingMm: cube.spacing_mm,
    originLpsMm: cube.origin_lps_mm,
    direction: cube.direction,
  };
  const maskedOffsets = [];
  for (let offset = 0; offset < union.length; offset++) {
    if (union[offset]) maskedOffsets.push(offset);
  }
  const wholeCube = { start: [0, 0, 0], stop: cube.shape };
  const box = showsWholeCube ? wholeCube : (boundingBox(maskedOffsets, cube.shape) ?? wholeCube);

  const marginVox = grid.spacingMm.map((mm) => Math.round(MARGIN_MM / mm));
  const start = box.start.map((position, axis) => Math.max(0, position - marginVox[axis]));
  const stop = box.stop.map((position, axis) =>
    Math.min(cube.shape[axis], position + marginVox[axis]),
  );
  const shape = stop.map((position, axis) => position - start[axis]);
  const fitting = UPSAMPLING_FACTORS.find(
    (factor) => numVoxels(shape) * factor ** 3 <= MAX_UPSAMPLED_VOXELS,
  );
  const upsampling = fitting ?? Math.min(...UPSAMPLING_FACTORS);
  return { ...grid, shape, start, upsampling, originLpsMm: indexToLps(grid, start) };
}

// NIfTI, which is how NiiVue takes volumes

const NIFTI_HEADER_BYTES = 348;
const NIFTI_DATA_OFFSET = 352;
/** The byte offsets of the header's fields, by their names in nifti1.h. */
const NIFTI_FIELD = {
  sizeof_hdr: 0,
  dim: 40,
  datatype: 70,
  bitpix: 72,
  pixdim: 76,
  vox_offset: 108,
  scl_slope: 112,
  sform_code: 254,
  srow_x: 280,
  magic: 344,
};
const NIFTI_TYPE = { uint8: 2, int16: 4, float32: 16, rgba: 2304 };

/**
 * @param {Voxels} voxels One value per voxel, or four bytes of RGBA.
 * @param {Grid} grid
 */
function niftiTypeOf(voxels, grid) {
  if (voxels instanceof Float32Array) return NIFTI_TYPE.float32;
  if (voxels instanceof Int16Array) return NIFTI_TYPE.int16;
  return voxels.length === numVoxels(grid.shape) ? NIFTI_TYPE.uint8 : NIFTI_TYPE.rgba;
}

/**
 * Return a NIfTI-1 file of a volume, for NiiVue.
 * @param {Voxels} voxels One value per voxel, or four bytes of RGBA.
 * @param {Grid} grid
 */
function toNifti(voxels, grid) {
  const file = new Uint8Array(NIFTI_DATA_OFFSET + voxels.byteLength);
  const header = new DataView(file.buffer);
  /** @type {(offset: number, values: number[]) => void} */
  const setShorts = (offset, values) => {
    for (const [i, value] of values.entries()) header.setInt16(offset + 2 * i, value, true);
  };
  /** @type {(offset: number, values: number[]) => void} */
  const setFloats = (offset, values) => {
    for (const [i, value] of values.entries()) header.setFloat32(offset + 4 * i, value, true);
  };

  const spacingXyzMm = grid.spacingMm.toReversed();
  const steps = spacingXyzMm.map((mm, column) =>
    [0, 1, 2].map((row) => mm * grid.direction[3 * row + column]),
  );
  const affineColumns = [...steps, grid.originLpsMm].map(swapLpsRas);
  // The affine's three rows, one after the other: srow_x, srow_y and srow_z.
  const sform = [0, 1, 2].flatMap((row) => affineColumns.map((column) => column[row]));

  header.setInt32(NIFTI_FIELD.sizeof_hdr, NIFTI_HEADER_BYTES, true);
  // The number of axes, then the lengths of all seven that NIfTI allows, x first.
  setShorts(NIFTI_FIELD.dim, [3, ...grid.shape.toReversed(), 1, 1, 1, 1]);
  setShorts(NIFTI_FIELD.datatype, [niftiTypeOf(voxels, grid)]);
  setShorts(NIFTI_FIELD.bitpix, [(8 * voxels.byteLength) / numVoxels(grid.shape)]);
  // The first value is the qform's handedness, and no spacing.
  setFloats(NIFTI_FIELD.pixdim, [1, ...spacingXyzMm]);
  setFloats(NIFTI_FIELD.vox_offset, [NIFTI_DATA_OFFSET]);
  setFloats(NIFTI_FIELD.scl_slope, [1]);
  setShorts(NIFTI_FIELD.sform_code, [1]);
  setFloats(NIFTI_FIELD.srow_x, sform);
  file.set(new TextEncoder().encode("n+1"), NIFTI_FIELD.magic);
  file.set(new Uint8Array(voxels.buffer, voxels.byteOffset, voxels.byteLength), NIFTI_DATA_OFFSET);
  return file.buffer;
}

// From a cube's script to a scene

/** @type {Record<string, Cube>} */
const loadedCubes = {};
window.quorumCube = (sampleId, cube) => {
  loadedCubes[sampleId] = cube;
};

/**
 * Return a sample's cube. Its script adds it to `loadedCubes` by calling `window.quorumCube`.
 * @param {string} sampleId
 */
async function loadCube(sampleId) {
  if (Object.hasOwn(loadedCubes, sampleId)) return loadedCubes[sampleId];
  const { privateVolumes } = document.body.dataset;
  if (privateVolumes) {
    await loadScript(`${sampleId}.js`, privateVolumes).catch(() => {
      throw new Error("whole scans are private, so they only open where the report was written");
    });
  } else {
    await loadScript(`viewer/${sampleId}.js`);
  }
  return loadedCubes[sampleId];
}

async function loadNiivue() {
  if (!window.niivue) await loadScript("viewer/niivue.umd.js");
  if (!window.niivue) throw new Error("NiiVue didn't start");
  return window.niivue;
}

/**
 * Return a layer with its voxels, decoded from base64 and decompressed.
 * @param {CubeLayer} layer
 * @returns {Promise<CubeLayer & {voxels: Voxels}>}
 */
async function decodeLayer(layer) {
  const deflated = Uint8Array.from(atob(layer.data), (character) => character.charCodeAt(0));
  const stream = new Blob([deflated]).stream().pipeThrough(new DecompressionStream("deflate"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  if (layer.dtype === "uint8") return { ...layer, voxels: bytes };

  // All low bytes come first, then all high bytes.
  const voxels = new Int16Array(bytes.length / 2);
  for (let i = 0; i < voxels.length; i++) voxels[i] = bytes[i] | (bytes[voxels.length + i] << 8);
  return { ...layer, voxels };
}

/** @param {number} probability */
function entropyBits(probability) {
  if (probability <= 0 || probability >= 1) return 0;
  return -probability * Math.log2(probability) - (1 - probability) * Math.log2(1 - probability);
}

/**
 * Decode a cube's layers, and turn them into the image, contours and heat maps of the region shown.
 * @param {Cube} cube
 * @param {boolean} showsWholeCube
 * @returns {Promise<Scene>}
 */
async function buildScene(cube, showsWholeCube) {
  const layers = await Promise.all(cube.layers.map(decodeLayer));
  /** @param {CubeLayer["kind"]} kind */
  const layersOf = (kind) => layers.filter((layer) => layer.kind === kind);
  const union = layersOf("union")[0].voxels;
  const region = chooseRegion(cube, union, showsWholeCube);
  /** @param {Voxels} voxels */
  const crop = (voxels) => cropToRegion(voxels, cube.shape, region);

  /** @type {Contour[]} */
  const contours = [];
  for (const kind of /** @type {const} */ (["reader", "consensus", "latent", "model"])) {
    for (const layer of layersOf(kind)) {
      const className = layer.tone ?? kind;
      const colours = layer.colors ?? [colourOf(className)];
      const labels = crop(layer.voxels);
      contours.push({
        label: layer.label,
        className,
        colours,
        surfaces: colours.map((_, number) => structureSurface(labels, number + 1, region)),
        isShown: layer.is_shown ?? kind !== "latent",
      });
    }
  }

  /** @type {HeatMap[]} */
  const heatMaps = [];
  /** @param {Voxels} voxels */
  const toFractions = (voxels) => Float32Array.from(crop(voxels), (level) => level / cube.levels);
  for (const { label, voxels } of layersOf("probability")) {
    const probability = toFractions(voxels);
    heatMaps.push({ label, colormap: "warm", values: probability });
    heatMaps.push({
      label: label.replace("probability", "uncertainty (entropy, bits)"),
      colormap: "viridis",
      values: probability.map(entropyBits),
    });
  }
  for (const { label, voxels } of layersOf("map")) {
    heatMaps.push({ label, colormap: "inferno", values: toFractions(voxels) });
  }
  const [image] = layersOf("image");
  return { region, image: crop(image.voxels), windowHu: image.window_hu ?? [], contours, heatMaps };
}

/**
 * Return a CSS class's colour, which is its property `--tone: #rrggbb`.
 * @param {string} className
 */
function colourOf(className) {
  const probe = createElement("i", { className });
  document.body.append(probe);
  const hex = getComputedStyle(probe).getPropertyValue("--tone").trim();
  probe.remove();
  return hex;
}

/** @param {string} hex As #rrggbb. */
function toRgba(hex) {
  return [...[1, 3, 5].map((start) => Number.parseInt(hex.slice(start, start + 2), 16)), 255];
}

/**
 * Return the shown contours as one RGBA volume on the upsampled grid; later ones are on top.
 * @param {Scene} scene
 */
function contourVoxels({ contours, region }) {
  const rgba = new Uint8Array(4 * numVoxels(upsampledGrid(region).shape));
  for (const { colours, surfaces, isShown } of contours) {
    if (!isShown) continue;
    for (const [number, surface] of surfaces.entries()) {
      const colour = toRgba(colours[number]);
      for (const offset of surface) rgba.set(colour, 4 * offset);
    }
  }
  return rgba;
}

/**
 * Return the voxel of the region at the centre of the consensus mask's bounding box. If that mask
 * is empty, return the region's centre.
 * @param {Scene} scene
 * @returns {Zyx}
 */
function consensusCenter({ contours, region }) {
  const surfaces = contours.find(({ className }) => className === "consensus")?.surfaces ?? [];
  const surface = surfaces.flatMap((offsets) => [...offsets]);
  const { shape } = upsampledGrid(region);
  const { start, stop } = boundingBox(surface, shape) ?? { start: [0, 0, 0], stop: shape };
  return start.map((first, axis) => Math.floor((first + stop[axis]) / 2 / region.upsampling));
}

// Controls

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @param {(Node | string)[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
function createElement(tag, properties = {}, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/**
 * @param {{label: string, isChecked?: boolean, className?: string}} options With a class, the label
 *   shows that class' colour.
 * @param {(isChecked: boolean) => void} onChange
 */
function createCheckbox({ label, isChecked = false, className = "" }, onChange) {
  const input = createElement("input", { type: "checkbox", checked: isChecked });
  input.addEventListener("change", () => onChange(input.checked));
  const swatch = className ? [createElement("i")] : [];
  return createElement("label", { className }, input, ...swatch, label);
}

/**
 * @template Value
 * @param {string} label
 * @param {Record<string, Value>} choices By their text.
 * @param {(value: Value) => void} onChange
 */
function createSelect(label, choices, onChange) {
  const options = Object.keys(choices).map((text) => new Option(text));
  const select = createElement("select", {}, ...options);
  select.addEventListener("change", () => onChange(choices[select.value]));
  return createElement("label", {}, label, select);
}

/**
 * @param {string} title
 * @param {HTMLElement[]} controls
 */
function createFieldset(title, controls) {
  return createElement("fieldset", {}, createElement("legend", {}, title), ...controls);
}

/**
 * Draw a scene on a canvas. NiiVue's volumes are the image, then the heat maps, then the contours.
 * @param {NiivueLibrary} library
 * @param {HTMLCanvasElement} canvas
 * @param {Scene} scene
 */
async function startNiivue(library, canvas, scene) {
  const niivue = new library.Niivue({
    backColor: [0, 0, 0, 1],
    crosshairColor: [1, 1, 1, 0.5],
    crosshairWidth: 0.4,
    crosshairGap: 6,
    show3Dcrosshair: true,
    dragAndDropEnabled: false,
    isColorbar: false,
    isRadiologicalConvention: true,
    multiplanarShowRender: library.SHOW_RENDER.ALWAYS,
    logLevel: "error",
  });
  await niivue.attachToCanvas(canvas);
  if (!niivue.gl) throw new Error("this browser doesn't support WebGL 2");
  niivue.setMultiplanarLayout(NIIVUE_GRID_LAYOUT);

  /** @type {(name: string, voxels: Voxels, grid: Grid, options: object) => Promise<NiivueVolume>} */
  const loadVolume = (name, voxels, grid, options) =>
    library.NVImage.loadFromUrl({ url: toNifti(voxels, grid), name: `${name}.nii`, ...options });

  // `addVolume` redraws everything, so only the last volume is added that way.
  const { region, image, heatMaps } = scene;
  const fineGrid = upsampledGrid(region);
  const [black, white] = scene.windowHu;
  const imageOptions = { colormap: "gray", cal_min: black, cal_max: white };
  niivue.volumes.push(await loadVolume("image", upsample(image, region), fineGrid, imageOptions));
  for (const [i, { values, colormap }] of heatMaps.entries()) {
    const options = { colormap, opacity: 0, cal_min: HEAT_MAP_MIN, cal_max: 1 };
    niivue.volumes.push(await loadVolume(`map${i}`, values, region, options));
  }
  niivue.addVolume(await loadVolume("contours", contourVoxels(scene), fineGrid, { opacity: 1 }));
  return niivue;
}

/**
 * @param {Niivue} niivue
 * @param {Scene} scene
 * @param {HTMLElement} wholeCubeCheckbox
 */
function createViewControls(niivue, { windowHu }, wholeCubeCheckbox) {
  const range = windowHu.join(" to ").replaceAll("-", "−");
  const windows = { [`as in the pictures (${range} HU)`]: windowHu, ...DISPLAY_WINDOWS_HU };
  const sliceTypes = {
    "three planes and 3D": niivue.sliceTypeMultiplanar,
    "3D": niivue.sliceTypeRender,
    axial: niivue.sliceTypeAxial,
    coronal: niivue.sliceTypeCoronal,
    sagittal: niivue.sliceTypeSagittal,
  };
  return createFieldset("view", [
    createSelect("show", sliceTypes, (sliceType) => niivue.setSliceType(sliceType)),
    wholeCubeCheckbox,
    createSelect("window", windows, ([black, white]) => {
      const [image] = niivue.volumes;
      image.cal_min = black;
      image.cal_max = white;
      niivue.updateGLVolume();
    }),
    createCheckbox({ label: "cut the 3D view open" }, (isChecked) => {
      niivue.setClipPlane(isChecked ? CLIP_PLANE_ON : CLIP_PLANE_OFF);
    }),
  ]);
}

/**
 * Return three sliders for the crosshair's slice, row and column, kept in sync with NiiVue both
 * ways. Also move the crosshair to the centre of the consensus mask.
 * @param {Niivue} niivue
 * @param {Scene} scene
 * @param {HTMLElement} caption It gets the position and the value where the planes meet.
 */
function createPlaneControls(niivue, scene, caption) {
  const { region, image } = scene;
  // Users see the cube's voxels, counted from 1.
  const firstNumbers = region.start.map((position) => position + 1);
  const sliders = firstNumbers.map((first, axis) => {
    const last = first + region.shape[axis] - 1;
    return createElement("input", { type: "range", min: String(first), max: String(last) });
  });
  const readouts = sliders.map(() => createElement("output"));

  /** @param {Zyx} voxel Of the region. */
  function moveTo(voxel) {
    niivue.scene.crosshairPos = niivue.mm2frac(swapLpsRas(indexToLps(region, voxel)));
    niivue.createOnLocationChange();
    niivue.drawScene();
  }

  niivue.onLocationChange = ({ mm }) => {
    const voxel = nearestVoxel(region, swapLpsRas(mm));
    const numbers = voxel.map((position, axis) => firstNumbers[axis] + position);
    for (const [axis, number] of numbers.entries()) {
      sliders[axis].valueAsNumber = number;
      readouts[axis].textContent = String(number);
    }
    const place = AXIS_NAMES.map((name, axis) => `${name} ${numbers[axis]}`).join(", ");
    caption.textContent = `${place}: ${image[ravelIndex(voxel, region.shape)]} HU`;
  };
  const chosenVoxel = () =>
    sliders.map((slider, axis) => slider.valueAsNumber - firstNumbers[axis]);
  for (const slider of sliders) slider.addEventListener("input", () => moveTo(chosenVoxel()));
  moveTo(consensusCenter(scene));

  const labels = AXIS_NAMES.map((name, axis) =>
    createElement("label", {}, name, sliders[axis], readouts[axis]),
  );
  return createFieldset("planes", labels);
}

/**
 * @param {Niivue} niivue
 * @param {Scene} scene
 */
function createContourControls(niivue, scene) {
  const contourVolume = niivue.volumes[niivue.volumes.length - 1];
  const checkboxes = scene.contours.map((contour) => {
    const { label, colours, isShown } = contour;
    const className = colours.length > 1 ? "" : contour.className;
    return createCheckbox({ label, className, isChecked: isShown }, (isChecked) => {
      contour.isShown = isChecked;
      contourVolume.img = contourVoxels(scene);
      niivue.updateGLVolume();
    });
  });
  return createFieldset("contours", checkboxes);
}

/**
 * @param {Niivue} niivue
 * @param {HeatMap[]} heatMaps
 */
function createHeatMapControls(niivue, heatMaps) {
  const checkboxes = heatMaps.map(({ label }, i) =>
    createCheckbox({ label }, (isChecked) => {
      // Volume 0 is the image.
      const volumeIndex = 1 + i;
      niivue.setOpacity(volumeIndex, isChecked ? HEAT_MAP_OPACITY : 0);
    }),
  );
  return createFieldset("maps", checkboxes);
}

/** Shows one cube at a time. */
class CubeDialog {
  #title = createElement("span", { className: "note" });
  #dataTag = createElement("b", { className: "data-tag" });
  #stage = createElement("div", { className: "stage" });
  #controls = createElement("aside");
  #dialog = createElement("dialog", { className: "viewer" });

  constructor() {
    const closeButton = createElement("button", { type: "button" }, "Close");
    closeButton.addEventListener("click", () => this.#dialog.close());
    this.#dialog.addEventListener("close", () => this.#clear());
    this.#dialog.append(
      createElement("div", { className: "close" }, this.#title, this.#dataTag, closeButton),
      createElement("div", { className: "bench" }, this.#stage, this.#controls),
    );
    document.body.append(this.#dialog);
  }

  /** @param {string} sampleId */
  open(sampleId) {
    this.#dialog.setAttribute("aria-label", `the cube of ${sampleId}`);
    this.#dialog.showModal();
    this.#show(sampleId, false);
  }

  /** Remove the cube, and free its graphics memory. */
  #clear() {
    const context = this.#stage.querySelector("canvas")?.getContext("webgl2");
    context?.getExtension("WEBGL_lose_context")?.loseContext();
    this.#stage.replaceChildren();
    this.#controls.replaceChildren();
    delete this.#dialog.dataset.shown;
  }

  /**
   * @param {string} sampleId
   * @param {boolean} showsWholeCube
   */
  async #show(sampleId, showsWholeCube) {
    this.#clear();
    this.#stage.append(createElement("output", {}, "loading"));
    try {
      await this.#draw(sampleId, showsWholeCube);
      this.#dialog.dataset.shown = sampleId;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#stage.replaceChildren(
        createElement("output", {}, `The cube can't be shown: ${reason}.`),
      );
    }
  }

  /**
   * @param {string} sampleId
   * @param {boolean} showsWholeCube
   */
  async #draw(sampleId, showsWholeCube) {
    const [cube, library] = await Promise.all([loadCube(sampleId), loadNiivue()]);
    const scene = await buildScene(cube, showsWholeCube);
    const canvas = createElement("canvas", { tabIndex: 0 });
    const description = `${sampleId} in three planes and in 3D; the sliders move the planes`;
    canvas.setAttribute("aria-label", description);
    const caption = createElement("output");
    this.#stage.replaceChildren(canvas, caption);
    const niivue = await startNiivue(library, canvas, scene);

    const wholeCubeCheckbox = createCheckbox(
      { label: "whole cube", isChecked: showsWholeCube },
      (isChecked) => this.#show(sampleId, isChecked),
    );
    this.#controls.replaceChildren(
      createViewControls(niivue, scene, wholeCubeCheckbox),
      createPlaneControls(niivue, scene, caption),
      createContourControls(niivue, scene),
    );
    if (scene.heatMaps.length > 0) {
      this.#controls.append(createHeatMapControls(niivue, scene.heatMaps));
    }
    this.#dataTag.textContent = cube.tag;
    this.#title.textContent = `${sampleId}. Drag or scroll to move; right drag for brightness; Esc closes.`;
  }
}

/** @type {CubeDialog | undefined} */
let cubeDialog;
document.addEventListener("click", (event) => {
  const sampleId = closestToTarget(event, "[data-cube]")?.getAttribute("data-cube");
  if (!sampleId) return;
  cubeDialog ??= new CubeDialog();
  cubeDialog.open(sampleId);
});
