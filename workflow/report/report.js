"use strict";
// The report works without this script. It adds sorting, searching, layers and further cards.

// Helpers, also for viewer.js

/**
 * Return all elements that match a selector and have a type.
 * @template {Element} Type
 * @param {string} selector
 * @param {new () => Type} type
 * @param {ParentNode} parent
 * @returns {Type[]}
 */
function queryAll(selector, type, parent = document) {
  const elements = [...parent.querySelectorAll(selector)];
  return elements.flatMap((element) => (element instanceof type ? [element] : []));
}

/**
 * Return the first element that matches a selector. Throw if it is missing or of another type.
 * @template {Element} Type
 * @param {string} selector
 * @param {new () => Type} type
 * @param {ParentNode} parent
 * @returns {Type}
 */
function query(selector, type, parent = document) {
  const element = parent.querySelector(selector);
  if (element instanceof type) return element;
  throw new Error(`the page has no ${type.name} ${selector}`);
}

/**
 * Return the element around an event's target that matches a selector, if any.
 * @param {Event} event
 * @param {string} selector
 */
function closestToTarget({ target }, selector) {
  return target instanceof Element ? target.closest(selector) : null;
}

/**
 * Run a script of the report. A page that is opened from a disk can load data in no other way.
 * @param {string} path
 * @param {string} [folder] Where that path starts; by default among the assets.
 * @returns {Promise<unknown>}
 */
function loadScript(path, folder = document.body.dataset.assets) {
  return new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = `${folder}/${path}`;
    script.onload = resolve;
    script.onerror = () => reject(new Error(`${path} is not in this report`));
    document.head.append(script);
  });
}

// Tables

/** A table gets this event after it was sorted or searched. */
const ROWS_CHANGED = "rowschanged";

/** @param {HTMLTableElement} table */
function headingsOf(table) {
  return queryAll("thead th", HTMLTableCellElement, table);
}

/** @param {HTMLTableElement} table */
function rowsOf(table) {
  return [...table.tBodies[0].rows];
}

/** @param {HTMLTableCellElement} heading */
function isNumeric(heading) {
  return heading.classList.contains("n");
}

/**
 * Return a cell's value before it was formatted; "" if it is missing.
 * @param {HTMLTableCellElement} cell
 */
function rawValue(cell) {
  return cell.dataset.key ?? cell.textContent;
}

/**
 * Sort by a column: ascending, or descending if it is ascending now. Missing values stay last.
 * @param {HTMLTableElement} table
 * @param {HTMLTableCellElement} heading
 */
function sortTable(table, heading) {
  const isDescending = heading.getAttribute("aria-sort") === "ascending";
  for (const other of headingsOf(table)) other.removeAttribute("aria-sort");
  heading.setAttribute("aria-sort", isDescending ? "descending" : "ascending");

  const rows = rowsOf(table).sort((rowA, rowB) => {
    const a = rawValue(rowA.cells[heading.cellIndex]);
    const b = rawValue(rowB.cells[heading.cellIndex]);
    if (a === "" || b === "") return Number(a === "") - Number(b === "");
    const order = isNumeric(heading)
      ? Number(a) - Number(b)
      : a.localeCompare(b, undefined, { numeric: true });
    return isDescending ? -order : order;
  });
  table.tBodies[0].append(...rows);
  table.dispatchEvent(new Event(ROWS_CHANGED));
}

/** A search term such as diameter>20: the start of a column's name, an operator and a value. */
const COMPARISON = /^([a-z][\w-]*?)(>=|<=|>|<|=)(.+)$/;
/** @type {Record<string, (value: number, limit: number) => boolean>} */
const OPERATORS = {
  ">": (value, limit) => value > limit,
  "<": (value, limit) => value < limit,
  ">=": (value, limit) => value >= limit,
  "<=": (value, limit) => value <= limit,
  "=": (value, limit) => value === limit,
};

