"use strict";
// Private: this file has the real names of patients. Don't share it with the page that loads it.

/**
 * Show real texts in place of a page's pseudonyms and placeholders, also in what is added later.
 * A checkbox brings the pseudonyms back, and so does printing.
 * @param {Record<string, string>} textsByPseudonym
 */
// biome-ignore lint/correctness/noUnusedVariables: the call is appended, with the names.
function showRealNames(textsByPseudonym) {
  const realTexts = new Map(Object.entries(textsByPseudonym));
  const pseudonyms = /P[A-Z2-7]{5}-[A-Z2-7]{10}|anon-\d+/g;
  /** @type {WeakMap<Node, string>} */
  const sharedTexts = new WeakMap();

  /** @param {string} text */
  const reveal = (text) =>
    realTexts.get(text.trim()) ?? text.replace(pseudonyms, (name) => realTexts.get(name) ?? name);

  /**
   * @param {Node} root
   * @param {boolean} isReal
   */
  function showIn(root, isReal) {
    const nodes = document.createNodeIterator(root, NodeFilter.SHOW_TEXT);
    for (let node = nodes.nextNode(); node; node = nodes.nextNode()) {
      const shared = sharedTexts.get(node) ?? node.nodeValue ?? "";
      const shown = isReal ? reveal(shared) : shared;
      if (shown === node.nodeValue) continue;
      sharedTexts.set(node, shared);
      node.nodeValue = shown;
    }
  }

  const checkbox = document.createElement("input");
  checkbox.type = "checkbox";
  checkbox.checked = true;
  const label = document.createElement("label");
  label.id = "real-names";
  label.append(checkbox, " Show the cases’ real names, from the private file names.js,");
  label.append(" which is outside the folder to share.");
  label.append(" Without that file, and in print, this page has only pseudonyms.");
  const note = document.createElement("p");
  note.className = "note";
  note.append(label);
  document.querySelector("header")?.append(note);

  const showChosen = () => showIn(document.body, checkbox.checked);
  checkbox.addEventListener("change", showChosen);
  window.addEventListener("beforeprint", () => showIn(document.body, false));
  window.addEventListener("afterprint", showChosen);
  new MutationObserver((changes) => {
    for (const node of changes.flatMap((change) => [...change.addedNodes])) {
      showIn(node, checkbox.checked);
    }
  }).observe(document.body, { childList: true, subtree: true });
  showChosen();
}
