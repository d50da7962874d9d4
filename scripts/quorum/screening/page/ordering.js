// Order findings by what they mean for the patient, as quorum.screening.guidelines.ordering does.
/** @import { Columns, Finding } from "./types.js" */
import { INDETERMINATE_CATEGORY, UNSEGMENTED_CATEGORY } from "./constants.js";
import { lungRadsCategory } from "./guidelines.js";

/**
 * Sort findings in descending order of their highest possible Lung-RADS category, then of their
 * diameter, then of their probability.
 * @param {Finding[]} findings
 */
export function sortBySeverity(findings) {
  /** @param {Columns} columns */
  function categoryOf(columns) {
    if (!columns.is_segmented) return UNSEGMENTED_CATEGORY;
    if (columns.kind === "indeterminate opacity") return INDETERMINATE_CATEGORY;
    const { answer } = lungRadsCategory(columns);
    const possibleCategories = answer.split(" or ").sort();
    return possibleCategories[possibleCategories.length - 1];
  }

  return [...findings].sort(
    ({ columns: a }, { columns: b }) =>
      categoryOf(b).localeCompare(categoryOf(a), "en") ||
      (b.diameter_mm ?? 0) - (a.diameter_mm ?? 0) ||
      (b.probability ?? 0) - (a.probability ?? 0),
  );
}
