"""check_samples: valid samples pass, and each kind of damage fails its own check."""

import h5py
import numpy as np
import pandas as pd
import pytest
from image_tables import fill_rows
from sample_steps import CHECKED_TABLES, write_source_description
from shard_factory import make_shard

from quorum.core.tables import read_table, write_table
from quorum.data.samples.checks import bias_checks, check_classes, check_counts
from quorum.data.samples.description import read_description, write_description
from quorum.data.samples.listing import write_listing
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.shards import open_shards
from quorum.data.samples.source import DATASETS
from scripts.samples.check_samples import check_samples

ENOUGH_TO_ALIGN = (7, 6)
# Room for the largest nodule and, along x, for its masks beside it.
SHAPE = (26, 30, 72)


def make_inputs(folder, shards=(4, 1), *, dropped=()):
    """Write shards of synthetic nodules, and their tables; return the step's arguments.

    `shards` has each shard's number of nodules. `dropped` are ids that are listed, but in no shard.
    """
    paths = [
        make_shard(folder / f"shard{number:02d}.h5", count, shape=SHAPE, first=sum(shards[:number]))
        for number, count in enumerate(shards)
    ]
    cubes = open_shards(paths)
    made = [ListedSample(*ids) for ids in zip(cubes.sample_id, cubes.patient_id, strict=True)]
    listed = made + [ListedSample(sample_id, "TEST-0000") for sample_id in dropped]
    write_listing(listed, folder / "listed.parquet")

    split_rows = [
        {"patient_id": patient, "part": f"fold{number % 3}", "num_samples": 2}
        for number, patient in enumerate(sorted({sample.patient_id for sample in listed}))
    ]
    sample_rows = [
        {
            "sample_id": sample.sample_id,
            "patient_id": sample.patient_id,
            "size_vox": list(SHAPE),
            "window": [-900.0, 100.0],
        }
        for sample in made
    ]
    dropped_rows = [{"sample_id": sample_id, "reason": "no images"} for sample_id in dropped]

    def write(name, table, rows):
        path = folder / f"input_{name}.csv"
        write_table(fill_rows(table, rows), path, table)
        return path

    return {
        "listed": folder / "listed.parquet",
        "left_out": write("left_out", "dropped_samples", []),
        "description": write_source_description(folder / "description.json", {"kind": "local"}),
        "splits": write("splits", "splits", split_rows),
        "shards": paths,
        "samples": [write("samples", "samples", sample_rows)],
        "structure_agreement": [write("structure_agreement", "structure_agreement", [])],
        "dropped": [write("dropped", "dropped_samples", dropped_rows)],
        **{f"out_{name}": folder / f"{name}.csv" for name in CHECKED_TABLES},
    }


def run_check_samples(files) -> pd.DataFrame:
    """Run the step, and return the table of checks."""
    check_samples(**files)
    return read_table(files["out_checks"], "checks")


def failed(checks) -> set[str]:
    """Return the names of the failed checks, each up to its first comma."""
    names = checks.loc[~checks["is_passed"].astype(bool), "check"]
    return {name.split(",")[0] for name in names}


def test_valid_samples_pass_all_checks(tmp_path):
    assert failed(run_check_samples(make_inputs(tmp_path, ENOUGH_TO_ALIGN))) == set()


def test_volumes_are_listed_for_each_reader_and_the_consensus(tmp_path):
    files = make_inputs(tmp_path, shards=(2, 1))
    run_check_samples(files)
    volumes = read_table(files["out_volumes"], "volumes")
    assert len(volumes) == (2 + 1) * 5  # nodules, each with four readers and their consensus
    assert set(volumes["subject"]) == {"consensus", "reader1", "reader2", "reader3", "reader4"}
    assert (volumes["volume_grid_mm3"] == volumes["volume_native_mm3"]).all()


def test_an_empty_shard_passes_but_not_a_run_without_samples(tmp_path):
    assert failed(run_check_samples(make_inputs(tmp_path, shards=(3, 0)))) == set()
    (tmp_path / "none").mkdir()
    assert failed(run_check_samples(make_inputs(tmp_path / "none", shards=(0, 0)))) == {
        "usable samples"
    }


def test_dropped_samples_are_counted_with_their_reason(tmp_path):
    checks = run_check_samples(make_inputs(tmp_path, dropped=["x-1", "x-2"])).set_index("check")
    assert checks["is_passed"].all()
    assert checks.loc["usable samples", "detail"] == "2 no images"


def test_a_listed_nodule_that_is_neither_in_a_shard_nor_dropped_fails(tmp_path):
    files = make_inputs(tmp_path, dropped=["x-1"])
    empty = fill_rows("dropped_samples", [])
    write_table(empty, files["dropped"][0], "dropped_samples")
    checks = run_check_samples(files)
    assert failed(checks) == {"no missing samples"}
    row = checks[checks["check"] == "no missing samples"].iloc[0]
    assert "x-1" in row["detail"]


def test_a_patient_in_two_parts_fails(tmp_path):
    files = make_inputs(tmp_path)
    splits = read_table(files["splits"], "splits")
    twice = pd.concat([splits, splits.iloc[:1].assign(part="test")])
    write_table(twice, files["splits"], "splits")
    assert failed(run_check_samples(files)) == {"patients in one part"}


