// Turn a file's values into those of a scan: whole HU, or a common scale for images without a unit.
import { MODELS, OUTSIDE_HU, PADDING_BELOW_HU } from "./constants.js";
import { clamp } from "./numbers.js";

const MAX_INT16 = 32767;

/**
 * Rescale stored values to HU, round them, and write them into `target`. Padding and NaN become
 * `OUTSIDE_HU`.
 * @param {ArrayLike<number>} stored
 * @param {{slope: number, intercept: number}} rescale
 * @param {Int16Array} target As long as `stored`.
 */
export function writeWholeHu(stored, { slope, intercept }, target) {
  for (let i = 0; i < stored.length; i++) {
    const hu = Math.round(stored[i] * slope + intercept);
    target[i] = hu >= PADDING_BELOW_HU ? Math.min(hu, MAX_INT16) : OUTSIDE_HU;
  }
}

/**
 * Scale values without a unit, such as MR, to integers, as quorum.data.datasets.folder does: the lower
 * of the model's `scalingPercentiles` becomes 0, and the upper one `fullScale`.
 * @param {Float32Array} values
 */
export function normalizeValues(values) {
  if (!MODELS.wholeImage) throw new Error("this page reads only CT");
  const { scalingPercentiles, fullScale } = MODELS.wholeImage;
  const sorted = values.filter(Number.isFinite).sort();
  const last = sorted.length - 1;
  const hasContrast = sorted[last] > sorted[0];
  if (!hasContrast) throw new Error("all of its values are equal");

  const ranks = scalingPercentiles.map((percent) => Math.round((percent / 100) * last));
  const [low, high] = ranks.map((rank) => sorted[rank]);
  const span = Math.max(high - low, 1e-9);
  const rescaled = values.map((value) => {
    const finite = Number.isFinite(value) ? value : sorted[0];
    const rounded = Math.round(((finite - low) * fullScale) / span);
    return clamp(rounded, -MAX_INT16 - 1, MAX_INT16);
  });
  return new Int16Array(rescaled);
}
