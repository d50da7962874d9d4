"""Shards: each patient has a fixed one, whatever the cohort."""

import plan_shards
import pytest
from annotation_factory import make_tables, real_tables
from hypothesis import given
from hypothesis import strategies as st
from plan_shards import divide, shard_name, shard_of
from sample_steps import words, write_plan

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.samples.listing import read_rows
from quorum.sources.disk_space import CUBE_MB


def run(tables: dict, folder, num_shards=4, names=None, nodules=None) -> tuple:
    folder.mkdir(exist_ok=True)
    names = names or [shard_name(number) for number in range(num_shards)]
    paths = [folder / f"{name}.parquet" for name in names]
    if nodules is None:
        nodules = read_table(tables["nodules"], "nodules")
    samples, summary = write_plan(folder / "listed.parquet", nodules), folder / "shards.csv"
    flags = {"samples": samples, "series": tables["series"], "num_shards": num_shards}
    plan_shards.main(words(**flags, out_shards=paths, out_summary=summary))
    return [read_rows(path) for path in paths], read_table(summary, "shard_plan")


def test_every_sample_is_in_one_shard_and_a_patient_in_one(tmp_path):
    shards, plan = run(real_tables(), tmp_path, 8)
    nodules = read_table(real_tables()["nodules"], "nodules")
    joined = [row["sample_id"] for shard in shards for row in shard]
    assert sorted(joined) == sorted(nodules["sample_id"])
    patients = [{row["patient_id"] for row in shard} for shard in shards]
    assert sum(map(len, patients)) == nodules["patient_id"].nunique()
    assert list(plan["num_nodules"]) == [len(shard) for shard in shards]
    assert plan["num_series"].min() > 0.6 * plan["num_series"].mean()


def test_bytes_and_disk(tmp_path):
    shards, plan = run(make_tables(tmp_path), tmp_path)
    for shard, row in zip(shards, plan.itertuples(), strict=True):
        assert row.num_bytes == 21_000_000 * len({one["series_uid"] for one in shard})
        assert row.disk_mb == row.num_bytes / 1e6 + len(shard) * CUBE_MB


def test_the_log_tells_how_much_is_to_be_fetched(tmp_path, caplog):
    caplog.set_level("INFO", "quorum")
    tables = real_tables()
    nodules = read_table(tables["nodules"], "nodules")
    run(tables, tmp_path, 32, nodules=nodules[nodules["num_annotations"] == 4])
    assert "to download from a public source: 559 of 1018 series, 71.1 GB" in caplog.text


def test_empty_shards_are_valid(tmp_path):
    shards, plan = run(make_tables(tmp_path, sizes=((4,),)), tmp_path, 6)
    assert sorted(map(len, shards)) == [0, 0, 0, 0, 0, 1]
    assert plan["num_bytes"].eq(0).sum() == 5


def test_a_changed_cohort_changes_only_the_shards_of_its_patients(tmp_path):
    tables = make_tables(tmp_path, sizes=((4,), (4,), (4,), (4,), (4,), (4,)))
    nodules = read_table(tables["nodules"], "nodules")
    before, _ = run(tables, tmp_path / "all")
    after, _ = run(tables, tmp_path / "fewer", nodules=nodules.iloc[1:])
    lost = shard_of(nodules["patient_id"].iloc[0], 4)
    for number in range(4):
        names = [[row["sample_id"] for row in shards[number]] for shards in (before, after)]
        assert (names[0] == names[1]) == (number != lost)


@given(st.text(min_size=1), st.integers(1, 99))
def test_a_shard_is_in_range_and_depends_on_the_patient_alone(name, num_shards):
    rows = [{"patient_id": name}, {"patient_id": "another"}]
    number = shard_of(name, num_shards)
    assert 0 <= number < num_shards
    for some in (rows, rows[:1]):
        assert name in [row["patient_id"] for row in divide(some, num_shards)[shard_name(number)]]


def test_a_known_shard():
    uid = "1.3.6.1.4.1.14519.5.2.1.6279.6001.179049373636438705059720603192"
    # The last 8 hex digits of its SHA-256; a modulus of 64 only uses these.
    assert shard_of(uid, 64) == 0xBEACDD8C % 64


@pytest.mark.parametrize("names", [["shard00"], ["shard01", "shard00"], ["a", "b"]])
def test_files_that_are_not_one_a_shard_are_refused(tmp_path, names):
    with pytest.raises(InputError, match="shard00 to shard01"):
        run(make_tables(tmp_path), tmp_path, 2, names)
