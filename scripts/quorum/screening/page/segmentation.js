// Segment the nodule at a point, as `read_scan` does.
/** @import { SegmentationModel } from "./constants.js" */
/** @import { Mass } from "./masses.js" */
/** @import { Networks } from "./networks.js" */
/** @import { BoxMask, Candidate, Density, Lps, ReportProgress } from "./types.js" */
/** @import { SegmentationColumns, Size, Volume } from "./types.js" */
import { AXES, centerVoxel, crop, maskWhere } from "./arrays.js";
import {
  CLICK_RADIUS_VOX,
  CROP_ENLARGEMENTS,
  MIN_NODULE_DIAMETER_MM,
  MIN_PEAK_PROBABILITY,
  SAME_LESION_VOLUME_RATIOS,
  SOFT_TISSUE_ABOVE_HU,
  TIGHT_MASK_THRESHOLD,
} from "./constants.js";
import { cropVolume, isotropicGrid, lpsToIndex } from "./geometry.js";
import { boundingBox, containsVoxel } from "./masks.js";
import { measureAxes, measureDensity, measureSize, volumeMm3 } from "./measurements.js";
import { fillHoles, nearestComponent } from "./morphology.js";
import { maximum, sum } from "./numbers.js";
import { interpolate, resampleImage, resampleMask } from "./resampling.js";

/**
 * The network's result for one crop. All three arrays have the same grid.
 * @typedef {object} Prediction
 * @property {Volume} image
 * @property {Float32Array} probability
 * @property {Uint8Array} mask
 * @property {number} sliceSpacingMm That of the scan.
 */

/**
 * A segmented nodule, with the voxel size of the crop that it was segmented in.
 * @typedef {object} Nodule
 * @property {Size & Density & SegmentationColumns} columns
 * @property {Volume<Uint8Array>} mask What LIDC-IDRI's readers would include.
 * @property {Volume<Uint8Array>} tightMask The nodule up to its edge.
 */

/**
 * What was found at a candidate.
 * @typedef {object} Detection
 * @property {Lps} centerLpsMm The candidate's.
 * @property {number} probability The highest of the candidates that are in it.
 * @property {Nodule | null} nodule Null if no whole nodule could be segmented there.
 * @property {boolean} isIndeterminate Whether only the network for masses could segment it.
 */

/** Segments nodules in one scan. */
export class NoduleSegmenter {
  /**
   * @param {Volume} scan
   * @param {Volume<Uint8Array>} searchRegion Nothing is segmented outside this mask.
   * @param {SegmentationModel} model
   * @param {Networks} networks
   */
  constructor(scan, searchRegion, model, networks) {
    this.scan = scan;
    this.searchRegion = searchRegion;
    this.model = model;
    this.networks = networks;
  }

  /**
   * Return the nodule at a point, or null if there is none.
   *
   * If it reaches beyond the crop, the voxels grow until it fits, and the crop moves to its centre.
   * If it never fits, the first result is kept.
   * @param {Lps} point
   * @returns {Promise<Nodule | null>}
   */
  async segmentAt(point) {
    let center = point;
    let firstResult = null;
    for (const scale of [1, ...CROP_ENLARGEMENTS]) {
      const prediction = await this.#predict(center, scale, this.model);
      const nodule = centralNodule(prediction);
      if (scale === 1) firstResult = nodule;
      if (isDeepInMass(prediction)) continue;
      if (!nodule) break;
      if (!nodule.columns.is_truncated) return nodule;
      center = nodule.columns.center_lps_mm;
    }
    return firstResult;
  }

  /**
   * Return a quick mask on the scan's grid, or null: one pass, in a crop that holds most nodules.
   * @param {Lps} point
   * @returns {Promise<BoxMask | null>}
   */
  async previewAt(point) {
    const model = { ...this.model, flips: [[]], keepsNearestComponent: true, fillsHoles: false };
    const { image, mask } = await this.#predict(point, CROP_ENLARGEMENTS[0], model);
    const box = boundingBox(mask, image.shape);
    return box && resampleMask(cropVolume({ ...image, data: mask }, box), this.scan);
  }

