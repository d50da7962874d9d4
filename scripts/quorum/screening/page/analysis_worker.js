// The worker that opens, analyses and saves the scan, so that the page stays responsive.
//
// Its first message is the page's `Assets`. Each later one is a `Call` of a method of `Service`.
/** @import { Assets, BoxMask, DicomHeader, Finding, Lps, Row, Scan } from "./types.js" */
import { NoduleAnalysis, StructureAnalysis } from "./analysis.js";
import { writeArchive } from "./archive.js";
import { MODELS } from "./constants.js";
import { errorMessage } from "./messages.js";
import { Networks } from "./networks.js";
import { openScan } from "./open_scan.js";

/** @typedef {Exclude<keyof Service, "device">} Method */
/** @typedef {{id: number, method: Method, args: unknown[]}} Call */
/**
 * What the worker sends: progress, or the end of a call.
 * @typedef {{progress: string}
 *   | {id: number, result: unknown, device: string}
 *   | {id: number, error: string}} Message
 */

/** @param {Message} message */
function send(message) {
  self.postMessage(message);
}

/** @param {string} progress */
function reportProgress(progress) {
  send({ progress });
}

/** What the page can ask for. All methods but `open` are about the scan that was opened last. */
export class Service {
  #assets;
  #networks;
  /**
   * @type {{scan: Scan, limitations: string[], headers?: DicomHeader[],
   *   analysis?: NoduleAnalysis | StructureAnalysis} | null}
   */
  #opened = null;

  /** @param {Assets} assets */
  constructor(assets) {
    this.#assets = assets;
    this.#networks = new Networks(assets);
  }

  get device() {
    return this.#networks.device;
  }

  /**
   * Return the scan in some files, what limits its reading, and the session saved with it, if any.
   * @param {File[]} files
   */
  async open(files) {
    // Free the last scan's memory first.
    this.#opened = null;
    reportProgress("Opening the files.");
    const { scan, session, headers, remarks, repairs } = await openScan(files, this.#assets);
    this.#opened = { scan, limitations: [], headers };
    const limitations = session?.limitations ?? [
      ...remarks,
      ...this.#analysis.limitations,
      ...repairs,
    ];
    this.#opened.limitations = limitations;
    return { scan, limitations, session };
  }

  /** Return the scan's findings, and all its limitations, to which the search can add. */
  async findAll() {
    const findings = await this.#analysis.findAll(reportProgress);
    const limitations = [...new Set([...this.#current.limitations, ...this.#analysis.limitations])];
    this.#current.limitations = limitations;
    return { findings, limitations };
  }

  /** @param {Lps} point */
  previewAt(point) {
    return this.#nodules.previewAt(point);
  }

  /** @param {Lps} point */
  findAt(point) {
    return this.#nodules.findAt(point);
  }

  /** @param {BoxMask} mask */
  measure(mask) {
    return this.#analysis.measure(mask);
  }

  /**
   * Return the zip archive to save.
   * @param {Finding[]} findings
   * @param {Row[]} rows
   * @param {string} reader
   */
  save(findings, rows, reader) {
    const { scan, limitations, headers } = this.#current;
    const session = { scanName: scan.name, reader, limitations, headers, findings };
    return writeArchive(scan, session, rows);
  }

  get #current() {
    if (!this.#opened) throw new Error("no scan is open");
    return this.#opened;
  }

  /**
   * The open scan's analysis. It is created on first use, so that a saved reading can be shown
   * without segmenting the lungs.
   */
  get #analysis() {
    const opened = this.#current;
    opened.analysis ??= this.#analyze(opened.scan);
    return opened.analysis;
  }

  /** @param {Scan} scan */
  #analyze(scan) {
    if (MODELS.wholeImage) return new StructureAnalysis(scan, MODELS.wholeImage, this.#networks);
    reportProgress("Looking for the lungs.");
    return new NoduleAnalysis(scan, this.#networks);
  }

  /** The open scan's analysis, which must be a `NoduleAnalysis`. */
  get #nodules() {
    const analysis = this.#analysis;
    if (analysis instanceof NoduleAnalysis) return analysis;
    throw new Error("this page isn't for nodules");
  }
}

self.onmessage = (/** @type {MessageEvent<Assets>} */ { data: assets }) => {
  const service = new Service(assets);
  self.onmessage = async (/** @type {MessageEvent<Call>} */ { data: { id, method, args } }) => {
    try {
      const result = await Reflect.apply(service[method], service, args);
      send({ id, result, device: service.device });
    } catch (error) {
      send({ id, error: errorMessage(error) });
    }
  };
};
