// Read the volume files with a header of text: NRRD (3D Slicer) and MetaImage (LUNA16).
/** @import { Bytes } from "./types.js" */
/** @import { Affine, NumberType, VolumeFile } from "./volume_files.js" */
import { AXES } from "./arrays.js";
import { decompress, latin1 } from "./bytes.js";
import { GEOMETRY_DOUBTS } from "./constants.js";
import { product, scaled } from "./numbers.js";
import { isIdentity, NUMBER_TYPES, swapRasLps } from "./volume_files.js";

const MAX_HEADER_BYTES = 65536;
const NO_HEADER = "it has no complete header";
/** @type {[RegExp, NumberType][]} Each type's names in both formats. */
const TYPE_NAMES = [
  [/^(met_char|signed char|int8(_t)?)$/, NUMBER_TYPES.int8],
  [/^(met_uchar|uchar|unsigned char|uint8(_t)?)$/, NUMBER_TYPES.uint8],
  [/^(met_short|(signed )?short( int)?|int16(_t)?)$/, NUMBER_TYPES.int16],
  [/^(met_ushort|ushort|unsigned short( int)?|uint16(_t)?)$/, NUMBER_TYPES.uint16],
  [/^(met_int|(signed )?int|int32(_t)?)$/, NUMBER_TYPES.int32],
  [/^(met_uint|uint|unsigned int|uint32(_t)?)$/, NUMBER_TYPES.uint32],
  [/^(met_long_long|long ?long( int)?|int64(_t)?)$/, NUMBER_TYPES.int64],
  [/^(met_)?float$/, NUMBER_TYPES.float32],
  [/^(met_)?double$/, NUMBER_TYPES.float64],
];

/**
 * Return what a .nrrd or .nhdr file holds.
 * @param {File} file
 * @param {File[]} neighbours The files in its folder, of which one may have its voxels.
 * @returns {Promise<VolumeFile>}
 */
export async function readNrrd(file, neighbours) {
  const { fields, rest } = await readTextHeader(file, /\r?\n\r?\n|$/, ":");
  const lengths = numbersIn(fields.get("sizes"));
  const directions = fields.get("space directions") ?? "";
  const encoding = fields.get("encoding") ?? "";
  // A first axis without a direction holds channels.
  if (directions.startsWith("none") || !["raw", "gzip", "gz"].includes(encoding)) {
    throw new Error("this page can't read such an NRRD file; convert it to NIfTI");
  }
  const isRas = /^(RAS|right-anterior-superior)/.test(fields.get("space") ?? "");
  const isLas = /^(LAS|left-anterior-superior)/.test(fields.get("space") ?? "");
  // One vector per axis, as in "(0.7,0,0) (0,0.7,0) (0,0,2.5)". Without them, `spacings` is used.
  const steps = directions.match(/\(.*?\)/g)?.map(numbersIn);
  const origin = numbersIn(fields.get("space origin") ?? "0 0 0");
  const spatialSteps = (steps ?? stepsOf(fields.get("spacings"))).slice(0, 3);
  // Convert to LPS, which any space other than RAS and LAS is taken to be.
  const affine = [...spatialSteps, origin].map(([x, y, z]) =>
    isRas ? swapRasLps([x, y, z]) : [x, isLas ? -y : y, z],
  );
  const dataName = fields.get("data file") ?? fields.get("datafile");
  const stored = dataName ? findDataFile(dataName, neighbours) : rest;
  return {
    ...describe(lengths, affine, fields.get("type")),
    bytes: await readBytes(stored, encoding === "raw" ? undefined : "gzip"),
    isLittleEndian: fields.get("endian") !== "big",
  };
}

/**
 * Return what a .mha or .mhd file holds.
 * @param {File} file
 * @param {File[]} neighbours The files in its folder, of which one may have its voxels.
 * @returns {Promise<VolumeFile>}
 */
