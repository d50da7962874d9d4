"""A study that needs a package outside the default installation says how to get it."""

import pytest
from workflow_copy import snakemake, study_file

from quorum.jobs.call import SnakemakeCall


@pytest.mark.parametrize(
    ("study", "flags", "packages"),
    [
        ("nodules", [], []),
        ("nodules", ["--config", "experiments=[unet, unetr]"], ["einops"]),
        ("sites", [], ["opacus"]),
        ("waveforms", [], ["PyWavelets"]),
        ("low_dose", [], ["scikit-image"]),
    ],
)
def test_a_study_needs_only_the_packages_of_its_own_plugins(study, flags, packages):
    assert SnakemakeCall.build(flags, study=study).load_study().extension_packages() == packages


def test_a_missing_package_stops_the_study_before_its_first_job_with_the_remedy(project):
    (plugin,) = project.glob("workflow/extensions/textbook/*/datasets/waveforms/__init__.py")
    plugin.write_text(plugin.read_text().replace('"PyWavelets"', '"absent-package"'))
    flags = ("--cores", "1", "--configfile", study_file(project, "waveforms"))
    result = snakemake(project, *flags, QUORUM_STARTED_BY="make")
    assert result.returncode != 0
    (error,) = [line for line in result.stdout.splitlines() if line.startswith("error: ")]
    assert "absent-package" in error
    assert "make env-extensions" in error
    assert not list(project.glob("results/**/*.log"))
