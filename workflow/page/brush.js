// Correct an outline with a round brush or eraser.
import { cut, offsetOf, trimmed } from "./shapes.js";

/**
 * Return the voxels that a brush covers on a straight way within one plane.
 * @param {import("./volume.js").Grid} grid
 * @param {{across: number, down: number}} plane its two axes
 * @param {number[]} from fractional index, like `to`
 * @returns {number[][]}
 */
export function brushed({ shape, spacing_mm }, { across, down }, from, to, width_mm) {
  const axes = [across, down], radii = axes.map((a) => Math.max(0.71, width_mm / 2 / spacing_mm[a])), found = [];
  const [u0, v0] = axes.map((a, k) => Math.max(0, Math.ceil(Math.min(from[a], to[a]) - radii[k])));
  const [u1, v1] = axes.map((a, k) => Math.min(shape[a] - 1, Math.max(from[a], to[a]) + radii[k]));
  const [du, dv] = axes.map((a, k) => (to[a] - from[a]) / radii[k]);
  for (let v = v0; v <= v1; v++) for (let u = u0; u <= u1; u++) {
    const x = (u - from[across]) / radii[0], y = (v - from[down]) / radii[1];
    const along = Math.max(0, Math.min(1, (x * du + y * dv) / (du * du + dv * dv) || 0));
    if (Math.hypot(x - along * du, y - along * dv) <= 1) found.push(from.with(across, u).with(down, v));
  }
  return found;
}

/**
 * Return an outline with some voxels set to 1 or 0; null if nothing is left.
 * @param {import("./shapes.js").Outline | undefined} outline
 * @param {number[][]} voxels
 */
export function painted(outline, voxels, value) {
  const all = outline ? [...voxels, outline.start, outline.start.map((v, a) => v + outline.shape[a] - 1)] : voxels;
  const [start, end] = [Math.min, Math.max].map((pick) => all.reduce((best, voxel) => best.map((v, a) => pick(v, voxel[a]))));
  const box = { start, shape: end.map((v, a) => v + 1 - start[a]) }, before = outline ?? { start, shape: [1, 1, 1], mask: new Uint8Array(1) };
  const mask = cut(before.mask, before.shape, { ...box, start: start.map((v, a) => v - before.start[a]) });
  for (const voxel of voxels) mask[offsetOf(box, voxel)] = value;
  return trimmed({ ...box, mask });
}
