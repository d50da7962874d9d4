// Check that an RLE frame is complete: dcm2niix makes up the samples that one lacks.
// Source: DICOM PS3.5, annex G.
import { range } from "./numbers.js";

const HEADER_BYTES = 64;
const MAX_SEGMENTS = 15;
/** A lower byte starts a literal run, and a higher one a replicate run. */
const NO_OPERATION = 128;

/**
 * Return whether an RLE frame ends before its last sample. It has a segment per byte of a sample.
 * @param {Uint8Array} frame
 * @param {number} numSamples
 */
export function isTruncatedRle(frame, numSamples) {
  if (frame.length < HEADER_BYTES) return true;
  const header = new DataView(frame.buffer, frame.byteOffset, HEADER_BYTES);
  const numSegments = Math.min(header.getUint32(0, true), MAX_SEGMENTS);
  const starts = range(numSegments).map((i) => header.getUint32(4 * (i + 1), true));
  return starts.some(
    (start, i) => decodedLength(frame.subarray(start, starts[i + 1])) < numSamples,
  );
}

/**
 * Return the number of bytes that a segment's complete runs stand for.
 * @param {Uint8Array} segment
 */
function decodedLength(segment) {
  let length = 0;
  let offset = 0;
  while (offset < segment.length) {
    const control = segment[offset++];
    if (control === NO_OPERATION) continue;
    const isLiteral = control < NO_OPERATION;
    const runLength = isLiteral ? control + 1 : 257 - control;
    offset += isLiteral ? runLength : 1;
    if (offset <= segment.length) length += runLength;
  }
  return length;
}
