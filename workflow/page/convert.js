// Converts DICOM files to volumes with dcm2niix, in a worker of its own: it converts only once.
import { readHeader, textOf } from "./dicom.js";

const SERIES = 0x0020000e, POSITION = 0x00200032, CONTRAST = 0x00180010, DESCRIPTION = 0x0008103e, IS_CONTROL = 0x00280300;

/** Return what limits the reading of a series, a sentence each. */
function notesOf(headers, count, isResampled, numSeries) {
  const contrast = textOf(headers[0]?.[CONTRAST]);
  return [
    numSeries > 1 && `The files hold ${numSeries} series; this is the largest.`,
    isResampled && "Slices are missing, unevenly spaced or tilted. They were interpolated: check the findings.",
    count < headers.length && `Only ${count} of the series' ${headers.length} files are used; the others are copies or don't fit.`,
    contrast && `Contrast agent (${contrast}): densities are higher than without.`,
  ].filter(Boolean);
}

self.onmessage = async ({ data: { parts, files, isHu } }) => {
  try {
    const { default: start } = await import(URL.createObjectURL(parts["dicom.mjs"]));
    const wasmBinary = await parts["dicom.wasm"].arrayBuffer(), quiet = () => {};
    const { FS, callMain } = await start({ wasmBinary, locateFile: (name) => name, print: quiet, printErr: quiet });
    ["/in", "/out"].forEach((folder) => FS.mkdir(folder));
    const all = [];
    for (const [k, file] of files.entries()) {
      const content = await file.arrayBuffer();
      all.push(readHeader(content));
      FS.writeFile(`/in/${k}`, new Uint8Array(content), { canOwn: true });
    }
    try {
      callMain(["-f", "%j", "-z", "n", "-b", "y", "-ba", "n", "-o", "/out", "/in"]);
    } catch {
      // It stops where it finds nothing to convert; what is missing is said below.
    }
    const names = FS.readdir("/out"), about = (name) => JSON.parse(FS.readFile(`/out/${name}`, { encoding: "utf8" }));
    const series = names.filter((name) => name.endsWith(".json")).map((name) => ({ ...about(name), name: name.slice(0, -5) }))
      .filter(({ Modality, name }) => (Modality === "CT") === isHu && names.includes(`${name}.nii`))
      .map((one) => ({ ...one, size: FS.stat(`/out/${one.name}.nii`).size })).sort((a, b) => b.size - a.size);
    const where = files.length > 1 ? `these ${files.length} files` : files[0].name;
    if (!series.length) throw new Error(`there is no complete ${isHu ? "CT" : "MR or PET"} series in ${where}; choose DICOM files, a zip of them, or a NIfTI volume`);
    // After a gantry tilt, or with uneven slices, there is a second, straight volume.
    const { name } = series[0], best = names.findLast((other) => other.startsWith(name) && /_(Tilt|Eq)\w*\.nii$/.test(other)) ?? `${name}.nii`;
    const nifti = FS.readFile(`/out/${best}`), uid = series[0].SeriesInstanceUID, headers = all.filter((header) => textOf(header[SERIES]) === uid);
    const limits = notesOf(headers, new DataView(nifti.buffer).getInt16(46, true), best !== `${name}.nii`, series.length);
    const isPhantom = /phantom/i.test(textOf(headers[0]?.[DESCRIPTION])) || textOf(headers[0]?.[IS_CONTROL]) === "YES";
    // A segmentation can only refer to single slices.
    self.postMessage({ nifti, name: uid ?? name, limits, isPhantom, headers: headers.filter((header) => header[POSITION]) }, [nifti.buffer]);
  } catch (error) {
    self.postMessage({ error: String(error?.message ?? error) });
  }
};
