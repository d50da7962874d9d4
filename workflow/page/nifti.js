// Read and write NIfTI-1 files. A file's axes are i, j, k (i varies fastest), and its space is RAS.
/** @import { Grid, Lps, Volume } from "./types.js" */
import { AXES } from "./arrays.js";
import { NORMALIZATION_PERCENTILES, NORMALIZED_RANGE } from "./constants.js";
import { dot, product, range, sum } from "./numbers.js";

const HEADER_BYTES = 348;
/** Where the voxels begin in a file without extensions. */
const DATA_OFFSET = 352;
/** The byte offsets of the header's fields, by their names in nifti1.h. */
const FIELD = {
  sizeof_hdr: 0,
  dim: 40,
  datatype: 70,
  bitpix: 72,
  pixdim: 76,
  vox_offset: 108,
  scl_slope: 112,
  scl_inter: 116,
  xyzt_units: 123,
  qform_code: 252,
  sform_code: 254,
  quatern_b: 256,
  qoffset_x: 268,
  srow_x: 280,
  magic: 344,
};
const UINT8 = 2;
const INT16 = 4;
const UNITS_MM = 2;
/**
 * @typedef {"getUint8" | "getInt16" | "getUint16" | "getInt32"
 *   | "getFloat32" | "getFloat64"} Getter
 * @type {Record<number, {getter: Getter, bytes: number} | undefined>}
 */
const DATATYPES = {
  [UINT8]: { getter: "getUint8", bytes: 1 },
  [INT16]: { getter: "getInt16", bytes: 2 },
  8: { getter: "getInt32", bytes: 4 },
  16: { getter: "getFloat32", bytes: 4 },
  64: { getter: "getFloat64", bytes: 8 },
  512: { getter: "getUint16", bytes: 2 },
};
/** Axes are perpendicular if the cosine between them is at most this. */
const MAX_COSINE = 1e-3;

/** A file's header, in either byte order. */
class Header {
  /** @param {ArrayBuffer} file */
  constructor(file) {
    if (file.byteLength <= DATA_OFFSET) throw new Error("it is not a NIfTI file");
    this.view = new DataView(file);
    this.isLittleEndian = this.view.getInt32(FIELD.sizeof_hdr, true) === HEADER_BYTES;
    const isBigEndian = this.view.getInt32(FIELD.sizeof_hdr, false) === HEADER_BYTES;
    if (!this.isLittleEndian && !isBigEndian) throw new Error("it is not a NIfTI file");
  }

  /** @param {number} offset */
  short(offset) {
    return this.view.getInt16(offset, this.isLittleEndian);
  }

  /** @param {number} offset */
  float(offset) {
    return this.view.getFloat32(offset, this.isLittleEndian);
  }

  /**
   * @param {number} offset
   * @param {number} count
   */
  floats(offset, count) {
    return range(count).map((i) => this.float(offset + 4 * i));
  }
}

/**
 * Return the volume in a NIfTI file, with its axes turned to the head, the back and the left.
 * @param {ArrayBuffer} file Not compressed.
 * @param {boolean} isHu Otherwise, the values are normalized as in quorum.samples.from_files.
 * @returns {Volume}
 * @throws If it isn't one complete 3D image on a grid with perpendicular axes.
 */
