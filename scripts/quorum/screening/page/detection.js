// Detect nodule candidates in the lungs, as `read_scan` does.
//
// The detector returns a heat map of nodule centres, whose peaks are the candidates.
/** @import { DetectionModel } from "./constants.js" */
/** @import { LungCrop } from "./lungs.js" */
/** @import { Networks } from "./networks.js" */
/** @import { Candidate, ReportProgress, Volume, Zyx } from "./types.js" */
import { AXES, crop, padToMultiple, ravelIndex, unravelIndex } from "./arrays.js";
import { CANDIDATE_MARGIN_VOX, MAX_CANDIDATES, MAX_LOGIT, PEAK_WINDOW_VOX } from "./constants.js";
import { indexToLps, isotropicGrid } from "./geometry.js";
import { dilate, maximumFilter } from "./morphology.js";
import { clamp, logit, product, range } from "./numbers.js";
import { resampleImage } from "./resampling.js";

/** The workers share the lungs in slabs of this many slices. */
const SLAB_VOX = 120;
const PEAK_RADIUS_VOX = Math.floor(PEAK_WINDOW_VOX / 2);

/**
 * A local maximum of the heat map.
 * @typedef {object} Peak
 * @property {Zyx} index
 * @property {number} offset In the heat map.
 */

/**
 * Return the candidates in the lungs, the most probable first.
 * @param {Volume} scan
 * @param {LungCrop} lungs On the grid of the heat map.
 * @param {DetectionModel} model
 * @param {Networks} networks
 * @param {ReportProgress} reportProgress
 * @returns {Promise<Candidate[]>}
 */
export async function detectCandidates(scan, lungs, model, networks, reportProgress) {
  const { image } = lungs;
  const inputGrid = isotropicGrid(image, {
    shape: image.shape.map((side) => side * model.outputStride),
    spacingMm: model.spacingMm,
    point: image.originLpsMm,
    index: AXES.map(() => (model.outputStride - 1) / 2),
  });
  const input = resampleImage(scan, inputGrid);
  const heatMap = await predictHeatMap(input, model, networks, reportProgress);
  return findPeaks(heatMap, lungs)
    .map((peak) => ({
      centerLpsMm: indexToLps(image, refinePeak(peak, heatMap, image.shape)),
      probability: heatMap[peak.offset],
    }))
    .filter(({ probability }) => probability >= model.minProbability);
}

/**
 * Return the heat map of an image. Slabs overlap, so a single pass gives the same.
 * @param {Volume} image
 * @param {DetectionModel} model
 * @param {Networks} networks
 * @param {ReportProgress} reportProgress
 */
async function predictHeatMap(image, model, networks, reportProgress) {
  const [depth, height, width] = image.shape;
  const contextVox = model.contextVox ?? 0;
  const slabVox = contextVox ? SLAB_VOX : depth;
  const starts = range(Math.ceil(depth / slabVox)).map((number) => number * slabVox);
  const inMap = (/** @type {Zyx} */ vox) => vox.map((side) => side / model.outputStride);
  const heatMap = new Float32Array(product(inMap(image.shape)));
  let numDone = 0;

  /** @param {number} start */
  const addSlab = async (start) => {
    const stop = Math.min(start + slabVox, depth);
    const first = Math.max(start - contextVox, 0);
    const slabShape = [Math.min(stop + contextVox, depth) - first, height, width];
    const slab = crop(image.data, image.shape, { start: [first, 0, 0], shape: slabShape });
    const { data, shape } = padToMultiple(slab, slabShape, model.shapeDivisors);
    const output = await networks.runWithFlips(
      { network: "detection", data: new Float32Array(data), shape },
      model.flips,
    );
    const box = {
      start: inMap([start - first, 0, 0]),
      shape: inMap([stop - start, height, width]),
    };
    heatMap.set(crop(output, inMap(shape), box), product(inMap([start, height, width])));
    numDone++;
    reportProgress(`Looking for nodules: ${Math.round((100 * numDone) / starts.length)} %.`);
  };
  await Promise.all(starts.map(addSlab));
  return heatMap;
}

/**
 * Return the highest peaks in or near the lungs, by non-maximum suppression; the highest first.
 * @param {Float32Array} heatMap
 * @param {LungCrop} lungs
 * @returns {Peak[]}
 */
function findPeaks(heatMap, { image, mask }) {
  const localMaxima = maximumFilter(heatMap, image.shape, PEAK_RADIUS_VOX);
  const isNearLungs = dilate(mask, image.shape, CANDIDATE_MARGIN_VOX);
  const peaks = [];
  for (let offset = 0; offset < heatMap.length; offset++) {
    if (heatMap[offset] <= 0 || heatMap[offset] !== localMaxima[offset]) continue;
    if (isNearLungs[offset]) peaks.push({ index: unravelIndex(offset, image.shape), offset });
  }
  peaks.sort((a, b) => heatMap[b.offset] - heatMap[a.offset] || a.offset - b.offset);

  // Neighbouring peaks can be equally high, and only the first of them counts. So twice as many as
  // needed are compared, to have enough left.
  const highest = peaks.slice(0, 2 * MAX_CANDIDATES);
  const distinct = highest.filter((peak, rank) => {
    return !highest.slice(0, rank).some((earlier) => areNeighbours(peak, earlier));
  });
  return distinct.slice(0, MAX_CANDIDATES);
}

/**
 * @param {Peak} a
 * @param {Peak} b
 */
function areNeighbours(a, b) {
  return AXES.every((axis) => Math.abs(a.index[axis] - b.index[axis]) <= PEAK_RADIUS_VOX);
}

/**
 * Return a peak's fractional index: along each axis, the top of a parabola through three logits.
 * @param {Peak} peak
 * @param {Float32Array} heatMap
 * @param {Zyx} shape Of the heat map.
 * @returns {Zyx}
 */
function refinePeak({ index }, heatMap, shape) {
  return AXES.map((axis) => {
    const [before, top, after] = [-1, 0, 1].map((step) => {
      const neighbour = [...index];
      neighbour[axis] = clamp(index[axis] + step, 0, shape[axis] - 1);
      return clamp(logit(heatMap[ravelIndex(neighbour, shape)]), -MAX_LOGIT, MAX_LOGIT);
    });
    const curvature = 2 * top - before - after;
    const shift = curvature > 0 ? (after - before) / curvature / 2 : 0;
    return clamp(index[axis] + shift, 0, shape[axis] - 1);
  });
}
