"""Labels by suspicion of malignancy for each rule, and the table of diagnoses."""

import numpy as np
import pandas as pd
import pytest
from annotation_factory import default_tables, real_tables
from hypothesis import given
from hypothesis import strategies as st

from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.diagnoses import read_diagnoses
from quorum.data.datasets.lidc.ratings import RULES
from scripts.filter.label_malignancy import label_malignancy


@pytest.mark.parametrize(
    ("ratings", "expected"),
    [
        ([5, 4, 4, 3], ["suspicious"] * 5),
        ([1, 2, 2, 3], ["unsuspicious"] * 5),
        ([3, 3, 3, 3], ["dropped", "unsuspicious", "suspicious", "dropped", "dropped"]),
        ([1, 3, 3, 4], ["dropped", "unsuspicious", "suspicious", "unsuspicious", "dropped"]),
        ([3, 3, 3, 4], ["dropped", "unsuspicious", "suspicious", "suspicious", "suspicious"]),
        ([2, 4], ["dropped", "unsuspicious", "suspicious", "dropped", "dropped"]),
        ([], ["dropped"] * 5),
    ],
)
def test_each_rule_gives_its_label_to_the_same_ratings(ratings, expected):
    """`expected` has one label per rule, in the order of `RULES`."""
    labels = [decide(np.array(ratings, float)) for decide in RULES.values()]
    assert labels == expected


@given(st.lists(st.integers(1, 5), min_size=1, max_size=4))
def test_symmetric_rules_give_the_opposite_label_to_mirrored_ratings(ratings):
    other = {"suspicious": "unsuspicious", "unsuspicious": "suspicious", "dropped": "dropped"}
    for name in ("median_without_3", "mean_without_3", "majority_of_decided"):
        decide = RULES[name]
        mirrored = decide(6 - np.array(ratings, float))  # 1 becomes 5, and 5 becomes 1
        assert mirrored == other[decide(np.array(ratings, float))]


def run_label_malignancy(nodules, folder, diagnosis=None) -> dict[str, pd.DataFrame]:
    schemas = {"labels": "malignancy_labels", "counts": "label_counts", "diagnoses": "diagnoses"}
    outputs = {f"out_{name}": folder / f"{name}.csv" for name in schemas}
    label_malignancy(nodules=nodules, diagnosis=diagnosis, **outputs)
    return {name: read_table(folder / f"{name}.csv", schema) for name, schema in schemas.items()}


def test_each_rule_labels_and_counts_every_nodule_once(tmp_path):
    tables = default_tables()
    result = run_label_malignancy(tables["nodules"], tmp_path)
    num_nodules = len(read_table(tables["nodules"], "nodules"))
    assert result["labels"].groupby("rule").size().tolist() == [num_nodules] * len(RULES)
    totals = result["counts"].groupby("rule")["num_nodules"].sum()
    assert totals.tolist() == [num_nodules] * len(RULES)


def test_the_table_of_diagnoses_is_empty_without_a_diagnosis_file(tmp_path):
    tables = default_tables()
    result = run_label_malignancy(tables["nodules"], tmp_path, diagnosis=None)
    assert len(result["diagnoses"]) == 0


def test_lidc_gives_the_known_counts_of_labels_and_diagnoses(real_data, tmp_path):
    """LIDC-IDRI has 897 nodules with four readers, and 157 patients with a diagnosis.

    The counts by label were measured on these files, and add up to those two numbers.
    """
    nodules = read_table(real_tables()["nodules"], "nodules")
    write_table(nodules[nodules["num_annotations"] == 4], tmp_path / "four.csv", "nodules")
    diagnosis = real_data / "lidc-xml" / "tcia-diagnosis-data-2012-04-20.xls"
    result = run_label_malignancy(tmp_path / "four.csv", tmp_path, diagnosis)

    counts = result["counts"].set_index(["rule", "label"])["num_nodules"]
    assert counts["median_without_3"].to_dict() == {
        "suspicious": 340,
        "unsuspicious": 303,
        "dropped": 254,
    }
    # This rule counts the nodules with a median of 3 as unsuspicious, instead of dropping them.
    assert counts["median_3_unsuspicious", "unsuspicious"] == 303 + 254
    diagnoses = result["diagnoses"]
    assert diagnoses["patient_id"].nunique() == len(diagnoses) == 157
    assert diagnoses["diagnosis"].value_counts().to_dict() == {
        "malignant, metastatic": 51,
        "malignant, primary": 43,
        "benign": 36,
        "unknown": 27,
    }


def test_a_diagnosis_file_that_is_missing_or_not_xls_is_an_input_error(tmp_path):
    path = tmp_path / "table.xls"
    path.write_text("patient,diagnosis\n")
    with pytest.raises(InputError, match=r"can't be read .*\.xls, as published"):
        read_diagnoses(path)
    with pytest.raises(InputError, match=r"can't be read .*\.xls, as published"):
        read_diagnoses(tmp_path / "none.xls")
