"""Masks as models write them. Each kind is from a public bug report, or from a tool's manual."""

import functools
import json
import re

import nibabel
import numpy as np
import pytest
import tifffile
from labelled_folders import describe, made
from PIL import Image
from scipy.ndimage import zoom

from quorum.cases.reading import read_masks
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.errors import InputError
from quorum.folders.added_reader import add_reader
from quorum.folders.summary import summarize

NUM_CASES = 6
AFFINE = np.diag([0.8, 0.8, 2, 1])
SHAPE = (32, 32, 24)


@functools.cache
def distance(center, shape=SHAPE):
    return np.sqrt(
        sum((axis - at) ** 2 for axis, at in zip(np.indices(shape), center, strict=True))
    )


def ball(radius, center=(16, 16, 12)):
    return np.uint8(distance(center) <= radius)


def shells(index, labels):
    """Return concentric shells (x, y, z) with the labels, from the outside in."""
    volume = ball(-1)
    for depth, label in enumerate(labels):
        volume[ball(8 + index / 4 - 2.5 * depth) > 0] = label
    return volume


def blob(index, peak):
    return peak * np.exp(-((distance((48, 48), (96, 96)) / (14 + index)) ** 2))


def disc(index):
    return np.uint8(blob(index, 1) >= 0.5)


def save(path, array, affine=AFFINE):
    if ".nii" in path.name:
        nibabel.save(nibabel.Nifti1Image(array, affine), made(path))
    elif path.suffix == ".tif":
        tifffile.imwrite(made(path), array)
    else:
        (array if isinstance(array, Image.Image) else Image.fromarray(array)).save(made(path))


def save_all(folder, make, suffix=".nii", affine=AFFINE):
    for index in range(NUM_CASES):
        save(folder / f"case{index}{suffix}", make(index), affine)


def with_model(root, **settings):
    readers = describe(root / "readers", needs_images=False, **settings)
    return add_reader(readers, "net", root / "model")


def masks_of(description, index):
    return read_masks(description.cases[index], description.root)


def lowest_dice(description):
    """Return each structure's lowest Dice between the model and the reader, where either drew."""
    lowest = {}
    for index in range(len(description.cases)):
        for name, by_reader in masks_of(description, index).by_structure.items():
            if any(mask.num_voxels for mask in by_reader.values()):
                lowest[name] = min(lowest.get(name, 1), by_reader["net"].dice(by_reader["reader"]))
    return lowest


def summary_of(description):
    return "\n".join(summarize(description))


def follow_advice(root, question, choice=0):
    with pytest.raises(InputError, match=question) as error:
        with_model(root)
    with open(root / "readers/quorum.yaml", "a") as file:
        file.write(re.findall("`(.*?)`", error.value.fix)[choice])
    return with_model(root)


def test_a_finer_grid_with_true_headers_is_resampled(tmp_path):
    finer = np.diag([0.8, 0.8, 1, 1])
    finer[2, 3] = -0.5
    save_all(tmp_path / "readers", lambda k: shells(k, [1]))
    save_all(tmp_path / "model", lambda k: shells(k, [1]).repeat(2, axis=2), affine=finer)
    description = with_model(tmp_path)
    assert lowest_dice(description) == {"roi": 1}
    assert f"{NUM_CASES} resampled" in summary_of(description)


def test_renumbered_labels_stop_with_a_mapping_that_fits(tmp_path):
    save_all(tmp_path / "readers", lambda k: shells(k, [2, 1, 4]))
    save_all(tmp_path / "model", lambda k: shells(k, [1, 2, 3]))
    description = follow_advice(tmp_path, "net have 2 where the readers have label 1")
    assert lowest_dice(description) == {"label 1": 1, "label 2": 1, "label 4": 1}


def test_swapped_labels_can_be_scored_as_they_are(tmp_path):
    save_all(tmp_path / "readers", lambda k: shells(k, [1, 2]))
    save_all(tmp_path / "model", lambda k: shells(k, [2, 1]))
    assert lowest_dice(follow_advice(tmp_path, "where", choice=1)) == {"label 1": 0, "label 2": 0}


