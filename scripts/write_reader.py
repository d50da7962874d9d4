"""Collect the trained reader: final models, with what was measured on held-out patients.

Reads
    --models  the final model.pt of each part; its study's other results lie beside it
Writes
    --out-reader  <part>.pt, for read_scan and train_model's start_from; patients.csv: who taught
                  which part; card.md: figures, limits, licences
Method
    Final models saw all patients, so every figure is from the runs that held the patient out. So is
    the probability of a mark: the weights of the detector's stages are fitted to the marks in
    held-out scans. Nodules count as often as they are found in patients: scans for training can
    have more.
Source
    Mitchell 2019, Model cards (10.1145/3287560.3287596)
"""

import json
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import sha256_file, sha256_text, write_whole_folder
from quorum.core.model_files import PARTS, read_model, write_model
from quorum.core.tables import read_foreign_csv, read_table, write_table
from quorum.prediction.find_nodules import LEAST
from quorum.report.cards import environment
from quorum.report.tables import records
from quorum.tasks.detection.froc import COORDINATES, hits, match_marks
from quorum.tasks.detection.marks import join_stages, weigh_stages
from quorum.tasks.detection.measures import RATE, TO_LUNA16, as_luna16, outcomes, threshold_at
from quorum.tasks.rating.measures import summarize

# ASSUME: patients have 1.34 nodules per scan, as in LUNA16 (1186 in 888 scans, Setio 2017).
NODULES_PER_SCAN = 1186 / 888
SCAN, STAGES, BINS = ["sample_id", "fold", "seed"], ["first", "second"], (0, LEAST, 0.3, 0.7, 1)


def weighted_marks(detections: pd.DataFrame) -> pd.DataFrame:
    """Return the network's marks with each stage's probability, and how much each counts."""
    kinds = dict(list(detections.rename(columns=TO_LUNA16).groupby("subject")))
    first = kinds["first_stage"].set_index(SCAN + COORDINATES)["probability"].rename("first")
    marks = kinds["network"].join(first, on=SCAN + COORDINATES)
    marks["second"] = marks["probability"]
    num_nodules = (kinds["nodule"]["outcome"] != "not_counted").sum()
    share = min(1.0, NODULES_PER_SCAN * marks.groupby(SCAN).ngroups / num_nodules)
    weights = marks["outcome"].map({"hit": share, "false_positive": 1.0, "not_counted": 0.0})
    return marks.assign(weight=weights.astype(float), is_hit=marks["outcome"] == "hit")


def stage_weights(marks: pd.DataFrame) -> list | None:
    """Return the weights of the detector's stages, from `weighted_marks`."""
    is_hit = marks["is_hit"].to_numpy(bool)
    return weigh_stages(marks[STAGES].to_numpy(float), is_hit, marks["weight"])


def known_nodules(marks: pd.DataFrame, nodules: pd.DataFrame):
    """Yield each nodule with the rank and probability of its first mark, and the scan's others."""
    for scan, own in nodules.rename(columns=TO_LUNA16).groupby(SCAN):
        found = marks.groupby(SCAN).get_group(scan).sort_values("probability")[::-1]
        is_hit, values = hits(found[COORDINATES].to_numpy(float), own), found["probability"].array
        others = {"num_others": int(np.sum(values[~is_hit.any(1)] >= LEAST))}
        for row, column in zip(records(own), is_hit.T, strict=True):
            rank = int(column.argmax()) + 1 if column.any() else None
            yield row | others | {"rank": rank, "probability": rank and values[rank - 1]}


def reliability(marks: pd.DataFrame, unsure: dict):
    """Yield the share of nodules among marks of each probability; also without unsure spots."""
    spots = [[patient, *spot] for patient, own in unsure.items() for spot in own]
    spots = pd.DataFrame(spots, columns=["seriesuid", *COORDINATES, "diameter_mm"])
    is_unsure, _ = outcomes(marks.assign(seriesuid=marks["patient_id"]), spots, 0.0)
    marks = marks.assign(is_read=marks["is_hit"].to_numpy(bool) | ~is_unsure)
    for level, own in marks[marks["weight"] > 0].groupby(pd.cut(marks["probability"], BINS)):
        values = own[["probability", "is_hit", "is_read"]].to_numpy(float)
        expected, found, read = np.average(values, 0, own["weight"])
        row = {"bin": level, "count": len(own), "expected": expected, "found": found}
        yield row | {"found_if_read": found and found / read}


