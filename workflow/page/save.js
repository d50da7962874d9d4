// What the user saves: one zip archive with the scan, the outlines, a table, and all to go on with.
import { NEEDED, segmentation } from "./segmentation.js";
import { writeNifti } from "./volume.js";

/** @typedef {{name: string, reader?: string, limits: string[], headers?: object[], findings: object[]}} Session */

const COLUMNS = ["rank", "probability", "center_lps_mm", "diameter_mm", "volume_mm3"];
const TABLE = Uint32Array.from({ length: 256 }, (_, k) => {
  let value = k;
  for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ 0xedb88320 : value >>> 1;
  return value;
});

function checksum(bytes) {
  let value = ~0;
  for (let k = 0; k < bytes.length; k++) value = TABLE[(value ^ bytes[k]) & 255] ^ (value >>> 8);
  return ~value >>> 0;
}

const gzip = async (content) => new Uint8Array(await new Response(new Blob([content]).stream().pipeThrough(new CompressionStream("gzip"))).arrayBuffer());

/** Return a zip archive of files by name; they are stored as they are. */
function zip(files) {
  const parts = [], list = [], encoder = new TextEncoder();
  let place = 0;
  for (const [path, content] of Object.entries(files)) {
    const name = encoder.encode(path), shared = [0x0800, 0, 0, 0x21, checksum(content), content.length, content.length, name.length, 0];
    const write = (signature, before, after) => {
      const bytes = [];
      const put = (value, size) => { for (let k = 0; k < size; k++) bytes.push(Math.floor(value / 256 ** k) & 255); };
      put(signature, 4);
      before.forEach((value) => put(value, 2));
      shared.forEach((value, k) => put(value, k > 3 && k < 7 ? 4 : 2));
      after.forEach(([value, size]) => put(value, size));
      return Uint8Array.from(bytes);
    };
    const head = write(0x04034b50, [20], []);
    list.push(write(0x02014b50, [20, 20], [[0, 2], [0, 2], [0, 2], [0, 4], [place, 4]]), name);
    parts.push(head, name, content);
    place += head.length + name.length + content.length;
  }
  const size = list.reduce((sum, part) => sum + part.length, 0), end = new DataView(new ArrayBuffer(22));
  end.setUint32(0, 0x06054b50, true);
  [8, 10].forEach((at) => end.setUint16(at, list.length / 2, true));
  end.setUint32(12, size, true);
  end.setUint32(16, place, true);
  return new Blob([...parts, ...list, end]);
}

/** Return findings as the lines of a CSV file, with the columns of the table scan_findings. */
function toCsv(findings) {
  const names = [...new Set([...COLUMNS, ...findings.flatMap(Object.keys)])];
  const cell = (value) => {
    const text = Array.isArray(value) ? value.join(" ") : String(value ?? "").replace(/^(?=[=+@]|-\D)/, "'");
    return /[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  };
  return [names, ...findings.map((finding) => names.map((name) => finding[name]))].map((row) => `${row.map(cell).join(",")}\n`).join("");
}

/**
 * Return the archive.
 *
 * Unpacked into one folder, archives of several scans are a data set for `make run DATA=folder`; each
 * person's outlines lie in a folder of their own.
 * @param {import("./volume.js").Volume} scan
 * @param {Session} session
 * @param {object[]} rows of the table
 * @param {string[]} [structures] of a user's own network; otherwise, the findings are nodules
 */
export async function archive(scan, session, rows, structures) {
  const { name, reader, findings } = session, mask = new Uint8Array(scan.data.length), [, height, width] = scan.shape;
  for (const { outline, structure } of findings) {
    const label = structures ? structures.indexOf(structure) + 1 : 1;
    outline?.mask.forEach((inside, k) => {
      const { start, shape } = outline, z = start[0] + Math.floor(k / shape[2] / shape[1]), y = start[1] + Math.floor(k / shape[2]) % shape[1];
      if (inside) mask[(z * height + y) * width + start[2] + k % shape[2]] = label;
    });
  }
  const headers = session.headers?.map((header) => Object.fromEntries(NEEDED.map((tag) => [tag, header[tag]])));
  const labels = Object.fromEntries(["background", ...structures ?? ["nodule"]].map((structure, k) => [structure, k]));
  const about = { labels, channel_names: { 0: scan.isHu ? "CT" : "image" }, ...(!structures && { start_from: "reader" }) };
  const own = `findings_${reader}/${name}`, encoder = new TextEncoder();
  return zip({
    "dataset.json": encoder.encode(JSON.stringify(about)),
    [`images/${name}.nii.gz`]: await gzip(writeNifti(scan, scan.data)),
    [`masks_${reader}/${name}.nii.gz`]: await gzip(writeNifti(scan, mask)),
    [`${own}.csv`]: encoder.encode(toCsv(rows)),
    [`${own}.session.json.gz`]: await gzip(JSON.stringify({ ...session, headers }, (key, value) => (key === "mask" ? value.join("") : value))),
    ...(headers?.length && findings.some(({ outline }) => outline) && { [`${own}.seg.dcm`]: segmentation(scan, findings, headers, reader) }),
  });
}

/** @returns {Session} as saved here, or by quorum.export.page */
export const fromSession = (text) => JSON.parse(text, (key, value) => (key === "mask" ? new TextEncoder().encode(value).map((digit) => digit & 1) : value));
