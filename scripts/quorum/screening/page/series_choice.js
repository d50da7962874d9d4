// Choose the series of a study in which to measure nodules, as quorum.screening.series.choice does.
/** @import { SliceSelection } from "./slice_selection.js" */
/** @import { UsableSeries } from "./survey.js" */
/** @import { Assets } from "./types.js" */
import { airInBody } from "./anatomy.js";
import {
  FINEST_USEFUL_MM,
  MAX_THIN_MM,
  MIN_ROUGH_LUNG_ML,
  MIN_SERIES_LUNG_SHARE,
  NUM_SAMPLED_SLICES,
  SAMPLE_STEP_VOX,
  SERIES_WORDS,
} from "./constants.js";
import { readWholeSlices } from "./dicom_pixels.js";
import { hasWords, isAverage } from "./image_kinds.js";
import { range, roundTo, sortedByKeys, sum } from "./numbers.js";

const MM3_PER_ML = 1000;

/**
 * Return a study's series, the best first, each with the reason why it is chosen or not.
 * @param {UsableSeries[]} allSeries
 * @returns {UsableSeries[]}
 */
export function rankSeries(allSeries) {
  if (allSeries.length === 1) {
    return [{ ...allSeries[0], reason: "it is the only CT series that can be measured" }];
  }
  const mostLungMl = Math.max(...allSeries.map(({ lungMl }) => lungMl));
  const [best, ...others] = sortedByKeys(allSeries, (series) => [
    ...drawbacksOf(series, mostLungMl).map(({ amount }) => amount),
    series.info.seriesUid,
  ]);
  const ofBest = drawbacksOf(best, mostLungMl);
  const skipped = others.map((series) => {
    const deciding = drawbacksOf(series, mostLungMl).find(
      ({ amount }, i) => amount !== ofBest[i].amount,
    );
    return { ...series, reason: deciding?.reason ?? "it is no better than the chosen one" };
  });
  const reason = `it is the best for measuring nodules (${meritsOf(best)})`;
  return [{ ...best, reason }, ...skipped];
}

/**
 * Return whether a series shows much less of the lungs than the one that shows most.
 * @param {number} lungMl
 * @param {number} mostLungMl
 */
export function lacksLungs(lungMl, mostLungMl) {
  return mostLungMl >= MIN_ROUGH_LUNG_ML && lungMl < MIN_SERIES_LUNG_SHARE * mostLungMl;
}

/**
 * Return roughly how much lung a series shows, from a few of its slices.
 * @param {SliceSelection} selection
 * @param {Assets} assets
 */
export async function estimateLungMl({ slices, spacingMm }, assets) {
  // The middle slice of each of several equal parts of the series.
  const sampledSlices = range(NUM_SAMPLED_SLICES).map(
    (part) => slices[Math.floor(((part + 0.5) * slices.length) / NUM_SAMPLED_SLICES)],
  );
  const [numRows, numColumns] = slices[0].shape;
  const [rowMm, columnMm] = slices[0].pixelSpacingMm;
  // `airInBody` treats each image column independently, so a sample of the columns is enough.
  const allColumns = await readWholeSlices(sampledSlices, assets);
  const hu = allColumns.filter((_, offset) => (offset % numColumns) % SAMPLE_STEP_VOX === 0);
  const shape = [NUM_SAMPLED_SLICES, numRows, Math.ceil(numColumns / SAMPLE_STEP_VOX)];
  const lungPxPerSlice = (sum(airInBody(hu, shape, rowMm)) * SAMPLE_STEP_VOX) / NUM_SAMPLED_SLICES;
  return (lungPxPerSlice * slices.length * rowMm * columnMm * spacingMm) / MM3_PER_ML;
}

/**
 * Return the criteria by which series are ranked, the most important first.
 *
 * Each has an `amount` (a flag or a number; lower is better), and the `reason` that the user is
 * given if the series loses on this criterion.
 * @param {UsableSeries} series
 * @param {number} mostLungMl
 */
function drawbacksOf({ info, selection, lungMl }, mostLungMl) {
  const resolutionMm = roundTo(info.resolutionMm, 2);
  const phase = info.description.toUpperCase().match(SERIES_WORDS.phase);
  const kernelNames = `${selection.slices[0].kernel} ${info.description}`;
  return [
    { amount: lacksLungs(lungMl, mostLungMl), reason: "it shows less of the lungs" },
    {
      amount: namesOtherPart([info.description, info.bodyPart]),
      reason: "it is of another part of the body",
    },
    { amount: isAverage(selection.slices[0]), reason: "it is an average over time" },
    {
      amount: hasWords(info.description, SERIES_WORDS.expiration),
      reason: "it was taken in expiration",
    },
    { amount: !selection.isAxial, reason: "it isn't axial" },
    { amount: resolutionMm > MAX_THIN_MM, reason: "its slices are thicker" },
    { amount: selection.isDerived, reason: "it is derived from other images" },
    // Above, thin slices only beat thick ones. Here the thinner win, down to `FINEST_USEFUL_MM`.
    { amount: Math.max(resolutionMm, FINEST_USEFUL_MM), reason: "its slices are thicker" },
    {
      amount: !hasWords(kernelNames, SERIES_WORDS.lungKernel),
      reason: "it wasn't reconstructed for the lungs",
    },
    { amount: Number(phase?.[1] ?? 0), reason: "it is another phase" },
    { amount: info.seriesNumber, reason: "it is no better, and comes later" },
  ];
}

/**
 * Return whether some texts name a part of the body other than the chest. The first text that names
 * any part decides.
 * @param {string[]} texts
 */
function namesOtherPart(texts) {
  for (const text of texts) {
    if (hasWords(text, SERIES_WORDS.chest)) return false;
    if (hasWords(text, SERIES_WORDS.otherPart)) return true;
  }
  return false;
}

/**
 * Return the good properties of a series as a phrase, such as "axial, thin slices".
 * @param {UsableSeries} series
 */
function meritsOf({ info, selection, lungMl }) {
  const merits = {
    "shows the lungs": lungMl >= MIN_ROUGH_LUNG_ML,
    axial: selection.isAxial,
    original: !selection.isDerived,
    "thin slices": roundTo(info.resolutionMm, 2) <= MAX_THIN_MM,
  };
  const applying = Object.entries(merits).filter(([, applies]) => applies);
  return applying.map(([merit]) => merit).join(", ") || "no other is better";
}
