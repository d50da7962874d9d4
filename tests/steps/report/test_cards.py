"""Cards, checklists and references contain the run's own numbers, and valid links."""

import re
import shutil
from pathlib import Path

import pandas as pd
import pytest
from card_inputs import make_card_inputs, write_record
from image_tables import write_filled
from model_factory import make_photographs

from quorum.config.evaluation import PredictionConfig
from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.core.extensions import extension_files
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.data.download.catalog import read_catalog
from quorum.data.samples.pseudonyms import read_names
from quorum.data.samples.shards import open_shards
from quorum.results.report import CARD_FILES, CARD_TEMPLATES, CARDS, CHECKLISTS, SECTIONS
from quorum.results.report.cards import write_cards
from quorum.results.report.facts import StudyFacts
from quorum.results.report.inputs import ReportInputs, read_study_tables
from quorum.results.report.pseudonyms import with_pseudonyms
from quorum.results.report.recipe import describe_training
from quorum.study_config import StudyConfig

CONFIG_FILES = [*sorted(CONFIG.glob("studies/*.yaml")), *extension_files("config/studies/*.yaml")]
STUDIES = [path for path in CONFIG_FILES if "pathvars" in (load_yaml(path) or {})]
NUM_ITEMS = {"claim": 44, "tripod_ai": 52, "dome": 21}
PAGES_WITH_VERDICT = ("methods.md", "model_card.md", "checklist_claim.md")


def write(folder, arguments) -> Path:
    """Write the cards as write_report does, but without the report; return their folder."""
    inputs = ReportInputs(
        study=arguments["study"],
        tables=read_study_tables(arguments["tables"]).tables,
        samples=open_shards(arguments["shards"]),
        catalog=read_catalog(CONFIG / "datasets.yaml"),
    )
    inputs = with_pseudonyms(inputs, read_names(arguments.get("names")))
    out = folder / "write_cards"
    facts = StudyFacts(inputs, arguments.get("records", ()))
    write_cards(facts, [out / name for name in CARD_FILES])
    return out


@pytest.fixture(scope="module")
def phantom_inputs(tmp_path_factory) -> dict[str, object]:
    return make_card_inputs(tmp_path_factory.mktemp("inputs"))


@pytest.fixture(scope="module")
def phantom(phantom_inputs, tmp_path_factory):
    """The files of a phantom run."""
    return write(tmp_path_factory.mktemp("phantom"), phantom_inputs)


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    """The files of a run on cut-out volumes, whose test set was used."""
    folder = tmp_path_factory.mktemp("real")
    inputs = make_card_inputs(folder, data_kind="cut_out")
    path = folder / "fifth_reader.csv"
    cross_validation = pd.read_csv(path)
    test_set = cross_validation.assign(part="test", verdict="not_inferior", no_verdict_reason=None)
    test_set = test_set.assign(num_failed_patients=0, num_scored_patients=20)
    pd.concat([cross_validation, test_set]).to_csv(path, index=False)
    return write(folder, inputs)


def test_every_page_of_a_phantom_run_says_so_and_none_of_a_real_one(phantom, real):
    pages = [name for name in CARD_FILES if name.endswith((".md", ".html"))]
    assert len(pages) == 12
    for name in pages:
        assert "PHANTOM DATA" in (phantom / name).read_text()
        assert "phantom" not in (real / name).read_text().lower()


def test_the_model_card_of_a_run_on_cut_outs_warns_that_it_is_optimistic(real):
    assert "optimistic" in (real / "model_card.md").read_text()


def test_the_methods_state_the_rules_for_borders_and_empty_masks(phantom):
    methods = " ".join((phantom / "methods.md").read_text().split())
    assert "border counted as a mask's surface" in methods
    assert "If one of two masks was empty" in methods


def test_the_cards_give_the_runs_numbers(phantom):
    """The numbers are the invented ones of `make_card_inputs`."""
    model, data = ((phantom / f"{name}_card.md").read_text() for name in ("model", "data"))
    assert "| unet | 0.750 (0.300 to 0.900) |" in model
    assert "| radiologist | 0.770 (0.300 to 0.900) |" in model
    assert model.count("It missed a nodule in 1 of these 2 phantoms") == 1
    assert "| sex | female | 0.800 | 4 | 2 |" in model
    assert "0.110 (" not in model, "the Dice of truncated nodules is never quoted"
    assert "| locked test set | 1 | 2 |" in data
    assert "at least 4 annotations, 6 of 9" in data


