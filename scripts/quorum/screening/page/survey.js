// Find the series in some files and choose one, as quorum.screening.series.survey and any_series do.
/** @import { SliceHeader } from "./dicom_slices.js" */
/** @import { SliceSelection } from "./slice_selection.js" */
/** @import { Assets } from "./types.js" */
import { DAMAGED_SLICE, MAX_LISTED_SERIES } from "./constants.js";
import { readSliceHeaders } from "./dicom_slices.js";
import { errorMessage } from "./messages.js";
import { groupBy, product, roundTo, sortedByKeys } from "./numbers.js";
import { estimateLungMl, lacksLungs, rankSeries } from "./series_choice.js";
import { selectSlices } from "./slice_selection.js";

const MS_PER_DAY = 24 * 3600 * 1000;

/** @typedef {SliceHeader & {studyDate: number}} DatedImage */

/**
 * What a series' header says. What it doesn't say is "" or 0.
 * @typedef {object} SeriesInfo
 * @property {string} seriesUid
 * @property {string} studyUid
 * @property {string} patientId
 * @property {number} studyDate Its digits: year, month, day.
 * @property {number} seriesNumber
 * @property {string} description
 * @property {string} bodyPart
 * @property {number} numSlices
 * @property {number} resolutionMm The larger of the slices' thickness and their spacing.
 */

/**
 * @typedef {object} Series
 * @property {SeriesInfo} info
 * @property {number} patient The same for the series of one patient.
 * @property {SliceHeader[]} images
 * @property {SliceSelection} [selection] Its slices, if it can be measured.
 * @property {string} reason Why it is read, or why not.
 * @property {number} lungMl Roughly how much lung it shows; 0 if that wasn't looked at.
 */

/** @typedef {Series & {selection: SliceSelection}} UsableSeries */

/**
 * Return the DICOM series in some files, and the number of damaged files.
 * @param {File[]} files
 * @param {boolean} isHu Whether a CT is wanted; otherwise MR or PET.
 * @param {Assets} assets
 */
export async function surveyDicom(files, isHu, assets) {
  const images = [];
  let numDamaged = 0;
  for (const file of files) {
    try {
      images.push(...(await readSliceHeaders(file, assets)));
    } catch {
      numDamaged++;
    }
  }
  const series = [];
  const byPatient = groupByPatient(sortedByKeys(images, ({ path }) => [path]));
  for (const [patient, ofPatient] of byPatient.entries()) {
    const dated = withStudyDates(ofPatient);
    const byUid = groupBy(dated, ({ attributes }) => attributes.text("SeriesInstanceUID"));
    for (const ofVisit of byUid.flatMap(groupByVisit)) {
      series.push({ ...(await describeSeries(ofVisit, isHu, assets)), patient });
    }
  }
  for (const sharing of groupBy(series, ({ info }) => info.seriesUid)) {
    if (sharing.length === 1) continue;
    for (const [index, { info }] of sharing.entries()) info.seriesUid += `+${index + 1}`;
  }
  return { series, numDamaged };
}

/**
 * Return each patient's images. One ID with several names, birth dates or sexes is several people's.
 * @param {SliceHeader[]} images
 */
function groupByPatient(images) {
  /** @type {(textOf: (image: SliceHeader) => string) => (group: SliceHeader[]) => SliceHeader[][]} */
  const splitBy = (textOf) => (group) =>
    new Set(group.map(textOf).filter(Boolean)).size > 1 ? groupBy(group, textOf) : [group];
  return groupBy(images, ({ attributes }) => attributes.text("PatientID"))
    .flatMap(splitBy(plainName))
    .flatMap(splitBy(({ attributes }) => attributes.text("PatientBirthDate")))
    .flatMap(splitBy(({ attributes }) => attributes.text("PatientSex").replace(/[^FM]/g, "")));
}

/**
 * Return the family and the given name in capitals, without accents and punctuation.
 * @param {SliceHeader} image
 */
function plainName({ attributes }) {
  const name = attributes.text("PatientName").split(/[\^=]/, 2).join("");
  return name
    .normalize("NFKD")
    .replace(/[^\p{L}\p{N}]/gu, "")
    .toUpperCase();
}

/**
 * Return the images with the day on which their study began, also if it went on after midnight.
 * @param {SliceHeader[]} images Of one patient.
 * @returns {DatedImage[]}
 */
