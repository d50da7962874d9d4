// Build and compress binary data.
/** @import { Bytes } from "./types.js" */
import { range, sum } from "./numbers.js";

/**
 * @param {Uint8Array[]} chunks
 * @returns {Bytes}
 */
export function concatenate(chunks) {
  const bytes = new Uint8Array(sum(chunks.map((chunk) => chunk.length)));
  let offset = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, offset);
    offset += chunk.length;
  }
  return bytes;
}

/**
 * Return an unsigned integer as little-endian bytes.
 * @param {number} value
 * @param {number} numBytes
 * @returns {Bytes}
 */
function littleEndian(value, numBytes) {
  return Uint8Array.from(range(numBytes), (i) => (value >>> (8 * i)) & 0xff);
}

/** @param {number} value */
export function uint16(value) {
  return littleEndian(value, 2);
}

/** @param {number} value */
export function uint32(value) {
  return littleEndian(value, 4);
}

/**
 * @param {string} text
 * @returns {Bytes}
 */
export function utf8(text) {
  return new TextEncoder().encode(text);
}

/**
 * @param {Bytes} bytes
 * @returns {Promise<Bytes>}
 */
export async function gzip(bytes) {
  const stream = new Blob([bytes]).stream().pipeThrough(new CompressionStream("gzip"));
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

/**
 * @param {Blob} blob
 * @param {CompressionFormat} format
 */
export function decompress(blob, format) {
  const stream = blob.stream().pipeThrough(new DecompressionStream(format));
  return new Response(stream).arrayBuffer();
}
