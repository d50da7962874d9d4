// A worker that converts DICOM files to NIfTI with dcm2niix, which can run only once per worker.
//
// It answers one `Request` with a `Reply`.
/** @import { Dcm2niix, MemoryFileSystem } from "./libraries.js" */
/** @import { Assets, Bytes, DicomHeader } from "./types.js" */
import { readHeader, textOf } from "./dicom.js";
import { errorMessage } from "./messages.js";

/**
 * @typedef {object} Request
 * @property {File[]} files
 * @property {Assets} assets
 * @property {boolean} isHu Whether a CT series is wanted; otherwise any other.
 */

/**
 * @typedef {object} ConvertedSeries
 * @property {Bytes} nifti
 * @property {string} name
 * @property {DicomHeader[]} headers Of the files that hold a single slice.
 * @property {string[]} limitations
 * @property {boolean} isPhantom
 */

const DCM2NIIX_ARGUMENTS = [
  ["-f", "%j"], // name the files by their series' UID
  ["-z", "n"], // don't compress them
  ["-b", "y"], // write a JSON sidecar for each
  ["-ba", "n"], // and keep the UIDs in it
  ["-o", "/out"],
  "/in",
].flat();
/** After a gantry tilt, or with uneven slices, dcm2niix adds a straight volume with such a name. */
const RESAMPLED_NAME = /_(Tilt|Eq)\w*\.nii$/;
/** The byte offset of `dim[3]` in a NIfTI header. */
const NIFTI_NUM_SLICES = 46;

/**
 * Convert all files, and return the file system with the results in /out, and each file's header.
 * @param {Request} request
 */
async function runDcm2niix({ files, assets }) {
  /** @type {Dcm2niix} */
  const dcm2niix = await import(URL.createObjectURL(assets["dicom.mjs"]));
  const { FS: fileSystem, callMain } = await dcm2niix.default({
    wasmBinary: await assets["dicom.wasm"].arrayBuffer(),
    locateFile: (name) => name,
    print: () => {},
    printErr: () => {},
  });
  fileSystem.mkdir("/in");
  fileSystem.mkdir("/out");
  const headers = [];
  for (const [i, file] of files.entries()) {
    const content = new Uint8Array(await file.arrayBuffer());
    headers.push(readHeader(content));
    fileSystem.writeFile(`/in/${i}`, content, { canOwn: true });
  }
  try {
    callMain(DCM2NIIX_ARGUMENTS);
  } catch {
    // It throws if there is nothing to convert. The caller then finds no series, and says so.
  }
  return { fileSystem, headers };
}

/**
 * Return the converted series of the wanted kind, the largest first.
 * @param {MemoryFileSystem} fileSystem
 * @param {boolean} isHu
 */
function listSeries(fileSystem, isHu) {
  const fileNames = fileSystem.readdir("/out");
  const series = [];
  for (const sidecarName of fileNames.filter((name) => name.endsWith(".json"))) {
    const stem = sidecarName.replace(/\.json$/, "");
    /** @type {{Modality?: string, SeriesInstanceUID?: string}} */
    const sidecar = JSON.parse(
      new TextDecoder().decode(fileSystem.readFile(`/out/${sidecarName}`)),
    );
    const isCt = sidecar.Modality === "CT";
    if (isCt !== isHu || !fileNames.includes(`${stem}.nii`)) continue;
    series.push({
      stem,
      uid: sidecar.SeriesInstanceUID,
      numBytes: fileSystem.stat(`/out/${stem}.nii`).size,
      resampledName: fileNames.findLast(
        (name) => name.startsWith(stem) && RESAMPLED_NAME.test(name),
      ),
    });
  }
  return series.sort((a, b) => b.numBytes - a.numBytes);
}

/**
 * @param {Request} request
 * @returns {Promise<ConvertedSeries>}
 */
async function convertLargestSeries(request) {
  const { files, isHu } = request;
  const { fileSystem, headers: allHeaders } = await runDcm2niix(request);
  const series = listSeries(fileSystem, isHu);
  if (series.length === 0) {
    const modality = isHu ? "CT" : "MR or PET";
    const where = files.length > 1 ? `these ${files.length} files` : files[0].name;
    throw new Error(
      `there is no complete ${modality} series in ${where}; ` +
        "choose DICOM files, a zip of them, or a NIfTI volume",
    );
  }
  const { stem, uid, resampledName } = series[0];
  const nifti = fileSystem.readFile(`/out/${resampledName ?? `${stem}.nii`}`);
  const numSlices = new DataView(nifti.buffer).getInt16(NIFTI_NUM_SLICES, true);
  const headers = allHeaders.filter((header) => textOf(header, "SeriesInstanceUID") === uid);
  const firstHeader = headers[0] ?? {};

  const limitations = [];
  if (series.length > 1) {
    limitations.push(`The files hold ${series.length} series; this is the largest.`);
  }
  if (resampledName) {
    limitations.push(
      "Slices are missing, unevenly spaced or tilted. They were interpolated: check the findings.",
    );
  }
  if (numSlices < headers.length) {
    limitations.push(
      `Only ${numSlices} of the series' ${headers.length} files are used; ` +
        "the others are copies or don't fit.",
    );
  }
  const contrastAgent = textOf(firstHeader, "ContrastBolusAgent");
  if (contrastAgent) {
    limitations.push(`Contrast agent (${contrastAgent}): densities are higher than without.`);
  }
  return {
    nifti,
    name: uid ?? stem,
    // A DICOM Segmentation from this page can only refer to single slices.
    headers: headers.filter((header) => textOf(header, "ImagePositionPatient") !== ""),
    limitations,
    isPhantom: isPhantom(firstHeader),
  };
}

/** @param {DicomHeader} header */
function isPhantom(header) {
  const isNamedSo = /phantom/i.test(textOf(header, "SeriesDescription"));
  return isNamedSo || textOf(header, "QualityControlImage") === "YES";
}

self.onmessage = async (/** @type {MessageEvent<Request>} */ { data: request }) => {
  try {
    const result = await convertLargestSeries(request);
    self.postMessage({ result }, { transfer: [result.nifti.buffer] });
  } catch (error) {
    self.postMessage({ error: errorMessage(error) });
  }
};
