// What the page gets from Python. There is no file constants.js: it is generated for each page.
// `MODELS` has the metadata of the ONNX files; see models/metadata.py. For all others,
// outputs/page_constants.py leads to the value and its source.
import type { Keyword } from "./dicom_dictionary.js";
import type { Zyx } from "./types.js";

// Models

interface Model {
  /** The shape of the network's input. */
  cropVox: Zyx;
  /** Predictions are averaged over these passes. Each lists the axes to reverse (0 is z). */
  flips: number[][];
}

export interface DetectionModel extends Model {
  spacingMm: number;
  /** The sides of the input must be multiples of these. */
  shapeDivisors: Zyx;
  /** The factor by which its heat map is coarser than its input. */
  outputStride: number;
  /** The margin that a slab of the input needs; null if it can't be divided. */
  contextVox: number | null;
  minProbability: number;
}

/** Its graph takes HU, averages over mirror images, and returns probabilities on the same grid. */
export interface MassModel extends Model {
  spacingMm: number;
  /** The sides of the input must be multiples of these. */
  shapeDivisors: Zyx;
}

export interface SegmentationModel extends Model {
  spacingMm: number;
  threshold: number;
  /** Whether only the connected component nearest to the crop's centre is kept. */
  keepsNearestComponent: boolean;
  fillsHoles: boolean;
}

export interface RatingModel extends Model {
  spacingMm: number;
}

export interface WholeImageModel extends Model {
  spacingMm: Zyx;
  structures: string[];
  /** One per structure; null after a softmax, where the most probable structure wins. */
  thresholds: number[] | null;
  /** The structures of which only the largest connected component is kept. */
  largestComponent: string[];
  /** Of its training images. Only relative values, such as MR's, are scaled. */
  unit: "HU" | "8-bit" | "relative";
  /** Spacings that differ by at most this fraction are the same. */
  spacingTolerance: number;
  /** In images without a unit, these two percentiles become 0 and `fullScale`. */
  scalingPercentiles: [number, number];
  fullScale: number;
}

/** A page has some of the four models for nodules, or one for whole images. */
export interface Models {
  detection?: DetectionModel;
  masses?: MassModel;
  segmentation?: SegmentationModel;
  rating?: RatingModel;
  wholeImage?: WholeImageModel;
}

export const MODELS: Models;
/** Whether any of the models was trained on simulated scans. */
export const IS_TRAINED_ON_SIMULATIONS: boolean;

// Opening a scan: see quorum.screening.outputs.page_input_constants

/** The value of padding in a scan. */
export const OUTSIDE_HU: number;
export const MAX_VOLUME_VALUES: number;
export const MAX_ARCHIVE_DEPTH: number;
export const MAX_LISTED_SERIES: number;
/** Why a series whose pixels can't be decoded isn't read. */
export const DAMAGED_SLICE: string;
/** Regular expressions for what headers call a series. */
export const SERIES_WORDS: Record<
  | "projection"
  | "projectionType"
  | "material"
  | "materialUnit"
  | "average"
  | "reformat"
  | "noAgent"
  | "phase"
  | "chest"
  | "otherPart"
  | "expiration"
  | "lungKernel",
  string
>;
export const ACQUISITION_ELEMENTS: [keyword: Keyword, functionalGroup: Keyword | ""][];
export const UNSUPPORTED_ARCHIVES: string;
export const MAX_UNPACKED_BYTES: number;
export const MAX_STRAY_SLICES: number;
export const MAX_STRAY_SHARE: number;
export const MIN_REPEATED_SHARE: number;
export const MAX_REPEAT_STEPS: number;
export const MAX_STEP_CHANGE: number;
export const LAYOUT_TOLERANCE: number;
export const MIN_SLAB_MM: number;
export const ORTHONORMAL_TOLERANCE: number;
export const MAX_OFF_AXIS_DEG: number;
export const SAME_POSITION_MM: number;
export const MAX_SPACING_PER_THICKNESS: number;
export const MIN_SERIES_LUNG_SHARE: number;
export const NUM_SAMPLED_SLICES: number;
export const MAX_THIN_MM: number;
export const FINEST_USEFUL_MM: number;
/** Why left and right may be exchanged, a sentence each. */
export const GEOMETRY_DOUBTS: Record<
  "sizeUnknown" | "sideUnknown" | "formsDisagree" | "spineInFront",
  string
