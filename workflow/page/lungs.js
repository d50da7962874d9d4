// Segment the lungs in a chest CT by thresholding, as in quorum.images.lungs.
/** @import { DetectionModel } from "./constants.js" */
/** @import { Grid, Lps, Side, Volume } from "./types.js" */
import { AXES, axialSlice, crop, maskWhere, ravelIndex, take } from "./arrays.js";
import {
  AIR_BELOW_HU,
  LUNG_CLOSING_RADIUS_MM,
  LUNG_CROP_MARGIN_MM,
  LUNG_SPACING_MM,
  MAX_END_SLICE_AREA_CM2,
  MAX_THIN_SLICE_SPACING_MM,
  MIN_CHEST_WIDTH_MM,
  MIN_LUNG_AREA_FRACTION,
  MIN_LUNG_VOLUME_FRACTION,
  MIN_LUNG_VOLUME_MM3,
  SEARCH_MARGIN_VOX,
  SOFT_TISSUE_ABOVE_HU,
} from "./constants.js";
import { convexHullRows } from "./convex_hull.js";
import { coveringGrid, cropVolume, lpsToIndex } from "./geometry.js";
import { boundingBox } from "./masks.js";
import { dilate, distanceTransform, labelComponents } from "./morphology.js";
import { clamp, maximum, product, range, roundTo, sum } from "./numbers.js";
import { resampleImage } from "./resampling.js";

const MM2_PER_CM2 = 100;
const NO_LUNGS = "no lungs were found; choose a CT scan of the chest";

/**
 * What the detector sees: the lungs' bounding box, and their mask on the same grid.
 * @typedef {{image: Volume, mask: Uint8Array}} LungCrop
 */

/**
 * @typedef {object} Lungs
 * @property {Volume<Uint8Array>} searchRegion Where nodules can be: in the lungs or close to them.
 * @property {LungCrop | null} crop Null if the scan is too small to show lungs.
 * @property {number | null} midline The column of `searchRegion` in the middle of the body.
 * @property {string[]} limitations What limits the reading of the scan, a sentence each.
 */

/**
 * @param {Volume} scan
 * @param {DetectionModel | undefined} detector Without one, a small part of a scan needs no lungs.
 * @returns {Lungs}
 * @throws If the scan should show lungs and doesn't.
 */
