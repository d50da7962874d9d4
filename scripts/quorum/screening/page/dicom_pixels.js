// The values of DICOM slices, as in quorum.images.dicom.pixels.
/** @import { SliceHeader } from "./dicom_slices.js" */
/** @import { CompressedFrame, Request } from "./dicom_worker.js" */
/** @import { Assets, Bytes } from "./types.js" */
import { OUTSIDE_HU } from "./constants.js";
import { askWorker, startWorker } from "./messages.js";
import { product } from "./numbers.js";
import { toNetworkScale, writeWholeHu } from "./values.js";
import { NUMBER_TYPES, readNumbers } from "./volume_files.js";

/** So many slices are decoded at a time, which bounds the decoder's memory. */
const BATCH_SLICES = 64;
/** @type {Record<number, import("./volume_files.js").NumberType | undefined>} By BitsAllocated. */
const UNSIGNED_TYPES = { 8: NUMBER_TYPES.uint8, 16: NUMBER_TYPES.uint16, 32: NUMBER_TYPES.uint32 };
/** JavaScript shifts integers of so many bits. */
const INTEGER_BITS = 32;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;
const JPEG_LS = /^1\.2\.840\.10008\.1\.2\.4\.8[01]$/;
const JPEG_2000 = /^1\.2\.840\.10008\.1\.2\.4\.(9[01]|20[123])$/;
/** The second byte of the marker that says how many bits a sample has, and that number's offset. */
const JPEG_LS_FRAME = { marker: 0xf7, precisionOffset: 4 };
const JPEG_2000_SIZE = { marker: 0x51, precisionOffset: 40 };
const JPEG_2000_PRECISION_BITS = 0x7f;

/**
 * Return CT slices of one size as one flat array (z, y, x) of HU, rounded to integers. Padding
 * pixels are `OUTSIDE_HU`.
 * @param {SliceHeader[]} slices Without a rescale, the stored values are taken.
 * @param {Assets} assets
 * @throws If they can't be decoded.
 */
export async function readWholeSlices(slices, assets) {
  const numPixels = product(slices[0].shape);
  const hu = new Int16Array(slices.length * numPixels);
  let start = 0;
  for await (const { header, stored } of readStored(slices, assets)) {
    const sliceHu = hu.subarray(start, start + numPixels);
    writeWholeHu(stored, rescaleOf(header), sliceHu);
    const [lowest, highest] = paddingRange(header);
    for (let i = 0; i < numPixels; i++) {
      if (stored[i] >= lowest && stored[i] <= highest) sliceHu[i] = OUTSIDE_HU;
    }
    start += numPixels;
  }
  return hu;
}

/**
 * Return MR or PET slices of one size, normalized: z, y, x.
 * @param {SliceHeader[]} slices
 * @param {Assets} assets
 */
export async function readNormalizedSlices(slices, assets) {
  const shape = [slices.length, ...slices[0].shape];
  const values = new Float32Array(product(shape));
  let offset = 0;
  for await (const { header, stored } of readStored(slices, assets)) {
    const { slope, intercept } = rescaleOf(header);
    for (const value of stored) values[offset++] = value * slope + intercept;
  }
  return toNetworkScale(values, shape);
}

/**
 * Return for each slice a digest of its values, however its file encodes them (FNV-1a).
 * @param {SliceHeader[]} slices
 * @param {Assets} assets
 */
export async function pixelDigests(slices, assets) {
  const digests = [];
  for await (const { header, stored } of readStored(slices, assets)) {
    const { slope, intercept } = rescaleOf(header);
    const values = new Float32Array(stored).map((value) => value * slope + intercept);
    const bytes = new Uint8Array(values.buffer);
    let hash = FNV_OFFSET;
    for (let i = 0; i < bytes.length; i++) hash = Math.imul(hash ^ bytes[i], FNV_PRIME);
    digests.push(String(hash));
  }
  return digests;
}

/**
 * Return a slice's rescale slope and intercept; 1 and 0 if they are missing (NaN).
 * @param {SliceHeader} header
 */
function rescaleOf({ slope, intercept }) {
  return { slope: slope || 1, intercept: intercept || 0 };
}

/**
 * Return the lowest and the highest stored value that are declared padding; NaN if none is.
 * @param {SliceHeader} header
 */
function paddingRange({ attributes }) {
  const value = attributes.number("PixelPaddingValue");
  const limit = attributes.number("PixelPaddingRangeLimit");
  if (Number.isNaN(value)) return [value, value];
  // Scanners store both as signed or unsigned numbers, whatever the pixels are.
  const isSigned = attributes.number("PixelRepresentation") === 1;
  const ends = [value, Number.isNaN(limit) ? value : limit];
  const bits = attributes.number("BitsStored") || attributes.number("BitsAllocated");
  const values = lowestBits(ends, isSigned ? bits : attributes.number("BitsAllocated"), isSigned);
  return [Math.min(...values), Math.max(...values)];
}

