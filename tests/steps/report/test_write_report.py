"""The report: its numbers are the inputs', text is escaped, and mismatched inputs are refused."""

import re
from pathlib import Path
from typing import Any, NamedTuple
from xml.etree import ElementTree

import h5py
import numpy as np
import pandas as pd
import pytest
from report_inputs import make_digits, make_inputs, save, settings_for, write_flat_shard

from quorum.core.errors import InputError
from quorum.data.samples.sample import Sample
from quorum.data.samples.shards import open_shards
from quorum.images.label_map import LabelMap
from quorum.results.report import RESULT_LINES
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.page import report_files
from scripts.report.write_report import write_report

pytestmark = pytest.mark.integration

PROVENANCE = ("assumptions", "times", "origins", "versions")
SVG = "{http://www.w3.org/2000/svg}"


class WrittenReport(NamedTuple):
    """A report's folder, and the step's arguments that made it."""

    folder: Path
    inputs: dict[str, Any]


@pytest.fixture(scope="module")
def phantom(tmp_path_factory):
    """The report on eight phantoms, and its inputs."""
    return written(tmp_path_factory.mktemp("phantom"))


@pytest.fixture(scope="module")
def scan(tmp_path_factory):
    """The report on eight nodules of real scans, and its inputs."""
    return written(tmp_path_factory.mktemp("scan"), data_kind="scan")


def written(folder, **choices) -> WrittenReport:
    """Make inputs, write the report, return its folder and the inputs."""
    inputs = make_inputs(folder / "inputs", **choices)
    write_report(**inputs, out_report=folder / "report")
    return WrittenReport(folder / "report", inputs)


def read_pages(report) -> dict[str, str]:
    """Return every page's text by its name."""
    return {path.stem: path.read_text(encoding="utf-8") for path in report.glob("*.html")}


def without_tags(html: str) -> str:
    return re.sub(r"<[^>]+>", "", html)


def table_path(inputs: dict[str, object], name: str) -> Path:
    return next(path for path in inputs["tables"] if path.stem == name)


# Content of the pages.


def test_the_first_sentence_says_which_model_how_good_and_on_how_many(phantom):
    summary = pd.read_csv(table_path(phantom.inputs, "summary"))
    rows = summary.query("experiment == 'unet' and reference == 'others' and subset == 'whole'")
    model, reader = (rows.set_index("measure").loc[m] for m in ("dice", "reader_dice"))
    pages = read_pages(phantom.folder)
    text = without_tags(pages["index"])
    assert f"unet reaches a Dice of {model['value']:.2f}" in text
    assert f"compared with {reader['value']:.2f} for a radiologist." in text
    assert text.count(f"It missed no nodule in these {model['num_patients']} phantoms") == 1
    assert text.count("PHANTOM DATA") == 3, "in the title, the banner, and the dialog that hides it"
    assert (
        f"Scored on {model['num_samples']} simulated nodules of {model['num_patients']} phantoms"
    ) in text


def test_the_first_page_and_the_console_give_the_dice_against_the_consensus(phantom):
    summary = pd.read_csv(table_path(phantom.inputs, "summary"))
    rows = summary.query("experiment == 'unet' and reference == 'consensus' and subset == 'whole'")
    dice = f"{rows.set_index('measure').loc['dice', 'value']:.2f}"
    sentence = f"(majority vote) instead. That gives a second Dice, {dice}"
    assert sentence in without_tags(read_pages(phantom.folder)["index"])
    assert sentence in (phantom.folder / "assets" / RESULT_LINES).read_text(encoding="utf-8")


def test_a_phantom_is_labelled_in_every_page_table_figure_and_picture(phantom, scan):
    """Only the readers' contours and the run's costs have no label: they aren't simulated."""
    for (report, _), kind in ((phantom, "phantom"), (scan, "scan")):
        pictures = [
            path for path in report.rglob("*.svg") if not path.stem.startswith(("reader", "costs"))
        ]
        assert len(pictures) > 15
        for path in [*report.glob("*.html"), *pictures]:
            assert ("PHANTOM DATA" in path.read_text()) == (kind == "phantom"), path
        for path in report.glob("*.html"):
            assert ("The images are simulated" in path.read_text()) == (kind == "phantom"), path
        for path in report.glob("assets/tables/*.csv"):
            is_without_images = path.stem.startswith(("reader", "agreement", "papers", *PROVENANCE))
            table_kinds = set(pd.read_csv(path)["data_kind"])
            assert table_kinds <= {"none" if is_without_images else kind}, path


