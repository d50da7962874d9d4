"""Nodules' cubes: synthetic series with known results, and bad input."""

from quorum.core.command_line import call_with_flags

import numpy as np
import pytest
from cut_out_factory import (
    COLUMN,
    COLUMN0,
    ORIGIN,
    ROW,
    ROW0,
    SLICE0,
    UID,
    Z_MM,
    block,
    field_hu,
    make_inputs,
    volume_hu,
)
from needs import require_dev_full

from quorum.config.samples import SamplesConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.listing import write_listing
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from scripts.samples.make_samples import make_samples


def make_cubes(inputs):
    """Run the step and return its cubes."""
    make_samples(**inputs)
    return open_shards([inputs["out_shard"]])


@pytest.mark.parametrize("direction", [(1, 1), (-1, -1), (1, -1)])
def test_every_covered_voxel_is_where_its_lps_position_says(tmp_path, direction):
    cubes = make_cubes(make_inputs(tmp_path, direction=direction))
    assert len(cubes) == 1
    assert np.array_equal(cubes.direction[0], np.eye(3).ravel())
    z, y, x = np.indices(cubes.shape_vox)
    origin = cubes.origin_lps_mm[0]
    expected_hu = field_hu(origin[0] + x, origin[1] + y, origin[2] + z)
    covered = cubes.coverage(0) > 0
    image = cubes.image(0)[0]
    # Interpolation reproduces the linear field, except at the edge, where its kernel is cut off.
    box = cubes.coverage_box[0]  # z0 y0 x0 z1 y1 x1
    inner = box_mask([*(box[:3] + 1), *(box[3:] - 1)], covered.shape)
    assert (covered == box_mask(box, covered.shape)).all()
    assert np.abs(image - expected_hu)[inner].max() <= 1
    assert_center_is_the_nodules(cubes.columns["center_lps_mm"][0], direction)


def assert_center_is_the_nodules(center, direction):
    """Check that a centre in LPS [mm] is at the pixel and slice where the readers drew."""
    sign_x, sign_y = direction
    # Back to pixels of 0.5 mm. Half of the readers drew around COLUMN and half around COLUMN + 1,
    # so the centre may be anywhere between the two.
    column = (center[0] - ORIGIN[0]) / (0.5 * sign_x)
    row = (center[1] - ORIGIN[1]) / (0.5 * sign_y)
    assert (row, center[2]) == pytest.approx((ROW, Z_MM))
    assert column == pytest.approx(COLUMN + 0.5, abs=0.51)


def box_mask(box, shape):
    """Return the mask of a box z0 y0 x0 z1 y1 x1."""
    mask = np.zeros(shape, bool)
    mask[*map(slice, box[:3], box[3:])] = True
    return mask


@pytest.mark.parametrize("direction", [(1, 1), (-1, -1)])
def test_masks_lie_on_the_image_that_they_segment(tmp_path, direction):
    annotations = {str(k): (UID, block()) for k in range(1, 5)}
    hu, _ = volume_hu(direction)
    # The voxels that `block()` encloses, in the cut-out's indices. They are made bright.
    inside = np.zeros(hu.shape, bool)
    y = ROW - ROW0
    x = COLUMN - COLUMN0
    z = 20 - SLICE0  # the middle of the block's slices, 17 to 23
    # The contour runs 8 rows and 6 columns from this centre, just outside the mask.
    inside[z - 3 : z + 4, y - 7 : y + 8, x - 5 : x + 6] = True
    cubes = make_cubes(
        make_inputs(
            tmp_path,
            direction=direction,
            hu=np.where(inside, 50, -800),
            annotations=annotations,
        )
    )
    readers = cubes.readers(0)[0]
    image = cubes.image(0)[0]
    assert set(np.unique(readers)) == {0, 0b1111}
    assert (image[readers > 0] > -500).all()
    # 7 slices of 2 mm, 15 rows and 11 columns of 0.5 mm.
    assert cubes.columns["consensus_native_mm3"][0] == pytest.approx(7 * 2 * 7.5 * 5.5)
    assert (readers > 0).sum() == pytest.approx(7 * 2 * 7.5 * 5.5, abs=0.5)
    assert not cubes.columns["is_truncated"][0]


