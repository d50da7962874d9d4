"""Activation maps: which voxels the networks relied on, with a sanity check on random weights."""

import numpy as np

from quorum.core.bootstrap import clear_signs, mean_gain
from quorum.prediction.explanation_files import TESTS, WORDS
from quorum.report import charts, pictures
from quorum.report.tables import Section, declared, plain
from quorum.report.words import BETTER

TITLE = "Activation maps"
PLACES = {"explanations": 10}
NEEDS = ("explanation_sanity",)
USES = ("explanation_tests", "prototype_evidence")
# From transparent to bright: fraction of the maximum, red, green, blue, opacity.
RAMP = np.array([
    [0.0, 60, 10, 110, 0.0], [0.15, 60, 10, 110, 0.0], [0.4, 190, 55, 85, 0.45],
    [0.7, 250, 140, 10, 0.6], [1.0, 255, 255, 120, 0.7],
])  # fmt: skip


def section(inputs) -> Section | None:
    """Return some nodules' maps, and their similarity to those of randomised weights."""
    sanity = inputs.tables["explanation_sanity"]
    if not len(sanity):
        return None
    found = sanity.groupby(["experiment", "method", "randomised_share"], as_index=False)
    found = found["spearman"].agg(num_nodules="size", spearman="mean", spearman_max="max")
    found["method"] = found["method"].map(WORDS)
    table = declared("explanation-sanity", found)
    lines = [
        {"label": f"{method}, {experiment}", "x": [0.0, *part["randomised_share"]],
         "y": [1.0, *part["spearman"]]}
        for (experiment, method), part in found.groupby(["experiment", "method"], sort=False)
    ]  # fmt: skip
    figure = charts.lines(
        "explanation-sanity", "Maps change when weights are randomised", lines,
        x_label="fraction of layers randomised, from the output on", y_label="Spearman’s ρ",
    )  # fmt: skip
    nodules = draw_nodules(inputs)
    files = [(f"{one['stem']}.svg", one["file"]) for row in nodules for one in row["pictures"]]
    whole = found.loc[found["randomised_share"] == 1, "spearman"].max()
    tested = judge_maps(inputs.tables.get("explanation_tests"))
    values = {"nodules": nodules, "largest": plain(whole), "is_tested": bool(tested)}
    evidence = prototype_tables(inputs.tables.get("prototype_evidence"))
    return Section("", values, [table, *tested, *evidence], [figure], files)


def judge_maps(tests) -> list:
    """Return the table of each method's tests and controls; empty without a classifier."""
    if tests is None or tests.empty:
        return []
    rows = []
    for (experiment, method, test), part in tests.groupby(["experiment", "method", "test"]):
        gain = TESTS[test] * (part["value"] - part["control"])
        rows.append({
            **mean_gain(gain, part["patient_id"]), "num_patients": part["patient_id"].nunique(),
            "experiment": experiment, "method": WORDS[method],
            "test": test.replace("_", " "), "mean": float(part["value"].mean()),
            "control": float(part["control"].mean()),
        })  # fmt: skip
    for row, sign in zip(rows, clear_signs(rows), strict=True):
        row["is_better"] = BETTER[sign] + ": it explains nothing" * (sign in (0, -1))
    return [declared("explanation-tests", rows)]


def prototype_tables(evidence) -> list:
    """Return the prototypes' training nodules, and their contributions to explained nodules."""
    if evidence is None or evidence.empty:
        return []
    of_all = evidence.drop_duplicates(["experiment", "fold", "seed", "prototype"])
    by_size = evidence.sort_values(["sample_id", "contribution"], ascending=[True, False])
    return [
        declared("prototypes", of_all, opens_samples=True),
        declared("prototype-evidence", by_size, opens_samples=True),
    ]


def draw_nodules(inputs) -> list:
    """Return the explained nodules, each with one picture per map."""
    nodules = []
    for maps in inputs.explanations:
        run = f"{maps.experiment}, fold {maps.fold}, seed {maps.seed}"
        for name in maps.sample_id:
            index, shown = inputs.samples.index_of[name], []
            readers, consensus = inputs.samples.readers(index)[0], inputs.consensus_masks(index)[0]
            view = pictures.choose_view(readers > 0, consensus)
            paths = [("consensus", "consensus", pictures.outline_path(consensus, view))]
            grey = pictures.grey_levels(inputs.samples.image(index), inputs.is_hu)
            for number, (label, values) in enumerate(maps.of_nodule(name)):
                levels = mix(grey, values)
                canvas = pictures.join_planes(levels, inputs.samples.coverage(index), view)
                title = f"{inputs.mark}{label}, nodule {name}"
                picture = pictures.draw_picture(canvas, paths, view, title)
                stem = f"explanations/{run.replace(', ', '_').replace(' ', '')}_{name}_{number}"
                file = pictures.whole_file(picture)
                shown.append({"stem": stem, "label": label, "picture": picture, "file": file})
            nodules.append({"sample_id": name, "run": run, "pictures": shown})
    return nodules


def mix(grey, shares):
    """Return a map, 0 to 1 (z, y, x), drawn over an image, uint8 (z, y, x, 1): (z, y, x, 3)."""
    colours = np.stack([np.interp(shares, RAMP[:, 0], RAMP[:, k]) for k in range(1, 5)], axis=-1)
    opacity = colours[..., 3:]
    return (grey * (1 - opacity) + colours[..., :3] * opacity).round().astype(np.uint8)
