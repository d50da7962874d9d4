// Read DICOM headers, and write data sets (explicit VR, little endian).

const LONG = ["OB", "OD", "OF", "OL", "OV", "OW", "SQ", "SV", "UC", "UN", "UR", "UT", "UV"];
const NUMBERS = { US: [2, "setUint16"], UL: [4, "setUint32"], FD: [8, "setFloat64"] };
const IMPLICIT = "1.2.840.10008.1.2", EXPLICIT = "1.2.840.10008.1.2.1", UNKNOWN = 0xffffffff, LONGEST = 256;
const ITEM = 0xfffee000, END_OF_ITEM = 0xfffee00d, END_OF_SEQUENCE = 0xfffee0dd, PIXELS = 0x7fe00010, SYNTAX = 0x00020010;

export const textOf = (bytes = []) => new TextDecoder("latin1").decode(Uint8Array.from(bytes)).replace(/[\0 ]+$/, "");

/** Return the bytes of a file's own attributes by tag; long ones and those in sequences are left out. */
export function readHeader(buffer) {
  const view = new DataView(buffer), bytes = new Uint8Array(buffer), found = {};
  let at = textOf(bytes.subarray(128, 132)) === "DICM" ? 132 : 0, isImplicit = !at && !/^[A-Z]{2}$/.test(textOf(bytes.subarray(4, 6))), depth = 0;
  while (at + 12 <= buffer.byteLength) {
    const tag = view.getUint16(at, true) * 65536 + view.getUint16(at + 2, true), isItem = tag >= ITEM;
    if (tag === PIXELS) break;
    isImplicit ||= tag > 0x0002ffff && textOf(found[SYNTAX]) === IMPLICIT;
    const isShort = isItem || isImplicit, isLong = !isShort && LONG.includes(textOf(bytes.subarray(at + 4, at + 6)));
    const size = isShort ? view.getUint32(at + 4, true) : isLong ? view.getUint32(at + 8, true) : view.getUint16(at + 6, true);
    at += isLong ? 12 : 8;
    if (tag === END_OF_SEQUENCE) depth--;
    else if (size === UNKNOWN && !isItem) depth++;
    else if (!isItem || (size !== UNKNOWN && tag !== END_OF_ITEM)) {
      if (!depth && size <= LONGEST) found[tag] = [...bytes.subarray(at, at + size)];
      at += size;
    }
  }
  return found;
}

/** Return the bytes of attributes [tag, VR, value]; a sequence's value is a list of such lists. */
function encode(attributes) {
  const parts = attributes.sort(([a], [b]) => a - b).flatMap(([tag, vr, value]) => {
    const content = contentOf(vr, value), head = new DataView(new ArrayBuffer(LONG.includes(vr) ? 12 : 8));
    head.setUint16(0, tag >>> 16, true);
    head.setUint16(2, tag & 0xffff, true);
    [0, 1].forEach((k) => head.setUint8(4 + k, vr.charCodeAt(k)));
    if (head.byteLength === 12) head.setUint32(8, content.length, true);
    else head.setUint16(6, content.length, true);
    return [new Uint8Array(head.buffer), content];
  });
  return join(parts);
}

function join(parts) {
  const found = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => { found.set(part, at); return at + part.length; }, 0);
  return found;
}

function contentOf(vr, value) {
  if (vr === "SQ") {
    return join(value.flatMap((item) => {
      const content = encode(item), head = new DataView(new ArrayBuffer(8));
      head.setUint16(0, 0xfffe, true);
      head.setUint16(2, 0xe000, true);
      head.setUint32(4, content.length, true);
      return [new Uint8Array(head.buffer), content];
    }));
  }
  if (NUMBERS[vr]) {
    const [size, write] = NUMBERS[vr], values = [value].flat(), view = new DataView(new ArrayBuffer(size * values.length));
    values.forEach((one, k) => view[write](k * size, one, true));
    return new Uint8Array(view.buffer);
  }
  const bytes = value instanceof Uint8Array ? value : new TextEncoder().encode([value].flat().join("\\"));
  const even = new Uint8Array(bytes.length + bytes.length % 2).fill(vr === "UI" || vr === "OB" ? 0 : 32);
  even.set(bytes);
  return even;
}

/** Return a new unique identifier (PS3.5 B.2). */
export const newUid = () => `2.25.${crypto.getRandomValues(new BigUint64Array(2)).reduce((high, low) => (high << 64n) + low)}`;

/** Return a DICOM file of attributes. */
export function writeDicom(attributes) {
  const valueOf = (tag) => attributes.find(([own]) => own === tag)[2];
  const meta = encode([
    [0x00020001, "OB", Uint8Array.of(0, 1)], [0x00020002, "UI", valueOf(0x00080016)], [0x00020003, "UI", valueOf(0x00080018)],
    [SYNTAX, "UI", EXPLICIT], [0x00020012, "UI", "2.25.201779406712317812903"],
  ]);
  return join([new Uint8Array(128), new TextEncoder().encode("DICM"), encode([[0x00020000, "UL", meta.length]]), meta, encode(attributes)]);
}
