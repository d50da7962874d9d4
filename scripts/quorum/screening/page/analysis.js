// The pipeline for one scan: lungs, detection, segmentation, measurements and ratings.
/** @import { WholeImageModel } from "./constants.js" */
/** @import { Networks } from "./networks.js" */
/** @import { Detection, Nodule } from "./segmentation.js" */
/** @import { BoxMask, Columns, Finding, Kind, Lps, ReportProgress } from "./types.js" */
/** @import { Scan, Size, Volume } from "./types.js" */
import { MAX_CANDIDATES, MAX_NODULE_DIAMETER_MM, MODELS } from "./constants.js";
import { TOO_MANY_CANDIDATES } from "./constants.js";
import { detectCandidates } from "./detection.js";
import { cropVolume, roundPoint, subgrid } from "./geometry.js";
import { segmentLungs, sideOf } from "./lungs.js";
import { findMasses } from "./masses.js";
import { measureDensity, measureSize } from "./measurements.js";
import { sortBySeverity } from "./ordering.js";
import { predictRatings } from "./ratings.js";
import { resampleMask } from "./resampling.js";
import { NoduleSegmenter } from "./segmentation.js";
import { segmentWholeImage } from "./sliding_window.js";

/** Finds and describes nodules in a chest CT. */
export class NoduleAnalysis {
  /**
   * @param {Scan} scan
   * @param {Networks} networks
   */
  constructor(scan, networks) {
    this.scan = scan;
    this.networks = networks;
    this.lungs = segmentLungs(scan, MODELS.detection);
    this.limitations = this.lungs.limitations;
  }

  /**
   * Return a finding for each mass and each candidate; those that matter most come first.
   * If there are too many candidates, `limitations` says so afterwards.
   * @param {ReportProgress} reportProgress
   * @returns {Promise<Finding[]>}
   */
  async findAll(reportProgress) {
    const lungCrop = this.lungs.crop;
    if (!MODELS.detection || !lungCrop) return [];
    reportProgress("Looking for masses.");
    const masses = await this.#findMasses();
    reportProgress("Looking for nodules.");
    const candidates = await detectCandidates(
      this.scan,
      lungCrop,
      MODELS.detection,
      this.networks,
      reportProgress,
    );
    if (candidates.length === MAX_CANDIDATES) this.limitations.push(TOO_MANY_CANDIDATES);
    const detections = await this.#segmenter().segmentCandidates(
      [...masses, ...candidates],
      reportProgress,
    );
    const findings = detections.map((detection) => this.#describeDetection(detection));
    return sortBySeverity(await Promise.all(findings));
  }

  /**
   * Return a quick mask of the nodule at a point, or null.
   * @param {Lps} point
   */
  previewAt(point) {
    return this.#segmenter().previewAt(point);
  }

  /**
   * Return the finding at a point, or null.
   * @param {Lps} point
   */
  async findAt(point) {
    const nodule = await this.#segmenter().segmentAt(point);
    return nodule && this.#describeNodule(nodule, null);
  }

  /**
   * Return the columns for a mask that the user painted.
   * @param {BoxMask} boxMask
   * @returns {Promise<Partial<Columns>>}
   */
  async measure(boxMask) {
    const image = cropVolume(this.scan, boxMask);
    const mask = { ...image, data: boxMask.data };
    const size = measureSize(mask, this.scan.spacingMm[0]);
    return {
      ...size,
      kind: kindOf(size),
      ...measureDensity(mask, image.data, this.scan.spacingMm[0]),
      side: this.#sideOf(size.center_lps_mm),
      ...(await this.#predictRatings(mask)),
    };
  }

  /** Return the masses. The lungs are segmented again if this model needs another voxel size. */
  async #findMasses() {
    const model = MODELS.masses;
    if (!model) return [];
    const isOnSameGrid = model.spacingMm === this.lungs.searchRegion.spacingMm[0];
    const { crop } = isOnSameGrid ? this.lungs : segmentLungs(this.scan, model);
    return crop ? findMasses(crop, model, this.networks, this.scan.spacingMm[0]) : [];
  }

  /** @param {Lps} point */
  #sideOf(point) {
    return this.scan.isSideKnown ? sideOf(this.lungs, point) : "unknown";
  }

  #segmenter() {
    if (!MODELS.segmentation) throw new Error("this page has no network that segments nodules");
    return new NoduleSegmenter(
      this.scan,
      this.lungs.searchRegion,
      MODELS.segmentation,
      this.networks,
    );
  }

  /** @param {Volume<Uint8Array>} mask */
  async #predictRatings(mask) {
    return MODELS.rating ? predictRatings(this.scan, mask, MODELS.rating, this.networks) : {};
  }

  /**
   * Return a detection as a finding. If nothing was segmented there, it has no mask and no size.
   * @param {Detection} detection
   * @returns {Promise<Finding>}
   */
  async #describeDetection({ centerLpsMm, probability, nodule, isIndeterminate }) {
    if (nodule) return this.#describeNodule(nodule, probability, isIndeterminate);
    const center = roundPoint(centerLpsMm);
    /** @type {Columns} */
    const columns = {
      probability,
      kind: "nodule",
      center_lps_mm: center,
      diameter_mm: null,
      volume_mm3: null,
      is_truncated: false,
      is_segmented: false,
      side: this.#sideOf(center),
    };
    return { columns };
  }

  /**
   * Return a segmented nodule as a finding: with its side, its ratings, and its masks on the scan's
   * grid. Its detection probability is null if the user clicked on it.
   * @param {Nodule} nodule
   * @param {number | null} probability
   * @param {boolean} isIndeterminate If so, it isn't rated: that network knows only nodules.
   * @returns {Promise<Finding>}
   */
  async #describeNodule({ columns, mask, tightMask }, probability, isIndeterminate = false) {
    return {
      columns: {
        probability,
        kind: isIndeterminate ? "indeterminate opacity" : kindOf(columns),
        ...columns,
        is_segmented: true,
        side: this.#sideOf(columns.center_lps_mm),
        ...(isIndeterminate ? {} : await this.#predictRatings(mask)),
      },
      mask: resampleMask(mask, this.scan),
      tightMask: resampleMask(tightMask, this.scan),
    };
  }
}

/**
 * Return "mass" for a lesion that is too large for a nodule, otherwise "nodule".
 * @param {Size} size
 * @returns {Kind}
 */
function kindOf({ diameter_mm }) {
  return diameter_mm > MAX_NODULE_DIAMETER_MM ? "mass" : "nodule";
}

/** Segments the structures that a user's network was trained on, in any 3D image. */
export class StructureAnalysis {
  /** @type {string[]} */
  limitations = [];

  /**
   * @param {Scan} scan
   * @param {WholeImageModel} model
   * @param {Networks} networks
   */
  constructor(scan, model, networks) {
    this.scan = scan;
    this.model = model;
    this.networks = networks;
  }

  /**
   * Return a finding for each structure, even if its mask is empty.
   * @param {ReportProgress} reportProgress
   * @returns {Promise<Finding[]>}
   */
  async findAll(reportProgress) {
    const masks = await segmentWholeImage(this.scan, this.model, this.networks, reportProgress);
    return masks.map((mask, i) => {
      const structure = this.model.structures[i];
      const size = mask ? this.measure(mask) : {};
      return {
        columns: { structure, probability: null, is_segmented: mask !== null, ...size },
        mask,
      };
    });
  }

  /**
   * @param {BoxMask} mask
   * @returns {Size}
   */
  measure(mask) {
    return measureSize({ ...subgrid(this.scan, mask), data: mask.data }, this.scan.spacingMm[0]);
  }
}
