// Keep one acquisition among parallel slices, as quorum.images.dicom.acquisitions does.
/** @import { SliceHeader } from "./dicom_slices.js" */
/** @import { Assets } from "./types.js" */
import {
  ACQUISITION_ELEMENTS,
  MAX_REPEAT_STEPS,
  MAX_STEP_CHANGE,
  MAX_STRAY_SHARE,
  MAX_STRAY_SLICES,
  MIN_REPEATED_SHARE,
  SAME_POSITION_MM,
} from "./constants.js";
import { pixelDigests } from "./dicom_pixels.js";
import { isAverage, isCt } from "./image_kinds.js";
import { differences, groupBy, sortedByKeys } from "./numbers.js";

/**
 * @typedef {object} Slice
 * @property {SliceHeader} header
 * @property {number} mm Its position along the normal.
 * @property {string} digest Of its values; "" if no other slice has its position.
 */

/**
 * Return the largest acquisition's slices, ascending, and how many others are copies of them.
 * @param {SliceHeader[]} stack Of one layout.
 * @param {(header: SliceHeader) => number} positionOf
 * @param {Assets} assets
 * @throws If there are several acquisitions that nothing tells apart.
 */
export async function oneAcquisition(stack, positionOf, assets) {
  const all = inStorageOrder(
    stack.map((header) => ({ header, mm: positionOf(header), digest: "" })),
  );
  const doubled = byPosition(all).flatMap((group) => (group.length > 1 ? group : []));
  const digests = await pixelDigests(
    doubled.map(({ header }) => header),
    assets,
  );
  for (const [i, slice] of doubled.entries()) slice.digest = digests[i];

  let slices = distinct(all, (slice) => [contentOf(slice), numberOf(slice)].join());
  for (const index of ACQUISITION_ELEMENTS.keys()) {
    slices = withoutRepeats(groupBy(slices, ({ header }) => header.acquisition[index]));
  }
  slices = dividedIfRepeated(groupBy(slices, ({ header }) => header.path.replace(/[^/]*$/, "")));
  slices = dividedIfRepeated(groupBy(slices, ({ header }) => header.transferSyntax));
  slices = onePerPosition(dividedIfRepeated(bySweep(slices)));

  const contents = new Set(slices.map(contentOf));
  const numCopies = all.filter((slice) => contents.has(contentOf(slice))).length - slices.length;
  return { slices: slices.map(({ header }) => header), numCopies };
}

/** @param {Slice} slice */
function numberOf({ header }) {
  return header.instanceNumber;
}

/** @param {Slice} slice */
function contentOf({ header, digest }) {
  return [header.positionLpsMm, header.acquisition, digest].join();
}

/** @param {Slice} slice */
function storageKeys({ header }) {
  return [header.instanceNumber, ...header.acquisition, header.path];
}

/** @param {Slice[]} slices */
function inStorageOrder(slices) {
  return sortedByKeys(slices, storageKeys);
}

/**
 * Return the first slice of each key.
 * @param {Slice[]} slices
 * @param {(slice: Slice) => unknown} keyOf
 */
function distinct(slices, keyOf) {
  return groupBy(slices, keyOf).map(([first]) => first);
}

/**
 * Return the slices at each position, ascending.
 * @param {Slice[]} slices
 */
function byPosition(slices) {
  /** @type {Slice[][]} */
  const groups = [];
  let previousMm = -Infinity;
  for (const slice of slices.toSorted((a, b) => a.mm - b.mm)) {
    if (slice.mm - previousMm >= SAME_POSITION_MM) groups.push([]);
    groups[groups.length - 1].push(slice);
    previousMm = slice.mm;
  }
  return groups.map(inStorageOrder);
}

/**
 * Return the best group, and what the others add beyond it; all if the groups aren't acquisitions.
 * @param {Slice[][]} groups
 */
function withoutRepeats(groups) {
  const [best, ...others] = sortedByKeys(groups, (group) => [
    isAverage(group[0].header),
    -distinct(group, ({ header }) => header.positionLpsMm.join()).length,
    ...storageKeys(inStorageOrder(group)[0]),
  ]);
  const kept = [...best];
  let hasRepetition = false;
  for (const group of others) {
    const added = addedSlices(group, kept);
    if ((group.length - added.length) / group.length >= MIN_REPEATED_SHARE) hasRepetition = true;
    else kept.push(...added);
  }
  const everything = groups.flat();
  const isAmbiguous = hasRepetition && kept.length > best.length;
  const maxStrays = Math.min(MAX_STRAY_SLICES, MAX_STRAY_SHARE * kept.length);
  return isAmbiguous || everything.length - kept.length <= maxStrays ? everything : kept;
}