@pytest.fixture(scope="module")
def two_shells(tmp_path_factory):
    """The description of a reader's three masks with the labels 1 and 2."""
    root = tmp_path_factory.mktemp("readers")
    for k in range(3):
        save(root / f"case{k}.nii", shells(k, [1, 2]))
    return describe(root, needs_images=False)


@pytest.mark.parametrize(
    "from_one_hot",
    [
        pytest.param(lambda hot: np.float32(0.85 * hot + 0.05), id="softmax"),
        pytest.param(lambda hot: np.float32(0.1 * hot + 0.3), id="unsure softmax"),
        pytest.param(lambda hot: np.uint8(215 * hot + 13), id="softmax in bytes"),
        pytest.param(np.uint8, id="one-hot"),
        pytest.param(lambda hot: np.float32(7.3 * hot - 3.1), id="logits"),
        pytest.param(lambda hot: np.float32(np.log(0.97 * hot + 0.01)), id="log-softmax"),
        pytest.param(lambda hot: np.float32(0.85 * hot + 0.05)[..., None, :], id="vector image"),
    ],
)
def test_a_channel_per_class_takes_the_argmax(tmp_path, two_shells, from_one_hot):
    for k in range(len(two_shells.cases)):
        image = nibabel.Nifti1Image(from_one_hot(np.eye(3)[shells(k, [1, 2])]), AFFINE)
        image.header.set_intent("vector" if image.ndim == 5 else "none")
        nibabel.save(image, made(tmp_path / f"model/case{k}.nii"))
    description = add_reader(two_shells, "net", tmp_path / "model")
    assert lowest_dice(description) == {"label 1": 1, "label 2": 1}
    assert "the highest wins" in summary_of(description)


def test_a_sigmoid_per_region_is_cut_channel_by_channel(tmp_path):
    def regions(k):
        labels = shells(k, [1, 2])
        return np.float32(0.8 * np.stack([labels == 2, labels > 0], axis=-1) + 0.1)

    save_all(tmp_path / "readers", lambda k: shells(k, [1, 2]))
    save_all(tmp_path / "model", regions)
    settings = {"structures": {"whole": [1, 2], "core": [2]}}
    with pytest.raises(InputError, match="channel 0 where the readers have core"):
        with_model(tmp_path, **settings)
    rules = {"net": {"whole": "channel 1", "core": "channel 0"}}
    description = with_model(tmp_path, structures_of=rules, **settings)
    assert lowest_dice(description) == {"whole": 1, "core": 1}


def as_palette(levels):
    image_2d = Image.fromarray(255 - levels)
    image_2d.putpalette(np.arange(256, dtype=np.uint8)[::-1].repeat(3).tobytes())
    return image_2d


@pytest.mark.parametrize(
    ("suffix", "store"),
    [
        (".png", lambda share: np.uint8(np.rint(255 * share))),
        (".png", lambda share: np.uint8(np.rint(255 * share))[..., None].repeat(3, axis=-1)),
        (".png", lambda share: as_palette(np.uint8(np.rint(255 * share)))),
        (".png", lambda share: np.uint16(np.rint(65535 * share))),
        (".tif", np.float16),
        (".tif", lambda share: np.float32(255 * share)),
        (".tif", lambda share: np.float32(np.log((share + 1e-9) / (1 - share)))),
    ],
)
def test_unsure_probabilities_are_cut_at_half_of_their_scale(tmp_path, suffix, store):
    peaks = [0.6, 0.6, 0.55, 0.4, 0.03, 0.004]
    save_all(tmp_path / "readers", lambda k: np.uint8(255 * (blob(k, peaks[k]) >= 0.5)), ".png")
    save_all(tmp_path / "model", lambda k: store(blob(k, peaks[k])), suffix)
    description = with_model(tmp_path)
    assert lowest_dice(description) == {"roi": 1}
    assert re.search(
        f"model net, soft masks: {NUM_CASES} with .*, thresholded at", summary_of(description)
    )


def test_probabilities_in_percent_are_asked_about(tmp_path):
    save_all(tmp_path / "readers", disc, ".png")
    save_all(tmp_path / "model", lambda k: np.uint8(blob(k, 100)), ".png")
    assert lowest_dice(follow_advice(tmp_path, "soft values from 0 to 100")) == {"roi": 1}


