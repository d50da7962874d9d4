// Measure a distance within a slice, by dragging or with the keyboard.
/** @import { Grid, Zyx } from "./types.js" */
/** @import { Pane, Viewer } from "./viewer.js" */
import { AXES } from "./arrays.js";
import { ELEMENTS, showStatus } from "./dom.js";

/**
 * @typedef {object} Ruler
 * @property {number} normal The scan's axis that is perpendicular to its slice.
 * @property {Zyx} from A fractional index, like `to`.
 * @property {Zyx} to
 */

/**
 * @param {Grid} grid
 * @param {Ruler} ruler
 */
export function rulerLengthMm({ spacingMm }, { from, to }) {
  return Math.hypot(...AXES.map((axis) => (to[axis] - from[axis]) * spacingMm[axis]));
}

/**
 * Let the user draw a ruler by dragging on a viewer's canvas, while the ruler tool is chosen.
 * @param {Viewer} viewer
 * @param {HTMLCanvasElement} canvas
 */
export function connectRuler(viewer, canvas) {
  /** @type {{pane: Pane, from: Zyx} | null} */
  let drag = null;
  canvas.addEventListener("pointerdown", (event) => {
    if (ELEMENTS.tool.value !== "ruler") return;
    const pane = viewer.paneAt(event);
    drag = { pane, from: viewer.indexAt(event, pane) };
    canvas.setPointerCapture(event.pointerId);
    viewer.update({ ruler: null });
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return;
    const { pane, from } = drag;
    showRuler(viewer, { normal: pane.normal, from, to: viewer.indexAt(event, pane) });
  });
  canvas.addEventListener("lostpointercapture", () => {
    drag = null;
  });
}

/**
 * End the ruler at the cursor if it was begun in this slice; otherwise begin one there.
 * @param {Viewer} viewer
 */
export function setRulerEndAtCursor(viewer) {
  const { cursor, ruler } = viewer.state;
  const { normal } = viewer.mainPane;
  const isInSlice = ruler?.normal === normal && ruler.from[normal] === cursor[normal];
  // The first key press leaves a ruler of length 0, which waits for its second end.
  const isBegun = isInSlice && rulerLengthMm(viewer.scan, ruler) === 0;
  showRuler(viewer, { normal, from: isBegun ? ruler.from : cursor, to: cursor });
}

/**
 * @param {Viewer} viewer
 * @param {Ruler} ruler
 */
function showRuler(viewer, ruler) {
  viewer.update({ ruler });
  showStatus(`Ruler: ${rulerLengthMm(viewer.scan, ruler).toFixed(1)} mm.`);
}
