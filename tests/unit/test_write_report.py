"""The report: its numbers are the inputs', text is escaped, and mismatched inputs are refused."""

import csv
import io
import re
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import h5py
import numpy as np
import pandas as pd
import pytest
import write_report
from hypothesis import given
from hypothesis import strategies as st
from report_inputs import MADE_BY, make_digits, make_inputs, save

from quorum.core.errors import InputError
from quorum.core.files import write_whole
from quorum.report import charts, pictures, svg
from quorum.report.inputs import Inputs
from quorum.report.sections import provenance
from quorum.report.sections.checks import volume_rows
from quorum.report.sections.provenance import assumptions, cost_rows
from quorum.report.sections.training import binned
from quorum.report.tables import interval, make_table
from quorum.samples.sample import Sample
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import PIXEL

PROVENANCE = ("assumptions", "times", "origins", "versions")
SVG = "{http://www.w3.org/2000/svg}"


@pytest.fixture(scope="module")
def phantom(tmp_path_factory):
    """The report on eight phantoms, and its flags."""
    return written(tmp_path_factory.mktemp("phantom"))


@pytest.fixture(scope="module")
def scan(tmp_path_factory):
    """The report on eight nodules of real scans, and its flags."""
    return written(tmp_path_factory.mktemp("scan"), data_kind="scan")


def written(folder, **choices):
    """Make inputs, write the report, return its folder and the flags."""
    flags = make_inputs(folder / "inputs", **choices)
    write_report.main([*flags, "--out-report", str(folder / "report")])
    return folder / "report", flags


def read_pages(report) -> dict:
    """Return every page's text by its name."""
    return {path.stem: path.read_text(encoding="utf-8") for path in report.glob("*.html")}


def values_of(flags: list, flag: str) -> list:
    """Return the values of one flag."""
    rest = flags[flags.index(flag) + 1 :]
    return rest[: next((k for k, word in enumerate(rest) if word.startswith("--")), len(rest))]


def replaced(flags: list, old, new) -> list:
    """Return the flags with one path replaced."""
    assert str(old) in flags
    return [str(new) if word == str(old) else word for word in flags]


# Content of the pages.


@pytest.mark.parametrize("page", ["index", "models"])
def test_the_first_sentence_says_which_model_how_good_and_on_how_many(phantom, page):
    summary = pd.read_csv(next(p for p in values_of(phantom[1], "--tables") if "summary" in p))
    rows = summary.query("experiment == 'unet3d' and reference == 'others' and subset == 'whole'")
    model, reader = (rows.set_index("measure").loc[m] for m in ("dice", "reader_dice"))
    text = re.sub(r"<[^>]+>", "", read_pages(phantom[0])[page])
    assert (
        f"unet3d reaches a Dice of {model['value']:.2f}, a radiologist {reader['value']:.2f}. "
        f"{model['num_nodules']} simulated nodules of {model['num_patients']} phantoms"
    ) in text


def test_a_phantom_is_labelled_in_every_page_table_figure_and_picture(phantom, scan):
    """Except the readers' outlines and the run's costs, which aren't simulated."""
    for (report, _), kind in ((phantom, "phantom"), (scan, "scan")):
        pictures = [path for path in report.rglob("*.svg")
                    if not path.stem.startswith(("reader", "costs", "papers"))]  # fmt: skip
        assert len(pictures) > 15
        for path in [*report.glob("*.html"), *pictures]:
            assert ("PHANTOM DATA" in path.read_text()) == (kind == "phantom"), path
        for path in report.glob("*.html"):
            assert ("The images are simulated" in path.read_text()) == (kind == "phantom"), path
        for path in report.glob("assets/tables/*.csv"):
            real = path.stem.startswith(("reader", "agreement", "papers", *PROVENANCE))
            assert set(pd.read_csv(path)["data_kind"]) <= {"none" if real else kind}, path