@pytest.mark.parametrize("page", PAGES_WITH_VERDICT)
def test_a_phantom_run_is_compared_with_radiologists_but_gets_no_verdict(phantom, page):
    """The numbers are the invented ones of `make_card_inputs`."""
    text = (phantom / page).read_text()
    assert "Advantage −0.020 (−0.040 to +0.020), margin −0.030" in text
    assert "No verdict on unet: phantom images say" in text
    assert "Averaging radiologists alone gains 0.030 in Dice" in text


@pytest.mark.parametrize("page", PAGES_WITH_VERDICT)
def test_a_run_that_used_its_test_set_reports_the_test_sets_verdict(real, page):
    text = (real / page).read_text()
    assert "locked test set): unet" in text
    assert "unet is not inferior to these four readers." in text
    assert "It failed in none of these 20 patients" in text


def reference_keys(cards: Path) -> list[str]:
    """Return the key of each entry in a run's BibTeX file."""
    return re.findall(r"^@\w+\{(\w+),", (cards / "references.bib").read_text(), re.M)


def test_every_citation_of_the_methods_paragraph_is_in_the_references(phantom):
    # Citations look like [key] or [key; key].
    brackets = re.findall(r"\[([a-z0-9_; ]+)\]", (phantom / "methods.md").read_text())
    cited = {key.strip() for bracket in brackets for key in bracket.split(";")}
    assert {"torch", "network_compact_unet", "milletari2016", "adebayo2018"} <= cited
    assert cited <= set(reference_keys(phantom))


def test_the_references_have_unique_keys_and_balanced_braces(phantom):
    keys = reference_keys(phantom)
    assert len(set(keys)) == len(keys) > 25
    _header, *entries = (phantom / "references.bib").read_text().split("\n\n")
    for entry in entries:
        assert entry.count("{") == entry.count("}")


def test_software_is_cited_with_the_version_in_the_runs_record(phantom):
    entries = (phantom / "references.bib").read_text().split("\n\n")
    assert "note = {Version 2.0.1}" in next(entry for entry in entries if "{torch," in entry)


def test_methods_that_the_run_did_not_use_are_not_in_the_references(phantom):
    unused = {"salehi2017", "lakshminarayanan2017", "isensee2021"}
    assert not unused & set(reference_keys(phantom))


def test_the_checklists_have_all_items_and_each_reported_one_has_answer_and_link(phantom):
    table = read_table(phantom / "checklists.csv", "checklists")
    assert table.groupby("checklist").size().to_dict() == NUM_ITEMS
    reported = table[table["status"] == "reported"]
    assert reported[["answer", "link"]].notna().all(axis=None)
    for name in CHECKLISTS:
        page = (phantom / f"checklist_{name}.md").read_text()
        num_rows = page.count("\n| ") - 1  # without the table's header
        assert num_rows == NUM_ITEMS[name]


def test_the_checklists_link_to_sections_of_the_report(phantom):
    table = read_table(phantom / "checklists.csv", "checklists")
    for link in set(table["link"].dropna()):
        page, section = link.removeprefix("../write_report/").split(".html#")
        assert page in SECTIONS.get(section).pages


def test_checklists_and_cards_use_exactly_the_answers_that_are_defined():
    lists = load_yaml(CARD_TEMPLATES / "checklists.yaml")
    items = [item for checklist in lists.values() for item in checklist["items"]]
    asked = {answer for _number, _section, _topic, answer in items}
    cards = "".join((CARD_TEMPLATES / f"{name}.md.j2").read_text() for name in CARDS)
    answers = set(load_yaml(CARD_TEMPLATES / "answers.yaml"))
    quoted_in_cards = set(re.findall(r"\banswers\.(\w+)", cards))
    assert asked | quoted_in_cards == answers
    assert set(load_yaml(CARD_TEMPLATES / "answers_lidc.yaml")) < answers


