// Segment a whole image by sliding-window inference, as `quorum predict` does.
/** @import { WholeImageModel } from "./constants.js" */
/** @import { Networks } from "./networks.js" */
/** @import { BoxMask, ReportProgress, Volume, Zyx } from "./types.js" */
import { AXES, cropWithEdgePadding, maskWhere, split, unravelIndex } from "./arrays.js";
import { LARGE_IMAGE_NUM_CROPS, LARGE_IMAGE_WINDOW_OVERLAP, WINDOW_OVERLAP } from "./constants.js";
import { indexToLps, subgrid } from "./geometry.js";
import { trimMask } from "./masks.js";
import { labelComponents } from "./morphology.js";
import { product, range, sigmoid } from "./numbers.js";
import { interpolate } from "./resampling.js";

// The Gaussian that weights a window's voxels, as in MONAI's `sliding_window_inference`.
const SIGMA_PER_SIDE = 0.125;
/** Enough to keep all workers busy; more would only take memory. */
const WINDOWS_AT_ONCE = 6;

/**
 * Return each structure's mask, or null where it is empty. No two masks overlap.
 * @param {Volume} scan
 * @param {WholeImageModel} model
 * @param {Networks} networks
 * @param {ReportProgress} reportProgress
 * @returns {Promise<(BoxMask | null)[]>}
 */
export async function segmentWholeImage(scan, model, networks, reportProgress) {
  const image = padToCrop(resampleToSpacing(scan, model), model.cropVox);
  const outputs = await predictProbabilities(image, model.cropVox, networks, reportProgress);

  // A structure can have several outputs, one per reader.
  const outputsPerStructure = outputs.length / model.structures.length;
  const probabilities = model.structures.map((_, structure) => {
    const first = structure * outputsPerStructure;
    return meanOf(outputs.slice(first, first + outputsPerStructure));
  });
  /** @param {Float32Array} data */
  const toScan = (data) => interpolate({ ...image, data }, scan);

  // After a softmax, a structure must beat the background and all structures before it.
  const toBeat = model.thresholds ? null : toScan(backgroundOf(probabilities));
  const labelMap = new Uint8Array(scan.data.length);
  for (const [structure, data] of probabilities.entries()) {
    const probability = toScan(data);
    const threshold = model.thresholds?.[structure] ?? 0;
    for (let offset = 0; offset < labelMap.length; offset++) {
      if (probability[offset] < threshold) continue;
      if (toBeat && probability[offset] <= toBeat[offset]) continue;
      if (toBeat) toBeat[offset] = probability[offset];
      labelMap[offset] = structure + 1;
    }
  }
  return model.structures.map((name, structure) => {
    const mask = maskWhere(labelMap, (label) => label === structure + 1);
    const data = model.largestComponent.includes(name) ? largestComponent(mask, scan.shape) : mask;
    return trimMask({ start: [0, 0, 0], shape: scan.shape, data });
  });
}

/**
 * Return the largest connected component of a mask; an empty mask stays empty.
 * @param {Uint8Array} mask
 * @param {Zyx} shape
 */
function largestComponent(mask, shape) {
  const { labels, sizes } = labelComponents(mask, shape, "corners");
  const largest = sizes.reduce((best, size, label) => (size > sizes[best] ? label : best), 0);
  return maskWhere(mask, (isInside, offset) => isInside > 0 && labels[offset] === largest);
}

/**
 * Return a scan at the network's spacing. The outer corner of its first voxel stays in place.
 * @param {Volume} scan
 * @param {WholeImageModel} model
 * @returns {Volume<Int16Array | Float32Array>}
 */
function resampleToSpacing(scan, { spacingMm, spacingTolerance }) {
  const zooms = AXES.map((axis) => {
    const zoom = scan.spacingMm[axis] / spacingMm[axis];
    return Math.abs(zoom - 1) <= spacingTolerance ? 1 : zoom;
  });
  if (zooms.every((zoom) => zoom === 1)) return scan;
  // The first new voxel's centre, as the scan's index: half a new voxel from the corner at -0.5.
  const firstCenter = AXES.map((axis) => (spacingMm[axis] / scan.spacingMm[axis] - 1) / 2);
  const grid = {
    shape: AXES.map((axis) => Math.max(1, Math.round(scan.shape[axis] * zooms[axis]))),
    spacingMm,
    originLpsMm: indexToLps(scan, firstCenter),
    axes: scan.axes,
  };
  return { ...grid, data: interpolate(scan, grid).map(Math.round) };
}

/**
 * Return an image that is at least as large as a crop, with its edges repeated on both sides.
 * @param {Volume<Int16Array | Float32Array>} image
 * @param {Zyx} cropVox
 * @returns {Volume<Int16Array | Float32Array>}
 */