export function readNifti(file, isHu) {
  const header = new Header(file);
  const [numDimensions, ...lengths] = range(5).map((i) => header.short(FIELD.dim + 2 * i));
  const sides = lengths.slice(0, 3);
  const isTimeSeries = numDimensions > 3 && lengths[3] > 1;
  if (numDimensions < 3 || Math.min(...sides) < 2 || isTimeSeries) {
    throw new Error("the file holds no single 3D volume");
  }
  const typeCode = header.short(FIELD.datatype);
  const datatype = DATATYPES[typeCode];
  if (!datatype || (isHu && typeCode === UINT8)) {
    throw new Error("its voxels are those of a mask or of a colour image");
  }
  const { grid, firstVoxel, strides } = canonicalLayout(sides, readAffine(header));
  const dataOffset = header.float(FIELD.vox_offset) || DATA_OFFSET;
  if (file.byteLength < dataOffset + datatype.bytes * product(sides)) {
    throw new Error("the file is incomplete");
  }

  // A slope of 0 or NaN means that the values aren't scaled.
  const isScaled = Boolean(header.float(FIELD.scl_slope));
  const slope = isScaled ? header.float(FIELD.scl_slope) : 1;
  const intercept = isScaled ? header.float(FIELD.scl_inter) || 0 : 0;
  const needsNormalizing = !isHu && typeCode !== UINT8;
  const values = new (needsNormalizing ? Float32Array : Int16Array)(product(sides));
  const readValue = header.view[datatype.getter].bind(header.view);
  const [depth, height, width] = grid.shape;
  let offset = 0;
  for (let z = 0; z < depth; z++) {
    for (let y = 0; y < height; y++) {
      const row = firstVoxel + z * strides[0] + y * strides[1];
      for (let x = 0; x < width; x++) {
        const byte = dataOffset + (row + x * strides[2]) * datatype.bytes;
        const value = readValue(byte, header.isLittleEndian) * slope + intercept;
        values[offset++] = needsNormalizing ? value : toInt16(value);
      }
    }
  }
  return { ...grid, data: values instanceof Float32Array ? normalize(values) : values };
}

/**
 * Round and clip a value. NaN becomes the lowest value, which is padding.
 * @param {number} value
 */
function toInt16(value) {
  return value > -32768 ? Math.min(32767, Math.round(value)) : -32768;
}

/**
 * Return values without a unit, scaled by their percentiles.
 * @param {Float32Array} values
 */
function normalize(values) {
  const sorted = values.filter(Number.isFinite).sort();
  const last = sorted.length - 1;
  const hasContrast = sorted[last] > sorted[0];
  if (!hasContrast) throw new Error("all of its values are equal");

  const ranks = NORMALIZATION_PERCENTILES.map((percent) => Math.round((percent / 100) * last));
  const [low, high] = ranks.map((rank) => sorted[rank]);
  const span = Math.max(high - low, 1e-9);
  const normalized = values.map((value) => {
    const finite = Number.isFinite(value) ? value : sorted[0];
    return toInt16(((finite - low) * NORMALIZED_RANGE) / span);
  });
  return new Int16Array(normalized);
}

/**
 * Convert a vector from RAS to LPS, or back.
 * @param {number[]} vector
 */
function swapRasLps([x, y, z]) {
  return [-x, -y, z];
}

/**
 * Return the columns of a file's affine matrix: the steps along i, j and k, and the first voxel.
 * @param {Header} header
 * @returns {Lps[]}
 */
function readAffine(header) {
  const rows = affineRows(header);
  return range(4).map((column) => swapRasLps(rows.map((row) => row[column])));
}

/**
 * Return the 3 x 4 matrix from indices to RAS: the sform, else the qform, else only the spacing.
 * @param {Header} header
 */
function affineRows(header) {
  if (header.short(FIELD.sform_code) > 0) {
    return AXES.map((row) => header.floats(FIELD.srow_x + 16 * row, 4));
  }
  const [handedness, di, dj, dk] = header.floats(FIELD.pixdim, 4);
  if (header.short(FIELD.qform_code) <= 0) {
    return [
      [di, 0, 0, 0],
      [0, dj, 0, 0],
      [0, 0, dk, 0],
    ];
  }
  const [b, c, d] = header.floats(FIELD.quatern_b, 3);
  const a = Math.sqrt(Math.max(0, 1 - b * b - c * c - d * d));
  const rotation = [
    [a * a + b * b - c * c - d * d, 2 * (b * c - a * d), 2 * (b * d + a * c)],
    [2 * (b * c + a * d), a * a + c * c - b * b - d * d, 2 * (c * d - a * b)],
    [2 * (b * d - a * c), 2 * (c * d + a * b), a * a + d * d - b * b - c * c],
  ];
  const steps = [di, dj, handedness < 0 ? -dk : dk];
  const origin = header.floats(FIELD.qoffset_x, 3);
  return AXES.map((row) => [...AXES.map((i) => rotation[row][i] * steps[i]), origin[row]]);
}