export async function readMetaImage(file, neighbours) {
  const { fields, rest } = await readTextHeader(file, /ElementDataFile.*(\r?\n|$)/, "=");
  if (Number(fields.get("elementnumberofchannels") ?? 1) > 1) {
    throw new Error("this page can't read a MetaImage with channels; convert it to NIfTI");
  }
  const lengths = numbersIn(fields.get("dimsize"));
  const steps = stepsOf(
    fields.get("elementspacing") ?? fields.get("elementsize"),
    fields.get("transformmatrix") ?? fields.get("orientation") ?? fields.get("rotation"),
  );
  const origin = fields.get("offset") ?? fields.get("position") ?? fields.get("origin") ?? "0 0 0";
  const dataName = fields.get("elementdatafile") ?? "";
  const stored = dataName.toUpperCase() === "LOCAL" ? rest : findDataFile(dataName, neighbours);
  const byteOrder = fields.get("binarydatabyteordermsb") ?? fields.get("elementbyteordermsb");
  const isCompressed = /true/i.test(fields.get("compresseddata") ?? "");
  return {
    ...describe(lengths, [...steps, numbersIn(origin).slice(0, 3)], fields.get("elementtype")),
    bytes: await readBytes(stored, isCompressed ? "deflate" : undefined),
    isLittleEndian: !/true/i.test(byteOrder ?? ""),
  };
}

/**
 * Return a header's values by their names in lower case, and the rest of the file.
 * @param {File} file
 * @param {RegExp} lastLine What the header ends with.
 * @param {string} separator Between a name and its value.
 */
async function readTextHeader(file, lastLine, separator) {
  const start = latin1(new Uint8Array(await file.slice(0, MAX_HEADER_BYTES).arrayBuffer()));
  const end = lastLine.exec(start);
  if (!end) throw new Error(NO_HEADER);
  const numBytes = end.index + end[0].length;
  /** @type {Map<string, string>} */
  const fields = new Map();
  for (const line of start.slice(0, numBytes).split("\n")) {
    const [name, ...valueParts] = line.split(separator);
    fields.set(name.trim().toLowerCase(), valueParts.join(separator).trim());
  }
  return { fields, rest: file.slice(numBytes) };
}

/**
 * Return the numbers in a header's value, such as "512 512 133" or "(0.7,0,0) (0,0.7,0)".
 * @param {string | undefined} text
 */
function numbersIn(text) {
  if (text === undefined) throw new Error(NO_HEADER);
  return (text.match(/[^\s(),]+/g) ?? []).map(Number);
}

/**
 * Return the three vectors [mm] from a voxel to the next column, row and slice.
 * @param {string} spacingText A number for each axis.
 * @param {string} directionText A unit vector for each axis.
 */
function stepsOf(spacingText = "1 1 1", directionText = "1 0 0 0 1 0 0 0 1") {
  const spacingsMm = numbersIn(spacingText);
  const directions = numbersIn(directionText);
  const numAxes = Math.sqrt(directions.length);
  return AXES.map((axis) => {
    const first = axis * numAxes;
    return scaled(directions.slice(first, first + 3), spacingsMm[axis]);
  });
}

/**
 * Return a `VolumeFile`'s shape, geometry and number type from an NRRD or MetaImage header.
 * @param {number[]} lengths Of the axes, the fastest first.
 * @param {Affine} affine
 * @param {string} typeName
 */
function describe(lengths, affine, typeName = "") {
  const type = TYPE_NAMES.find(([names]) => names.test(typeName.toLowerCase()))?.[1];
  if (!type) throw new Error(`this page can't read voxels of the type ${typeName}`);
  const [numColumns, numRows = 1, numSlices = 1, ...furtherLengths] = lengths;
  return {
    shape: [numSlices, numRows, numColumns],
    numVolumes: product(furtherLengths),
    affine,
    doubt: isIdentity(affine) ? GEOMETRY_DOUBTS.sizeUnknown : undefined,
    type,
    slope: 1,
    intercept: 0,
  };
}

/**
 * @param {string} name
 * @param {File[]} neighbours
 */
function findDataFile(name, neighbours) {
  const file = neighbours.find((neighbour) => neighbour.name.split("/").at(-1) === name);
  if (!file) throw new Error(`its voxels are in ${name}; choose that file too`);
  return file;
}

/**
 * @param {Blob} stored
 * @param {CompressionFormat | undefined} compression
 * @returns {Promise<Bytes>}
 */
async function readBytes(stored, compression) {
  try {
    const content = compression ? decompress(stored, compression) : stored.arrayBuffer();
    return new Uint8Array(await content);
  } catch (cause) {
    throw new Error("the file is incomplete", { cause });
  }
}