def test_a_report_on_few_patients_says_that_they_decide_nothing(phantom, scan):
    text = read_pages(scan[0])["index"]
    num_patients = int(re.search(r"of (\d+) patients", text)[1])
    assert "Too few patients for conclusions" in text
    # Half of a 95 % interval of a proportion near one half.
    assert f"up to {round(196 * (0.25 / num_patients) ** 0.5)} points" in text
    assert "Too few patients" not in read_pages(phantom[0])["index"], "it says nothing at all"


def test_the_models_page_opens_with_one_section_and_folds_the_others(phantom):
    page = read_pages(phantom[0])["models"]
    assert page.count("<section") == 1
    assert page.count('<details class="part"') >= 6


@pytest.mark.slow
def test_without_a_comparison_with_readers_there_is_a_report_all_the_same(tmp_path):
    """Photographs with masks by one person, and a table without its own section."""
    shard, shape = tmp_path / "shard.h5", (1, 30, 40)
    about = {"data_kind": "scan", "spacing_mm": (1, 1, 1), "shape_vox": shape, "made_by": MADE_BY}
    with write_whole(shard) as temporary, ShardWriter(temporary, about) as writer:
        for k in range(3):
            image = np.full((3, *shape), 60 * k + 50, np.uint8)
            mask = np.zeros((1, *shape), np.uint8)
            mask[0, 0, 10:20, 10:20] = 1
            writer.add(Sample(f"eye{k}", f"person{k}", image, mask, 1))
        writer.file.attrs["length_unit"] = PIXEL
    own = {"experiment": "vessels", "data_kind": "scan", "num_nodules": 3, "num_patients": 3}
    dice = {"measure": "dice", "reference": "consensus", "subset": "whole", "value": 0.8123}
    people = [{"patient_id": f"person{k}", "part": f"fold{k}"} for k in range(3)]
    tables = {
        "splits": people,
        "summary": [own | dice],
        "sample_results": [
            {**own, **people[k], "sample_id": f"eye{k}", "consensus_dice": 0.9 - k / 10}
            for k in range(3)
        ],
        "run_spread": [{**own, "validation_dice_mean": 0.7654}],
        "grid": [{"property": "spacing_mm", "values": [1.0, 1.0, 1.0]}],
        **{name: [own | {"measure": "hd95_mm"}] for name in ("pairs", "ranks", "spread")},
    }
    paths = [save(tmp_path, name, rows, name) for name, rows in tables.items()]
    report = tmp_path / "report"
    flags = ["--shards", str(shard), "--tables", *paths, "--out-report", str(report)]
    write_report.main(flags)
    pages = read_pages(report)
    assert set(pages) == {"index", "models", "samples", "cohort", "data", "provenance"}
    assert "3 images of 3 patients" in pages["index"]
    assert pages["models"].count("HD95, pixels") == 3
    pages.pop("provenance")
    assert not [name for name, page in pages.items() if re.search(r"[ (]mm", page)]
    text = re.sub(r"<[^>]+>", "", pages["models"])
    assert "vessels reaches a Dice of 0.81. 3 images of 3 patients" in text
    assert "0.765" in text
    # The worst one comes first.
    assert pages["samples"].index('id="sample-eye2"') < pages["samples"].index('id="sample-eye0"')
    assert pages["samples"].count('class="sample"') == 3
    drawing = ElementTree.parse(report / "assets" / "samples" / "eye1.svg").getroot()
    assert drawing.get("viewBox") == "0 0 40 40"
    assert len(list(drawing.iter(f"{SVG}path"))) == 1


def test_nobody_is_called_a_patient_who_isnt_one(tmp_path):
    """Each digit is its own; two of twelve are wrong, and come first."""
    flags = make_digits(tmp_path)
    write_report.main([*flags, "--out-report", str(tmp_path / "report")])
    pages = read_pages(tmp_path / "report")
    pages.pop("provenance")  # the configuration's own words
    for name, page in pages.items():
        assert "patient" not in re.sub(r"<[^>]+>", "", page).lower(), name
    words = re.sub(r"<[^>]+>", "", pages["index"]).replace("\N{NO-BREAK SPACE}", " ")
    assert "net finds the right class in 83 % of cases, always answering “0” in 33 %" in words
    assert "2 of 12 wrong by net" in words
    first = pages["samples"].split('<article class="card" id="sample-')[1:3]
    assert {card.split('"')[0] for card in first} == {"digit0", "digit1"}


