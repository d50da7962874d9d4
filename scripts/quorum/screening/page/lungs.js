// What the other steps need to know about a scan's lungs, and what limits its reading.
/** @import { Grid, Lps, Side, Volume } from "./types.js" */
import { AXES, countAlong, crop } from "./arrays.js";
import {
  LUNG_CROP_MARGIN_MM,
  LUNG_SPACING_MM,
  MAX_EDGE_AREA_CM2,
  MAX_END_SLICE_AREA_CM2,
  MAX_PLAUSIBLE_LUNGS_ML,
  MAX_THIN_SLICE_SPACING_MM,
  MIN_BALANCED_SIDE_FRACTION,
  MIN_PLAUSIBLE_LUNGS_ML,
  MIN_SIDE_FRACTION,
  SEARCH_MARGIN_VOX,
} from "./constants.js";
import { coveringGrid, cropVolume, lpsToIndex } from "./geometry.js";
import { bodyMidline, fillConvexHulls, findLungMask } from "./lung_mask.js";
import { boundingBox } from "./masks.js";
import { volumeMm3 } from "./measurements.js";
import { dilate } from "./morphology.js";
import { roundTo, sum } from "./numbers.js";
import { resampleImage } from "./resampling.js";

const MM2_PER_CM2 = 100;
const MM3_PER_ML = 1000;
const NO_LUNGS =
  "No lungs found: this looks like a part of a scan, or no chest. Nothing was searched.";

/**
 * What the detector sees: the lungs' bounding box; on its grid, their mask and what was scanned.
 * @typedef {{image: Volume, mask: Uint8Array, coverage: Uint8Array}} LungCrop
 */

/**
 * @typedef {object} Lungs
 * @property {Volume<Uint8Array>} searchRegion Where nodules can be: in the lungs or close to them;
 *   anywhere if the lungs are in doubt.
 * @property {LungCrop | null} crop Null if the scan shows no lungs.
 * @property {number | null} midline The column of `searchRegion` in the middle of the body.
 * @property {string[]} limitations What limits the reading of the scan, a sentence each.
 */

/**
 * Find a scan's lungs, and return the region to search, the detector's input, and any warnings.
 * Without lungs, that region is the whole scan, but the detector gets no input (`crop`).
 * @param {Volume} scan
 * @param {{spacingMm: number, outputStride?: number} | undefined} model The lungs are found on the
 *   grid of its output.
 * @returns {Lungs}
 */
export function segmentLungs(scan, model) {
  const spacingMm = model ? model.spacingMm * (model.outputStride ?? 1) : LUNG_SPACING_MM;
  const grid = coveringGrid(scan, spacingMm);
  const image = resampleImage(scan, grid);
  const everywhere = new Uint8Array(image.data.length).fill(1);
  const noLungs = {
    searchRegion: { ...grid, data: everywhere },
    crop: null,
    midline: null,
    limitations: [NO_LUNGS],
  };
  const mask = findLungMask(image);
  if (!mask) return noLungs;

  const lungs = { ...grid, data: mask };
  const midline = bodyMidline(image);
  const doubts = doubtsAboutLungs(lungs, midline);
  const hulls = fillConvexHulls(mask, grid, midline);
  const searched = doubts.length > 0 ? everywhere : dilate(hulls, grid.shape, SEARCH_MARGIN_VOX);
  const scannedHulls = hulls.map((value, offset) => value & image.coverage[offset]);
  const box = boundingBox(scannedHulls, grid.shape, Math.ceil(LUNG_CROP_MARGIN_MM / spacingMm));
  if (!box) return noLungs;
  return {
    searchRegion: { ...grid, data: searched },
    crop: {
      image: cropVolume(image, box),
      mask: crop(scannedHulls, grid.shape, box),
      coverage: crop(image.coverage, grid.shape, box),
    },
    midline,
    limitations: [...doubts, ...limitationsOfScan(scan, lungs)],
  };
}

/**
 * @param {Lungs} lungs
 * @param {Lps} point
 * @returns {Side}
 */
export function sideOf({ searchRegion, midline }, point) {
  if (midline === null) return "unknown";
  const [, , column] = lpsToIndex(searchRegion, point);
  return column > midline ? "left" : "right";
}

/**
 * Return why these may not be the patient's whole lungs, a sentence each.
 * @param {Volume<Uint8Array>} lungs
 * @param {number} midline
 */
function doubtsAboutLungs(lungs, midline) {
  const doubts = [];
  const volumeMl = volumeMm3(lungs) / MM3_PER_ML;
  if (volumeMl < MIN_PLAUSIBLE_LUNGS_ML) {
    doubts.push(
      `Only ${Math.round(volumeMl)} ml of lung were found: a child, a partial scan, collapsed ` +
        "lungs, or a mistake. The rest wasn’t searched.",
    );
  }
  if (volumeMl > MAX_PLAUSIBLE_LUNGS_ML) {
    doubts.push(`Implausible lungs of ${Math.round(volumeMl)} ml: findings may lie outside them.`);
  }
  const voxelsPerColumn = countAlong(lungs.data, lungs.shape, 2);
  // Columns run from the patient's right to the left.
  const rightFraction = sum(voxelsPerColumn.slice(0, midline)) / sum(voxelsPerColumn);
  // The side with less lung.
  const side = rightFraction < 0.5 ? "right" : "left";
  const smallerFraction = Math.min(rightFraction, 1 - rightFraction);
  if (smallerFraction < MIN_SIDE_FRACTION) {
    doubts.push(
      `Little or no aerated lung was found on the ${side}: it may be removed, collapsed, or ` +
        "filled by fluid or tumour. Only aerated lung was searched.",
    );
  } else if (smallerFraction < MIN_BALANCED_SIDE_FRACTION) {
    doubts.push(
      `Only ${Math.round(100 * smallerFraction)} % of the aerated lung is on the ${side}: a lobe ` +
        "may be removed or collapsed, or fluid or tumour may take its place. Look at that side.",
    );
  }
  return doubts;
}

/**
 * Return a warning each for thick slices, for lungs that continue beyond the scan's ends, and for
 * lungs that the field of view cuts.
 * @param {Grid} scan
 * @param {Volume<Uint8Array>} lungs On a grid of cubes.
 */
function limitationsOfScan(scan, lungs) {
  const limitations = [];
  const sliceSpacingMm = Math.max(...scan.spacingMm);
  if (roundTo(sliceSpacingMm, 2) > MAX_THIN_SLICE_SPACING_MM) {
    limitations.push(
      `Thick slices, ${Number(sliceSpacingMm.toPrecision(3))} mm apart: ` +
        "small nodules can be missed, and volumes are imprecise.",
    );
  }

  // The lungs' area on the image's two faces along each axis.
  const pixelAreaCm2 = lungs.spacingMm[0] ** 2 / MM2_PER_CM2;
  const [endsCm2, frontAndBackCm2, rightAndLeftCm2] = AXES.map((axis) => {
    const counts = countAlong(lungs.data, lungs.shape, axis);
    return [counts[0], counts[counts.length - 1]].map((count) => count * pixelAreaCm2);
  });
  const openEnds = ["lower", "upper"].filter((_, end) => endsCm2[end] > MAX_END_SLICE_AREA_CM2);
  if (openEnds.length > 0) {
    limitations.push(`Partial scan: the lungs continue beyond its ${openEnds.join(" and ")} end.`);
  }
  if (sum(frontAndBackCm2) + sum(rightAndLeftCm2) > MAX_EDGE_AREA_CM2) {
    limitations.push("The field of view cuts the lungs: a part of them isn’t shown.");
  }
  return limitations;
}
