// Check that a volume can be a CT of a person, as quorum.screening.series.plausibility does.
/** @import { Grid, Volume } from "./types.js" */
import { AXES, ravelIndex } from "./arrays.js";
import {
  AIR_RANGE_HU,
  MAX_LENGTH_MM,
  MAX_STORED_TISSUE_SHARE,
  MAX_WIDTH_MM,
  MIN_AIR_SHARE,
  MIN_BODY_MM,
  MIN_TISSUE_SHARE,
  OUTSIDE_HU,
  SAMPLE_STEP_VOX,
  STORED_TISSUE_RANGE,
  TISSUE_RANGE_HU,
  VOXEL_RANGE_MM,
} from "./constants.js";
import { maximum, product } from "./numbers.js";

/**
 * @param {Volume} volume
 * @throws If its size or its values can't be those of a CT. The message is for the user.
 */
export function checkPlausible(volume) {
  checkVoxelSize(volume);
  if (showsBody(volume)) checkHu(volume);
}

/**
 * Return whether an image is large enough to show a body, and not only a cut-out of one.
 * @param {Grid} grid
 */
export function showsBody(grid) {
  const [, widthMm] = sortedExtentsMm(grid);
  return widthMm >= MIN_BODY_MM;
}

/**
 * Return a coarse copy of a volume, with every `SAMPLE_STEP_VOX`th voxel along each axis.
 * @param {Volume} volume
 * @returns {Volume}
 */
export function sampled(volume) {
  const step = SAMPLE_STEP_VOX;
  const [depth, height, width] = volume.shape;
  const shape = volume.shape.map((side) => Math.ceil(side / step));
  const data = new Int16Array(product(shape));
  let offset = 0;
  for (let z = 0; z < depth; z += step) {
    for (let y = 0; y < height; y += step) {
      const row = ravelIndex([z, y, 0], volume.shape);
      for (let x = 0; x < width; x += step) data[offset++] = volume.data[row + x];
    }
  }
  return { ...volume, shape, data, spacingMm: volume.spacingMm.map((mm) => mm * step) };
}

/** @param {Grid} grid */
function sortedExtentsMm({ shape, spacingMm }) {
  return AXES.map((axis) => shape[axis] * spacingMm[axis]).sort((a, b) => a - b);
}

/**
 * Throw if the voxels' size, or the extent of the whole image, is impossible for a CT.
 * @param {Grid} grid
 */
function checkVoxelSize(grid) {
  const [smallestMm, largestMm] = VOXEL_RANGE_MM;
  const isVoxelPossible = grid.spacingMm.every((mm) => mm >= smallestMm && mm <= largestMm);
  const [, widthMm, lengthMm] = sortedExtentsMm(grid);
  if (isVoxelPossible && widthMm <= MAX_WIDTH_MM && lengthMm <= MAX_LENGTH_MM) return;
  const sides = grid.spacingMm.toReversed().map((mm) => Number(mm.toPrecision(3)));
  throw new Error(
    `its geometry is impossible: voxels of ${sides.join(" x ")} mm, perhaps in another unit`,
  );
}

/**
 * Throw unless enough of the values are those of air, and enough those of soft tissue, in HU.
 * @param {Volume} volume
 */
function checkHu(volume) {
  const measured = sampled(volume).data.filter((value) => value !== OUTSIDE_HU);
  if (measured.length === 0) throw new Error("its values aren't HU: all are padding");
  /** @param {number[]} limits */
  const shareWithin = ([low, high]) =>
    measured.filter((value) => value >= low && value <= high).length / measured.length;
  const hasAir = shareWithin(AIR_RANGE_HU) >= MIN_AIR_SHARE;
  // If RescaleIntercept wasn't applied, padding can pass for air and air for soft tissue. Such an
  // image is recognized by its tissue, which still has the stored values.
  const lacksIntercept = shareWithin(STORED_TISSUE_RANGE) > MAX_STORED_TISSUE_SHARE;
  const hasTissue = !lacksIntercept && shareWithin(TISSUE_RANGE_HU) >= MIN_TISSUE_SHARE;
  if (hasAir && hasTissue) return;
  const lowest = measured.reduce((least, value) => Math.min(least, value));
  const missing = hasAir ? "soft tissue near 0" : "air near -1000";
  throw new Error(
    `its values aren't HU: they range from ${lowest} to ${maximum(measured)}, without ${missing}, ` +
      "as if they were windowed, normalized or shifted",
  );
}
