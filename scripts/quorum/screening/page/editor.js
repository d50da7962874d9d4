// The findings of the open scan, and all that the user can do with them.
/** @import { AnalysisClient } from "./analysis_client.js" */
/** @import { Columns, Finding, ListedFinding, Zyx } from "./types.js" */
/** @import { Viewer } from "./viewer.js" */
import { setVoxels } from "./brush.js";
import { MODELS } from "./constants.js";
import { ELEMENTS, createElement, showStatus } from "./dom.js";
import { renderDetails, renderListItem, toRows } from "./findings_list.js";
import { indexToLps } from "./geometry.js";
import { UndoHistory } from "./history.js";
import { containsVoxel } from "./masks.js";
import { errorMessage } from "./messages.js";

const NODULE_ZOOM = 3;

/**
 * Tell style sheets and tests how far the page is.
 * @param {"busy" | "done" | "failed"} state
 */
function setPageState(state) {
  document.body.dataset.state = state;
}

/**
 * Holds the findings of the open scan, and carries out the user's edits with undo and redo.
 *
 * Actions are queued: each begins when the one before it is done.
 */
export class Editor {
  #viewer;
  #analysis;
  /** @type {UndoHistory<ListedFinding[]>} */
  #history = new UndoHistory([]);
  /** @type {ListedFinding | null} */
  #selected = null;
  #scanName = "";
  #nextId = 0;
  #queue = Promise.resolve();

  /**
   * @param {Viewer} viewer
   * @param {AnalysisClient} analysis
   */
  constructor(viewer, analysis) {
    this.#viewer = viewer;
    this.#analysis = analysis;
  }

  get hasUnsavedChanges() {
    return this.#history.hasUnsavedChanges;
  }

