// The lungs in a CT. quorum.images.lungs and quorum.prediction.lungs do the same in Python, and give
// the reasons for the thresholds.
import { boxOf, cut, label, nearestOf, widen } from "./shapes.js";
import { partOf, product, resample, wholeGrid } from "./volume.js";

/** @typedef {import("./volume.js").Volume} Volume */
/** @typedef {[x: number, y: number]} Pixel */

const LUNG_GRID_MM = 2;
const AIR_HU = -500;
const SOFT_HU = -300;
const GAS_HU = -925;
const MIN_BODY_SIDES = 3;
const WALL_VOX = 2;
const MIN_PARENCHYMA_SHARE = 0.2;
const MIN_VOLUME_MM3 = 5e4;
const MIN_VOLUME_SHARE = 0.1;
const BASE_SHARE = 0.25;
const NECK_AREA_SHARE = 0.04;
const APEX_MM = 20;
const CLOSING_MM = 12;
const MIN_AREA_SHARE = 0.2;
const LUNG_MARGIN_MM = 14;
const BESIDE_VOX = 4;
const MIN_PLAUSIBLE_ML = 1000;
const MAX_PLAUSIBLE_ML = 10000;
const MIN_SIDE_SHARE = 0.15;
const MAX_END_CM2 = 20;
const MAX_EDGE_CM2 = 5;
const THIN_SLICE_MM = 2.5;

/**
 * Find the lungs in a scan.
 * @param {Volume} scan
 * @param {{spacing_mm: number}} [detector] Its settings. Without a detector, no lungs are needed.
 * @returns {{part?: Volume, inside?: Uint8Array, middle?: number, reach: Volume, limits: string[]}}
 *   The part around the lungs, their mask in that part, the column between them, where nodules can
 *   be in the whole scan, and what limits its reading.
 * @throws {Error} If there is a detector, and the scan shows no lungs.
 */
export function readLungs(scan, detector) {
  const volume = resample(scan, wholeGrid(scan, detector?.spacing_mm ?? LUNG_GRID_MM));
  const { shape } = volume;
  const everywhere = new Uint8Array(volume.data.length).fill(1);
  const lungs = findLungs(volume);
  if (!lungs) {
    if (detector) throw new Error("no lungs were found; choose a CT scan of the chest");
    const limits = ["No lungs found: this looks like a part of a scan, or no chest."];
    return { reach: { ...volume, data: everywhere }, limits };
  }
  const middle = bodyMiddle(volume);
  const doubts = doubtsAboutLungs(lungs, volume, middle);
  const filled = fillSides(lungs, shape, middle);
  const reach = doubts.length ? everywhere : widen(filled, shape, BESIDE_VOX);
  for (let k = 0; k < filled.length; k++) filled[k] &= volume.covered[k];
  const box = boxOf(filled, shape, Math.ceil(LUNG_MARGIN_MM / volume.spacing_mm[0]));
  return {
    part: { ...partOf(volume, box.start, box.shape), data: cut(volume.data, shape, box) },
    inside: cut(filled, shape, box),
    middle,
    reach: { ...volume, data: reach },
    limits: [...doubts, ...scanLimits(scan, lungs, volume)],
  };
}

/**
 * Return the aerated lungs with their vessels, nodules, bronchi and trachea; null if there are none.
 * @param {Pick<Volume, "data" | "covered" | "shape" | "spacing_mm">} volume In HU, with voxels of about 2 mm.
 * @returns {Uint8Array | null}
 */
export function findLungs({ data, covered, shape, spacing_mm }) {
  const air = maskWhere(data.length, (k) => data[k] < AIR_HU);
  const openAir = connectedToSides(air, shape);
  // Beyond the field of view, the image only repeats its rim: that is no body.
  const soft = maskWhere(data.length, (k) => data[k] > SOFT_HU && covered[k]);
  const inBody = withinBody(soft, shape).map((isInside, k) => isInside & covered[k]);
  const candidates = maskWhere(air.length, (k) => air[k] && (inBody[k] || !openAir[k]));
  const regions = label(candidates, shape);
  const sizes = lungLikeSizes(regions, data, inBody, shape);
  if (largestOf(sizes) * product(spacing_mm) < MIN_VOLUME_MM3) return null;
  const lungs = selectLungs(regions.labels, sizes, shape);
  if (lungs.some((isLung, k) => isLung && openAir[k])) {
    // An open airway leads on to the throat and the sinuses.
    lungs.fill(0, firstSliceAboveLungs(lungs, shape, spacing_mm[0]) * shape[1] * shape[2]);
  }
  return closeLungs(lungs, shape, spacing_mm);
}

/**
 * @param {number} length
 * @param {(index: number) => unknown} isSet
 */
