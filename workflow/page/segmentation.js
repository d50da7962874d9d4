// The findings' outlines as a DICOM Segmentation (PS3.3 A.51), for the study that the scan belongs to.
import { newUid, textOf, writeDicom } from "./dicom.js";
import { toPoint } from "./volume.js";

const SEGMENTATION = "1.2.840.10008.5.1.4.1.1.66.4";
// Of patient and study: they tie the file to its study, even if empty.
const COPIED = [
  [0x00080005, "CS"], [0x00080020, "DA"], [0x00080030, "TM"], [0x00080050, "SH"], [0x00080090, "PN"], [0x00100010, "PN"], [0x00100020, "LO"],
  [0x00100030, "DA"], [0x00100040, "CS"], [0x0020000d, "UI"], [0x00200010, "SH"], [0x00200052, "UI"],
];
const NONE = new Uint8Array(0), valueIn = (header, tag) => Uint8Array.from(header[tag] ?? []);
/** All that is needed of a slice's header. */
export const NEEDED = [...COPIED.map(([tag]) => tag), 0x00080016, 0x00080018, 0x0020000e, 0x00200032];
const code = (value, meaning) => [[[0x00080100, "SH", value], [0x00080102, "SH", "SCT"], [0x00080104, "LO", meaning]]];
const TISSUE = code("85756007", "Tissue");
// The file has the study's character set, which may lack other letters.
const inAscii = (text) => text.normalize("NFD").replace(/\p{M}/gu, "").replace(/[^ -[\]-~]/g, "_").slice(0, 60);

/**
 * Return the file: one segment for each outlined finding, on whole slices.
 * @param {import("./volume.js").Grid} scan
 * @param {object[]} findings
 * @param {Record<number, number[]>[]} headers of the scan's slices
 * @param {string} reader who corrected them
 */
export function segmentation(scan, findings, headers, reader) {
  const [, rows, columns] = scan.shape, [first] = headers, frames = [], segments = [], uid = newUid(), dimension = newUid();
  const outlined = findings.filter(({ outline }) => outline), instance = (header) => [
    [0x00081150, "UI", valueIn(header, 0x00080016)], [0x00081155, "UI", valueIn(header, 0x00080018)]];
  // Slices by their place along the axis that points to the head.
  const height = (point) => point.reduce((sum, v, k) => sum + v * scan.axes[0][k], 0);
  const heights = headers.map((header) => height(textOf(header[0x00200032]).split("\\").map(Number)));
  const bits = new Uint8Array(Math.ceil(outlined.reduce((sum, { outline }) => sum + outline.shape[0], 0) * rows * columns / 8));
  outlined.forEach(({ outline: { start, shape, mask }, probability, structure, is_corrected }, number) => {
    segments.push([
      [0x00620004, "US", number + 1], [0x00620005, "LO", inAscii(structure ?? `Finding ${findings.indexOf(outlined[number]) + 1}`)],
      [0x00620003, "SQ", structure ? TISSUE : code("49755003", "Morphologically Abnormal Structure")],
      [0x0062000f, "SQ", structure ? TISSUE : code("27925004", "Nodule")],
      [0x00620008, "CS", is_corrected || (probability === null && !structure) ? "SEMIAUTOMATIC" : "AUTOMATIC"], [0x00620009, "LO", "Quorum"],
    ]);
    for (let z = 0; z < shape[0]; z++) {
      const corner = toPoint(scan, [start[0] + z, 0, 0]), place = height(corner);
      const nearest = heights.reduce((best, value, k) => (Math.abs(value - place) < Math.abs(heights[best] - place) ? k : best), 0);
      for (let k = 0; k < shape[1] * shape[2]; k++) {
        const y = start[1] + Math.floor(k / shape[2]), x = start[2] + k % shape[2];
        const at = (frames.length * rows + y) * columns + x;
        if (mask[z * shape[1] * shape[2] + k]) bits[at >> 3] |= 1 << (at & 7);
      }
      frames.push([
        [0x00209111, "SQ", [[[0x00209157, "UL", [number + 1, z + 1]]]]], [0x00209113, "SQ", [[[0x00200032, "DS", corner.map((v) => v.toFixed(4))]]]],
        [0x0062000a, "SQ", [[[0x0062000b, "US", number + 1]]]],
        [0x00089124, "SQ", [[
          [0x00089215, "SQ", [[[0x00080100, "SH", "113076"], [0x00080102, "SH", "DCM"], [0x00080104, "LO", "Segmentation"]]]],
          [0x00082112, "SQ", [[...instance(headers[nearest]),
            [0x0040a170, "SQ", [[[0x00080100, "SH", "121322"], [0x00080102, "SH", "DCM"], [0x00080104, "LO", "Source image for image processing operation"]]]]]]],
        ]]],
      ]);
    }
  });
  const now = new Date().toISOString().replace(/[-:]/g, ""), pointers = [[0x0062000b, 0x0062000a], [0x00200032, 0x00209113]];
  const tag = (value) => [value >>> 16, value & 0xffff], spacing = scan.spacing_mm.map((v) => v.toFixed(6));
  return writeDicom([
    ...COPIED.map(([name, vr]) => [name, vr, valueIn(first, name)]).filter(([name]) => name !== 0x00080005 || first[name]),
    [0x00080008, "CS", ["DERIVED", "PRIMARY"]], [0x00080016, "UI", SEGMENTATION], [0x00080018, "UI", uid], [0x00080060, "CS", "SEG"],
    [0x00080023, "DA", now.slice(0, 8)], [0x00080033, "TM", now.slice(9, 15)], [0x00080070, "LO", "Quorum"], [0x00081090, "LO", "Page"],
    [0x00181000, "LO", "0"], [0x00181020, "LO", "0"], [0x0020000e, "UI", newUid()], [0x00200011, "IS", "9100"], [0x00200013, "IS", "1"],
    [0x00201040, "LO", NONE], [0x00081115, "SQ", [[[0x0020000e, "UI", valueIn(first, 0x0020000e)], [0x0008114a, "SQ", headers.map(instance)]]]],
    [0x00209221, "SQ", [[[0x00209164, "UI", dimension]]]],
    [0x00209222, "SQ", pointers.map(([own, group]) => [[0x00209164, "UI", dimension], [0x00209165, "AT", attributeTag(tag(own))], [0x00209167, "AT", attributeTag(tag(group))]])],
    [0x00280002, "US", 1], [0x00280004, "CS", "MONOCHROME2"], [0x00280008, "IS", String(frames.length)], [0x00280010, "US", rows], [0x00280011, "US", columns],
    [0x00280100, "US", 1], [0x00280101, "US", 1], [0x00280102, "US", 0], [0x00280103, "US", 0], [0x00282110, "CS", "00"],
    [0x00620001, "CS", "BINARY"], [0x00620002, "SQ", segments], [0x00700080, "CS", "FINDINGS"], [0x00700081, "LO", NONE], [0x00700084, "PN", `${inAscii(reader)}^`],
    [0x52009229, "SQ", [[
      [0x00209116, "SQ", [[[0x00200037, "DS", [...scan.axes[2], ...scan.axes[1]].map((v) => v.toFixed(6))]]]],
      [0x00289110, "SQ", [[[0x00180050, "DS", spacing[0]], [0x00180088, "DS", spacing[0]], [0x00280030, "DS", spacing.slice(1)]]]],
    ]]],
    [0x52009230, "SQ", frames], [0x7fe00010, "OB", bits],
  ]);
}

const attributeTag = (pair) => new Uint8Array(Uint16Array.from(pair).buffer);
