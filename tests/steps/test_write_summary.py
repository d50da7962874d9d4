"""The one-page summary: its text, its nodules by rank, and a phantom's label."""

import matplotlib
import numpy as np
import pytest
from card_inputs import SHAPE, make_card_inputs, write_predictions
from shard_factory import make_shard

from quorum.core.errors import InputError
from quorum.prediction.prediction_files import Predictions
from quorum.report.facts import StudyFacts
from quorum.report.inputs import ReportInputs, read_study_tables
from quorum.report.summary_page import draw_page, pick_examples
from quorum.samples.shards import open_shards
from quorum.steps.write_summary import write_summary


def summary_inputs(folder) -> dict[str, object]:
    """Return the step's arguments for a run on phantoms."""
    inputs = make_card_inputs(folder)
    # `make_card_inputs` has written this shard.
    shard = folder / "shard00.h5"
    predictions = write_predictions(folder, open_shards(shard))
    return inputs | {
        "predictions": [predictions],
        "out_summary": folder / "summary.pdf",
    }


def page_text(folder, data_kind) -> str:
    """Return all text on a run's page."""
    inputs = make_card_inputs(folder, data_kind=data_kind)
    cubes = open_shards(inputs["shards"])
    tables = read_study_tables(inputs["tables"]).tables
    facts = StudyFacts(ReportInputs(inputs["study"], tables, samples=cubes), inputs["records"])
    examples = pick_examples(Predictions(write_predictions(folder, cubes)), cubes, "majority")
    texts = draw_page(facts, examples).findobj(matplotlib.text.Text)
    return " ".join(" ".join(text.get_text().split()) for text in texts)


@pytest.mark.slow
def test_the_pdf_has_one_page_says_phantom_and_is_the_same_each_time(tmp_path):
    inputs = summary_inputs(tmp_path)
    path = inputs["out_summary"]
    write_summary(**inputs)
    first = path.read_bytes()
    assert first.startswith(b"%PDF")
    # The character after the name keeps "/Type /Pages" from being counted.
    assert first.count(b"/Type /Page\n") + first.count(b"/Type /Page ") == 1
    assert b"phantom images" in first  # the document's title
    write_summary(**inputs)
    assert path.read_bytes() == first


@pytest.mark.parametrize(("kind", "is_phantom"), [("phantom", True), ("cut_out", False)])
def test_the_page_gives_the_runs_numbers_and_the_warning_for_its_data(tmp_path, kind, is_phantom):
    """The numbers are the invented ones of `make_card_inputs`."""
    text = page_text(tmp_path, kind)
    assert ("PHANTOM DATA" in text) == is_phantom
    assert ("phantom" in text.lower()) == is_phantom
    assert ("optimistic" in text) == (not is_phantom)
    assert "0.750 (0.300 to 0.900) radiologist 0.770 (0.300 to 0.900)" in text
    assert "0.850" not in text  # the mean of the table `agreement`, which is of other nodules
    assert "(margin 0.03): no verdict" in text
    assert ("6 simulated nodules of 3 phantoms" if is_phantom else "of 3 patients") in text
    assert "(LIDC-IDRI), of which 4 were scored" in text
    assert "50% of nodules score lower" in text


def test_examples_are_picked_at_fixed_percentiles_of_dice(tmp_path):
    cubes = open_shards(make_shard(tmp_path / "s.h5", num_nodules=11, shape=SHAPE))
    picked = pick_examples(Predictions(write_predictions(tmp_path, cubes)), cubes, "majority")
    dice = [example.dice for example in picked]
    assert dice == sorted(dice)
    dice_of_all = []
    # `write_predictions` predicts the k-th nodule's majority, moved by k voxels.
    for k in range(len(cubes)):
        mask = np.bitwise_count(cubes.readers(k)[0]) >= 2
        moved = np.roll(mask, k, axis=2)
        dice_of_all.append(2 * (mask & moved).sum() / (mask.sum() + moved.sum()))
    # The 10th, 50th and 90th percentile of eleven nodules.
    np.testing.assert_allclose(dice, np.sort(dice_of_all)[[1, 5, 9]])
    assert all(example.image_hu.shape == SHAPE[1:] for example in picked)


def test_baselines_alone_need_no_predictions(tmp_path):
    inputs = summary_inputs(tmp_path)
    baseline_record, _network_record = inputs["records"]
    write_summary(**inputs | {"records": [baseline_record], "predictions": []})
    # The PDF has no pictures.
    assert b"/Subtype /Image" not in inputs["out_summary"].read_bytes()


def test_predictions_of_another_cohort_or_none_are_refused(tmp_path):
    inputs = summary_inputs(tmp_path)
    other_cohort = make_shard(tmp_path / "other.h5", num_nodules=2, shape=SHAPE, first=40)
    with pytest.raises(InputError, match="samples that are not in the shards"):
        write_summary(**inputs | {"shards": [other_cohort]})
    other_run = write_predictions(tmp_path, open_shards(inputs["shards"]), name="other")
    with pytest.raises(InputError, match="the predictions of unet are missing"):
        write_summary(**inputs | {"predictions": [other_run]})
    assert not inputs["out_summary"].exists()
