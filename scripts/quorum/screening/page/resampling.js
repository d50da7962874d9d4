// Resample images and masks between parallel grids, as in quorum.images.resampling.
/** @import { BoxMask, Grid, Volume, VoxelArray } from "./types.js" */
import { AXES, axialSlice, maskWhere, unravelIndex } from "./arrays.js";
import { PADDING_BELOW_HU, ROUNDING_TOLERANCE_HU } from "./constants.js";
import { TOLERANCE_VOX, cropVolume, lpsToIndex, overlappingBox, subgrid } from "./geometry.js";
import { trimMask } from "./masks.js";
import { distanceTransform } from "./morphology.js";
import { clamp, product, range, squaredDistance, sum } from "./numbers.js";

/** For a grid with fewer voxels, it pays to cut out the source's voxels around it first. */
const SMALL_GRID_VOXELS = 1e6;
/** A smaller sum of weights is 0. */
const MIN_WEIGHT = 1e-9;
/** A position this close to a voxel's centre takes only that voxel's value. */
const SNAP_VOX = 1e-7;
/** An interpolated mask is rounded to this many levels, so that rounding errors break no ties. */
const MASK_LEVELS = 1e5;

/**
 * The source voxels that make up one target voxel, along one axis.
 * @typedef {object} Kernel
 * @property {number} first The source voxel of the first weight.
 * @property {Float64Array} weights Of consecutive source voxels; their sum is 1.
 * @property {number} nearest The nearest source voxel.
 * @property {boolean} isInside Whether the target voxel's centre is in the source.
 */

/**
 * Return the kernels of all target voxels along z, y and x.
 * @param {Grid} source
 * @param {Grid} target
 * @returns {Kernel[][]}
 */
function kernelsBetween(source, target) {
  const targetOrigin = lpsToIndex(source, target.originLpsMm);
  return AXES.map((axis) => {
    const length = source.shape[axis];
    const sourceMm = source.spacingMm[axis];
    const targetMm = target.spacingMm[axis];
    const isDownsampling = sourceMm < targetMm * (1 - TOLERANCE_VOX);

    return range(target.shape[axis]).map((i) => {
      // The target voxel's centre as a fractional index of the source, whose voxel k reaches from
      // k - 0.5 to k + 0.5.
      const position = (targetOrigin[axis] * sourceMm + i * targetMm) / sourceMm;
      const triangle = isDownsampling
        ? triangleWeights(position, targetMm / sourceMm, length)
        : null;
      const { first, weights } = triangle ?? linearWeights(position, length);
      const nearest = clamp(Math.ceil(position - 0.5), 0, length - 1);
      const isInside = position >= -0.5 - TOLERANCE_VOX && position < length - 0.5 - TOLERANCE_VOX;
      return { first, weights, nearest, isInside };
    });
  });
}

/**
 * Return the normalized weights of a triangular filter, which prevents aliasing in downsampling,
 * and the first source voxel that they apply to; null if the filter covers no voxel.
 * @param {number} position Its tip, in source voxels.
 * @param {number} radiusVox
 * @param {number} length The number of source voxels.
 */
function triangleWeights(position, radiusVox, length) {
  const first = Math.max(0, Math.ceil(position - radiusVox));
  const last = Math.min(length - 1, Math.floor(position + radiusVox));
  const heights = [];
  for (let i = first; i <= last; i++) {
    heights.push(Math.max(0, 1 - Math.abs(position - i) / radiusVox));
  }
  const total = sum(heights);
  if (total <= MIN_WEIGHT) return null;
  return { first, weights: Float64Array.from(heights, (height) => height / total) };
}

/**
 * Return the weights of linear interpolation; beyond the ends, the edge is repeated.
 * @param {number} position In source voxels.
 * @param {number} length The number of source voxels.
 */
function linearWeights(position, length) {
  const first = clamp(Math.floor(position + SNAP_VOX), 0, length - 2);
  let fraction = clamp(position - first, 0, 1);
  if (Math.abs(fraction - Math.round(fraction)) < SNAP_VOX) fraction = Math.round(fraction);
  return { first, weights: Float64Array.of(1 - fraction, fraction) };
}

/**
 * Add `weight` times `values` to `target`, in place.
 * @param {Float32Array} target
 * @param {number} weight
 * @param {Float32Array} values
 */
function addScaled(target, weight, values) {
  for (let i = 0; i < target.length; i++) target[i] += weight * values[i];
}

/**
 * Return a function that resamples an axial slice. Each result overwrites the one before.
 * @param {Grid} source
 * @param {Kernel[]} rowKernels
 * @param {Kernel[]} columnKernels
 * @returns {(slice: VoxelArray) => Float32Array}
 */