>;
export const FORM_TOLERANCE_MM: number;
export const FINE_STEP_QUANTILE: number;
export const MAX_EVEN_DEVIATION: number;
export const MAX_INTERPOLATED_MM: number;
export const MIN_SHIFT_PX: number;
export const SAME_SLICE_STEPS: number;
export const HOLE_FACTOR: number;
export const MIN_MEASURED_SHARE: number;
export const VOXEL_RANGE_MM: [number, number];
export const MAX_WIDTH_MM: number;
export const MAX_LENGTH_MM: number;
export const MIN_BODY_MM: number;
export const AIR_RANGE_HU: [number, number];
export const MIN_AIR_SHARE: number;
export const STORED_TISSUE_RANGE: [number, number];
export const MAX_STORED_TISSUE_SHARE: number;
export const TISSUE_RANGE_HU: [number, number];
export const MIN_TISSUE_SHARE: number;
export const SAMPLE_STEP_VOX: number;
export const SHAPE_IN_DOUBT: string;
export const ROUGH_LUNG_BELOW_HU: number;
export const ROUGH_GAS_BELOW_HU: number;
export const MIN_ROUGH_LUNG_ML: number;
export const MAX_LUNG_HEIGHT_MM: number;
export const MIN_CHEST_WALL_MM: number;
export const ROUGH_BODY_ABOVE_HU: number;
export const SPINE_ABOVE_HU: number;
export const LUNG_EXTENT_SHARE: number;
export const MIN_HEIGHT_PER_WIDTH: number;
export const MIN_FRONT_PER_BACK_BONE: number;
export const MIN_BONE_ML: number;
export const SPINE_HALF_WIDTH_MM: number;
export const SPINE_RANGE: [number, number];

// Images

/** Lower values are padding: nothing was measured there. */
export const PADDING_BELOW_HU: number;
/** Added before rounding, so that halves round up on every machine. */
export const ROUNDING_TOLERANCE_HU: number;
/** In an image without a unit, this darkest part of the range is background, such as air. */
export const BACKGROUND_FRACTION: number;
/** With fewer distinct values inside its border, an image is scaled as a whole. */
export const MIN_GREY_LEVELS: number;

// Lungs

export const AIR_BELOW_HU: number;
export const SOFT_TISSUE_ABOVE_HU: number;
/** Gas in the bowel is darker than this; parenchyma isn't. */
export const GAS_BELOW_HU: number;
/** A voxel is inside the body if that lies on this many of its four sides. */
export const MIN_BODY_SIDES: number;
/** A region's density is judged this far from its walls. */
export const LUNG_WALL_VOX: number;
/** At least this fraction of a lung is denser than gas. */
export const MIN_PARENCHYMA_FRACTION: number;
/** Every part of the lungs reaches above this fraction of the largest one's volume. */
export const LUNG_BASE_FRACTION: number;
/** So much gas at the lungs' base is bowel. */
export const MIN_BOWEL_VOLUME_MM3: number;
/** The neck begins where the air's cross-section falls to this fraction of its largest. */
export const NECK_AREA_FRACTION: number;
/** The apices end at most this far above that. */
export const APEX_HEIGHT_MM: number;
/** Narrow air that goes on this far above the apices is the throat. */
export const MIN_THROAT_LENGTH_MM: number;
/** If the largest region like lung is smaller, a scan shows no lungs. */
export const MIN_LUNG_VOLUME_MM3: number;
/** Every part of the lungs has this fraction of the largest one's volume. */
export const MIN_LUNG_VOLUME_FRACTION: number;
/** The same for a region that is open to the air outside. */
export const MIN_OPEN_LUNG_VOLUME_FRACTION: number;
/** In a slice, a component counts for the convex hull if it has this fraction of the largest. */
export const MIN_LUNG_AREA_FRACTION: number;
export const LUNG_CLOSING_RADIUS_MM: number;
/** The detector sees the lungs' bounding box and this much around it. */
export const LUNG_CROP_MARGIN_MM: number;
/** The spacing at which lungs are segmented if there is no detector. */
export const LUNG_SPACING_MM: number;
/** Nodules are segmented up to this far beyond the lungs' convex hulls. */
export const SEARCH_MARGIN_VOX: number;
export const MIN_PLAUSIBLE_LUNGS_ML: number;
export const MAX_PLAUSIBLE_LUNGS_ML: number;
/** Each side should have this fraction of the lungs' volume. */
export const MIN_SIDE_FRACTION: number;
/** With less than this on one side, a lobe may be missing. */
export const MIN_BALANCED_SIDE_FRACTION: number;
/** With more lung than this on the image's sides, the field of view cuts the lungs. */
export const MAX_EDGE_AREA_CM2: number;
/** With more lung than this in the first or last slice, the scan is partial. */
export const MAX_END_SLICE_AREA_CM2: number;
export const MAX_THIN_SLICE_SPACING_MM: number;