def test_a_readers_soft_edge_is_cut_also_where_it_has_few_levels(tmp_path):
    """As in the ultrasounds of STU Hospital."""
    save_all(tmp_path / "readers", lambda k: np.uint8(blob(k, 999).clip(370, 625) - 370), ".png")
    save(tmp_path / "readers/case0.png", np.uint8(np.where(disc(0), 255, 24 * disc(1))))
    description = describe(tmp_path / "readers", needs_images=False, masks="{case}.png")
    assert np.array_equal(
        masks_of(description, 0).by_structure["roi"]["reader"].to_array()[0], disc(0)
    )


def test_a_binary_mask_in_a_jpeg(tmp_path):
    save_all(tmp_path / "readers", disc, ".png")
    save_all(tmp_path / "model", lambda k: 255 * disc(k), ".jpg")
    assert lowest_dice(with_model(tmp_path)) == {"roi": 1}


def test_a_palettes_indices_are_a_models_labels(tmp_path):
    def with_palette(k):
        image_2d = Image.fromarray(shells(k, [1, 2])[..., 12])
        image_2d.putpalette([0, 0, 0, 128, 0, 0, 0, 128, 0])
        return image_2d

    save_all(tmp_path / "readers", lambda k: shells(k, [1, 2])[..., 12], ".png")
    save_all(tmp_path / "model", with_palette, ".png")
    assert lowest_dice(with_model(tmp_path)) == {"label 1": 1, "label 2": 1}


def test_a_label_that_no_reader_has_is_the_models_mistake(tmp_path):
    def spine(k):
        return sum(ball(3, (16, 16, 4 + 8 * n)) * (10 + k + n) for n in range(3))

    last = NUM_CASES - 1
    save_all(tmp_path / "readers", spine)
    save_all(tmp_path / "model", lambda k: spine(k) + np.uint8((spine(k) > 0) * (k == last)))
    description = with_model(tmp_path)
    wrong = [name for name, dice in lowest_dice(description).items() if dice < 1]
    assert wrong == ["label 15", "label 16", "label 17", "label 18"]
    assert [structure.name for structure in description.structures if structure.is_invented] == [
        "label 18"
    ]
    assert not masks_of(description, 0).by_structure["label 18"]
    assert "labels that no reader has: 18" in summary_of(description)


def test_a_model_cant_have_voxels_ignored(tmp_path):
    save_all(tmp_path / "readers", disc, ".png")
    save_all(tmp_path / "model", lambda k: 255 * disc(k), ".png")
    description = with_model(tmp_path, ignore=255)
    assert lowest_dice(description) == {"roi": 1}
    assert masks_of(description, 0).ignored is None


def test_one_organ_among_a_models_many_is_found_by_its_overlap(tmp_path):
    save_all(tmp_path / "readers", lambda _: ball(5, (8, 16, 12)))
    save_all(tmp_path / "model", lambda _: 5 * ball(5, (8, 16, 12)) + ball(4, (24, 16, 12)))
    description = follow_advice(tmp_path, "net have 5 where")
    assert lowest_dice(description) == {"roi": 1}
    assert "not used: 1" in summary_of(description)


def test_an_organ_and_its_tumour_can_be_the_readers_one_structure(tmp_path):
    save_all(tmp_path / "readers", lambda k: shells(k, [1]))
    save_all(tmp_path / "model", lambda k: shells(k, [1, 2]))
    assert lowest_dice(follow_advice(tmp_path, "net have 1 and 2 where")) == {"roi": 1}


def test_nnunets_dataset_json_names_a_models_labels(tmp_path):
    save_all(tmp_path / "readers", lambda k: shells(k, [1, 2]))
    save_all(tmp_path / "model", lambda k: shells(k, [2, 1]))
    labels = {"background": 0, "tumour": 1, "Liver": 2}
    (tmp_path / "model/dataset.json").write_text(json.dumps({"labels": labels}))
    np.savez(tmp_path / "model/case0.npz", probabilities=np.zeros(3))
    description = with_model(tmp_path, structures={"liver": 1, "tumour": 2})
    assert lowest_dice(description) == {"liver": 1, "tumour": 1}


