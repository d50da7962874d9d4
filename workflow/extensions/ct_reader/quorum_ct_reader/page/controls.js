// Connect the mouse, the keyboard and the report's controls to the viewer.
/** @import { Pane, Viewer } from "./viewer.js" */
import { ELEMENTS } from "./dom.js";
import { setRulerEndAtCursor } from "./ruler.js";

const SHIFT_STEP_VOX = 10;
const MAIN_BUTTON = 0;

/**
 * Let a mouse, pen or finger on the canvas move the cursor, unless the ruler is chosen.
 * @param {Viewer} viewer
 */
export function connectPointer(viewer) {
  const { canvas, tool } = ELEMENTS;
  /** @type {Pane | null} */
  let draggedPane = null;

  /** @param {PointerEvent} event */
  function continueDrag(event) {
    if (draggedPane && event.isPrimary) viewer.moveTo(viewer.indexAt(event, draggedPane));
  }

  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== MAIN_BUTTON || !event.isPrimary || tool.value === "ruler") return;
    draggedPane = viewer.paneAt(event);
    canvas.setPointerCapture(event.pointerId);
    continueDrag(event);
  });
  canvas.addEventListener("pointermove", continueDrag);
  canvas.addEventListener("lostpointercapture", () => {
    draggedPane = null;
  });
}

/**
 * Let the wheel step through the slices of the pane under the pointer.
 * @param {Viewer} viewer
 * @param {HTMLCanvasElement} canvas
 */
export function connectWheel(viewer, canvas) {
  canvas.addEventListener("wheel", (event) => {
    event.preventDefault();
    viewer.moveBy(viewer.paneAt(event).normal, -Math.sign(event.deltaY));
  });
}

/**
 * Connect the keys that navigate and measure on the canvas.
 * @param {Viewer} viewer
 */
export function connectKeyboard(viewer) {
  ELEMENTS.canvas.addEventListener("keydown", (event) => {
    const pane = viewer.mainPane;
    const step = event.shiftKey ? SHIFT_STEP_VOX : 1;
    /** @type {Record<string, (() => void) | undefined>} */
    const actions = {
      ArrowLeft: () => viewer.moveBy(pane.horizontal, -step),
      ArrowRight: () => viewer.moveBy(pane.horizontal, step),
      ArrowUp: () => viewer.moveBy(pane.vertical, -step * pane.downwards),
      ArrowDown: () => viewer.moveBy(pane.vertical, step * pane.downwards),
      PageUp: () => viewer.moveBy(pane.normal, step),
      PageDown: () => viewer.moveBy(pane.normal, -step),
      " ": () => setRulerEndAtCursor(viewer),
    };
    const action = actions[event.key];
    if (!action) return;
    event.preventDefault();
    action();
  });
}

/**
 * Connect the controls that change what is shown.
 * @param {Viewer} viewer
 */
export function connectViewControls(viewer) {
  const { displayWindow, plane, slab, zoom, showMasks, previousSlice, nextSlice } = ELEMENTS;
  const applyWindow = () =>
    viewer.update({ displayWindow: displayWindow.value.split(" ").map(Number) });
  applyWindow();
  displayWindow.addEventListener("change", applyWindow);
  const applyPlane = () => viewer.update({ plane: plane.value });
  applyPlane();
  plane.addEventListener("change", applyPlane);
  slab.addEventListener("change", () => viewer.update({ slabMm: Number(slab.value) }));
  zoom.addEventListener("input", () => {
    viewer.update({ zoom: zoom.valueAsNumber, zoomCenter: viewer.state.cursor });
  });
  showMasks.addEventListener("change", () => viewer.update({ showsMasks: showMasks.checked }));
  previousSlice.addEventListener("click", () => viewer.moveBy(viewer.mainPane.normal, -1));
  nextSlice.addEventListener("click", () => viewer.moveBy(viewer.mainPane.normal, 1));
}
