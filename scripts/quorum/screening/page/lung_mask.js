// Segment the lungs in a CT by thresholding, as in quorum.chest.lungs.
//
// Lung is air inside the body that has the density of parenchyma. It may be open to the air
// outside, through an airway or where the field of view cuts it.
/** @import { Components } from "./morphology.js" */
/** @import { ResampledImage } from "./resampling.js" */
/** @import { Grid, Volume, Zyx } from "./types.js" */
import { AXES, countAlong, crop, maskWhere, ravelIndex, take } from "./arrays.js";
import {
  AIR_BELOW_HU,
  APEX_HEIGHT_MM,
  GAS_BELOW_HU,
  LUNG_BASE_FRACTION,
  LUNG_CLOSING_RADIUS_MM,
  LUNG_WALL_VOX,
  MIN_BODY_SIDES,
  MIN_BOWEL_VOLUME_MM3,
  MIN_LUNG_AREA_FRACTION,
  MIN_LUNG_VOLUME_FRACTION,
  MIN_LUNG_VOLUME_MM3,
  MIN_OPEN_LUNG_VOLUME_FRACTION,
  MIN_PARENCHYMA_FRACTION,
  MIN_THROAT_LENGTH_MM,
  NECK_AREA_FRACTION,
  SOFT_TISSUE_ABOVE_HU,
} from "./constants.js";
import { convexHullRows } from "./convex_hull.js";
import { distanceTransform, erode, labelComponents } from "./morphology.js";
import { clamp, maximum, product, quantileIndex, range, sum } from "./numbers.js";

/**
 * Return the aerated lungs with their vessels, nodules, bronchi and trachea, or null.
 * @param {ResampledImage} image In HU, with voxels of about 2 mm.
 * @returns {Uint8Array | null}
 */
export function findLungMask(image) {
  const { data, shape, spacingMm } = image;
  const air = maskWhere(data, (hu) => hu < AIR_BELOW_HU);
  const openAir = connectedToSides(air, shape);
  const inBody = withinBody(image);
  // Air that is connected to the outside still counts within the body, as behind an open airway.
  const innerAir = maskWhere(air, (isAir, i) => isAir > 0 && (inBody[i] > 0 || !openAir[i]));
  const regions = labelComponents(innerAir, shape);
  const sizes = lungLikeSizes(regions, image, inBody);
  if (maximum(sizes) * product(spacingMm) < MIN_LUNG_VOLUME_MM3) return null;

  const lungs = selectLungs({ labels: regions.labels, sizes }, openAir, shape);
  removeBowel(lungs, image);
  const isOpen = lungs.some((isLung, offset) => isLung && openAir[offset]);
  const areas = countAlong(lungs, shape, 0);
  const aboveLungs = firstSliceAboveLungs(areas, spacingMm[0]);
  if (isOpen || isThroat(areas, aboveLungs, spacingMm[0])) {
    // The airway leads on to the mouth and the sinuses: clear all slices above the lungs.
    lungs.fill(0, ravelIndex([aboveLungs, 0, 0], shape));
  }
  return closeGaps(lungs, image);
}

/**
 * Return the column with half of the soft tissue on each side. A lung can be missing.
 * @param {Volume} image
 */
export function bodyMidline({ data, shape }) {
  const softTissue = maskWhere(data, (hu) => hu > SOFT_TISSUE_ABOVE_HU);
  return quantileIndex(countAlong(softTissue, shape, 2), 0.5);
}

/**
 * Return the lungs, each filled up to its convex hull in every slice: a mass at the wall is inside.
 * @param {Uint8Array} lungs
 * @param {Grid} grid
 * @param {number} midline The column between the two lungs; each side gets its own hull.
 */
