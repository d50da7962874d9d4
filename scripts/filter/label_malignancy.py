r"""Label nodules by suspicion of malignancy, with each rule found in the literature.

Example:
    python scripts/filter/label_malignancy.py \
        --nodules results/select_nodules/nodules.csv \
        --out-labels out/labels.csv \
        --out-counts out/counts.csv \
        --out-diagnoses out/diagnoses.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.diagnoses import read_diagnoses
from quorum.data.datasets.lidc.ratings import DROPPED, RULES, SUSPICIOUS, UNSUSPICIOUS


@step
def label_malignancy(
    *,
    nodules: Path,
    diagnosis: Path | None = None,
    out_labels: Path,
    out_counts: Path,
    out_diagnoses: Path,
) -> None:
    """Label nodules by suspicion of malignancy, with each rule found in the literature.

    The ratings are a radiologist's suspicion from 1 to 5, not pathology, and the labels say so. The
    rules: a median over 3 is suspicious, one under 3 unsuspicious, and 3 is dropped or assigned to
    either side; the same with the mean; the majority of the readers who decided. Diagnoses are per
    patient, not per nodule.

    Source: Armato 2011, doi 10.1118/1.3528204; TCIA's LIDC-IDRI page, doi
    10.7937/k9/tcia.2015.lo9ql9sx.

    Args:
        nodules: Table `nodules`.
        diagnosis: The collection's table of diagnoses, an .xls file.
        out_labels: Table `malignancy_labels` to write, one row per nodule and rule.
        out_counts: Table `label_counts` to write, one row per rule and label.
        out_diagnoses: Table `diagnoses` to write; it is empty without the .xls file.

    Raises:
        InputError: If the table of diagnoses can't be read.
    """
    labels = _label_nodules(read_table(nodules, "nodules"))
    counts = _count_labels(labels)
    for row in counts.itertuples():
        LOG.info("%s: %d %s", row.rule, row.num_nodules, row.label)

    if diagnosis:
        diagnoses = read_diagnoses(diagnosis)
    else:
        diagnoses = pd.DataFrame(columns=column_names("diagnoses"))
    for name, count in diagnoses["diagnosis"].value_counts().items():
        LOG.info("diagnoses by patient: %d %s", count, name)

    write_table(labels, out_labels, "malignancy_labels")
    write_table(counts, out_counts, "label_counts")
    write_table(diagnoses, out_diagnoses, "diagnoses")


def _label_nodules(nodules: pd.DataFrame) -> pd.DataFrame:
    """Return the table `malignancy_labels`: one row per nodule and rule."""
    rows = []
    for nodule in nodules.itertuples():
        for name, rule in RULES.items():
            label = rule(nodule.malignancy_values)
            rows.append((nodule.sample_id, nodule.series_uid, nodule.patient_id, name, label))
    return pd.DataFrame(rows, columns=column_names("malignancy_labels"))


def _count_labels(labels: pd.DataFrame) -> pd.DataFrame:
    """Count the nodules and patients of each rule and label, including zeros."""
    all_pairs = pd.MultiIndex.from_product(
        [list(RULES), [SUSPICIOUS, UNSUSPICIOUS, DROPPED]], names=["rule", "label"]
    )
    patient_ids = labels.groupby(["rule", "label"])["patient_id"]
    counts = patient_ids.agg(num_nodules="size", num_patients="nunique")
    return counts.reindex(all_pairs, fill_value=0).reset_index()


if __name__ == "__main__":
    run_step(label_malignancy)
