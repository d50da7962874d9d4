// A worker that decodes compressed DICOM frames with dcm2niix, which can run only once per worker.
//
// dcm2niix is used only for its decoders (JPEG, JPEG-LS, JPEG 2000 and RLE): each frame becomes a
// series of its own, with nothing to rescale, sort or tilt. It answers one `Request` with a `Reply`.
/** @import { Dcm2niix, MemoryFileSystem } from "./libraries.js" */
/** @import { Assets, Bytes } from "./types.js" */
import { newUid, writeCompressedDicom } from "./dicom.js";
import { isTruncatedLosslessJpeg } from "./lossless_jpeg.js";
import { errorMessage } from "./messages.js";
import { readNifti } from "./nifti.js";
import { product } from "./numbers.js";
import { isTruncatedRle } from "./run_length.js";
import { readNumbers } from "./volume_files.js";

/**
 * @typedef {object} CompressedFrame
 * @property {Bytes} codestream
 * @property {string} transferSyntax
 * @property {number[]} shape Rows and columns.
 * @property {number} bitsAllocated
 */

/** @typedef {{frames: CompressedFrame[], assets: Assets}} Request */

const CT_IMAGE_STORAGE = "1.2.840.10008.5.1.4.1.1.2";
const RLE_LOSSLESS = "1.2.840.10008.1.2.5";
const DCM2NIIX_ARGUMENTS = [
  ["-f", "%s"], // name the files by their series' number
  ["-z", "n"], // don't compress them
  ["-b", "n"], // write no sidecars
  ["-o", "/out"],
  "/in",
].flat();

/**
 * Decompress frames with dcm2niix, and return each one's samples as a flat array (y, x).
 * @param {Request} request
 */
async function decodeFrames({ frames, assets }) {
  if (frames.some(isTruncated)) {
    throw new Error("a slice is damaged or truncated; export the series again");
  }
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
  for (const [i, frame] of frames.entries()) {
    fileSystem.writeFile(`/in/${i}`, asOwnSeries(frame, i + 1), { canOwn: true });
  }
  try {
    callMain(DCM2NIIX_ARGUMENTS);
  } catch {
    // It throws if it can't decode a frame. That frame's result is then missing.
  }
  return frames.map((frame, i) => readResult(fileSystem, frame, i + 1));
}

/**
 * Return whether a frame is truncated, in the formats in which dcm2niix doesn't notice that.
 * @param {CompressedFrame} frame
 */
function isTruncated({ codestream, transferSyntax, shape }) {
  if (transferSyntax === RLE_LOSSLESS) return isTruncatedRle(codestream, product(shape));
  return isTruncatedLosslessJpeg(codestream, product(shape));
}

/**
 * Wrap a compressed frame in a DICOM file with a series of its own and a dummy geometry, so that
 * dcm2niix converts it to a separate NIfTI file.
 * @param {CompressedFrame} frame
 * @param {number} seriesNumber
 */
function asOwnSeries({ codestream, transferSyntax, shape, bitsAllocated }, seriesNumber) {
  const dataset = {
    SOPClassUID: CT_IMAGE_STORAGE,
    SOPInstanceUID: newUid(),
    SeriesInstanceUID: newUid(),
    SeriesNumber: seriesNumber,
    InstanceNumber: 1,
    Modality: "CT",
    ImagePositionPatient: [0, 0, 0],
    ImageOrientationPatient: [1, 0, 0, 0, 1, 0],
    PixelSpacing: [1, 1],
    SliceThickness: 1,
    Rows: shape[0],
    Columns: shape[1],
    SamplesPerPixel: 1,
    PhotometricInterpretation: "MONOCHROME2",
    BitsAllocated: bitsAllocated,
    BitsStored: bitsAllocated,
    HighBit: bitsAllocated - 1,
    PixelRepresentation: 0,
  };
  return writeCompressedDicom(dataset, transferSyntax, codestream);
}

/**
 * Return the samples that dcm2niix wrote for a frame: y, x.
 * @param {MemoryFileSystem} fileSystem
 * @param {CompressedFrame} frame
 * @param {number} seriesNumber
 */
function readResult(fileSystem, { shape, transferSyntax }, seriesNumber) {
  const name = `${seriesNumber}.nii`;
  if (!fileSystem.readdir("/out").includes(name)) {
    throw new Error(
      `a slice is damaged, or this page can't decode its transfer syntax ${transferSyntax}; ` +
        "try the command `quorum read`",
    );
  }
  const { bytes, type, isLittleEndian } = readNifti(fileSystem.readFile(`/out/${name}`).buffer);
  const numBytes = product(shape) * type.BYTES_PER_ELEMENT;
  const samples = Int32Array.from(readNumbers(bytes.subarray(0, numBytes), type, isLittleEndian));

  // dcm2niix writes the last row first. Reversing all samples restores the order of the rows, but
  // mirrors each row, which the loop undoes.
  samples.reverse();
  const [, numColumns] = shape;
  for (let start = 0; start < samples.length; start += numColumns) {
    samples.subarray(start, start + numColumns).reverse();
  }
  return samples;
}

self.onmessage = async (/** @type {MessageEvent<Request>} */ { data: request }) => {
  try {
    const result = await decodeFrames(request);
    self.postMessage({ result }, { transfer: result.map((samples) => samples.buffer) });
  } catch (error) {
    self.postMessage({ error: errorMessage(error) });
  }
};
