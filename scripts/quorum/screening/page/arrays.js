// 3D arrays, stored flat in the order z, y, x. An "offset" is a position in the flat array.
/** @import { Box, VoxelArray, Zyx } from "./types.js" */
import { clamp, product, range } from "./numbers.js";

export const AXES = [0, 1, 2];

/**
 * Return how far apart neighbours along each axis are stored.
 * @param {Zyx} shape
 * @returns {Zyx}
 */
export function stridesOf([, height, width]) {
  return [height * width, width, 1];
}

/**
 * Return where a voxel is stored.
 * @param {Zyx} index
 * @param {Zyx} shape
 */
export function ravelIndex([z, y, x], [, height, width]) {
  return (z * height + y) * width + x;
}

/**
 * Return the index of the voxel that is stored at an offset.
 * @param {number} offset
 * @param {Zyx} shape
 * @returns {Zyx}
 */
export function unravelIndex(offset, [, height, width]) {
  const row = Math.floor(offset / width);
  return [Math.floor(row / height), row % height, offset % width];
}

/**
 * @param {Zyx} index
 * @param {Zyx} shape
 */
export function isInBounds(index, shape) {
  return index.every((position, axis) => position >= 0 && position < shape[axis]);
}

/**
 * Return the index of the middle voxel; along an even side, the later of the two.
 * @param {Zyx} shape
 * @returns {Zyx}
 */
export function centerVoxel(shape) {
  return shape.map((side) => Math.floor(side / 2));
}

/**
 * Return zeros in an array of the same type as another.
 * @template {VoxelArray} Data
 * @param {Data} data
 * @param {number} length
 * @returns {Data}
 */
function zerosLike(data, length) {
  const ArrayType = /** @type {new (length: number) => Data} */ (data.constructor);
  return new ArrayType(length);
}

/**
 * Return views of the equally long parts of an array, such as its channels.
 * @param {Float32Array} data
 * @param {number} partLength
 */
export function split(data, partLength) {
  const numParts = data.length / partLength;
  return range(numParts).map((part) => data.subarray(part * partLength, (part + 1) * partLength));
}

/**
 * Return a view of an axial slice.
 * @template {VoxelArray} Data
 * @param {Data} data
 * @param {Zyx} shape
 * @param {number} z
 * @returns {Data}
 */
export function axialSlice(data, [, height, width], z) {
  const size = height * width;
  return /** @type {Data} */ (data.subarray(z * size, (z + 1) * size));
}

/**
 * Return a box of an array. Where the box reaches beyond the array, it is 0.
 * @template {VoxelArray} Data
 * @param {Data} data
 * @param {Zyx} shape
 * @param {Box} box
 * @returns {Data}
 */
export function crop(data, shape, box) {
  const [depth, height, width] = shape;
  const [startZ, startY, startX] = box.start;
  const [boxDepth, boxHeight, boxWidth] = box.shape;
  const cropped = zerosLike(data, product(box.shape));
  const firstX = Math.max(0, startX);
  const stopX = Math.min(width, startX + boxWidth);
  if (stopX <= firstX) return cropped;

  for (let z = Math.max(0, startZ); z < Math.min(depth, startZ + boxDepth); z++) {
    for (let y = Math.max(0, startY); y < Math.min(height, startY + boxHeight); y++) {
      const sourceRow = (z * height + y) * width;
      const targetRow = ((z - startZ) * boxHeight + y - startY) * boxWidth;
      const values = data.subarray(sourceRow + firstX, sourceRow + stopX);
      cropped.set(values, targetRow + firstX - startX);
    }
  }
  return cropped;
}

/**
 * Return the voxels at all combinations of some indices along each axis, like NumPy's `ix_`.
 * @template {VoxelArray} Data
 * @param {Data} data
 * @param {Zyx} shape
 * @param {number[][]} indices Three lists: along z, y and x.
 * @returns {Data}
 */
export function take(data, [, height, width], [alongZ, alongY, alongX]) {
  const taken = zerosLike(data, alongZ.length * alongY.length * alongX.length);
  let offset = 0;
  for (const z of alongZ) {
    for (const y of alongY) {
      const row = (z * height + y) * width;
      for (const x of alongX) taken[offset++] = data[row + x];
    }
  }
  return taken;
}

/**
 * Return a box of an array. Where the box reaches beyond the array, the edge is repeated.
 * @template {VoxelArray} Data
 * @param {Data} data
 * @param {Zyx} shape
 * @param {Box} box
 * @returns {Data}
 */
export function cropWithEdgePadding(data, shape, box) {
  const indices = AXES.map((axis) =>
    range(box.shape[axis]).map((i) => clamp(box.start[axis] + i, 0, shape[axis] - 1)),
  );
  return take(data, shape, indices);
}

/**
 * Pad an array at the end of each axis, by repeating its edge, until each side is a multiple of
 * its divisor.
 * @template {VoxelArray} Data
 * @param {Data} data
 * @param {Zyx} shape
 * @param {Zyx} divisors
 * @returns {{data: Data, shape: Zyx}}
 */
export function padToMultiple(data, shape, divisors) {
  const padded = shape.map((side, axis) => Math.ceil(side / divisors[axis]) * divisors[axis]);
  const box = { start: [0, 0, 0], shape: padded };
  return { data: cropWithEdgePadding(data, shape, box), shape: box.shape };
}

/**
 * Return an array (channel, z, y, x) with some spatial axes reversed.
 * @param {Float32Array} data
 * @param {Zyx} shape Without the channels.
 * @param {number[]} axes 0 is z.
 */
export function flip(data, shape, axes) {
  if (axes.length === 0) return data;
  const [depth, height, width] = shape;
  const flipped = new Float32Array(data.length);
  for (let row = 0; row < data.length / width; row++) {
    const y = row % height;
    const z = Math.floor(row / height) % depth;
    const channel = Math.floor(row / (height * depth));
    const sourceZ = axes.includes(0) ? depth - 1 - z : z;
    const sourceY = axes.includes(1) ? height - 1 - y : y;
    const sourceRow = (channel * depth + sourceZ) * height + sourceY;

    const target = flipped.subarray(row * width, (row + 1) * width);
    target.set(data.subarray(sourceRow * width, (sourceRow + 1) * width));
    if (axes.includes(2)) target.reverse();
  }
  return flipped;
}

/**
 * Return a mask that is 1 where the values pass a test.
 * @param {VoxelArray} values
 * @param {(value: number, offset: number) => boolean} test
 * @returns {Uint8Array}
 */
export function maskWhere(values, test) {
  const mask = new Uint8Array(values.length);
  for (let offset = 0; offset < values.length; offset++) {
    if (test(values[offset], offset)) mask[offset] = 1;
  }
  return mask;
}

/**
 * Return the number of a mask's voxels at each index along an axis.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 * @param {number} axis
 */
export function countAlong(mask, shape, axis) {
  const stride = stridesOf(shape)[axis];
  const counts = range(shape[axis]).fill(0);
  for (let offset = 0; offset < mask.length; offset++) {
    if (mask[offset]) counts[Math.floor(offset / stride) % shape[axis]]++;
  }
  return counts;
}