def with_tables(flags, folder, tables: dict) -> dict:
    """Return the pages of a report with additional tables, given as rows by schema."""
    more = [save(folder, name, rows, name) for name, rows in tables.items()]
    place = flags.index("--tables") + 1
    write_report.main([*flags[:place], *more, *flags[place:], "--out-report", str(folder / "r")])
    return read_pages(folder / "r")


def test_a_classifier_is_shown_beside_the_diameter_alone(phantom, tmp_path):
    shared = {"experiment": "suspicion", "class": "suspicious", "data_kind": "phantom"}
    subjects = {"classifier": 0.91, "diameter": 0.87, "difference": 0.04}
    tables = {
        "classifier_summary": [{**shared, "subject": name, "measure": "auroc", "value": value}
                               for name, value in subjects.items()],
        "classifier_calibration": [{**shared, "subject": "classifier", "num_scores": 3}],
        "classifier_confusion": [{**shared, "class_true": "suspicious", "num_scores": 3,
                                  "class_called": "suspicious"}],
    }  # fmt: skip
    page = with_tables(phantom[1], tmp_path, tables)["models"]
    text = re.sub(r"\s+", " ", re.sub(r"<[^>]+>", "", page))
    assert "an AUROC of 0.91, the diameter alone 0.87" in text
    assert "not a diagnosis" in text


def test_readers_are_counted_by_every_published_definition(phantom, tmp_path):
    measures = ("iou", "dice", "alpha_malignancy")
    outline = {"rank": 1, "rows": [1, 1, 5], "columns": [1, 9, 5], "patient_id": "P<1>"}
    tables = {
        "reader_agreement": [{"measure": m, "stratum": s, "level": "all", "value": 0.5}
                             for m in measures for s in ("all", "diameter_mm")],
        "funnel": [{"branch": "pylidc", "definition": "groups", "num": 2651, "difference": -18}],
        "extremes": [{**outline, "kind": kind, "reader": 1} for kind in ("most", "least")],
    }  # fmt: skip
    page = with_tables(phantom[1], tmp_path, tables)["readers"]
    assert "2,651 (−18)" in page
    assert "Krippendorff’s α of malignancy" in page
    assert "P&lt;1&gt;" in page


# The pages as files.


def test_text_from_tables_is_escaped(phantom):
    page = read_pages(phantom[0])["data"]
    assert "&lt;doubled&gt;" in page
    assert "<doubled>" not in page


def test_every_address_resolves_and_no_id_is_there_twice(phantom):
    pages = read_pages(phantom[0])
    ids = {name: re.findall(r' id="([^"]+)"', page) for name, page in pages.items()}
    for name, page in pages.items():
        assert len(ids[name]) == len(set(ids[name])), name
        for target in re.findall(r'(?:href|src)="([^"]+)"', page):
            path, _, anchor = target.partition("#")
            if not target.startswith(("https:", "data:")):
                assert not path or (phantom[0] / path).is_file(), (name, target)
                assert not anchor or anchor in ids[Path(path).stem or name], (name, target)


def test_cards_and_summary_are_linked_where_they_lie(phantom, tmp_path):
    paths = [tmp_path / "write_cards" / name for name in ("model_card.html", "checklists.csv")]
    flags = [*phantom[1], "--out-report", str(tmp_path / "report"), "--handed", *map(str, paths)]
    with pytest.raises(InputError, match=r"model_card\.html, which the report links to, is miss"):
        write_report.main(flags)
    paths[0].parent.mkdir()
    for path in paths:
        path.write_text("x")
    write_report.main(flags)
    assert 'href="../write_cards/model_card.html"' in read_pages(tmp_path / "report")["index"]


