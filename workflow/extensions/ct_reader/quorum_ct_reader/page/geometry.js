// Grids of voxels and their place in the patient, as in quorum.images.geometry.
/** @import { Grid, Lps, Zyx } from "./types.js" */
import { AXES } from "./arrays.js";
import { dot } from "./numbers.js";

/**
 * Return the point at an index, which may be fractional.
 * @param {Grid} grid
 * @param {Zyx} index
 * @returns {Lps}
 */
export function indexToLps(grid, index) {
  const alongAxesMm = AXES.map((axis) => index[axis] * grid.spacingMm[axis]);
  return grid.originLpsMm.map((originMm, coordinate) => {
    const directions = grid.axes.map((unitVector) => unitVector[coordinate]);
    return originMm + dot(alongAxesMm, directions);
  });
}

/**
 * Return the fractional index of a point.
 * @param {Grid} grid
 * @param {Lps} point
 * @returns {Zyx}
 */
export function lpsToIndex(grid, point) {
  const fromOriginMm = point.map((mm, coordinate) => mm - grid.originLpsMm[coordinate]);
  return AXES.map((axis) => dot(grid.axes[axis], fromOriginMm) / grid.spacingMm[axis]);
}

/**
 * Return the fractional index of an array's centre.
 * @param {Zyx} shape
 * @returns {Zyx}
 */
export function exactCenter(shape) {
  return shape.map((side) => (side - 1) / 2);
}
