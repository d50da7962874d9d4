// The types that the viewer's modules share.
//
// Arrays are flat, in the order z, y, x (x varies fastest). Shapes, spacings and voxel indices have
// that order too. Only points in the patient are x, y, z.

/** Three numbers in the order z, y, x: a shape, a spacing or a voxel's index. */
export type Zyx = number[];
/** A point or a direction in the patient: x, y, z in mm, LPS as in DICOM. */
export type Lps = number[];

/** A regular grid of voxels, placed in the patient. */
export interface Grid {
  shape: Zyx;
  spacingMm: Zyx;
  /** The centre of the first voxel. */
  originLpsMm: Lps;
  /** Unit vectors of z, y and x. They point to the head, the back and the left, roughly. */
  axes: Lps[];
}

/** A CT with its grid, in HU. */
export interface Volume extends Grid {
  data: Int16Array;
}

/** A binary mask in a box of the scan; everything outside is 0. */
export interface BoxMask {
  /** The index of the box's first voxel in the scan. */
  start: Zyx;
  shape: Zyx;
  /** One character per voxel, "0" or "1". */
  digits: string;
}

/** What the viewer draws of a finding. A candidate that couldn't be segmented has no masks. */
export interface Finding {
  centerLpsMm: Lps;
  /** What LIDC-IDRI's readers would include. */
  mask?: BoxMask;
  /** The nodule up to its edge. */
  tightMask?: BoxMask;
}
