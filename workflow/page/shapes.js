// Connected parts and distances in 3D arrays, stored in the order z, y, x.

/**
 * Return the number of the connected part that each voxel belongs to, and the parts' sizes; 0 is outside.
 * @param {ArrayLike<number>} mask
 * @param {number[]} shape
 * @param {boolean} inSlices voxels touch within a slice only, but at corners too; else, at faces
 */
export function label(mask, shape, inSlices = false) {
  const [depth, height, width] = shape, size = height * width, labels = new Int32Array(mask.length), sizes = [0];
  let stack = new Int32Array(1024), top = 0;
  const push = (at) => {
    if (!mask[at] || labels[at]) return;
    labels[at] = sizes.length - 1;
    if (top === stack.length) {
      const longer = new Int32Array(2 * top);
      longer.set(stack);
      stack = longer;
    }
    stack[top++] = at;
  };
  for (let seed = 0; seed < mask.length; seed++) {
    if (!mask[seed] || labels[seed]) continue;
    sizes.push(0);
    push(seed);
    while (top) {
      const at = stack[--top], x = at % width, y = Math.floor(at / width) % height;
      sizes[sizes.length - 1]++;
      if (x > 0) push(at - 1);
      if (x < width - 1) push(at + 1);
      if (y > 0) push(at - width);
      if (y < height - 1) push(at + width);
      if (!inSlices) {
        if (at >= size) push(at - size);
        if (at < (depth - 1) * size) push(at + size);
      } else for (const dy of [-1, 1]) for (const dx of [-1, 1]) {
        if (y + dy >= 0 && y + dy < height && x + dx >= 0 && x + dx < width) push(at + dy * width + dx);
      }
    }
  }
  return { labels, sizes };
}

/**
 * Return each voxel's squared distance to the nearest one inside a mask, and that one's index (-1 if
 * the mask is empty). Source: Felzenszwalb 2012 (doi 10.4086/toc.2012.v008a019).
 */
export function nearestOf(mask, shape, spacing) {
  const distance = new Float32Array(mask.length).fill(Infinity), source = new Int32Array(mask.length).fill(-1);
  for (let k = 0; k < mask.length; k++) {
    if (!mask[k]) continue;
    distance[k] = 0;
    source[k] = k;
  }
  const longest = Math.max(...shape), at = new Int32Array(longest), from = new Int32Array(longest);
  const height = new Float64Array(longest), edge = new Float64Array(longest);
  for (let axis = 2, step = 1; axis >= 0; step *= shape[axis--]) {
    const length = shape[axis], square = spacing[axis] ** 2, block = step * length;
    for (let line = 0; line < mask.length / length; line++) {
      const start = Math.floor(line / step) * block + line % step;
      let top = -1;
      for (let q = 0, k = start; q < length; q++, k += step) {
        if (distance[k] === Infinity) continue;
        let border = -Infinity;
        for (; top >= 0; top--) {
          border = (distance[k] - height[top] + square * (q * q - at[top] * at[top])) / (2 * square * (q - at[top]));
          if (border > edge[top]) break;
          border = -Infinity;
        }
        top++;
        at[top] = q;
        height[top] = distance[k];
        from[top] = source[k];
        edge[top] = border;
      }
      for (let q = 0, k = start, best = 0; top >= 0 && q < length; q++, k += step) {
        while (best < top && edge[best + 1] < q) best++;
        distance[k] = height[best] + square * (q - at[best]) ** 2;
        source[k] = from[best];
      }
    }
  }
  return { distance, source };
}

/** Return the box around a mask: its first index and its shape, or null if it is empty. */
export function boxOf(mask, shape, margin = 0) {
  const low = [Infinity, Infinity, Infinity], high = [-1, -1, -1], [, height, width] = shape;
  for (let k = 0; k < mask.length; k++) {
    if (!mask[k]) continue;
    const place = [Math.floor(k / width / height), Math.floor(k / width) % height, k % width];
    for (let a = 0; a < 3; a++) {
      if (place[a] < low[a]) low[a] = place[a];
      if (place[a] > high[a]) high[a] = place[a];
    }
  }
  if (high[0] < 0) return null;
  const start = low.map((v) => Math.max(0, v - margin));
  return { start, shape: high.map((v, a) => Math.min(shape[a], v + 1 + margin) - start[a]) };
}

/** Return the part of an array in a box; what lies outside the array is 0. */
export function cut(data, shape, box) {
  const part = new data.constructor(box.shape[0] * box.shape[1] * box.shape[2]);
  let to = 0;
  for (let z = 0; z < box.shape[0]; z++) for (let y = 0; y < box.shape[1]; y++, to += box.shape[2]) {
    const [oz, oy] = [z + box.start[0], y + box.start[1]];
    if (oz < 0 || oy < 0 || oz >= shape[0] || oy >= shape[1]) continue;
    const row = (oz * shape[1] + oy) * shape[2], first = Math.max(0, box.start[2]), last = Math.min(shape[2], box.start[2] + box.shape[2]);
    if (last > first) part.set(data.subarray(row + first, row + last), to + first - box.start[2]);
  }
  return part;
}

/** Return a mask with the voxels that touch it at a face, repeated. */
export function widen(mask, shape, times) {
  const steps = [shape[1] * shape[2], shape[2], 1];
  let found = mask;
  for (; times; times--) {
    const before = found;
    found = before.slice();
    for (let k = 0; k < found.length; k++) {
      if (!before[k]) continue;
      for (let a = 0; a < 3; a++) {
        const place = Math.floor(k / steps[a]) % shape[a];
        if (place > 0) found[k - steps[a]] = 1;
        if (place < shape[a] - 1) found[k + steps[a]] = 1;
      }
    }
  }
  return found;
}

/** @typedef {{start: number[], shape: number[], mask: Uint8Array}} Outline a mask in a box of the scan */

/** Return where a voxel of the scan is stored in a box. */
export const offsetOf = ({ start, shape }, [z, y, x]) => ((z - start[0]) * shape[1] + y - start[1]) * shape[2] + x - start[2];

/** Return whether an outline holds a voxel. */
export const isInside = (outline, voxel) => voxel.every((v, a) => v >= outline.start[a] && v < outline.start[a] + outline.shape[a])
  && outline.mask[offsetOf(outline, voxel)] > 0;

/** Return an outline in its smallest box; null if it is empty. */
export function trimmed({ start, shape, mask }) {
  const box = boxOf(mask, shape);
  return box && { start: start.map((v, a) => v + box.start[a]), shape: box.shape, mask: cut(mask, shape, box) };
}
