"""Every sample with the outlines of readers and models, worst results first.

A sample's card is a separate file, loaded on demand; the first ones are included in the page.
"""

import itertools
import json

import numpy as np

from quorum.core.logs import progress
from quorum.report import pictures, viewer
from quorum.report.page import environment
from quorum.report.tables import Section, make_table, records
from quorum.report.words import code_words, slug
from quorum.samples.consensus import reader_indices
from quorum.samples.sample import FIELDS
from quorum.tasks.detection.measures import of_first_run

TITLE = "Every image with its outlines"
PLACES = {"samples": 10}
NEEDS = ()
USES = ("splits", "nodules", "sample_results", "classifier_scores")
NUM_FIRST = 12
# ASSUME: nobody looks at more pictures than this (choice); MNIST has 70,000 digits.
MOST_SHOWN = 5000
# Columns of the table of samples that aren't on their cards.
TABLE_ONLY = {"num_readers", "part", "consensus_native_mm3", "subtlety", "texture", "spiculation",
              "num_wrong"}  # fmt: skip
RATINGS = ("subtlety", "texture", "spiculation", "malignancy")


def section(inputs) -> Section | None:
    """Return the gallery; further pictures are drawn when the report is written."""
    if not inputs.samples:
        return None
    rows, headings = sample_rows(inputs)
    title = "All samples"
    if len(rows) > MOST_SHOWN:
        title = f"The worst {MOST_SHOWN} of {len(rows)} samples"
        rows = rows[:MOST_SHOWN]
    opened = viewer.opened_samples(inputs, [row["sample_id"] for row in rows])
    cards = draw_cards(inputs, rows, headings, set(opened))
    first = list(itertools.islice(cards, NUM_FIRST))
    has_outlines = bool(inputs.samples.num_readers.any())
    values = {
        "cards": [card for card, _ in first],
        "num_samples": len(rows),
        "order_key": f"dice_{inputs.shown_experiment}",
        "num_opened": len(opened),
        "layers": layers_of(inputs),
        "is_volume": inputs.samples.shape_vox[0] > 1,
    }
    table = make_table("samples", title, rows, headings, opens_samples=True)
    files = (pair for _, made in itertools.chain(first, cards) for pair in made)
    files = itertools.chain(files, viewer.viewer_files(inputs, opened))
    words = f"Every {inputs.noun}{' with its outlines' * has_outlines}"
    return Section("", values, [table], [], files, title=words)


def sample_rows(inputs) -> tuple:
    """Return one row per sample, worst results first, and the columns' headings."""
    samples, tables = inputs.samples, inputs.tables
    common = {field.name for field in FIELDS} - {"sample_id", "patient_id", "num_readers"}
    common |= {"class"} if "classifier_scores" in tables else set()  # shown as the true class
    frame = samples.table().drop(columns=["shard", *common], errors="ignore")
    frame = frame[[name for name in frame if not name.endswith(("_uid", "_ids"))]]
    headings = {"sample_id": "sample", "patient_id": "patient", "num_readers": "readers"}
    headings |= {name: (code_words(name), 1) for name in frame if name not in headings}
    if not samples.num_readers.any():
        del headings["num_readers"]
    if "splits" in tables:
        frame = frame.merge(tables["splits"][["patient_id", "part"]], "left", on="patient_id")
        headings["part"] = "part"
    if "nodules" in tables:
        medians = tables["nodules"].set_index("sample_id")
        for rating in RATINGS:
            frame[rating] = frame["sample_id"].map(medians[f"{rating}_median"])
            headings[rating] = (rating, 1)
    if "sample_results" in tables:
        for name, part in inputs.ordered("sample_results").groupby("experiment", sort=False):
            dice = part.groupby("sample_id")["consensus_dice"].mean()
            frame[f"dice_{name}"] = frame["sample_id"].map(dice)
            headings[f"dice_{name}"] = f"Dice of {name}"
    if "classifier_scores" in tables:
        headings["true"], headings["num_wrong"] = "true class", "wrong predictions"
        for name, scores in inputs.ordered("classifier_scores").groupby("experiment", sort=False):
            true, called = (frame["sample_id"].map(classes_of(of_first_run(scores), column))
                            for column in ("is_true", "is_called"))  # fmt: skip
            column = f"called_{slug(name)}"
            frame["true"], frame[column] = true.fillna(frame.get("true", true)), called
            is_wrong = (called.notna() & (true != called)).astype(int)
            frame["num_wrong"] = frame.get("num_wrong", 0) + is_wrong
            headings[column] = f"answer of {name}"
    rows = [{**row, "index": index} for index, row in enumerate(records(frame))]
    key = f"dice_{inputs.shown_experiment}"
    rows.sort(key=lambda row: (-(row.get("num_wrong") or 0), row.get(key) is None,
                               row.get(key) or 0.0, row["sample_id"]))  # fmt: skip
    return rows, headings


