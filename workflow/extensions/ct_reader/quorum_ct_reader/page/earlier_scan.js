// Show a report's earlier scan beside the present one: the same anatomy, at the same scale.
// The earlier image is only shifted, never deformed, so a ruler measures true distances in it.
/** @import { Lps, Zyx } from "./types.js" */
import { connectWheel } from "./controls.js";
import { takeJson, takeVolume } from "./embedded_files.js";
import { exactCenter, indexToLps, lpsToIndex } from "./geometry.js";
import { sum } from "./numbers.js";
import { connectRuler } from "./ruler.js";
import { Viewer } from "./viewer.js";

/** @typedef {{present: Lps, earlier: Lps}} Landmark One location in both scans. */

/** A landmark's weight falls with this power of its distance, so that the nearest prevail. */
const DISTANCE_POWER = 4;
const MIN_DISTANCE_MM = 0.01;

/**
 * Open the earlier scan, and let it follow the viewer of the present one.
 * @param {Viewer} present
 * @param {HTMLCanvasElement} canvas
 * @param {HTMLInputElement} checkbox Whether it is shown.
 */
export async function showEarlierScan(present, canvas, checkbox) {
  /** @type {{caption: string, landmarks: Landmark[]}} */
  const { caption, landmarks } = await takeJson("earlier");
  const earlier = new Viewer(canvas, await takeVolume("earlier"), present.isSideKnown);
  earlier.update({ caption });

  const follow = () => {
    canvas.hidden = !checkbox.checked;
    showSamePlace(present, earlier, landmarks);
  };
  present.addEventListener("change", follow);
  checkbox.addEventListener("change", follow);
  follow();

  connectRuler(earlier, canvas);
  // The registration can be a slice off, so the wheel moves the earlier scan alone.
  connectWheel(earlier, canvas);
}

/**
 * Move the earlier scan's viewer to the anatomy that the present one shows, with the same zoom,
 * plane, window and slab.
 * @param {Viewer} present
 * @param {Viewer} earlier
 * @param {Landmark[]} landmarks
 */
function showSamePlace(present, earlier, landmarks) {
  const { cursor, zoomCenter, zoom, plane, displayWindow, slabMm } = present.state;
  const shiftMm = shiftAt(indexToLps(present.scan, cursor), landmarks);
  /** @type {(index: Zyx) => Zyx} */
  const toEarlier = (index) => {
    const point = indexToLps(present.scan, index).map((mm, coordinate) => mm + shiftMm[coordinate]);
    return lpsToIndex(earlier.scan, point);
  };
  const center = toEarlier(zoom > 1 ? zoomCenter : exactCenter(present.scan.shape));
  earlier.update({ zoom, plane, displayWindow, slabMm, zoomCenter: center, scaleOf: present.scan });
  // Unlike `moveTo`, this may leave the scan: where it ends, nothing is shown.
  earlier.update({ cursor: toEarlier(cursor).map(Math.round) });
}

/**
 * Return the shift from a point of the present scan to the earlier one (Shepard's interpolation).
 * @param {Lps} point
 * @param {Landmark[]} landmarks
 * @returns {Lps}
 */
function shiftAt(point, landmarks) {
  const weights = landmarks.map(({ present }) => {
    const distanceMm = Math.hypot(...point.map((mm, coordinate) => mm - present[coordinate]));
    return Math.max(distanceMm, MIN_DISTANCE_MM) ** -DISTANCE_POWER;
  });
  const totalWeight = sum(weights);
  return point.map((_, coordinate) => {
    const weightedShiftsMm = landmarks.map(
      ({ present, earlier }, i) => weights[i] * (earlier[coordinate] - present[coordinate]),
    );
    return sum(weightedShiftsMm) / totalWeight;
  });
}