def test_only_published_results_on_the_studys_data_are_listed(phantom):
    text = read_pages(phantom.folder)["papers"]
    assert "DB-ResNet (Cao 2019)" in text
    assert "IterNet" not in text  # which segments retinal vessels


def test_a_report_on_few_patients_warns_against_conclusions(phantom, scan):
    def front_page(report):
        samples = open_shards(report.inputs["shards"])
        # Without masks, a study's results are proportions.
        samples.num_readers[:] = 0
        return dict(report_files(ReportInputs(samples=samples)))["index.html"]

    assert "Too few patients" not in read_pages(scan.folder)["index"], "a Dice is no proportion"
    text = front_page(scan)
    num_patients = int(re.search(r"of (\d+) patients", text)[1])
    assert "Too few patients for conclusions" in text
    # Half of a 95 % interval of a proportion near one half.
    half_width = 1.96 * (0.5 * 0.5 / num_patients) ** 0.5
    assert f"up to {round(100 * half_width)} points" in text
    # Phantoms allow no conclusions, however many they are.
    assert "Too few patients" not in front_page(phantom)


def test_each_page_has_its_own_sections_and_only_reference_tables_are_folded(phantom):
    pages = read_pages(phantom.folder)
    names = re.findall(r'<(?:section|details class="part") id="(\w+)"', "".join(pages.values()))
    assert {"answer", "structure_scores", "groups", "failures"} <= set(names)
    assert len(names) == len(set(names))
    assert re.findall(r'<details class="part" id="(\w+)">', pages["models"]) == ["measures"]


@pytest.mark.slow
def test_photographs_with_a_single_reader_get_a_complete_report(tmp_path):
    """Photographs with masks by one person, and a table without its own section."""
    mask = np.zeros((1, 1, 30, 40), np.uint8)
    mask[0, 0, 10:20, 10:20] = 1
    masks = LabelMap.from_readers(mask)
    photographs = [
        Sample(f"eye{k}", f"person{k}", np.full((3, 1, 30, 40), 60 * k + 50, np.uint8), masks, 1)
        for k in range(3)
    ]
    shard = write_flat_shard(tmp_path / "shard.h5", photographs, structures=["vessels"])
    shared = {"experiment": "vessels", "data_kind": "scan", "num_samples": 3, "num_patients": 3}
    dice = {"measure": "dice", "reference": "consensus", "subset": "whole", "value": 0.8123}
    people = [{"patient_id": f"person{k}", "part": f"fold{k}"} for k in range(3)]
    tables = {
        "splits": people,
        "summary": [shared | dice],
        "sample_results": [
            {**shared, **people[k], "sample_id": f"eye{k}", "consensus_dice": 0.9 - k / 10}
            for k in range(3)
        ],
        "masses_scores": [{**shared, **people[0], "sample_id": "eye0", "synthetic_dice": 0.7654}],
        "runs": [{**shared, "method": "network", "architecture": "2D compact U-Net", "diff": "{}"}],
        "grid": [{"property": "spacing_mm", "values": [1.0, 1.0, 1.0]}],
        **{name: [shared | {"measure": "hd95_mm"}] for name in ("pairs", "ranks", "spread")},
    }
    paths = [save(tmp_path, name, rows, name) for name, rows in tables.items()]
    report = tmp_path / "report"
    write_report(**settings_for("folder"), shards=[shard], tables=paths, out_report=report)
    pages = read_pages(report)
    assert set(pages) == {"index", "models", "samples", "cohort", "data", "provenance"}
    assert '<td data-key="vessels">2D compact U-Net</td>' in pages["models"]
    assert "Dice of 2D compact U-Net" in pages["samples"]
    assert_distances_are_in_pixels(pages)
    assert_front_page_gives_the_dice(pages["index"])
    assert_front_page_describes_the_study(pages["index"])
    assert_photographs_are_shown_worst_first(pages["samples"], report)


def assert_distances_are_in_pixels(pages):
    # Once for each of the tables `pairs`, `ranks` and `spread`.
    assert pages["models"].count("HD95, pixels") == 3
    pages_with_mm = {name for name, page in pages.items() if re.search(r"[ (]mm", page)}
    assert pages_with_mm <= {"provenance"}


