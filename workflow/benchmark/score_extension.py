"""Compare an extension with what a user would do instead, from the tables of its studies."""

import argparse
from collections.abc import Callable, Mapping
from pathlib import Path

import numpy as np
import pandas as pd
from comparison import compare, compare_means
from publish_recipes import nodule_scores

from quorum.chest.rating_scales import MIDDLE
from quorum.core.arrays import FloatArray, IntArray
from quorum.core.extensions import find_extensions
from quorum.core.tables import Row, read_table
from quorum.learning.tasks.rating.measures import SUSPICION, correlation
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.classification import weighted_auc

GENERATORS = {"the flow": "synthetic_nodules", "the GAN": "synthetic_nodules_gan"}
DETECTORS = {
    "a detector with few real and generated nodules": "few_and_generated",
    "with the few real ones": "few_real",
}
DOSES = {
    "restored": "denoised",
    "low dose": "low dose, unfiltered",
    "filtered": "the best Gaussian filter",
    "full dose": "full dose",
}


def main() -> None:
    """Write the rows of the extension that the command line names."""
    scorers: dict[str, Callable[[Path], list[Row]]] = {
        "architecture_search": _architecture_search,
        "generation": _generation,
        "low_dose": _low_dose,
        "other_modalities": _other_modalities,
        "radiomics": _radiomics,
        "self_supervised": _self_supervised,
    }
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=scorers)
    parser.add_argument("studies", type=Path, help="the folder with the studies' results")
    parser.add_argument("out_scores", type=Path)
    options = parser.parse_args()
    rows = scorers[options.name](options.studies)
    pd.DataFrame(rows).to_csv(options.out_scores, index=False, float_format="%.6g")


def _radiomics(studies: Path) -> list[Row]:
    radiomics = _read_suspicion(studies / "rating/score_radiomics")
    network = _read_suspicion(studies / "rating/score_other_tasks/rating")
    network = network[network.index.isin(radiomics.index)]
    predictions = {"radiomics": radiomics["predicted"], "the diameter": radiomics["log_diameter"]}
    with_network = predictions | {"the network": network["predicted"]}
    del with_network["the diameter"]
    return [
        *_compare_suspicion("Explained variance", _explained_variance, radiomics, predictions),
        *_compare_suspicion("AUROC", _auroc, radiomics, predictions),
        *_compare_suspicion(
            "Explained variance, in two folds", _explained_variance, network, with_network
        ),
    ]


def _self_supervised(studies: Path) -> list[Row]:
    starts = {"pretrained": "pretrained", "from scratch": "from_scratch"}
    results = studies / "ladder"
    masks = _compare_dice(results, {name: f"masks_{start}" for name, start in starts.items()})
    tables = {
        name: _read_suspicion(results / f"score_other_tasks/ratings_{start}")
        for name, start in starts.items()
    }
    predictions = {
        name: table.pivot(columns="seed", values="predicted") for name, table in tables.items()
    }
    nodules = tables["pretrained"].query("seed == 0")
    measure = "Explained variance of malignancy"
    return [*masks, *_compare_suspicion(measure, _explained_variance, nodules, predictions)]


def _architecture_search(studies: Path) -> list[Row]:
    experiments = {
        "the searched skips": "searched_skips",
        "random skips": "random_skips*",
        "the paper's skips": "published_skips",
    }
    return _compare_dice(studies / "skips", experiments)


def _generation(studies: Path) -> list[Row]:
    return [
        *_compare_generators(studies / "synthetic_nodules"),
        *_compare_detectors(studies / "few_nodules"),
    ]


def _compare_generators(results: Path) -> list[Row]:
    """Compare how well generated and real nodules follow their descriptions, and seek copies."""
    for extension in find_extensions():
        extension.make_importable()
    from quorum_generation.tasks.generation.descriptions import ATTRIBUTES, without_size

    tables = {}
    for name, experiment in GENERATORS.items():
        path = results / "score_other_tasks" / experiment
        nodules = read_table(path / "generated_nodules.csv", "generated_nodules")
        tables[name] = nodules.query("subject == 'generated'")
        # Every generator is scored on the same real nodules.
        real = nodules.query("subject == 'real'")
    tables["real nodules"] = real
    patients = real["patient_id"]
    weights = Bootstrap().weights(patients)

    rows = []
    for column, attribute in enumerate(ATTRIBUTES[1:], start=1):
        values = {
            name: correlation(*without_size(*_descriptions(table), column), weights)[None]
            for name, table in tables.items()
        }
        rows += compare(f"Correlation of {attribute}", values, patients)
    likeness = {
        name: (weights @ table["likeness"].to_numpy(float) / weights.sum(1))[None]
        for name, table in tables.items()
    }
    return rows + compare("Similarity to the nearest training nodule", likeness, patients)


def _compare_detectors(results: Path) -> list[Row]:
    """Compare which of the same nodules each detector finds."""
    found = []
    for name, experiment in DETECTORS.items():
        path = results / "score_other_tasks" / experiment / "detections.csv"
        nodules = read_table(path, "detections").query("outcome in ('found', 'missed')")
        case = nodules.groupby(["sample_id", "center_x_mm", "center_y_mm", "center_z_mm"]).ngroup()
        columns = {"case": case, "patient": nodules["patient_id"], "subject": name, "training": 0}
        found.append(pd.DataFrame(columns | {"value": nodules["outcome"] == "found"}))
    return compare_means("Share of nodules found", pd.concat(found).astype({"value": float}))


