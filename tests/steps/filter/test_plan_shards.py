"""Shards: each patient has a fixed one, whatever the cohort."""

import pytest
from annotation_factory import default_tables, make_tables, real_tables
from hypothesis import given
from hypothesis import strategies as st
from texts import CHARACTERS

from quorum.config.samples import SamplesConfig, ShardsConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.listing import read_listing, write_listing
from quorum.data.samples.sample import ListedSample
from quorum.data.samples.saved_shards import shard_key
from quorum.data.samples.source import DATASETS
from quorum.images.settings import ImageChecksConfig
from scripts.filter.plan_shards import plan_shards, shard_name, shard_of

SAMPLE_MB = 28


def run_plan_shards(tables, folder, num_shards=4, names=None, nodules=None):
    """Run the step; return each shard's samples, and the table `shard_sizes`.

    By default, the shards have their usual `names`, and `nodules` are all those in `tables`.
    """
    names = names or [shard_name(number) for number in range(num_shards)]
    paths = [folder / f"{name}.parquet" for name in names]
    if nodules is None:
        nodules = read_table(tables["nodules"], "nodules")
    samples = [
        ListedSample(row.sample_id, row.patient_id, series_uids=(row.series_uid,))
        for row in nodules.itertuples()
    ]
    write_listing(samples, folder / "listed.parquet")
    plan_shards(
        samples=folder / "listed.parquet",
        series=tables["series"],
        out_shards=paths,
        out_summary=folder / "shards.csv",
        config=ShardsConfig(num_shards=num_shards),
        sample_mb=SAMPLE_MB,
    )
    return [read_listing(path) for path in paths], read_table(folder / "shards.csv", "shard_sizes")


def test_samples_are_divided_by_patient_into_shards_of_similar_size(tmp_path):
    shards, summary = run_plan_shards(real_tables(), tmp_path, num_shards=8)
    nodules = read_table(real_tables()["nodules"], "nodules")
    joined = [sample.sample_id for shard in shards for sample in shard]
    assert sorted(joined) == sorted(nodules["sample_id"])
    patients = [{sample.patient_id for sample in shard} for shard in shards]
    # A patient in two shards would be counted twice.
    assert sum(map(len, patients)) == nodules["patient_id"].nunique()
    assert list(summary["num_samples"]) == [len(shard) for shard in shards]
    assert summary["num_series"].min() > 0.6 * summary["num_series"].mean()


def test_a_shards_disk_space_is_that_of_its_series_and_its_samples(tmp_path):
    shards, summary = run_plan_shards(default_tables(), tmp_path)
    for shard, row in zip(shards, summary.itertuples(), strict=True):
        # Each series of the factory has 21 MB.
        assert row.num_bytes == 21_000_000 * len({sample.series_uids for sample in shard})
        assert row.samples_mb == len(shard) * SAMPLE_MB


def test_masks_that_are_downloaded_count_too(tmp_path):
    series = default_tables()["series"]
    image_uid, mask_uid = read_table(series, "series")["series_uid"][:2]
    sample = ListedSample("scan", "patient", series_uids=(image_uid,), mask_uids=(mask_uid,))
    write_listing([sample], tmp_path / "listed.parquet")
    plan_shards(
        samples=tmp_path / "listed.parquet",
        series=series,
        out_shards=[tmp_path / "shard00.parquet"],
        out_summary=tmp_path / "shards.csv",
        config=ShardsConfig(num_shards=1),
    )
    assert read_table(tmp_path / "shards.csv", "shard_sizes")["num_bytes"].sum() == 2 * 21_000_000


def test_the_log_tells_how_much_is_to_be_fetched(tmp_path, caplog):
    caplog.set_level("INFO", "quorum")
    tables = real_tables()
    nodules = read_table(tables["nodules"], "nodules")
    of_four_readers = nodules[nodules["num_annotations"] == 4]
    run_plan_shards(tables, tmp_path, nodules=of_four_readers)
    assert "to download from a public source: 559 of 1018 series, 71.1 GB" in caplog.text


def test_empty_shards_are_valid(tmp_path):
    one_nodule = make_tables(tmp_path, sizes=((4,),))
    shards, summary = run_plan_shards(one_nodule, tmp_path, num_shards=6)
    assert sorted(map(len, shards)) == [0, 0, 0, 0, 0, 1]
    assert summary["num_bytes"].eq(0).sum() == 5


def key_of(assignment) -> str:
    source = DATASETS.parse({"kind": "idc"})
    return shard_key(assignment, source, (1, 1, 1), ImageChecksConfig(), SamplesConfig())


def test_a_changed_cohort_changes_only_the_shards_of_its_patients(tmp_path):
    # Six patients, each with one nodule of four readers.
    tables = make_tables(tmp_path, sizes=((4,),) * 6)
    nodules = read_table(tables["nodules"], "nodules")
    before, _ = run_plan_shards(tables, tmp_path / "all")
    after, _ = run_plan_shards(tables, tmp_path / "fewer", nodules=nodules.iloc[1:])
    changed_shard = shard_of(nodules["patient_id"].iloc[0], num_shards=len(before))
    for number in range(len(before)):
        is_untouched = number != changed_shard
        assert (before[number] == after[number]) == is_untouched
        name = f"{shard_name(number)}.parquet"
        keys = {key_of(tmp_path / cohort / name) for cohort in ("all", "fewer")}
        assert (len(keys) == 1) == is_untouched, "the store finds an untouched shard by its key"


@given(st.text(CHARACTERS, min_size=1), st.integers(1, 99))
def test_a_shard_is_in_range(patient_id, num_shards):
    assert 0 <= shard_of(patient_id, num_shards) < num_shards


def test_a_shard_depends_on_the_patient_alone(tmp_path):
    tables = default_tables()
    nodules = read_table(tables["nodules"], "nodules")
    for cohort in (nodules, nodules.iloc[:1]):
        shards, _ = run_plan_shards(tables, tmp_path, num_shards=7, nodules=cohort)
        for number, shard in enumerate(shards):
            assert all(shard_of(sample.patient_id, num_shards=7) == number for sample in shard)


def test_the_shard_is_the_ids_sha256_modulo_the_number_of_shards():
    uid = "1.3.6.1.4.1.14519.5.2.1.6279.6001.179049373636438705059720603192"
    # The last 8 hex digits of its SHA-256; a modulus of 64 only uses these.
    assert shard_of(uid, num_shards=64) == 0xBEACDD8C % 64


@pytest.mark.parametrize("names", [["shard00"], ["shard01", "shard00"], ["a", "b"]])
def test_missing_misordered_or_misnamed_output_files_are_refused(tmp_path, names):
    with pytest.raises(InputError, match="shard00 to shard01"):
        run_plan_shards(default_tables(), tmp_path, num_shards=2, names=names)
