"""Scribbles, and masks on every few slices: recognised, kept by resampling, and measured."""

import numpy as np
import pytest
from labelled_folders import ORGAN, SLICE, follow_advice, photo, save, save_pairs
from sample_steps import list_data_set, make_data_set, make_single_shard, split

import quorum
from quorum.cases.settings import FolderSettings, OpenQuestionError
from quorum.core.errors import InputError
from quorum.data.datasets.folder import FolderSource
from quorum.folders.description import describe_folder
from quorum.images.mask import Mask
from quorum.images.skipped_slices import skipped_slices
from quorum.images.sparse_masks import (
    are_strokes,
    is_sparse,
    with_touched_components,
)
from quorum.learning.planning.fingerprint import extract_fingerprint

SHAPE = (24, 40, 40)
UNLABELLED = 9
Z, Y, X = np.indices(SHAPE)
RADIUS = np.sqrt((Z - 12) ** 2 + (Y - 20) ** 2 + (X - 20) ** 2)
BALL = RADIUS < 9


def scribbles() -> np.ndarray:
    """Return a line through the ball in every third slice, and a ring of background around it."""
    labels = np.full(SHAPE, UNLABELLED, np.uint8)
    labels[(Z % 3 == 0) & (Y == 21) & (RADIUS < 8)] = 1
    labels[(Z % 3 == 0) & (np.abs(RADIUS - 11) < 0.5)] = 0
    return labels


def every_fourth_slice(others: int) -> np.ndarray:
    return np.where(Z % 4 == 1, BALL, others).astype(np.uint8)


def noisy_ball(seed: int) -> np.ndarray:
    return np.random.default_rng(seed).normal(100 * BALL, 10).astype(np.int16)


def make(folder, masks, **settings):
    save_pairs(folder / "data", masks, noisy_ball)
    return make_single_shard(folder / "out", kind="folder", root=folder / "data", **settings)


@pytest.mark.parametrize(
    ("labels", "expected"),
    [
        (scribbles(), True),
        (every_fourth_slice(UNLABELLED), True),
        (np.where(scribbles() == 0, 0, UNLABELLED), True),
        (np.where(RADIUS < 12, BALL, UNLABELLED), False),
        (np.where(RADIUS < 12, 0, UNLABELLED), False),
        (np.where(np.abs(RADIUS - 9) < 0.6, UNLABELLED, BALL), False),
    ],
    ids=["scribbles", "slices", "empty scribbles", "field of view", "empty field of view", "rim"],
)
def test_masks_are_sparse_if_they_leave_the_outline_open(labels, expected):
    assert is_sparse(labels == 1, labels == UNLABELLED) == expected


@pytest.mark.parametrize("labels", [scribbles(), every_fourth_slice(UNLABELLED)])
def test_coarser_voxels_keep_what_was_labelled_and_invent_nothing(tmp_path, labels):
    samples = make(tmp_path, [labels], ignore=UNLABELLED, spacing_mm=(2, 2, 2))
    assert samples.is_sparse.tolist() == [True]
    stored = np.where(samples.coverage(0), samples.readers(0)[0], UNLABELLED)
    # The eight old voxels of each new one are along the axes 1, 3 and 5.
    blocks = labels.reshape(12, 2, 20, 2, 20, 2)
    is_unlabelled = (blocks == UNLABELLED).all(axis=(1, 3, 5))
    is_kept = (blocks == stored[:, None, :, None, :, None]).any(axis=(1, 3, 5))
    # Outside the ball, there are dots of background.
    near = BALL.reshape(blocks.shape).any(axis=(1, 3, 5))
    assert np.array_equal((stored == UNLABELLED)[near], is_unlabelled[near])
    assert is_kept[near].all()
    assert is_kept[~is_unlabelled].all()


