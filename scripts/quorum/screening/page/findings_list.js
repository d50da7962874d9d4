// The findings as rows of a table, and in words.
/** @import { Finding, Row } from "./types.js" */
import { MODELS, RATING_LEVELS } from "./constants.js";
import { ELEMENTS, createElement } from "./dom.js";
import { fleischnerAdvice, lungRadsCategory } from "./guidelines.js";

const SIDE_LABELS = { left: "Left lung", right: "Right lung", unknown: "Unknown side" };
const MM3_PER_ML = 1000;

/**
 * @param {number | null | undefined} value
 * @param {number} decimals
 */
function formatNumber(value, decimals = 0) {
  const digits = { minimumFractionDigits: decimals, maximumFractionDigits: decimals };
  return value?.toLocaleString("en", digits) ?? "?";
}

/**
 * @param {number | null | undefined} fraction
 * @param {number} decimals
 */
function formatPercent(fraction, decimals = 0) {
  return `${formatNumber(100 * (fraction ?? Number.NaN), decimals)} %`;
}

/**
 * Return the rows of the table scan_findings, with what the guidelines say about each nodule.
 * @param {Finding[]} findings
 * @returns {Row[]}
 */
export function toRows(findings) {
  const nodules = findings.filter(
    ({ columns }) => columns.is_segmented && columns.kind === "nodule",
  );
  return findings.map(({ columns }, i) => {
    const row = { ...columns, rank: i + 1 };
    // Guidelines need a nodule's mask. A `structure` is what a user's network segments instead.
    if (!columns.is_segmented || columns.structure) return row;
    if (columns.kind === "indeterminate opacity") return row;
    // If the nodule was compared with an earlier scan, keep the report's Lung-RADS category: it
    // takes growth into account, which this page can't.
    if (!columns.in_earlier) {
      const category = lungRadsCategory(columns);
      row.lung_rads = category.answer;
      row.lung_rads_rule = category.rule;
    }
    const advice = fleischnerAdvice(columns, nodules.length <= 1);
    return { ...row, fleischner: advice.answer, fleischner_rule: advice.rule };
  });
}

/**
 * Return a finding's item for the list.
 * @param {Row} row
 * @param {boolean} isSelected
 * @param {() => void} onClick
 */
export function renderListItem(row, isSelected, onClick) {
  const place = row.structure ?? SIDE_LABELS[row.side ?? "unknown"];
  const title = `${row.rank}. ${place}, ${describeSize(row)}`;
  const button = createElement("button", title, createElement("span", summarize(row)));
  button.type = "button";
  button.setAttribute("aria-pressed", String(isSelected));
  button.addEventListener("click", onClick);
  return createElement("li", button);
}

/** @param {Row} row */
function describeSize({ is_segmented, structure, volume_mm3, diameter_mm }) {
  if (!is_segmented) return "not segmented";
  if (structure) return `${formatNumber((volume_mm3 ?? 0) / MM3_PER_ML, 1)} ml`;
  return `${formatNumber(diameter_mm, 1)} mm`;
}

/**
 * Return a list item's second line: the finding's kind, category, probability and suspicion.
 * @param {Row} row
 */
function summarize(row) {
  const phrases = [];
  if (row.kind === "mass") phrases.push("mass");
  if (row.kind === "indeterminate opacity") phrases.push(row.kind);
  if (row.lung_rads) phrases.push(`Lung-RADS ${row.lung_rads}`);
  if (row.probability !== null) phrases.push(`probability ${formatNumber(row.probability, 2)}`);
  else if (!row.structure) phrases.push("added by hand");
  // Only a finding that was rated has a texture.
  if (row.texture) phrases.push(`suspicion ${describeRating(row, "malignancy")}`);
  if (row.is_corrected) phrases.push("corrected");
  return phrases.join(", ");
}

/**
 * @param {Row} row
 * @param {string} name
 */
function describeRating(row, name) {
  return `${formatNumber(row[`rating_${name}`], 1)} of ${RATING_LEVELS[name]}`;
}

/**
 * Return in words how a finding has changed since the earlier scan.
 * @param {Row} row
 */
function describeChange({ in_earlier, growth, growth_limit, is_beyond_error }) {
  if (!in_earlier)
    return "This mask wasn't compared with the earlier scan: the category ignores growth.";
  if (in_earlier === "absent") return "New.";
  if (!growth_limit) return `Not measured (${in_earlier}).`;
  const verdict = is_beyond_error ? "beyond" : "within";
  return `${formatPercent(growth)} in volume, ${verdict} the error of ${formatPercent(growth_limit)}`;
}

/**
 * Return all that is known about a finding, as the children of a description list.
 * @param {Row} row
 */
export function renderDetails(row) {
  /** @type {HTMLElement[]} */
  const children = [];
  /** @type {(term: string, description: string) => void} */
  const add = (term, description) => {
    children.push(createElement("dt", term), createElement("dd", description));
  };

  if (row.center_lps_mm) {
    add("Location", `${row.center_lps_mm.map((mm) => formatNumber(mm, 1)).join(", ")} mm (LPS)`);
  }
  if (row.is_segmented) {
    const axes = `${formatNumber(row.long_axis_mm, 1)} × ${formatNumber(row.short_axis_mm, 1)}`;
    add("Size", `${axes} mm ${row.plane}, ${formatNumber(row.volume_mm3)} mm³`);
  } else {
    add("Size", "Not segmented. You can paint it with the brush.");
  }
  if (row.kind === "indeterminate opacity") {
    add("Category", "None. Look soon: it may be a tumour, consolidation, collapsed lung or fluid.");
  }
  if (row.is_truncated) {
    add("Caution", "It reaches the edge of what the network saw, so it may be larger.");
  }
  if (row.tight_volume_mm3) {
    const length = formatNumber(row.tight_long_axis_mm, 1);
    add("Tight mask", `${length} mm long, ${formatNumber(row.tight_volume_mm3)} mm³`);
  }
  if (Number.isFinite(row.mean_hu)) {
    const density = `${formatNumber(row.mean_hu)} HU`;
    add("Density", row.texture ? `${density}, ${row.texture}` : density);
  }
  if (ELEMENTS.earlierCanvas && row.is_segmented) add("Change", describeChange(row));
  if (row.brock_risk_high) {
    add(
      "Brock",
      `${formatPercent(row.brock_risk_low, 1)} to ${formatPercent(row.brock_risk_high, 1)}`,
    );
  }
  if (row.lung_rads) add("Category", `${row.lung_rads} (${row.lung_rads_rule})`);
  if (row.fleischner) add("Follow-up", `${row.fleischner} (${row.fleischner_rule})`);
  if (row.calcification) add("Calcification", row.calcification);
  if (row.internal_structure) add("Inside", row.internal_structure);
  const ratings = Object.keys(RATING_LEVELS)
    .filter((name) => row[`rating_${name}`])
    .map((name) => `${name} ${describeRating(row, name)}`);
  if (MODELS.rating && ratings.length > 0) add("Ratings", ratings.join(", "));
  return children;
}