def assert_front_page_gives_the_dice(page):
    text = without_tags(page)
    assert "The 2D compact U-Net reaches a Dice of 0.81. Scored on 3 images of 3 patients" in text
    assert "0.765" in text, "from the table `masses_scores`, which has no section of its own"


def assert_front_page_describes_the_study(page):
    assert "3 images of 3 patients" in page
    text = without_tags(page)
    assert "How well does a model segment vessels?" in text
    assert "Data set your own images" in text
    assert "Network 2D compact U-Net (experiment “vessels”)" in text
    assert page.count('<path class="consensus') == 3, "images with their masks"


def assert_photographs_are_shown_worst_first(page, report):
    assert page.index('id="sample-eye2"') < page.index('id="sample-eye0"')
    assert page.count('class="sample"') == 3
    drawing = ElementTree.parse(report / "assets" / "samples" / "eye1.svg").getroot()
    assert drawing.get("viewBox") == "0 0 40 40", "a square around 30 x 40 pixels"
    assert len(list(drawing.iter(f"{SVG}path"))) == 1, "the only reader's contour"


@pytest.fixture(scope="module")
def digit_pages(tmp_path_factory):
    """The pages of a report on twelve digits, of which the first two are classified wrongly."""
    folder = tmp_path_factory.mktemp("digits")
    write_report(**make_digits(folder), out_report=folder / "report")
    return read_pages(folder / "report")


def test_a_report_on_digits_never_speaks_of_patients(digit_pages):
    # The provenance quotes the configuration's own words.
    for name in digit_pages.keys() - {"provenance"}:
        assert "patient" not in without_tags(digit_pages[name]).lower(), name


def test_a_classifiers_accuracy_is_shown_beside_that_of_a_constant_answer(digit_pages):
    text = without_tags(digit_pages["index"]).replace("\N{NO-BREAK SPACE}", " ")
    assert "net has an accuracy of 83 %" in text
    assert "always “0” 33.3" in " ".join(text.split())
    assert "2 of 12 misclassified by net" in without_tags(digit_pages["models"])


def test_wrongly_classified_samples_come_first(digit_pages):
    sample_ids = re.findall(r'<figure class="card" id="sample-([^"]*)"', digit_pages["samples"])
    assert set(sample_ids[:2]) == {"digit0", "digit1"}


def with_tables(inputs, folder, tables: dict[str, list[dict[str, object]]]) -> dict[str, str]:
    """Return the pages of a report with additional tables, given as rows by schema."""
    more = [save(folder, name, rows, name) for name, rows in tables.items()]
    write_report(**inputs | {"tables": [*more, *inputs["tables"]]}, out_report=folder / "r")
    return read_pages(folder / "r")


def test_the_banner_does_not_call_the_planned_use_of_the_test_set_exploratory(tmp_path):
    accesses = [
        {"access": 1, "experiment": "unet", "is_exploratory": False},
        {"access": 2, "experiment": "ball", "is_exploratory": True},
    ]
    path = save(tmp_path, "test_set_accesses", accesses, "test_set_accesses")
    write_report(**settings_for(), tables=[path], out_report=tmp_path / "report")
    page = read_pages(tmp_path / "report")["index"]
    assert "Exploratory: access 2 (ball)." in page
    assert "Exploratory results" not in page


def test_a_classifier_is_shown_beside_the_diameter_alone(phantom, tmp_path):
    shared = {"experiment": "suspicion", "class": "suspicious", "data_kind": "phantom"}
    subjects = {"classifier": 0.91, "diameter": 0.87, "difference": 0.04}
    tables = {
        "classifier_summary": [
            {**shared, "subject": name, "measure": "auroc", "value": value}
            for name, value in subjects.items()
        ],
        "classifier_calibration": [{**shared, "subject": "classifier", "num_scores": 3}],
        "classifier_confusion": [
            {**shared, "class_true": "suspicious", "num_scores": 3, "class_called": "suspicious"}
        ],
    }
    page = with_tables(phantom.inputs, tmp_path, tables)["index"]
    text = re.sub(r"\s+", " ", without_tags(page))
    assert "an AUROC of 0.91" in text
    assert "diameter alone 0.870" in text
    assert "not a diagnosis" in text


