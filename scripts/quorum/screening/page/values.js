// Turn a file's values into those of a scan: whole HU, or a common scale for images without a unit.
/** @import { WholeImageModel } from "./constants.js" */
/** @import { Zyx } from "./types.js" */
import { crop, maskWhere, take } from "./arrays.js";
import {
  BACKGROUND_FRACTION,
  MIN_GREY_LEVELS,
  MODELS,
  OUTSIDE_HU,
  PADDING_BELOW_HU,
} from "./constants.js";
import { boundingBox } from "./masks.js";
import { clamp, percentile } from "./numbers.js";

const MAX_UINT8 = 255;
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
 * Return the values of an image that is no CT as its model expects them, as
 * quorum.images.intensities does.
 * @param {Float32Array} values
 * @param {Zyx} shape
 * @throws If they can't have the unit of the model's training images.
 */
export function toNetworkScale(values, shape) {
  const model = MODELS.wholeImage;
  if (!model) throw new Error("this page reads only CT");
  if (model.unit === "relative") return scaleByBody(values, shape, model);
  if (!values.every((value) => Number.isInteger(value) && value >= 0 && value <= MAX_UINT8)) {
    throw new Error("the model was trained on 8-bit images, but this one has other values");
  }
  return new Int16Array(values);
}

/**
 * Scale values without a unit, such as MR, to integers. The lower of the `scalingPercentiles`
 * becomes 0, and the upper one, of the body, `fullScale`.
 * @param {Float32Array} values
 * @param {Zyx} shape
 * @param {WholeImageModel} model
 */
function scaleByBody(values, shape, { scalingPercentiles, fullScale }) {
  const all = sortedFinite(values);
  if (countLevels(all) < 2) throw new Error("all of its values are equal");
  const filled = values.map((value) => (Number.isFinite(value) ? value : all[0]));

  let inside = sortedFinite(withoutBorder(values, shape, borderValues(filled, shape)));
  // In a drawing of a few flat shades, the border is one of them.
  if (countLevels(inside) < MIN_GREY_LEVELS) inside = all;
  const [low, high] = scalingPercentiles.map((percent) => percentile(inside, percent));
  const body = inside.filter((value) => value >= low + BACKGROUND_FRACTION * (high - low));
  const span = Math.max(percentile(body, scalingPercentiles[1]) - low, 1e-9);

  const rescaled = filled.map((value) => {
    const rounded = Math.round(((value - low) * fullScale) / span);
    return clamp(rounded, -MAX_INT16 - 1, MAX_INT16);
  });
  return new Int16Array(rescaled);
}

/**
 * Return the values that may fill a side of an image: those in at least half of its corners.
 * @param {Float32Array} values
 * @param {Zyx} shape
 */
function borderValues(values, shape) {
  const ends = shape.map((side) => [0, side - 1]);
  const corners = take(values, shape, ends);
  return corners.filter((value) => {
    const equal = corners.filter((other) => other === value);
    return 2 * equal.length >= corners.length;
  });
}

/**
 * Return the values in the box around all voxels that are finite and differ from the border.
 * @param {Float32Array} values
 * @param {Zyx} shape
 * @param {Float32Array} border From `borderValues`.
 */
function withoutBorder(values, shape, border) {
  const isContent = maskWhere(values, (value) => Number.isFinite(value) && !border.includes(value));
  const box = boundingBox(isContent, shape);
  return box ? crop(values, shape, box) : values;
}

/** @param {Float32Array} values */
function sortedFinite(values) {
  return values.filter(Number.isFinite).sort();
}

/**
 * Return the number of distinct values.
 * @param {Float32Array} sorted
 */
function countLevels(sorted) {
  return sorted.reduce((count, value, i) => count + Number(value !== sorted[i - 1]), 0);
}
