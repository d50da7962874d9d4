"""Touching objects go from a folder through a shard and a training step, and stay apart."""

from types import SimpleNamespace

import h5py
import nibabel
import numpy as np
import pytest
import scipy
from few_cases import study_of, train_on_all
from labelled_folders import made, save
from sample_steps import make_single_shard, shard_outputs

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.grid import majority_objects
from quorum.data.samples.round_trip import lost_object_warnings
from quorum.data.samples.sample import ImageSize
from quorum.data.samples.shards import open_shards
from quorum.images.cores import paint_instances
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance
from quorum.images.legend import Legend, Structure
from quorum.images.lesions import label_components
from quorum.images.mask import Mask
from quorum.learning.planning.fingerprint import measure_structures
from quorum.learning.planning.resolution import choose_resolution
from quorum.results.new_images.predictors import load_predictor

ONE_STEP = {"max_steps": 1, "batch_size": 2, "schedule": {"warmup_steps": 0}}


def numbers_of(depth=1):
    """Return two objects that touch, and one of a single voxel."""
    numbers = np.zeros((depth, 24, 32), np.uint8)
    numbers[:6, 2:14, 2:12] = 1
    numbers[:6, 2:14, 12:26] = 2
    numbers[0, 20, 20] = 3
    return numbers


def save_images(root, shape):
    for case in range(2):
        noise = np.random.default_rng(case).integers(0, 256, shape, np.uint8)
        save(root / f"images/c{case}.nii.gz", noise)


def save_instances(root, numbers):
    save_images(root, numbers.shape)
    for case in range(2):
        save(root / f"masks/c{case}.nii.gz", numbers)
    (root / "quorum.yaml").write_text("instances: true")


def save_boxes(root, numbers, further_boxes=()):
    save_images(root, numbers.shape)
    lines = ["image,x_min,y_min,z_min,x_max,y_max,z_max"]
    for z, y, x in [*scipy.ndimage.find_objects(numbers), *further_boxes]:
        corners = f"{x.start},{y.start},{z.start},{x.stop},{y.stop},{z.stop}"
        lines += [f"c{case}.nii.gz,{corners}" for case in range(2)]
    (root / "boxes.csv").write_text("\n".join(lines))


@pytest.mark.parametrize("depth", [1, 8])
@pytest.mark.parametrize("save_folder", [save_instances, save_boxes])
def test_each_object_has_a_core_of_its_own_and_comes_back(tmp_path, save_folder, depth):
    numbers = numbers_of(depth)
    save_folder(tmp_path / "data", numbers)
    train_on_all(study_of(tmp_path / "data", train_model=ONE_STEP), tmp_path / "results")

    samples = open_shards(tmp_path / "results/shard00.h5")
    assert label_components(samples.label_map(0).values == 2).max() == 3
    (objects,) = samples.native_masks(0).instances.values()
    masks = {each.mask.to_array().tobytes() for each in objects}
    assert masks == {(numbers == number).tobytes() for number in (1, 2, 3)}
    predictor = load_predictor(tmp_path / "results/train_model/unet")
    assert predictor.predict(tmp_path / "data/images/c0.nii.gz").objects is not None


def test_a_reoriented_sample_has_the_majoritys_objects_and_keeps_each_readers(tmp_path):
    numbers = numbers_of(8)
    by_reader = {"ann": numbers, "bob": numbers * (numbers < 3), "cy": numbers * (numbers == 1) * 7}
    files = {"images": numbers + 9, **{f"masks/{name}": each for name, each in by_reader.items()}}
    for folder, array in files.items():
        # The files' axes point to the patient's front, head and right.
        image = nibabel.Nifti1Image(array.T, np.eye(4)[:, [1, 2, 0, 3]])
        nibabel.save(image, made(tmp_path / f"data/{folder}/c0.nii.gz"))
    patterns = "images: images/{case}.nii.gz\nmasks: masks/{reader}/{case}.nii.gz"
    (tmp_path / "data/quorum.yaml").write_text(f"instances: true\n{patterns}")
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")

    native = samples.native_masks(0)
    assert [len(objects) for objects in native.instances.values()] == [3, 2, 1]
    for number, each in enumerate(native.instances[0], start=1):
        assert np.array_equal(each.mask.to_array(), samples.image(0)[0] == number + 9)
    assert np.array_equal(
        samples.consensus(0, "majority")[0], np.isin(samples.image(0)[0], [10, 11])
    )


