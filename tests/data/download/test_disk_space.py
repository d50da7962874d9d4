"""Disk space for a download: known results, and runs that won't fit."""

import itertools
import random

import pandas as pd
import pytest
from annotation_factory import real_tables
from hypothesis import given
from hypothesis import strategies as st
from image_tables import fill_rows

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.download.disk_space import (
    CUBE_MB,
    DiskEstimate,
    estimate_disk,
    folder_size,
    refuse_overflow,
)
from quorum.data.download.shard_download import ShardPaths, check_disk
from quorum.data.samples.expected_size import stored_mb
from quorum.jobs.call import SnakemakeCall
from quorum.learning.planning.costs import expected_voxels
from scripts.filter.plan_shards import shard_of

GB = 1_000_000_000


def shard_table(sizes_gb: list[float], num_nodules: int = 0) -> pd.DataFrame:
    """Return a table `shard_sizes`, given the size of each shard's DICOM files."""
    rows = [
        {
            "shard": f"shard{number:02d}",
            "num_series": 1,
            "samples_mb": num_nodules * CUBE_MB,
            "num_bytes": int(size * GB),
        }
        for number, size in enumerate(sizes_gb)
    ]
    return fill_rows("shard_sizes", rows)


def estimate_for(sizes_gb, concurrent=2, present_gb=0.0) -> DiskEstimate:
    return estimate_disk(shard_table(sizes_gb), concurrent=concurrent, present_gb=present_gb)


def test_the_peak_is_the_sum_of_the_two_largest_shards_if_two_are_fetched_at_once():
    estimate = estimate_for([1.0, 5.0, 2.0, 4.0], concurrent=2)
    assert estimate.peak_gb == pytest.approx(5.0 + 4.0)
    assert estimate.fetched_gb == pytest.approx(12.0)
    assert estimate.largest_shard_gb == pytest.approx(5.0)


def test_the_peak_is_the_sum_if_all_shards_are_fetched_at_once():
    assert estimate_for([1.0, 5.0, 2.0], concurrent=99).peak_gb == pytest.approx(8.0)


def test_all_cubes_count_towards_the_peak_but_finished_shards_need_no_more_space():
    """One shard's images take 1 GB, and each of the three shards' 100 cubes 0.1 GB."""
    shards = shard_table([1.0, 1.0, 1.0], num_nodules=100)
    estimate = estimate_disk(shards, concurrent=1)
    assert (estimate.peak_gb, estimate.needed_gb) == pytest.approx((1.3, 1.3))
    estimate = estimate_disk(shards, concurrent=1, done=["shard00", "shard02"])
    assert (estimate.peak_gb, estimate.needed_gb) == pytest.approx((1.3, 1.1))


def sample_mb_of(study: str) -> float:
    config = SnakemakeCall.build([], study=study).load_study().config
    num_voxels = expected_voxels(config.source, config.make_samples, config.train_model.budget)
    return stored_mb(config.source, num_voxels)


def test_a_nodules_cube_is_booked_at_one_megabyte():
    assert sample_mb_of("lidc") == CUBE_MB == 1


@pytest.mark.parametrize(("study", "measured_mb"), [("pretrained_lungs", 2.8), ("lidc_scans", 21)])
def test_whole_lungs_are_booked_a_little_above_what_real_ones_take(study, measured_mb):
    """The studies have voxels of 2 mm and of 1 mm."""
    assert measured_mb < sample_mb_of(study) < 1.5 * measured_mb


def test_images_already_on_the_disk_reduce_the_needed_space():
    """Two shards at once take at most 5 + 4 GB, of which 3 GB are on the disk already."""
    assert estimate_for([1.0, 5.0, 2.0, 4.0], present_gb=3.0).needed_gb == pytest.approx(6.0)
    assert estimate_for([1.0], present_gb=3.0).needed_gb == 0.0


@given(st.lists(st.floats(0.0, 50.0), min_size=1, max_size=20), st.integers(1, 25))
def test_the_peak_rises_with_concurrent_shards_up_to_the_size_of_all(sizes_gb, concurrent):
    fewer = estimate_for(sizes_gb, concurrent=concurrent).peak_gb
    more = estimate_for(sizes_gb, concurrent=concurrent + 1).peak_gb
    assert fewer <= more + 1e-6
    assert more <= sum(sizes_gb) + 1e-6


@pytest.mark.parametrize(
    ("budget_gb", "free_gb", "message"),
    [(8.0, 100.0, "source.disk_budget_gb, is 8.0 GB"), (None, 8.5, "8.5 GB are free")],
)
def test_a_run_that_cannot_fit_says_so(budget_gb, free_gb, message):
    estimate = estimate_for([1.0, 5.0, 4.0], concurrent=2)
    with pytest.raises(InputError, match=r"9\.0 GB of disk space at a time") as error:
        refuse_overflow(estimate, budget_gb=budget_gb, free_gb=free_gb)
    assert message in str(error.value)


