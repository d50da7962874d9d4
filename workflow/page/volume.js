// Volumes with their place in the patient: NIfTI files, and resampling as in quorum.images.resampling.
import { cut, nearestOf } from "./shapes.js";

/**
 * A regular grid. Points are x, y, z in mm (LPS, as in DICOM); all else is in the order z, y, x.
 * @typedef {object} Grid
 * @property {number[]} shape
 * @property {number[]} spacing_mm
 * @property {number[]} origin_lps_mm of the first voxel's centre
 * @property {number[][]} axes unit vectors of z, y, x, which point to the head, the back and the left
 */
/** @typedef {Grid & {data: Int16Array, isHu: boolean}} Volume */

// As in quorum.images.dicom_pixels: below, nothing was measured.
const PADDING_BELOW_HU = -1500;
const ROUNDING_HU = 1e-6;
const AXES = [0, 1, 2];
const READERS = { 2: "getUint8", 4: "getInt16", 8: "getInt32", 16: "getFloat32", 64: "getFloat64", 512: "getUint16" };
const NIFTI_BYTES = 352, MAX_CROP = 1e6, MAX_VOXELS = 2 ** 27;

const dot = (a, b) => a[0] * b[0] + a[1] * b[1] + a[2] * b[2];
export const product = (values) => values.reduce((all, value) => all * value, 1);
/** Return the LPS point of an index, which may be fractional. */
export const toPoint = (grid, index) => AXES.map((k) => grid.origin_lps_mm[k]
  + AXES.reduce((sum, a) => sum + index[a] * grid.spacing_mm[a] * grid.axes[a][k], 0));
/** Return the fractional index of an LPS point. */
export const toIndex = (grid, point) => AXES.map((a) =>
  dot(grid.axes[a], AXES.map((k) => point[k] - grid.origin_lps_mm[k])) / grid.spacing_mm[a]);
/** Return the grid of a part, from index `start` on. */
export const partOf = (grid, start, shape) => ({ ...grid, shape, origin_lps_mm: toPoint(grid, start) });
/** Return a grid with equal spacing in all directions, parallel to another one. */
export const parallel = (grid, shape, spacing_mm, point, at) =>
  partOf({ ...grid, origin_lps_mm: point, spacing_mm: AXES.map(() => spacing_mm) }, at.map((v) => -v), shape);

/** Return a grid of cubes over a whole volume. */
export function wholeGrid(grid, spacing_mm) {
  const shape = AXES.map((a) => Math.ceil(grid.shape[a] * grid.spacing_mm[a] / spacing_mm));
  if (!(product(shape) < MAX_VOXELS)) throw new Error(`its voxels of ${grid.spacing_mm.join(" x ")} mm make it larger than a person`);
  const middle = toPoint(grid, grid.shape.map((side) => (side - 1) / 2));
  return parallel(grid, shape, spacing_mm, middle, shape.map((side) => (side - 1) / 2));
}

/**
 * Return the volume in a NIfTI file, turned so that its axes point to the head, the back and the left.
 * @param {ArrayBuffer} buffer
 * @param {boolean} isHu otherwise, values are scaled as in quorum.samples.from_files
 * @returns {Volume}
 */
