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
 * Return the cross product of two 3D vectors.
 * @param {number[]} a
 * @param {number[]} b
 */
export function cross(a, b) {
  return [a[1] * b[2] - a[2] * b[1], a[2] * b[0] - a[0] * b[2], a[0] * b[1] - a[1] * b[0]];
}

/**
 * Return a vector times a number.
 * @param {number[]} vector
 * @param {number} factor
 */
export function scaled(vector, factor) {
  return vector.map((component) => component * factor);
}

/**
 * Return a vector with the same direction and a length of 1.
 * @param {number[]} vector
 */
export function normalized(vector) {
  return scaled(vector, 1 / Math.hypot(...vector));
}

/**
 * Return the vector `start + count * step`.
 * @param {number[]} start
 * @param {number[]} step
 * @param {number} count
 */
export function moved(start, step, count) {
  return start.map((component, i) => component + count * step[i]);
}

/**
 * Return the differences between neighbouring values.
 * @param {number[]} values
 */
export function differences(values) {
  return values.slice(1).map((value, i) => value - values[i]);
}

/** @param {number[]} values */
export function median(values) {
  const sorted = values.toSorted((a, b) => a - b);
  return percentile(sorted, 50);
}

/**
 * Return a percentile, interpolated linearly as in NumPy.
 * @param {ArrayLike<number>} sorted
 * @param {number} percent
 */
export function percentile(sorted, percent) {
  const rank = (percent / 100) * (sorted.length - 1);
  const below = sorted[Math.floor(rank)];
  const above = sorted[Math.ceil(rank)];
  return below + (rank % 1) * (above - below);
}

/**
 * Return the most frequent value; on a tie, the first.
 * @template Value
 * @param {Value[]} values At least one.
 */
export function mode(values) {
  const groups = groupBy(values, (value) => value);
  const largestGroup = sortedByKeys(groups, (group) => [-group.length])[0];
  return largestGroup[0];
}

/**
 * Return the items in groups of the same key, in the order of their first items.
 * @template Item
 * @param {Item[]} items
 * @param {(item: Item) => unknown} keyOf
 * @returns {Item[][]}
 */
export function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return [...groups.values()];
}

/**
 * Return items in ascending order of their first key, on a tie of their second, and so on.
 * @template Item
 * @param {Item[]} items
 * @param {(item: Item) => (number | string | boolean)[]} keysOf
 */
export function sortedByKeys(items, keysOf) {
  const keyed = items.map((item) => ({ item, keys: keysOf(item) }));
  keyed.sort((a, b) => {
    const deciding = a.keys.findIndex((key, i) => key !== b.keys[i]);
    if (deciding < 0) return 0;
    return a.keys[deciding] < b.keys[deciding] ? -1 : 1;
  });
  return keyed.map(({ item }) => item);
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