/**
 * Return those slices of a group that show what the kept ones don't.
 * @param {Slice[]} group
 * @param {Slice[]} kept
 */
function addedSlices(group, kept) {
  const keptMm = kept.map(({ mm }) => mm).sort((a, b) => a - b);
  const stepsMm = differences(keptMm).filter((mm) => mm >= SAME_POSITION_MM);
  const nearMm = isCt(kept[0].header) ? MAX_REPEAT_STEPS * Math.min(...stepsMm) : 0;
  return group.filter(({ mm }) => {
    const distanceMm = Math.min(...keptMm.map((otherMm) => Math.abs(otherMm - mm)));
    const isBetween = keptMm[0] < mm && mm < keptMm[keptMm.length - 1];
    return distanceMm >= SAME_POSITION_MM && !(isBetween && distanceMm < nearMm);
  });
}

/**
 * Return the slices without repeats, by a division that may mean nothing.
 * @param {Slice[][]} groups
 */
function dividedIfRepeated(groups) {
  const slices = groups.flat();
  const numRepetitions = Math.max(...byPosition(slices).map((group) => group.length));
  if (numRepetitions === 1 && !areStaggered(slices)) return slices;
  const kept = withoutRepeats(groups);
  return kept.length >= Math.floor(slices.length / Math.max(2, numRepetitions)) ? kept : slices;
}

/** @param {Slice[]} slices */
function haveDistinctNumbers(slices) {
  return distinct(slices, numberOf).length === slices.length;
}

/**
 * Return the runs of InstanceNumbers in which the table moves in one direction.
 * @param {Slice[]} slices
 */
function bySweep(slices) {
  if (!haveDistinctNumbers(slices)) return [slices];
  const ordered = inStorageOrder(slices);
  const sweeps = [[ordered[0]]];
  let lastStepMm = 0;
  for (const [i, stepMm] of differences(ordered.map(({ mm }) => mm)).entries()) {
    const turns = Math.abs(stepMm) < SAME_POSITION_MM || stepMm * lastStepMm < 0;
    if (turns) sweeps.push([]);
    sweeps[sweeps.length - 1].push(ordered[i + 1]);
    lastStepMm = turns ? 0 : stepMm;
  }
  return sweeps;
}

/**
 * Return whether slices seem to alternate between scans, by their steps and their numbers.
 * @param {Slice[]} slices
 */
function areStaggered(slices) {
  const ascending = byPosition(slices).map(([first]) => first);
  const numberSteps = differences(ascending.map(numberOf));
  if (numberSteps.every((step) => step > 0) || numberSteps.every((step) => step < 0)) return false;
  const stepsMm = differences(ascending.map(({ mm }) => mm));
  const changes = differences(stepsMm).filter(
    (mm, i) => Math.abs(mm) > MAX_STEP_CHANGE * Math.max(stepsMm[i], stepsMm[i + 1]),
  );
  return changes.length > stepsMm.length / 2;
}

/**
 * @param {Slice[]} slices
 * @throws If one slice per position would mix acquisitions.
 */
function onePerPosition(slices) {
  const groups = byPosition(slices).map((group) => distinct(group, ({ digest }) => digest));
  if (groups.length === 1) return [groups[0][0]];
  const doubled = groups.filter((group) => group.length > 1);
  const areStrays = doubled.length <= Math.max(1, MAX_STRAY_SHARE * groups.length);
  if (!areStrays || !doubled.every(haveDistinctNumbers) || areStaggered(slices)) {
    throw new Error(
      "it mixes several acquisitions, such as the phases of a breath, and nothing in their " +
        "headers tells them apart",
    );
  }
  return groups.map((_, index) => fittingSlice(groups, index));
}

/**
 * Return the only slice at a position whose number is between its neighbours', or else the first.
 * @param {Slice[][]} groups
 * @param {number} index
 */
function fittingSlice(groups, index) {
  const candidates = groups[index];
  const below = groups.slice(0, index).findLast((group) => group.length === 1);
  const above = groups.slice(index).find((group) => group.length === 1);
  if (!below || !above) return candidates[0];
  const [low, high] = [...below, ...above].map(numberOf).sort((a, b) => a - b);
  const fitting = candidates.filter((slice) => low < numberOf(slice) && numberOf(slice) < high);
  return fitting.length === 1 ? fitting[0] : candidates[0];
}
