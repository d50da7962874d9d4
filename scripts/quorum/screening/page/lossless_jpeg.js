// Check that a lossless JPEG frame is complete: dcm2niix makes up the samples that one lacks.
// Source: ITU-T T.81, annexes B (segments), C (Huffman tables) and H (lossless coding).
import { sum } from "./numbers.js";

const MARKER_PREFIX = 0xff;
const LOSSLESS_FRAME = 0xc3;
const HUFFMAN_TABLES = 0xc4;
const START_OF_SCAN = 0xda;
const END_OF_IMAGE = 0xd9;
const MAX_CODE_BITS = 16;
/** A code's category is the number of bits that follow it; but none follow this one. */
const CATEGORY_WITHOUT_BITS = 16;

/**
 * Return whether a codestream is a lossless JPEG that ends before its last sample.
 * @param {Uint8Array} codestream Of one component, in any format.
 * @param {number} numSamples
 */
export function isTruncatedLosslessJpeg(codestream, numSamples) {
  /** @type {Map<number, Uint8Array>} */
  const tables = new Map();
  let isLossless = false;
  for (const { marker, content, rest } of segmentsOf(codestream)) {
    if (marker === LOSSLESS_FRAME) isLossless = true;
    if (marker === HUFFMAN_TABLES) readTables(content, tables);
    if (marker !== START_OF_SCAN) continue;
    const table = tables.get(content[2] >> 4);
    if (!isLossless || !table) break;
    const counts = restartIntervals(rest).map((interval) => countSamples(interval, table));
    return sum(counts) < numSamples;
  }
  // Without a scan or its table, a lossless frame has no samples at all.
  return isLossless;
}

/**
 * Yield the segments after the start of the image: each one's marker, content, and what follows.
 * @param {Uint8Array} codestream
 */
function* segmentsOf(codestream) {
  let rest = codestream.subarray(2);
  while (rest[0] === MARKER_PREFIX) {
    // A marker's prefix may be repeated.
    while (rest[1] === MARKER_PREFIX) rest = rest.subarray(1);
    const marker = rest[1];
    const end = 2 + ((rest[2] << 8) | rest[3]);
    const content = rest.subarray(4, end);
    rest = rest.subarray(end);
    yield { marker, content, rest };
  }
}

/**
 * Add a segment's Huffman tables to `tables`, by their number. Given the next 16 bits of a scan,
 * such a table has the number of bits of the next sample; 0 if no code begins so.
 * @param {Uint8Array} content
 * @param {Map<number, Uint8Array>} tables
 */
function readTables(content, tables) {
  let offset = 0;
  while (offset < content.length) {
    const table = new Uint8Array(1 << MAX_CODE_BITS);
    tables.set(content[offset++], table);
    const numCodesByLength = content.subarray(offset, offset + MAX_CODE_BITS);
    offset += MAX_CODE_BITS;
    let firstEntry = 0;
    for (const [i, numCodes] of numCodesByLength.entries()) {
      const codeBits = i + 1;
      const entriesPerCode = table.length >> codeBits;
      for (const category of content.subarray(offset, offset + numCodes)) {
        const extraBits = category === CATEGORY_WITHOUT_BITS ? 0 : category;
        table.fill(codeBits + extraBits, firstEntry, firstEntry + entriesPerCode);
        firstEntry += entriesPerCode;
      }
      offset += numCodes;
    }
  }
}

/**
 * Return a scan's bytes between its markers, without the zero that escapes each byte 0xFF.
 * @param {Uint8Array} scan
 */
function restartIntervals(scan) {
  const unescaped = new Uint8Array(scan.length);
  const starts = [0];
  let length = 0;
  for (let i = 0; i < scan.length; i++) {
    if (scan[i] !== MARKER_PREFIX) {
      unescaped[length++] = scan[i];
      continue;
    }
    while (scan[i] === MARKER_PREFIX) i++;
    if (scan[i] === END_OF_IMAGE) break;
    if (scan[i] === 0) unescaped[length++] = MARKER_PREFIX;
    else starts.push(length);
  }
  return starts.map((start, i) => unescaped.subarray(start, starts[i + 1] ?? length));
}

/**
 * Return the number of complete samples in one of the `restartIntervals`.
 * @param {Uint8Array} bytes
 * @param {Uint8Array} table From `readTables`.
 */
function countSamples(bytes, table) {
  let bit = 0;
  for (let count = 0; ; count++) {
    const first = bit >> 3;
    const threeBytes = (bytes[first] << 16) | (bytes[first + 1] << 8) | bytes[first + 2];
    const next16Bits = (threeBytes >> (8 - (bit % 8))) & 0xffff;
    const sampleBits = table[next16Bits];
    bit += sampleBits;
    if (sampleBits === 0 || bit > 8 * bytes.length) return count;
  }
}
