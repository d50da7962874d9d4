// Read DICOM headers and write DICOM files (PS3.5 and PS3.10), in little endian.
/** @import { Keyword } from "./dicom_dictionary.js" */
/** @import { Bytes, DicomHeader } from "./types.js" */
import { concatenate, uint16, uint32, utf8 } from "./bytes.js";
import { DICTIONARY } from "./dicom_dictionary.js";

const PREAMBLE_LENGTH = 128;
const PREFIX = "DICM";
const IMPLICIT_VR_LITTLE_ENDIAN = "1.2.840.10008.1.2";
const EXPLICIT_VR_LITTLE_ENDIAN = "1.2.840.10008.1.2.1";
const IMPLEMENTATION_CLASS_UID = "2.25.201779406712317812903";
const LAST_FILE_META_TAG = 0x0002ffff;
const ITEM = 0xfffee000;
const ITEM_DELIMITER = 0xfffee00d;
const SEQUENCE_DELIMITER = 0xfffee0dd;
const UNDEFINED_LENGTH = 0xffffffff;
/** With an explicit VR, these have a length of 32 bits, and all others one of 16. */
const LONG_VRS = ["OB", "OD", "OF", "OL", "OV", "OW", "SQ", "SV", "UC", "UN", "UR", "UT", "UV"];
/** Tag, VR and length of an element with such a VR. */
const LONG_ELEMENT_HEADER_BYTES = 12;
const ELEMENT_HEADER_BYTES = 8;
/** Longer values aren't read: the page needs none of them. */
const MAX_VALUE_BYTES = 256;

/**
 * Attributes by keyword. Bytes are written as they are; a sequence is a list of data sets.
 * @typedef {string | number | Uint8Array | string[] | number[] | Dataset[]} Value
 * @typedef {{[Name in Keyword]?: Value}} Dataset
 */

/** @param {Uint8Array} bytes */
function decodeText(bytes) {
  return new TextDecoder("latin1").decode(bytes).replace(/[\0 ]+$/, "");
}

/**
 * Return an attribute's bytes; none if it is absent.
 * @param {DicomHeader} header
 * @param {Keyword} keyword
 */
export function bytesOf(header, keyword) {
  return Uint8Array.from(header[DICTIONARY[keyword].tag] ?? []);
}

/**
 * Return an attribute's text without its padding; "" if it is absent.
 * @param {DicomHeader} header
 * @param {Keyword} keyword
 */
export function textOf(header, keyword) {
  return decodeText(bytesOf(header, keyword));
}

/**
 * Return a file's attributes up to its pixels, except long ones and those in sequences.
 * @param {Bytes} file If it isn't DICOM, the result is meaningless, but nothing is thrown.
 * @returns {DicomHeader}
 */
export function readHeader(file) {
  const dataStart = PREAMBLE_LENGTH + PREFIX.length;
  const hasFileMeta = decodeText(file.subarray(PREAMBLE_LENGTH, dataStart)) === PREFIX;
  const beginsWithVr = /^[A-Z]{2}$/.test(decodeText(file.subarray(4, 6)));
  /** @type {DicomHeader} */
  const header = {};
  let position = hasFileMeta ? dataStart : 0;
  let isImplicit = !hasFileMeta && !beginsWithVr;
  let sequenceDepth = 0;

  while (position + LONG_ELEMENT_HEADER_BYTES <= file.length) {
    const element = new DataView(file.buffer, file.byteOffset + position);
    const tag = element.getUint16(0, true) * 0x10000 + element.getUint16(2, true);
    if (tag === DICTIONARY.PixelData.tag) break;
    // The file meta information always has explicit VRs.
    if (tag > LAST_FILE_META_TAG) {
      isImplicit ||= textOf(header, "TransferSyntaxUID") === IMPLICIT_VR_LITTLE_ENDIAN;
    }
    const isItemOrDelimiter = tag >= ITEM;
    const { headerBytes, length } = readLength(element, !isImplicit && !isItemOrDelimiter);
    position += headerBytes;

    // What has a length is skipped as a whole. What has none is entered, and ends in a delimiter.
    if (tag === SEQUENCE_DELIMITER) {
      sequenceDepth--;
    } else if (length === UNDEFINED_LENGTH) {
      if (!isItemOrDelimiter) sequenceDepth++;
    } else if (tag !== ITEM_DELIMITER) {
      if (sequenceDepth === 0 && length <= MAX_VALUE_BYTES) {
        header[tag] = [...file.subarray(position, position + length)];
      }
      position += length;
    }
  }
  return header;
}

