// Open what the user chose: DICOM files, a volume, archives of either, or an archive saved here.
// As quorum.screening.series.opening does.
/** @import { Series, UsableSeries } from "./survey.js" */
/** @import { Assets, DicomHeader, Scan, Session, Volume } from "./types.js" */
/** @import { VolumeFile } from "./volume_files.js" */
import { RoughChest } from "./anatomy.js";
import { readUnpacked } from "./bytes.js";
import {
  GEOMETRY_DOUBTS,
  IS_TRAINED_ON_SIMULATIONS,
  MODELS,
  SERIES_WORDS,
  SHAPE_IN_DOUBT,
} from "./constants.js";
import { whyNoSegmentation } from "./dicom_seg.js";
import {
  describeMissingImages,
  isPhantom,
  readDicomStack,
  referenceHeader,
} from "./dicom_series.js";
import { readMetaImage, readNrrd } from "./itk_volumes.js";
import { errorMessage } from "./messages.js";
import { readNifti } from "./nifti.js";
import { checkPlausible, showsBody } from "./plausibility.js";
import { regularVolume } from "./regular_volume.js";
import { parseSession } from "./session.js";
import {
  chooseChestSeries,
  chooseLargestSeries,
  describeChoice,
  isUsable,
  listReasons,
  measureLungs,
  surveyDicom,
} from "./survey.js";
import { unpackAll } from "./unpack.js";
import { checkVolumeFile, readVolumeStack } from "./volume_files.js";

const VOLUME_SUFFIX = /\.(nii|nii\.gz|nrrd|nhdr|mha|mhd)$/i;
const EXPECTS_HU = (MODELS.wholeImage?.unit ?? "HU") === "HU";
const IS_FOR_CHEST = !MODELS.wholeImage;

/**
 * @typedef {object} OpenedScan
 * @property {Scan} scan
 * @property {string[]} remarks Which series it is, and what is in doubt: a sentence each.
 * @property {string[]} repairs What is wrong with the series or special about it: a sentence each.
 * @property {DicomHeader[]} [headers] Of its slices, if a DICOM SEG can refer to them.
 * @property {Session} [session] The reading that was saved with it.
 */

/**
 * Return the scan in some files. A saved reading comes first, then DICOM files, then a volume.
 * @param {File[]} chosenFiles
 * @param {Assets} assets
 * @returns {Promise<OpenedScan>}
 * @throws If they don't hold one scan that the models can read. The message is for the user.
 */
export async function openScan(chosenFiles, assets) {
  const { files, damage } = await unpackAll(chosenFiles, assets);
  if (files.length === 0) throw new Error(damage[0] ?? "the folder is empty");

  const volumes = files.filter(isImageVolume);
  const sessions = files.filter((file) => file.name.endsWith("session.json.gz"));
  if (sessions.length > 0 && volumes.length > 0) return openSaved(volumes, sessions);

  const otherFiles = files.filter((file) => !volumes.includes(file));
  const survey = await surveyDicom(otherFiles, EXPECTS_HU, assets);
  const series = IS_FOR_CHEST ? await measureLungs(survey.series, assets) : survey.series;
  let opened;
  if (series.some(isUsable)) {
    opened = await openBestSeries(series, assets);
    opened.remarks.push(...(await describeUnreadVolumes(volumes, files)));
  } else if (volumes.length > 0) opened = await openOnlyVolume(volumes, files);
  else throw new Error(whyNothingUsable(series, files));

  const numSkipped = survey.numDamaged + damage.length;
  if (numSkipped > 0) opened.remarks.push(`Unreadable files were skipped: ${numSkipped}.`);
  return opened;
}

/**
 * Return a sentence that names the volumes that could be read instead; none if there are none.
 * @param {File[]} volumes
 * @param {File[]} files All that the user chose.
 */