def test_each_sample_has_its_outlines(phantom):
    names = pd.read_csv(phantom[0] / "assets" / "tables" / "samples.csv")["sample_id"]
    assert len(names) == 8
    for name in names:
        drawing = ElementTree.parse(phantom[0] / "assets" / "samples" / f"{name}.svg").getroot()
        outlines = {path.find(f"{SVG}title").text for path in drawing.iter(f"{SVG}path")}
        assert {"consensus", "reader 1"} <= outlines
        assert (phantom[0] / "assets" / "samples" / f"{name}.js").is_file()


def test_same_inputs_same_report(phantom, tmp_path):
    write_report.main([*phantom[1], "--out-report", str(tmp_path / "report")])
    assert read_pages(tmp_path / "report") == read_pages(phantom[0])


# Mismatched inputs: a one-line error, and nothing is written.


def assert_refused(flags, tmp_path, words):
    """Check that the report fails with a one-line error with `words`, and writes nothing."""
    with pytest.raises(InputError, match=words):
        write_report.main([*flags, "--out-report", str(tmp_path / "report")])
    assert not (tmp_path / "report").exists()


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (
            lambda file: file["sample_id"].__setitem__(0, "x"),
            "that are not in the shards",
        ),
        (lambda file: file.attrs.update(data_kind="scan"), r"kinds of images: \['phantom', 'scan'"),
        (
            lambda file: file["probability"].__setitem__((2, 0, 0, 0, 0), np.nan),
            r"copy\.h5 is not a probability",
        ),
    ],
)
def test_predictions_of_another_run_or_without_numbers_are_refused(
    phantom, tmp_path, change, words
):
    path = values_of(phantom[1], "--predictions")[1]
    copy = tmp_path / "copy.h5"
    copy.write_bytes(Path(path).read_bytes())
    with h5py.File(copy, "r+") as file:
        change(file)
    assert_refused(replaced(phantom[1], path, copy), tmp_path, words)


def test_a_table_without_its_metadata_is_refused(phantom, tmp_path):
    path = next(p for p in values_of(phantom[1], "--tables") if "summary" in p)
    (tmp_path / "s.csv").write_text(Path(path).read_text())
    flags = replaced(phantom[1], path, tmp_path / "s.csv")
    assert_refused(flags, tmp_path, r"the metadata of .*s\.csv can't be read")


# Components.


def test_volume_bias_known_answer():
    frame = pd.DataFrame({
        "subject": ["consensus"] * 3, "volume_native_mm3": [100.0, 300.0, 100.0],
        "volume_grid_mm3": [110.0, 290.0, 900.0], "diameter_mm": 10.0,
        "is_truncated": [False, False, True],
    })  # fmt: skip
    (row,) = volume_rows(frame)
    assert row["num_masks"] == 2
    assert row["bias"] == pytest.approx(0.0)
    assert row["absolute"] == pytest.approx((10 + 100 / 30) / 2)


def test_outline_encloses_the_masks_area():
    mask = np.zeros((40, 80, 80), bool)
    mask[20, 30:50, 35:45] = True
    view = pictures.choose_view(mask, mask)
    first = pictures.outline_path(mask, view).split("M")[1].rstrip("Z")
    points = np.array([[float(v) for v in pair.split()] for pair in first.split("L")])
    x, y = points.T
    area = abs(np.dot(x, np.roll(y, 1)) - np.dot(y, np.roll(x, 1))) / 2
    assert area == pytest.approx(20 * 10 - 4 * 0.125)
    low_y, low_x = view.low_zyx[1], view.low_zyx[2]
    assert (x.min(), x.max()) == (35 - low_x, 45 - low_x)
    assert (y.min(), y.max()) == (30 - low_y, 50 - low_y)


def test_head_is_up_and_the_patients_right_is_left():
    volume = np.zeros((40, 80, 80), np.int16)
    volume[26, 40, 40], volume[20, 40, 46] = 1, 2
    view = pictures.View((20, 40, 40), (2, 22, 22), 36)
    axial, coronal, _ = pictures.panes(volume, view)
    assert np.argwhere(coronal == 1)[0][0] < np.argwhere(coronal == 2)[0][0]
    # x increases to the patient's left, which is on the right of the picture.
    assert np.argwhere(axial == 2)[0][1] > 18


