// Small mathematical functions.

/** @param {Iterable<number>} values */
export function sum(values) {
  let total = 0;
  for (const value of values) total += value;
  return total;
}

/** @param {number[]} values */
export function product(values) {
  return values.reduce((total, value) => total * value, 1);
}

/**
 * Return the largest value. Unlike `Math.max`, this works for millions of them.
 * @param {ArrayLike<number>} values
 */
export function maximum(values) {
  let largest = -Infinity;
  for (let i = 0; i < values.length; i++) largest = Math.max(largest, values[i]);
  return largest;
}

/**
 * @param {number} value
 * @param {number} low
 * @param {number} high
 */
export function clamp(value, low, high) {
  return Math.max(low, Math.min(high, value));
}

/**
 * @param {number} value
 * @param {number} decimals
 */
export function roundTo(value, decimals) {
  return Math.round(value * 10 ** decimals) / 10 ** decimals;
}

/**
 * Return the dot product of two 3D vectors.
 * @param {number[]} a
 * @param {number[]} b
 */
export function dot(a, b) {
  return a[0] * b[0] + a[1] * b[1] + a[2] * b[2];
}

/**
 * Return the squared distance between two 3D points.
 * @param {number[]} a
 * @param {number[]} b
 */
export function squaredDistance(a, b) {
  return (a[0] - b[0]) ** 2 + (a[1] - b[1]) ** 2 + (a[2] - b[2]) ** 2;
}

/** @param {number} value */
export function sigmoid(value) {
  return 1 / (1 + Math.exp(-value));
}

/** @param {number} probability */
export function logit(probability) {
  return Math.log(probability / (1 - probability));
}

/**
 * Return 0, 1, .., length - 1.
 * @param {number} length
 */
export function range(length) {
  return Array.from({ length }, (_, i) => i);
}

/**
 * Return the first bin of a histogram at which a fraction of its total is reached.
 * @param {number[]} counts
 * @param {number} fraction
 */
export function quantileIndex(counts, fraction) {
  const wanted = fraction * sum(counts);
  let cumulative = 0;
  return counts.findIndex((count) => {
    cumulative += count;
    return cumulative >= wanted;
  });
}
