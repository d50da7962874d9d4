// Connected components, distances and filters in 3D: what Python takes from scipy.ndimage.
/** @import { Zyx } from "./types.js" */
import { AXES, crop, maskWhere, stridesOf, unravelIndex } from "./arrays.js";
import { squaredDistance } from "./numbers.js";

/**
 * @typedef {object} Components
 * @property {Int32Array} labels Each voxel's component, counted from 1; 0 is the background.
 * @property {number[]} sizes The number of voxels by label; 0 for the background.
 */

/**
 * Label the connected components of a mask, by flood fill.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 * @param {"faces" | "inSlice" | "corners"} connectivity Voxels touch at their 6 faces, at their 8
 *   neighbours in an axial slice, or at all 26 neighbours.
 * @returns {Components}
 */
export function labelComponents(mask, shape, connectivity = "faces") {
  const [depth, height, width] = shape;
  const sliceSize = height * width;
  const labels = new Int32Array(mask.length);
  const sizes = [0];
  /** @type {number[]} Voxels whose neighbours haven't been visited. */
  const stack = [];
  let label = 0;

  /** @param {number} offset */
  function visit(offset) {
    if (!mask[offset] || labels[offset]) return;
    labels[offset] = label;
    sizes[label]++;
    stack.push(offset);
  }

  /** @param {number} offset */
  function visitNeighbours(offset) {
    const x = offset % width;
    const y = Math.floor(offset / width) % height;
    const hasLeft = x > 0;
    const hasRight = x < width - 1;
    const hasAbove = y > 0;
    const hasBelow = y < height - 1;
    if (hasLeft) visit(offset - 1);
    if (hasRight) visit(offset + 1);
    if (hasAbove) visit(offset - width);
    if (hasBelow) visit(offset + width);
    if (connectivity === "faces") {
      if (offset >= sliceSize) visit(offset - sliceSize);
      if (offset < (depth - 1) * sliceSize) visit(offset + sliceSize);
    } else {
      if (hasAbove && hasLeft) visit(offset - width - 1);
      if (hasAbove && hasRight) visit(offset - width + 1);
      if (hasBelow && hasLeft) visit(offset + width - 1);
      if (hasBelow && hasRight) visit(offset + width + 1);
    }
  }

  /** @param {number} offset */
  function visitAdjacentSlices(offset) {
    for (const other of [offset - sliceSize, offset + sliceSize]) {
      if (other < 0 || other >= mask.length) continue;
      visit(other);
      visitNeighbours(other);
    }
  }

  for (let seed = 0; seed < mask.length; seed++) {
    if (!mask[seed] || labels[seed]) continue;
    label++;
    sizes.push(0);
    visit(seed);
    for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
      visitNeighbours(next);
      if (connectivity === "corners") visitAdjacentSlices(next);
    }
  }
  return { labels, sizes };
}

/**
 * Return the connected component of a mask that is nearest to a voxel.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 * @param {Zyx} voxel
 */
export function nearestComponent(mask, shape, voxel) {
  const { labels, sizes } = labelComponents(mask, shape);
  const numComponents = sizes.length - 1;
  if (numComponents <= 1) return mask;

  let nearestLabel = 0;
  let nearestDistance = Infinity;
  for (let offset = 0; offset < labels.length; offset++) {
    if (!labels[offset]) continue;
    const distance = squaredDistance(unravelIndex(offset, shape), voxel);
    if (distance < nearestDistance) {
      nearestDistance = distance;
      nearestLabel = labels[offset];
    }
  }
  return maskWhere(labels, (label) => label === nearestLabel);
}

/**
 * Return a mask with its enclosed holes filled.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 */
export function fillHoles(mask, shape) {
  // An empty border connects all of the background that isn't enclosed.
  const paddedShape = shape.map((side) => side + 2);
  const padded = crop(mask, shape, { start: [-1, -1, -1], shape: paddedShape });
  const { labels } = labelComponents(invert(padded), paddedShape);
  const outsideLabel = labels[0];
  const filled = maskWhere(labels, (label) => label !== outsideLabel);
  return crop(filled, paddedShape, { start: [1, 1, 1], shape });
}

/**
 * Return a mask that has grown by the voxels that touch it at a face.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 * @param {number} iterations
 */
export function dilate(mask, shape, iterations) {
  const strides = stridesOf(shape);
  let dilated = mask;
  for (let iteration = 0; iteration < iterations; iteration++) {
    const previous = dilated;
    dilated = previous.slice();
    for (let offset = 0; offset < previous.length; offset++) {
      if (!previous[offset]) continue;
      for (let axis = 0; axis < 3; axis++) {
        const position = Math.floor(offset / strides[axis]) % shape[axis];
        if (position > 0) dilated[offset - strides[axis]] = 1;
        if (position < shape[axis] - 1) dilated[offset + strides[axis]] = 1;
      }
    }
  }
  return dilated;
}