def _low_dose(studies: Path) -> list[Row]:
    path = studies / "low_dose/score_other_tasks/restored/dose_summary.csv"
    summary = read_table(path, "dose_summary").set_index("version")
    found = summary.query("measure == 'nodules found'").loc[list(DOSES)]
    gains = summary.query("measure == 'gain of restoration'")
    rows = pd.DataFrame(
        {"measure": "Share of nodules found", "subject": found.index.map(DOSES)}, found.index
    )
    rows[["value", "low", "high"]] = found[["value", "low", "high"]]
    rows[["gain", "gain_low", "gain_high"]] = gains[["value", "low", "high"]]
    rows[["num_cases", "num_patients"]] = found[["num_nodules", "num_scans"]]
    return [dict(row) for _, row in rows.iterrows()]


def _other_modalities(studies: Path) -> list[Row]:
    paths = sorted(studies.glob("fundus/score_segmentations/vessels/fold?_seed0.csv"))
    # Of two readers, the second one's others are the first.
    vessels = pd.concat(map(pd.read_csv, paths)).query("reference == 'others2'")
    subjects = {"model": "the study `fundus`", "reader2": "the second observer"}
    dice = [
        vessels[vessels["subject"] == subject].assign(subject=name, training=0)
        for subject, name in subjects.items()
    ]
    columns = {"sample_id": "case", "patient_id": "patient", "dice": "value"}
    rows = compare_means("Dice with the first observer", pd.concat(dice).rename(columns=columns))

    classifiers = {
        "the study `ultrasound`": "ultrasound",
        "the default, on the same folder": "busi",
    }
    tables = {name: _read_malignant(studies / study) for name, study in classifiers.items()}
    first, second = tables.values()
    images = first.loc[first.index.intersection(second.index)]
    weights = Bootstrap().weights(images["patient_id"])
    areas = {}
    for name, table in tables.items():
        scores = table.loc[images.index]
        area = weighted_auc(scores["probability"], scores["is_true"], weights, folds=scores["fold"])
        areas[name] = area[None]
    return rows + compare("AUROC, malignant versus the rest", areas, images["patient_id"])


def _read_malignant(results: Path) -> pd.DataFrame:
    """Return BUSI's scores of that class, by the number and the class in the image's name."""
    path = results / "score_other_tasks/classes/classifier_scores.csv"
    scores = read_table(path, "classifier_scores")
    scores = scores[scores["class"] == "malignant"]
    names = scores["sample_id"].str.extract(r"(benign|malignant|normal)\D*(\d+)").sum(axis=1)
    return scores.set_index(names)


def _read_suspicion(folder: Path) -> pd.DataFrame:
    """Return the predictions of malignancy with the readers' masks, by nodule."""
    scores = read_table(folder / "rating_scores.csv", "rating_scores")
    scores = scores[(scores["rating"] == SUSPICION) & (scores["mask_source"] == "readers")]
    return scores.assign(log_diameter=np.log(scores["diameter_mm"])).set_index("sample_id")


def _compare_suspicion(
    measure: str,
    function: Callable[[FloatArray, pd.Series, IntArray], FloatArray],
    nodules: pd.DataFrame,
    predictions: Mapping[str, pd.Series | pd.DataFrame],
) -> list[Row]:
    """Compare predictions of the nodules' malignancy. A table has a column for each training."""
    weights = Bootstrap().weights(nodules["patient_id"])
    values = {}
    for name, predicted in predictions.items():
        trainings = pd.DataFrame(predicted).loc[nodules.index].to_numpy(float).T
        values[name] = np.stack(
            [function(each, nodules["reader_values"], weights) for each in trainings]
        )
    return compare(measure, values, nodules["patient_id"])


def _explained_variance(predicted: FloatArray, ratings: pd.Series, weights: IntArray) -> FloatArray:
    """Return the squared correlation with the readers' mean rating."""
    return correlation(predicted, ratings.map(np.mean), weights) ** 2


def _auroc(predicted: FloatArray, ratings: pd.Series, weights: IntArray) -> FloatArray:
    """Return that for a median rating above 3, against one below."""
    median = ratings.map(np.median).to_numpy(float)
    is_decided = median != MIDDLE
    return weighted_auc(predicted[is_decided], median[is_decided] > MIDDLE, weights[:, is_decided])


def _descriptions(nodules: pd.DataFrame) -> tuple[FloatArray, FloatArray]:
    """Return the descriptions that were asked for, and the judge's: both (nodules, attributes)."""
    return np.stack(nodules["said"]), np.stack(nodules["measured"])


def _compare_dice(results: Path, experiments: Mapping[str, str]) -> list[Row]:
    """Compare the runs of some experiments, given as glob patterns, on the same nodules."""
    scores = [
        nodule_scores(path).assign(subject=name, training=number)
        for name, pattern in experiments.items()
        for number, path in enumerate(
            sorted(results.glob(f"score_segmentations/{pattern}/fold0_seed?.csv"))
        )
    ]
    return compare_means("Dice with the other radiologists", pd.concat(scores))


if __name__ == "__main__":
    main()
