"""A prediction lists its lesions, and keeps or drops each by its own confidence."""

from functools import partial

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from prediction_factory import blank_samples

from quorum.core.tables import read_table
from quorum.images.geometry import Geometry
from quorum.images.legend import Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.batch import Batch
from quorum.inference.description import SegmenterDescription
from quorum.inference.image_result import Outputs
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.listing import list_images
from quorum.inference.networks import Networks
from quorum.inference.objects import OBJECTS_TABLE, enclosing_box_lps_mm
from quorum.inference.page import ReviewPage, ShownEnsemble
from quorum.inference.predictor import Predictor
from quorum.inference.segmenting import Segmenter
from quorum.results.prediction.prediction_files import (
    PredictionAttributes,
    Predictions,
    PredictionsWriter,
)

LIVER = Structure("liver", (1,), 1)
TUMOUR = Structure("tumour", (2,), 2, is_lesion=True)
# All three lie across the borders of tiles.
SURE = np.s_[2:10, 4:20, 5:9]
SMALL = np.s_[10:13, 22:25, 14:17]
UNSURE = np.s_[4:9, 10:15, 20:25]
SPECK = np.s_[1, 1, 28]


class ReadsPercent(Networks):
    """A voxel's value is the tumour's probability; most else is the other structure."""

    def __init__(self, num_runs):
        self.num_runs = num_runs

    def predict(self, crops):
        tumour = crops.clip(min=0) / 100
        for _ in range(self.num_runs):
            yield np.concatenate([0.9 * (1 - tumour), tumour], axis=1)

    def heat_map(self, crop, output):
        return None


def predictor_with(structures=(LIVER, TUMOUR), num_runs=1, **changes):
    model = SegmenterDescription(
        name="liver",
        num_runs=num_runs,
        legend=Legend((Channel("CT", "HU"),), structures, has_spacing=True),
        num_channels=1,
        image_unit="HU",
        spacing_zyx_mm=(1, 1, 1),
        crop_vox=(8, 16, 16),
        clinical={},
        structures=[structure.name for structure in structures],
        thresholds=None,
        largest_component=(),
        min_confidences={"tumour": 0.9},
    )
    return Predictor(
        [SegmenterInferer(model.replace(**changes), ReadsPercent(num_runs), card=None)]
    )


def scan(unsure=80, width=30):
    values = np.full((16, 28, width), 2, np.int16)
    values[-1] = -1000
    values[SURE] = 60
    values[3, 18, 6] = 99
    values[SMALL] = values[SPECK] = 95
    values[UNSURE] = unsure
    return sitk.GetImageFromArray(values)


def lesions_of(result):
    return [
        (each.number, each.mask.num_voxels, round(each.confidence, 4), each.is_dropped)
        for each in result._segmented.objects
    ]


@pytest.mark.parametrize("width", [30, 90])
def test_each_lesion_is_kept_or_dropped_by_its_own_peak_in_any_field_of_view(width):
    result = predictor_with().predict(scan(width=width))
    assert lesions_of(result) == [(1, 512, 0.99, False), (2, 27, 0.95, False), (3, 125, 0.8, True)]
    assert result.mask("tumour").sum() == 512 + 27
    for dropped in (UNSURE, SPECK):
        assert (result.labels[dropped] == LIVER.label).all()
        assert result.probabilities[1][dropped].min() > 0.5, "only the mask has lost it"


@pytest.mark.parametrize(("never_absent", "num_kept"), [((), 0), (("tumour",), 1)])
def test_only_a_model_that_has_seen_healthy_cases_may_drop_every_lesion(never_absent, num_kept):
    predictor = predictor_with(min_confidences={"tumour": 0.999}, never_absent=never_absent)
    result = predictor.predict(scan())
    kept = [confidence for _, _, confidence, is_dropped in lesions_of(result) if not is_dropped]
    assert kept == [0.99] * num_kept
    assert result.mask("tumour").sum() == 512 * num_kept