/**
 * Yield each slice's header with its stored values: y, x.
 * @param {SliceHeader[]} slices
 * @param {Assets} assets
 */
async function* readStored(slices, assets) {
  for (let first = 0; first < slices.length; first += BATCH_SLICES) {
    const batch = slices.slice(first, first + BATCH_SLICES);
    const buffers = await Promise.all(batch.map(({ pixels }) => pixels.arrayBuffer()));
    const frames = batch.map((header, i) => ({ header, bytes: new Uint8Array(buffers[i]) }));
    const compressed = frames.filter(({ header }) => header.isCompressed);
    const decoded = await decode(compressed, assets);
    for (const frame of frames) {
      const { header, bytes } = frame;
      // An uncompressed frame has the index -1, so its samples are read from its own bytes.
      const samples = decoded[compressed.indexOf(frame)] ?? plainSamples(header, bytes);
      const isSigned = header.attributes.number("PixelRepresentation") === 1;
      yield { header, stored: lowestBits(samples, countValueBits(header, bytes), isSigned) };
    }
  }
}

/**
 * Decompress frames in a new worker. Return their raw samples, to which PixelRepresentation (signed
 * or unsigned) hasn't been applied yet.
 * @param {{header: SliceHeader, bytes: Bytes}[]} frames
 * @param {Assets} assets
 * @returns {Promise<ArrayLike<number>[]>}
 */
async function decode(frames, assets) {
  if (frames.length === 0) return [];
  /** @type {CompressedFrame[]} */
  const described = frames.map(({ header, bytes }) => ({
    codestream: bytes,
    transferSyntax: header.transferSyntax,
    shape: header.shape,
    bitsAllocated: header.attributes.number("BitsAllocated"),
  }));
  /** @type {Request} */
  const request = { frames: described, assets };
  const worker = startWorker(assets, "dicom_worker.js");
  /** @type {Promise<ArrayLike<number>[]>} */
  const decoding = askWorker(worker, request);
  return decoding.finally(() => worker.terminate());
}

/**
 * Return the raw samples of an uncompressed frame, read as unsigned integers.
 * @param {SliceHeader} header
 * @param {Bytes} bytes
 */
function plainSamples({ attributes }, bytes) {
  const type = UNSIGNED_TYPES[attributes.number("BitsAllocated")];
  if (!type) throw new Error("its pixels have neither 8, 16 nor 32 bits");
  // dcmjs has made them little endian.
  return readNumbers(bytes, type, true);
}

/**
 * Return how many bits of a sample are its value. A codestream may have fewer than BitsStored.
 * @param {SliceHeader} header
 * @param {Bytes} bytes The slice's pixels as they are stored.
 */
function countValueBits({ attributes, transferSyntax }, bytes) {
  const bitsStored = attributes.number("BitsStored") || attributes.number("BitsAllocated");
  /** @param {{marker: number, precisionOffset: number}} segment */
  const precisionByte = ({ marker, precisionOffset }) => {
    const start = bytes.findIndex((byte, i) => byte === 0xff && bytes[i + 1] === marker);
    return bytes[start + precisionOffset];
  };
  if (JPEG_LS.test(transferSyntax)) return Math.min(bitsStored, precisionByte(JPEG_LS_FRAME));
  if (!JPEG_2000.test(transferSyntax)) return bitsStored;
  // In JPEG 2000, the byte's highest bit is the sign, and the others are the precision minus 1.
  return Math.min(bitsStored, (precisionByte(JPEG_2000_SIZE) & JPEG_2000_PRECISION_BITS) + 1);
}

/**
 * Return the integer that the lowest `numBits` bits of each sample hold. The higher bits are
 * dropped, since old scanners keep overlays there.
 * @param {ArrayLike<number>} samples
 * @param {number} numBits
 * @param {boolean} isSigned Whether the highest of these bits is the sign.
 */
function lowestBits(samples, numBits, isSigned) {
  const numUnused = INTEGER_BITS - numBits;
  const values = new Int32Array(samples.length);
  for (let i = 0; i < samples.length; i++) {
    // Shifting left drops the unused bits. On the way back, >> repeats the sign; >>> adds zeros.
    const atTop = samples[i] << numUnused;
    values[i] = isSigned ? atTop >> numUnused : atTop >>> numUnused;
  }
  return values;
}