def test_the_readers_page_shows_the_agreement_on_ratings(phantom, tmp_path):
    measures = ("iou", "dice", "alpha_malignancy")
    tables = {
        "reader_agreement": [
            {"measure": m, "stratum": s, "level": "all", "value": 0.5}
            for m in measures
            for s in ("all", "diameter_mm")
        ],
    }
    page = with_tables(phantom.inputs, tmp_path, tables)["readers"]
    assert "Krippendorff’s α of malignancy" in page


# The pages as files.


def test_text_from_tables_is_escaped(phantom):
    page = read_pages(phantom.folder)["data"]
    assert "&lt;doubled&gt;" in page
    assert "<doubled>" not in page


def test_every_local_link_resolves_and_ids_are_unique(phantom):
    pages = read_pages(phantom.folder)
    ids = {name: re.findall(r' id="([^"]+)"', page) for name, page in pages.items()}
    for name, page in pages.items():
        assert len(ids[name]) == len(set(ids[name])), name
        for target in re.findall(r'(?:href|src)="([^"]+)"', page):
            path, _, anchor = target.partition("#")
            if not target.startswith(("https:", "data:")):
                # A link without a path leads to an anchor in its own page.
                assert not path or (phantom.folder / path).is_file(), (name, target)
                assert not anchor or anchor in ids[Path(path).stem or name], (name, target)


def test_linked_documents_must_exist_and_get_relative_links(phantom, tmp_path):
    paths = [tmp_path / "write_cards" / name for name in ("model_card.html", "checklists.csv")]
    inputs = phantom.inputs | {"out_report": tmp_path / "report", "documents": paths}
    with pytest.raises(InputError, match=r"model_card\.html, which the report links to, is miss"):
        write_report(**inputs)
    paths[0].parent.mkdir()
    for path in paths:
        path.write_text("x")
    write_report(**inputs)
    assert 'href="../write_cards/model_card.html"' in read_pages(tmp_path / "report")["index"]


def test_each_sample_has_its_contours(phantom):
    names = pd.read_csv(phantom.folder / "assets" / "tables" / "samples.csv")["sample_id"]
    assert len(names) == 8
    for name in names:
        drawing = ElementTree.parse(phantom.folder / "assets" / "samples" / f"{name}.svg").getroot()
        contours = {path.find(f"{SVG}title").text for path in drawing.iter(f"{SVG}path")}
        assert {"consensus", "reader 1"} <= contours
        assert (phantom.folder / "assets" / "samples" / f"{name}.js").is_file()


def test_same_inputs_same_report(phantom, tmp_path):
    write_report(**phantom.inputs, out_report=tmp_path / "report")
    assert read_pages(tmp_path / "report") == read_pages(phantom.folder)


# Mismatched inputs: a one-line error, and nothing is written.


def assert_refused(inputs, tmp_path, message):
    """Check that the report fails with a one-line error with `message`, and writes nothing."""
    with pytest.raises(InputError, match=message):
        write_report(**inputs, out_report=tmp_path / "report")
    assert not (tmp_path / "report").exists()


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (
            lambda file: file["sample_id"].__setitem__(0, "x"),
            "that are not in the shards",
        ),
        (lambda file: file.attrs.update(data_kind="scan"), r"kinds of images: \['phantom', 'scan'"),
        (
            lambda file: file["label_map/2"].__setitem__(..., 99),
            r"copy\.h5 is damaged",
        ),
    ],
)
def test_predictions_of_another_run_or_with_unknown_labels_are_refused(
    phantom, tmp_path, change, message
):
    path = phantom.inputs["predictions"][1]
    copy = tmp_path / "copy.h5"
    copy.write_bytes(path.read_bytes())
    with h5py.File(copy, "r+") as file:
        change(file)
    assert_refused(phantom.inputs | {"predictions": [copy]}, tmp_path, message)


def test_a_table_without_its_metadata_is_refused(phantom, tmp_path):
    path = table_path(phantom.inputs, "summary")
    (tmp_path / "s.csv").write_text(path.read_text())
    inputs = phantom.inputs | {"tables": [tmp_path / "s.csv"]}
    assert_refused(inputs, tmp_path, r"the metadata of .*s\.csv can't be read")
