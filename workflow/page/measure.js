// Measure a nodule from its outline, as in quorum.prediction.findings.
import { label } from "./shapes.js";
import { product, toPoint } from "./volume.js";

export const SOLID_HU = -300;

/**
 * Return centre, axes, volume and density of what a mask outlines.
 * @param {Uint8Array} mask
 * @param {Int16Array} image in HU
 * @param {import("./volume.js").Grid} grid of both
 */
export function measure(mask, image, grid) {
  const [, height, width] = grid.shape, sum = [0, 0, 0];
  let count = 0, hu = 0;
  mask.forEach((inside, k) => {
    if (!inside) return;
    count++;
    hu += image[k];
    [Math.floor(k / width / height), Math.floor(k / width) % height, k % width].forEach((v, a) => { sum[a] += v; });
  });
  const [long_axis_mm, short_axis_mm] = planeAxes(mask, grid);
  const solid = planeAxes(mask.map((inside, k) => Number(inside && image[k] > SOLID_HU)), grid);
  return {
    center_lps_mm: toPoint(grid, sum.map((v) => v / count)).map((v) => Math.round(v * 1000) / 1000),
    diameter_mm: (long_axis_mm + short_axis_mm) / 2, long_axis_mm, short_axis_mm,
    volume_mm3: count * product(grid.spacing_mm), mean_hu: hu / count, solid_diameter_mm: (solid[0] + solid[1]) / 2,
  };
}

/** Return the axes of the ellipse with the same second moments as a mask's largest part in a slice. */
export function planeAxes(mask, { shape, spacing_mm: [, dy, dx] }) {
  const { labels, sizes } = label(mask, shape, true);
  if (sizes.length < 2) return [0, 0];
  const largest = sizes.indexOf(sizes.reduce((a, b) => Math.max(a, b))), count = sizes[largest];
  let y = 0, x = 0, yy = 0, xx = 0, xy = 0;
  labels.forEach((part, k) => {
    if (part !== largest) return;
    const row = dy * (Math.floor(k / shape[2]) % shape[1]), column = dx * (k % shape[2]);
    y += row; x += column; yy += row * row; xx += column * column; xy += row * column;
  });
  // Each pixel is a rectangle, not a point.
  const a = yy / count - (y / count) ** 2 + dy ** 2 / 12, b = xx / count - (x / count) ** 2 + dx ** 2 / 12;
  const c = xy / count - y * x / count ** 2, half = Math.hypot((a - b) / 2, c);
  return [half, -half].map((by) => 4 * Math.sqrt(Math.max(0, (a + b) / 2 + by)));
}