function maskWhere(length, isSet) {
  const mask = new Uint8Array(length);
  for (let k = 0; k < length; k++) {
    if (isSet(k)) mask[k] = 1;
  }
  return mask;
}

/** @param {number[]} counts */
function totalOf(counts) {
  return counts.reduce((total, count) => total + count, 0);
}

/** @param {number[]} counts */
function largestOf(counts) {
  return counts.reduce((largest, count) => Math.max(largest, count), 0);
}

/**
 * @param {number[]} counts
 * @param {number} share
 */
function quantileIndex(counts, share) {
  const wanted = share * totalOf(counts);
  let cumulative = 0;
  return counts.findIndex((count) => {
    cumulative += count;
    return cumulative >= wanted;
  });
}

/**
 * Return the number of a mask's voxels at each index of an axis.
 * @param {Uint8Array} mask
 * @param {number[]} shape
 * @param {number} axis
 * @returns {number[]}
 */
function countsAlong(mask, shape, axis) {
  const counts = new Array(shape[axis]).fill(0);
  const stride = product(shape.slice(axis + 1).concat(1));
  for (let k = 0; k < mask.length; k++) {
    if (mask[k]) counts[Math.floor(k / stride) % shape[axis]]++;
  }
  return counts;
}

/**
 * @param {Uint8Array} mask
 * @param {number[]} shape
 * @param {number} times
 */
function erodeMask(mask, shape, times) {
  const outside = maskWhere(mask.length, (k) => !mask[k]);
  const nearOutside = widen(outside, shape, times);
  return maskWhere(mask.length, (k) => !nearOutside[k]);
}

/**
 * @param {Uint8Array} mask
 * @param {number[]} shape
 */
function connectedToSides(mask, shape) {
  const [depth, height, width] = shape;
  const { labels, sizes } = label(mask, shape);
  const isConnected = new Uint8Array(sizes.length);
  for (let z = 0; z < depth; z++) {
    for (let y = 0; y < height; y++) {
      const row = (z * height + y) * width;
      const step = y === 0 || y === height - 1 ? 1 : Math.max(width - 1, 1);
      for (let x = 0; x < width; x += step) isConnected[labels[row + x]] = 1;
    }
  }
  return maskWhere(mask.length, (k) => mask[k] && isConnected[labels[k]]);
}

/**
 * Return the voxels that have the body on most sides: in front, behind, left and right.
 * @param {Uint8Array} soft The soft tissue.
 * @param {number[]} shape
 */
function withinBody(soft, shape) {
  const [depth, height, width] = shape;
  // The erosion removes the table's shell and blankets.
  const { labels, sizes } = label(erodeMask(soft, shape, 1), shape);
  const body = sizes.indexOf(largestOf(sizes), 1);
  const numSides = new Uint8Array(soft.length);
  /** @type {(start: number, step: number, length: number) => void} */
  const castRay = (start, step, length) => {
    let isBehindBody = false;
    for (let k = start; k !== start + step * length; k += step) {
      isBehindBody ||= labels[k] === body;
      if (isBehindBody) numSides[k]++;
    }
  };
  for (let z = 0; z < depth; z++) {
    const first = z * height * width;
    const last = first + height * width - 1;
    for (let y = 0; y < height; y++) {
      castRay(first + y * width, 1, width);
      castRay(last - y * width, -1, width);
    }
    for (let x = 0; x < width; x++) {
      castRay(first + x, width, height);
      castRay(last - x, -width, height);
    }
  }
  return maskWhere(soft.length, (k) => numSides[k] >= MIN_BODY_SIDES);
}

/**
 * Return the number of voxels of each region of air; 0 for gas, and outside the body.
 * @param {{labels: Int32Array, sizes: number[]}} regions
 * @param {Volume["data"]} image In HU.
 * @param {Uint8Array} inBody
 * @param {number[]} shape
 */
function lungLikeSizes({ labels, sizes }, image, inBody, shape) {
  const air = maskWhere(labels.length, (k) => labels[k]);
  const core = erodeMask(air, shape, WALL_VOX);
  const numInBody = new Int32Array(sizes.length);
  const numCore = new Int32Array(sizes.length);
  const numParenchyma = new Int32Array(sizes.length);
  for (let k = 0; k < labels.length; k++) {
    if (!air[k]) continue;
    numInBody[labels[k]] += inBody[k];
    numCore[labels[k]] += core[k];
    if (core[k] && image[k] > GAS_HU) numParenchyma[labels[k]]++;
  }
  return sizes.map((size, region) => {
    const isInBody = numInBody[region] > size / 2;
    const isParenchyma = numParenchyma[region] > MIN_PARENCHYMA_SHARE * numCore[region];
    return isInBody && isParenchyma ? size : 0;
  });
}

/**
 * Return the largest region, and the large ones beside it.
 * @param {Int32Array} labels
 * @param {number[]} sizes
 * @param {number[]} shape
 */
