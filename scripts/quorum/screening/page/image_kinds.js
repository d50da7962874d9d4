// Tell from its header what a DICOM image is, as quorum.images.dicom.image_kinds does.
/** @import { SliceHeader } from "./dicom_slices.js" */
import { ORTHONORMAL_TOLERANCE, SERIES_WORDS } from "./constants.js";
import { dot } from "./numbers.js";

/**
 * Return whether a regular expression matches a text's words. The text is first reduced to its
 * words in upper case, with a space before and after each, so " MIP " matches only a whole word.
 * @param {string} text
 * @param {string} pattern
 */
export function hasWords(text, pattern) {
  const words = text.toUpperCase().match(/[A-Z]+/g) ?? [];
  return new RegExp(pattern).test(` ${words.join(" ")} `);
}

/** @param {SliceHeader} image */
export function isCt({ attributes }) {
  return ["CT", ""].includes(attributes.text("Modality"));
}

/**
 * Return whether a CT image is named as an average over time.
 * @param {SliceHeader} image
 */
export function isAverage(image) {
  const isReformat = hasWords(image.imageType, SERIES_WORDS.reformat);
  return isCt(image) && isNamed(image, SERIES_WORDS.average) && !isReformat;
}

/**
 * Return why an image is no slice of a volume; undefined if it is one.
 * @param {SliceHeader} image
 * @param {boolean} isHu Whether a CT is wanted; otherwise MR or PET.
 */
export function whyNoSlice(image, isHu) {
  const { attributes, imageType, rescaleType } = image;
  const modality = attributes.text("Modality");
  if (isHu && !isCt(image)) return `it is no CT, but ${modality}`;
  if (!isHu && modality === "CT") return "it is a CT, and no MR or PET";
  if (hasWords(imageType, " LOCALIZER ")) return "it is a localizer";
  if (isNamed(image, SERIES_WORDS.projection) || hasWords(imageType, SERIES_WORDS.projectionType)) {
    return "it is a projection, in which lesions look larger than they are";
  }
  const isMap =
    isNamed(image, SERIES_WORDS.material) || rescaleType.match(SERIES_WORDS.materialUnit);
  if (isHu && isMap) return "its values aren't HU, but a map that was computed from them";
  const isGrey = attributes.text("PhotometricInterpretation").startsWith("MONOCHROME");
  if (attributes.number("SamplesPerPixel") > 1 || !isGrey) return "its pixels are colours";
  return whyNoGeometry(image);
}

/**
 * @param {SliceHeader} image
 * @param {string} pattern
 */
function isNamed({ attributes, imageType }, pattern) {
  return hasWords(imageType, pattern) || hasWords(attributes.text("SeriesDescription"), pattern);
}

/** @param {SliceHeader} image */
function whyNoGeometry({ positionLpsMm, orientation, pixelSpacingMm }) {
  if (![...positionLpsMm, ...orientation].every(Number.isFinite)) {
    return "its images have no position or orientation, like a screenshot or a dose report";
  }
  if (!pixelSpacingMm.every((mm) => mm > 0)) {
    return "its images have no PixelSpacing, so sizes are unknown";
  }
  const right = orientation.slice(0, 3);
  const down = orientation.slice(3);
  const deviations = [dot(right, right) - 1, dot(down, down) - 1, dot(right, down)];
  if (deviations.some((deviation) => Math.abs(deviation) > ORTHONORMAL_TOLERANCE)) {
    return "its ImageOrientationPatient isn't two perpendicular directions";
  }
  return undefined;
}
