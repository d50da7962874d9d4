// The lungs in a chest CT, as in quorum.images.lungs.
import { boxOf, cut, label, nearestOf, widen } from "./shapes.js";
import { partOf, product, resample, wholeGrid } from "./volume.js";

const AIR_HU = -500, SOFT_HU = -300;
const MIN_VOLUME_MM3 = 5e5, MIN_SHARE = 0.1, MIN_PART = 0.2;
const CLOSING_MM = 12, MARGIN_MM = 14, BESIDE_VOX = 4;
const GRID_MM = 2, MIN_CHEST_MM = 200, MAX_END_CM2 = 20, THIN_MM = 2.5;

/**
 * Return the part of a volume around its lungs, where they are in it, and where nodules can be in the
 * whole: close to the lungs.
 * @param {import("./volume.js").Volume} scan
 * @param {object} [detector] its settings; without one, a part of a scan needs no lungs
 */
export function readLungs(scan, detector) {
  const volume = resample(scan, wholeGrid(scan, detector?.spacing_mm ?? GRID_MM)), lungs = findLungs(volume);
  if (!lungs && (detector || Math.min(...volume.shape.slice(1)) * GRID_MM >= MIN_CHEST_MM)) throw new Error("no lungs were found; choose a CT scan of the chest");
  if (!lungs) return { reach: { ...volume, data: volume.covered.fill(1) }, limits: ["No lungs found: this looks like a part of a scan."] };
  const middle = bodyMiddle(volume), filled = fillSides(lungs, volume.shape, middle);
  const reach = { ...volume, data: widen(filled, volume.shape, BESIDE_VOX) };
  for (let k = 0; k < filled.length; k++) filled[k] &= volume.covered[k];
  const box = boxOf(filled, volume.shape, Math.ceil(MARGIN_MM / volume.spacing_mm[0]));
  const part = { ...partOf(volume, box.start, box.shape), data: cut(volume.data, volume.shape, box) };
  return { part, inside: cut(filled, volume.shape, box), middle, reach, limits: limitsOf(scan, lungs, volume) };
}

/** Return what limits the reading of a scan, as in quorum.prediction.lungs. */
function limitsOf({ spacing_mm: [apart] }, lungs, { shape, spacing_mm }) {
  const size = shape[1] * shape[2], ends = { lower: lungs.subarray(0, size), upper: lungs.subarray(-size) };
  const open = Object.keys(ends).filter((end) => ends[end].reduce((a, b) => a + b) * spacing_mm[1] ** 2 / 100 > MAX_END_CM2);
  return [
    apart > THIN_MM + 1e-3 && `Thick slices, ${Number(apart.toPrecision(3))} mm apart: small nodules can be missed, and volumes are imprecise.`,
    open.length && `Partial scan: the lungs continue beyond its ${open.join(" and ")} end.`,
  ].filter(Boolean);
}

/** Return the lungs with their vessels and nodules, or null. */
function findLungs({ data, shape, spacing_mm }) {
  const { labels, sizes } = label(data.map((hu) => Number(hu < AIR_HU)), shape), [depth, height, width] = shape;
  // Air at the sides of the image is outside the body.
  for (let z = 0; z < depth; z++) {
    for (let y = 0; y < height; y++) for (const x of [0, width - 1]) sizes[labels[(z * height + y) * width + x]] = 0;
    for (let x = 0; x < width; x++) for (const y of [0, height - 1]) sizes[labels[(z * height + y) * width + x]] = 0;
  }
  const largest = sizes.reduce((a, b) => Math.max(a, b), 0), volume = largest * product(spacing_mm);
  if (volume < MIN_VOLUME_MM3) return null;
  return close(new Uint8Array(labels.map((k) => Number(k > 0 && sizes[k] >= MIN_SHARE * largest))), shape, spacing_mm);
}

