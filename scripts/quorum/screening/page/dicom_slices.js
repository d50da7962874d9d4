// The slices in a DICOM file, without their pixels, as in quorum.images.dicom.files.
/** @import { Keyword } from "./dicom_dictionary.js" */
/** @import { Attributes, DicomFile } from "./dicom_reader.js" */
/** @import { Assets, Lps } from "./types.js" */
import { ACQUISITION_ELEMENTS } from "./constants.js";
import { readDicom } from "./dicom_reader.js";
import { range } from "./numbers.js";

/**
 * A missing number is NaN.
 * @typedef {object} SliceHeader
 * @property {string} path
 * @property {Attributes} attributes Those of its file.
 * @property {number | null} frameIndex The frame of an enhanced multi-frame file.
 * @property {Blob} pixels As they are stored.
 * @property {string} transferSyntax
 * @property {boolean} isCompressed
 * @property {string} imageType The values of ImageType, or of an enhanced file's FrameType.
 * @property {number} instanceNumber 0 if it has none.
 * @property {string[]} acquisition The text of each of the `ACQUISITION_ELEMENTS`.
 * @property {Lps} positionLpsMm The centre of the first pixel.
 * @property {number[]} orientation The direction along a row, then that along a column.
 * @property {number[]} pixelSpacingMm Between rows, then between columns.
 * @property {number} thicknessMm
 * @property {number[]} shape Rows and columns.
 * @property {number} slope
 * @property {number} intercept
 * @property {string} rescaleType
 * @property {string} kernel
 */

/**
 * Return each slice in a file; none if it is no DICOM image, such as a DICOMDIR or a report.
 * @param {File} file
 * @param {Assets} assets
 * @returns {Promise<SliceHeader[]>}
 * @throws If it is damaged.
 */
export async function readSliceHeaders(file, assets) {
  const dicom = await readDicom(file, assets);
  if (!dicom) return [];
  const { attributes, isCompressed } = dicom;
  const hasPixels = attributes.number("Rows") > 0;
  const numDescribed = attributes.items("PerFrameFunctionalGroupsSequence").length;
  const numFrames = attributes.number("NumberOfFrames") || 1;
  // A multi-frame image without per-frame attributes, such as a cine loop, is no stack of slices.
  const isFilm = numFrames > 1 && numDescribed === 0;
  if (!hasPixels || isFilm) return [];
  if (numDescribed > 0 && numDescribed !== numFrames) throw new Error("its frames don't add up");

  const frames = isCompressed ? compressedFrames(dicom, numFrames) : plainFrames(dicom, numFrames);
  return frames.map((pixels, index) => ({
    ...describeFrame(attributes, numDescribed > 0 ? index : null),
    path: file.name,
    pixels,
    transferSyntax: dicom.transferSyntax,
    isCompressed,
  }));
}

/**
 * Return what a file's attributes say about one of its frames.
 * @param {Attributes} attributes
 * @param {number | null} frameIndex Null for a single image without per-frame attributes.
 */
function describeFrame(attributes, frameIndex) {
  /** @param {Keyword} name */
  const group = (name) => functionalGroup(attributes, frameIndex, name);
  const measures = group("PixelMeasuresSequence");
  const rescale = group("PixelValueTransformationSequence");
  const spacingMm = measures.numbers("PixelSpacing");
  return {
    attributes,
    frameIndex,
    imageType: group("CTImageFrameTypeSequence").text("FrameType") || attributes.text("ImageType"),
    instanceNumber: frameIndex === null ? attributes.number("InstanceNumber") || 0 : frameIndex + 1,
    acquisition: ACQUISITION_ELEMENTS.map(([keyword, name]) =>
      (name ? group(name) : attributes).text(keyword),
    ),
    positionLpsMm: exactly(3, group("PlanePositionSequence").numbers("ImagePositionPatient")),
    orientation: exactly(6, group("PlaneOrientationSequence").numbers("ImageOrientationPatient")),
    pixelSpacingMm: exactly(
      2,
      spacingMm.length > 0 ? spacingMm : attributes.numbers("ImagerPixelSpacing"),
    ),
    thicknessMm: measures.number("SliceThickness"),
    shape: [attributes.number("Rows"), attributes.number("Columns")],
    slope: rescale.number("RescaleSlope"),
    intercept: rescale.number("RescaleIntercept"),
    rescaleType: rescale.text("RescaleType").toUpperCase(),
    kernel: group("CTReconstructionSequence").text("ConvolutionKernel"),
  };
}

/**
 * Return an enhanced file's functional group for a frame; without one, the file's own attributes.
 * @param {Attributes} attributes
 * @param {number | null} frameIndex
 * @param {Keyword} name
 */
function functionalGroup(attributes, frameIndex, name) {
  if (frameIndex === null) return attributes;
  const perFrame = attributes.items("PerFrameFunctionalGroupsSequence")[frameIndex];
  const shared = attributes.items("SharedFunctionalGroupsSequence");
  return [perFrame, ...shared].flatMap((groups) => groups.items(name))[0] ?? attributes;
}

/**
 * Return `numbers` if there are exactly `count` of them, otherwise `count` times NaN.
 * @param {number} count
 * @param {number[]} numbers
 * @returns {number[]}
 */
function exactly(count, numbers) {
  return numbers.length === count ? numbers : new Array(count).fill(Number.NaN);
}

/**
 * Return the bytes of each frame of an uncompressed file.
 * @param {DicomFile} file
 * @param {number} numFrames
 */
function plainFrames({ attributes, pixels: [content] }, numFrames) {
  const numPixels = attributes.number("Rows") * attributes.number("Columns");
  const bitsPerPixel =
    attributes.number("BitsAllocated") * (attributes.number("SamplesPerPixel") || 1);
  const frameBytes = Math.floor((numPixels * bitsPerPixel) / 8);
  const isComplete = content.size >= numFrames * frameBytes;
  if (!isComplete) throw new Error("the file is incomplete");
  const frameStarts = range(numFrames).map((index) => index * frameBytes);
  return frameStarts.map((frameStart) => content.slice(frameStart, frameStart + frameBytes));
}

/**
 * Return the codestream of each frame of a compressed file (PS3.5 A.4).
 * @param {DicomFile} file
 * @param {number} numFrames
 */
function compressedFrames({ pixels }, numFrames) {
  if (numFrames === 1) return [new Blob(pixels)];
  if (pixels.length !== numFrames) throw new Error("its frames can't be told apart");
  return pixels;
}