async function describeUnreadVolumes(volumes, files) {
  const names = [];
  for (const file of volumes) {
    const isScan = await readVolumeFile(file, files).then(Boolean, () => false);
    if (isScan) names.push(file.name.replace(/^.*\//, ""));
  }
  if (names.length === 0) return [];
  return [`Volumes that weren't read, and may be other patients': ${names.sort().join("; ")}.`];
}

/** @param {File} file */
function isImageVolume({ name }) {
  // A saved archive has its masks in a folder per reader, as in "masks_anna/scan.nii.gz".
  const isMask = /(^|\/)masks_[^/]*\//.test(name);
  return VOLUME_SUFFIX.test(name) && !isMask;
}

/**
 * @param {Series[]} series
 * @param {File[]} files
 */
function whyNothingUsable(series, files) {
  if (series.length > 0)
    return `it contains no series that can be measured: ${listReasons(series)}`;
  const modality = EXPECTS_HU ? "CT" : "MR or PET";
  const where = files.length > 1 ? `these ${files.length} files` : files[0].name;
  return (
    `there is no complete ${modality} series in ${where}; ` +
    "choose DICOM files, a zip of them, or a NIfTI volume"
  );
}

/**
 * Return the scan of a report or a saved archive. It was checked when it was first opened.
 * @param {File[]} volumes
 * @param {File[]} sessions
 * @returns {Promise<OpenedScan>}
 */
async function openSaved(volumes, sessions) {
  if (volumes.length > 1 || sessions.length > 1) {
    throw new Error("there are several scans or readings; choose one at a time");
  }
  const session = parseSession(new TextDecoder().decode(await readUnpacked(sessions[0])));
  const file = readNifti(await readUnpacked(volumes[0]));
  const { volume } = regularVolume(readVolumeStack(file, EXPECTS_HU));
  const scan = toScan(volume, session.scanName, session.limitations);
  const headers = session.headers?.filter((header) => !whyNoSegmentation(header));
  return { scan, remarks: [], repairs: [], headers, session };
}

/**
 * Open the most suitable DICOM series, with remarks on why it was chosen over the others.
 * @param {Series[]} allSeries At least one is usable.
 * @param {Assets} assets
 */
async function openBestSeries(allSeries, assets) {
  const usable = allSeries.filter(isUsable);
  const unusable = allSeries.filter((series) => !isUsable(series));
  const [chosen, ...others] = IS_FOR_CHEST
    ? chooseChestSeries(usable)
    : chooseLargestSeries(usable);
  const opened = await openSeries(chosen, assets);
  opened.remarks.push(...describeChoice(chosen, [...others, ...unusable]));
  return opened;
}

/**
 * Read a DICOM series as a scan, check it, and collect what the user should know about it.
 * @param {UsableSeries} series
 * @param {Assets} assets
 * @returns {Promise<OpenedScan>}
 */
async function openSeries({ info, images, selection }, assets) {
  const [first] = selection.slices;
  if (isPhantom(first) && !IS_TRAINED_ON_SIMULATIONS) {
    throw new Error("it is a phantom, and these networks are for patients");
  }
  const { volume, repairs } = regularVolume(await readDicomStack(selection, EXPECTS_HU, assets));
  const remarks = IS_FOR_CHEST ? checkChestVolume(volume, undefined) : [];

  const sentences = describeRepairs([...describeMissingImages(images), ...repairs]);
  const agent = first.attributes.text("ContrastBolusAgent");
  if (!agent.toUpperCase().match(SERIES_WORDS.noAgent)) {
    sentences.push("With contrast agent: densities are higher than without.");
  }
  const headers = selection.slices.map(referenceHeader);
  const segmentationFault = whyNoSegmentation(headers[0]);
  if (segmentationFault) sentences.push(segmentationFault);
  return {
    scan: toScan(volume, info.seriesUid || "scan", remarks),
    remarks,
    repairs: sentences,
    headers: segmentationFault ? undefined : headers,
  };
}

/**
 * Open the one usable scan among some volume files, skipping masks and damaged files. Throw if
 * there is none, or more than one.
 * @param {File[]} volumes
 * @param {File[]} files All that the user chose.
 */
async function openOnlyVolume(volumes, files) {
  let usable;
  const faults = [];
  for (const file of volumes) {
    // If the file can't be used, `content` is the error's message.
    const content = await readVolumeFile(file, files).catch(errorMessage);
    if (typeof content === "string") faults.push(content);
    else if (usable) throw new Error("there are several scans; choose one at a time");
    else usable = { content, name: file.name.replace(/^.*\//, "").replace(VOLUME_SUFFIX, "") };
  }
  if (!usable) throw new Error(faults[0]);
  return openVolume(usable.content, usable.name);
}

/**
 * Read an NRRD, MetaImage or NIfTI file, chosen by its suffix, and check its header.
 * @param {File} file
 * @param {File[]} files All that the user chose.
 * @throws If its header shows that it isn't a scan for this page.
 */
async function readVolumeFile(file, files) {
  /** @param {File} anyFile */
  const folderOf = (anyFile) => anyFile.name.replace(/[^/]*$/, "");
  const neighbours = files.filter((other) => folderOf(other) === folderOf(file));
  let content;
  if (/\.(nrrd|nhdr)$/i.test(file.name)) content = await readNrrd(file, neighbours);
  else if (/\.mh[ad]$/i.test(file.name)) content = await readMetaImage(file, neighbours);
  else content = readNifti(await readUnpacked(file));
  checkVolumeFile(content, EXPECTS_HU);
  return content;
}

/**
 * @param {VolumeFile} file
 * @param {string} name
 * @returns {OpenedScan}
 */
function openVolume(file, name) {
  const { volume, repairs } = regularVolume(readVolumeStack(file, EXPECTS_HU));
  const remarks = IS_FOR_CHEST ? checkChestVolume(volume, file.doubt) : [];
  return { scan: toScan(volume, name, remarks), remarks, repairs: describeRepairs(repairs) };
}

/**
 * Return what is in doubt about a volume's geometry, a sentence each.
 * @param {Volume} volume
 * @param {string | undefined} headerDoubt
 * @throws If it can't be a CT with its true geometry.
 */
function checkChestVolume(volume, headerDoubt) {
  if (headerDoubt === GEOMETRY_DOUBTS.sizeUnknown && showsBody(volume)) {
    throw new Error(headerDoubt.replace(/\.$/, ""));
  }
  checkPlausible(volume);
  const chest = new RoughChest(volume);
  const doubts = [];
  if (headerDoubt) doubts.push(headerDoubt);
  else if (chest.hasSpineInFront()) doubts.push(GEOMETRY_DOUBTS.spineInFront);
  if (chest.hasImpossibleShape()) doubts.push(SHAPE_IN_DOUBT);
  return doubts;
}

/** @param {string[]} phrases */
function describeRepairs(phrases) {
  return phrases.length > 0 ? [`About the series: ${phrases.join("; ")}.`] : [];
}

/**
 * Return a volume as a scan, with a name that is safe for files. The patient's left and right count
 * as unknown if one of the sentences is a doubt about the geometry.
 * @param {Volume} volume
 * @param {string} name
 * @param {string[]} sentences What is said about it.
 * @returns {Scan}
 */
function toScan(volume, name, sentences) {
  // Replace a leading dot, and all but letters, digits and "._-": ".a b/c" becomes "_a_b_c".
  const safeName = name.replace(/^\.|[^\p{L}\p{N}._-]+/gu, "_");
  const isSideKnown = !Object.values(GEOMETRY_DOUBTS).some((doubt) => sentences.includes(doubt));
  return { ...volume, name: safeName, isHu: EXPECTS_HU, isSideKnown };
}