/**
 * Return the length of an element's value, and the number of bytes before that value.
 * @param {DataView} element It begins with the tag.
 * @param {boolean} hasVr
 */
function readLength(element, hasVr) {
  if (!hasVr) return { headerBytes: ELEMENT_HEADER_BYTES, length: element.getUint32(4, true) };
  const vr = String.fromCharCode(element.getUint8(4), element.getUint8(5));
  if (LONG_VRS.includes(vr)) {
    return { headerBytes: LONG_ELEMENT_HEADER_BYTES, length: element.getUint32(8, true) };
  }
  return { headerBytes: ELEMENT_HEADER_BYTES, length: element.getUint16(6, true) };
}

/** Return a new random UID (PS3.5 B.2). */
export function newUid() {
  const [high, low] = crypto.getRandomValues(new BigUint64Array(2));
  return `2.25.${(high << 64n) + low}`;
}

/**
 * Return a DICOM file, with explicit VRs.
 * @param {Dataset} dataset
 */
export function writeDicom(dataset) {
  const fileMeta = encodeDataset({
    FileMetaInformationVersion: Uint8Array.of(0, 1),
    MediaStorageSOPClassUID: dataset.SOPClassUID,
    MediaStorageSOPInstanceUID: dataset.SOPInstanceUID,
    TransferSyntaxUID: EXPLICIT_VR_LITTLE_ENDIAN,
    ImplementationClassUID: IMPLEMENTATION_CLASS_UID,
  });
  return concatenate([
    new Uint8Array(PREAMBLE_LENGTH),
    utf8(PREFIX),
    encodeDataset({ FileMetaInformationGroupLength: fileMeta.length }),
    fileMeta,
    encodeDataset(dataset),
  ]);
}

/**
 * @param {Dataset} dataset
 * @returns {Bytes}
 */
function encodeDataset(dataset) {
  const attributes = /** @type {[Keyword, Value][]} */ (Object.entries(dataset));
  attributes.sort(([a], [b]) => DICTIONARY[a].tag - DICTIONARY[b].tag);
  const chunks = attributes.flatMap(([keyword, value]) => {
    const { tag, vr } = DICTIONARY[keyword];
    const bytes = padToEvenLength(encodeValue(value, vr), vr);
    const length = LONG_VRS.includes(vr)
      ? [uint16(0), uint32(bytes.length)]
      : [uint16(bytes.length)];
    return [encodeTag(tag), utf8(vr), ...length, bytes];
  });
  return concatenate(chunks);
}

/** @param {number} tag */
function encodeTag(tag) {
  return concatenate([uint16(tag >>> 16), uint16(tag & 0xffff)]);
}

/** @param {Dataset} dataset */
function encodeItem(dataset) {
  const bytes = encodeDataset(dataset);
  return concatenate([encodeTag(ITEM), uint32(bytes.length), bytes]);
}

/**
 * @param {Value} value
 * @param {string} vr
 * @returns {Uint8Array}
 */
function encodeValue(value, vr) {
  if (value instanceof Uint8Array) return value;
  const values = Array.isArray(value) ? value : [value];
  switch (vr) {
    case "SQ":
      return concatenate(/** @type {Dataset[]} */ (values).map(encodeItem));
    case "AT":
      return concatenate(values.map(Number).map(encodeTag));
    case "US":
      return concatenate(values.map(Number).map(uint16));
    case "UL":
      return concatenate(values.map(Number).map(uint32));
    default:
      return utf8(values.join("\\"));
  }
}

/**
 * @param {Uint8Array} bytes
 * @param {string} vr
 */
function padToEvenLength(bytes, vr) {
  if (bytes.length % 2 === 0) return bytes;
  const padding = vr === "UI" || vr === "OB" ? "\0" : " ";
  return concatenate([bytes, utf8(padding)]);
}