def test_dots_of_background_are_few_and_far_from_the_structure(tmp_path):
    labels = scribbles()
    samples = make(tmp_path, [labels], ignore=UNLABELLED)
    is_labelled = labels != UNLABELLED
    is_dot = (samples.coverage(0) > 0) & ~is_labelled
    assert 0.4 < is_dot.sum() / is_labelled.sum() <= 0.5
    assert RADIUS[is_dot].min() > 9
    assert not is_dot[~is_labelled.any(axis=(1, 2))].any(), "a slice without strokes stays unknown"
    assert not samples.readers(0)[0][is_dot].any()


@pytest.mark.parametrize("labels", [scribbles(), every_fourth_slice(UNLABELLED)])
def test_the_fingerprint_sees_the_structure_and_not_the_strokes(tmp_path, labels):
    save_pairs(tmp_path / "data", [labels, BALL.astype(np.uint8)], noisy_ball)
    # With check_samples, which takes the fingerprint of both together.
    samples, _ = make_data_set(
        tmp_path / "out", kind="folder", root=tmp_path / "data", ignore=UNLABELLED
    )
    sparse, full = (extract_fingerprint(samples, [index], (0, 1)) for index in range(2))
    assert sparse.has_sparse_masks
    assert not full.has_sparse_masks
    assert sparse.structures[0].share_in_one_piece == 1
    ratios = np.divide(sparse.structures[0].thickness_mm, full.structures[0].thickness_mm)
    assert ratios.min() > 0.5


def test_empty_slices_between_labelled_ones_stop_the_run_until_they_are_explained(tmp_path):
    masks = [every_fourth_slice(0), BALL.astype(np.uint8)]
    with pytest.raises(InputError, match="empty_slices: not_drawn"):
        make(tmp_path, masks)

    samples = make(tmp_path, masks, empty_slices="not_drawn")
    assert samples.is_sparse.tolist() == [True, False]
    # The slices 5 to 17 show the ball. It can't reach the slices 1 and 21, or they would too.
    known_slices = np.flatnonzero(samples.coverage(0).any(axis=(1, 2)))
    assert known_slices.tolist() == [0, 1, 5, 9, 13, 17, 21, 22, 23]
    assert samples.coverage(1).all()


def test_scribbles_without_a_declared_label_are_offered_the_line_that_ignores_it(tmp_path):
    save_pairs(tmp_path, [scribbles()] * 2, noisy_ball)
    follow_advice(tmp_path, "9 in all their corners")
    assert describe_folder(tmp_path).sparse_cases == {"c0", "c1"}


@pytest.mark.parametrize(
    "labels",
    [np.where(X < 2, UNLABELLED, every_fourth_slice(0)), BALL & (Z % 6 < 2)],
    ids=["beside an ignored margin", "in pairs"],
)
def test_other_ways_of_skipping_slices_stop_the_run_too(tmp_path, labels):
    save_pairs(tmp_path, [labels.astype(np.uint8)], noisy_ball)
    with pytest.raises(InputError, match="empty_slices: not_drawn"):
        describe_folder(tmp_path, FolderSettings(ignore=UNLABELLED))


def test_an_undeclared_label_on_whole_slices_is_offered_the_line_that_ignores_it(tmp_path):
    # The first slice is labelled, so the corners differ.
    labels = np.where(Z % 4 == 0, BALL, UNLABELLED).astype(np.uint8)
    save_pairs(tmp_path, [labels, BALL.astype(np.uint8)], noisy_ball)
    follow_advice(tmp_path, "9 fills whole slices")
    assert describe_folder(tmp_path).sparse_cases == {"c0"}


def test_strokes_on_an_unpainted_zero_are_asked_about(tmp_path):
    strokes = [(X == Y) & (RADIUS < 8), np.abs(RADIUS - 11) < 0.5]
    painted = np.select(strokes, [1, 2]).astype(np.uint8)
    save_pairs(tmp_path, [painted] * 2, noisy_ball)
    with pytest.raises(OpenQuestionError, match="scribbles") as question:
        describe_folder(tmp_path)
    assert question.value.answers == ("ignore: 0\nbackground: 2", "background: 0")
    assert not describe_folder(tmp_path, FolderSettings(background=0)).sparse_cases
    description = describe_folder(tmp_path, FolderSettings(ignore=0, background=2))
    assert description.sparse_cases == {"c0", "c1"}
    assert not description.warnings


