"""Compare published results with our runs of the closest protocol."""

import numpy as np
import pandas as pd

from quorum.evaluation.comparison import central, mean_of, whole, with_consensus, with_others

METRICS = {"Dice": "dice", "IoU": "iou"}
GED = "GED²"
UNKNOWN = "unknown"
PHANTOM = "phantom images are not compared with papers"
TASKS = {
    "malignancy": "not compared here: these runs segment nodules; results of classifiers, if any "
    "were trained, are in score_experiment",
    "detection": "no run of this task: these runs segment nodules but don't detect them",
}
# Where our protocol is another for a distance between distributions.
ENERGY = {
    "consensus": "none: distance to each reader",
    "input": "3D cubes around the nodule's centre, given; 1 mm grid, covered region",
    "estimator": "{} samples per nodule, all ordered pairs (V-statistic), 1 - IoU in 3D",
}
DEFINITIONS = {
    "pairs": "reader against reader, in pairs",
    "others": "reader against the majority of the other three",
    "all": "reader against the majority of all, including itself",
    "diversity": "1 - IoU of distinct pairs of readers",
}


def compare_row(topic: str, row: dict, scores, nodules, protocol: dict, **options) -> dict:
    """Return a published result as a row of the table `papers`, beside our closest run.

    `protocol` is ours by aspect; the options are those of `our_columns`.
    """
    paper = {**row, "topic": topic, **{name: row.get(name) or UNKNOWN for name in protocol}}
    if topic == "detection":
        paper |= {"metric": "CPM", "value": row["cpm"]}
    ours = {"no_value_reason": TASKS.get(topic)}
    if row.get("nearest"):
        ours = our_columns(row, scores, nodules, **options)
    if paper["metric"] == GED and ours.get("our_experiment"):
        drawn = nodules.loc[nodules["experiment"] == ours["our_experiment"], "num_samples"]
        counts = " or ".join(map(str, sorted(drawn.unique())))
        protocol = protocol | {aspect: words.format(counts) for aspect, words in ENERGY.items()}
    return {**paper, **ours, "differences": spell_differences(paper, ours, protocol)}


def readers_agreement(scores: pd.DataFrame, measure: str, consensus: str, **chance) -> dict:
    """Return our readers' agreement by each definition: name to mean over nodules.

    `scores` are one experiment's, and the measure is dice or iou; `all` needs the majority.
    """
    rows = whole(central(scores))
    rows = rows[rows["subject"] != "model"]
    parts = {
        "pairs": rows[rows["reference"].str.startswith("reader")],
        "others": with_others(rows),
        "all": rows[(rows["reference"] == "consensus") & (consensus == "majority")],
    }
    found = {name: mean_of(part, measure, **chance) for name, part in parts.items() if len(part)}
    return {name: one["value"] for name, one in found.items()}


def our_columns(row: dict, scores, nodules, *, consensus: str, **chance) -> dict:
    """Return the columns about our run for one published row, which names the `nearest` ones.

    `scores` and `nodules` are the scores and nodule scores of all experiments.
    """
    names = [name for name in row["nearest"] if name in set(scores["experiment"])]
    data_kind = scores["data_kind"].iloc[0]
    if not names:
        wanted = row["nearest"][0]
        reason = f"no run of {wanted} here (snakemake reproduce_papers makes one)"
        return {"no_value_reason": reason}
    if data_kind == "phantom":
        return {"our_experiment": names[0], "data_kind": data_kind, "no_value_reason": PHANTOM}
    own, own_nodules = (whole(one[one["experiment"] == names[0]]) for one in (scores, nodules))
    if row["metric"] == GED:
        found, reference = mean_of(own_nodules, "ged_squared", **chance), "readers"
        diversity = mean_of(own_nodules, "readers_diversity", **chance)
        definition, value = "diversity", diversity["value"]
    else:
        measure, reference = METRICS[row["metric"]], "consensus"
        found = mean_of(with_consensus(central(own)), measure, **chance)
        ours = readers_agreement(own, measure, consensus, **chance)
        definition, value = nearest_definition(row, ours)
    return {
        "our_experiment": names[0], "our_reference": reference, "data_kind": data_kind,
        **{f"our_{key}": one for key, one in found.items()},
        "our_reader_definition": definition, "our_reader_value": value,
    }  # fmt: skip


def nearest_definition(row: dict, ours: dict) -> tuple:
    """Return the definition whose value is closest to the paper's readers', and that value."""
    stated = row.get("reader_values") or []
    if not stated or not ours:
        return None, np.nan
    name = min(ours, key=lambda each: min(abs(ours[each] - value) for value in stated))
    return name, ours[name]


def spell_differences(paper: dict, ours: dict, protocol: dict) -> str:
    """Return the differences between two protocols; unknown details are listed as such.

    `paper` is the published row, and `ours` is from `our_columns`; without an experiment of ours,
    none of our details are listed. `protocol` is ours by aspect: nodules, readers and so on.
    """
    if not ours.get("our_experiment"):
        left = [aspect for aspect in protocol if paper.get(aspect, UNKNOWN) == UNKNOWN]
        return f"the paper's {', '.join(left)} unknown" if left else "no run of ours to compare"
    parts = [f"network: the paper's own; ours {ours['our_experiment']}"]
    for aspect, words in protocol.items():
        parts.append(f"{aspect}: {paper.get(aspect, UNKNOWN)}; ours {words}")
    if ours.get("our_reader_definition"):
        definition = ours["our_reader_definition"]
        is_own = definition == "diversity"  # can't be compared with a paper's result
        lead = "our readers' result is" if is_own else "readers' result is closest to ours for"
        parts.append(f"{lead} {DEFINITIONS[definition]}")
    if ours.get("data_kind") == "cut_out":
        parts.append("our volumes are cut out around the readers' annotations: optimistic")
    return ". ".join(parts)
