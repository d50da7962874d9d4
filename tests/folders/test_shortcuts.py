"""Labels that can be predicted without anatomy give a warning, and shuffled labels don't."""

import numpy as np
import pandas as pd
import pytest
from labelled_folders import describe, photo, save_labelled
from sample_steps import make_data_set

from quorum.cases.shortcuts import measure_shortcuts
from quorum.core.tables import read_table, write_table
from quorum.data.samples.checks import SHORTCUT_ACCURACY
from quorum.folders.summary import summarize


def one_hot(classes):
    return np.eye(classes.max() + 1)[classes]


@pytest.mark.parametrize("suspect", ["size", "site", "scanner"])
def test_the_property_that_gives_the_class_away_is_named(tmp_path, suspect):
    values = dict.fromkeys(["size", "site", "scanner"], "0011" * 6) | {suspect: "01" * 12}
    columns = {"class": "ab" * 12, "Hospital": values["site"], "Manufacturer": values["scanner"]}
    save_labelled(
        tmp_path, columns, lambda number: photo(number)[: 30 + int(values["size"][number])]
    )
    description = describe(tmp_path)
    assert description.shortcuts.suspects == {suspect: 1.0}
    assert description.shortcuts.auroc == description.shortcuts.accuracy == 1
    (warning,) = (line for line in summarize(description) if line.startswith("warning"))
    assert suspect in warning


def test_a_studys_baseline_leaves_out_its_test_set(tmp_path):
    columns = {"class": "ab" * 12, "Hospital": "01" * 10 + "10" * 2}
    save_labelled(tmp_path / "mine", columns)
    rows = [
        {"patient_id": f"c{number}", "num_samples": 1, "part": "fold0" if number < 20 else "test"}
        for number in range(24)
    ]
    write_table(rows, tmp_path / "splits.csv", "splits")
    make_data_set(
        tmp_path, split_table=tmp_path / "splits.csv", kind="folder", root=tmp_path / "mine"
    )
    checks = read_table(tmp_path / "checks.csv", "checks").set_index("check")
    assert checks.loc[SHORTCUT_ACCURACY, "value"] == 1
    assert describe(tmp_path / "mine").shortcuts.accuracy < 1


def test_labels_that_are_shuffled_among_patients_seldom_warn():
    random = np.random.default_rng(0)
    # A patient's images share their size and class, which would fool a split by image.
    patients = random.permutation(np.repeat(np.arange(24), random.integers(1, 6, 24)))
    properties = {
        "size": pd.DataFrame(random.integers(200, 900, (24, 2))[patients]),
        "site": pd.DataFrame(random.choice(list("abc"), 24)[patients]),
    }
    shuffles = (random.permutation(np.arange(24) % 2)[patients] for _ in range(200))
    results = [measure_shortcuts(properties, one_hot(classes), patients) for classes in shuffles]
    assert np.mean([bool(result.suspects) for result in results]) <= 0.05
    assert np.mean([result.auroc for result in results]) == pytest.approx(0.5, abs=0.04)


def test_unknown_labels_are_no_negatives():
    sites = np.arange(200) % 2
    target = np.random.default_rng(0).integers(0, 2, (200, 1)).astype(float)
    target[sites == 1] = np.nan
    result = measure_shortcuts({"site": pd.DataFrame(sites)}, target, range(200))
    assert (result.auroc, result.suspects) == (0.5, {})