export function readNifti(buffer, isHu) {
  const view = new DataView(buffer), little = buffer.byteLength > NIFTI_BYTES && view.getInt32(0, true) === 348;
  if (!little && !(buffer.byteLength > NIFTI_BYTES && view.getInt32(0) === 348)) throw new Error("it is not a NIfTI file");
  const short = (at) => view.getInt16(at, little), float = (at) => view.getFloat32(at, little);
  const sides = AXES.map((k) => short(42 + 2 * k)), read = READERS[short(70)];
  if (short(40) < 3 || Math.min(...sides) < 2 || (short(40) > 3 && short(48) > 1)) throw new Error("the file holds no single 3D volume");
  if (!read || (isHu && read === "getUint8")) throw new Error("its voxels are those of a mask or of a colour image");
  const columns = affineOf(short, float);
  const steps = columns.map((column) => Math.hypot(...column.slice(0, 3)));
  const units = columns.slice(0, 3).map((column, k) => column.map((v) => v / steps[k]));
  if (!(Math.min(...steps.slice(0, 3)) > 0)) throw new Error("its voxels have no size");
  if (Math.max(...AXES.map((k) => Math.abs(dot(units[k], units[(k + 1) % 3])))) > 1e-3) {
    throw new Error("its slices aren't perpendicular to their stack; choose the DICOM files instead");
  }
  // For z, y, x: which of the file's axes it is, and whether that runs the other way.
  const own = [2, 1, 0].map((k) => AXES.reduce((best, a) => (Math.abs(units[a][k]) > Math.abs(units[best][k]) ? a : best)));
  const turned = own.map((a, k) => units[a][2 - k] < 0);
  if (new Set(own).size < 3) throw new Error("its axes are oblique");
  const strides = [1, sides[0], sides[0] * sides[1]], shape = own.map((a) => sides[a]);
  const first = own.reduce((sum, a, k) => sum + (turned[k] ? (sides[a] - 1) * strides[a] : 0), 0);
  const [dz, dy, dx] = own.map((a, k) => (turned[k] ? -strides[a] : strides[a]));
  const origin_lps_mm = AXES.map((k) => own.reduce((sum, a, n) => sum + (turned[n] ? (sides[a] - 1) * columns[a][k] : 0), columns[3][k]));
  const bytes = { getUint8: 1, getInt16: 2, getUint16: 2, getFloat64: 8 }[read] ?? 4, start = float(108) || NIFTI_BYTES;
  if (buffer.byteLength < start + bytes * product(sides)) throw new Error("the file is incomplete");
  const slope = float(112) || 1, shift = (float(112) && float(116)) || 0, isScaled = !isHu && read !== "getUint8";
  const values = new (isScaled ? Float32Array : Int16Array)(product(sides)), get = view[read].bind(view);
  let at = 0;
  for (let z = 0; z < shape[0]; z++) for (let y = 0; y < shape[1]; y++) {
    for (let x = 0, from = first + z * dz + y * dy; x < shape[2]; x++, from += dx) {
      const value = get(start + from * bytes, little) * slope + shift;
      values[at++] = isScaled ? value : toShort(value);
    }
  }
  const data = isScaled ? scaled(values) : values;
  return { shape, spacing_mm: own.map((a) => steps[a]), origin_lps_mm, data, isHu, axes: own.map((a, k) => units[a].map((v) => (turned[k] ? -v : v))) };
}

const toShort = (value) => (value > -32768 ? Math.min(32767, Math.round(value)) : -32768);

/** Return values without a unit, with their 0.5th and 99.5th percentile at 0 and 1000. */
function scaled(values) {
  const known = values.filter(Number.isFinite).sort(), [low, high] = [0.005, 0.995].map((share) => known[Math.round(share * (known.length - 1))]);
  if (!(known.at(-1) > known[0])) throw new Error("all of its values are equal");
  return new Int16Array(values.map((value) => toShort(((Number.isFinite(value) ? value : known[0]) - low) * 1000 / Math.max(high - low, 1e-9))));
}

/** Return the steps along a NIfTI file's axes and its first voxel, in LPS. */
function affineOf(short, float) {
  const toLps = (rows) => [0, 1, 2, 3].map((column) => AXES.map((k) => (k < 2 ? -rows[k][column] : rows[k][column])));
  if (short(254) > 0) return toLps(AXES.map((k) => [0, 1, 2, 3].map((n) => float(280 + 16 * k + 4 * n))));
  const [, sx, sy, sz] = [0, 1, 2, 3].map((k) => float(76 + 4 * k)), sign = float(76) < 0 ? -1 : 1;
  if (short(252) <= 0) return toLps([[sx, 0, 0, 0], [0, sy, 0, 0], [0, 0, sz, 0]]);
  const [b, c, d, x, y, z] = [0, 1, 2, 3, 4, 5].map((k) => float(256 + 4 * k));
  const a = Math.sqrt(Math.max(0, 1 - b * b - c * c - d * d)), last = sz * sign;
  return toLps([
    [(a * a + b * b - c * c - d * d) * sx, 2 * (b * c - a * d) * sy, 2 * (b * d + a * c) * last, x],
    [2 * (b * c + a * d) * sx, (a * a + c * c - b * b - d * d) * sy, 2 * (c * d - a * b) * last, y],
    [2 * (b * d - a * c) * sx, 2 * (c * d + a * b) * sy, (a * a + d * d - b * b - c * c) * last, z],
  ]);
}

/**
 * Return a NIfTI file of an array on a grid.
 * @param {Grid} grid
 * @param {Int16Array | Uint8Array} data
 */
export function writeNifti(grid, data) {
  const file = new ArrayBuffer(NIFTI_BYTES + data.byteLength), view = new DataView(file);
  const [slices, rows, columns] = grid.shape, [dz, dy, dx] = grid.spacing_mm;
  const short = (at, value) => view.setInt16(at, value, true), float = (at, value) => view.setFloat32(at, value, true);
  view.setInt32(0, 348, true);
  [3, columns, rows, slices, 1, 1, 1, 1].forEach((side, k) => short(40 + 2 * k, side));
  short(70, data.BYTES_PER_ELEMENT === 2 ? 4 : 2);
  short(72, 8 * data.BYTES_PER_ELEMENT);
  [1, dx, dy, dz].forEach((step, k) => float(76 + 4 * k, step));
  float(108, NIFTI_BYTES);
  float(112, 1);
  view.setUint8(123, 2);  // mm
  short(254, 1);
  AXES.forEach((k) => {
    const sign = k < 2 ? -1 : 1;
    [dx * grid.axes[2][k], dy * grid.axes[1][k], dz * grid.axes[0][k], grid.origin_lps_mm[k]]
      .forEach((value, n) => float(280 + 16 * k + 4 * n, sign * value));
  });
  [0x6e, 0x2b, 0x31].forEach((byte, k) => view.setUint8(344 + k, byte));
  new data.constructor(file, NIFTI_BYTES).set(data);
  return file;
}

