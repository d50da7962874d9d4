"""The original XML as a source: its rules are only planned if it is available."""

import pytest
import yaml
from workflow_copy import (
    ON_SIMULATED_GPU,
    TINY,
    assert_trained_on_gpu,
    change,
    failed_logs,
    planned_jobs,
    snakemake,
)

from quorum.core.tables import read_table


def rules_of(result) -> set[str]:
    return {job.split(":")[0] for job in planned_jobs(result)}


@pytest.fixture
def files(project):
    """The folder with the two files that config/studies/readers.yaml names."""
    folder = project / "data" / "lidc"
    folder.mkdir(parents=True)
    (folder / "LIDC-XML-only.zip").write_bytes(b"")
    (folder / "tcia-diagnosis-data-2012-04-20.xls").write_bytes(b"")
    return folder


def test_the_readers_configuration_reads_the_xml(project, files):
    flags = ("-n", "--configfile", "config/studies/readers.yaml")
    rules = rules_of(snakemake(project, *flags))
    assert "read_xml" in rules


def test_grouping_by_reader_without_the_xml_is_refused(project):
    result = snakemake(project, "-n", "--config", "group_annotations={method: by_reader}")
    assert result.returncode != 0
    assert "by_reader but read_annotations.xml is empty" in result.stdout


@pytest.mark.slow
def test_the_study_readers_runs_from_the_original_files_to_its_report(project, real_data):
    """With all annotations and diagnoses, and a tiny training on phantoms of four patients."""
    originals = real_data / "lidc-xml"
    config = project / "config/studies/readers.yaml"
    change(config, yaml.safe_load(TINY))
    change(config, {"read_annotations": {"xml": str(originals / "tcia-lidc-xml.tar.xz")}})
    diagnoses = originals / "tcia-diagnosis-data-2012-04-20.xls"
    change(config, {"label_malignancy": {"diagnosis": str(diagnoses)}})
    result = snakemake(project, "--cores", "2", "--configfile", config, **ON_SIMULATED_GPU)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)

    results = project / "results/studies/readers"
    assert_trained_on_gpu(results)
    assert len(read_table(results / "label_malignancy/diagnoses.csv", "diagnoses")) > 0
    assert "unet" in (results / "write_report/models.html").read_text()
