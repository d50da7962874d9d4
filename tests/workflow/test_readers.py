"""The original XML as a source: its rules are only planned if it is available."""

import pytest
from workflow_copy import (
    planned_jobs,
    snakemake,
)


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