@pytest.fixture(scope="module")
def cohort_inputs(tmp_path_factory) -> dict[str, object]:
    """The inputs of a run on patients."""
    return make_card_inputs(tmp_path_factory.mktemp("studies"), data_kind="cut_out")


@pytest.mark.integration
@pytest.mark.parametrize("path", STUDIES, ids=lambda path: path.stem)
def test_every_sentence_about_training_is_true_in_each_ready_made_study(
    path, cohort_inputs, tmp_path
):
    study = StudyConfig.read(path)
    experiments = [with_planned_probe(study.experiment(name)) for name in study.experiment_names()]
    for settings in network_settings(experiments):
        assert_only_true_phrases(describe_training(settings), claims([settings]))
    if not experiments:
        return
    segments = any(experiment.settings.task.predicts_masks for experiment in experiments)
    records = [write_record(tmp_path, experiment, "cut_out") for experiment in experiments]
    cards = write(tmp_path, cohort_inputs | {"study": study, "records": records})
    networks = network_settings(experiments)
    is_lidc = study.source.is_lidc_nodules and segments
    # Phrases of the methods, each with whether it is true of this study.
    study_claims = {
        "with pylidc's definitions": is_lidc and not study.read_annotations.xml,
        "Baselines without a network": len(networks) < len(experiments),
    }
    assert_only_true_phrases((cards / "methods.md").read_text(), claims(networks) | study_claims)


def test_the_methods_describe_every_networks_augmentation(cohort_inputs, tmp_path):
    gibbs = "monai.transforms.RandGibbsNoised"
    transforms = {"mine": [{"class_path": gibbs}], "unet": [], "wide": []}
    experiments = [
        Experiment(name=name, consensus="majority", settings=TrainingConfig(transforms=classes))
        for name, classes in transforms.items()
    ]
    records = [write_record(tmp_path, experiment, "cut_out") for experiment in experiments]
    methods = (write(tmp_path, cohort_inputs | {"records": records}) / "methods.md").read_text()
    sentences = methods.split("Augmentation and regularisation of ")[1:]
    has_gibbs = {sentence.partition(":")[0]: gibbs in sentence for sentence in sentences}
    assert has_gibbs == {"mine": True, "unet, wide": False}


def test_the_methods_say_which_network_is_reduced_and_how(cohort_inputs, tmp_path):
    records = []
    for name, channels in {"unet": 32, "narrow": 8}.items():
        settings = TrainingConfig(network={"name": "segresnet", "channels": channels})
        experiment = Experiment(name=name, consensus="majority", settings=settings)
        records.append(write_record(tmp_path, experiment, "cut_out"))
    methods = (write(tmp_path, cohort_inputs | {"records": records}) / "methods.md").read_text()
    assert "reduced 3D SegResNet (narrow" in methods
    assert "reduced 3d segresnet (unet" not in methods.lower()
    assert re.search(
        "narrow differs from the published one[^.]*.[^.]*channels 8 instead of 32", methods
    )
    assert "unet differs from the published one. It lacks the variational" in methods


@pytest.mark.parametrize("flips", [True, False])
def test_the_methods_name_the_networks_that_predict_with_flips(cohort_inputs, tmp_path, flips):
    records = []
    for name in ("unet", "wide"):
        experiment = Experiment(name=name, consensus="majority", settings=TrainingConfig())
        records.append(write_record(tmp_path, experiment, "cut_out", is_flipped=name == "wide"))
    study = cohort_inputs["study"].replace(predict_samples=PredictionConfig(flips=flips))
    cards = write(tmp_path, cohort_inputs | {"records": records, "study": study})
    sentence = "Predictions of wide were averaged over flips"
    assert (sentence in (cards / "methods.md").read_text()) == flips


def with_planned_probe(experiment: Experiment) -> Experiment:
    """Give a linear probe the network and the weights that the planner would."""
    if not experiment.settings.is_linear_probe:
        return experiment
    probe = {
        "network": {"name": "dinov2_probe"},
        "start_from": {"weights": "facebook/dinov2-small"},
    }
    return experiment.replace(settings=experiment.settings.replace(**probe))


def network_settings(experiments: list[Experiment]) -> list[TrainingConfig]:
    return [e.settings for e in experiments if e.settings.method == "network"]


