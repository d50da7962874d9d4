// Where a detector sees nodules, as in quorum.prediction.find_nodules and quorum.tasks.detection.marks.
import { widen } from "./shapes.js";
import { product, toPoint } from "./volume.js";

const PEAK_VOX = 5, OUTSIDE_VOX = 2, MAX_MARKS = 100, MAX_LOGIT = 10, NUM_CLUTTER = 40, USUAL_CLUTTER = -3.5, MOST_CLUTTER = -2;
const sigmoid = (logit) => 1 / (1 + Math.exp(-logit));

/** Return every combination of flips along the named axes, none first. */
export const flipsOf = (names) => names.reduce((sets, name) => [...sets, ...sets.map((set) => [...set, "zyx".indexOf(name)])], [[]]);

/** Return an array (.., z, y, x) with some axes reversed. */
export function flipped(data, shape, axes) {
  if (!axes.length) return data;
  const [depth, height, width] = shape, found = new data.constructor(data.length);
  for (let row = 0; row < data.length / width; row++) {
    const y = row % height, z = Math.floor(row / height) % depth, block = row - y - z * height;
    const from = block + (axes.includes(0) ? depth - 1 - z : z) * height + (axes.includes(1) ? height - 1 - y : y);
    const line = found.subarray(row * width, (row + 1) * width);
    line.set(data.subarray(from * width, (from + 1) * width));
    if (axes.includes(2)) line.reverse();
  }
  return found;
}

/** Return a network's mean output over mirror images; maps are turned back. `tell` gets how many are done. */
export async function meanOverFlips(networks, name, data, shape, flips, tell = () => {}) {
  let sum = null, count = 0;
  await Promise.all(flips.map(async (axes) => {
    const output = await networks.run(name, flipped(data, shape, axes), shape);
    const found = output.length < product(shape) ? output : flipped(output, shape, axes);
    tell(++count);
    if (!sum) sum = found;
    else for (let k = 0; k < sum.length; k++) sum[k] += found[k];
  }));
  return sum.map((value) => value / flips.length);
}

/**
 * Return where a detector sees nodules, the most probable first.
 * @param {object} lungs from readLungs
 * @param {object} model the detector's settings, from quorum.export.page
 * @returns {Promise<{point: number[], probability: number}[]>}
 */
export async function findNodules(lungs, model, networks, tell) {
  const { part } = lungs;
  const shape = part.shape.map((side) => Math.ceil(side / model.divisor) * model.divisor);
  const padded = repeatEnds(part, shape), flips = flipsOf(model.flip_axes);
  const found = await meanOverFlips(networks, "detection", padded, shape, flips,
    (count) => tell(`Looking for nodules: ${Math.round(100 * count / flips.length)} %.`));
  const stages = Array.from({ length: found.length / product(shape) }, (_, k) => found.subarray(k * product(shape), (k + 1) * product(shape)));
  const marks = findPeaks(stages, shape, lungs).map(({ place, heights }) => (
    { point: toPoint(part, place), probability: joinStages(heights, model.stage_weights) }));
  return marks.filter((mark) => mark.probability >= model.least).sort((a, b) => b.probability - a.probability);
}

/** Return a box of a volume; beyond its ends, the last voxels are repeated. */
export function repeatEnds({ data, shape }, sides, start = [0, 0, 0]) {
  const found = new Float32Array(product(sides)), near = (k, a) => Math.max(0, Math.min(shape[a] - 1, start[a] + k));
  let at = 0;
  for (let z = 0; z < sides[0]; z++) for (let y = 0; y < sides[1]; y++) {
    const row = (near(z, 0) * shape[1] + near(y, 1)) * shape[2];
    for (let x = 0; x < sides[2]; x++) found[at++] = data[row + near(x, 2)];
  }
  return found;
}

/** Return the first map's peaks in or near the lungs, the highest first, at most 100. */
function findPeaks(stages, shape, { part, inside }) {
  const [heat] = stages, [, height, width] = shape, steps = [height * width, width, 1], highest = highestNear(heat, shape);
  const isNearLungs = widen(inside, part.shape, OUTSIDE_VOX);
  const peaks = [];
  for (let z = 0; z < part.shape[0]; z++) for (let y = 0; y < part.shape[1]; y++) for (let x = 0; x < part.shape[2]; x++) {
    const at = z * steps[0] + y * width + x;
    const isNear = isNearLungs[(z * part.shape[1] + y) * part.shape[2] + x];
    if (isNear && heat[at] > 0 && heat[at] === highest[at]) peaks.push({ at, place: [z, y, x] });
  }
  peaks.sort((a, b) => heat[b.at] - heat[a.at] || a.at - b.at).splice(2 * MAX_MARKS);
  const isSame = (a, b) => a.place.every((v, k) => Math.abs(v - b.place[k]) <= PEAK_VOX >> 1);
  const kept = peaks.filter((peak, k) => !peaks.slice(0, k).some((other) => isSame(peak, other))).slice(0, MAX_MARKS);
  const levels = stages.map((stage) => clutterOf(kept.map(({ at }) => stage[at])));
  return kept.map(({ at, place }) => {
    // Its place is the centre of gravity of the peak and its neighbours.
    const shift = [0, 0, 0];
    let total = 0;
    for (let k = 0; k < 27; k++) {
      const step = [Math.floor(k / 9) - 1, Math.floor(k / 3) % 3 - 1, k % 3 - 1];
      if (step.some((by, a) => place[a] + by < 0 || place[a] + by >= part.shape[a])) continue;
      const value = heat[at + step.reduce((sum, by, a) => sum + by * steps[a], 0)];
      total += value;
      step.forEach((by, a) => { shift[a] += by * value; });
    }
    // Later stages were averaged as logits.
    const heights = stages.map((stage, k) => (k ? sigmoid(stage[at] + USUAL_CLUTTER - Math.min(levels[k], MOST_CLUTTER)) : stage[at]));
    return { place: place.map((v, a) => v + shift[a] / total), heights };
  });
}

/** Return the mean of the highest logits below 0: how much else in this scan looks a little like a nodule. */
function clutterOf(logits) {
  const clutter = logits.filter((logit) => logit < 0).sort((a, b) => b - a);
  return Array.from({ length: NUM_CLUTTER }, (_, k) => clutter[k] ?? USUAL_CLUTTER).reduce((a, b) => a + b) / NUM_CLUTTER;
}

/** Return the highest value in a cube of 5 voxels around each. */
function highestNear(heat, shape) {
  let found = heat;
  for (let axis = 2, step = 1; axis >= 0; step *= shape[axis--]) {
    const before = found;
    found = before.slice();
    for (let k = 0; k < found.length; k++) {
      const place = Math.floor(k / step) % shape[axis];
      for (let by = -(PEAK_VOX >> 1); by <= PEAK_VOX >> 1; by++) {
        if (place + by >= 0 && place + by < shape[axis] && before[k + by * step] > found[k]) found[k] = before[k + by * step];
      }
    }
  }
  return found;
}

/** Return the probability that a mark is a nodule: without weights, the last stage's. */
function joinStages(heights, weights) {
  if (!weights) return heights.at(-1);
  const logits = heights.map((p) => Math.max(-MAX_LOGIT, Math.min(MAX_LOGIT, Math.log(p / (1 - p)))));
  return sigmoid(logits.reduce((sum, logit, k) => sum + logit * weights[k], weights.at(-1)));
}