function selectLungs(labels, sizes, shape) {
  const largestSize = largestOf(sizes);
  const largestRegion = sizes.indexOf(largestSize);
  const largest = maskWhere(labels.length, (k) => labels[k] === largestRegion);
  const base = quantileIndex(countsAlong(largest, shape, 0), BASE_SHARE);
  const isLung = new Uint8Array(sizes.length);
  for (let k = base * shape[1] * shape[2]; k < labels.length; k++) {
    if (sizes[labels[k]] >= MIN_VOLUME_SHARE * largestSize) isLung[labels[k]] = 1;
  }
  return maskWhere(labels.length, (k) => isLung[labels[k]]);
}

/**
 * @param {Uint8Array} lungs
 * @param {number[]} shape
 * @param {number} sliceSpacingMm
 */
function firstSliceAboveLungs(lungs, shape, sliceSpacingMm) {
  const areas = countsAlong(lungs, shape, 0);
  const largestArea = largestOf(areas);
  let neck = areas.indexOf(largestArea);
  while (neck < areas.length && areas[neck] >= NECK_AREA_SHARE * largestArea) neck++;
  return neck + Math.ceil(APEX_MM / sliceSpacingMm);
}

/**
 * Return a mask closed with a ball, which moves on every other voxel.
 * @param {Uint8Array} mask
 * @param {number[]} shape
 * @param {number[]} spacingMm
 */
function closeLungs(mask, shape, spacingMm) {
  const coarseSpacingMm = spacingMm.map((step) => 2 * step);
  const pads = coarseSpacingMm.map((step) => Math.ceil(CLOSING_MM / step) + 1);
  const halves = shape.map((side) => Math.ceil(side / 2));
  const coarseShape = halves.map((side, axis) => side + 2 * pads[axis]);
  // The ends are repeated, so that a lung that the scan cuts off isn't eroded there.
  const coarse = gatherVoxels(mask, shape, coarseShape, (index, axis) => {
    return 2 * Math.max(0, Math.min(halves[axis] - 1, index - pads[axis]));
  });
  /** @type {(from: Uint8Array) => Uint8Array} */
  const farFrom = (from) => {
    const squaredDistances = nearestOf(from, coarseShape, coarseSpacingMm).distance;
    return maskWhere(from.length, (k) => squaredDistances[k] > CLOSING_MM ** 2);
  };
  const closed = gatherVoxels(farFrom(farFrom(coarse)), coarseShape, shape, (index, axis) => {
    return Math.floor(index / 2) + pads[axis];
  });
  return maskWhere(mask.length, (k) => mask[k] || closed[k]);
}

/**
 * Return a mask of another shape, whose every index is taken from an index of this one.
 * @param {Uint8Array} mask
 * @param {number[]} shape
 * @param {number[]} newShape
 * @param {(index: number, axis: number) => number} sourceOf
 */
function gatherVoxels(mask, shape, newShape, sourceOf) {
  const [slices, rows, columns] = newShape.map((length, axis) => {
    return Array.from({ length }, (_, index) => sourceOf(index, axis));
  });
  const gathered = new Uint8Array(product(newShape));
  let next = 0;
  for (const z of slices) {
    for (const y of rows) {
      const row = (z * shape[1] + y) * shape[2];
      for (const x of columns) gathered[next++] = mask[row + x];
    }
  }
  return gathered;
}

/**
 * Return the column in the middle of the body: a lung can be missing.
 * @param {Volume} volume
 */
function bodyMiddle({ data, shape }) {
  const soft = maskWhere(data.length, (k) => data[k] > SOFT_HU);
  return quantileIndex(countsAlong(soft, shape, 2), 0.5);
}

/**
 * Return the lungs, each filled up to its convex hull in every slice: a mass at the wall is inside.
 * @param {Uint8Array} lungs
 * @param {number[]} shape
 * @param {number} middle The column between both lungs.
 */
function fillSides(lungs, shape, middle) {
  const [depth, height, width] = shape;
  const filled = lungs.slice();
  for (let z = 0; z < depth; z++) {
    const right = { start: [z, 0, 0], shape: [1, height, middle] };
    const left = { start: [z, 0, middle], shape: [1, height, width - middle] };
    for (const box of [right, left]) {
      const pixels = pixelsOfLargeParts(cut(lungs, shape, box), box.shape);
      for (const { y, first, last } of hullRows(pixels)) {
        const row = (z * height + y) * width + box.start[2];
        filled.fill(1, row + first, row + last + 1);
      }
    }
  }
  return filled;
}

/**
 * @param {Uint8Array} plane
 * @param {number[]} shape
 * @returns {Pixel[]} Sorted by y.
 */