// Detection

export const MAX_LOGIT: number;
export const MAX_CANDIDATES: number;
/** The limitation of a scan that has so many. */
export const TOO_MANY_CANDIDATES: string;
/** The side of the cube for non-maximum suppression. */
export const PEAK_WINDOW_VOX: number;
/** Candidates can lie this far outside the lungs. */
export const CANDIDATE_MARGIN_VOX: number;

// Masses, and the order of findings

export const MASS_THRESHOLD: number;
/** A mass has at least the volume of a ball with this diameter. */
export const MIN_MASS_DIAMETER_MM: number;
export const MIN_MASS_FRACTION_IN_LUNGS: number;
/** If a larger fraction of a mass is aorta, the rest is opened by `AORTIC_RIM_MM`. */
export const MOSTLY_AORTA: number;
export const AORTIC_RIM_MM: number;
/** See `AortaSearch` in quorum.screening.candidates.aorta. */
export const AORTA_SEARCH: {
  minRadiusMm: number;
  maxRadiusMm: number;
  minBloodHu: number;
  contrastHu: number;
  relativeContrast: number;
  bloodUpdate: number;
  wallMm: number;
  numRays: number;
  seedHeights: number[];
  seedRows: number[];
  seedColumns: number[];
  seedRadiiMm: number[];
  cellMm: number;
  numTubes: number;
  stepMm: number;
  maxSteps: number;
  maxReturnMm: number;
  turn: number;
  wideningMm: number;
  stepCost: number;
  changeCost: number;
  minHeightMm: number;
  marginMm: number;
};
/** A nodule's mask replaces a mass's if its volume is within these multiples of the mass's. */
export const SAME_LESION_VOLUME_RATIOS: [number, number];
/** A larger nodule is called a mass. */
export const MAX_NODULE_DIAMETER_MM: number;
/** Where a finding without a mask is sorted among the Lung-RADS categories. */
export const UNSEGMENTED_CATEGORY: string;
/** The category among which an indeterminate opacity is sorted. */
export const INDETERMINATE_CATEGORY: string;

// Segmentation of nodules

export const MIN_NODULE_DIAMETER_MM: number;
export const SOLID_ABOVE_HU: number;
/** The names of the planes at right angles to z, y and x. */
export const PLANES: string[];
/** How far calipers reach beyond the centres of a mask's outer voxels. */
export const CALIPER_EDGE_VOX: number;
/** If slices are further apart, nodules are measured in the axial plane only. */
export const MAX_MULTIPLANAR_SLICES_MM: number;
/** The factors by which the voxels grow, in turn, until a nodule fits into the crop. */
export const CROP_ENLARGEMENTS: number[];
/** A crop whose highest probability is lower holds nothing, not even a faint nodule. */
export const MIN_PEAK_PROBABILITY: number;
/** How far a click may be from its nodule along each axis. */
export const CLICK_RADIUS_VOX: number;
export const TIGHT_MASK_THRESHOLD: number;

// Segmentation of whole images

/** The fraction by which sliding windows overlap. */
export const WINDOW_OVERLAP: number;
export const LARGE_IMAGE_WINDOW_OVERLAP: number;
/** An image is large if it has more voxels than this many crops. */
export const LARGE_IMAGE_NUM_CROPS: number;

// Ratings and guidelines

/** The number of levels on each rating's scale, in the order of the network's outputs. */
export const RATING_LEVELS: Record<string, number>;
/** What the levels mean, of the ratings whose levels are codes and not amounts. */
export const RATING_CATEGORIES: Record<string, string[] | undefined>;
/** The output with the fraction of readers who suspect malignancy. */
export const SUSPICIOUS_OUTPUT_INDEX: number;
/** By ascending rating of texture; the last one has no upper limit. */
export const TEXTURES: { name: string; ratingBelow: number }[];

/** A value that a fact must equal, or the range [from, below] that it must be in. */
export type Condition = string | number | boolean | [number, number];

export interface GuidelineRule {
  when: Record<string, Condition>;
  answer: string;
  advice?: string;
}

/** A file in screening/guidelines. */
export interface Guideline {
  name: string;
  version: string;
  /** The first that fits applies. */
  rows: GuidelineRule[];
}

/** By their column in the table scan_findings. */
export const GUIDELINES: Record<string, Guideline>;
/** What the sizes in the rules' conditions are called in a sentence. */
export const GUIDELINE_SIZE_LABELS: Record<string, string>;
