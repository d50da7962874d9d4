// The convex hull of pixels in a slice.
import { TOLERANCE_VOX } from "./geometry.js";

/** @typedef {{x: number, y: number}} Pixel */

/**
 * Return the first and last pixel of each row of some pixels' convex hull. There are no rows if the
 * hull is a line, or spans fewer than 3 rows or columns.
 * @param {Pixel[]} pixels Sorted by y, then by x.
 * @returns {{y: number, firstX: number, lastX: number}[]}
 */
export function convexHullRows(pixels) {
  const corners = convexHullCorners(pixels);
  if (corners.length < 3) return [];
  const cornersX = corners.map(({ x }) => x);
  const cornersY = corners.map(({ y }) => y);
  const top = Math.min(...cornersY);
  const bottom = Math.max(...cornersY);
  if (bottom - top < 2 || Math.max(...cornersX) - Math.min(...cornersX) < 2) return [];

  const rows = [];
  for (let y = top; y <= bottom; y++) {
    const crossings = corners.flatMap((corner, i) => {
      const nextCorner = corners[(i + 1) % corners.length];
      return crossingsOfRow(corner, nextCorner, y);
    });
    const firstX = Math.ceil(Math.min(...crossings) - TOLERANCE_VOX);
    const lastX = Math.floor(Math.max(...crossings) + TOLERANCE_VOX);
    rows.push({ y, firstX, lastX });
  }
  return rows;
}

/**
 * Return the corners of some pixels' convex hull, in their order around it.
 * @param {Pixel[]} pixels Sorted by y, then by x.
 */
export function convexHullCorners(pixels) {
  return [...halfHull(pixels), ...halfHull(pixels.toReversed())];
}

/**
 * Return the corners along one side of the hull, without the last.
 *
 * Source: the monotone chain of Andrew 1979 (doi 10.1016/0020-0190(79)90072-3).
 * @param {Pixel[]} sortedPixels
 */
function halfHull(sortedPixels) {
  /** @type {Pixel[]} */
  const chain = [];
  for (const pixel of sortedPixels) {
    while (
      chain.length >= 2 &&
      !isConvex(chain[chain.length - 2], chain[chain.length - 1], pixel)
    ) {
      chain.pop();
    }
    chain.push(pixel);
  }
  return chain.slice(0, -1);
}

/**
 * Return whether the path from a over b to c has a convex corner at b.
 *
 * The sign of the cross product of b - a and c - a tells which way the path turns. A straight path
 * has no corner.
 * @param {Pixel} a
 * @param {Pixel} b
 * @param {Pixel} c
 */
function isConvex(a, b, c) {
  return (b.y - a.y) * (c.x - a.x) > (b.x - a.x) * (c.y - a.y);
}

/**
 * Return the x at which an edge meets a row: none, one, or both of its ends if it is in the row.
 * @param {Pixel} from
 * @param {Pixel} to
 * @param {number} y
 */
function crossingsOfRow(from, to, y) {
  if (y < Math.min(from.y, to.y) || y > Math.max(from.y, to.y)) return [];
  if (from.y === to.y) return [from.x, to.x];
  return [from.x + ((to.x - from.x) * (y - from.y)) / (to.y - from.y)];
}