/** @param {string} text */
function slugOf(text) {
  return text
    .trim()
    .toLowerCase()
    .replace(/[^\p{L}\p{N}_]+/gu, "_");
}

/**
 * Return the heading of the column called `name`. If there is none, return the first heading whose
 * column name or visible text begins with `name`.
 * @param {HTMLTableElement} table
 * @param {string} name
 */
function findHeading(table, name) {
  const headings = headingsOf(table);
  /** @param {HTMLTableCellElement} heading */
  const beginsWithName = (heading) =>
    heading.dataset.name?.startsWith(name) || heading.textContent.toLowerCase().startsWith(name);
  return headings.find((heading) => heading.dataset.name === name) ?? headings.find(beginsWithName);
}

/**
 * Return a function that tells whether a row matches a search term. The term is a comparison such
 * as diameter>20, or else text to find anywhere in the row.
 * @param {HTMLTableElement} table
 * @param {string} term In lower case.
 * @returns {(row: HTMLTableRowElement) => boolean}
 */
function rowFilter(table, term) {
  const comparison = term.match(COMPARISON);
  const heading = comparison && findHeading(table, comparison[1]);
  if (!heading) return (row) => row.textContent.toLowerCase().includes(term);

  const [, , operator, wanted] = comparison;
  return (row) => {
    const cell = row.cells[heading.cellIndex];
    const value = rawValue(cell);
    // In a column of texts, every operator means =, and a code matches as well as its label.
    if (!isNumeric(heading)) return [value, cell.textContent].map(slugOf).includes(slugOf(wanted));
    return value !== "" && OPERATORS[operator](Number(value), Number(wanted));
  };
}

/**
 * Hide the rows that don't match all terms of a search.
 * @param {HTMLTableElement} table
 * @param {string} search
 */
function searchTable(table, search) {
  const terms = search.toLowerCase().split(/\s+/).filter(Boolean);
  const filters = terms.map((term) => rowFilter(table, term));
  const rows = rowsOf(table);
  for (const row of rows) row.hidden = !filters.every((matches) => matches(row));

  // A table can have several search fields.
  const isSearching = terms.length > 0;
  const numShown = rows.filter((row) => !row.hidden).length;
  const fields = `input[data-search="${table.id}"]`;
  for (const field of queryAll(fields, HTMLInputElement)) field.value = search;
  for (const count of queryAll(`${fields} + output`, HTMLElement)) {
    count.textContent = isSearching ? `${numShown} of ${rows.length}` : "";
  }
  for (const button of queryAll(`[data-save="${table.id}"]`, HTMLElement)) {
    button.hidden = !isSearching;
  }
  table.dispatchEvent(new Event(ROWS_CHANGED));
}

