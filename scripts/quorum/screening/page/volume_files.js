// What all volume files have in common: numbers in bytes, and an affine. As quorum.screening.series.ct_volumes.
/** @import { SliceStack } from "./regular_volume.js" */
/** @import { Bytes, Lps, Zyx } from "./types.js" */
import { ORTHONORMAL_TOLERANCE } from "./constants.js";
import { cross, dot, moved, normalized, product, range } from "./numbers.js";
import { perpendicularDirections } from "./regular_volume.js";
import { toNetworkScale, writeWholeHu } from "./values.js";

export const NUMBER_TYPES = {
  int8: Int8Array,
  uint8: Uint8Array,
  int16: Int16Array,
  uint16: Uint16Array,
  int32: Int32Array,
  uint32: Uint32Array,
  int64: BigInt64Array,
  float32: Float32Array,
  float64: Float64Array,
};

/** @typedef {(typeof NUMBER_TYPES)[keyof typeof NUMBER_TYPES]} NumberType */
/**
 * Four vectors [mm]: the steps to the next column, row and slice, and the first voxel's centre.
 * @typedef {Lps[]} Affine
 */

/**
 * @typedef {object} VolumeFile
 * @property {Zyx} shape Slices, rows and columns, as stored.
 * @property {number} numVolumes How many such arrays it holds: time points or channels.
 * @property {Affine} affine In LPS.
 * @property {string} [doubt] Why the geometry may be wrong, as a sentence.
 * @property {Bytes} bytes They start with the first volume's voxels.
 * @property {NumberType} type
 * @property {boolean} isLittleEndian
 * @property {number} slope
 * @property {number} intercept
 */

/**
 * Return the numbers in some bytes.
 * @param {Uint8Array} bytes
 * @param {NumberType} type
 * @param {boolean} isLittleEndian
 * @returns {ArrayLike<number>}
 */
export function readNumbers(bytes, type, isLittleEndian) {
  // A copy is aligned, as typed arrays need. They are little endian wherever browsers run.
  const copy = bytes.slice();
  if (isLittleEndian) return asNumbers(copy.buffer, type);
  // Reversing all bytes swaps those of each number, but also the order of the numbers.
  return asNumbers(copy.reverse().buffer, type).reverse();
}

/**
 * @param {ArrayBuffer} buffer
 * @param {NumberType} type
 */
function asNumbers(buffer, type) {
  const values = new type(buffer);
  return values instanceof BigInt64Array ? Float64Array.from(values, Number) : values;
}

/**
 * Convert a vector from RAS to LPS, or back.
 * @param {number[]} vector
 */
export function swapRasLps([x, y, z]) {
  return [-x, -y, z];
}

/**
 * Return whether an affine is the identity, apart from signs: steps of 1 mm along the axes, and its
 * origin at 0.
 * @param {Affine} affine
 */
export function isIdentity(affine) {
  return affine.every((vector, column) =>
    vector.every((mm, row) => Math.abs(mm) === (row === column ? 1 : 0)),
  );
}

/**
 * Check that a file's header describes a 3D volume with a possible geometry, and for a CT, a number
 * type that can hold HU.
 * @param {VolumeFile} file
 * @param {boolean} isHu Whether a CT is wanted.
 * @throws If it holds no such volume. The message is for the user.
 */
export function checkVolumeFile({ shape, affine, type, slope }, isHu) {
  if (isHu && type.BYTES_PER_ELEMENT === 1 && slope === 1) {
    throw new Error("its values aren't HU, but those of a mask or a windowed image");
  }
  if (Math.min(...shape) < 2) throw new Error("it is a single slice");
  const [columnStep, rowStep, sliceStep] = affine;
  const signedVolumeMm3 = dot(cross(columnStep, rowStep), sliceStep);
  if (!affine.flat().every(Number.isFinite) || signedVolumeMm3 === 0) {
    throw new Error("its geometry is impossible: its voxels have no size");
  }
  if (Math.abs(dot(normalized(columnStep), normalized(rowStep))) > ORTHONORMAL_TOLERANCE) {
    throw new Error("its geometry is impossible: rows and columns are at an angle");
  }
}

/**
 * Return the slices of a file; of several volumes, the first.
 * @param {VolumeFile} file
 * @param {boolean} isHu Otherwise, the values are normalized.
 * @returns {SliceStack}
 */
export function readVolumeStack(file, isHu) {
  const [columnStep, rowStep, sliceStep, originLpsMm] = file.affine;
  const [right, down] = perpendicularDirections(columnStep, rowStep);
  const repairs = [];
  if (file.numVolumes > 1) {
    repairs.push(`the file holds ${file.numVolumes} volumes, and the first was read`);
  }
  return {
    shape: file.shape,
    data: readValues(file, isHu),
    cornersLpsMm: range(file.shape[0]).map((index) => moved(originLpsMm, sliceStep, index)),
    right,
    down,
    pixelSpacingMm: [dot(rowStep, down), dot(columnStep, right)],
    repairs,
  };
}

/**
 * Return the first volume's values as int16, with slope and intercept applied. If no CT is wanted,
 * they are also brought to the network's scale.
 * @param {VolumeFile} file
 * @param {boolean} isHu
 */
function readValues({ shape, bytes, type, isLittleEndian, slope, intercept }, isHu) {
  const numBytes = product(shape) * type.BYTES_PER_ELEMENT;
  if (bytes.length < numBytes) throw new Error("the file is incomplete");
  const stored = readNumbers(bytes.subarray(0, numBytes), type, isLittleEndian);
  if (!isHu) {
    const values = Float32Array.from(stored).map((value) => value * slope + intercept);
    return toNetworkScale(values, shape);
  }
  const hu = new Int16Array(stored.length);
  writeWholeHu(stored, { slope, intercept }, hu);
  return hu;
}