/**
 * Return the weights of source voxels for each target voxel along one axis: linear, or a triangle as
 * wide as the coarser target's spacing.
 */
function weightsOf(count, spacing, first_mm, step, length) {
  const rows = [];
  for (let k = 0; k < length; k++) {
    const place = (first_mm + k * step) / spacing, isInside = place >= -0.5 - 1e-6 && place < count - 0.5 - 1e-6;
    const nearest = Math.max(0, Math.min(count - 1, Math.ceil(place - 0.5)));
    const from = Math.max(0, Math.ceil(place - step / spacing)), to = Math.min(count - 1, Math.floor(place + step / spacing));
    let weights = [], sum = 0;
    if (spacing < step * (1 - 1e-6)) {
      for (let n = from; n <= to; n++) weights.push(Math.max(0, 1 - Math.abs(place - n) * spacing / step));
      sum = weights.reduce((a, b) => a + b, 0);
    }
    if (sum > 1e-9) rows.push({ from, weights: Float64Array.from(weights, (w) => w / sum), isInside, nearest });
    else {
      const left = Math.max(0, Math.min(count - 2, Math.floor(place + 1e-7))), part = Math.max(0, Math.min(1, place - left));
      const share = Math.abs(part - Math.round(part)) < 1e-7 ? Math.round(part) : part;
      rows.push({ from: left, weights: Float64Array.of(1 - share, share), isInside, nearest });
    }
  }
  return rows;
}

/** Add a part of one array, multiplied by a weight, to a part of another. */
function addTo(target, to, weight, values, from, count) {
  for (let k = 0; k < count; k++) target[to + k] += weight * values[from + k];
}

/**
 * Return an array on a parallel grid, without rounding, and the weights along each axis.
 * @param {Grid} grid
 * @param {(z: number) => ArrayLike<number> | null} sliceOf the values of a slice, or null if all are 1
 * @param {Grid} target
 */
function weigh(grid, sliceOf, target) {
  const first = toIndex(grid, target.origin_lps_mm);
  const weights = AXES.map((a) => weightsOf(grid.shape[a], grid.spacing_mm[a], first[a] * grid.spacing_mm[a], target.spacing_mm[a], target.shape[a]));
  const [slices, rows, columns] = weights, width = grid.shape[2], wide = columns.length, size = rows.length * wide;
  const found = new Float32Array(slices.length * size), narrow = new Float32Array(grid.shape[1] * wide), plane = new Float32Array(size);
  const low = Math.min(...rows.map((one) => one.from)), high = Math.max(...rows.map((one) => one.from + one.weights.length));
  const users = Array.from({ length: grid.shape[0] }, () => []), floats = new Float32Array(grid.shape[1] * width);
  slices.forEach(({ from, weights: own }, k) => own.forEach((weight, n) => weight && users[from + n].push([k, weight])));
  for (const [z, uses] of users.entries()) {
    if (!uses.length) continue;
    const values = sliceOf(z);
    if (values) {
      // One type of array keeps the loop fast.
      floats.set(values.subarray(low * width, high * width), low * width);
      for (let x = 0; x < wide; x++) {
        const { from, weights: own } = columns[x];
        for (let y = low; y < high; y++) {
          let sum = 0;
          for (let n = 0, at = y * width + from; n < own.length; n++) sum += own[n] * floats[at + n];
          narrow[y * wide + x] = sum;
        }
      }
    }
    plane.fill(values ? 0 : 1);
    for (let y = 0; values && y < rows.length; y++) {
      const { from, weights: own } = rows[y];
      for (let n = 0; n < own.length; n++) addTo(plane, y * wide, own[n], narrow, (from + n) * wide, wide);
    }
    for (const [k, weight] of uses) addTo(found, k * size, weight, plane, 0, size);
  }
  return { found, weights };
}

/** Return an array on a parallel grid, without rounding. */
export function interpolate(grid, data, target) {
  const size = grid.shape[1] * grid.shape[2];
  return weigh(grid, (z) => data.subarray(z * size, (z + 1) * size), target).found;
}

/** Return where a slice holds something that was measured; null if everywhere. */
function measuredIn(values) {
  const found = new Uint8Array(values.length);
  let count = 0;
  for (let k = 0; k < values.length; k++) if (values[k] >= PADDING_BELOW_HU) count += found[k] = 1;
  return count < values.length ? found : null;
}