  /**
   * Segment the candidates, and return one detection per lesion. A candidate that belongs to the
   * nodule of an earlier one is merged with it, and the higher probability is kept.
   * @param {(Mass | Candidate)[]} candidates The masses first, then the most probable.
   * @param {ReportProgress} reportProgress
   * @returns {Promise<Detection[]>}
   */
  async segmentCandidates(candidates, reportProgress) {
    /** @type {Detection[]} */
    const detections = [];
    /** @param {Lps} point */
    const detectionAt = (point) =>
      detections.find(({ nodule }) => nodule && containsPoint(nodule.mask, point));

    for (const [i, candidate] of candidates.entries()) {
      reportProgress(`Segmenting ${i + 1} of ${candidates.length}.`);
      let known = detectionAt(candidate.centerLpsMm);
      if (!known) {
        const detection = await this.#segmentCandidate(candidate);
        // A candidate just outside a known finding can lead to the same lesion.
        if (detection.nodule) known = detectionAt(detection.nodule.columns.center_lps_mm);
        if (!known) detections.push(detection);
      }
      if (known) known.probability = Math.max(known.probability, candidate.probability);
    }
    return detections;
  }

  /**
   * Segment the nodule at a candidate. A result that is truncated or too small is discarded.
   *
   * A mass brings a coarse mask of its own. If no nodule of a similar volume is segmented there,
   * that coarse mask is used, and the detection is marked as indeterminate.
   * @param {Mass | Candidate} candidate
   * @returns {Promise<Detection>}
   */
  async #segmentCandidate(candidate) {
    const { centerLpsMm, probability } = candidate;
    const segmented = await this.segmentAt(centerLpsMm);
    const nodule = segmented && isWhole(segmented) ? segmented : null;
    if ("coarse" in candidate && !(nodule && isSameLesion(nodule, candidate.coarse))) {
      return { centerLpsMm, probability, nodule: candidate.coarse, isIndeterminate: true };
    }
    return { centerLpsMm, probability, nodule, isIndeterminate: false };
  }

  /**
   * Run the segmentation network on a crop around a point, and threshold its output to a mask.
   * @param {Lps} point The crop's centre.
   * @param {number} scale The voxels are this many times as long as in training.
   * @param {SegmentationModel} model
   * @returns {Promise<Prediction>}
   */
  async #predict(point, scale, model) {
    const shape = model.cropVox;
    const center = centerVoxel(shape);
    const spacingMm = scale * model.spacingMm;
    const grid = isotropicGrid(this.scan, { shape, spacingMm, point, index: center });
    const image = resampleImage(this.scan, grid);
    const output = await this.networks.runWithFlips(
      { network: "segmentation", data: new Float32Array(image.data), shape },
      model.flips,
    );
    const inSearchRegion = interpolate(this.searchRegion, grid);
    const probability = output.map((value, offset) => (inSearchRegion[offset] < 0.5 ? 0 : value));

    // Python compares in float32. The threshold is relative to the peak near the click.
    const threshold = Math.fround(model.threshold);
    const peak = maximum(crop(probability, shape, nearClick(shape)));
    const share = peak < threshold ? Math.min(model.threshold, 0.5) : model.threshold;
    const cutoff = peak >= MIN_PEAK_PROBABILITY ? Math.fround(share * peak) : threshold;
    let mask = maskWhere(probability, (value) => value >= cutoff);
    if (model.keepsNearestComponent) mask = nearestComponent(mask, shape, center);
    if (model.fillsHoles) mask = fillHoles(mask, shape);
    return {
      image,
      // A faint nodule or a filled hole has voxels below the threshold: they are raised to it.
      probability: probability.map((value) => Math.max(value, threshold)),
      mask: mask.map((value, offset) => value & image.coverage[offset]),
      sliceSpacingMm: this.scan.spacingMm[0],
    };
  }
}