function padToCrop(image, cropVox) {
  const shape = AXES.map((axis) => Math.max(image.shape[axis], cropVox[axis]));
  const start = AXES.map((axis) => Math.floor((image.shape[axis] - shape[axis]) / 2));
  const box = { start, shape };
  return { ...subgrid(image, box), data: cropWithEdgePadding(image.data, image.shape, box) };
}

/**
 * Return the first voxel of each window. Along each axis, they are spread evenly.
 * @param {Zyx} shape
 * @param {Zyx} cropVox
 * @returns {Zyx[]}
 */
function windowStarts(shape, cropVox) {
  const isLarge = product(shape) > LARGE_IMAGE_NUM_CROPS * product(cropVox);
  const overlap = isLarge ? LARGE_IMAGE_WINDOW_OVERLAP : WINDOW_OVERLAP;
  const [alongZ, alongY, alongX] = AXES.map((axis) => {
    const step = Math.max(1, Math.floor(cropVox[axis] * (1 - overlap)));
    const lastStart = shape[axis] - cropVox[axis];
    const numSteps = Math.ceil(lastStart / step);
    return range(numSteps + 1).map((i) =>
      Math.floor((i * lastStart) / Math.max(numSteps, 1) + 0.5),
    );
  });
  return alongZ.flatMap((z) => alongY.flatMap((y) => alongX.map((x) => [z, y, x])));
}

/**
 * Return the weight of each voxel of a window, which falls towards the edges.
 * @param {Zyx} cropVox
 */
function gaussianWeights(cropVox) {
  const [alongZ, alongY, alongX] = cropVox.map((side) =>
    range(side).map((i) => {
      const sigmas = (i - (side - 1) / 2) / (SIGMA_PER_SIDE * side);
      return Math.exp(-(sigmas ** 2) / 2);
    }),
  );
  return new Float64Array(product(cropVox)).map((_, offset) => {
    const [z, y, x] = unravelIndex(offset, cropVox);
    return alongZ[z] * alongY[y] * alongX[x];
  });
}

/**
 * Return each output's probability in a whole image: the weighted mean over all windows.
 * @param {Volume<Int16Array | Float32Array>} image
 * @param {Zyx} cropVox
 * @param {Networks} networks
 * @param {ReportProgress} reportProgress
 * @returns {Promise<Float32Array[]>}
 */
async function predictProbabilities(image, cropVox, networks, reportProgress) {
  const [, height, width] = image.shape;
  const weights = gaussianWeights(cropVox);
  const ones = new Float32Array(weights.length).fill(1);
  const weightSums = new Float32Array(image.data.length);
  /** @type {Float32Array[]} */
  const outputSums = [];

  /**
   * Add a window's values, times their Gaussian weights, to the sums at the window's place.
   * @param {Float32Array} sums Of the whole image.
   * @param {Float32Array} values Of the window.
   * @param {Zyx} start
   */
  function addWeighted(sums, values, start) {
    let offset = 0;
    for (let z = 0; z < cropVox[0]; z++) {
      for (let y = 0; y < cropVox[1]; y++) {
        const row = ((start[0] + z) * height + start[1] + y) * width + start[2];
        for (let x = 0; x < cropVox[2]; x++) {
          sums[row + x] += weights[offset] * values[offset];
          offset++;
        }
      }
    }
  }

  /**
   * Run the network on one window, and add its result to `outputSums` and `weightSums`.
   * @param {Zyx} start
   */
  async function addWindow(start) {
    const values = cropWithEdgePadding(image.data, image.shape, { start, shape: cropVox });
    const data = new Float32Array(values);
    const output = await networks.run({ network: "wholeImage", data, shape: cropVox });
    addWeighted(weightSums, ones, start);
    for (const [channel, logits] of split(output, weights.length).entries()) {
      outputSums[channel] ??= new Float32Array(weightSums.length);
      addWeighted(outputSums[channel], logits.map(sigmoid), start);
    }
  }

  const starts = windowStarts(image.shape, cropVox);
  for (let numDone = 0; numDone < starts.length; numDone += WINDOWS_AT_ONCE) {
    reportProgress(`Segmenting: ${Math.round((100 * numDone) / starts.length)} %.`);
    await Promise.all(starts.slice(numDone, numDone + WINDOWS_AT_ONCE).map(addWindow));
  }
  for (const sums of outputSums) {
    for (let offset = 0; offset < sums.length; offset++) sums[offset] /= weightSums[offset];
  }
  return outputSums;
}

/** @param {Float32Array[]} maps */
function sumOf(maps) {
  return maps[0].map((_, offset) => maps.reduce((total, map) => total + map[offset], 0));
}

/** @param {Float32Array[]} maps */
function meanOf(maps) {
  return sumOf(maps).map((total) => total / maps.length);
}

/** @param {Float32Array[]} probabilities Of all structures. */
function backgroundOf(probabilities) {
  return sumOf(probabilities).map((total) => 1 - total);
}
