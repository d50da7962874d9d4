"""The frozen split of LIDC-IDRI's 897 nodules, on which published scores rest."""

import pandas as pd
import pytest
from workflow_copy import failed_logs, reuse_annotations, snakemake

from quorum.core.files import sha256_text
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table

FROZEN_SHA256 = "a475a415dd0cd3c6bd46fcb6b980b08dd57afa97532ae54fd0f551fc8c9d2749"


def digest(nodules: pd.DataFrame) -> str:
    lines = nodules["sample_id"] + "," + nodules["patient_id"] + "," + nodules["part"]
    return sha256_text("\n".join(sorted(lines)))


def test_the_split_is_unchanged_and_has_each_patient_in_one_part():
    nodules = read_table(CONFIG / "benchmarks/lidc_v1.csv", "benchmark_nodules")
    assert len(nodules) == nodules["sample_id"].nunique() == 897
    assert nodules.groupby("patient_id")["part"].nunique().max() == 1
    assert digest(nodules) == FROZEN_SHA256


@pytest.mark.release
def test_the_study_lidc_has_the_frozen_split(project):
    results = project / "results/studies/lidc"
    reuse_annotations(project, results.relative_to(project))
    target = "results/studies/lidc/split_patients/splits.csv"
    result = snakemake(project, "--cores", "2", target, "--configfile", "config/studies/lidc.yaml")
    assert result.returncode == 0, result.stdout + failed_logs(project)
    nodules = read_table(results / "select_nodules/nodules.csv", "nodules")
    nodules = nodules.merge(read_table(project / target, "splits"), on="patient_id")
    assert digest(nodules) == FROZEN_SHA256
