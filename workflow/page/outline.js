// Outline the nodule at a point, as in quorum.prediction.regions and findings.
import { flipsOf, meanOverFlips } from "./find.js";
import { measure, planeAxes, SOLID_HU } from "./measure.js";
import { boxOf, cut, isInside, label, trimmed } from "./shapes.js";
import { boxAround, interpolate, parallel, partOf, product, resample, resampleMask, toIndex } from "./volume.js";

const MIN_DIAMETER_MM = 3, FAINTEST = 0.2, TIGHT_SHARE = Math.fround(0.7), SCALES = [1, 1.5, 2.25, 3.5, 5];

/**
 * Return the finding at a point: its measures, and its mask with its grid; null if there is none.
 *
 * If a nodule reaches beyond the crop, the voxels grow until it fits, and the crop moves to its centre.
 * @param {import("./volume.js").Volume} scan
 * @param {import("./volume.js").Grid} reach where nodules can be, from readLungs
 * @param {number[]} point LPS
 * @param {object} model the outline network's settings, from quorum.export.page
 */
export async function outlineAt(scan, reach, point, model, networks) {
  let first, center = point;
  for (const scale of SCALES) {
    const region = await predict(scan, reach, center, model, networks, scale), found = describe(region), { data } = region.crop;
    if (found && !found.is_truncated) return found;
    if (scale === 1) first = found;
    // Deep in a mass, there is no edge to outline.
    if (!found && data.reduce((a, b) => a + b) / data.length <= SOLID_HU) break;
    center = found?.center_lps_mm ?? center;
  }
  return first;
}

/** Return a first outline at a point, or null: one pass, without mirror images, in a crop that holds most nodules. */
export async function sketchAt(scan, reach, point, model, networks) {
  const { crop, mask } = await predict(scan, reach, point, { ...model, flip_axes: [], steps: ["component"] }, networks, SCALES[1]);
  const box = boxOf(mask, crop.shape);
  return box && placeOn(scan, cut(mask, crop.shape, box), partOf(crop, box.start, box.shape));
}

/** Return the crop around a point, its probability and its mask. */
async function predict(scan, reach, point, model, networks, scale) {
  const shape = model.crop_vox, click = shape.map((side) => side >> 1);
  const crop = resample(scan, parallel(scan, shape, scale * model.spacing_mm, point, click));
  const share = await meanOverFlips(networks, "outline", Float32Array.from(crop.data), shape, flipsOf(model.flip_axes));
  interpolate(reach, reach.data, crop).forEach((isNear, k) => { if (isNear < 0.5) share[k] = 0; });
  const threshold = Math.fround(model.threshold), highest = share.reduce((a, b) => Math.max(a, b), 0);
  const least = highest >= FAINTEST && highest < threshold ? highest / 2 : threshold;
  let mask = new Uint8Array(share.map((value) => Number(value >= least)));
  if (model.steps.includes("component")) mask = nearestPart(mask, shape, click);
  if (model.steps.includes("holes")) mask = fillHoles(mask, shape);
  // What was filled just reaches the threshold.
  return { crop, share: share.map((value) => Math.max(value, threshold)), mask: mask.map((value, k) => value & crop.covered[k]) };
}

const tightPart = ({ share, mask }) => mask.map((value, k) => value & Number(share[k] >= TIGHT_SHARE));

/** Return the finding nearest to the middle of a crop, or null. */
function describe({ crop, share, mask }) {
  const { shape } = crop, nearest = nearestPart(mask, shape, shape.map((side) => side >> 1)), box = boxOf(nearest, shape);
  if (!box) return null;
  const grid = partOf(crop, box.start, box.shape), [own, image, shares] = [nearest, crop.data, share].map((values) => cut(values, shape, box));
  const tight = fillHoles(tightPart({ share: shares, mask: own }), grid.shape);
  return {
    ...measure(own, image, grid),
    tight_long_axis_mm: planeAxes(tight, grid)[0],
    tight_volume_mm3: tight.reduce((a, b) => a + b, 0) * product(grid.spacing_mm),
    outline_probability: shares.reduce((sum, value, k) => sum + value * own[k], 0) / own.reduce((a, b) => a + b, 0),
    is_truncated: box.start.some((start, a) => start === 0 || start + box.shape[a] === shape[a]),
    mask: own, tight, grid,
  };
}

/** Return whether a finding is a whole nodule of at least 3 mm. */
export const isWhole = (finding) => Boolean(finding) && !finding.is_truncated && finding.diameter_mm >= MIN_DIAMETER_MM;

/** Return the findings at a detector's marks; none is lost, and none is there twice. */
export async function outlineMarks(scan, reach, marks, model, networks, tell) {
  const findings = [];
  for (const [k, { point, probability }] of marks.entries()) {
    tell(`Outlining ${k + 1} of ${marks.length}.`);
    if (findings.some((finding) => holds(finding, point))) continue;
    const found = await outlineAt(scan, reach, point, model, networks);
    const alone = { center_lps_mm: point.map((v) => Math.round(v * 1000) / 1000), diameter_mm: null, volume_mm3: null, is_truncated: false };
    findings.push({ probability, ...(isWhole(found) ? found : alone), is_outlined: isWhole(found) });
  }
  return findings.sort((a, b) => b.probability - a.probability || b.volume_mm3 - a.volume_mm3);
}

/** Return whether a point lies in a finding's outline. */
const holds = ({ mask, grid }, point) => mask && isInside({ start: [0, 0, 0], shape: grid.shape, mask }, toIndex(grid, point).map(Math.round));

/** Return the connected part of a mask that is nearest to a voxel. */
function nearestPart(mask, shape, place) {
  const { labels, sizes } = label(mask, shape);
  if (sizes.length < 3) return mask;
  let best = Infinity, chosen = 0;
  labels.forEach((part, k) => {
    if (!part) return;
    const index = [Math.floor(k / shape[2] / shape[1]), Math.floor(k / shape[2]) % shape[1], k % shape[2]];
    const square = index.reduce((sum, v, a) => sum + (v - place[a]) ** 2, 0);
    if (square < best) [best, chosen] = [square, part];
  });
  return mask.map((_, k) => Number(labels[k] === chosen));
}

/** Return a mask with its enclosed holes filled. */
function fillHoles(mask, shape) {
  const wide = shape.map((side) => side + 2), background = cut(mask, shape, { start: [-1, -1, -1], shape: wide }).map((v) => 1 - v);
  const { labels } = label(background, wide);
  return cut(labels.map((part) => Number(part !== labels[0])), wide, { start: [1, 1, 1], shape });
}

/** Return a mask as an outline on another grid; null if it is empty. */
export function placeOn(target, mask, grid) {
  // An empty border as wide as the kernel.
  const pad = grid.spacing_mm.map((step, a) => Math.ceil(target.spacing_mm[a] / step) + 2), start = pad.map((v) => -v);
  const shape = grid.shape.map((side, a) => side + 2 * pad[a]), wide = partOf(grid, start, shape), box = boxAround(target, wide);
  const own = resampleMask(wide, cut(mask, grid.shape, { start, shape }), partOf(target, box.start, box.shape));
  return trimmed({ ...box, mask: own });
}