/** Close gaps narrower than twice the reach; the ball moves on every other voxel. */
function close(mask, shape, spacing_mm) {
  const pad = spacing_mm.map((step) => Math.ceil(CLOSING_MM / step / 2) + 1), steps = spacing_mm.map((step) => 2 * step);
  const sides = shape.map((side, a) => Math.ceil(side / 2) + 2 * pad[a]), wide = new Uint8Array(product(sides));
  const place = (k, a) => 2 * Math.max(0, Math.min(Math.ceil(shape[a] / 2) - 1, k - pad[a]));
  let at = 0;
  for (let z = 0; z < sides[0]; z++) for (let y = 0; y < sides[1]; y++) {
    const row = (place(z, 0) * shape[1] + place(y, 1)) * shape[2];
    for (let x = 0; x < sides[2]; x++) wide[at++] = mask[row + place(x, 2)];
  }
  const isFar = nearestOf(wide, sides, steps).distance.map((square) => Number(square > CLOSING_MM ** 2));
  const { distance } = nearestOf(isFar, sides, steps);
  at = 0;
  for (let z = 0; z < shape[0]; z++) for (let y = 0; y < shape[1]; y++) {
    const row = (((z >> 1) + pad[0]) * sides[1] + (y >> 1) + pad[1]) * sides[2] + pad[2];
    for (let x = 0; x < shape[2]; x++, at++) mask[at] |= Number(distance[row + (x >> 1)] > CLOSING_MM ** 2);
  }
  return mask;
}

/** Return the column in the middle of the body. */
function bodyMiddle({ data, shape }) {
  const amount = new Float64Array(shape[2]);
  data.forEach((hu, k) => { if (hu > SOFT_HU) amount[k % shape[2]]++; });
  const half = amount.reduce((a, b) => a + b, 0) / 2;
  let sum = 0;
  return amount.findIndex((value) => (sum += value) >= half);
}

/** Return the lungs, each filled up to its convex hull in every slice: a mass at the wall is inside. */
function fillSides(lungs, shape, middle) {
  const [depth, height, width] = shape, filled = lungs.slice();
  for (let z = 0; z < depth; z++) for (const [from, to] of [[0, middle], [middle, width]]) {
    const box = { start: [z, 0, from], shape: [1, height, to - from] };
    const { labels, sizes } = label(cut(lungs, shape, box), box.shape), least = MIN_PART * sizes.reduce((a, b) => Math.max(a, b), 0);
    const points = [];
    labels.forEach((part, k) => { if (part && sizes[part] >= least) points.push([k % box.shape[2], Math.floor(k / box.shape[2])]); });
    const ranges = [0, 1].map((k) => points.reduce(([low, high], p) => [Math.min(low, p[k]), Math.max(high, p[k])], [Infinity, -Infinity]));
    if (!points.length || ranges.some(([low, high]) => high - low < 2)) continue;
    const corners = hullOf(points);
    for (let y = ranges[1][0]; y <= ranges[1][1]; y++) {
      // Where the row crosses the hull's edges.
      const ends = corners.flatMap(([x0, y0], k) => {
        const [x1, y1] = corners[(k + 1) % corners.length];
        if (Math.min(y0, y1) > y || Math.max(y0, y1) < y) return [];
        return y0 === y1 ? [x0, x1] : [x0 + (x1 - x0) * (y - y0) / (y1 - y0)];
      });
      const row = (z * height + y) * width + from;
      filled.fill(1, row + Math.ceil(Math.min(...ends) - 1e-6), row + Math.floor(Math.max(...ends) + 1e-6) + 1);
    }
  }
  return filled;
}

/** Return the corners of the convex hull of points (x, y) that are sorted by y (Andrew 1979). */
function hullOf(points) {
  const chain = (sorted) => {
    const found = [];
    for (const [x, y] of sorted) {
      const isInner = ([ax, ay], [bx, by]) => (by - ay) * (x - ax) <= (bx - ax) * (y - ay);
      while (found.length > 1 && isInner(found.at(-2), found.at(-1))) found.pop();
      found.push([x, y]);
    }
    return found.slice(0, -1);
  };
  return [...chain(points), ...chain(points.toReversed())];
}
