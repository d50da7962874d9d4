// The viewer in the report of `quorum read`. It only shows what Python has computed.
/** @import { Finding } from "./types.js" */
import { connectKeyboard, connectPointer, connectViewControls, connectWheel } from "./controls.js";
import { ELEMENTS, showStatus } from "./dom.js";
import { showEarlierScan } from "./earlier_scan.js";
import { takeJson, takeVolume } from "./embedded_files.js";
import { connectFindings } from "./findings_list.js";
import { connectRuler } from "./ruler.js";
import { Viewer } from "./viewer.js";

async function showScan() {
  showStatus("Opening the scan.");
  const { canvas, earlierCanvas, showEarlier } = ELEMENTS;
  /** @type {{findings: Finding[], isSideKnown: boolean}} */
  const { findings, isSideKnown } = await takeJson("scan");
  const viewer = new Viewer(canvas, await takeVolume("scan"), isSideKnown);

  connectPointer(viewer);
  connectWheel(viewer, canvas);
  connectKeyboard(viewer);
  connectRuler(viewer, canvas);
  connectViewControls(viewer);
  connectFindings(viewer, findings);
  if (earlierCanvas && showEarlier) await showEarlierScan(viewer, earlierCanvas, showEarlier);
  ELEMENTS.workspace.hidden = false;
  showStatus("");
}

showScan().catch((error) => showStatus(`The scan can't be shown: ${error}`));