function sliceResampler({ shape: [, height, width] }, rowKernels, columnKernels) {
  const newWidth = columnKernels.length;
  const firstRow = Math.min(...rowKernels.map(({ first }) => first));
  const stopRow = Math.max(...rowKernels.map(({ first, weights }) => first + weights.length));
  // The inner loop is fast only if it always sees the same type of array.
  const input = new Float32Array(height * width);
  const alongX = new Float32Array(height * newWidth);
  const output = new Float32Array(rowKernels.length * newWidth);

  return (slice) => {
    input.set(slice.subarray(firstRow * width, stopRow * width), firstRow * width);
    // First along x, only in the rows that a row kernel uses.
    for (let x = 0; x < newWidth; x++) {
      const { first, weights } = columnKernels[x];
      for (let y = firstRow; y < stopRow; y++) {
        const offset = y * width + first;
        let value = 0;
        for (let i = 0; i < weights.length; i++) value += weights[i] * input[offset + i];
        alongX[y * newWidth + x] = value;
      }
    }
    // Then along y: each output row is a weighted sum of rows of `alongX`.
    output.fill(0);
    for (const [y, { first, weights }] of rowKernels.entries()) {
      const outputRow = output.subarray(y * newWidth, (y + 1) * newWidth);
      for (let i = 0; i < weights.length; i++) {
        addScaled(outputRow, weights[i], alongX.subarray((first + i) * newWidth));
      }
    }
    return output;
  };
}

/**
 * Resample a volume with separable kernels along z, y and x: each target voxel is a weighted sum of
 * source voxels. The source is read one slice at a time, to save memory.
 * @param {Grid} source
 * @param {Kernel[][]} kernels
 * @param {(z: number) => VoxelArray | null} readSlice Returns null for a slice of ones.
 */
function applyKernels(source, [sliceKernels, rowKernels, columnKernels], readSlice) {
  const shape = [sliceKernels.length, rowKernels.length, columnKernels.length];
  const result = new Float32Array(product(shape));
  const ones = new Float32Array(shape[1] * shape[2]).fill(1);
  const resampleSlice = sliceResampler(source, rowKernels, columnKernels);

  for (let z = 0; z < source.shape[0]; z++) {
    // This source slice's weight in each target slice; 0 where the kernel doesn't reach it.
    const sliceWeights = sliceKernels.map(({ first, weights }) => weights[z - first] ?? 0);
    if (sliceWeights.every((weight) => weight === 0)) continue;
    const slice = readSlice(z);
    const resampled = slice ? resampleSlice(slice) : ones;
    for (const [targetZ, weight] of sliceWeights.entries()) {
      if (weight > 0) addScaled(axialSlice(result, shape, targetZ), weight, resampled);
    }
  }
  return result;
}

/**
 * Return a volume's values on a parallel grid, without rounding.
 * @param {Volume<VoxelArray>} volume
 * @param {Grid} target
 */
export function interpolate(volume, target) {
  const kernels = kernelsBetween(volume, target);
  return applyKernels(volume, kernels, (z) => axialSlice(volume.data, volume.shape, z));
}

/**
 * Return a mask of a slice's pixels that aren't padding; null if none of them is padding.
 * @param {Int16Array} slice
 */
function measuredPixels(slice) {
  const isMeasured = new Uint8Array(slice.length);
  for (let i = 0; i < slice.length; i++) {
    if (slice[i] >= PADDING_BELOW_HU) isMeasured[i] = 1;
  }
  return isMeasured.includes(0) ? isMeasured : null;
}

/**
 * Return a slice with 0 in place of its padding.
 * @param {Int16Array} slice
 * @param {Uint8Array | null} isMeasured From `measuredPixels`.
 */
function zeroPadding(slice, isMeasured) {
  if (!isMeasured) return slice;
  const zeroed = slice.slice();
  for (let i = 0; i < zeroed.length; i++) zeroed[i] *= isMeasured[i];
  return zeroed;
}

/**
 * Return the part of a scan that the kernels of a grid reach; for a large grid, the whole scan.
 * @param {Volume} scan
 * @param {Grid} target
 */
function relevantPart(scan, target) {
  if (product(target.shape) >= SMALL_GRID_VOXELS) return scan;
  // A kernel reaches at most one target voxel or one source voxel far; the rest is to spare.
  const marginVox = AXES.map((axis) => 2 + target.spacingMm[axis] / scan.spacingMm[axis]);
  return cropVolume(scan, overlappingBox(scan, target, marginVox));
}

/**
 * An image with a mask of the voxels that the scan covers. The others repeat the nearest of these.
 * @typedef {Volume & {coverage: Uint8Array}} ResampledImage
 */