function withStudyDates(images) {
  const dated = images.map((image) => ({ ...image, studyDate: readDate(image) }));
  const inferred = dated.filter(({ attributes }) => !attributes.text("StudyDate"));
  const studies = groupBy(inferred, ({ attributes }) =>
    [attributes.text("StudyInstanceUID"), attributes.text("FrameOfReferenceUID")].join(),
  );
  for (const study of studies) {
    const dates = new Set(study.map(({ studyDate }) => studyDate).filter(Boolean));
    const start = Math.min(...dates);
    if (dayNumber(Math.max(...dates)) - dayNumber(start) !== 1) continue;
    for (const image of study) image.studyDate = start;
  }
  return dated;
}

/** @param {SliceHeader} image */
function readDate({ attributes }) {
  const date =
    attributes.text("StudyDate") ||
    attributes.text("SeriesDate") ||
    attributes.text("AcquisitionDate");
  return Number(date.replace(/\D/g, ""));
}

/** @param {number} date Its digits: year, month, day. */
function dayNumber(date) {
  return Date.parse(String(date).replace(/(\d{4})(\d\d)(\d\d)/, "$1-$2-$3")) / MS_PER_DAY;
}

/** @param {DatedImage[]} images Of one patient, with one SeriesInstanceUID. */
function groupByVisit(images) {
  const visits = groupBy(images, (image) => {
    const { studyUid, studyDate } = readInfo([image]);
    return [studyUid, studyDate, image.attributes.text("FrameOfReferenceUID")].join();
  });
  // Single images are no visits: some anonymisers give each file new UIDs.
  return visits.filter((visit) => visit.length > 1).length > 1 ? visits : [images];
}

/**
 * @param {Series} series
 * @returns {series is UsableSeries}
 */
export function isUsable(series) {
  return series.selection !== undefined;
}

/**
 * Return the series with their `lungMl`, if there is a choice. One that can't be decoded becomes
 * unusable.
 * @param {Series[]} allSeries
 * @param {Assets} assets
 * @returns {Promise<Series[]>}
 * @throws If the usable ones are of several patients.
 */
export async function measureLungs(allSeries, assets) {
  const usable = allSeries.filter(isUsable);
  const numPatients = groupBy(usable, ({ patient, info }) =>
    [patient, info.patientId || info.studyUid].join(),
  ).length;
  if (numPatients > 1) {
    throw new Error(`it contains scans of ${numPatients} patients; choose those of one`);
  }
  if (usable.length < 2) return allSeries;

  const measured = allSeries.filter((series) => !isUsable(series));
  for (const series of usable) {
    try {
      measured.push({ ...series, lungMl: await estimateLungMl(series.selection, assets) });
    } catch {
      measured.push({ ...series, selection: undefined, reason: DAMAGED_SLICE });
    }
  }
  return measured;
}

/**
 * Return the best series of the newest study that shows the lungs, and then the others.
 * @param {UsableSeries[]} usable At least one, from `measureLungs`.
 * @returns {UsableSeries[]} Each with its reason.
 * @throws If the newest study is unknown.
 */
export function chooseChestSeries(usable) {
  const byStudy = groupBy(inListingOrder(usable), visitOf);
  const studies = byStudy.map(rankSeries);
  const bestOfStudies = studies.map(([best]) => best);
  const mostLungMl = Math.max(...bestOfStudies.map(({ lungMl }) => lungMl));
  const ofChest = bestOfStudies.filter(({ lungMl }) => !lacksLungs(lungMl, mostLungMl));
  // Only different dates give an order, as in quorum.screening.series.visits.
  const lastDate = Math.max(...ofChest.map(({ info }) => info.studyDate));
  const latest = ofChest.filter(({ info }) => !info.studyDate || info.studyDate === lastDate);
  if (latest.length > 1) {
    throw new Error(
      `it contains ${latest.length} visits whose order is unknown, because their dates are ` +
        "equal or missing; read each of them by itself",
    );
  }
  const [chosen] = latest;
  const ofOtherStudies = bestOfStudies.filter((series) => series !== chosen);
  return [
    chosen,
    ...ofOtherStudies.map((series) => ({ ...series, reason: "it is of another study" })),
    ...studies.flatMap((ranked) => ranked.slice(1)),
  ];
}

/**
 * Return what the series of one visit share. Those with one UID are of different visits.
 * @param {Series} series
 */
