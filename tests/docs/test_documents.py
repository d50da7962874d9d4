"""The site builds, and what the documents name exists."""

import re
import sys

import pytest
import yaml
from guides import DOCS
from workflow_copy import ROOT, call

from quorum.cli import subcommands
from quorum.core.table_schemas import schema_paths
from quorum.jobs.call import study_paths
from quorum.study_config import StudyConfig

# The site's build checks the links of its own pages.
OUTSIDE_THE_SITE = [
    "README.md",
    "config/README.md",
    "envs/README.md",
    "results/published/README.md",
    "scripts/README.md",
    "workflow/profiles/slurm/README.md",
    "workflow/notebooks/first_steps.ipynb",
]
DOCUMENTS = [
    *(ROOT / path for path in OUTSIDE_THE_SITE),
    ROOT / "CONTRIBUTING.md",
    *DOCS.rglob("*.md"),
    *ROOT.glob("config/studies/*.yaml"),
    *ROOT.glob("workflow/extensions/*/config/studies/*.yaml"),
]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """The folder of the documentation, built by MkDocs."""
    folder = tmp_path_factory.mktemp("site")
    result = call(ROOT, sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", folder)
    assert result.returncode == 0, result.stdout
    return folder


def test_the_site_has_the_public_names_with_their_docstrings(site):
    page = (site / "reference/api.html").read_text(encoding="utf-8")
    for name in ("read_scan", "load_predictor", "load_model", "SampleDataset", "InputError"):
        assert re.search(rf'id="quorum[\w.]+\.{name}"', page), name


def test_the_site_has_every_step_of_the_stages(site):
    page = (site / "reference/steps.html").read_text(encoding="utf-8")
    for stage in ("filter", "download", "samples", "train", "evaluate", "report"):
        for script in (ROOT / "scripts" / stage).glob("*.py"):
            assert f'id="{stage}.{script.stem}.{script.stem}"' in page


def test_the_sites_index_of_tables_leads_to_each_schema_with_its_shared_columns(site):
    index = (site / "reference/tables.html").read_text(encoding="utf-8")
    for name in schema_paths():
        assert f'<a id="{name}"></a><a href="schemas/{name}.html">' in index
    page = (site / "reference/schemas/agreement.html").read_text(encoding="utf-8")
    assert "<code>hd95_mm</code>" in page


def test_the_site_loads_nothing_from_a_network(site):
    for path in site.rglob("*.html"):
        page = path.read_text(encoding="utf-8")
        assert not re.search(r'<(script|link|img)\b[^>]*(src|href)="(https?:)?//', page), path


def test_the_commands_that_documents_name_exist():
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    targets = set(re.findall(r"^([a-z-]+):", makefile, re.M))
    commands = {name.split()[0] for name in subcommands()}
    # A command starts a line, or follows a backtick, a prompt or a comment's indentation.
    start = r"(?:^|`|\$ |#   )"
    for path in DOCUMENTS:
        text = path.read_text(encoding="utf-8")
        assert set(re.findall(rf"{start}make ([a-z-]+)", text, re.M)) <= targets, path
        assert set(re.findall(rf"{start}quorum ([a-z]+)", text, re.M)) <= commands, path
        # The guides create the studies clinic and boxes themselves.
        assert set(re.findall(r"--study ([a-z0-9_]+)", text)) <= {*study_paths(), "clinic", "boxes"}


@pytest.mark.parametrize("path", OUTSIDE_THE_SITE)
def test_relative_links_point_to_existing_files(path):
    document = ROOT / path
    targets = re.findall(r"\]\(([^)#:]+)[)#]", document.read_text(encoding="utf-8"))
    assert targets
    for target in targets:
        assert (document.parent / target).exists(), target


@pytest.mark.parametrize(
    "path", ["README.md", "Snakefile", "CONTRIBUTING.md", "docs/explanations/architecture.md"]
)
def test_files_that_a_document_names_exist(path):
    text = (ROOT / path).read_text(encoding="utf-8")
    for named in re.findall(r"\b(?:config|workflow|scripts|envs|tests)/[\w./-]+\w", text):
        assert (ROOT / named).exists(), named


def test_the_readmes_pipeline_has_the_settings_of_the_original_recipe():
    study = StudyConfig.read(study_paths()["recipe2021"])
    training = study.experiment("recipe2021").settings
    values = {"consensus": study.consensus}
    for block in (study.source, study.select_nodules, study.make_samples, training):
        values |= block.to_dict()
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    table = readme.partition("| Step | Script |")[2].partition("\n\n")[0]
    settings = re.findall(r"`(\w+): (.+?)`", table)
    assert settings
    for key, value in settings:
        assert yaml.safe_load(value) == values[key], key


def test_the_rules_at_the_top_of_the_snakefile_have_scripts():
    snakefile = (ROOT / "Snakefile").read_text(encoding="utf-8")
    stages = re.findall(r"^# +\d\. (\w+)  +(\w+(?:, \w+)*)$", snakefile, re.M)
    assert stages
    for stage, rules in stages:
        for rule in rules.split(", "):
            assert (ROOT / "scripts" / stage / f"{rule}.py").is_file()