def test_a_nodule_larger_than_the_cube_is_kept_and_marked(tmp_path):
    annotations = {str(k): (UID, block()) for k in range(1, 4)}
    inputs = make_inputs(tmp_path, annotations=annotations)
    cubes = make_cubes(inputs | {"config": SamplesConfig(shape_vox=(10, 16, 16))})
    assert cubes.columns["is_truncated"].tolist() == [True]
    assert cubes.shape_vox == (10, 16, 16)
    assert (cubes.readers(0)[0] > 0).sum() < cubes.columns["consensus_native_mm3"][0]
    assert cubes.num_readers.tolist() == [3]


def test_ratings_and_ids_travel_with_the_cube(tmp_path):
    cubes = make_cubes(make_inputs(tmp_path))
    assert cubes.columns["annotation_ids"][0] == "1 2 3 4"
    # Ratings are (sample, rating, reader): malignancy comes last, and 4 of 8 readers exist.
    # All four drew the nodule (status 1), and gave it the default rating.
    assert cubes.columns["ratings"][0, -1].tolist()[:4] == [3.0] * 4
    assert np.isnan(cubes.columns["ratings"][0, -1, 4:]).all()
    assert cubes.columns["reader_status"][0].tolist() == [1, 1, 1, 1, 0, 0, 0, 0]
    assert cubes.data_kind == "cut_out"


@pytest.mark.parametrize(
    ("issues", "changes", "reason"),
    [
        ({"decision": "excluded", "reason": "slices missing"}, {}, "series excluded"),
        ({"uncovered_nodules": ["n1"]}, {}, "contours without image"),
        ({}, {"series_uid": "1.2.99"}, "no images"),
        ({}, {"row0": 300}, "outside the images"),
        ({}, {"position_lps_mm": [-70.0, -50.0, -84.6]}, "contour between slices"),
    ],
)
def test_no_nodule_vanishes_without_a_reason(tmp_path, issues, changes, reason):
    """`changes` give the cut-out another UID, or move it off the contours of its one nodule, n1.

    `issues` changes what the check of the images has decided.
    """
    inputs = make_inputs(tmp_path, issues=issues, **changes)
    assert len(make_cubes(inputs)) == 0
    dropped = read_table(inputs["out_dropped"], "dropped_samples")
    assert dropped[["sample_id", "reason"]].to_numpy().tolist() == [["n1", reason]]


def test_a_contour_without_a_voxel_is_dropped_with_its_reason(tmp_path):
    # Two points enclose nothing.
    contours = [(Z_MM, np.array([ROW, ROW + 1]), np.array([COLUMN, COLUMN]))]
    inputs = make_inputs(tmp_path, annotations={"1": (UID, contours)})
    assert len(make_cubes(inputs)) == 0
    dropped = read_table(inputs["out_dropped"], "dropped_samples")
    assert dropped["reason"].tolist() == ["no voxel inside"]


def test_an_empty_assignment_gives_an_empty_shard(tmp_path):
    inputs = make_inputs(tmp_path)
    write_listing([], inputs["assignment"])
    cubes = make_cubes(inputs)
    assert len(cubes) == 0
    assert len(read_table(inputs["out_dropped"], "dropped_samples")) == 0


def no_output(inputs):
    """Return whether neither the shard nor the table of dropped samples was written."""
    return not inputs["out_shard"].exists() and not inputs["out_dropped"].exists()


def test_a_truncated_volume_stops_with_nothing_written(tmp_path):
    inputs = make_inputs(tmp_path)
    path = tmp_path / "v.nii.gz"
    path.write_bytes(path.read_bytes()[:200])
    with pytest.raises(InputError, match=r"v\.nii\.gz"):
        make_cubes(inputs)
    assert no_output(inputs)


@pytest.mark.parametrize("table", ["assignment", "slices"])
def test_an_unreadable_input_table_is_named_in_the_error(tmp_path, table):
    inputs = make_inputs(tmp_path)
    inputs[table].write_bytes(b"nothing")
    with pytest.raises(InputError, match=inputs[table].name):
        make_cubes(inputs)
    assert no_output(inputs)


def test_a_full_disk_leaves_nothing_behind(tmp_path, monkeypatch):
    inputs = make_inputs(tmp_path)
    require_dev_full()
    monkeypatch.setattr(
        "scripts.samples.make_samples.ShardWriter",
        lambda _, *args, **more: ShardWriter("/dev/full", *args, **more),
    )
    with pytest.raises(InputError, match="disk filled up"):
        make_cubes(inputs)
    assert no_output(inputs)


def test_help_lists_the_flag_of_the_output_shard(capsys):
    with pytest.raises(SystemExit) as stop:
        call_with_flags(make_samples, ["--help"])
    assert stop.value.code == 0
    assert "--out-shard" in capsys.readouterr().out
