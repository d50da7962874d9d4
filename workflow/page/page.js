// The page: a scan in, findings in the viewer and in a list, corrected by the user. read_scan's report
// is the same page, with a scan and its findings inside.
import { brushed, painted } from "./brush.js";
import { toDetails, toItem, toLine, toRows } from "./list.js";
import { packedPart, startReader } from "./reader.js";
import { isInside } from "./shapes.js";
import { Viewer } from "./viewer.js";
import { toPoint } from "./volume.js";

const NEAR_ZOOM = 3, CLICK_PX = 6;
const one = (query) => document.querySelector(query);
const on = (query, type, use) => one(query)?.addEventListener(type, use);
const say = (text) => { one("#status").textContent = text; };
const models = JSON.parse(one("#models").textContent), { dataset } = document.body;
const ask = startReader(models, say), viewer = new Viewer(one("#scan"));
// Each state is a list of findings; they are never changed, only replaced.
let states = [[]], now = 0, saved = states[0], chosen = null, lastId = 0, queue = Promise.resolve();

const withId = (finding) => ({ ...finding, id: ++lastId });
/** Do something once all that the user asked for before is done. */
const inTurn = (work) => { queue = queue.then(work).catch((error) => say(error.message)); };

/** Show the current findings, one of them chosen. */
function show(choice) {
  const findings = states[now], rows = toRows(findings, models.guidelines);
  chosen = findings.find((finding) => finding.id === choice?.id) ?? null;
  window.quorum = { findings: rows };
  one("#list").replaceChildren(...findings.map((finding, k) => toItem(rows[k], finding === chosen, () => {
    choose(finding);
    one("#list [aria-pressed=true]").focus();
  })));
  one("#details").replaceChildren(...toDetails(rows[findings.indexOf(chosen)], models.rating?.scales));
  one("#undo").disabled = now === 0;
  one("#redo").disabled = now === states.length - 1;
  one("#remove").disabled = !chosen;
  one("#outdated")?.toggleAttribute("hidden", now === 0);
  viewer.update({ findings, chosen });
}

function choose(finding) {
  show(finding);
  if (!finding?.center_lps_mm) return;
  viewer.look(finding.center_lps_mm);
  if (!finding.structure && viewer.zoom === 1) one("#zoom").value = viewer.zoom = NEAR_ZOOM;
}

/** Go on with other findings; the ones before can be brought back. */
function change(findings, choice) {
  states = [...states.slice(0, ++now), findings];
  show(choice);
}

function step(by) {
  if (!states[now + by]) return;
  now += by;
  show(chosen ?? states[now].find((finding) => !states[now - by].includes(finding)));
  say(by < 0 ? "Undone." : "Redone.");
}

function begin(findings) {
  [states, now] = [[saved = findings.map(withId)], 0];
  choose(saved[0]);
}

async function read(files) {
  dataset.state = "busy";
  one("#read").hidden = true;
  begin([]);
  try {
    const { scan, limits, session } = await ask("open", { files: await files });
    one("#limits").replaceChildren(...limits.map(toLine));
    if (session?.reader) one("#reader").value = session.reader;
    one("#read").hidden = false;
    one("#zoom").value = viewer.zoom = 1;
    viewer.open(scan);
    if (one("#files")) one("#status").scrollIntoView({ behavior: "instant" });
    begin(session?.findings ?? await ask("find"));
    say(`${saved.length || "No"} finding${saved.length === 1 ? "" : "s"}.${models.outline ? " Double-click on a nodule that was missed." : ""}`);
    dataset.state = "done";
  } catch (error) {
    one("#read").hidden = true;
    say(`This can't be read: ${error.message}.`);
    dataset.state = "failed";
  }
}

function open(files) {
  if (saved !== states[now] && !confirm("Your corrections aren't saved. Open another scan anyway?")) return;
  dataset.state = "busy";
  inTurn(() => read(files));
}

/** Outline what is at a voxel: a first outline at once, then the one that read_scan would draw, with ratings. */
async function add(voxel) {
  const before = states[now], known = before.find(({ outline }) => outline && isInside(outline, voxel));
  if (known) return show(known);
  if (!models.outline) return say("This page has no network for clicks. Use the brush.");
  const point = toPoint(viewer.scan, voxel), sketch = await ask("sketch", { point });
  viewer.update({ findings: [...before, sketch], chosen: sketch });
  say("Measuring.");
  const found = await ask("outline", { point }), finding = found && withId(found);
  if (finding) change([...before, finding], finding);
  else show(chosen);
  return say(finding ? `Outlined: ${finding.diameter_mm.toFixed(1)} mm.` : "No nodule could be outlined there. You can paint it with the brush.");
}

/** Remove the chosen finding; a structure stays in the list, to be painted anew. */
function remove() {
  if (!chosen) return;
  const { id, structure } = chosen, left = structure ? [{ id, structure, probability: null, is_outlined: false }] : [];
  change(states[now].flatMap((finding) => (finding === chosen ? left : [finding])), chosen);
  say("Removed.");
}

/** Paint (1) or erase (0) voxels of the chosen finding, or of a new one. */
async function paint(voxels, value) {
  if (!voxels.length) return null;
  if (!chosen && models.whole || !value && !chosen?.outline) return say("First choose an outline in the list.");
  const outline = painted(chosen?.outline, voxels, value), { id, probability, structure } = chosen ?? withId({ probability: null });
  if (!outline) return remove();
  const place = chosen ? states[now].indexOf(chosen) : states[now].length;
  const finding = { id, probability, ...(structure && { structure }), ...(await ask("measure", { outline })), is_corrected: true };
  change(states[now].toSpliced(place, 1, finding), finding);
  return say(`Corrected: ${finding.volume_mm3.toFixed(0)} mm³.`);
}

