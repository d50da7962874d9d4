// What radiologists would answer about a nodule, as in quorum.prediction.findings.
import { flipsOf, meanOverFlips } from "./find.js";
import { placeOn } from "./outline.js";
import { cut } from "./shapes.js";
import { parallel, product, resample, toPoint } from "./volume.js";

const SUSPICIOUS = 3;

/**
 * Return the columns about ratings for an outline.
 * @param {import("./volume.js").Volume} scan
 * @param {{mask: Uint8Array, grid: import("./volume.js").Grid}} finding
 * @param {object} model the rating network's settings, from quorum.export.page
 */
export async function rate(scan, finding, model, networks) {
  const shape = model.crop_vox, half = (sides) => sides.map((side) => side >> 1);
  const cube = parallel(scan, shape, model.spacing_mm, toPoint(finding.grid, half(finding.grid.shape)), half(shape));
  const outline = placeOn(cube, finding.mask, finding.grid), data = new Float32Array(2 * product(shape));
  data.set(resample(scan, cube).data);
  if (outline) data.set(cut(outline.mask, outline.shape, { start: outline.start.map((v) => -v), shape }), product(shape));
  const shares = await meanOverFlips(networks, "rating", data, shape, flipsOf(model.flip_axes)), found = {};
  let at = 0;
  // Each rating has the share of readers over each step of its scale.
  for (const [name, levels] of Object.entries(model.scales)) {
    const over = [...shares.subarray(at, at += levels - 1)].map((_, k, own) => Math.min(...own.slice(0, k + 1)));
    const mean = over.reduce((a, b) => a + b, 0), square = over.reduce((sum, share, k) => sum + share * (2 * k + 1), 0);
    found[`rating_${name}`] = 1 + mean;
    found[`rating_${name}_spread`] = Math.sqrt(Math.max(0, square - mean ** 2));
    if (name === "malignancy") found.share_suspecting = shares[at - levels + SUSPICIOUS];
  }
  found.texture = model.textures.find(([limit]) => found.rating_texture < limit)[1];
  return found;
}