def test_a_reader_who_labels_an_image_twice_has_one_vote():
    legend = Legend(
        readers=("ann", "ann again", "bob"),
        repeats={"ann again": ("ann", "again")},
        object_kind="boxes",
    )
    box = Instance(Mask.filled((1, 9, 9), np.s_[0:1, 2:5, 2:5]), "cell")
    sample = SimpleNamespace(instances={0: [], 1: [], 2: [box]})
    assert majority_objects(sample, legend) == [box]


@pytest.mark.parametrize("slice_mm", [1, 3])
def test_objects_drawn_on_every_few_slices_have_borders_within_these(tmp_path, slice_mm):
    numbers = np.full((9, 24, 32), 255, np.uint8)
    numbers[::4] = numbers_of()
    save_instances(tmp_path / "data", numbers)
    (tmp_path / "data/quorum.yaml").write_text("instances: true\nignore: [255]")
    root = tmp_path / "data"
    samples = make_single_shard(tmp_path, kind="folder", root=root, spacing_mm=(slice_mm, 1, 1))

    first_slice = samples.label_map(0).values[0]
    assert first_slice[8, 1:14].tolist() == [0, 1, 1, 2, 2, 2, 2, 2, 2, 1, 1, 1, 1]
    # The rule for cores is chosen on these.
    assert len(samples.native_masks(0).instances[0]) == 3


def test_boxes_that_are_hidden_or_vanish_are_counted(tmp_path):
    save_boxes(tmp_path / "data", numbers_of(), [np.s_[0:1, 3:13, 3:11]])
    make_single_shard(tmp_path, kind="folder", root=tmp_path / "data", spacing_mm=(1, 2, 2))
    masks = read_table(shard_outputs(tmp_path)["out_structure_agreement"], "structure_agreement")
    (warning,) = lost_object_warnings(masks)
    assert "of 8 objects, 2 merged with or were hidden by others, and 2 vanished" in warning
    assert masks.filter(regex="dice|volume").isna().all(axis=None)


@pytest.mark.parametrize(("name", "value"), [("box", 99), ("box", -1), ("structure", -1)])
def test_damaged_objects_in_a_shard_are_refused(tmp_path, name, value):
    save_instances(tmp_path / "data", numbers_of())
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    with h5py.File(samples.paths[0], "r+") as file:
        file[f"native_masks/0/objects/0/{name}"][0] = value
    with pytest.raises(InputError, match="shard00"):
        samples.native_masks(0)


@pytest.mark.parametrize(
    "settings",
    [
        {"train_model": {"activation": "sigmoid"}},
        {"train_model": {"target": "per_reader"}},
        {"consensus": "reader1"},
        {"experiments": ["prob_unet"]},
        {"experiments": ["threshold"]},
        {"train_nnunet": {"schedules": ["small"]}, "run_folds": [0]},
    ],
)
def test_settings_for_plain_masks_are_refused_before_the_first_job(tmp_path, settings):
    save_boxes(tmp_path, numbers_of())
    with pytest.raises(InputError, match="instances or boxes"):
        study_of(tmp_path, **settings)


def test_only_objects_that_touch_keep_the_voxels_small_for_their_cores():
    shape = (1, 800, 800)
    pixel_mm = (1, 0.001, 0.001)
    legend = Legend(structures=(Structure("cell"),), object_kind="instances")

    def planned_pixels(gap_px):
        boxes = [np.s_[0:1, 10:40, start : start + 30] for start in (10, 40 + gap_px)]
        objects = [Instance(Mask.filled(shape, box), "cell") for box in boxes]
        painted = paint_instances(objects, legend, Geometry.regular(shape, pixel_mm))
        cells = measure_structures([(painted, pixel_mm)], ["cell"], ["cell"], "instances")
        return choose_resolution([ImageSize(shape, pixel_mm)], cells, 1).spacing_mm[1] / 0.001

    assert planned_pixels(gap_px=0) < 3
    assert planned_pixels(gap_px=20) > 4