def classes_of(scores, column: str):
    """Return each sample's class by a column of the classifiers' scores; several are joined."""
    names = scores["class"].unique()
    neither = f"not {names[0]}" if len(names) == 1 else "none"
    found = scores[scores[column]].groupby("sample_id")["class"].agg(", ".join)
    return found.reindex(scores["sample_id"].unique(), fill_value=neither)


def draw_cards(inputs, rows: list, headings: dict, opened: set):
    """Yield each sample's card as HTML, and its files."""
    tones, macros = inputs.outline_tones, environment().get_template("macros.html.j2").module
    table = make_table("", "", rows, headings)
    for row in progress(rows, "pictures of samples"):
        name = row["sample_id"]
        picture = draw_sample(inputs, row["index"], tones)
        facts = [(inputs.named(one.label), table.cell(row, one))
                 for one in table.columns[1:] if is_on_card(row, one.key)]  # fmt: skip
        card = {"name": name, "picture": picture, "facts": facts, "has_cube": name in opened}
        html = macros.show_card(card)
        script = f"quorumCard({json.dumps(name)},{json.dumps(html)});\n"
        drawing = pictures.whole_file(picture)
        yield html, [(f"samples/{name}.svg", drawing), (f"samples/{name}.js", script)]


def is_on_card(row: dict, key: str) -> bool:
    """Return whether a sample's card has a column: of the classifiers' answers, the wrong ones."""
    is_right = key.startswith("called_") and row[key] == row["true"]
    is_new = bool(row.get(key)) and row[key] != row["sample_id"]
    return is_new and key not in TABLE_ONLY and not is_right


def draw_sample(inputs, index: int, tones: dict):
    """Return one sample's picture with the outlines of readers, consensus and models."""
    samples, name = inputs.samples, str(inputs.samples.sample_id[index])
    readers, num_readers = samples.readers(index), int(samples.num_readers[index])
    structures = inputs.consensus_masks(index)
    view = pictures.choose_view(np.any(readers, axis=0), np.any(structures, axis=0))
    paths = []
    for k in reader_indices(samples.reader_bits[index]) if num_readers > 1 else ():
        outline = pictures.outline_path(np.any(readers >> k & 1, 0), view)
        paths.append((f"reader{k + 1}", f"reader {k + 1}", outline))
    if "latent" in samples.arrays:
        outline = pictures.outline_path(samples.array("latent", index), view)
        paths.append(("latent", "true surface of the phantom", outline))
    for number, mask in enumerate(structures if num_readers else []):
        words = "consensus" if len(structures) == 1 else f"structure {number + 1}"
        paths.append((f"consensus shape{number}", words, pictures.outline_path(mask, view)))
    for number, experiment in enumerate(inputs.experiments):
        if run := inputs.drawn_runs.get((experiment, name)):
            # Where a probability crosses the threshold, the line is smoother than around a mask.
            if run.shows_probability:
                volumes, level = run.probability(name, run.central), float(run.thresholds[0])
            else:
                volumes, level = run.masks(name, run.central), 0.5
            parts = (pictures.outline_path(one, view, level) for one in volumes)
            look = f"model model{number} tone{tones[experiment]}"
            paths.append((look, experiment, "".join(parts)))
    is_chest = inputs.is_hu and inputs.noun == "nodule"
    levels = pictures.grey_levels(samples.image(index), is_chest)
    canvas = pictures.join_planes(levels, samples.coverage(index), view)
    title = f"{inputs.mark}{name}, {samples.patient_id[index]}"
    return pictures.draw_picture(canvas, paths, view, title)


def layers_of(inputs) -> list:
    """Return the outlines that pictures can show, in the legend's order."""
    num_readers = int(max(inputs.samples.num_readers, default=0))
    numbers = range(1, num_readers + 1) if num_readers > 1 else ()
    layers = [(f"reader{k}", f"reader{k}", f"reader {k}", True) for k in numbers]
    if num_readers:
        consensus = inputs.settings.get("consensus", "majority")
        words = f"consensus ({consensus})" if num_readers > 1 else "reader"
        layers.append(("consensus", "consensus", words, True))
    if "latent" in inputs.samples.arrays:
        layers.append(("latent", "latent", "phantom’s true surface", False))
    tones = inputs.outline_tones
    for number, name in enumerate(inputs.experiments):
        if any(run.experiment == name for run in inputs.predictions):
            is_shown = name == inputs.shown_experiment
            layers.append((f"model{number}", f"tone{tones[name]}", name, is_shown))
    return [dict(zip(("layer", "tone", "label", "is_shown"), one, strict=True)) for one in layers]