def test_a_narrow_peak_is_not_lowered_on_a_finer_grid():
    fine = sitk.Expand(scan(), [2, 2, 2], sitk.sitkNearestNeighbor)
    predictor = predictor_with(min_confidences={})
    result = predictor.predict(fine)
    assert result.objects["confidence"][0] > result.probabilities[1][result.instances == 1].max()


def test_keep_all_keeps_unsure_lesions_and_specks():
    result = predictor_with().with_options(keep_all=True).predict(scan())
    assert [size for _, size, _, is_dropped in lesions_of(result) if not is_dropped] == [
        512,
        125,
        27,
    ]
    assert result.mask("tumour").sum() == 512 + 125 + 27 + 1


def test_a_lesion_that_is_not_the_largest_component_is_listed_as_dropped():
    result = predictor_with(largest_component=["tumour"]).predict(scan())
    assert [is_dropped for *_, is_dropped in lesions_of(result)] == [False, True, True]


def test_a_dropped_lesion_leaves_no_hole_in_another():
    oedema = Structure("oedema", (1,), 1, is_lesion=True)
    result = predictor_with((oedema, TUMOUR)).predict(scan())
    assert (result.labels[UNSURE] == oedema.label).all()
    assert lesions_of(result)[0][1] == result.mask("oedema").sum()


class LooksUp(ReadsPercent):
    """A voxel's value is a row of a table of probabilities."""

    def __init__(self, table):
        self.table = np.float32(table)

    def predict(self, crops):
        yield np.moveaxis(self.table[np.rint(crops[:, 0]).clip(min=0).astype(int)], -1, 1).copy()


def predict_inner_in_outer(structures, outer, inner, **changes):
    """Predict a scan with the probabilities `inner` in `UNSURE`, and `outer` around it."""
    values = np.zeros((16, 28, 30), np.int16)
    values[-1] = -1000
    values[2:12, 6:20, 16:28] = 1
    values[UNSURE] = 2
    model = predictor_with(structures, **changes).segmenter.model
    segmenter = Segmenter(model, LooksUp([np.zeros(len(outer)), outer, inner]))
    return Predictor([SegmenterInferer(*segmenter, card=None)]).predict(
        sitk.GetImageFromArray(values)
    )


def test_an_organ_fills_the_hole_although_another_lesion_is_more_probable():
    cyst = Structure("cyst", (3,), 3, is_lesion=True)
    result = predict_inner_in_outer((LIVER, TUMOUR, cyst), [0.99, 0, 0], [0.15, 0.6, 0.249])
    assert (result.labels[UNSURE] == LIVER.label).all()


def test_a_kept_core_keeps_the_unsure_lesion_around_it():
    whole = Structure("whole", (1, 2), 1, is_lesion=True)
    changes = {"thresholds": [[0.5, 0.5]], "min_confidences": {"whole": 0.95, "tumour": 0.7}}
    result = predict_inner_in_outer((whole, TUMOUR), [0.8, 0.1], [0.93, 0.9], **changes)
    assert lesions_of(result) == [(1, 10 * 14 * 12, 0.93, False), (2, 125, 0.9, False)]


@pytest.mark.parametrize("orientation", ["LPS", "RAI", "SRP"])
def test_a_lesion_has_the_same_measurements_however_the_file_orders_its_axes(orientation):
    result = predictor_with().predict(sitk.DICOMOrient(scan(), orientation))
    row = result.objects.iloc[0]
    assert row["center_lps_mm"] == [6.5, 11.5, 5.5]
    assert row["box_lps_mm"] == [4.5, 3.5, 1.5, 8.5, 19.5, 9.5]
    assert row["longest_diameter_mm"] == pytest.approx(np.hypot(15, 3), abs=0.01)
    assert row["volume_ml"] == pytest.approx(0.512)
    assert row["mean_intensity"] == pytest.approx([60 + 39 / 512], abs=0.001)
    assert row["intensity_unit"] == "HU"


@pytest.mark.parametrize("num_runs", [1, 3])
def test_a_narrowly_dropped_lesion_is_checked_before_a_clearly_dropped_one(num_runs):
    predictor = predictor_with(num_runs=num_runs)
    narrow, clear, none = (
        predictor.predict(scan(unsure))._segmented.summarize().expected_quality
        for unsure in (89, 55, 2)
    )
    assert narrow < 0.9 * min(clear, none)


