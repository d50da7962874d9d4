// Find and segment the masses in the lungs, as quorum.screening.candidates.masses does.
/** @import { MassModel } from "./constants.js" */
/** @import { LungCrop } from "./lungs.js" */
/** @import { Networks } from "./networks.js" */
/** @import { Nodule } from "./segmentation.js" */
/** @import { Candidate } from "./types.js" */
import { segmentAorta } from "./aorta.js";
import { crop, maskWhere, padToMultiple } from "./arrays.js";
import {
  AORTIC_RIM_MM,
  MASS_THRESHOLD,
  MIN_MASS_DIAMETER_MM,
  MIN_MASS_FRACTION_IN_LUNGS,
  MOSTLY_AORTA,
} from "./constants.js";
import { bridgeGaps } from "./lung_mask.js";
import { dilate, erode, labelComponents } from "./morphology.js";
import { product, range, sum } from "./numbers.js";
import { measureComponent } from "./segmentation.js";

/**
 * A candidate at the centre of a mass, with the mask of the network that found it.
 * @typedef {Candidate & {coarse: Nodule}} Mass
 */

/**
 * Return the masses in the lungs, the largest first.
 * @param {LungCrop} lungs With the model's spacing.
 * @param {MassModel} model
 * @param {Networks} networks
 * @param {number} sliceSpacingMm That of the scan.
 * @returns {Promise<Mass[]>}
 */
export async function findMasses(lungs, model, networks, sliceSpacingMm) {
  const { image, coverage } = lungs;
  const { data, shape } = padToMultiple(image.data, image.shape, model.shapeDivisors);
  const padded = await networks.run({ network: "masses", data: new Float32Array(data), shape });
  const probability = crop(padded, shape, { start: [0, 0, 0], shape: image.shape });
  const isMass = maskWhere(probability, (value, i) => value > MASS_THRESHOLD && coverage[i] > 0);

  const components = massComponents(isMass, lungs);
  if (components.length === 0) return [];

  return massComponents(outsideAorta(components, lungs), lungs).flatMap((mask) => {
    // The network learned masses up to their edges, so its mask is a tight one.
    const coarse = measureComponent({ image, probability, mask, sliceSpacingMm }, MASS_THRESHOLD);
    if (!coarse) return [];
    const { center_lps_mm, mask_probability } = coarse.columns;
    return { centerLpsMm: center_lps_mm, probability: mask_probability, coarse };
  });
}

/**
 * Return the mask of all components without the aorta. A tumour next to it stays.
 * @param {Uint8Array[]} components
 * @param {LungCrop} lungs
 */
function outsideAorta(components, { image }) {
  const aorta = segmentAorta(image);
  const rimVox = Math.ceil(AORTIC_RIM_MM / image.spacingMm[0]);
  const rests = components.map((mask) => {
    const rest = maskWhere(mask, (value, i) => value > 0 && aorta[i] === 0);
    const isMostlyAorta = 1 - sum(rest) / sum(mask) > MOSTLY_AORTA;
    return isMostlyAorta ? dilate(erode(rest, image.shape, rimVox), image.shape, rimVox) : rest;
  });
  return maskWhere(aorta, (_, i) => rests.some((rest) => rest[i] > 0));
}

/**
 * Return a mask of each component that is large enough and is in the lungs, the largest first.
 * @param {Uint8Array} isMass On the grid of the lungs' image, as are the results.
 * @param {LungCrop} lungs
 */
function massComponents(isMass, { image, mask }) {
  const { labels, sizes } = labelComponents(isMass, image.shape);
  const isInLungs = bridgeGaps(mask, image.shape);
  const numInLungs = new Int32Array(sizes.length);
  for (const [offset, label] of labels.entries()) numInLungs[label] += isInLungs[offset];

  const smallestSphereMm3 = (Math.PI / 6) * MIN_MASS_DIAMETER_MM ** 3;
  const minSize = smallestSphereMm3 / product(image.spacingMm);
  return range(sizes.length)
    .filter((label) => label > 0 && sizes[label] >= minSize)
    .filter((label) => numInLungs[label] / sizes[label] >= MIN_MASS_FRACTION_IN_LUNGS)
    .sort((a, b) => sizes[b] - sizes[a])
    .map((label) => maskWhere(labels, (value) => value === label));
}