def test_a_patient_in_no_part_fails(tmp_path):
    files = make_inputs(tmp_path)
    splits = read_table(files["splits"], "splits")
    write_table(splits.iloc[1:], files["splits"], "splits")
    assert failed(run_check_samples(files)) == {"patients in the split"}


def empty_readers(shard):
    """Erase all masks of one sample of an open shard."""
    shard["label_map"][2] = 0


def unknown_reader_bit(shard):
    """Give one sample a mask by a seventh reader, whom it doesn't have."""
    shard["label_table"][0, 1] |= np.uint8(1 << 6)


def missing_rescale(shard):
    """Lower one image by 1000 HU, as a wrong rescale intercept would."""
    shard["image"][1] = shard["image"][1] - 1000


def blank_image(shard):
    """Fill one image with the density of lung."""
    shard["image"][3] = -800


def lost_coverage(shard):
    """Mark half of every sample as not scanned."""
    shard["coverage"][:, :, : SHAPE[1] // 2] = 0


def moved_center(shard):
    """Move one sample's stated centre by 0.5 mm along each axis."""
    shard["center_lps_mm"][0] = shard["center_lps_mm"][0] + 0.5


def shrunken_masks(shard):
    """Overstate the native volumes, so that the masks seem to have shrunk on the grid."""
    shard["volume_native_mm3"][...] = shard["volume_native_mm3"][...] * 1.3


def exchanged_masks(shard):
    """Roll all masks along x, off their nodules."""
    shard["label_map"][...] = np.roll(shard["label_map"][...], 25, axis=3)


@pytest.mark.parametrize(
    ("damage", "checks"),
    [
        (empty_readers, {"readers kept", "consensus kept"}),
        (unknown_reader_bit, {"readers counted"}),
        (missing_rescale, {"range of HU"}),
        (blank_image, {"image not blank"}),
        (lost_coverage, {"masks covered"}),
        (moved_center, {"centred"}),
        (shrunken_masks, {"volume"}),
        (exchanged_masks, {"alignment"}),
    ],
)
def test_each_damage_fails_its_own_check(tmp_path, damage, checks):
    files = make_inputs(tmp_path, ENOUGH_TO_ALIGN if "alignment" in checks else (4, 1))
    with h5py.File(files["shards"][0], "a") as shard:
        damage(shard)
    failed_checks = failed(run_check_samples(files))
    assert checks <= failed_checks
    # A damage may also shift the masks' volume or alignment, but must fail nothing else.
    assert failed_checks - checks <= {"volume", "alignment"}


@pytest.mark.parametrize("allows_losses", [False, True])
def test_a_folder_may_allow_losses_by_resampling_but_no_other_damage(tmp_path, allows_losses):
    files = make_inputs(tmp_path)
    source = {"kind": "folder", "root": str(tmp_path), "cubes": {}, "allows_losses": allows_losses}
    described = read_description(files["description"]).replace(source=DATASETS.parse(source))
    write_description(described, files["description"])
    with h5py.File(files["shards"][0], "a") as shard:
        for damage in (empty_readers, shrunken_masks, moved_center):
            damage(shard)
    checks = run_check_samples(files)
    losses = set() if allows_losses else {"readers kept", "consensus kept", "volume"}
    assert failed(checks) == {"centred", *losses}
    detail = checks.loc[checks["check"] == "readers kept", "detail"].iloc[0]
    assert ("warning: " if allows_losses else "source.allows_losses") in detail


def test_a_volume_bias_over_1_percent_fails_the_signed_check_of_large_nodules():
    signed, absolute = bias_checks(scope="x", size="large", errors=np.full(100, 0.011))
    assert not signed.is_passed
    assert absolute.is_passed


def test_the_limit_on_volume_bias_is_wider_for_few_nodules():
    signed, absolute = bias_checks(scope="x", size="large", errors=np.full(9, 0.011))
    assert signed.is_passed
    assert absolute.is_passed
    # The usual 1 %, plus three standard errors for a standard deviation of 0.05.
    assert signed.limit == pytest.approx(0.01 + 3 * 0.05 / np.sqrt(9))


def test_a_volume_loss_over_2_percent_fails_the_signed_check_of_small_nodules():
    signed, *_ = bias_checks(scope="x", size="small", errors=np.full(200, -0.021))
    assert not signed.is_passed


def test_a_nodule_that_is_both_in_a_shard_and_dropped_fails():
    nodules = pd.DataFrame({"sample_id": ["a", "b"]})
    dropped = pd.DataFrame({"sample_id": ["b"], "reason": ["no images"]})
    checks = check_counts(nodules, ["a", "b"], dropped)
    assert [check.check for check in checks if not check.is_passed] == ["no repeated samples"]


def test_a_class_in_only_one_fold_is_named_and_fails_only_if_one_usable_class_is_left():
    samples = pd.DataFrame({"patient_id": list("abcde"), "class": ["x", "x", "y", "y", "rare"]})
    splits = pd.DataFrame({"patient_id": list("abcde"), "part": ["f0", "f1", "f0", "f1", "f0"]})
    (check,) = check_classes(splits, samples)
    assert check.is_passed
    assert "rare" in check.detail
    # Without y, only x occurs in both folds.
    (check,) = check_classes(splits, samples.query("`class` != 'y'"))
    assert not check.is_passed
