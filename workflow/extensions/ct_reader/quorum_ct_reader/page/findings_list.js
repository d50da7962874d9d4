// Select a finding in the list. Python has written the list, and each finding's details.
/** @import { Finding } from "./types.js" */
/** @import { Viewer } from "./viewer.js" */
import { ELEMENTS } from "./dom.js";

const NODULE_ZOOM = 3;

/**
 * Show the findings in the viewer, go to the first, and let the list's buttons go to the others.
 * @param {Viewer} viewer
 * @param {Finding[]} findings In the order of the list.
 */
export function connectFindings(viewer, findings) {
  const buttons = ELEMENTS.list.querySelectorAll("button");
  const details = ELEMENTS.details.querySelectorAll("dl");

  /** @param {Finding} selected */
  function select(selected) {
    for (const [i, finding] of findings.entries()) {
      buttons[i].setAttribute("aria-pressed", String(finding === selected));
      details[i].hidden = finding !== selected;
    }
    if (viewer.state.zoom === 1) ELEMENTS.zoom.valueAsNumber = NODULE_ZOOM;
    viewer.update({ selected, zoom: ELEMENTS.zoom.valueAsNumber });
    viewer.centerOn(selected.centerLpsMm);
  }

  viewer.update({ findings });
  for (const [i, finding] of findings.entries()) {
    buttons[i].addEventListener("click", () => select(finding));
  }
  if (findings.length > 0) select(findings[0]);
}
