// Reads the scan, beside the page, so that the page stays usable.
import { findNodules } from "./find.js";
import { readLungs } from "./lungs.js";
import { measure } from "./measure.js";
import { Networks } from "./networks.js";
import { openFiles } from "./open.js";
import { outlineAt, outlineMarks, placeOn, sketchAt } from "./outline.js";
import { rate } from "./ratings.js";
import { archive } from "./save.js";
import { cut } from "./shapes.js";
import { partOf, toIndex } from "./volume.js";
import { segmentWhole } from "./whole.js";

let networks, parts, models, scan, lungs, about;

/** Return a finding's side and ratings. */
async function judge(finding) {
  const side = lungs.part ? ["right", "left"][Number(toIndex(lungs.reach, finding.center_lps_mm)[2] > lungs.middle)] : "unknown";
  return { side, ...(finding.mask && models.rating && await rate(scan, finding, models.rating, networks)) };
}

/** Return a finding with these, and with its outlines on the scan's grid. */
async function complete(finding) {
  const { mask, tight, grid, ...row } = finding;
  return { ...row, ...await judge(finding), ...(mask && { outline: placeOn(scan, mask, grid), tight: placeOn(scan, tight, grid) }) };
}

const calls = {
  /** Open what the user chose; return the scan, what limits its reading, and what was saved with it. */
  async open({ files }, tell) {
    scan = lungs = null;
    tell("Opening the files.");
    const { volume, session, headers, limits } = await openFiles(files, parts, models);
    scan = volume;
    if (!models.whole) {
      tell("Looking for the lungs.");
      lungs = readLungs(scan, models.detection);
    }
    about = { headers, limits: session?.limits ?? [...lungs?.limits ?? [], ...limits] };
    return { scan, session, limits: about.limits };
  },
  /** Return all findings. */
  async find(_, tell) {
    if (models.whole) {
      const outlines = await segmentWhole(scan, models.whole, networks, tell);
      return Promise.all(outlines.map(async (outline, k) => (
        { structure: models.whole.structures[k], probability: null, is_outlined: false, ...(outline && await calls.measure({ outline })) })));
    }
    tell("Looking for nodules.");
    const marks = models.detection ? await findNodules(lungs, models.detection, networks, tell) : [];
    return Promise.all((await outlineMarks(scan, lungs.reach, marks, models.outline, networks, tell)).map(complete));
  },
  /** Return a first outline at a point, to show at once. */
  sketch: async ({ point }) => ({ outline: await sketchAt(scan, lungs.reach, point, models.outline, networks) }),
  /** Return the finding at a point, or null. */
  async outline({ point }) {
    const found = await outlineAt(scan, lungs.reach, point, models.outline, networks);
    return found && complete({ probability: null, is_outlined: true, ...found });
  },
  /** Return the finding of an outline. */
  async measure({ outline }) {
    const grid = partOf(scan, outline.start, outline.shape), { mask } = outline, row = measure(mask, cut(scan.data, scan.shape, outline), grid);
    const { mean_hu, solid_diameter_mm, ...sizes } = row;
    return { ...(lungs ? { ...row, ...await judge({ ...row, mask, grid }) } : sizes), outline, is_outlined: true };
  },
  /** Return the archive of all that there is to save. */
  save: ({ findings, rows, reader }) => archive(scan, { ...about, findings, reader, name: scan.name }, rows, models.whole?.structures),
};

self.onmessage = async ({ data: { id, call, ...message } }) => {
  if (!call) {
    ({ parts, models } = message);
    networks = new Networks(parts, models);
    return;
  }
  try {
    const result = await calls[call](message, (progress) => self.postMessage({ progress }));
    self.postMessage({ id, result, device: networks.device });
  } catch (error) {
    self.postMessage({ id, error: String(error?.message ?? error) });
  }
};
