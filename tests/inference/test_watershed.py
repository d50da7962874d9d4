"""A model of instances or boxes predicts separate objects, and shows no borders or cores."""

from functools import partial
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from pycocotools import mask as coco_mask
from pycocotools.coco import COCO

from quorum.cases.writing import MaskWriter
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.images.cores import paint_instances
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance, PredictedObject, pairwise_iou
from quorum.images.legend import EIGHT_BIT, Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.batch import Batch
from quorum.inference.description import CoreRule, SegmenterDescription
from quorum.inference.image_result import Outputs
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.listing import list_images
from quorum.inference.networks import Networks
from quorum.inference.objects import OBJECTS_TABLE, object_row
from quorum.inference.predictor import Predictor
from quorum.inference.watershed import Foreground

CLASSES = (Structure("red", is_lesion=True), Structure("white", is_lesion=True))
SHAPE = (1, 64, 96)
# By an image's value: the background, the borders and cores of both classes, a faint border, dust.
PROBABILITIES = np.float32(
    [[0, 0, 0, 0], *(0.9 * np.eye(4) + 0.02), [0.55, 0.05, 0, 0], [0, 0, 0, 0]]
)
FAINT, DUST = 5, 6


class ReadsLabels(Networks):
    def __init__(self, num_runs):
        self.num_runs = num_runs

    def predict(self, crops):
        for _ in range(self.num_runs):
            yield np.moveaxis(PROBABILITIES[np.rint(crops[:, 0]).astype(int)], -1, 1).copy()

    def heat_map(self, crop, output):
        return None


def predictor_of(kind, num_runs=1, **changes):
    legend = Legend((Channel("grey", EIGHT_BIT),), CLASSES, has_spacing=False, object_kind=kind)
    model = SegmenterDescription(
        name="cells",
        num_runs=num_runs,
        legend=legend,
        num_channels=1,
        image_unit="",
        spacing_zyx_mm=(1, 1, 1),
        crop_vox=(1, 32, 32),
        clinical={},
        structures=["red", "white"],
        thresholds=None,
        largest_component=(),
        min_confidences={"red": 0.3, "white": 0.3},
        core_rule=CoreRule(min_probability=0.5, min_size_vox=4),
    )
    card = SimpleNamespace(title="U-Net", ranking="")
    return Predictor([SegmenterInferer(model.replace(**changes), ReadsLabels(num_runs), card)])


def disc(row, column, radius, structure):
    _, y, x = np.indices(SHAPE)
    return Instance(Mask.of(np.hypot(y - row, x - column) <= radius), structure)


# They touch in a row, across the borders of tiles.
CELLS = [disc(30, 20, 12, "red"), disc(30, 42, 11, "red"), disc(32, 62, 10, "white")]


def image_of(cells=CELLS):
    legend = Legend(structures=CLASSES, object_kind="instances")
    labels = paint_instances(cells, legend, Geometry.regular(SHAPE, (1, 1, 1))).values[0]
    labels[2:5, 80:84] = FAINT
    return labels


@pytest.mark.parametrize("num_runs", [1, 3])
def test_touching_objects_stay_apart_and_whole_across_tiles(num_runs):
    result = predictor_of("instances", num_runs).predict(image_of())
    assert result.objects["structure"].tolist() == ["red", "red", "white", "red"]
    assert result.objects["is_dropped"].tolist() == [False, False, False, True]
    for number, ious in enumerate(pairwise_iou(CELLS, result._segmented.objects)):
        assert ious[number] > 0.9
    assert result.names == ("red", "white")
    assert np.array_equal(result.instances > 0, result.labels > 0)
    dropped = result._segmented.objects[-1].mask.to_array().squeeze()
    assert np.array_equal(result.probabilities.sum(axis=0) > 0.5, (result.labels > 0) | dropped)


def test_keep_all_keeps_an_object_without_a_core():
    result = predictor_of("instances").with_options(keep_all=True).predict(image_of())
    assert result.instances[2, 80] == 4


def test_without_a_core_rule_each_connected_component_is_one_object():
    result = predictor_of("instances", core_rule=None).predict(image_of())
    assert result.objects.query("not is_dropped")["structure"].tolist() == ["red"]


def test_a_description_of_objects_needs_their_classes():
    with pytest.raises(InputError, match="classes of its objects"):
        predictor_of("boxes", legend=Legend(object_kind="boxes"))


def predict_folder(predictor, images, out, num_images=None):
    cases = list_images(images, predictor.models[0])[:num_images]
    batch = Batch(cases, images, partial(predictor.read_case, outputs=Outputs()), recipe={})
    batch.predict(predictor.page(Outputs(), max_pictured=9), out, adds=True)


