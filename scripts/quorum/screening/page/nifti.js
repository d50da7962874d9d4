// Read NIfTI-1 and NIfTI-2 files as quorum.screening.series.ct_volumes does, and write NIfTI-1.
//
// A file's axes are i, j, k (i varies fastest), and its space is RAS.
/** @import { Volume } from "./types.js" */
/** @import { Affine, NumberType, VolumeFile } from "./volume_files.js" */
import { AXES } from "./arrays.js";
import { FORM_TOLERANCE_MM, GEOMETRY_DOUBTS, ORTHONORMAL_TOLERANCE } from "./constants.js";
import { dot, normalized, product, range, scaled } from "./numbers.js";
import { isIdentity, NUMBER_TYPES, readNumbers, swapRasLps } from "./volume_files.js";

/** @typedef {{offset: number, type: NumberType}} Field */

/**
 * A version's header: its length, and its fields by their names in nifti1.h.
 * @typedef {{headerBytes: number, fields: Record<string, Field>}} Version
 */

/** @type {Version} */
const NIFTI_1 = {
  headerBytes: 348,
  fields: {
    sizeof_hdr: { offset: 0, type: NUMBER_TYPES.int32 },
    dim: { offset: 40, type: NUMBER_TYPES.int16 },
    datatype: { offset: 70, type: NUMBER_TYPES.int16 },
    pixdim: { offset: 76, type: NUMBER_TYPES.float32 },
    vox_offset: { offset: 108, type: NUMBER_TYPES.float32 },
    scl_slope: { offset: 112, type: NUMBER_TYPES.float32 },
    scl_inter: { offset: 116, type: NUMBER_TYPES.float32 },
    xyzt_units: { offset: 123, type: NUMBER_TYPES.uint8 },
    qform_code: { offset: 252, type: NUMBER_TYPES.int16 },
    sform_code: { offset: 254, type: NUMBER_TYPES.int16 },
    quatern_b: { offset: 256, type: NUMBER_TYPES.float32 },
    qoffset_x: { offset: 268, type: NUMBER_TYPES.float32 },
    srow_x: { offset: 280, type: NUMBER_TYPES.float32 },
  },
};
/** @type {Version} */
const NIFTI_2 = {
  headerBytes: 540,
  fields: {
    sizeof_hdr: { offset: 0, type: NUMBER_TYPES.int32 },
    datatype: { offset: 12, type: NUMBER_TYPES.int16 },
    dim: { offset: 16, type: NUMBER_TYPES.int64 },
    pixdim: { offset: 104, type: NUMBER_TYPES.float64 },
    vox_offset: { offset: 168, type: NUMBER_TYPES.int64 },
    scl_slope: { offset: 176, type: NUMBER_TYPES.float64 },
    scl_inter: { offset: 184, type: NUMBER_TYPES.float64 },
    qform_code: { offset: 344, type: NUMBER_TYPES.int32 },
    sform_code: { offset: 348, type: NUMBER_TYPES.int32 },
    quatern_b: { offset: 352, type: NUMBER_TYPES.float64 },
    qoffset_x: { offset: 376, type: NUMBER_TYPES.float64 },
    srow_x: { offset: 400, type: NUMBER_TYPES.float64 },
    xyzt_units: { offset: 500, type: NUMBER_TYPES.int32 },
  },
};
/** The offsets of the fields of NIfTI-1 that are only written. */
const BITPIX_OFFSET = 72;
const MAGIC_OFFSET = 344;
/** Between the header and the voxels of a file without extensions. */
const EXTENSION_FLAG_BYTES = 4;
const DATA_OFFSET = NIFTI_1.headerBytes + EXTENSION_FLAG_BYTES;
const MAX_DIMENSIONS = 7;
const UINT8 = 2;
const INT16 = 4;
/** @type {Record<number, NumberType | undefined>} */
const DATATYPES = {
  [UINT8]: NUMBER_TYPES.uint8,
  [INT16]: NUMBER_TYPES.int16,
  8: NUMBER_TYPES.int32,
  16: NUMBER_TYPES.float32,
  64: NUMBER_TYPES.float64,
  256: NUMBER_TYPES.int8,
  512: NUMBER_TYPES.uint16,
  768: NUMBER_TYPES.uint32,
  1024: NUMBER_TYPES.int64,
};
const UNITS_MM = 2;
const SPACE_UNIT_BITS = 0b111;
/** @type {Record<number, number | undefined>} Metres and micrometres; without a unit, it is mm. */
const MM_PER_UNIT = { 1: 1000, 3: 0.001 };