  /**
   * Open a scan, and list its findings: those saved with it, or else the networks'.
   * @param {File[] | Promise<File[]>} files
   */
  open(files) {
    const question = "Your corrections aren't saved. Open another scan anyway?";
    if (this.hasUnsavedChanges && !confirm(question)) return;
    setPageState("busy");
    this.#enqueue(async () => {
      setPageState("busy");
      try {
        await this.#load(files);
        setPageState("done");
      } catch (error) {
        ELEMENTS.workspace.hidden = true;
        showStatus(`This can't be read: ${errorMessage(error)}.`);
        setPageState("failed");
      }
    });
  }

  /** Segment the nodule at the cursor; if a finding is there already, select it. */
  addAtCursor() {
    const voxel = this.#viewer.state.cursor;
    this.#enqueue(() => this.#addAt(voxel));
  }

  /**
   * Add the viewer's brush stroke to the selected finding's mask, or erase it from that mask. If
   * nothing is selected, the brush starts a new finding, unless the page is for structures.
   * @param {"brush" | "eraser"} tool
   */
  applyBrushStroke(tool) {
    const voxels = this.#viewer.state.brushStroke;
    this.#viewer.update({ brushStroke: [] });
    if (voxels.length > 0) this.#enqueue(() => this.#paint(voxels, tool));
  }

  removeSelected() {
    this.#enqueue(() => this.#removeSelected());
  }

  undo() {
    this.#enqueue(() => {
      if (this.#history.canUndo) this.#travel(() => this.#history.undo(), "Undone.");
    });
  }

  redo() {
    this.#enqueue(() => {
      if (this.#history.canRedo) this.#travel(() => this.#history.redo(), "Redone.");
    });
  }

  /** Download the scan and its findings as one archive. */
  save() {
    this.#enqueue(async () => {
      const reader = ELEMENTS.reader.value.trim().replace(/[^\p{L}\p{N}]+/gu, "-") || "me";
      showStatus("Saving.");
      const findings = this.#findings;
      const archive = await this.#analysis.call("save", findings, toRows(findings), reader);
      const link = createElement("a");
      link.href = URL.createObjectURL(archive);
      link.download = `${this.#scanName}_${reader}.zip`;
      link.click();
      this.#history.markAsSaved();
      showStatus(`Saved as ${link.download}.`);
    });
  }

  deselect() {
    this.#render(null);
  }

  get #findings() {
    return this.#history.current;
  }

  /**
   * Run an action after all earlier ones. If it fails, show its error in the status line.
   * @param {() => void | Promise<void>} action
   */
  #enqueue(action) {
    this.#queue = this.#queue.then(action).catch((error) => showStatus(errorMessage(error)));
  }

  /**
   * Open and show the scan in some files, then list its saved or newly detected findings.
   * @param {File[] | Promise<File[]>} files
   */
  async #load(files) {
    ELEMENTS.workspace.hidden = true;
    if (ELEMENTS.dropZone) ELEMENTS.limitations.replaceChildren();
    this.#startWith([]);
    const { scan, limitations, session } = await this.#analysis.call("open", await files);
    this.#scanName = scan.name;
    showLimitations(limitations);
    if (session?.reader) ELEMENTS.reader.value = session.reader;
    ELEMENTS.workspace.hidden = false;
    this.#setZoom(1);
    this.#viewer.open(scan);
    if (ELEMENTS.dropZone) ELEMENTS.status.scrollIntoView({ behavior: "instant" });

    const reading = session ?? (await this.#analysis.call("findAll"));
    showLimitations(reading.limitations);
    const { findings } = reading;
    this.#startWith(findings);
    const count = findings.length === 1 ? "1 finding." : `${findings.length || "No"} findings.`;
    showStatus(MODELS.segmentation ? `${count} Double-click on a nodule that was missed.` : count);
  }

  /**
   * Replace the findings, forget the undo history, and go to the first finding.
   * @param {Finding[]} findings
   */
  #startWith(findings) {
    this.#history = new UndoHistory(findings.map((finding) => this.#withId(finding)));
    if (findings.length > 0) this.#goTo(this.#findings[0]);
    else this.deselect();
  }

  /**
   * @param {Finding} finding
   * @returns {ListedFinding}
   */
  #withId(finding) {
    return { ...finding, id: this.#nextId++ };
  }

  /**
   * Segment the nodule at a voxel and add it to the list, or select the finding that is there.
   * @param {Zyx} voxel
   */
  async #addAt(voxel) {
    const existing = this.#findings.find(({ mask }) => mask && containsVoxel(mask, voxel));
    if (existing) {
      this.#render(existing);
      return;
    }
    if (!MODELS.segmentation) {
      showStatus("This page has no network for clicks. Use the brush.");
      return;
    }
    // A preview appears at once; the final mask and its ratings take a second or two.
    const point = indexToLps(this.#viewer.scan, voxel);
    const preview = { mask: await this.#analysis.call("previewAt", point) };
    this.#viewer.update({ overlays: [...this.#findings, preview], selected: preview });
    showStatus("Measuring.");

    const finding = await this.#analysis.call("findAt", point);
    if (finding) {
      this.#addOrReplace(this.#withId(finding));
      showStatus(`Segmented: ${finding.columns.diameter_mm?.toFixed(1)} mm.`);
    } else {
      this.#render(this.#selected);
      showStatus("No nodule could be segmented there. You can paint it with the brush.");
    }
  }

  /**
   * Paint or erase voxels in the selected finding, or paint a new one, and measure the result.
   * Erasing a whole mask is the same as removing its finding.
   * @param {Zyx[]} voxels
   * @param {"brush" | "eraser"} tool
   */
  async #paint(voxels, tool) {
    const selected = this.#selected;
    const lacksStructure = MODELS.wholeImage && !selected;
    const hasNothingToErase = tool === "eraser" && !selected?.mask;
    if (lacksStructure || hasNothingToErase) {
      showStatus("First choose a segmented finding in the list.");
      return;
    }
    const mask = setVoxels(selected?.mask, voxels, tool === "brush" ? 1 : 0);
    if (!mask) {
      this.#removeSelected();
      return;
    }
    // Only `probability` and `structure` are kept: the other columns described the old mask.
    /** @type {Columns} */
    const columns = {
      probability: selected?.columns.probability ?? null,
      ...(await this.#analysis.call("measure", mask)),
      is_segmented: true,
      is_corrected: true,
    };
    if (selected?.columns.structure) columns.structure = selected.columns.structure;
    // A better outline doesn't tell an opacity from fluid or collapsed lung.
    if (selected?.columns.kind === "indeterminate opacity") columns.kind = selected.columns.kind;
    this.#addOrReplace({ id: selected?.id ?? this.#nextId++, columns, mask });
    showStatus(`Corrected: ${columns.volume_mm3?.toFixed(0)} mm³.`);
  }

  #removeSelected() {
    if (!this.#selected) return;
    const { id, columns } = this.#selected;
    const { structure } = columns;
    if (structure) {
      // A structure stays in the list, so that it can be painted anew.
      this.#addOrReplace({ id, columns: { structure, probability: null, is_segmented: false } });
    } else {
      this.#history.push(this.#findings.filter((finding) => finding.id !== id));
      this.deselect();
    }
    showStatus("Removed.");
  }

  /**
   * Put a finding in the place of the one with its id, or else at the end, and select it.
   * @param {ListedFinding} finding
   */
  #addOrReplace(finding) {
    const findings = this.#findings;
    const position = findings.findIndex(({ id }) => id === finding.id);
    this.#history.push(position < 0 ? [...findings, finding] : findings.with(position, finding));
    this.#render(finding);
  }

  /**
   * Undo or redo by calling `move`, and show the result. If no finding was selected, select the one
   * that this step brought back, if any.
   * @param {() => void} move
   * @param {string} status
   */
  #travel(move, status) {
    const before = this.#findings;
    move();
    const restored = this.#findings.find((finding) => !before.includes(finding));
    this.#render(this.#selected ?? restored ?? null);
    showStatus(status);
  }

  /**
   * Select a finding, and move the viewer to it.
   * @param {ListedFinding} finding
   */
  #goTo(finding) {
    this.#render(finding);
    const { center_lps_mm, structure } = finding.columns;
    if (!center_lps_mm) return;
    this.#viewer.centerOn(center_lps_mm);
    if (!structure && this.#viewer.state.zoom === 1) this.#setZoom(NODULE_ZOOM);
  }

  /** @param {number} zoom */
  #setZoom(zoom) {
    ELEMENTS.zoom.valueAsNumber = zoom;
    this.#viewer.update({ zoom });
  }

  /**
   * Show the current findings in the list and in the viewer.
   * @param {ListedFinding | null} toSelect The finding with its id is selected, if there is one.
   */
  #render(toSelect) {
    const findings = this.#findings;
    const rows = toRows(findings);
    const position = findings.findIndex(({ id }) => id === toSelect?.id);
    this.#selected = position < 0 ? null : findings[position];
    window.quorum = { findings: rows };

    const items = findings.map((finding, i) =>
      renderListItem(rows[i], i === position, () => {
        this.#goTo(finding);
        // `#goTo` rebuilds the list, so the focus is given to the clicked button's replacement.
        ELEMENTS.list.querySelectorAll("button")[i].focus();
      }),
    );
    ELEMENTS.list.replaceChildren(...items);
    ELEMENTS.details.replaceChildren(...(this.#selected ? renderDetails(rows[position]) : []));
    ELEMENTS.undo.disabled = !this.#history.canUndo;
    ELEMENTS.redo.disabled = !this.#history.canRedo;
    ELEMENTS.remove.disabled = !this.#selected;
    if (ELEMENTS.outdatedNote) ELEMENTS.outdatedNote.hidden = !this.#history.canUndo;
    this.#viewer.update({ overlays: findings, selected: this.#selected });
  }
}

/** @param {string[]} limitations */
function showLimitations(limitations) {
  ELEMENTS.limitations.replaceChildren(...limitations.map((text) => createElement("li", text)));
}
