// Read a chosen DICOM series, as quorum.screening.series.ct_series does.
/** @import { SliceHeader } from "./dicom_slices.js" */
/** @import { SliceStack } from "./regular_volume.js" */
/** @import { SliceSelection } from "./slice_selection.js" */
/** @import { Assets, DicomHeader } from "./types.js" */
import { utf8 } from "./bytes.js";
import { MAX_SPACING_PER_THICKNESS } from "./constants.js";
import { DICTIONARY } from "./dicom_dictionary.js";
import { readNormalizedSlices, readWholeSlices } from "./dicom_pixels.js";
import { differences, range, roundTo, sum } from "./numbers.js";
import { checkSize, perpendicularDirections } from "./regular_volume.js";

/**
 * Read the pixels of a series' selected slices, and return them with their geometry.
 * @param {SliceSelection} selection
 * @param {boolean} isHu Otherwise, the values are normalized.
 * @param {Assets} assets
 * @returns {Promise<SliceStack>}
 */
export async function readDicomStack(selection, isHu, assets) {
  const { slices } = selection;
  const [{ orientation, pixelSpacingMm }] = slices;
  const shape = [slices.length, ...slices[0].shape];
  checkSize(shape);
  const [right, down] = perpendicularDirections(orientation.slice(0, 3), orientation.slice(3));
  const readValues = isHu ? readWholeSlices : readNormalizedSlices;
  const data = await readValues(slices, assets);
  const remarks = isHu ? remarksOnCtSlices(selection) : [];
  const size = shape[1] * shape[2];
  const filled = range(shape[0]).filter((z) =>
    data.subarray(z * size, (z + 1) * size).some((value) => value !== data[z * size]),
  );
  // Slices at the ends may be beside the body.
  const numBlank = sum(differences(filled).map((step) => step - 1));
  if (numBlank) remarks.push(`${numBlank} of its inner slices are blank`);
  return {
    shape,
    data,
    cornersLpsMm: slices.map((header) => header.positionLpsMm),
    right,
    down,
    pixelSpacingMm,
    repairs: [...selection.repairs, ...remarks],
  };
}

/**
 * Return a list with one warning if a series has fewer images than their InstanceNumbers imply. It
 * is empty if the series is complete or a phantom.
 * @param {SliceHeader[]} images
 */
export function describeMissingImages(images) {
  const numbers = images.map((image) => image.instanceNumber);
  const lowest = Math.min(...numbers);
  // Numbering is taken to start at 1. If the lowest number exceeds the number of images, it may
  // continue from an earlier series, so only gaps count.
  const firstNumber = lowest > numbers.length ? lowest : 1;
  const numExpected = Math.max(...numbers) - firstNumber + 1;
  const isPartial = images.length < numExpected && !isPhantom(images[0]);
  return isPartial ? [`only ${images.length} of its ${numExpected} slices found`] : [];
}

/** @param {SliceHeader} header */
export function isPhantom({ attributes }) {
  const isNamedSo = /phantom/i.test(attributes.text("SeriesDescription"));
  return isNamedSo || attributes.text("QualityControlImage") === "YES";
}

/**
 * Return the header by which a segmentation refers to a slice, or to a frame of a file.
 * @param {SliceHeader} slice
 * @returns {DicomHeader}
 */
export function referenceHeader({ attributes, frameIndex, positionLpsMm }) {
  const header = attributes.toHeader();
  if (frameIndex === null) return header;
  return {
    ...header,
    [DICTIONARY.ImagePositionPatient.tag]: [...utf8(positionLpsMm.join("\\"))],
    [DICTIONARY.ReferencedFrameNumber.tag]: [...utf8(String(frameIndex + 1))],
  };
}

/**
 * Return a phrase for each property of the slices that makes measurements less reliable.
 * @param {SliceSelection} selection
 */
function remarksOnCtSlices({ slices, isAxial, thicknessMm, spacingMm }) {
  const remarks = [];
  if (slices.some(({ intercept }) => Number.isNaN(intercept))) {
    remarks.push("it has no RescaleIntercept, so its values were treated as HU");
  }
  if (slices.some(({ attributes }) => attributes.text("LossyImageCompression") === "01")) {
    remarks.push("its compression was lossy, which can hide faint nodules");
  }
  if (!isAxial) remarks.push("its slices aren't axial: an axial series gives more precise sizes");
  if (thicknessMm && spacingMm > MAX_SPACING_PER_THICKNESS * thicknessMm) {
    remarks.push(
      `its slices of ${roundTo(thicknessMm, 3)} mm are ${roundTo(spacingMm, 3)} mm apart: ` +
        "what lies between them isn't shown",
    );
  }
  return remarks;
}