/** A file's header, of either version and in either byte order. */
class Header {
  /** @param {ArrayBuffer} file */
  constructor(file) {
    if (file.byteLength <= DATA_OFFSET) throw new Error("it is not a NIfTI file");
    const view = new DataView(file);
    // The first field is the header's length, which tells the version and the byte order.
    const lengths = [view.getInt32(0, true), view.getInt32(0, false)];
    const version = [NIFTI_1, NIFTI_2].find(({ headerBytes }) => lengths.includes(headerBytes));
    if (!version) throw new Error("it is not a NIfTI file");
    this.file = file;
    this.version = version;
    this.isLittleEndian = lengths[0] === version.headerBytes;
  }

  /**
   * Return `count` consecutive numbers of a field's type, starting at that field. They may run on
   * into the next fields, as from quatern_b to quatern_d.
   * @param {string} name
   * @param {number} count
   */
  values(name, count) {
    const { offset, type } = this.version.fields[name];
    const bytes = new Uint8Array(this.file, offset, count * type.BYTES_PER_ELEMENT);
    return Array.from(readNumbers(bytes, type, this.isLittleEndian));
  }

  /** @param {string} name */
  value(name) {
    return this.values(name, 1)[0];
  }
}

/**
 * Return what a NIfTI file holds.
 * @param {ArrayBuffer} file Not compressed.
 * @returns {VolumeFile}
 * @throws If it is no NIfTI file, or its voxels are no plain numbers.
 */
export function readNifti(file) {
  const header = new Header(file);
  const [numDimensions, ...dimensions] = header.values("dim", 1 + MAX_DIMENSIONS);
  const lengths = dimensions.map((length, axis) => (axis < numDimensions ? length : 1));
  const type = DATATYPES[header.value("datatype")];
  if (!type) throw new Error("its values aren't HU, but those of a mask or a windowed image");

  const { affine, doubt } = chooseAffine(header);
  const mmPerUnit = MM_PER_UNIT[header.value("xyzt_units") & SPACE_UNIT_BITS] ?? 1;
  const offset = header.value("vox_offset") || header.version.headerBytes + EXTENSION_FLAG_BYTES;
  // A slope of 0 or NaN means that the values aren't scaled.
  const slope = header.value("scl_slope");
  return {
    shape: lengths.slice(0, 3).toReversed(),
    numVolumes: product(lengths.slice(3)),
    affine: affine.map((column) => scaled(swapRasLps(column), mmPerUnit)),
    doubt,
    bytes: new Uint8Array(file).subarray(offset),
    type,
    isLittleEndian: header.isLittleEndian,
    slope: slope || 1,
    intercept: (slope && header.value("scl_inter")) || 0,
  };
}

/**
 * Return the voxel-to-RAS affine, and a warning if it may be wrong.
 *
 * The sform is preferred to the qform, unless it is an identity matrix, which counts as a
 * placeholder. If the header has neither, the affine comes from pixdim.
 *
 * It is in doubt if there are only placeholders, if the two forms disagree, or if it holds nothing
 * but voxel sizes.
 * @param {Header} header
 * @returns {{affine: Affine, doubt?: string}}
 */
function chooseAffine(header) {
  const stated = [];
  const sform = readSform(header);
  if (header.value("sform_code") > 0 && sform.flat().some(Boolean)) stated.push(sform);
  if (header.value("qform_code") > 0) stated.push(readQform(header));
  if (stated.length === 0) stated.push(onlySpacing(header.values("pixdim", 4).slice(1)));
  const forms = stated.filter((form) => !isIdentity(form));
  if (forms.length === 0) return { affine: stated[0], doubt: GEOMETRY_DOUBTS.sizeUnknown };

  // A single form is compared with itself, and so agrees.
  const [affine, other = affine] = forms;
  const [steps, otherSteps] = [affine, other].map((form) => form.slice(0, 3).flat());
  const doAgree = steps.every((mm, i) => Math.abs(mm - otherSteps[i]) <= FORM_TOLERANCE_MM);
  // A qform can't describe a shear, so it has to differ from a sheared sform.
  if (!doAgree && !isSheared(affine)) return { affine, doubt: GEOMETRY_DOUBTS.formsDisagree };
  const diagonal = onlySpacing(AXES.map((axis) => Math.abs(affine[axis][axis]))).flat();
  const isOnlySpacing = affine.flat().every((mm, i) => mm === diagonal[i]);
  return { affine, doubt: isOnlySpacing ? GEOMETRY_DOUBTS.sideUnknown : undefined };
}

