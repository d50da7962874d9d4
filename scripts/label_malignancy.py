"""Label nodules by suspicion of malignancy, with each rule found in the literature.

Method
    The ratings are a radiologist's suspicion from 1 to 5, not pathology, and the labels say so.
    Rules: median over 3 suspicious, under 3 unsuspicious, 3 dropped or assigned to either side; the
    same with the mean; majority of the readers who decided. Diagnoses are per patient, not per
    nodule.
Source
    Armato 2011, doi 10.1118/1.3528204; TCIA's LIDC-IDRI page, doi 10.7937/k9/tcia.2015.lo9ql9sx.
"""

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.logs import LOG
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.diagnoses import read_diagnoses
from quorum.datasets.lidc.ratings import DROPPED, RULES, SUSPICIOUS, UNSUSPICIOUS


def label_nodules(nodules: pd.DataFrame) -> pd.DataFrame:
    """Return one row per nodule and rule: sample_id, series_uid, patient_id, rule, label."""
    rows = []
    for nodule in nodules.itertuples():
        ratings = np.asarray(nodule.malignancy_values, float)
        head = nodule.sample_id, nodule.series_uid, nodule.patient_id
        rows += [(*head, rule, decide(ratings)) for rule, decide in RULES.items()]
    return pd.DataFrame(rows, columns=column_names("malignancy_labels"))


def count_labels(labels: pd.DataFrame) -> pd.DataFrame:
    """Return the number of nodules and patients per rule and label, including zeros."""
    every = pd.MultiIndex.from_product([RULES, (SUSPICIOUS, UNSUSPICIOUS, DROPPED)])
    found = labels.groupby(["rule", "label"])["patient_id"].agg(["size", "nunique"])
    found = found.reindex(every, fill_value=0).reset_index()
    return found.set_axis(column_names("label_counts"), axis=1)


def main(argv=None):
    """Read the nodules and diagnoses, label the nodules, write the three tables."""
    writes = "labels=malignancy_labels counts=label_counts diagnoses"
    args = make_parser(__doc__, "diagnosis?", reads="nodules", writes=writes).parse_args(argv)
    labels, diagnoses = label_nodules(args.read()), []
    counts = count_labels(labels)
    for row in counts.itertuples():
        LOG.info("%s: %d %s", row.rule, row.num_nodules, row.label)
    if args.diagnosis:
        diagnoses = read_diagnoses(args.diagnosis)
        for word, count in diagnoses["diagnosis"].value_counts().items():
            LOG.info("diagnoses by patient: %d %s", count, word)
    args.write(__file__, labels=labels, counts=counts, diagnoses=diagnoses)


if __name__ == "__main__":
    run_command(main)
