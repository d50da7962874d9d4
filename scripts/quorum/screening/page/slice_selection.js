// Select the slices to measure among the images of a series, as
// quorum.images.dicom.slice_selection does.
/** @import { SliceHeader } from "./dicom_slices.js" */
/** @import { Assets } from "./types.js" */
import { oneAcquisition } from "./acquisitions.js";
import { LAYOUT_TOLERANCE, MAX_OFF_AXIS_DEG, MIN_SLAB_MM } from "./constants.js";
import { hasWords, isAverage, whyNoSlice } from "./image_kinds.js";
import {
  cross,
  differences,
  dot,
  groupBy,
  median,
  mode,
  normalized,
  roundTo,
  scaled,
  sortedByKeys,
} from "./numbers.js";

/**
 * The slices of a series that make one volume.
 * @typedef {object} SliceSelection
 * @property {SliceHeader[]} slices At least two, one per position, ascending along their normal.
 * @property {string[]} repairs What was left out, a phrase each.
 * @property {number} spacingMm The median distance between the slices.
 * @property {number} thicknessMm The most frequent SliceThickness; 0 if there is none.
 * @property {boolean} isAxial
 * @property {boolean} isDerived Whether they were computed from other images.
 */

/**
 * Return the largest stack of slices among the images of one series; axial if possible.
 * @param {SliceHeader[]} images
 * @param {boolean} isHu Whether a CT is wanted; otherwise MR or PET.
 * @param {Assets} assets
 * @returns {Promise<SliceSelection>}
 * @throws If the series can't be measured. The message says why.
 */
export async function selectSlices(images, isHu, assets) {
  const isRescaled = isHu && mode(images.map(hasRescale));
  const issues = images.map((image) => {
    const lacksRescale = isRescaled && !hasRescale(image);
    return whyNoSlice(image, isHu) ?? (lacksRescale ? "it has no rescale, unlike the others" : "");
  });
  const fitting = images.filter((_, i) => !issues[i]);
  if (fitting.length === 0) throw new Error(mode(issues));

  const [stack] = sortedByKeys(groupByLayout(fitting), (group) => {
    const isAxialStack = isAxial(group[0]) && group.length > 1;
    return [!isAxialStack, -group.length];
  });
  const { slices, numCopies } = await oneAcquisition(stack, positionsAlong(stack), assets);
  if (stack.length === 1) throw new Error("it is a single slice");
  if (slices.length === 1) {
    throw new Error(`all of its ${stack.length} slices have the same position`);
  }

  const misfits = Array(fitting.length - stack.length).fill(
    "it has another size, spacing or orientation",
  );
  const skipped = groupBy([...issues.filter(Boolean), ...misfits].sort(), String);
  const repairs = skipped.map((alike) => `${alike.length} images skipped (${alike[0]})`);
  const numDifferent = stack.length - slices.length - numCopies;
  if (numCopies) repairs.push(`${numCopies} duplicate slices dropped`);
  if (numDifferent) {
    repairs.push(
      `${numDifferent} slices dropped that are of another acquisition, such as another phase or scan`,
    );
  }
  if (isAverage(slices[0])) {
    repairs.push("it is an average over time, in which moving lesions look too large");
  }
  const selection = { slices, repairs, ...describeSlices(slices) };
  if (isSlidingSlab(selection)) throw new Error("it is a projection: its thick slabs overlap");
  return selection;
}

/** @param {SliceHeader} image */
function hasRescale({ slope, intercept }) {
  return Number.isFinite(slope + intercept) && slope !== 0;
}

/**
 * Return groups of slices that have the same size, pixel spacing and orientation.
 * @param {SliceHeader[]} slices
 */
function groupByLayout(slices) {
  /** @type {SliceHeader[][]} */
  const groups = [];
  for (const header of slices) {
    const group = groups.find(([first]) => haveSameLayout(header, first));
    if (group) group.push(header);
    else groups.push([header]);
  }
  return groups;
}

/**
 * @param {SliceHeader} first
 * @param {SliceHeader} second
 */
function haveSameLayout(first, second) {
  /** @param {SliceHeader} header */
  const layoutOf = (header) => [...header.shape, ...header.orientation, ...header.pixelSpacingMm];
  const other = layoutOf(second);
  return Math.hypot(...layoutOf(first).map((value, i) => value - other[i])) <= LAYOUT_TOLERANCE;
}

/**
 * Return the unit vector across a slice that points towards the head.
 * @param {SliceHeader} header
 */
function normalOf({ orientation }) {
  const normal = normalized(cross(orientation.slice(0, 3), orientation.slice(3)));
  return normal[2] >= 0 ? normal : scaled(normal, -1);
}

/** @param {SliceHeader} header */
function isAxial(header) {
  return normalOf(header)[2] >= Math.cos((MAX_OFF_AXIS_DEG * Math.PI) / 180);
}

/**
 * Return the function that gives the position [mm] of a stack's slices along their normal.
 * @param {SliceHeader[]} stack
 * @returns {(header: SliceHeader) => number}
 */
function positionsAlong(stack) {
  const normal = normalOf(stack[0]);
  return (header) => dot(header.positionLpsMm, normal);
}

/**
 * Return the properties of a `SliceSelection` that follow from its slices.
 * @param {SliceHeader[]} slices
 */
function describeSlices(slices) {
  const thicknessesMm = slices.map((header) => header.thicknessMm).filter((mm) => mm > 0);
  return {
    spacingMm: median(differences(slices.map(positionsAlong(slices)))),
    thicknessMm: thicknessesMm.length > 0 ? mode(thicknessesMm) : 0,
    isAxial: isAxial(slices[0]),
    isDerived: hasWords(slices[0].imageType, " DERIVED "),
  };
}

/**
 * Return whether the slices are thick, derived slabs that overlap by half or more, as in a MIP.
 * @param {SliceSelection} selection
 */
function isSlidingSlab({ isDerived, thicknessMm, spacingMm }) {
  const overlapsByHalf = thicknessMm >= 2 * roundTo(spacingMm, 2);
  return isDerived && thicknessMm >= MIN_SLAB_MM && overlapsByHalf;
}