/**
 * Return a diagonal affine: it has these voxel sizes, no rotation, and its origin at 0.
 * @param {number[]} spacings Along i, j and k.
 * @returns {Affine}
 */
function onlySpacing(spacings) {
  return range(4).map((column) => AXES.map((row) => (row === column ? spacings[row] : 0)));
}

/**
 * Return whether an affine's steps are at an angle that a qform can't describe.
 * @param {Affine} affine
 */
function isSheared(affine) {
  const [i, j, k] = affine.map(normalized);
  return [dot(i, j), dot(j, k), dot(k, i)].some((cos) => Math.abs(cos) > ORTHONORMAL_TOLERANCE);
}

/**
 * Return the four columns of the 3 x 4 matrix whose rows are stored as srow_x, srow_y and srow_z.
 * @param {Header} header
 * @returns {Affine}
 */
function readSform(header) {
  const threeRowsOfFour = header.values("srow_x", 12);
  return range(4).map((column) => AXES.map((row) => threeRowsOfFour[4 * row + column]));
}

/**
 * Return the affine that a quaternion describes (nifti1.h, method 2).
 * @param {Header} header
 * @returns {Affine}
 */
function readQform(header) {
  const [handedness, di, dj, dk] = header.values("pixdim", 4);
  const [b, c, d] = header.values("quatern_b", 3);
  const a = Math.sqrt(Math.max(0, 1 - b * b - c * c - d * d));
  const alongI = [a * a + b * b - c * c - d * d, 2 * (b * c + a * d), 2 * (b * d - a * c)];
  const alongJ = [2 * (b * c - a * d), a * a + c * c - b * b - d * d, 2 * (c * d + a * b)];
  const alongK = [2 * (b * d + a * c), 2 * (c * d - a * b), a * a + d * d - b * b - c * c];
  return [
    scaled(alongI, di),
    scaled(alongJ, dj),
    scaled(alongK, handedness < 0 ? -dk : dk),
    header.values("qoffset_x", 3),
  ];
}

/**
 * Return a NIfTI file of an image or a mask.
 * @param {Volume<Int16Array | Uint8Array>} volume
 */
export function writeNifti({ shape, spacingMm, originLpsMm, axes, data }) {
  const file = new Uint8Array(DATA_OFFSET + data.byteLength);
  const view = new DataView(file.buffer);
  /** @type {(offset: number, values: number[]) => void} */
  const setShorts = (offset, values) => {
    for (const [i, value] of values.entries()) view.setInt16(offset + 2 * i, value, true);
  };
  /** @type {(offset: number, values: number[]) => void} */
  const setFloats = (offset, values) => {
    for (const [i, value] of values.entries()) view.setFloat32(offset + 4 * i, value, true);
  };

  const steps = AXES.map((axis) => axes[axis].map((cosine) => spacingMm[axis] * cosine));
  const affineColumns = [...steps.toReversed(), originLpsMm].map(swapRasLps);
  // The affine's three rows, one after the other: srow_x, srow_y and srow_z.
  const sform = AXES.flatMap((row) => affineColumns.map((column) => column[row]));

  const { fields } = NIFTI_1;
  view.setInt32(fields.sizeof_hdr.offset, NIFTI_1.headerBytes, true);
  // The number of axes, then the lengths of all seven that NIfTI allows, x first.
  setShorts(fields.dim.offset, [3, ...shape.toReversed(), 1, 1, 1, 1]);
  setShorts(fields.datatype.offset, [data instanceof Int16Array ? INT16 : UINT8]);
  setShorts(BITPIX_OFFSET, [8 * data.BYTES_PER_ELEMENT]);
  // The first value is the qform's handedness, and no spacing.
  setFloats(fields.pixdim.offset, [1, ...spacingMm.toReversed()]);
  setFloats(fields.vox_offset.offset, [DATA_OFFSET]);
  setFloats(fields.scl_slope.offset, [1]);
  view.setUint8(fields.xyzt_units.offset, UNITS_MM);
  setShorts(fields.sform_code.offset, [1]);
  setFloats(fields.srow_x.offset, sform);
  file.set(new TextEncoder().encode("n+1"), MAGIC_OFFSET);
  file.set(new Uint8Array(data.buffer, data.byteOffset, data.byteLength), DATA_OFFSET);
  return file;
}
