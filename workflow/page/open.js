// Open what the user chose as a volume: NIfTI, DICOM files, or a zip of either.
import { fromSession } from "./save.js";
import { readNifti } from "./volume.js";

const NIFTI = /\.nii(\.gz)?$/i;
const END_OF_ZIP = 0x06054b50, END_BYTES = 22, ENTRY_BYTES = 46, LONGEST_COMMENT = 65535;

/**
 * Return the scan in some files.
 * @param {File[]} files
 * @param {Record<string, Blob>} parts
 * @param {object} models the networks' settings
 * @returns {Promise<{volume: import("./volume.js").Volume & {name: string}, limits: string[], headers?: object[],
 *   session?: import("./save.js").Session}>} with what is wrong with its series, its slices' headers, and what was saved beside it
 */
export async function openFiles(files, parts, models) {
  const all = (await Promise.all(files.map((file) => (/\.zip$/i.test(file.name) ? unzip(file) : [file])))).flat();
  if (!all.length) throw new Error("the folder is empty");
  const isHu = models.whole?.is_hu ?? true, pathOf = (file) => file.webkitRelativePath || file.name;
  const volumes = all.filter((file) => NIFTI.test(file.name) && !/(^|\/)(masks_[^/]*\/|\.)/.test(pathOf(file)));
  const sessions = all.filter((file) => /session\.json\.gz$/.test(file.name));
  if (volumes.length > 1 || sessions.length > 1) throw new Error("there are several scans or readings; choose one at a time");
  if (volumes.length) {
    const session = sessions[0] && fromSession(new TextDecoder().decode(await unpacked(sessions[0])));
    const name = safeName(session?.name ?? volumes[0].name.replace(NIFTI, "").replace(/^.*\//, ""));
    return { volume: { ...readNifti(await unpacked(volumes[0]), isHu), name }, session, headers: session?.headers, limits: [] };
  }
  const { nifti, name, isPhantom, ...about } = await convert({ files: all, parts, isHu });
  if (isPhantom && !models.is_phantom) throw new Error("it is a phantom, and these networks are for patients");
  return { volume: { ...readNifti(nifti.buffer, isHu), name: safeName(name) }, ...about };
}

const safeName = (text) => text.replace(/^\.|[^\p{L}\p{N}._-]+/gu, "_");

/** Return the largest series in some DICOM files. */
function convert(task) {
  const worker = new Worker(URL.createObjectURL(task.parts["convert.js"]));
  worker.postMessage(task);
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => {
      worker.terminate();
      if (data.error) reject(new Error(data.error));
      else resolve(data);
    };
  });
}

const unpack = (blob, method) => new Response(blob.stream().pipeThrough(new DecompressionStream(method))).arrayBuffer();

/** Return a file's content, unpacked if it is a gzip file. */
async function unpacked(file) {
  const start = new Uint8Array(await file.slice(0, 2).arrayBuffer());
  if (start[0] !== 0x1f || start[1] !== 0x8b) return file.arrayBuffer();
  return unpack(file, "gzip").catch(() => { throw new Error(`${file.name} is incomplete or damaged; download or export it again`); });
}

/** Return the files in a zip archive. */
async function unzip(file) {
  const damaged = new Error(`${file.name} is not a complete zip archive; download or pack it again`);
  const last = new DataView(await file.slice(-END_BYTES - LONGEST_COMMENT).arrayBuffer());
  let end = last.byteLength - END_BYTES;
  while (end >= 0 && last.getUint32(end, true) !== END_OF_ZIP) end--;
  if (end < 0) throw damaged;
  const start = last.getUint32(end + 16, true), list = new DataView(await file.slice(start, start + last.getUint32(end + 12, true)).arrayBuffer());
  const found = [];
  for (let at = 0; at + ENTRY_BYTES <= list.byteLength;) {
    const short = (by) => list.getUint16(at + by, true), long = (by) => list.getUint32(at + by, true);
    const name = new TextDecoder().decode(new Uint8Array(list.buffer, at + ENTRY_BYTES, short(28)));
    const [method, size, place] = [short(10), long(20), long(42)];
    at += ENTRY_BYTES + short(28) + short(30) + short(32);
    if (name.endsWith("/") || name.startsWith("__MACOSX")) continue;
    const head = new DataView(await file.slice(place, place + 30).arrayBuffer());
    const from = place + 30 + head.getUint16(26, true) + head.getUint16(28, true), content = file.slice(from, from + size);
    found.push(new File([method ? await unpack(content, "deflate-raw").catch(() => { throw damaged; }) : content], name));
  }
  return found;
}