def test_what_is_not_covered_is_dark():
    coverage = np.zeros((40, 80, 80), np.uint8)
    coverage[:, :, 40:] = 1
    view = pictures.choose_view(np.zeros(coverage.shape, bool), np.zeros(coverage.shape, bool))
    levels = pictures.grey_levels(np.full((1, 40, 80, 80), 400, np.int16), is_hu=True)
    axial = pictures.join_planes(levels, coverage, view)[:, : view.field_vox, 0]
    assert set(axial[:, :18].ravel()) == {pictures.UNCOVERED_GREY}
    assert set(axial[:, 18:].ravel()) == {255}


@given(st.floats(-1e4, 1e4), st.floats(1e-3, 1e4))
def test_ticks_lie_inside_and_are_few(low, width):
    found = svg.ticks(low, low + width)
    assert 2 <= len(found) <= 6
    assert min(found) >= low - 1e-6 * width
    assert max(found) <= low + width + 1e-6 * width


@given(st.lists(st.floats(-5, 5), min_size=1, max_size=900))
def test_binning_keeps_the_range(values):
    means = binned(values)
    assert len(means) == min(len(values), 240)
    assert min(values) - 1e-9 <= means.min()
    assert means.max() <= max(values) + 1e-9


@given(st.text(st.characters(exclude_categories=["Cs", "Cc", "Cn", "Co"]), max_size=80))
def test_any_text_comes_back_whole_from_a_figure(words):
    figure = svg.Figure("f", words, words, svg.draw("text", 0, 0, words))
    root = ElementTree.fromstring(figure.standalone("", "scan"))
    found = [root.find(f"{SVG}{tag}").text or "" for tag in ("title", "desc", "text")]
    assert found == [words] * 3


def test_a_table_prints_words_and_keeps_digits_in_its_file():
    rows = [{"measure": "hd95_mm", "value": 1 / 3, "low": 0.1, "high": 0.5}]
    headings = {"measure": "measure", "value low high": "value"}
    table = make_table("t", "caption", rows, headings)
    assert [table.cell(rows[0], c) for c in table.columns] == ["HD95, mm", "0.333 (0.100 to 0.500)"]
    lines = list(csv.reader(io.StringIO(table.csv_text("scan"))))
    assert lines[1] == ["hd95_mm", str(1 / 3), "0.1", "0.5", "scan"]
    assert interval(0.5, None, None) == "0.500"


def test_assumptions_are_found_with_their_lines(tmp_path):
    script = tmp_path / "scripts" / "one.py"
    script.parent.mkdir(parents=True)
    script.write_text("x = 1\n# ASSUME: readers are alike (nobody)\n# and stay so.\ny = 2\n")
    (found,) = assumptions(tmp_path)
    assert (found["line"], found["choice"]) == (2, "readers are alike (nobody) and stay so.")


def test_benchmarks_are_summed_by_rule(tmp_path):
    (tmp_path / "rule_a").mkdir()
    (tmp_path / "rule_a" / "1.tsv").write_text("s\tmax_rss\n2.0\t100\n")
    (tmp_path / "rule_a" / "2.tsv").write_text("s\tmax_rss\n3.0\t-\n")
    (row,) = cost_rows(tmp_path)
    assert (row["num_jobs"], row["total_s"], row["max_rss_mb"]) == (2, 5.0, 100.0)
    assert cost_rows(tmp_path / "none") == []


def test_without_benchmarks_the_working_folder_is_not_searched(tmp_path, monkeypatch):
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine" / "other.tsv").write_text("s\n1\n")
    monkeypatch.chdir(tmp_path)
    assert not provenance.section(Inputs(settings={})).figures


def test_long_names_of_a_sweep_stay_different_in_a_chart():
    names = [f"few_outlines~weights={start}~training_patients={share}"
             for start in ("encoder_autoencoder", "encoder_masked", "none")
             for share in ("0.1", "0.25")]  # fmt: skip
    labels = {charts.shown(name) for name in names}
    assert len(labels) == len(names)
    assert "few_outl…der_masked, 0.1" in labels
