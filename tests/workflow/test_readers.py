"""The original XML as a source: its rules are only planned if it is available."""

from workflow_copy import snakemake


def test_grouping_by_reader_without_the_xml_is_refused(project):
    result = snakemake(project, "-n", "--config", "group_annotations={method: by_reader}")
    assert result.returncode != 0
    assert "by_reader), but read_annotations.xml is empty" in result.stdout
