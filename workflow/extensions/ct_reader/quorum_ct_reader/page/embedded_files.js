// The files inside the report: each is a script element with gzip in base64.
// quorum_ct_reader.outputs.viewer_files makes them.
/** @import { Volume } from "./types.js" */
import { byId } from "./dom.js";

/** @param {string} name */
export function takeJson(name) {
  return takeFile(`${name}.json`).json();
}

/**
 * @param {string} name
 * @returns {Promise<Volume>}
 */
export async function takeVolume(name) {
  const grid = await takeJson(`${name}.grid`);
  const bytes = await takeFile(`${name}.int16`).arrayBuffer();
  return { ...grid, data: new Int16Array(bytes) };
}

/**
 * Return a file's content, and remove its element to free the memory.
 * @param {string} name
 */
function takeFile(name) {
  const element = byId(name, HTMLScriptElement);
  const binary = atob(element.text);
  element.remove();
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip")));
}