/** Return the box of voxels in a parallel grid, and some more on all sides: at least 2 along each axis. */
export function boxAround(volume, grid, more = [0, 0, 0]) {
  const ends = [[0, 0, 0], grid.shape.map((side) => side - 1)].map((index) => toIndex(volume, toPoint(grid, index)));
  const start = ends[0].map((v, a) => Math.max(0, Math.min(volume.shape[a] - 2, Math.ceil(v - more[a] - 1e-6))));
  return { start, shape: ends[1].map((v, a) => Math.max(2, Math.min(volume.shape[a], Math.floor(v + more[a] + 1e-6) + 1) - start[a])) };
}

/** Return the part of a volume in a parallel grid. */
function partAround(volume, grid, more) {
  const box = boxAround(volume, grid, more);
  return { ...partOf(volume, box.start, box.shape), data: cut(volume.data, volume.shape, box) };
}

/**
 * Return a volume on a parallel grid, and which voxels the scan covers; the others repeat the nearest.
 * @param {Volume} whole
 * @param {Grid} grid
 * @returns {Volume & {covered: Uint8Array}}
 */
export function resample(whole, grid) {
  // A crop needs only the voxels that its kernel reaches.
  const reach = AXES.map((a) => 2 + grid.spacing_mm[a] / whole.spacing_mm[a]), isCrop = product(grid.shape) < MAX_CROP;
  const volume = isCrop ? partAround(whole, grid, reach) : whole, size = volume.shape[1] * volume.shape[2], measured = new Map();
  const sliceOf = (z) => volume.data.subarray(z * size, (z + 1) * size);
  // Per slice, where something was measured; null if everywhere.
  const measuredOf = (z) => {
    if (!measured.has(z)) measured.set(z, measuredIn(sliceOf(z)));
    return measured.get(z);
  };
  const { found, weights: [slices, rows, columns] } = weigh(volume, (z) => {
    const known = measuredOf(z), values = sliceOf(z).slice();
    if (known) for (let k = 0; k < size; k++) values[k] *= known[k];
    return values;
  }, grid);
  const hasPadding = [...measured.values()].some((known) => known);
  const share = hasPadding ? weigh(volume, measuredOf, grid).found : null;
  const data = new Int16Array(found.length), covered = new Uint8Array(found.length);
  let at = 0, isWhole = true;
  for (const slice of slices) for (const row of rows) for (const column of columns) {
    const known = share ? measuredOf(slice.nearest) : null;
    const isCovered = slice.isInside && row.isInside && column.isInside
      && (!share || share[at] > 1e-9) && (!known || known[row.nearest * volume.shape[2] + column.nearest] > 0);
    const hu = share && share[at] > 1e-9 ? found[at] / share[at] : found[at];
    data[at] = Math.max(-32768, Math.min(32767, Math.floor(hu + 0.5 + ROUNDING_HU)));
    covered[at++] = Number(isCovered);
    isWhole &&= isCovered;
  }
  if (!isWhole) {
    const { source } = nearestOf(covered, grid.shape, grid.spacing_mm), copy = data.slice();
    for (let k = 0; k < data.length; k++) data[k] = source[k] < 0 ? 0 : copy[source[k]];
  }
  return { ...grid, data, covered };
}

/**
 * Return a mask on a parallel grid, with the same volume (quorum.images.resampling.MASK_RULE).
 * @param {Grid} grid
 * @param {Uint8Array} mask with an empty border
 * @param {Grid} target
 */
export function resampleMask(grid, mask, target) {
  const found = interpolate(grid, mask, target), inside = new Uint8Array(found.length);
  const volume = mask.reduce((sum, value) => sum + value, 0) * product(grid.spacing_mm) / product(target.spacing_mm);
  const order = [], sum = [0, 0, 0], [, height, width] = target.shape;
  const indexOf = (k) => [Math.floor(k / width / height), Math.floor(k / width) % height, k % width];
  let total = 0;
  for (let k = 0; k < found.length; k++) {
    if (!(found[k] = Math.round(1e5 * found[k]))) continue;
    order.push(k);
    total += found[k];
    indexOf(k).forEach((v, a) => { sum[a] += v * found[k]; });
  }
  // Of equal voxels, those nearer to the centre come first.
  const apart = new Float32Array(found.length);
  for (const k of order) apart[k] = indexOf(k).reduce((square, v, a) => square + (v - sum[a] / total) ** 2, 0);
  order.sort((a, b) => found[b] - found[a] || apart[a] - apart[b] || a - b);
  for (const k of order.slice(0, Math.max(1, Math.floor(volume + 0.5)))) inside[k] = 1;
  return inside;
}