def save_organs(folder, *names):
    if folder.name == "readers":
        made(folder / "quorum.yaml").write_text("masks: '{case}/{structure}.nii'\n")
    for k in range(NUM_CASES):
        for position, name in enumerate(names):
            save(folder / f"case{k}/{name}.nii", ball(3 + k / 4, (6 + 10 * position, 16, 12)))


def test_names_match_in_any_word_order_and_the_rest_is_named(tmp_path):
    save_organs(tmp_path / "readers", "liver", "left_kidney")
    save_organs(tmp_path / "model", "liver", "kidney_left", "spleen")
    description = with_model(tmp_path)
    assert lowest_dice(description) == {"liver": 1, "left_kidney": 1}
    assert "left_kidney = kidney_left" in summary_of(description)
    assert "not used: spleen" in summary_of(description)


def test_another_name_stops_with_a_mapping_that_fits(tmp_path):
    save_organs(tmp_path / "readers", "liver", "left_kidney")
    save_organs(tmp_path / "model", "liver", "Niere")
    assert lowest_dice(follow_advice(tmp_path, "Niere")) == {"liver": 1, "left_kidney": 1}


def test_a_structure_that_a_model_lacks_is_missing(tmp_path):
    save_organs(tmp_path / "readers", "liver", "left_kidney")
    save_organs(tmp_path / "model", "liver")
    description = with_model(tmp_path)
    masks = masks_of(description, 0)
    assert "net" not in masks.by_structure["left_kidney"]
    assert not masks.unusable
    assert "not scored: left_kidney" in summary_of(description)


def test_unusable_files_are_missing_with_their_reasons_and_the_rest_is_scored(tmp_path):
    save_all(tmp_path / "readers", lambda k: shells(k, [1]))
    save_all(tmp_path / "model", lambda k: shells(k, [1]))
    damaged = tmp_path / "model/case0.nii"
    damaged.write_bytes(damaged.read_bytes()[:1000])
    save(tmp_path / "model/case1.nii", shells(1, [1])[::2, ::2])
    save(tmp_path / "model/case2.nii", shells(2, [1]), np.eye(4))
    description = with_model(tmp_path)
    masks = [masks_of(description, k) for k in range(NUM_CASES)]
    reasons = [file.reason for case in masks[:3] for file in case.unusable if file.reader == "net"]
    assert reasons == ["truncated", "other size", "other position"]
    scored = ["net" in case.by_structure["roi"] for case in masks]
    assert scored == [False] * 3 + [True] * 3


def test_twenty_thin_labels_without_images_are_twenty_structures(tmp_path):
    for k in range(3):
        for reader in (1, 2):
            labels = np.zeros((48, 32, 16), np.uint8)
            for n in range(20):
                labels[2 * n + 2 : 2 * n + 4, 5 : 15 + k, 5 + reader : 10 + reader] = n + 1
            save(tmp_path / f"reader{reader}/case{k}.nii", labels)
    by_structure = masks_of(describe(tmp_path, needs_images=False), 0).by_structure
    assert [masks["reader1"].dice(masks["reader2"]) for masks in by_structure.values()] == [
        0.8
    ] * 20


def test_a_readers_labels_can_be_mapped_too(tmp_path):
    save_all(tmp_path / "reader1", lambda k: shells(k, [1, 2]))
    save_all(tmp_path / "reader2", lambda k: shells(k, [7, 1]))
    rules = {"reader2": {"label 1": 7, "label 2": 1}}
    by_structure = masks_of(
        describe(tmp_path, needs_images=False, structures_of=rules), 0
    ).by_structure
    assert [masks["reader1"].dice(masks["reader2"]) for masks in by_structure.values()] == [1, 1]


def test_numpy_arrays_are_refused_by_name(tmp_path):
    save_all(tmp_path / "readers", lambda k: shells(k, [1]))
    np.save(made(tmp_path / "model/case0.npy"), shells(0, [1]))
    with pytest.raises(InputError, match=r"\.npy files"):
        with_model(tmp_path)


def enlarged(labels, order):
    return zoom(np.float32(shells(0, labels)[6:26, 6:26, 2:22]), 1.5, order=order)


