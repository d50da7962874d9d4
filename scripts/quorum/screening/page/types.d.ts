// The types that the page's modules share.
//
// Arrays are flat, in the order z, y, x (x varies fastest). Shapes, spacings and voxel indices have
// that order too. Only points in the patient are x, y, z.

/** Three numbers in the order z, y, x: a shape, a spacing or a voxel's index. */
export type Zyx = number[];
/** A point or a direction in the patient: x, y, z in mm, LPS as in DICOM. */
export type Lps = number[];

export type Bytes = Uint8Array<ArrayBuffer>;
export type VoxelArray = Uint8Array | Int16Array | Int32Array | Float32Array;

/** A regular grid of voxels, placed in the patient. */
export interface Grid {
  shape: Zyx;
  spacingMm: Zyx;
  /** The centre of the first voxel. */
  originLpsMm: Lps;
  /** Unit vectors of z, y and x. They point to the head, the back and the left, roughly. */
  axes: Lps[];
}

/** An array with its grid. */
export interface Volume<Data extends VoxelArray = Int16Array> extends Grid {
  data: Data;
}

/** The image that the user opened. */
export interface Scan extends Volume {
  /** Safe to use in a file's name. */
  name: string;
  /** Whether the values are Hounsfield units; otherwise, they have no unit. */
  isHu: boolean;
  /** Whether its geometry can be trusted to tell left from right. */
  isSideKnown: boolean;
}

/** A box of voxels in a larger array. */
export interface Box {
  /** The index of its first voxel. */
  start: Zyx;
  shape: Zyx;
}

/** A binary mask of which only a box is stored; everything outside is 0. */
export interface BoxMask extends Box {
  data: Uint8Array;
}

/** A location where the detector suspects a nodule. */
export interface Candidate {
  centerLpsMm: Lps;
  probability: number;
}

/** The columns of the table scan_findings that describe a mask's size. */
export interface Size {
  center_lps_mm: Lps;
  diameter_mm: number;
  long_axis_mm: number;
  short_axis_mm: number;
  plane: string;
  axial_long_axis_mm: number;
  volume_mm3: number;
}

/** The columns that describe the CT values in a mask. */
export interface Density {
  mean_hu: number;
  solid_diameter_mm: number;
  solid_long_axis_mm: number;
}

/** The columns that only a mask from the segmentation network has. */
export interface SegmentationColumns {
  tight_long_axis_mm: number;
  tight_volume_mm3: number;
  mask_probability: number;
  is_truncated: boolean;
}

/** The columns from the rating network: `rating_<name>` and `rating_<name>_spread` for each. */
export interface Ratings {
  [column: `rating_${string}`]: number;
  share_suspecting?: number | null;
  texture?: string | null;
  calcification?: string | null;
  internal_structure?: string | null;
}

/** The columns that only a report has, from Python. A correction of the mask removes them. */
export interface ReportColumns {
  in_earlier: string;
  growth: number;
  growth_limit: number;
  is_beyond_error: boolean;
  doubling_time_days: number;
  solid_diameter_change_mm: number;
  lung_rads: string;
  lung_rads_rule: string;
  brock_risk_low: number;
  brock_risk_high: number;
}

/** An indeterminate opacity is what only the network for masses could segment. */
export type Kind = "nodule" | "mass" | "indeterminate opacity";

export type Side = "left" | "right" | "unknown";

/** Columns that can be absent, or null as in rows from Python. */
type Optional<Fields> = { [Name in keyof Fields]?: Fields[Name] | null };

/** What is known about a finding, by the columns of the table scan_findings. */
export interface Columns
  extends Optional<Size & Density & SegmentationColumns & ReportColumns>, Ratings {
  /** The highest of its candidates; null if the finding doesn't come from a candidate. */
  probability: number | null;
  /** Whether it has a mask. */
  is_segmented: boolean;
  kind?: Kind;
  side?: Side;
  /** What a network for whole images segmented; nodules have none. */
  structure?: string;
  is_corrected?: boolean;
}

/** A row of the table scan_findings: a finding's columns, its rank, and the guidelines' answers. */
export interface Row extends Columns {
  rank: number;
  fleischner?: string;
  fleischner_rule?: string;
}

/** A nodule or a structure, with its masks on the scan's grid. */
export interface Finding {
  columns: Columns;
  /** What LIDC-IDRI's readers would include. */
  mask?: BoxMask | null;
  /** The nodule up to its edge. */
  tightMask?: BoxMask | null;
}

/** A finding in the list. It keeps its id when it is corrected. */
export interface ListedFinding extends Finding {
  id: number;
}

/** The values of a DICOM file's attributes, as bytes, by tag. */
export type DicomHeader = Record<number, number[] | undefined>;

/** All that is needed beside the scan to go on with a reading. */
export interface Session {
  scanName: string;
  /** The person who corrected the findings. */
  reader?: string;
  /** What limits the reading of the scan, a sentence each. */
  limitations: string[];
  /** One per slice, if the scan came as DICOM files. */
  headers?: DicomHeader[];
  findings: Finding[];
}

/** The files inside the page by name: workers' scripts, networks, and what runs them. */
export type Assets = Record<string, Blob>;

/** Shows the user how far a long step is. */
export type ReportProgress = (message: string) => void;

declare global {
  interface Window {
    /** For tests and users' scripts: the findings as they are listed now. */
    quorum: { findings: Row[] };
  }
}