def test_a_run_passes_if_it_fits_exactly():
    estimate = estimate_for([1.0, 5.0, 4.0])
    refuse_overflow(estimate, budget_gb=estimate.peak_gb, free_gb=estimate.needed_gb)
    with pytest.raises(InputError, match="disk_budget_gb"):
        refuse_overflow(estimate, budget_gb=estimate.peak_gb - 0.01, free_gb=estimate.needed_gb)


def test_a_folders_size_includes_unfinished_downloads(tmp_path):
    for name in ("shard00/a.dcm", ".partial/b.dcm"):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_bytes(bytes(1000))
    assert folder_size(tmp_path) == 2000


def test_a_download_beyond_the_budget_is_refused_and_passes_without_one(tmp_path):
    for name in (".partial", "shard00"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "a.dcm").write_bytes(bytes(1000))
    paths = ShardPaths(
        partial=tmp_path / ".partial",
        folder=tmp_path / "shard00",
        files=tmp_path / "shard00.csv",
        manifest=tmp_path / "m.csv",
    )
    with pytest.raises(InputError, match="disk_budget_gb"):
        check_disk(shard_table([0.001, 0.003]), paths, concurrent_shards=1, budget_gb=0.001)
    # Without a budget, this must not raise.
    check_disk(shard_table([0.001, 0.003]), paths, concurrent_shards=1, budget_gb=None)


def test_the_images_of_failed_shards_stop_further_downloads_at_the_budget(tmp_path):
    shards = shard_table([0.4, 0.4, 0.4])
    paths = ShardPaths(
        partial=tmp_path,
        folder=tmp_path / "shard02",
        files=tmp_path / "shard02.csv",
        manifest=tmp_path / "m.csv",
    )
    for name in ("shard00", "shard01"):
        # This must not raise: with at most one shard left behind, another 0.4 GB still fit.
        check_disk(shards, paths, concurrent_shards=1, budget_gb=1.0)
        (tmp_path / name).mkdir()
        with open(tmp_path / name / "sparse.dcm", "wb") as stream:
            stream.truncate(400_000_000)  # a file of 0.4 GB that takes no real space
    with pytest.raises(InputError, match=r"0\.8 GB of earlier downloads are still in"):
        check_disk(shards, paths, concurrent_shards=1, budget_gb=1.0)


def peak_of_a_run(sizes_gb: list[float], durations_s: list[float], concurrent: int) -> float:
    """Simulate a download, and return the most that its images take on the disk at once [GB].

    Shard n arrives when shard n - `concurrent` has been made into cubes and removed.
    """
    ends_s = []
    events = []
    for number, (size_gb, duration_s) in enumerate(zip(sizes_gb, durations_s, strict=True)):
        start_s = ends_s[number - concurrent] if number >= concurrent else 0.0
        ends_s.append(start_s + duration_s)
        events += [(start_s, size_gb), (ends_s[-1], -size_gb)]
    # At the same time, removals sort first: Snakemake removes images before the next ones arrive.
    changes_gb = [change_gb for _, change_gb in sorted(events)]
    return max(itertools.accumulate(changes_gb, initial=0.0))


@pytest.fixture(scope="module")
def cohort_shards_gb():
    """Sizes of 32 shards with all series that have nodules with four annotations, GB."""
    tables = real_tables()
    nodules = read_table(tables["nodules"], "nodules")
    series = read_table(tables["series"], "series")
    wanted = set(nodules.loc[nodules["num_annotations"] == 4, "series_uid"])
    series = series[series["series_uid"].isin(wanted)]
    shard = series["series_uid"].map(lambda uid: shard_of(uid, num_shards=32))
    assert len(series) == 559
    return (series.groupby(shard)["num_bytes"].sum().astype(float) / GB).tolist()


def test_the_cohort_of_71_gb_streams_through_20_gb_of_disk(cohort_shards_gb):
    """The 897 nodules with four readers are in 32 shards, so each has about 28."""
    assert sum(cohort_shards_gb) == pytest.approx(71.1, abs=0.1)
    estimate = estimate_disk(shard_table(cohort_shards_gb, num_nodules=28), concurrent=2)
    assert estimate.peak_gb == pytest.approx(7.3, abs=0.1)
    refuse_overflow(estimate, budget_gb=20.0, free_gb=20.0)


@pytest.mark.parametrize("concurrent", [1, 2, 3, 6])
def test_a_simulated_run_of_the_whole_cohort_never_exceeds_its_estimate(
    cohort_shards_gb, concurrent
):
    generator = random.Random(concurrent)
    estimated_gb = estimate_for(cohort_shards_gb, concurrent=concurrent).peak_gb
    peaks = []
    for _ in range(200):
        durations = [generator.uniform(1.0, 100.0) for _ in cohort_shards_gb]
        peaks.append(peak_of_a_run(cohort_shards_gb, durations, concurrent))
    assert max(peaks) <= estimated_gb + 1e-6
    assert max(peaks) >= max(cohort_shards_gb)
