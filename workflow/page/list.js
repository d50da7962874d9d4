// The findings in words.
import { applyGuideline } from "./guidelines.js";

const PLACES = { left: "Left lung", right: "Right lung", unknown: "Unknown side" };
const count = (value, digits = 0) => value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits });

function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children);
  return made;
}

export const toLine = (text) => element("li", text);

/** Return the rows of the table scan_findings, with what the guidelines say about nodules. */
export function toRows(findings, guidelines) {
  return findings.map(({ id, rank, outline, tight, ...finding }, k) => {
    const row = { rank: k + 1, ...finding };
    for (const name of finding.is_outlined && !finding.structure ? Object.keys(guidelines) : []) {
      const { answer, rule } = applyGuideline(guidelines[name], finding, findings.length === 1);
      Object.assign(row, { [name]: answer, [`${name}_rule`]: rule });
    }
    return row;
  });
}

/** Return a finding's item of the list. */
export function toItem(row, isChosen, choose) {
  const size = !row.is_outlined ? "not outlined" : row.structure ? `${count(row.volume_mm3 / 1000, 1)} ml` : `${count(row.diameter_mm, 1)} mm`;
  const more = [
    row.lung_rads && `Lung-RADS ${row.lung_rads}`,
    row.probability === null ? !row.structure && "added by hand" : `probability ${count(row.probability, 2)}`,
    row.texture && `suspicion ${count(row.rating_malignancy, 1)} of 5`, row.is_corrected && "corrected",
  ].filter(Boolean).join(", ");
  const button = element("button", `${row.rank}. ${row.structure ?? PLACES[row.side]}, ${size}`, element("span", more));
  button.type = "button";
  button.setAttribute("aria-pressed", isChosen);
  button.addEventListener("click", choose);
  return element("li", button);
}

/** Return what is known of a finding, as terms and their descriptions; `scales` has each rating's highest value. */
export function toDetails(row, scales = {}) {
  if (!row) return [];
  const rated = Object.entries(scales).filter(([name]) => row[`rating_${name}`]);
  const facts = {
    Place: row.center_lps_mm && `${row.center_lps_mm.map((mm) => count(mm, 1)).join(", ")} mm (LPS)`,
    Size: row.is_outlined ? `${count(row.long_axis_mm, 1)} × ${count(row.short_axis_mm, 1)} mm, ${count(row.volume_mm3)} mm³` : "Not outlined. You can paint it with the brush.",
    Caution: row.is_truncated && "It reaches the edge of what the network saw, so it may be larger.",
    "Tight outline": row.tight_volume_mm3 && `${count(row.tight_long_axis_mm, 1)} mm long, ${count(row.tight_volume_mm3)} mm³`,
    Density: Number.isFinite(row.mean_hu) && `${count(row.mean_hu)} HU${row.texture ? `, ${row.texture}` : ""}`,
    Category: row.lung_rads && `${row.lung_rads} (${row.lung_rads_rule})`,
    "Follow-up": row.fleischner && `${row.fleischner} (${row.fleischner_rule})`,
    Ratings: rated.map(([name, top]) => `${name.replaceAll("_", " ")} ${count(row[`rating_${name}`], 1)} of ${top}`).join(", "),
  };
  return Object.entries(facts).filter(([, text]) => text).flatMap(([term, text]) => [element("dt", term), element("dd", text)]);
}