/**
 * Return a mask without the voxels that touch its background. The image's edge doesn't erode it.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 * @param {number} iterations
 */
export function erode(mask, shape, iterations) {
  return invert(dilate(invert(mask), shape, iterations));
}

/** @param {Uint8Array} mask */
function invert(mask) {
  return maskWhere(mask, (value) => value === 0);
}

/**
 * Return the highest value in a cube around each voxel.
 * @param {Float32Array} values
 * @param {Zyx} shape
 * @param {number} radiusVox The cube's side is twice this, plus 1.
 */
export function maximumFilter(values, shape, radiusVox) {
  const strides = stridesOf(shape);
  let filtered = values;
  for (const axis of AXES) {
    const stride = strides[axis];
    const previous = filtered;
    filtered = previous.slice();
    for (let offset = 0; offset < previous.length; offset++) {
      const position = Math.floor(offset / stride) % shape[axis];
      const firstStep = -Math.min(radiusVox, position);
      const lastStep = Math.min(radiusVox, shape[axis] - 1 - position);
      for (let step = firstStep; step <= lastStep; step++) {
        const neighbour = previous[offset + step * stride];
        if (neighbour > filtered[offset]) filtered[offset] = neighbour;
      }
    }
  }
  return filtered;
}

/**
 * @typedef {object} Distances
 * @property {Float32Array} squaredMm2 To the nearest voxel of the mask; Infinity if it is empty.
 * @property {Int32Array} nearest That voxel's offset; -1 if the mask is empty.
 */

/**
 * Return each voxel's Euclidean distance to a mask.
 *
 * Source: Felzenszwalb and Huttenlocher 2012 (doi 10.4086/toc.2012.v008a019).
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 * @param {Zyx} spacingMm
 * @returns {Distances}
 */
export function distanceTransform(mask, shape, spacingMm) {
  const distances = {
    squaredMm2: new Float32Array(mask.length).fill(Infinity),
    nearest: new Int32Array(mask.length).fill(-1),
  };
  for (let offset = 0; offset < mask.length; offset++) {
    if (!mask[offset]) continue;
    distances.squaredMm2[offset] = 0;
    distances.nearest[offset] = offset;
  }
  const strides = stridesOf(shape);
  for (const axis of AXES.toReversed()) {
    propagateDistances(distances, shape[axis], strides[axis], spacingMm[axis]);
  }
  return distances;
}

/**
 * Update distances in place, along every line of voxels that is parallel to one axis.
 *
 * Each voxel of a line is the vertex of a parabola, as high as its squared distance so far. The new
 * distances are the lower envelope of these parabolas.
 * @param {Distances} distances
 * @param {number} length The axis' number of voxels.
 * @param {number} stride
 * @param {number} spacingMm
 */
function propagateDistances({ squaredMm2, nearest }, length, stride, spacingMm) {
  const curvature = spacingMm ** 2;
  // The envelope's parabolas: position and height of the vertex, the mask's voxel that it stands
  // for, and the position from which it is the lowest.
  const vertices = new Int32Array(length);
  const heights = new Float64Array(length);
  const sources = new Int32Array(length);
  const lowestFrom = new Float64Array(length);

  for (let line = 0; line < squaredMm2.length / length; line++) {
    // The flat array consists of blocks of `stride` lines, whose first voxels follow each other.
    const blockStart = Math.floor(line / stride) * stride * length;
    const lineStart = blockStart + (line % stride);

    // Build the envelope as a stack of parabolas, whose top is `last`.
    let last = -1;
    for (let position = 0; position < length; position++) {
      const offset = lineStart + position * stride;
      const height = squaredMm2[offset];
      if (height === Infinity) continue;
      // Drop the parabolas that the new one hides. It is lower than the top one from their
      // intersection on, so it hides that if they intersect before that one becomes the lowest.
      let intersection = -Infinity;
      for (; last >= 0; last--) {
        const vertex = vertices[last];
        const rise = height - heights[last] + curvature * (position * position - vertex * vertex);
        intersection = rise / (2 * curvature * (position - vertex));
        if (intersection > lowestFrom[last]) break;
      }
      last++;
      vertices[last] = position;
      heights[last] = height;
      sources[last] = nearest[offset];
      lowestFrom[last] = last === 0 ? -Infinity : intersection;
    }
    if (last < 0) continue;

    // Read each voxel's new distance off the parabola that is the lowest there.
    let lowest = 0;
    for (let position = 0; position < length; position++) {
      while (lowest < last && lowestFrom[lowest + 1] < position) lowest++;
      const offset = lineStart + position * stride;
      squaredMm2[offset] = heights[lowest] + curvature * (position - vertices[lowest]) ** 2;
      nearest[offset] = sources[lowest];
    }
  }
}