/**
 * Return a scan on a parallel grid. Its padding doesn't bleed into what was measured.
 * @param {Volume} scan
 * @param {Grid} target
 * @returns {ResampledImage}
 */
export function resampleImage(scan, target) {
  const source = relevantPart(scan, target);
  const kernels = kernelsBetween(source, target);
  const slices = range(source.shape[0]).map((z) => axialSlice(source.data, source.shape, z));
  // For each slice, the mask of its measured pixels, or null if all of them are measured.
  const measured = slices.map(measuredPixels);

  // Normalized convolution: the sum over the measured voxels, divided by the sum of their weights.
  const sums = applyKernels(source, kernels, (z) => zeroPadding(slices[z], measured[z]));
  const hasPadding = measured.some((mask) => mask !== null);
  const weightSums = hasPadding ? applyKernels(source, kernels, (z) => measured[z]) : null;

  const data = new Int16Array(sums.length);
  const coverage = new Uint8Array(sums.length);
  const [sliceKernels, rowKernels, columnKernels] = kernels;
  let offset = 0;
  for (const slice of sliceKernels) {
    const nearestMask = measured[slice.nearest];
    for (const row of rowKernels) {
      for (const column of columnKernels) {
        const weightSum = weightSums ? weightSums[offset] : 1;
        const isInside = slice.isInside && row.isInside && column.isInside;
        const nearestPixel = row.nearest * source.shape[2] + column.nearest;
        const isMeasured = !nearestMask || nearestMask[nearestPixel] === 1;
        if (isInside && isMeasured && weightSum > MIN_WEIGHT) {
          // Rounded to whole HU, with halves going up.
          data[offset] = Math.floor(sums[offset] / weightSum + 0.5 + ROUNDING_TOLERANCE_HU);
          coverage[offset] = 1;
        }
        offset++;
      }
    }
  }
  const image = { ...target, data, coverage };
  if (coverage.includes(0)) fillUncovered(image);
  return image;
}

/**
 * Give each voxel that the scan doesn't cover the value of the nearest that it does, in place.
 * @param {ResampledImage} image
 */
function fillUncovered({ data, coverage, shape, spacingMm }) {
  const { nearest } = distanceTransform(coverage, shape, spacingMm);
  for (let offset = 0; offset < data.length; offset++) {
    if (nearest[offset] >= 0) data[offset] = data[nearest[offset]];
  }
}

/**
 * Return a mask on a parallel grid, with the same volume; null if it is empty there.
 * @param {Volume<Uint8Array>} mask
 * @param {Grid} target
 * @returns {BoxMask | null}
 */
export function resampleMask(mask, target) {
  // Interpolation repeats the edge, so the mask needs an empty border as wide as the kernel.
  const border = AXES.map((axis) => Math.ceil(target.spacingMm[axis] / mask.spacingMm[axis]) + 2);
  const padded = cropVolume(mask, {
    start: border.map((width) => -width),
    shape: AXES.map((axis) => mask.shape[axis] + 2 * border[axis]),
  });
  const box = overlappingBox(target, padded);
  const fractions = interpolate(padded, subgrid(target, box));
  const levels = fractions.map((fraction) => Math.round(MASK_LEVELS * fraction));

  // Instead of a fixed threshold, keep as many of the best-covered voxels as preserve the volume.
  const volumeMm3 = sum(mask.data) * product(mask.spacingMm);
  const numVoxels = Math.max(1, Math.round(volumeMm3 / product(target.spacingMm)));
  const kept = new Set(rankVoxels(levels, box.shape).slice(0, numVoxels));
  return trimMask({ ...box, data: maskWhere(levels, (_, offset) => kept.has(offset)) });
}

/**
 * Return the offsets of the nonzero voxels, the highest level first. Of voxels with the same level,
 * the one nearest to the centroid comes first.
 * @param {Float32Array} levels
 * @param {number[]} shape
 */
function rankVoxels(levels, shape) {
  const offsets = [];
  const moments = [0, 0, 0];
  for (let offset = 0; offset < levels.length; offset++) {
    if (levels[offset] === 0) continue;
    offsets.push(offset);
    const index = unravelIndex(offset, shape);
    for (const axis of AXES) moments[axis] += index[axis] * levels[offset];
  }
  const total = sum(levels);
  const centroid = moments.map((moment) => moment / total);

  const distances = new Float32Array(levels.length);
  for (const offset of offsets) {
    distances[offset] = squaredDistance(unravelIndex(offset, shape), centroid);
  }
  return offsets.sort((a, b) => levels[b] - levels[a] || distances[a] - distances[b] || a - b);
}