function pixelsOfLargeParts(plane, shape) {
  const { labels, sizes } = label(plane, shape);
  const minSize = MIN_AREA_SHARE * largestOf(sizes);
  /** @type {Pixel[]} */
  const pixels = [];
  labels.forEach((part, k) => {
    if (part && sizes[part] >= minSize) pixels.push([k % shape[2], Math.floor(k / shape[2])]);
  });
  return pixels;
}

/**
 * Yield the first and last column of the pixels' convex hull in each row; nothing for a line.
 * @param {Pixel[]} pixels Sorted by y.
 */
function* hullRows(pixels) {
  const corners = [...halfHull(pixels), ...halfHull(pixels.toReversed())];
  if (corners.length < 3) return;
  const columns = corners.map(([x]) => x);
  const top = pixels[0][1];
  const bottom = pixels[pixels.length - 1][1];
  if (bottom - top < 2 || Math.max(...columns) - Math.min(...columns) < 2) return;
  for (let y = top; y <= bottom; y++) {
    const crossings = corners.flatMap(([x0, y0], k) => {
      const [x1, y1] = corners[(k + 1) % corners.length];
      if (Math.min(y0, y1) > y || Math.max(y0, y1) < y) return [];
      return y0 === y1 ? [x0, x1] : [x0 + ((x1 - x0) * (y - y0)) / (y1 - y0)];
    });
    const first = Math.ceil(Math.min(...crossings) - 1e-6);
    const last = Math.floor(Math.max(...crossings) + 1e-6);
    yield { y, first, last };
  }
}

/**
 * Return the corners on one side of the convex hull of sorted pixels (Andrew 1979).
 * @param {Pixel[]} pixels
 */
function halfHull(pixels) {
  /** @type {Pixel[]} */
  const corners = [];
  for (const [x, y] of pixels) {
    while (corners.length > 1) {
      const [ax, ay] = corners[corners.length - 2];
      const [bx, by] = corners[corners.length - 1];
      if ((by - ay) * (x - ax) > (bx - ax) * (y - ay)) break;
      corners.pop();
    }
    corners.push([x, y]);
  }
  return corners.slice(0, -1);
}

/**
 * Return why these may not be the patient's whole lungs, a sentence each.
 * @param {Uint8Array} lungs
 * @param {Volume} volume
 * @param {number} middle
 */
function doubtsAboutLungs(lungs, { shape, spacing_mm }, middle) {
  const columns = countsAlong(lungs, shape, 2);
  const total = totalOf(columns);
  const volumeMl = (total * product(spacing_mm)) / 1000;
  const rightShare = totalOf(columns.slice(0, middle)) / total;
  const doubts = [];
  if (volumeMl < MIN_PLAUSIBLE_ML) {
    doubts.push(
      `Only ${Math.round(volumeMl)} ml of lung were found: a child, a partial scan, collapsed ` +
        "lungs, or a mistake. The rest wasn’t searched.",
    );
  }
  if (volumeMl > MAX_PLAUSIBLE_ML) {
    doubts.push(`Implausible lungs of ${Math.round(volumeMl)} ml: findings may lie outside them.`);
  }
  if (Math.min(rightShare, 1 - rightShare) < MIN_SIDE_SHARE) {
    const side = rightShare < 0.5 ? "right" : "left";
    doubts.push(
      `Little or no aerated lung was found on the ${side}: it may be removed, collapsed, or ` +
        "filled by fluid or tumour. What holds no air wasn’t searched.",
    );
  }
  return doubts;
}

/**
 * Return what else limits the reading of a scan, a sentence each.
 * @param {Volume} scan
 * @param {Uint8Array} lungs
 * @param {Volume} volume The scan on the grid of the lungs.
 */
function scanLimits(scan, lungs, { shape, spacing_mm }) {
  const limits = [];
  const sliceSpacingMm = scan.spacing_mm[0];
  if (sliceSpacingMm > THIN_SLICE_MM + 1e-3) {
    limits.push(
      `Thick slices, ${Number(sliceSpacingMm.toPrecision(3))} mm apart: small nodules can be ` +
        "missed, and volumes are imprecise.",
    );
  }
  const [slices, rows, columns] = shape.map((length, axis) => {
    const counts = countsAlong(lungs, shape, axis);
    return [counts[0], counts[length - 1]].map((count) => (count * spacing_mm[1] ** 2) / 100);
  });
  const openEnds = ["lower", "upper"].filter((_, end) => slices[end] > MAX_END_CM2);
  if (openEnds.length) {
    limits.push(`Partial scan: the lungs continue beyond its ${openEnds.join(" and ")} end.`);
  }
  if (totalOf([...rows, ...columns]) > MAX_EDGE_CM2) {
    limits.push("The field of view cuts the lungs: a part of them isn’t shown.");
  }
  return limits;
}
