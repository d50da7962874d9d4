// Grids of voxels and their place in the patient, as in quorum.images.geometry.
/** @import { Box, Grid, Lps, Volume, VoxelArray, Zyx } from "./types.js" */
import { AXES, crop } from "./arrays.js";
import { clamp, dot, product, roundTo } from "./numbers.js";

/** A larger grid comes from a wrong spacing in a file's header, and would exhaust the memory. */
const MAX_GRID_VOXELS = 2 ** 27;
/** Positions that differ by less are the same. */
export const TOLERANCE_VOX = 1e-6;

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
 * Return a point as tables hold it: rounded to a micrometre.
 * @param {Lps} point
 * @returns {Lps}
 */
export function roundPoint(point) {
  return point.map((mm) => roundTo(mm, 3));
}

/**
 * Return the grid of a box.
 * @param {Grid} grid
 * @param {Box} box It may reach beyond the grid.
 * @returns {Grid}
 */
export function subgrid(grid, { start, shape }) {
  const originLpsMm = indexToLps(grid, start);
  return { shape, spacingMm: grid.spacingMm, originLpsMm, axes: grid.axes };
}

/**
 * Return a box of a volume. Where the box reaches beyond the volume, it is 0.
 * @template {VoxelArray} Data
 * @param {Volume<Data>} volume
 * @param {Box} box
 * @returns {Volume<Data>}
 */
export function cropVolume(volume, box) {
  return { ...subgrid(volume, box), data: crop(volume.data, volume.shape, box) };
}

/**
 * Return a grid of cubic voxels with the axes of `reference`, placed so that its voxel `index` lies
 * at `point`.
 * @param {Grid} reference
 * @param {{shape: Zyx, spacingMm: number, point: Lps, index: Zyx}} placement
 * @returns {Grid}
 */
export function isotropicGrid(reference, { shape, spacingMm, point, index }) {
  const startingAtPoint = {
    shape,
    spacingMm: [spacingMm, spacingMm, spacingMm],
    originLpsMm: point,
    axes: reference.axes,
  };
  return subgrid(startingAtPoint, { start: index.map((position) => -position), shape });
}

/**
 * Return a grid of cubic voxels that covers another one, with the same centre.
 * @param {Grid} grid
 * @param {number} spacingMm
 * @throws If the result would be too large.
 */
export function coveringGrid(grid, spacingMm) {
  const extentMm = AXES.map((axis) => grid.shape[axis] * grid.spacingMm[axis]);
  const shape = extentMm.map((mm) => Math.ceil(mm / spacingMm));
  const isPlausible = product(shape) < MAX_GRID_VOXELS;
  if (!isPlausible) {
    throw new Error(`its voxels of ${grid.spacingMm.join(" x ")} mm make it larger than a person`);
  }
  const point = indexToLps(grid, exactCenter(grid.shape));
  return isotropicGrid(grid, { shape, spacingMm, point, index: exactCenter(shape) });
}

/**
 * Return the fractional index of an array's centre.
 * @param {Zyx} shape
 * @returns {Zyx}
 */
export function exactCenter(shape) {
  return shape.map((side) => (side - 1) / 2);
}

/**
 * Return the box of a grid's voxels that are within a parallel grid.
 *
 * It is at least 2 voxels long along each axis, so that it can be interpolated.
 * @param {Grid} grid
 * @param {Grid} other
 * @param {Zyx} marginVox Added on both sides, as far as `grid` reaches.
 * @returns {Box}
 */
export function overlappingBox(grid, other, marginVox = [0, 0, 0]) {
  const lastOfOther = other.shape.map((side) => side - 1);
  const first = lpsToIndex(grid, other.originLpsMm);
  const last = lpsToIndex(grid, indexToLps(other, lastOfOther));
  const start = AXES.map((axis) => {
    const lowest = Math.ceil(first[axis] - marginVox[axis] - TOLERANCE_VOX);
    return clamp(lowest, 0, grid.shape[axis] - 2);
  });
  const shape = AXES.map((axis) => {
    const highest = Math.floor(last[axis] + marginVox[axis] + TOLERANCE_VOX);
    const stop = Math.min(grid.shape[axis], highest + 1);
    return Math.max(2, stop - start[axis]);
  });
  return { start, shape };
}