/** @param {string} text */
function quoteForCsv(text) {
  return /[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/**
 * Download the rows that a search left, as CSV.
 * @param {HTMLTableElement} table
 */
function saveShownRows(table) {
  const names = headingsOf(table).map((heading) => heading.dataset.name ?? "");
  const shownRows = rowsOf(table).filter((row) => !row.hidden);
  const records = shownRows.map((row) => [...row.cells].map((cell) => rawValue(cell).trim()));
  const lines = [names, ...records].map((cells) => `${cells.map(quoteForCsv).join(",")}\n`);

  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(lines, { type: "text/csv" }));
  link.download = `${table.id.replace("table-", "")}-selected.csv`;
  link.click();
  URL.revokeObjectURL(link.href);
}

/** @param {HTMLTableElement} table */
function setUpTable(table) {
  for (const heading of headingsOf(table)) {
    heading.querySelector("button")?.addEventListener("click", () => sortTable(table, heading));
  }
  for (const field of queryAll(`input[data-search="${table.id}"]`, HTMLInputElement)) {
    field.addEventListener("input", () => searchTable(table, field.value));
  }
  for (const button of queryAll(`[data-save="${table.id}"]`, HTMLElement)) {
    button.addEventListener("click", () => saveShownRows(table));
  }
}

// Layers

/** Let each checkbox of a legend show or hide one kind of contour in every picture. */
function setUpLayers() {
  const style = document.createElement("style");
  document.head.append(style);

  function hideUncheckedLayers() {
    const unchecked = queryAll(".legend input:not(:checked)", HTMLInputElement);
    const rules = unchecked.map(
      (checkbox) => `.sample .${checkbox.dataset.layer} { display: none }`,
    );
    style.textContent = rules.join("\n");
  }

  document.addEventListener("change", ({ target }) => {
    if (!(target instanceof HTMLInputElement && target.dataset.layer)) return;
    // The page and its dialog have a legend each.
    const sameLayer = `input[data-layer="${target.dataset.layer}"]`;
    for (const checkbox of queryAll(sameLayer, HTMLInputElement)) checkbox.checked = target.checked;
    hideUncheckedLayers();
  });
  hideUncheckedLayers();
}

// Charts

/** @type {Record<string, {x: number, y: number} | undefined>} */
const ARROW_DIRECTIONS = {
  ArrowLeft: { x: -1, y: 0 },
  ArrowRight: { x: 1, y: 0 },
  ArrowUp: { x: 0, y: -1 },
  ArrowDown: { x: 0, y: 1 },
};
/** An arrow key prefers a link straight ahead: a step aside counts this many times. */
const SIDEWAYS_PENALTY = 3;

/**
 * Let the arrow keys move the focus between a chart's links, such as the cells of a confusion
 * matrix. The Tab key stops only at the first link.
 * @param {Element} chart
 */
function setUpArrowKeys(chart) {
  const links = queryAll("a", SVGAElement, chart);
  /** @param {SVGAElement} link */
  const positionOf = (link) => link.getBBox();

  /**
   * Return the nearest link in a direction, or `from` itself if there is none.
   * @param {SVGAElement} from
   * @param {{x: number, y: number}} direction
   */
  function nearestLink(from, direction) {
    const start = positionOf(from);
    let nearest = from;
    let lowestCost = Infinity;
    for (const link of links) {
      const position = positionOf(link);
      const dx = position.x - start.x;
      const dy = position.y - start.y;
      // The link's distance along the direction, and across it.
      const ahead = dx * direction.x + dy * direction.y;
      const aside = Math.abs(dx * direction.y + dy * direction.x);
      const cost = ahead + SIDEWAYS_PENALTY * aside;
      if (ahead > 1 && cost < lowestCost) {
        nearest = link;
        lowestCost = cost;
      }
    }
    return nearest;
  }

  for (const [i, link] of links.entries()) {
    link.tabIndex = i === 0 ? 0 : -1;
    link.addEventListener("keydown", (event) => {
      const direction = ARROW_DIRECTIONS[event.key];
      if (!direction) return;
      event.preventDefault();
      nearestLink(link, direction).focus();
    });
  }
}

// Cards: each sample's picture and numbers, in a small script that is loaded when it is wanted.

const CARDS_PER_PAGE = 12;
/** @type {Map<string, string>} */
const cardHtml = new Map();
window.quorumCard = (sampleId, html) => cardHtml.set(sampleId, html);

/**
 * Return the HTML of some samples' cards. A card that is missing from `cardHtml` is loaded as a
 * script, which adds it there by calling `window.quorumCard`.
 * @param {string[]} sampleIds
 */
async function loadCards(sampleIds) {
  const missing = sampleIds.filter((sampleId) => !cardHtml.has(sampleId));
  await Promise.all(missing.map((sampleId) => loadScript(`samples/${sampleId}.js`)));
  return sampleIds.map((sampleId) => cardHtml.get(sampleId)).join("");
}

/**
 * Show some samples' cards in a container outside the gallery. Their HTML ids are removed, since
 * the gallery's own cards have the same ones.
 * @param {HTMLElement} container
 * @param {string[]} sampleIds
 */
async function showCardCopies(container, sampleIds) {
  container.innerHTML = await loadCards(sampleIds);
  for (const card of queryAll("[id^=sample-]", Element, container)) card.removeAttribute("id");
}

/**
 * Return the samples in a table's visible rows, in their order.
 * @param {HTMLTableElement} table
 */
function shownSampleIds(table) {
  const links = queryAll("tbody tr:not([hidden]) [data-nodule]", HTMLElement, table);
  return links.map((link) => link.dataset.nodule ?? "");
}

/**
 * Let the gallery follow the table of samples: in its order, and filtered by its search.
 * @param {HTMLElement} cards It holds the first page of cards already.
 * @param {HTMLTableElement} table
 */
function setUpGallery(cards, table) {
  const moreButton = query("#gallery-more", HTMLElement);
  const orderSelect = query("#gallery-order", HTMLSelectElement);
  let numShown = cards.children.length;
  // Counts changes of the table and requests for cards. Cards that arrive after either are dropped.
  let tableVersion = 0;

  function showCount() {
    const total = shownSampleIds(table).length;
    moreButton.hidden = numShown >= total;
    query("#gallery-count", HTMLElement).textContent = `${numShown} of ${total} shown`;
  }

  async function showNextPage() {
    const requestedVersion = ++tableVersion;
    const sampleIds = shownSampleIds(table).slice(numShown, numShown + CARDS_PER_PAGE);
    const html = await loadCards(sampleIds);
    if (requestedVersion !== tableVersion) return;
    cards.insertAdjacentHTML("beforeend", html);
    numShown += sampleIds.length;
    showCount();
  }

  const chosenHeading = () => headingsOf(table)[Number(orderSelect.value)];
  orderSelect.addEventListener("change", () => {
    // Without this attribute, `sortTable` sorts in ascending order instead of turning it around.
    chosenHeading().removeAttribute("aria-sort");
    sortTable(table, chosenHeading());
  });
  query("#gallery-reverse", HTMLElement).addEventListener("click", () =>
    sortTable(table, chosenHeading()),
  );
  moreButton.addEventListener("click", showNextPage);
  table.addEventListener(ROWS_CHANGED, () => {
    const sortedBy = headingsOf(table).find((heading) => heading.hasAttribute("aria-sort"));
    if (sortedBy) orderSelect.value = String(sortedBy.cellIndex);
    numShown = 0;
    tableVersion++;
    cards.replaceChildren();
    showNextPage();
  });
  showCount();
}

/** Shows one sample's card. Arrows lead to its neighbours in the table that it was opened from. */
class SampleDialog {
  #dialog;
  #stepButtons;
  /** @type {string[]} */
  #sampleIds = [];
  #position = 0;

  /** @param {HTMLDialogElement} dialog */
  constructor(dialog) {
    this.#dialog = dialog;
    this.#stepButtons = queryAll("[data-step]", HTMLButtonElement, dialog);
    for (const button of this.#stepButtons) {
      button.addEventListener("click", () => this.#step(Number(button.dataset.step)));
    }
    query("[data-close]", HTMLElement, dialog).addEventListener("click", () => dialog.close());
    dialog.addEventListener("keydown", (event) => {
      if (event.target instanceof HTMLInputElement) return;
      if (event.key === "ArrowLeft") this.#step(-1);
      if (event.key === "ArrowRight") this.#step(1);
    });
    document.addEventListener("click", (event) => this.#openClickedSample(event));
  }

  /**
   * Show a sample's card, and disable each arrow that has no sample to lead to.
   * @param {string} sampleId
   * @param {string[]} sampleIds Those that the arrows lead to.
   */
  async open(sampleId, sampleIds) {
    this.#sampleIds = sampleIds;
    this.#position = Math.max(0, sampleIds.indexOf(sampleId));
    await showCardCopies(query("#dialog-card", HTMLElement), [sampleId]);
    for (const button of this.#stepButtons) {
      button.disabled = !this.#neighbour(Number(button.dataset.step));
    }
    if (!this.#dialog.open) this.#dialog.showModal();
  }

  /** @param {MouseEvent} event */
  #openClickedSample(event) {
    const link = closestToTarget(event, "[data-nodule]");
    const sampleId = link?.getAttribute("data-nodule");
    const wantsNewTab = event.ctrlKey || event.metaKey;
    if (!link || !sampleId || wantsNewTab) return;
    event.preventDefault();
    const table = link.closest("table");
    this.open(sampleId, table ? shownSampleIds(table) : [sampleId]);
  }

  /**
   * @param {number} step
   * @returns {string | undefined}
   */
  #neighbour(step) {
    return this.#sampleIds[this.#position + step];
  }

  /** @param {number} step */
  #step(step) {
    const sampleId = this.#neighbour(step);
    if (sampleId) this.open(sampleId, this.#sampleIds);
  }
}

// The page

/**
 * Go where the address says: #sample-<id>, #find=<search>, or an element in a collapsed part.
 * @param {HTMLTableElement | null} galleryTable
 * @param {SampleDialog | null} sampleDialog
 */
function followAddress(galleryTable, sampleDialog) {
  const fragment = addressFragment();
  if (galleryTable && fragment.startsWith("sample-")) {
    const sampleId = fragment.slice("sample-".length);
    const sampleIds = shownSampleIds(galleryTable);
    if (sampleIds.includes(sampleId)) sampleDialog?.open(sampleId, sampleIds);
  }
  if (galleryTable && fragment.startsWith("find=")) {
    searchTable(galleryTable, fragment.slice("find=".length));
  }
  const target = document.getElementById(fragment);
  const part = target?.closest("details.part");
  if (part instanceof HTMLDetailsElement) {
    part.open = true;
    target?.scrollIntoView();
  }
}

/** Return what follows the address's #. It stays as it is if it can't be decoded, like `50%`. */
function addressFragment() {
  const fragment = location.hash.slice(1);
  try {
    return decodeURIComponent(fragment);
  } catch {
    return fragment;
  }
}

function expandForPrinting() {
  for (const part of queryAll("details.part", HTMLDetailsElement)) {
    part.open = true;
  }
}

/** Switch between light and dark, for all pages. Until then, the system's setting counts. */
function toggleTheme() {
  const { style } = document.documentElement;
  const systemScheme = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const currentScheme = style.colorScheme || systemScheme;
  style.colorScheme = currentScheme === "dark" ? "light" : "dark";
  try {
    localStorage.setItem("quorum-theme", style.colorScheme);
  } catch {
    // A browser may refuse this; the choice then lasts for this page only.
  }
}

function setUpReport() {
  for (const table of queryAll("table", HTMLTableElement)) setUpTable(table);
  setUpLayers();
  for (const chart of queryAll(".chart[role=group]", Element)) setUpArrowKeys(chart);
  for (const strip of queryAll("[data-cards]", HTMLElement)) {
    showCardCopies(strip, strip.dataset.cards?.split(" ") ?? []);
  }

  const galleryCards = document.getElementById("gallery-cards");
  const galleryTable = galleryCards && query("#table-samples", HTMLTableElement);
  if (galleryTable) setUpGallery(galleryCards, galleryTable);
  const dialog = document.querySelector("dialog");
  const sampleDialog = dialog && new SampleDialog(dialog);

  window.addEventListener("hashchange", () => followAddress(galleryTable, sampleDialog));
  followAddress(galleryTable, sampleDialog);
  window.addEventListener("beforeprint", expandForPrinting);
  document.getElementById("theme")?.addEventListener("click", toggleTheme);
}

setUpReport();