@pytest.mark.parametrize("order", [1, 3, 5])
@pytest.mark.parametrize(
    ("labels", "scale"), [([1], 1), ([1, 0], 1), ([1, 0], 255), ([1, 0], 100), ([1, 2], 1)]
)
def test_interpolated_masks_keep_their_labels(tmp_path, labels, scale, order):
    values = enlarged(labels, order)
    save_all(tmp_path / "readers", lambda _: np.uint8(values.round().clip(0, max(labels))))
    save_all(tmp_path / "model", lambda _: scale * values)
    description = follow_advice(tmp_path, "soft") if scale == 100 else with_model(tmp_path)
    assert list(lowest_dice(description).values()) == [1] * max(labels)


@pytest.mark.parametrize("label", [3, 5, 17])
def test_a_high_label_may_overshoot_by_more_than_one(tmp_path, label):
    values = label * enlarged([1], order=3)
    save_all(tmp_path / "readers", lambda _: np.uint8(label * (values > label / 2)))
    save_all(tmp_path / "model", lambda _: values)
    assert list(lowest_dice(with_model(tmp_path)).values()) == [1]


def test_a_stated_scale_holds_for_higher_values_too(tmp_path):
    values = enlarged([1, 2], order=3)
    save_all(tmp_path / "readers", lambda _: np.uint8(values >= 0.5))
    save_all(tmp_path / "model", lambda _: values)
    assert lowest_dice(with_model(tmp_path, scale_of={"net": 1})) == {"roi": 1}


def test_logits_that_are_padded_with_zeros_stay_logits(tmp_path):
    logits = np.float32(np.clip(6.1 - distance((16, 16, 12)), -2, None) * ball(10))
    save_all(tmp_path / "readers", lambda _: ball(6.1))
    save_all(tmp_path / "model", lambda _: logits)
    assert lowest_dice(with_model(tmp_path)) == {"roi": 1}


@pytest.mark.parametrize("structures", [["lesion"], ["tumour & oedema", "rim #2"]])
def test_every_mask_that_quorum_writes_is_recognised(tmp_path, structures):
    names = ["plain", "Smith, J", "O'Neil", "slide H&E", "scan #2", "img [3]", "रोगी"]
    for index, name in enumerate(names):
        for number, structure in enumerate(structures):
            save(tmp_path / f"readers/{name}/{structure}.png", 255 * disc(index + 9 * number))
    readers = describe(tmp_path / "readers", needs_images=False, masks="{case}/{structure}.png")
    for case in readers.cases:
        drawn = read_masks(case, readers.root)
        masks = [
            NewMask.of(structure, *drawn.by_structure[structure.name].values())
            for structure in readers.structures
        ]
        writer = MaskWriter(case.name, readers.legend, drawn.geometry, ".png")
        writer.write_masks(tmp_path / "model/masks", masks, "a copy")

    added = add_reader(readers, "net", tmp_path / "model")
    assert len(added.cases) == len(names)
    for case in added.cases:
        for structure in structures:
            reader, model = read_masks(case, added.root).by_structure[structure].values()
            assert model.box == reader.box


@pytest.mark.parametrize(
    ("name", "settings"),
    [("CASE{}", ""), ("Case_00{}_pred", ""), ("x_Case0{}", "masks: 'x_{case}.png'")],
)
def test_a_models_files_may_spell_their_cases_differently(tmp_path, name, settings):
    save_all(tmp_path / "readers", disc, ".png")
    for index in range(NUM_CASES):
        save(tmp_path / f"model/{name.format(index)}.png", disc(index))
    (tmp_path / "model/quorum.yaml").write_text(settings)
    assert list(lowest_dice(with_model(tmp_path)).values()) == [1]


def test_an_exact_name_wins_over_another_spelling(tmp_path, caplog):
    save_all(tmp_path / "readers", disc, ".png")
    save_all(tmp_path / "model", disc, ".png")
    save(tmp_path / "model/case01.png", disc(9))
    assert list(lowest_dice(with_model(tmp_path)).values()) == [1]
    assert "belong to no case, such as case01.png" in caplog.text