function visitOf({ info, images }) {
  const needsFrame = info.seriesUid.includes("+") || !info.studyUid;
  const frame = needsFrame && images[0].attributes.text("FrameOfReferenceUID");
  return [info.studyUid, info.studyDate, frame].join();
}

/**
 * Return the series with the most voxels, and then the others: for networks that aren't for lungs.
 * @param {UsableSeries[]} usable
 * @returns {UsableSeries[]} Each with its reason.
 */
export function chooseLargestSeries(usable) {
  const bySize = sortedByKeys(usable, ({ selection: { slices } }) => [
    -slices.length * product(slices[0].shape),
  ]);
  return bySize.map((series, rank) => ({
    ...series,
    reason: rank === 0 ? "it is the largest" : "it isn't the largest",
  }));
}

/**
 * Return sentences on which series was read and why the others weren't; none if it is the only one.
 * @param {Series} chosen
 * @param {Series[]} others
 */
export function describeChoice(chosen, others) {
  if (others.length === 0) return [];
  const sentences = [
    `Of ${others.length + 1} series, ${labelOf(chosen.info)} was read: ${chosen.reason}.`,
    `Not read: ${listReasons(others)}.`,
  ];
  const usableDates = others.filter(isUsable).map(({ info }) => info.studyDate);
  const date = chosen.info.studyDate || Infinity;
  if (others.some(({ info }) => info.studyDate > date && !usableDates.includes(info.studyDate))) {
    sentences.push("There is a later study, which can't be measured.");
  }
  return sentences;
}

/**
 * Return the names of some series, each with its reason.
 * @param {Series[]} allSeries
 */
export function listReasons(allSeries) {
  const phrases = inListingOrder(allSeries).map(
    ({ info, reason }) => `${labelOf(info)}: ${reason}`,
  );
  const listed = phrases.slice(0, MAX_LISTED_SERIES).join("; ");
  const numOmitted = phrases.length - MAX_LISTED_SERIES;
  return numOmitted > 0 ? `${listed}; and ${numOmitted} more` : listed;
}

/**
 * @template {Series} Kind
 * @param {Kind[]} allSeries
 */
function inListingOrder(allSeries) {
  return sortedByKeys(allSeries, ({ info }) => [
    info.patientId,
    info.studyDate || Infinity,
    info.studyUid,
    info.seriesNumber,
    info.seriesUid,
  ]);
}

/**
 * Return a series' name for messages, such as `"Lung" (133 slices of 2.5 mm)`.
 * @param {SeriesInfo} info
 */
function labelOf({ description, seriesUid, numSlices, resolutionMm }) {
  const name = description ? `"${description}"` : seriesUid;
  const slices = numSlices === 1 ? "1 slice" : `${numSlices} slices`;
  return resolutionMm ? `${name} (${slices} of ${resolutionMm} mm)` : `${name} (${slices})`;
}

/**
 * Return a series with the slices selected for measuring. If it can't be measured, it has no
 * `selection`, and its `reason` says why.
 * @param {DatedImage[]} images
 * @param {boolean} isHu
 * @param {Assets} assets
 * @returns {Promise<Omit<Series, "patient">>}
 */
async function describeSeries(images, isHu, assets) {
  const info = readInfo(images);
  try {
    const selection = await selectSlices(images, isHu, assets);
    info.description = selection.slices[0].attributes.text("SeriesDescription");
    info.numSlices = selection.slices.length;
    info.resolutionMm = roundTo(Math.max(selection.thicknessMm, selection.spacingMm), 3);
    return { info, images, selection, reason: "", lungMl: 0 };
  } catch (error) {
    return { info, images, reason: errorMessage(error), lungMl: 0 };
  }
}

/**
 * @param {DatedImage[]} images Those of one series.
 * @returns {SeriesInfo}
 */
function readInfo(images) {
  const [{ attributes, thicknessMm, studyDate }] = images;
  return {
    seriesUid: attributes.text("SeriesInstanceUID"),
    studyUid: attributes.text("StudyInstanceUID"),
    patientId: attributes.text("PatientID"),
    studyDate,
    seriesNumber: attributes.number("SeriesNumber") || 0,
    description: attributes.text("SeriesDescription"),
    bodyPart: attributes.text("BodyPartExamined"),
    numSlices: images.length,
    resolutionMm: thicknessMm > 0 ? roundTo(thicknessMm, 3) : 0,
  };
}
