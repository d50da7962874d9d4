// 3D arrays, stored flat in the order z, y, x.
/** @import { BoxMask, Zyx } from "./types.js" */
import { dot } from "./numbers.js";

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
 * Return the index of the middle voxel; along an even side, the later of the two.
 * @param {Zyx} shape
 * @returns {Zyx}
 */
export function centerVoxel(shape) {
  return shape.map((side) => Math.floor(side / 2));
}

/**
 * @param {BoxMask} mask
 * @param {Zyx} voxel An index of the scan.
 */
export function containsVoxel({ start, shape, digits }, voxel) {
  const index = voxel.map((position, axis) => position - start[axis]);
  const isInBox = index.every((position, axis) => position >= 0 && position < shape[axis]);
  return isInBox && digits[dot(index, stridesOf(shape))] === "1";
}