export function segmentLungs(scan, detector) {
  const spacingMm = detector?.spacingMm ?? LUNG_SPACING_MM;
  const grid = coveringGrid(scan, spacingMm);
  const image = resampleImage(scan, grid);
  const air = enclosedAir(image);
  if (!air) {
    const [, height, width] = grid.shape;
    const couldShowChest = Math.min(height, width) * spacingMm >= MIN_CHEST_WIDTH_MM;
    if (detector || couldShowChest) throw new Error(NO_LUNGS);
    return {
      searchRegion: { ...grid, data: new Uint8Array(image.data.length).fill(1) },
      crop: null,
      midline: null,
      limitations: ["No lungs found: this looks like a part of a scan."],
    };
  }

  const lungs = closeGaps(air, grid);
  const midline = bodyMidline(image);
  const hulls = fillConvexHulls(lungs, grid, midline);
  const scannedHulls = hulls.map((value, offset) => value & image.coverage[offset]);
  const box = boundingBox(scannedHulls, grid.shape, Math.ceil(LUNG_CROP_MARGIN_MM / spacingMm));
  if (!box) throw new Error(NO_LUNGS);
  return {
    searchRegion: { ...grid, data: dilate(hulls, grid.shape, SEARCH_MARGIN_VOX) },
    crop: { image: cropVolume(image, box), mask: crop(scannedHulls, grid.shape, box) },
    midline,
    limitations: findLimitations(scan, { ...grid, data: lungs }),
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
 * @param {Grid} scan
 * @param {Volume<Uint8Array>} lungs
 */
function findLimitations(scan, { data, shape, spacingMm }) {
  const limitations = [];
  const [sliceSpacingMm] = scan.spacingMm;
  if (roundTo(sliceSpacingMm, 2) > MAX_THIN_SLICE_SPACING_MM) {
    limitations.push(
      `Thick slices, ${Number(sliceSpacingMm.toPrecision(3))} mm apart: ` +
        "small nodules can be missed, and volumes are imprecise.",
    );
  }

  const pixelAreaCm2 = (spacingMm[1] * spacingMm[2]) / MM2_PER_CM2;
  /** @param {number} z */
  const isCutOff = (z) => sum(axialSlice(data, shape, z)) * pixelAreaCm2 > MAX_END_SLICE_AREA_CM2;
  const openEnds = [];
  if (isCutOff(0)) openEnds.push("lower");
  if (isCutOff(shape[0] - 1)) openEnds.push("upper");
  if (openEnds.length > 0) {
    limitations.push(`Partial scan: the lungs continue beyond its ${openEnds.join(" and ")} end.`);
  }
  return limitations;
}

/**
 * Return the large components of air inside the body, or null if there is too little for lungs.
 * @param {Volume} image
 */
function enclosedAir({ data, shape, spacingMm }) {
  const air = maskWhere(data, (hu) => hu < AIR_BELOW_HU);
  const { labels, sizes } = labelComponents(air, shape);

  // Air that touches a side of the image is outside the body.
  const [depth, height, width] = shape;
  const frontAndBack = take(labels, shape, [range(depth), [0, height - 1], range(width)]);
  const rightAndLeft = take(labels, shape, [range(depth), range(height), [0, width - 1]]);
  for (const label of [...frontAndBack, ...rightAndLeft]) sizes[label] = 0;

  const largest = maximum(sizes);
  if (largest * product(spacingMm) < MIN_LUNG_VOLUME_MM3) return null;
  return maskWhere(labels, (label) => sizes[label] >= MIN_LUNG_VOLUME_FRACTION * largest);
}

/**
 * Return a mask closed with a ball, which takes in vessels and nodules.
 *
 * The closing works on every other voxel, which takes an eighth of the time.
 * @param {Uint8Array} mask
 * @param {Grid} grid
 */
function closeGaps(mask, { shape, spacingMm }) {
  const coarseSpacingMm = spacingMm.map((mm) => 2 * mm);
  const padding = coarseSpacingMm.map((mm) => Math.ceil(LUNG_CLOSING_RADIUS_MM / mm) + 1);
  // The edges are repeated, so that a lung that the scan cuts off isn't eroded there.
  const toCoarse = AXES.map((axis) => {
    const side = Math.ceil(shape[axis] / 2);
    return range(side + 2 * padding[axis]).map((i) => 2 * clamp(i - padding[axis], 0, side - 1));
  });
  const toFine = AXES.map((axis) =>
    range(shape[axis]).map((i) => Math.floor(i / 2) + padding[axis]),
  );
  const coarseShape = toCoarse.map((indices) => indices.length);

  /** @param {Uint8Array} coarseMask */
  function farFrom(coarseMask) {
    const { squaredMm2 } = distanceTransform(coarseMask, coarseShape, coarseSpacingMm);
    return maskWhere(squaredMm2, (squared) => squared > LUNG_CLOSING_RADIUS_MM ** 2);
  }

  const outsideDilation = farFrom(take(mask, shape, toCoarse));
  const closed = take(farFrom(outsideDilation), coarseShape, toFine);
  return closed.map((value, offset) => value | mask[offset]);
}

/**
 * Return the column with half of the soft tissue on each side. It needs no lung: one can be missing.
 * @param {Volume} image
 */
function bodyMidline({ data, shape: [, , width] }) {
  const tissuePerColumn = new Float64Array(width);
  for (let offset = 0; offset < data.length; offset++) {
    if (data[offset] > SOFT_TISSUE_ABOVE_HU) tissuePerColumn[offset % width]++;
  }
  const half = sum(tissuePerColumn) / 2;
  let column = 0;
  let tissueSoFar = tissuePerColumn[0];
  while (tissueSoFar < half) {
    column++;
    tissueSoFar += tissuePerColumn[column];
  }
  return column;
}

/**
 * Return the lungs, each filled up to its convex hull in every slice: a mass at the wall is inside.
 * @param {Uint8Array} lungs
 * @param {Grid} grid
 * @param {number} midline
 */
function fillConvexHulls(lungs, { shape }, midline) {
  const [depth, height, width] = shape;
  const sides = [
    { startX: 0, sideWidth: midline },
    { startX: midline, sideWidth: width - midline },
  ];
  const filled = lungs.slice();
  for (let z = 0; z < depth; z++) {
    for (const { startX, sideWidth } of sides) {
      const box = { start: [z, 0, startX], shape: [1, height, sideWidth] };
      const pixels = pixelsOfLargeComponents(crop(lungs, shape, box), box.shape);
      for (const { y, firstX, lastX } of convexHullRows(pixels)) {
        const rowStart = ravelIndex([z, y, startX], shape);
        filled.fill(1, rowStart + firstX, rowStart + lastX + 1);
      }
    }
  }
  return filled;
}

/**
 * Return a slice's pixels, row by row, without small components such as the trachea.
 * @param {Uint8Array} slice
 * @param {number[]} shape 1, height, width.
 */
function pixelsOfLargeComponents(slice, shape) {
  const width = shape[2];
  const { labels, sizes } = labelComponents(slice, shape);
  const minSize = Math.max(1, MIN_LUNG_AREA_FRACTION * maximum(sizes));
  const pixels = [];
  for (let offset = 0; offset < labels.length; offset++) {
    if (sizes[labels[offset]] < minSize) continue;
    pixels.push({ x: offset % width, y: Math.floor(offset / width) });
  }
  return pixels;
}