def detection(read, model: dict, real_scans, unsure: dict) -> dict:
    """Return the card's figures about the detector, and calibrate its model."""
    if model["settings"]["has_validation_fold"]:
        raise InputError("the detector's marks were calibrated on a validation fold", "raw marks",
                         "set train_model.has_validation_fold to false")  # fmt: skip
    rows, spread = read("detections"), []
    marks = weighted_marks(rows)
    model["stage_weights"] = stage_weights(marks)
    for _, own in marks.groupby("fold"):
        weights = stage_weights(marks.drop(own.index))
        marks.loc[own.index, "probability"] = join_stages(own[STAGES].to_numpy(float), weights)
    for _, own in rows.groupby("seed"):
        tables = as_luna16(own, "network")
        spread.append(outcomes(*tables[:2], threshold_at(match_marks(*tables), RATE))[1].mean())
    nodules = rows[(rows["subject"] == "nodule") & rows["sample_id"].isin(real_scans)]
    found = {name: records(read(f"detection_{name}").query("subject == 'network'"))
             for name in ("froc", "groups")}  # fmt: skip
    known, calibration = known_nodules(marks, nodules), list(reliability(marks, unsure))
    return found | {"known": known, "calibration": calibration, "spread": spread}


def outline(read, *_) -> dict:
    """Return the card's figures about outlines."""
    overall, groups = (read(name, "compare_with_readers").query("part == 'cross_validation'")
                       for name in ("fifth_reader", "by_group"))  # fmt: skip
    groups = groups[groups["group"].isin(["diameter_mm", "texture"])]
    spread = read("spread", "compare_experiments")
    spread = spread.query("measure == 'dice' and reference == 'consensus' and over == 'seeds'")
    return {
        "overall": records(overall.query("endpoint == 'others'")),
        "groups": records(groups.sort_values(["group", "level_order"])),
        "spread": spread[["smallest", "largest"]].to_numpy(float).ravel(),
    }


def rating(read, *_) -> dict:
    """Return the card's figures about suspicion, from the reader's own outlines."""
    own, spread = "rating == 'malignancy' and outline == 'model'", []
    for _, scores in read("rating_scores").query(own).groupby("seed"):
        found = summarize(scores, min_readers=4, resamples=0, seed=0)["rating_summary"]
        spread += found.query("measure == 'auroc' and subject == 'model'")["value"].tolist()
    areas = read("rating_summary").query(f"{own} and measure in ('auroc', 'auroc_like_volume')")
    areas = areas.query("subject in ('model', 'diameter', 'model - diameter')")
    return {"areas": records(areas), "spread": spread}


def describe(path: Path, folder: Path) -> dict:
    """Write one part's model; return what the card says about it, with its patients."""
    model, study = read_model(path, task=None), path.parents[3]
    part, experiment = PARTS[model["settings"]["task"]["name"]], model["experiment"]

    def read(name, rule=f"score_experiment/{experiment}"):
        table = read_table(study / rule / f"{name}.csv", name)
        return table[table["experiment"] == experiment]

    samples = read_table(study / "check_samples" / "samples.csv", "samples")
    patients = samples.groupby("patient_id").size().rename("num_samples").reset_index()
    source = json.loads((study / "list_samples" / "about.json").read_text())["source"]
    if model["data_kind"] == "pasted":
        nodules = read_foreign_csv(Path(source["root"], source["volumes"]), ("patient_id",))
        pasted = nodules.groupby("patient_id").size().rename("num_samples").reset_index()
        patients = pd.concat([patients, pasted]).groupby("patient_id", as_index=False).sum()
    figures = {"detection": detection, "outline": outline, "rating": rating}[part]
    real_scans = samples.query("data_kind == 'scan'")["sample_id"]
    about = figures(read, model, real_scans, source.get("unsure", {}))
    model["patients"] = [sha256_text(str(patient)) for patient in patients["patient_id"]]
    write_model(folder / f"{part}.pt", model)
    about |= {"part": part, "model": model, "digest": sha256_file(folder / f"{part}.pt")}
    about |= {"num_patients": len(patients), "num_samples": len(samples)}
    about["num_scanned"] = samples["patient_id"].nunique()
    return about | {"runs": read("runs", "list_runs"), "patients": patients.assign(part=part)}


def main(argv=None):
    """Write the models, the table of patients and the card."""
    args = make_parser(__doc__, reads="models+", outputs="reader").parse_args(argv)
    with write_whole_folder(args.out_reader) as folder:
        parts = [describe(Path(path), folder) for path in args.models]
        patients, made_by = pd.concat(one["patients"] for one in parts), provenance(__file__, args)
        write_table(patients, folder / "patients.csv", "reader_patients", made_by)
        values = {one["part"]: one for one in parts} | {"nodules_per_scan": NODULES_PER_SCAN}
        card = environment().get_template("reader.md.j2").render(values, least=LEAST)
        (folder / "card.md").write_text(card, encoding="utf-8")


if __name__ == "__main__":
    run_command(main)