def claims(networks: list[TrainingConfig]) -> dict[str, bool]:
    """Return phrases, and whether one of these networks' settings makes them true."""
    conditions = {
        "a logistic regression": lambda s: s.is_linear_probe,
        "best on the validation fold were kept": lambda s: (
            s.has_validation_fold and not s.is_linear_probe
        ),
        "no validation fold: the last weights": lambda s: (
            not (s.has_validation_fold or s.is_linear_probe)
        ),
        "randomly initialised": lambda s: not s.start_from.weights,
        "that started from": lambda s: s.start_from.weights,
        "training folds, only": lambda s: s.training_patients or s.training_samples,
        "exchanges of weights": lambda s: getattr(s.strategy, "rounds", None),
        "differential privacy": lambda s: getattr(s.strategy, "epsilon", None),
        "× dice": lambda s: s.task.name == "segmentation" and s.losses.get("dice"),
    }
    return {phrase: any(map(is_true, networks)) for phrase, is_true in conditions.items()}


def assert_only_true_phrases(text: str, wanted: dict[str, object]):
    """Assert that each phrase is in the text if its value in `wanted` is true, and else isn't."""
    assert {phrase: phrase in text for phrase in wanted} == {k: bool(v) for k, v in wanted.items()}


def test_text_from_dicom_headers_is_escaped(real):
    """The manufacturer is "GE <script>1|2". Its bar would end a cell in Markdown."""
    page = (real / "model_card.html").read_text()
    assert "<td>GE &lt;script&gt;1&#124;2</td>" in page
    assert "<script" not in page


def test_a_run_without_scores_is_refused(phantom_inputs, tmp_path):
    tables = phantom_inputs["tables"]
    shutil.copytree(tables[0].parent, tmp_path, dirs_exist_ok=True)
    inputs = phantom_inputs | {"tables": [tmp_path / path.name for path in tables]}
    for path in tmp_path.glob("scores-*.csv"):
        path.write_text(path.read_text().splitlines()[0] + "\n")
    with pytest.raises(InputError, match="the scores contain no nodule"):
        write(tmp_path, inputs)
    assert not (tmp_path / "write_cards").exists()


def test_own_images_get_their_own_facts_and_gaps_and_nothing_of_lidc(tmp_path):
    cohort = make_photographs(tmp_path)
    study = StudyConfig.parse({"source": {"kind": "folder"}, "experiments": ["unet"]}, "a test")
    dice = {"measure": "dice", "reference": "consensus", "subset": "whole", "value": 0.625}
    counts = {"experiment": "unet", "data_kind": "scan", "num_samples": 5, "num_patients": 5}
    rows = {
        "summary": [dice | counts | {"low": None, "high": None}],
        "splits": pd.read_csv(cohort.splits).to_dict("records"),
        "structure_agreement": [
            {"sample_id": "a", "structure": "liver", "others_dice": 0.9},
            {"sample_id": "a", "structure": "tumour", "others_dice": 0.3},
            {"sample_id": "b", "structure": "liver", "others_dice": 0.9},
        ],
        "dropped_samples": [{"reason": "<script>"}],
    }
    tables = [write_filled(tmp_path / f"{name}.csv", name, rows[name]) for name in rows]
    inputs = {
        "study": study,
        "tables": tables,
        "shards": cohort.shards,
        "records": [write_record(tmp_path, study.experiment("unet"), "scan")],
    }
    cards = write(tmp_path, inputs)

    methods = (cards / "methods.md").read_text()
    for fact in ("5 images of 5 patients", "liver, tumour", "2 × 2 mm", "| unet | 0.625 |"):
        assert fact in methods
    assert "mean Dice of 0.750" in (cards / "data_card.md").read_text(), "each case counts once"
    assert "CI)" not in methods, "five patients give no interval"
    for path in [*cards.glob("*.html"), cards / "references.bib"]:
        assert not re.findall(r"LIDC|nodule|radiologist|\bHU\b|<script", path.read_text()), path
    status = pd.read_csv(cards / "checklists.csv").set_index("topic")["status"]
    assert status["Ethical approval"] == status["Data sources"] == "for the authors"
    assert status["Level at which partitions are disjoint"] == "for the authors", "one image each"
    assert status["Training approach"] == "reported"