@pytest.mark.parametrize(
    "masks",
    [[BALL, np.abs(RADIUS - 11) < 0.5], [(Z == 5) & (X == 9), (Z == 5) & (Y == 9) & (X != 9)]],
    ids=["an organ in a shell", "vessels that cross"],
)
def test_thin_structures_are_no_strokes(masks):
    assert not are_strokes([Mask.of(mask) for mask in masks])


@pytest.mark.parametrize("others", [[], [BALL], [BALL & False]], ids=["alone", "full", "empty"])
def test_one_slice_of_most_volumes_is_a_sparse_mask(tmp_path, others):
    masks = [BALL & (Z == 12)] * 2 + others
    save_pairs(tmp_path, [mask.astype(np.uint8) for mask in masks], noisy_ball)
    assert describe_folder(tmp_path).sparse_cases == {"c0", "c1"}


def test_key_slices_beside_a_complete_structure_are_asked_about(tmp_path):
    save_pairs(tmp_path, [np.where(X < 5, 2, BALL & (Z == 12)).astype(np.uint8)] * 2, noisy_ball)
    follow_advice(tmp_path, "one slice per volume")
    assert describe_folder(tmp_path).sparse_cases == {"c0", "c1"}


@pytest.mark.parametrize(
    "mask",
    [BALL & (Z % 4 == 1), BALL & (X % 3 == 0), BALL & (Y == 20), BALL & ((Z % 4 == 1) | (Y == 20))],
    ids=["axial", "sagittal", "key slice", "two planes"],
)
def test_skipped_slices_of_a_single_case_are_no_background(tmp_path, mask):
    samples = make(tmp_path, [BALL.astype(np.uint8)] * 5 + [mask.astype(np.uint8)])
    assert samples.is_sparse.tolist() == [False] * 5 + [True]
    assert not samples.coverage(5)[BALL & ~mask].any()
    assert samples.coverage(0).all()


def test_a_forgotten_slice_is_ignored_and_its_case_is_still_scored(tmp_path):
    samples = make(tmp_path, [(BALL & (Z != 14)).astype(np.uint8)])
    assert not samples.is_sparse[0]
    assert not samples.coverage(0)[BALL & (Z == 14)].any()
    assert samples.coverage(0)[Z != 14].all()


def test_compare_leaves_out_the_one_case_in_which_a_reader_skipped_slices(tmp_path):
    for case in range(5):
        save(tmp_path / f"ann/c{case}.nii.gz", BALL)
        save(tmp_path / f"bob/c{case}.nii.gz", BALL if case else every_fourth_slice(0))
    comparison = quorum.compare(tmp_path)
    assert comparison.pairs["dice"].tolist() == [1] * 4
    assert comparison.skipped["reason"].tolist() == ["sparse masks"]


def test_an_object_that_skips_slices_excludes_its_case(tmp_path):
    save_pairs(tmp_path, [BALL.astype(np.uint8), every_fourth_slice(0)], noisy_ball)
    (excluded,) = describe_folder(tmp_path, FolderSettings(instances=True)).excluded
    assert (excluded.name, excluded.dropped.reason) == ("c1", "skipped slices")


def test_one_sparse_structure_is_enough_even_on_a_single_slice(tmp_path):
    mixed = np.where(X < 5, 2, every_fourth_slice(0)).astype(np.uint8)
    single = np.where(X < 5, 2, BALL & (Z == 12)).astype(np.uint8)
    save_pairs(tmp_path, [mixed, single], noisy_ball)
    description = describe_folder(tmp_path, FolderSettings(empty_slices="not_drawn"))
    assert description.sparse_cases == {"c0", "c1"}


