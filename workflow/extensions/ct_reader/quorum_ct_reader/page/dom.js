// The elements of viewer.html that scripts use.

/**
 * @template {HTMLElement} Type
 * @param {string} id
 * @param {new () => Type} type
 */
export function byId(id, type) {
  const element = document.getElementById(id);
  if (element instanceof type) return element;
  throw new Error(`the page has no ${type.name} #${id}`);
}

export const ELEMENTS = {
  status: byId("status", HTMLElement),
  workspace: byId("workspace", HTMLElement),
  canvas: byId("scan", HTMLCanvasElement),
  tool: byId("tool", HTMLSelectElement),
  previousSlice: byId("previous-slice", HTMLButtonElement),
  nextSlice: byId("next-slice", HTMLButtonElement),
  displayWindow: byId("window", HTMLSelectElement),
  plane: byId("plane", HTMLSelectElement),
  slab: byId("slab", HTMLSelectElement),
  zoom: byId("zoom", HTMLInputElement),
  showMasks: byId("show-masks", HTMLInputElement),
  list: byId("list", HTMLElement),
  details: byId("details", HTMLElement),
  /** Only in a report with an earlier scan, like the next. */
  earlierCanvas: /** @type {HTMLCanvasElement | null} */ (document.getElementById("earlier-scan")),
  showEarlier: /** @type {HTMLInputElement | null} */ (document.getElementById("show-earlier")),
};

/** @param {string} message */
export function showStatus(message) {
  ELEMENTS.status.textContent = message;
}
