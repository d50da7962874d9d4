// Open what the user chose: a NIfTI file, DICOM files, a zip of either, or an archive saved here.
/** @import { ConvertedSeries, Request } from "./dicom_worker.js" */
/** @import { Assets, DicomHeader, Scan, Session } from "./types.js" */
import { decompress } from "./bytes.js";
import { IS_TRAINED_ON_PHANTOMS, MODELS } from "./constants.js";
import { askWorker, startWorker } from "./messages.js";
import { readNifti } from "./nifti.js";
import { parseSession } from "./session.js";
import { readZip } from "./zip.js";

const NIFTI_SUFFIX = /\.nii(\.gz)?$/i;
const GZIP_MAGIC = [0x1f, 0x8b];
const EXPECTS_HU = MODELS.wholeImage?.isHu ?? true;

/**
 * @typedef {object} OpenedScan
 * @property {Scan} scan
 * @property {string[]} limitations What is wrong with its DICOM series, a sentence each.
 * @property {DicomHeader[]} [headers] Of its slices, if it came as DICOM files.
 * @property {Session} [session] The reading that was saved with it.
 */

/**
 * Return the scan in some files.
 * @param {File[]} chosenFiles
 * @param {Assets} assets
 * @returns {Promise<OpenedScan>}
 * @throws If they don't hold one scan that the models can read. The message is for the user.
 */
export async function openScan(chosenFiles, assets) {
  const unzipped = chosenFiles.map((file) => (/\.zip$/i.test(file.name) ? readZip(file) : [file]));
  const files = (await Promise.all(unzipped)).flat();
  if (files.length === 0) throw new Error("the folder is empty");

  const images = files.filter(isNiftiImage);
  const sessions = files.filter((file) => file.name.endsWith("session.json.gz"));
  if (images.length > 1 || sessions.length > 1) {
    throw new Error("there are several scans or readings; choose one at a time");
  }
  if (images.length === 1) return openNifti(images[0], sessions.at(0));
  return openDicom(files, assets);
}

/** @param {File} file */
function isNiftiImage(file) {
  const path = file.webkitRelativePath || file.name;
  const isMask = /(^|\/)masks_[^/]*\//.test(path);
  const isHidden = /(^|\/)\./.test(path);
  return NIFTI_SUFFIX.test(file.name) && !isMask && !isHidden;
}

/**
 * @param {File} imageFile
 * @param {File | undefined} sessionFile
 * @returns {Promise<OpenedScan>}
 */
async function openNifti(imageFile, sessionFile) {
  const session =
    sessionFile && parseSession(new TextDecoder().decode(await readFile(sessionFile)));
  const fileStem = imageFile.name.replace(/^.*\//, "").replace(NIFTI_SUFFIX, "");
  const scan = toScan(await readFile(imageFile), session?.scanName ?? fileStem);
  return { scan, limitations: [], headers: session?.headers, session };
}

/**
 * @param {File[]} files
 * @param {Assets} assets
 * @returns {Promise<OpenedScan>}
 */
async function openDicom(files, assets) {
  const worker = startWorker(assets, "dicom_worker.js");
  /** @type {Request} */
  const request = { files, assets, isHu: EXPECTS_HU };
  /** @type {Promise<ConvertedSeries>} */
  const conversion = askWorker(worker, request);
  const series = await conversion.finally(() => worker.terminate());
  if (series.isPhantom && !IS_TRAINED_ON_PHANTOMS) {
    throw new Error("it is a phantom, and these networks are for patients");
  }
  const scan = toScan(series.nifti.buffer, series.name);
  return { scan, limitations: series.limitations, headers: series.headers };
}

/**
 * @param {ArrayBuffer} nifti
 * @param {string} name
 * @returns {Scan}
 */
function toScan(nifti, name) {
  const safeName = name.replace(/^\.|[^\p{L}\p{N}._-]+/gu, "_");
  return { ...readNifti(nifti, EXPECTS_HU), name: safeName, isHu: EXPECTS_HU };
}

/**
 * Return a file's content, decompressed if it is a gzip file.
 * @param {File} file
 */
async function readFile(file) {
  const start = new Uint8Array(await file.slice(0, GZIP_MAGIC.length).arrayBuffer());
  const isGzip = GZIP_MAGIC.every((byte, i) => start[i] === byte);
  if (!isGzip) return file.arrayBuffer();
  try {
    return await decompress(file, "gzip");
  } catch (cause) {
    const message = `${file.name} is incomplete or damaged; download or export it again`;
    throw new Error(message, { cause });
  }
}