/**
 * Return the nodule that is nearest to the centre of a crop, or null if its mask is empty.
 * @param {Prediction} prediction
 * @returns {Nodule | null}
 */
function centralNodule(prediction) {
  const { shape } = prediction.image;
  const component = nearestComponent(prediction.mask, shape, centerVoxel(shape));
  return measureComponent({ ...prediction, mask: component }, TIGHT_MASK_THRESHOLD);
}

/**
 * Measure a prediction whose mask is one connected component. Return its columns, its mask and its
 * tight mask, both cropped to the mask's box; null if the mask is empty.
 * @param {Prediction} prediction
 * @param {number} tightThreshold The lowest probability in the tight mask.
 * @returns {Nodule | null}
 */
export function measureComponent(prediction, tightThreshold) {
  const { shape } = prediction.image;
  const box = boundingBox(prediction.mask, shape);
  if (!box) return null;

  const image = cropVolume(prediction.image, box);
  const probability = crop(prediction.probability, shape, box);
  const mask = { ...image, data: crop(prediction.mask, shape, box) };
  // Rounded to 32 bits like the probabilities, so that one equal to the threshold reaches it.
  const cutoff = Math.fround(tightThreshold);
  const core = maskWhere(probability, (value, i) => mask.data[i] > 0 && value >= cutoff);
  const tightMask = { ...image, data: fillHoles(core, box.shape) };
  const probabilityInMask = probability.filter((_, i) => mask.data[i] > 0);
  const touchesEdge = AXES.some(
    (axis) => box.start[axis] === 0 || box.start[axis] + box.shape[axis] === shape[axis],
  );
  const columns = {
    ...measureSize(mask, prediction.sliceSpacingMm),
    ...measureDensity(mask, image.data, prediction.sliceSpacingMm),
    tight_long_axis_mm: measureAxes(tightMask, "axial").longMm,
    tight_volume_mm3: volumeMm3(tightMask),
    mask_probability: sum(probabilityInMask) / probabilityInMask.length,
    is_truncated: touchesEdge,
  };
  return { columns, mask, tightMask };
}

/**
 * Return the box around the click, which is at the centre of a crop.
 * @param {number[]} shape
 */
function nearClick(shape) {
  return {
    start: centerVoxel(shape).map((index) => index - CLICK_RADIUS_VOX),
    shape: shape.map(() => 2 * CLICK_RADIUS_VOX + 1),
  };
}

/**
 * Return whether a crop is mostly tissue, and nothing is segmented near its click. The network
 * then sees too little of a mass's edge, and segments at most a bump on it.
 * @param {Prediction} prediction
 */
function isDeepInMass({ image: { data, shape }, mask }) {
  const isTissue = sum(data) / data.length > SOFT_TISSUE_ABOVE_HU;
  return isTissue && sum(crop(mask, shape, nearClick(shape))) === 0;
}

/**
 * Return whether a nodule fits into its crop and is large enough to count.
 * @param {Nodule} nodule
 */
function isWhole({ columns }) {
  return !columns.is_truncated && columns.diameter_mm >= MIN_NODULE_DIAMETER_MM;
}

/**
 * Return whether a nodule's volume is close enough to a mass's for both to be the same lesion. A
 * much smaller mask is a fragment, and a much larger one has leaked.
 * @param {Nodule} nodule
 * @param {Nodule} mass
 */
function isSameLesion(nodule, mass) {
  const [minRatio, maxRatio] = SAME_LESION_VOLUME_RATIOS;
  const ratio = nodule.columns.volume_mm3 / mass.columns.volume_mm3;
  return ratio >= minRatio && ratio <= maxRatio;
}

/**
 * @param {Volume<Uint8Array>} mask
 * @param {Lps} point
 */
function containsPoint(mask, point) {
  const voxel = lpsToIndex(mask, point).map(Math.round);
  return containsVoxel({ start: [0, 0, 0], shape: mask.shape, data: mask.data }, voxel);
}
