// Published guidelines for lung nodules, as in quorum.evaluation.guidelines.
const WORDS = { diameter_mm: "diameter", whole_mm: "rounded diameter", solid_diameter_mm: "solid part" };
const TEXTURES = ["ground glass", "part-solid", "solid"];

const isMet = (wanted, value) => (Array.isArray(wanted) ? wanted[0] <= value && value < wanted[1] : wanted === value);

function inWords([name, wanted]) {
  if (name === "is_single") return wanted ? "the only finding" : "one of several findings";
  if (!Array.isArray(wanted)) return wanted;
  const [low, high] = wanted, ends = [low && `from ${low} mm`, high < Infinity && `below ${high} mm`].filter(Boolean);
  return `${WORDS[name]} ${ends.join(" to ")}`;
}

/** Return a guideline's answer and rule for a finding; without a rated texture, those of each. */
export function applyGuideline(guideline, finding, isSingle) {
  const facts = {
    diameter_mm: Math.round(10 * finding.diameter_mm) / 10, whole_mm: Math.floor(finding.diameter_mm + 0.5),
    solid_diameter_mm: Math.round(10 * finding.solid_diameter_mm) / 10, is_single: isSingle,
  };
  const rules = new Map();
  for (const texture of finding.texture ? [finding.texture] : TEXTURES) {
    const rule = guideline.rows.find(({ when }) => Object.entries(when).every(([name, wanted]) => isMet(wanted, { ...facts, texture }[name])));
    const words = Object.entries(rule.when).map(inWords).join(", ") + (rule.advice ? `; then ${rule.advice}` : "");
    if (!rules.has(rule.answer)) rules.set(rule.answer, `${guideline.name} ${guideline.version}: ${words}`);
  }
  const answers = [...rules.keys()].sort();
  return { answer: answers.join(" or "), rule: answers.map((answer) => rules.get(answer)).join("; or ") };
}
