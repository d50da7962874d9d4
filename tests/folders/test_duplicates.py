"""Copies are found however they were saved, and similar images of other patients aren't."""

import io

import numpy as np
import pytest
from labelled_folders import ORGAN, ct, describe, photo, save, save_pairs
from PIL import Image

from quorum.data.samples.checks import check_duplicates, duplicates_in_several_parts
from quorum.images.duplicates import find_duplicates, perceptual_hash


def hash_of(image: Image.Image):
    return perceptual_hash(np.moveaxis(np.atleast_3d(image), -1, 0)[:, None])


def as_jpeg(image: Image.Image) -> Image.Image:
    stream = io.BytesIO()
    image.save(stream, "JPEG", quality=75)
    return Image.open(stream)


@pytest.mark.parametrize("pattern", ["busi/benign/*).png", "chase-db1/*L.jpg", "ham10000/**/*.jpg"])
def test_real_images_are_grouped_with_their_own_duplicates_only(real_data, pattern):
    folder, _, files = pattern.partition("/")
    paths = sorted((real_data / folder).glob(files))[:7]
    assert len(paths) == 7
    image_hashes = {}
    for number, path in enumerate(paths):
        image = Image.open(path).convert("RGB")
        duplicates = [
            as_jpeg(image),
            image.resize((128, 128)),
            image.point(lambda value: 0.8 * value),
        ]
        for letter, variant in zip("abcd", [image, *duplicates], strict=True):
            image_hashes[f"{number}{letter}"] = hash_of(variant)
    expected = tuple(tuple(f"{number}{letter}" for letter in "abcd") for number in range(7))
    assert find_duplicates(image_hashes) == expected


def test_volumes_that_differ_only_in_their_noise_are_not_duplicates(tmp_path):
    save_pairs(tmp_path, [ORGAN] * 4, lambda number: ct(number % 3))
    assert describe(tmp_path).duplicates == (("c0", "c3"),)


def test_rotated_duplicates_are_found_among_too_many_images_to_compare_all_pairs(monkeypatch):
    monkeypatch.setattr("quorum.images.duplicates._MAX_LEAF_SIZE", 8)
    rng = np.random.default_rng(0)
    images = dict(enumerate(rng.normal(size=(300, 40, 40))))
    for number in range(20):
        images[300 + number] = np.rot90(images[number].T, number) + rng.normal(0, 0.1, (40, 40))
    hashes = {f"{key:03d}": perceptual_hash(image[None, None]) for key, image in images.items()}
    assert find_duplicates(hashes) == tuple((f"{k:03d}", str(300 + k)) for k in range(20))


def test_a_volume_is_recognised_after_clipping_and_cropping(tmp_path):
    first, second = np.random.default_rng(0).normal(0, 100, (2, 20, 32, 32)).astype(np.int16)
    for name, volume in {"a": first, "b": second, "c": first.clip(-200, 200)[3:]}.items():
        save(tmp_path / f"images/{name}.nii.gz", volume)
        save(tmp_path / f"masks/{name}.nii.gz", (volume > 100).astype(np.uint8))
    assert describe(tmp_path).duplicates == (("a", "c"),)


def test_duplicates_that_remain_in_two_parts_are_reported():
    hashes = {name: perceptual_hash(photo(k % 2)[None, None]) for k, name in enumerate("abc")}
    part_of = {"a": "fold0", "b": "fold0", "c": "test"}
    check = check_duplicates(duplicates_in_several_parts(hashes, part_of), part_of, are_kept=False)
    assert check.detail.endswith(": a (fold0) = c (test)")
