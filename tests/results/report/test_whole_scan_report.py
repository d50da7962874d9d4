"""A model of many organs without held-out cases: its fit, its warnings, and its pictures."""

import re
from xml.etree import ElementTree

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import tiny_run_spec

from quorum.cli.predict import predict
from quorum.config.evaluation import ReportConfig
from quorum.core.tables import read_table
from quorum.data.samples.fields import CT_IMAGE
from quorum.data.samples.round_trip import OBJECT_COUNTS
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.label_map import LabelMap
from quorum.jobs.console import outcome_lines
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.page import report_files
from quorum.study_config import StudyConfig
from scripts.evaluate.measure_fit import measure_fit
from scripts.report.write_report import write_report

ORGANS = [*(f"organ{number}" for number in range(18)), "rare", "absent"]
LEVELS_HU = 10 * np.arange(1, len(ORGANS) + 1)
GRID = Geometry.regular((6, 40, 40), (4, 1, 1))
NUM_CASES = 16
# The twelve cases that are spread evenly over those of training don't include this one.
RARE_CASE = 4


def labels_of(case: int) -> np.ndarray:
    """Return cubes of 8 mm side by side, each with its own label."""
    labels = np.zeros(GRID.shape, np.int16)
    for number in range(19 if case == RARE_CASE else 18):
        row, column = np.multiply(divmod(number, 5), 8)
        labels[2:4, row : row + 8, column : column + 8] = number + 1
    return labels


def by_level(inputs):
    """Find each organ by its value, except for the rare one."""
    levels = torch.tensor(np.where(np.array(ORGANS) == "rare", 999, LEVELS_HU))
    return 20 - 4 * (200 * inputs - levels[:, None, None, None]).abs().float()


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """A folder with the model, its fit and the report."""
    folder = tmp_path_factory.mktemp("results")
    names = [f"c{case:02}" for case in range(NUM_CASES)]
    shards = [folder / "shard.h5"]
    table = np.eye(len(ORGANS) + 1, dtype=np.uint8)[:, 1:]
    layout = {"spacing_mm": GRID.spacing_mm, "structures": ORGANS, "fields": [CT_IMAGE]}
    with ShardWriter(shards[0], **layout) as writer:
        for case, name in enumerate(names):
            labels = labels_of(case)
            writer.add(
                Sample(name, name, 10 * labels[None], LabelMap(labels, table), 1, None, GRID)
            )
    splits = pd.DataFrame({"patient_id": names, "part": ["train"] * (NUM_CASES - 1) + ["test"]})
    splits.assign(site="here", num_samples=1).to_csv(folder / "splits.csv", index=False)

    run = tiny_run_spec(crop_vox=GRID.shape, intensity_window=(-200, 200), target="consensus")
    run = run.replace(
        structures=ORGANS, data_kind="scan", spacing_zyx_mm=GRID.spacing_mm, fold=5, num_folds=5
    )
    model = folder / "model.pt"
    TrainedModel(run, {"unused": torch.zeros(1)}, WholeImageCalibration(thresholds=None)).save(
        model
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(TrainedModel, "load_network", lambda *_: by_level)
        measure_fit(
            model=model,
            splits=folder / "splits.csv",
            shards=shards,
            out_fit=folder / "fit.csv",
            out_predictions=folder / "fit.h5",
        )
    write_report(
        study=StudyConfig.parse({"train_model": {"budget": 1}}, "a test"),
        tables=[folder / "fit.csv"],
        shards=shards,
        predictions=[folder / "fit.h5"],
        out_report=folder / "write_report",
        config=ReportConfig(),
    )
    return folder


def contours_in(page) -> dict[str, dict[str, str]]:
    """Return the attributes of the contours in a page's first picture, by their labels."""
    svg = re.search(r'<svg [^>]*class="sample".*?</svg>', page.read_text("utf-8"), re.DOTALL)[0]
    return {path[0].text: path.attrib for path in ElementTree.fromstring(svg).findall("{*}path")}


def test_a_few_training_cases_give_the_fit_of_every_structure_that_they_have(results):
    rows = read_table(results / "fit.csv", "training_fit")
    fits = rows.groupby("structure")["fit"].mean().to_dict()
    assert fits == dict.fromkeys(ORGANS[:18], 1) | {"rare": 0}
    assert rows["sample_id"].nunique() == 13
    assert "c15" not in set(rows["sample_id"]), "it is in the test set"


def test_the_run_ends_with_the_fit_and_warns_of_what_was_not_learned(results):
    fit, absent, poor = outcome_lines(results)[-5:-2]
    assert "(not a score): mean 0.95 over 19 structures; lowest: rare 0.00, organ0 1.00" in fit
    assert fit.count("organ") == 4
    assert re.match("warning: .* learned absent,", absent)
    assert re.match("warning: .* learned rare:.* --config 'train_model={budget: 6}'", poor)
    assert "learned rare:" in (results / "write_report/index.html").read_text("utf-8")


def test_the_report_opens_with_the_number_of_structures_and_not_their_names(results):
    opening = (results / "write_report/index.html").read_text("utf-8").split("<section")[0]
    assert "20 structures" in opening
    assert "organ0" not in opening


def test_a_cube_in_thick_slices_is_a_square_in_all_three_planes(results):
    path = contours_in(results / "write_report/index.html")["organ0, tiny"]["d"]
    outlines = [np.array(re.findall(r"[\d.]+", line), float) for line in path.split("M")[1:]]
    sizes = [np.ptp(points.reshape(-1, 2), axis=0).tolist() for points in outlines]
    assert sizes == [[8, 8]] * 3


def test_a_structure_has_its_own_colour_on_both_pages_and_no_line_in_the_console(
    results, tmp_path, monkeypatch, capsys
):
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: by_level)
    image_hu = 10 * labels_of(0)
    image_hu[0] = -1000
    (tmp_path / "images").mkdir()
    for name in "abcd":
        write_volume(tmp_path / f"images/{name}.nii.gz", image_hu, GRID)
    predict(images=tmp_path / "images", models=[results / "model.pt"], out_folder=tmp_path / "out")

    pages = [results / "write_report/index.html", tmp_path / "out/index.html"]
    contours = contours_in(pages[0]) | contours_in(pages[1])
    reference, fitted, predicted = (
        [contours[f"{organ}, {owner}"]["style"] for organ in ORGANS[:18]]
        for owner in ("consensus", "tiny", "predicted")
    )
    assert reference == fitted == predicted
    assert len(set(predicted)) == 18
    assert all("soft-tissue window" in page.read_text("utf-8") for page in pages)
    unfolded = re.sub("<(details|svg).*?</\\1>", "", pages[1].read_text("utf-8"), flags=re.DOTALL)
    assert unfolded.count("18 of 20 structures were found") == 4
    assert len(re.findall(r">organ\d+<", unfolded)) == 4 * 5
    printed = capsys.readouterr().out
    assert "not found: rare in 4, absent in 4" in printed
    assert "organ0" not in printed