def test_the_folder_lists_what_python_gives(tmp_path):
    images = tmp_path / "images"
    images.mkdir()
    sitk.WriteImage(sitk.DICOMOrient(scan(), "RAI"), images / "ill.nii.gz")
    sitk.WriteImage(sitk.Minimum(scan(), 2), images / "healthy.nii.gz")
    predictor = predictor_with()
    read = partial(predictor.read_case, outputs=Outputs())
    batch = Batch(list_images(images, predictor.models[0]), images, read, recipe={})
    out = tmp_path / "out"
    # The second time, all comes from the folder's records.
    for _ in range(2):
        page = ReviewPage([ShownEnsemble("liver", "", "masks", 1, "")], ["liver", "tumour"], 9)
        batch.predict(page, out, adds=True)

    result = predictor.predict(images / "ill.nii.gz")
    objects = read_table(out / "objects.csv", OBJECTS_TABLE)
    pd.testing.assert_frame_equal(objects, result.objects.assign(image=objects["image"]))
    instances = sitk.GetArrayFromImage(sitk.ReadImage(out / "instances/ill.nii.gz"))
    assert np.array_equal(instances, result.instances)
    assert np.array_equal(instances > 0, result.mask("tumour"))
    assert np.bincount(instances.ravel())[1:].tolist() == [512, 27]
    sizes = read_table(out / "structures.csv", "segmented_images").query("structure == 'tumour'")
    counts = sizes[["num_lesions", "num_dropped_lesions", "num_specks", "removed_voxels"]]
    assert counts.to_numpy().tolist() == [[0, 0, 0, 0], [2, 1, 1, 126]]
    num_images, num_close_ups = 2, 3
    assert (out / "index.html").read_text().count("<figure") == num_images + num_close_ups


def test_structures_with_a_file_each_have_instances_with_the_same_names(tmp_path):
    structures = (Structure("oedema", is_lesion=True), Structure("tumour", is_lesion=True))
    result = predictor_with(structures).predict(scan())
    result.write(tmp_path, "ct")
    for name, rows in result.objects.query("not is_dropped").groupby("structure"):
        assert (tmp_path / f"masks/ct/{name}.nii.gz").exists()
        numbers = sitk.GetArrayFromImage(sitk.ReadImage(tmp_path / f"instances/ct/{name}.nii.gz"))
        assert np.unique(numbers)[1:].tolist() == rows["number"].tolist()
    assert len(read_table(tmp_path / "objects/ct.csv", OBJECTS_TABLE)) == 4


def test_a_file_of_predictions_keeps_the_dropped_lesions(tmp_path):
    segmented = predictor_with().predict(scan())._segmented
    attributes = dict.fromkeys(PredictionAttributes.__required_keys__, 0)
    samples = blank_samples(["ill", "healthy"], segmented.masks.shape, ["liver", "tumour"])
    with PredictionsWriter(tmp_path / "p.h5", attributes, samples, [0, 1]) as writer:
        writer.put_objects(0, segmented.objects)
        writer.put_objects(1, [])
    predictions = Predictions(tmp_path / "p.h5")
    assert predictions.objects("healthy") == []
    for read, written in zip(predictions.objects("ill"), segmented.objects, strict=True):
        assert vars(read) | {"mask": None} == vars(written) | {"mask": None}
        assert np.array_equal(read.mask.to_array(), written.mask.to_array())


def test_the_box_in_mm_fits_the_mask_on_an_oblique_grid():
    # The diagonal of a grid that is turned by 45 degrees runs along y.
    diagonal = np.eye(10, dtype=bool)[None]
    direction = np.array([[1, -1, 0], [1, 1, 0], [0, 0, 2**0.5]]) / 2**0.5
    grid = Geometry.regular(diagonal.shape, (3, 1, 1), direction=direction)
    low, high = enclosing_box_lps_mm(Mask.of(diagonal), grid).reshape(2, 3)
    assert high - low == pytest.approx([2**0.5, 10 * 2**0.5, 3])