export function fillConvexHulls(lungs, { shape }, midline) {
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
 * Return the lung mask with its gaps along z filled: every voxel with lung both above and below it
 * is added, such as those of a mass that spans a lung.
 * @param {Uint8Array} lungs
 * @param {Zyx} shape
 */
export function bridgeGaps(lungs, [depth, height, width]) {
  const sliceSize = height * width;
  const bridged = new Uint8Array(lungs.length);
  for (let pixel = 0; pixel < sliceSize; pixel++) {
    const lungSlices = range(depth).filter((z) => lungs[z * sliceSize + pixel]);
    const highest = lungSlices.at(-1) ?? -1;
    for (let z = lungSlices[0] ?? 0; z <= highest; z++) bridged[z * sliceSize + pixel] = 1;
  }
  return bridged;
}

/**
 * Return a slice's pixels, row by row, without small components such as the trachea.
 * @param {Uint8Array} slice
 * @param {number[]} shape 1, height, width.
 */
function pixelsOfLargeComponents(slice, shape) {
  const width = shape[2];
  const { labels, sizes } = labelComponents(slice, shape);
  // At least 1, to skip the background too: its entry in `sizes` is 0.
  const minSize = Math.max(1, MIN_LUNG_AREA_FRACTION * maximum(sizes));
  const pixels = [];
  for (let offset = 0; offset < labels.length; offset++) {
    if (sizes[labels[offset]] < minSize) continue;
    pixels.push({ x: offset % width, y: Math.floor(offset / width) });
  }
  return pixels;
}

/**
 * Return the components of a mask that touch the image's front, back, right or left.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 */
function connectedToSides(mask, shape) {
  const [depth, height, width] = shape;
  const { labels, sizes } = labelComponents(mask, shape);
  const frontAndBack = take(labels, shape, [range(depth), [0, height - 1], range(width)]);
  const rightAndLeft = take(labels, shape, [range(depth), range(height), [0, width - 1]]);
  const touchesSide = sizes.map(() => false);
  for (const label of [...frontAndBack, ...rightAndLeft]) touchesSide[label] = true;
  return maskWhere(labels, (label) => label > 0 && touchesSide[label]);
}

/**
 * Return the voxels that have the body on most sides: in front, behind, left and right.
 * @param {ResampledImage} image
 */
function withinBody({ data, coverage, shape }) {
  // Beyond the field of view, the image only repeats its rim: that is no body.
  const softTissue = maskWhere(data, (hu, i) => hu > SOFT_TISSUE_ABOVE_HU && coverage[i] > 0);
  // The erosion removes the table's shell and blankets.
  const { labels, sizes } = labelComponents(erode(softTissue, shape, 1), shape);
  // The body is the largest component. The search starts at 1, since label 0 is the background.
  const bodyLabel = sizes.indexOf(maximum(sizes), 1);
  const numSides = new Uint8Array(data.length);

  /**
   * Walk along a line of voxels, and add 1 to `numSides` from the first voxel of the body on.
   * @param {number} start
   * @param {number} stride
   * @param {number} length
   */
  function castRay(start, stride, length) {
    let hasMetBody = false;
    for (let i = 0; i < length; i++) {
      const offset = start + i * stride;
      hasMetBody ||= labels[offset] === bodyLabel;
      if (hasMetBody) numSides[offset]++;
    }
  }

  const [depth, height, width] = shape;
  for (let z = 0; z < depth; z++) {
    for (let y = 0; y < height; y++) {
      castRay(ravelIndex([z, y, 0], shape), 1, width);
      castRay(ravelIndex([z, y, width - 1], shape), -1, width);
    }
    for (let x = 0; x < width; x++) {
      castRay(ravelIndex([z, 0, x], shape), width, height);
      castRay(ravelIndex([z, height - 1, x], shape), -width, height);
    }
  }
  return maskWhere(numSides, (count, i) => count >= MIN_BODY_SIDES && coverage[i] > 0);
}

/**
 * Return the number of voxels of each region of air, by label. It is set to 0 for a region that
 * can't be lung: one that is mostly outside the body, or is gas with too little parenchyma.
 * @param {Components} regions
 * @param {Volume} image
 * @param {Uint8Array} inBody
 */
function lungLikeSizes({ labels, sizes }, image, inBody) {
  const air = maskWhere(labels, (label) => label > 0);
  const core = erode(air, image.shape, LUNG_WALL_VOX);
  const numInBody = new Int32Array(sizes.length);
  const numInCore = new Int32Array(sizes.length);
  const numParenchyma = new Int32Array(sizes.length);
  for (let offset = 0; offset < labels.length; offset++) {
    const label = labels[offset];
    if (label === 0) continue;
    numInBody[label] += inBody[offset];
    numInCore[label] += core[offset];
    if (core[offset] && image.data[offset] > GAS_BELOW_HU) numParenchyma[label]++;
  }
  return sizes.map((size, label) => {
    const isInBody = numInBody[label] > size / 2;
    const isParenchyma = numParenchyma[label] > MIN_PARENCHYMA_FRACTION * numInCore[label];
    return isInBody && isParenchyma ? size : 0;
  });
}

/**
 * Return a mask of the regions that are lung: the largest, and those that are large compared with
 * it and reach above its base. Bowel gas lies below that base.
 * @param {Components} regions
 * @param {Uint8Array} openAir The air that is connected to that outside the body.
 * @param {Zyx} shape
 */
function selectLungs({ labels, sizes }, openAir, shape) {
  const largestSize = maximum(sizes);
  const largestLabel = sizes.indexOf(largestSize);
  const largest = maskWhere(labels, (label) => label === largestLabel);
  const baseSlice = quantileIndex(countAlong(largest, shape, 0), LUNG_BASE_FRACTION);
  // By label, the smallest share of the largest region's size; it differs for one with open air.
  const minFractions = sizes.map(() => MIN_LUNG_VOLUME_FRACTION);
  for (let offset = 0; offset < labels.length; offset++) {
    if (openAir[offset]) minFractions[labels[offset]] = MIN_OPEN_LUNG_VOLUME_FRACTION;
  }
  const isLung = sizes.map(() => false);
  const labelsFromBaseUp = labels.subarray(ravelIndex([baseSlice, 0, 0], shape));
  for (const label of labelsFromBaseUp) {
    isLung[label] = sizes[label] >= minFractions[label] * largestSize;
  }
  return maskWhere(labels, (label) => isLung[label]);
}

/**
 * Remove bowel gas that is joined to the base of the lung mask, in place.
 *
 * Erosion splits the base into cores. A large core with too little parenchyma is bowel, and the
 * voxels that are nearer to such a core than to a lung's core are removed.
 * @param {Uint8Array} lungs
 * @param {Volume} image
 */
function removeBowel(lungs, image) {
  const [, height, width] = image.shape;
  // Only the base is examined: slices 0 to `topSlice`, which are the start of the flat array.
  const topSlice = quantileIndex(countAlong(lungs, image.shape, 0), LUNG_BASE_FRACTION);
  const shape = [topSlice + 1, height, width];
  const cores = erode(lungs.slice(0, product(shape)), shape, LUNG_WALL_VOX);
  const { labels, sizes } = labelComponents(cores, shape);
  const numParenchyma = new Int32Array(sizes.length);
  for (let offset = 0; offset < labels.length; offset++) {
    if (image.data[offset] > GAS_BELOW_HU) numParenchyma[labels[offset]]++;
  }
  const isBowel = sizes.map((size, label) => {
    const isLarge = size * product(image.spacingMm) >= MIN_BOWEL_VOLUME_MM3;
    return isLarge && numParenchyma[label] <= MIN_PARENCHYMA_FRACTION * size;
  });
  // What goes on above the base is lung, however severe its emphysema.
  for (const label of labels.subarray(ravelIndex([topSlice, 0, 0], shape))) isBowel[label] = false;
  if (!isBowel.includes(true)) return;

  const bowel = maskWhere(labels, (label) => isBowel[label]);
  const lungCores = maskWhere(labels, (label) => label > 0 && !isBowel[label]);
  const toBowel = distanceTransform(bowel, shape, image.spacingMm).squaredMm2;
  const toLung = distanceTransform(lungCores, shape, image.spacingMm).squaredMm2;
  const nearLung = maskWhere(toLung, (squared, i) => lungs[i] > 0 && squared <= toBowel[i]);
  // Bubbles that no longer hang on the lungs go too.
  const parts = labelComponents(nearLung, shape).labels;
  const attached = new Set(parts.subarray(ravelIndex([topSlice, 0, 0], shape)));
  lungs.set(maskWhere(parts, (part) => part > 0 && attached.has(part)));
}

/**
 * Return the first slice above the lungs' apices. It lies `APEX_HEIGHT_MM` above the slice where
 * the mask, followed upwards from its largest cross-section, narrows to the neck's airway.
 * @param {number[]} areas The mask's voxels in each slice.
 * @param {number} sliceSpacingMm
 */
function firstSliceAboveLungs(areas, sliceSpacingMm) {
  const largestArea = maximum(areas);
  let neck = areas.indexOf(largestArea);
  while (neck < areas.length && areas[neck] >= NECK_AREA_FRACTION * largestArea) neck++;
  return neck + Math.ceil(APEX_HEIGHT_MM / sliceSpacingMm);
}

/**
 * Return whether the air from a slice upwards is long and narrow.
 * @param {number[]} areas The mask's voxels in each slice.
 * @param {number} firstSlice
 * @param {number} sliceSpacingMm
 */
function isThroat(areas, firstSlice, sliceSpacingMm) {
  const areasAbove = areas.slice(firstSlice).filter((area) => area > 0);
  const isLong = areasAbove.length * sliceSpacingMm >= MIN_THROAT_LENGTH_MM;
  return isLong && sum(areasAbove) / areasAbove.length < NECK_AREA_FRACTION * maximum(areas);
}

/**
 * Return a mask after a morphological closing with a ball, which adds vessels and nodules to it.
 *
 * The closing works on every other voxel, which takes an eighth of the time.
 * @param {Uint8Array} mask
 * @param {Grid} grid
 */
function closeGaps(mask, { shape, spacingMm }) {
  const coarseSpacingMm = spacingMm.map((mm) => 2 * mm);
  const padding = coarseSpacingMm.map((mm) => Math.ceil(LUNG_CLOSING_RADIUS_MM / mm) + 1);
  // Along each axis, the fine index that each voxel of the padded, coarse grid is taken from. The
  // padding repeats the edges, so that a lung that the scan cuts off isn't eroded there.
  const toCoarse = AXES.map((axis) => {
    const side = Math.ceil(shape[axis] / 2);
    return range(side + 2 * padding[axis]).map((i) => 2 * clamp(i - padding[axis], 0, side - 1));
  });
  // The way back: the coarse index that each fine voxel is taken from.
  const toFine = AXES.map((axis) =>
    range(shape[axis]).map((i) => Math.floor(i / 2) + padding[axis]),
  );
  const coarseShape = toCoarse.map((indices) => indices.length);

  /**
   * Return the voxels outside a mask's dilation by the ball. Applied twice, this is a closing.
   * @param {Uint8Array} coarseMask
   */
  function farFrom(coarseMask) {
    const { squaredMm2 } = distanceTransform(coarseMask, coarseShape, coarseSpacingMm);
    return maskWhere(squaredMm2, (squared) => squared > LUNG_CLOSING_RADIUS_MM ** 2);
  }

  const outsideDilation = farFrom(take(mask, shape, toCoarse));
  const closed = take(farFrom(outsideDilation), coarseShape, toFine);
  return closed.map((value, offset) => value | mask[offset]);
}