@pytest.mark.parametrize("num_readers", [1, 2])
def test_only_several_readers_get_a_page(num_readers):
    row = {"structure": "liver", "sample_id": "a", "patient_id": "a", "num_readers": num_readers}
    row |= {"volume_any_mm3": 2, "volume_all_mm3": 1}
    row |= dict.fromkeys(["pairs_dice", "others_dice", "round_trip_dice", *OBJECT_COUNTS], np.nan)
    files = dict(report_files(ReportInputs(tables={"structure_agreement": pd.DataFrame([row])})))
    assert ("readers.html" in files) == (num_readers > 1)
    assert "liver" in files["readers.html" if num_readers > 1 else "data.html"]


def test_of_many_scans_only_the_first_and_the_linked_are_drawn_from_their_planes(
    results, monkeypatch
):
    monkeypatch.setattr("quorum.results.report.sections.samples._MAX_PICTURES", 2)
    read_file = SampleSet._read_file

    def read_plane(*arguments):
        values = read_file(*arguments)
        assert 1 in values.shape[-3:]
        return values

    monkeypatch.setattr(SampleSet, "_read_file", read_plane)
    files = dict(report_files(ReportInputs(samples=open_shards(results / "shard.h5"))))
    drawn = re.findall(r"assets/samples/(\w+)\.js", " ".join(files))
    # The front page shows the first, the middle and the last.
    assert drawn == ["c00", "c01", "c07", "c15"]
    assert re.findall(r'data-nodule="(\w+)"', files["samples.html"]) == drawn
    assert "4 of 16" in files["samples.html"]
    assert "c09" in files["samples.html"]


def test_the_first_page_says_only_once_how_to_train_longer(results):
    names = ["unet", "segresnet"]
    fits = pd.DataFrame({"experiment": names, "sample_id": "c00", "structure": "rare", "fit": 0.1})
    dice = {"measure": ["dice", "baseline_dice", "baseline_gain"], "value": [0.1, 0.5, -0.4]}
    summary = pd.DataFrame(dice).assign(experiment="unet", reference="consensus", subset="whole")
    tables = {
        "training_fit": fits.assign(fold=0, seed=0),
        "summary": summary.assign(low=np.nan, high=np.nan, num_samples=5, num_patients=5),
    }
    study = StudyConfig(experiments=names, train_model={"budget": 1})
    inputs = ReportInputs(study, tables, samples=open_shards([results / "shard.h5"]))
    page = dict(report_files(inputs))["index.html"]
    assert page.count("Warning:") >= 3
    assert page.count("--config ") == 1