@pytest.fixture
def images(tmp_path):
    folder = tmp_path / "images"
    folder.mkdir()
    corners = [disc(0, 0, 12, "white"), disc(63, 95, 12, "red")]
    no_objects = np.where(image_of(), np.uint8(DUST), np.uint8(0))
    for name, values in {"a": image_of(), "b": no_objects, "c": image_of(corners)}.items():
        Image.fromarray(values).save(folder / f"{name}.png")
    return folder


@pytest.mark.filterwarnings("ignore:__array__ implementation")
def test_the_coco_file_has_the_objects_of_all_commands(images, tmp_path):
    out = tmp_path / "out"
    predict_folder(predictor_of("instances"), images, out, num_images=1)
    predict_folder(predictor_of("instances"), images, out)

    coco = COCO(out / "coco.json")
    assert [image["file_name"] for image in coco.imgs.values()] == ["a.png", "b.png", "c.png"]
    assert len(coco.anns) == len(read_table(out / "objects.csv", OBJECTS_TABLE)) == 7
    for each in coco.anns.values():
        name = coco.imgs[each["image_id"]]["file_name"]
        inside = np.array(Image.open(out / "instances" / name)) == each["number"]
        assert np.array_equal(coco.annToMask(each) * (not each["is_dropped"]), inside)
        assert (np.array(Image.open(out / "masks" / name))[inside] == each["category_id"]).all()
        assert coco_mask.toBbox(each["segmentation"]).tolist() == each["bbox"]


@pytest.mark.parametrize("num_runs", [1, 2])
def test_a_model_of_boxes_reports_no_mask(images, tmp_path, num_runs):
    predictor = predictor_of("boxes", num_runs)
    out = tmp_path / "out"
    predict_folder(predictor, images, out)
    assert {path.suffix or path.name for path in out.glob("[!.]*")} == {
        ".csv",
        ".json",
        ".html",
        "share",
    }
    for name in ("objects.csv", "structures.csv"):
        filled = pd.read_csv(out / name).dropna(axis=1, how="all")
        assert filled.filter(regex="voxels|_ml|area|diameter|dice|intensity").empty
    assert "Dice" not in (out / "index.html").read_text()
    assert not any("segmentation" in each for each in COCO(out / "coco.json").anns.values())

    result = predictor.predict(image_of())
    assert {path.parent.name for path in result.write(tmp_path, "a")} == {"objects"}
    for name in ("labels", "instances", "probabilities"):
        with pytest.raises(InputError, match="boxes"):
            getattr(result, name)
    with pytest.raises(InputError, match="--probabilities"):
        predictor.check_outputs(Outputs(probabilities=True))


@pytest.mark.parametrize(("largest", "suffix"), [(300, ".png"), (70_000, ".tif")])
def test_a_2d_file_holds_any_number_of_instances(tmp_path, largest, suffix):
    numbers = np.array([[[0, 1, largest]]], np.min_scalar_type(largest))
    writer = MaskWriter("a", Legend(), Geometry.regular(numbers.shape, (1, 1, 1)), ".png")
    writer.write_instances(tmp_path, numbers, None)
    assert np.array_equal(Image.open(tmp_path / f"a{suffix}"), numbers[0])


def test_a_small_object_doesnt_grow_along_its_neighbours_rim():
    large, small = disc(32, 30, 24, "red"), disc(32, 59, 6, "white")
    inside = Mask.merge(SHAPE, [large.mask, small.mask])
    # The rim is faintly more like a core than the trough inside it.
    core = np.full(SHAPE, 1e-3)
    core[disc(32, 30, 20, "red").mask.to_array()] = 1e-4
    for each in (disc(32, 30, 12, "red"), disc(32, 59, 3, "white")):
        core[each.mask.to_array()] = 0.9
    model = predictor_of("instances").segmenter.model
    foreground = Foreground(model, SHAPE, scale=1)
    foreground.add(0, inside, np.ones(inside.inside.shape), core[inside.box])
    _, ious = pairwise_iou([large, small], foreground.split(model.core_rule))
    assert max(ious.values()) > 0.5


@pytest.mark.parametrize("classes", [("red", "white"), ("white", "red")])
def test_a_small_object_stays_out_of_the_wide_border_of_another_class(classes):
    cells = [disc(32, 34, 31, classes[0]), disc(32, 67, 5, classes[1])]
    objects = predictor_of("instances").predict(image_of(cells))._segmented.objects
    assert [each.structure for each in objects[:2]] == list(classes)
    for number, ious in enumerate(pairwise_iou(cells, objects)):
        assert ious[number] > 0.95


def test_under_a_microscope_lengths_keep_their_digits():
    nucleus = PredictedObject(disc(30, 41, 5, "red").mask, "red", confidence=1)
    grid = Geometry.regular(SHAPE, (1, 0.0008, 0.0008))
    row = object_row(nucleus, "a", np.ones((1, *SHAPE)), grid, units=[EIGHT_BIT], has_spacing=True)
    assert row["longest_diameter_mm"] == 0.008
    assert row["center_lps_mm"] == [0.0328, 0.024, 0]