/**
 * Return a file's grid with axes to the head, the back and the left, and how to read it that way.
 * @param {number[]} sides Along i, j and k.
 * @param {Lps[]} affine From `readAffine`.
 * @returns {{grid: Grid, firstVoxel: number, strides: number[]}} The grid's voxel z, y, x is the
 *   file's voxel number `firstVoxel + dot([z, y, x], strides)`.
 */
function canonicalLayout(sides, affine) {
  const fileStrides = [1, sides[0], sides[0] * sides[1]];
  const fileAxes = AXES.map((i) => {
    const step = affine[i];
    const spacingMm = Math.hypot(...step);
    const direction = step.map((mm) => mm / spacingMm);
    return { side: sides[i], stride: fileStrides[i], step, spacingMm, direction };
  });
  if (!fileAxes.every(({ spacingMm }) => spacingMm > 0)) throw new Error("its voxels have no size");
  const cosines = AXES.map((i) => dot(fileAxes[i].direction, fileAxes[(i + 1) % 3].direction));
  if (cosines.some((cosine) => Math.abs(cosine) > MAX_COSINE)) {
    throw new Error(
      "its slices aren't perpendicular to their stack; choose the DICOM files instead",
    );
  }

  // For the patient's z, y and x: the file's axis that is most parallel to it.
  const coordinates = [2, 1, 0];
  const matched = coordinates.map((coordinate) => {
    const alignments = fileAxes.map(({ direction }) => Math.abs(direction[coordinate]));
    return fileAxes[alignments.indexOf(Math.max(...alignments))];
  });
  if (new Set(matched).size < 3) throw new Error("its axes are oblique");
  const signs = AXES.map((axis) => Math.sign(matched[axis].direction[coordinates[axis]]));

  // Along a reversed axis, the grid begins at the file's last voxel.
  const reversed = matched.filter((_, axis) => signs[axis] < 0);
  let originLpsMm = affine[3];
  for (const { side, step } of reversed) {
    originLpsMm = originLpsMm.map((mm, coordinate) => mm + (side - 1) * step[coordinate]);
  }
  return {
    grid: {
      shape: matched.map(({ side }) => side),
      spacingMm: matched.map(({ spacingMm }) => spacingMm),
      originLpsMm,
      axes: matched.map(({ direction }, axis) => direction.map((cosine) => signs[axis] * cosine)),
    },
    firstVoxel: sum(reversed.map(({ side, stride }) => (side - 1) * stride)),
    strides: matched.map(({ stride }, axis) => signs[axis] * stride),
  };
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
  const sform = AXES.flatMap((row) => affineColumns.map((column) => column[row]));

  view.setInt32(FIELD.sizeof_hdr, HEADER_BYTES, true);
  setShorts(FIELD.dim, [3, ...shape.toReversed(), 1, 1, 1, 1]);
  setShorts(FIELD.datatype, [data instanceof Int16Array ? INT16 : UINT8]);
  setShorts(FIELD.bitpix, [8 * data.BYTES_PER_ELEMENT]);
  setFloats(FIELD.pixdim, [1, ...spacingMm.toReversed()]);
  setFloats(FIELD.vox_offset, [DATA_OFFSET]);
  setFloats(FIELD.scl_slope, [1]);
  view.setUint8(FIELD.xyzt_units, UNITS_MM);
  setShorts(FIELD.sform_code, [1]);
  setFloats(FIELD.srow_x, sform);
  file.set(new TextEncoder().encode("n+1"), FIELD.magic);
  file.set(new Uint8Array(data.buffer, data.byteOffset, data.byteLength), DATA_OFFSET);
  return file;
}