def test_only_fully_labelled_patients_are_held_out(tmp_path):
    root = tmp_path / "data"
    save_pairs(root, [scribbles()] * 2 + [BALL.astype(np.uint8)] * 3, noisy_ball)
    list_data_set(tmp_path / "out", kind="folder", root=root, ignore=UNLABELLED, joins_copies=False)
    parts = split(tmp_path / "out", num_folds=3)
    assert parts[["c0", "c1"]].tolist() == ["train", "train"]
    assert sorted(parts[["c2", "c3", "c4"]]) == ["fold0", "fold1", "fold2"]
    with pytest.raises(InputError, match="no fully labelled case"):
        split(tmp_path / "out", num_folds=4)


@pytest.mark.parametrize(("labels", "run_folds"), [(scribbles(), []), (BALL, None)])
def test_sparse_masks_do_not_count_towards_a_scored_first_run(
    tmp_path, monkeypatch, labels, run_folds
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("quorum.data.datasets.folder.study._MIN_PATIENTS_TO_HOLD_OUT", 2)
    save_pairs(tmp_path / "data", [labels.astype(np.uint8)] * 2, noisy_ball)
    source = FolderSource(kind="folder", root=str(tmp_path / "data"), ignore=UNLABELLED)
    assert source.study_defaults().get("run_folds") == run_folds


def test_a_class_without_a_mask_does_not_count_towards_a_scored_first_run(tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.data.datasets.folder.study._MIN_PATIENTS_TO_HOLD_OUT", 3)
    for number in range(6):
        folder = tmp_path / ("benign", "malignant")[number % 2]
        save(folder / f"c{number}.png", photo(number))
        if number < 2:
            save(folder / f"c{number}_mask.png", np.uint8(255) * ORGAN[SLICE])
    assert FolderSource(kind="folder", root=str(tmp_path)).study_defaults()["run_folds"] == []


def test_skipped_slices_are_found_along_any_axis():
    skipped = skipped_slices(Mask.of(BALL & (X % 2 == 0)))
    assert np.flatnonzero(skipped.to_array()[0, 0]).tolist() == list(range(11, 30, 2))


def small_ball(z, y=20, x=20, radius=4.5):
    return (Z - z) ** 2 + (Y - y) ** 2 + (X - x) ** 2 < radius**2


def test_one_lesion_may_skip_slices_beside_a_complete_one():
    lesion, complete = small_ball(12, 8, 8, radius=6), small_ball(12, 28, 28, radius=10)
    skipped = skipped_slices(Mask.of((lesion & (Z % 3 == 0)) | complete)).to_array()
    assert skipped[lesion & (Z % 3 > 0)].all()
    assert not skipped[complete].any()


@pytest.mark.parametrize(
    "mask",
    [
        BALL & (np.abs(Z - 12) > 1),
        ((Z == 3) & (X < 9)) | ((Z == 8) & (X > 30)),
        small_ball(6) | small_ball(16),
        small_ball(3, radius=2.5) | small_ball(9, radius=2.5) | small_ball(15, radius=2.5),
        np.isin(Z, [3, 20]) & (np.hypot(Y - 20, X - 20) < 4),
        np.isin(Z, [3, 4, 5, 8, 9, 10]) & (np.hypot(Y - 20, X - 20) < 4),
    ],
    ids=["thick parts", "flat lesions", "close balls", "three balls", "far discs", "blocks"],
)
def test_separate_structures_are_no_skipped_slices(mask):
    assert skipped_slices(Mask.of(mask)) is None


def test_a_scribble_confirms_the_predicted_components_that_it_touches():
    false_positive = (Z < 2) & (X < 5)
    confirmed = with_touched_components(Mask.of(scribbles() == 1), Mask.of(BALL | false_positive))
    assert np.array_equal(confirmed.to_array(), BALL)
