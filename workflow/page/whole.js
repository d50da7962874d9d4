// Segment a whole image with a user's own network, as segment_images.py does.
import { repeatEnds } from "./find.js";
import { trimmed } from "./shapes.js";
import { interpolate, product, toPoint } from "./volume.js";

const SAME_SPACING = 0.01, SIGMA_SHARE = 0.125, LEAST_WEIGHT = 1e-3, AT_ONCE = 6;
const OVERLAP = 0.5, LARGE_OVERLAP = 0.25, LARGE_CROPS = 20;

/** Return an image at the network's voxel size, at least as large as its crop. */
function prepare(scan, { spacing_mm, crop_vox }) {
  const scales = scan.spacing_mm.map((step, a) => (Math.abs(step / spacing_mm[a] - 1) <= SAME_SPACING ? 1 : step / spacing_mm[a]));
  const own = scan.shape.map((side, a) => Math.max(1, Math.round(side * scales[a])));
  const grid = { axes: scan.axes, shape: own, spacing_mm, origin_lps_mm: toPoint(scan, spacing_mm.map((step, a) => (step / scan.spacing_mm[a] - 1) / 2)) };
  const data = scales.every((scale) => scale === 1) ? scan.data : interpolate(scan, scan.data, grid).map(Math.round);
  const shape = own.map((side, a) => Math.max(side, crop_vox[a])), start = own.map((side, a) => -((shape[a] - side) >> 1));
  return { ...grid, shape, origin_lps_mm: toPoint(grid, start), data: repeatEnds({ data, shape: own }, shape, start) };
}

/** Return where overlapping crops begin, as in MONAI's sliding windows. */
function cropStarts(shape, crop) {
  const overlap = product(shape) > LARGE_CROPS * product(crop) ? LARGE_OVERLAP : OVERLAP;
  const [zs, ys, xs] = shape.map((side, a) => {
    const by = Math.max(1, Math.floor(crop[a] * (1 - overlap)));
    return Array.from({ length: Math.ceil((side - crop[a]) / by) + 1 }, (_, k) => Math.min(k * by, side - crop[a]));
  });
  return zs.flatMap((z) => ys.flatMap((y) => xs.map((x) => [z, y, x])));
}

/**
 * Return each structure's outline, or null where there is none; where two overlap, the later one counts.
 * @param {import("./volume.js").Volume} scan
 * @param {object} model the network's settings, from quorum.export.page
 * @returns {Promise<(import("./shapes.js").Outline | null)[]>}
 */
export async function segmentWhole(scan, model, networks, tell) {
  const image = prepare(scan, model), { shape } = image, crop = model.crop_vox, starts = cropStarts(shape, crop), size = product(crop);
  const [wz, wy, wx] = crop.map((side) => Array.from({ length: side }, (_, k) => Math.exp(-(((k - (side - 1) / 2) / SIGMA_SHARE / side) ** 2) / 2)));
  const total = new Float32Array(product(shape)), sums = [];
  for (let first = 0; first < starts.length; first += AT_ONCE) {
    tell(`Segmenting: ${Math.round(100 * first / starts.length)} %.`);
    await Promise.all(starts.slice(first, first + AT_ONCE).map(async (start) => {
      const logits = await networks.run("whole", repeatEnds(image, crop, start), crop);
      while (sums.length < logits.length / size) sums.push(new Float32Array(total.length));
      for (let z = 0, from = 0; z < crop[0]; z++) for (let y = 0; y < crop[1]; y++) for (let x = 0; x < crop[2]; x++, from++) {
        const to = ((start[0] + z) * shape[1] + start[1] + y) * shape[2] + start[2] + x, weight = Math.max(LEAST_WEIGHT, wz[z] * wy[y] * wx[x]);
        total[to] += weight;
        for (let k = 0; k < sums.length; k++) sums[k][to] += weight * logits[k * size + from];
      }
    }));
  }
  // A structure can have an output per reader.
  const labels = new Uint8Array(scan.data.length), heads = sums.length / model.thresholds.length;
  model.thresholds.forEach((threshold, number) => {
    const own = sums.splice(0, heads), share = total.map((weight, k) => own.reduce((mean, sum) => mean + 1 / heads / (1 + Math.exp(-sum[k] / weight)), 0));
    interpolate(image, share, scan).forEach((value, k) => { if (value >= threshold) labels[k] = number + 1; });
  });
  return model.thresholds.map((_, number) => trimmed({ start: [0, 0, 0], shape: scan.shape, mask: labels.map((label) => Number(label === number + 1)) }));
}