async function save() {
  const reader = one("#reader").value.trim().replace(/[^\p{L}\p{N}]+/gu, "-") || "me", link = document.createElement("a");
  say("Saving.");
  link.href = URL.createObjectURL(await ask("save", { findings: states[now], rows: window.quorum.findings, reader }));
  link.download = `${viewer.scan.name}_${reader}.zip`;
  link.click();
  saved = states[now];
  say(`Saved as ${link.download}.`);
}

/** Return all files in what was dropped, also in folders. */
async function filesOf(entry) {
  if (entry.isFile) return [await new Promise((resolve, reject) => { entry.file(resolve, reject); })];
  const reader = entry.createReader(), inside = [];
  for (let some = null; !some || some.length;) {
    some = await new Promise((resolve, reject) => { reader.readEntries(resolve, reject); });
    inside.push(...some);
  }
  return (await Promise.all(inside.map(filesOf))).flat();
}

// Mouse, pen and finger alike.
let pressed = null;
const isPainting = () => ["brush", "eraser"].includes(one("#tool").value);
const addHere = (voxel = viewer.index) => inTurn(() => add(voxel));
const brush = (pane, from, to) => viewer.update({ stroke: viewer.stroke.concat(brushed(viewer.scan, pane, from, to, Number(one("#width").value))) });

function endStroke() {
  const { stroke } = viewer, value = Number(one("#tool").value !== "eraser");
  viewer.stroke = [];
  inTurn(() => paint(stroke, value).finally(() => viewer.update()));
}

function drag(event) {
  if (!pressed || !event.isPrimary) return;
  const index = viewer.indexAt(event, pressed.pane);
  if (isPainting()) brush(pressed.pane, pressed.last ?? index, index);
  else viewer.moveTo(index);
  pressed.last = index;
}

on("#scan", "pointerdown", (event) => {
  if (event.button || !event.isPrimary) return;
  pressed = { pane: viewer.paneAt(event), x: event.x, y: event.y };
  event.target.setPointerCapture(event.pointerId);
  drag(event);
});
on("#scan", "pointermove", drag);
on("#scan", "lostpointercapture", () => { pressed = null; });
on("#scan", "pointerup", (event) => {
  if (pressed && isPainting()) endStroke();
  if (pressed && one("#tool").value === "add" && Math.hypot(event.x - pressed.x, event.y - pressed.y) < CLICK_PX) addHere();
});
on("#scan", "dblclick", () => { if (one("#tool").value === "look") addHere(); });

const move = (axis, by) => viewer.moveTo(viewer.index.with(axis, viewer.index[axis] + by));
on("#scan", "wheel", (event) => {
  event.preventDefault();
  move(viewer.paneAt(event).axis, -Math.sign(event.deltaY));
});
on("#scan", "keydown", (event) => {
  const [pane] = viewer.panes(), by = event.shiftKey ? 10 : 1, down = pane.axis ? -by : by;
  const action = {
    ArrowLeft: () => move(pane.across, -by), ArrowRight: () => move(pane.across, by),
    ArrowUp: () => move(pane.down, -down), ArrowDown: () => move(pane.down, down),
    PageUp: () => move(pane.axis, by), PageDown: () => move(pane.axis, -by),
    Enter: addHere, Delete: () => inTurn(remove), Escape: () => show(null),
    " ": () => { brush(pane, viewer.index, viewer.index); endStroke(); },
  }[event.key];
  if (action) event.preventDefault();
  action?.();
});
on("html", "keydown", (event) => {
  const by = (event.ctrlKey || event.metaKey) && { z: event.shiftKey ? 1 : -1, y: 1 }[event.key.toLowerCase()];
  if (by && event.target.id !== "reader") inTurn(() => step(by));
});
for (const id of ["#files", "#folder"]) on(id, "change", ({ target }) => {
  open([...target.files]);
  target.value = "";
});
const setWindow = () => viewer.update({ window: one("#window").value.split(" ").map(Number) });
setWindow();
on("#window", "change", setWindow);
on("#plane", "change", ({ target }) => viewer.update({ view: target.value }));
on("#zoom", "input", ({ target }) => viewer.update({ zoom: Number(target.value), middle: viewer.index }));
on("#outlined", "change", ({ target }) => viewer.update({ isOutlined: target.checked }));
on("#before", "click", () => move(viewer.panes()[0].axis, -1));
on("#after", "click", () => move(viewer.panes()[0].axis, 1));
on("#undo", "click", () => inTurn(() => step(-1)));
on("#redo", "click", () => inTurn(() => step(1)));
on("#remove", "click", () => inTurn(remove));
on("#new", "click", () => {
  one("#tool").value = "brush";
  show(null);
  say("Paint the new finding.");
});
on("#save", "click", () => inTurn(save));
addEventListener("beforeunload", (event) => { if (saved !== states[now]) event.preventDefault(); });

if (one("#files")) {
  on("html", "dragover", (event) => event.preventDefault());
  on("html", "drop", (event) => {
    event.preventDefault();
    const { items, files } = event.dataTransfer, entries = [...items].map((item) => item.webkitGetAsEntry());
    const hasFolder = entries.some((entry) => entry?.isDirectory);
    if (files.length) open(hasFolder ? Promise.all(entries.filter(Boolean).map(filesOf)).then((found) => found.flat()) : [...files]);
  });
} else open(["scan.nii", "session.json"].map((name) => new File([packedPart(name)], `${name}.gz`)));
