"""A shard is restored from the store unless something that it is made from has changed."""

import os
from pathlib import Path

import pytest
from image_folders import write
from own_folders import ANN_WIDTH_VOX, make_case

from quorum.cli.workflow import clean
from quorum.config.samples import SamplesConfig, ShardsConfig
from quorum.core import provenance
from quorum.core.files import remove
from quorum.core.output_folders import MANIFEST_NAME
from quorum.core.store import SAVED_SHARDS, ResultStore
from quorum.data.samples.source import DATASETS
from quorum.jobs.stored_results import prepare_store
from scripts.filter.list_samples import list_samples
from scripts.filter.plan_shards import plan_shards
from scripts.samples.make_samples import make_samples

pytestmark = pytest.mark.slow

RESULTS = Path("results")
STORE = ResultStore(RESULTS / SAVED_SHARDS)
SHARDS = ("shard00", "shard01")


@pytest.fixture
def remade(tmp_path, monkeypatch, caplog):
    """Run the steps as Snakemake does, without their outputs; return how many shards are made."""
    monkeypatch.chdir(tmp_path)
    caplog.set_level("INFO")
    for number in range(4):
        for name, values in zip(("images", "masks"), make_case(number), strict=True):
            write(Path("data", name, f"{number}.nii"), values)

    def run(spacing_mm=(2, 2, 2)) -> int:
        config = SamplesConfig(spacing_mm=spacing_mm, shape_vox=None)
        listing, description = RESULTS / "samples.parquet", RESULTS / "description.json"
        list_samples(
            source=DATASETS.parse({"kind": "folder", "root": "data"}),
            config=config,
            out_samples=listing,
            out_description=description,
            out_dropped=RESULTS / "dropped.csv",
            out_names=RESULTS / "names.csv",
        )
        lists = [RESULTS / f"{shard}.parquet" for shard in SHARDS]
        summary = RESULTS / "shards.csv"
        plan_shards(samples=listing, out_shards=lists, out_summary=summary, config=ShardsConfig())
        remove(RESULTS / "make_samples")
        caplog.clear()
        for assignment in lists:
            stem = RESULTS / "make_samples" / assignment.stem
            tables = ("samples", "structure_agreement", "dropped")
            make_samples(
                assignment=assignment,
                description=description,
                config=config,
                saved_shards=STORE.root,
                out_shard=stem.with_suffix(".h5"),
                **{f"out_{name}": stem.with_suffix(f".{name}.csv") for name in tables},
            )
            assert stem.with_suffix(".h5").stat().st_nlink == 2
        return len(SHARDS) - caplog.text.count("restored")

    assert run() == 2
    return run


def test_one_changed_mask_remakes_one_shard_and_replaces_its_entry(remade):
    Path("data/notes.txt").write_text("ask Ann about case 2")
    assert remade() == 0
    write(Path("data/masks/0.nii"), make_case(0, width=ANN_WIDTH_VOX + 1)[1])
    assert remade() == 1
    assert len(STORE.own()) == 2


def test_other_settings_or_code_remake_all_shards(remade, monkeypatch):
    assert remade(spacing_mm=(3, 3, 3)) == 2
    monkeypatch.setattr(provenance, "code_digest", lambda *_: "edited")
    assert remade(spacing_mm=(3, 3, 3)) == 2


def test_cleaning_keeps_the_shard_of_the_outputs_and_the_newest(remade):
    (current,) = STORE.own("shard00")
    others = [STORE.put("downloaded", key, "shard00", {"other.txt": key}) for key in "abc"]
    for number, entry in enumerate([current, *others]):
        os.utime(entry.folder / MANIFEST_NAME, (number, number))
    clean()
    assert len(STORE.own("shard00")) == 4
    clean(earlier_shards=True)
    assert STORE.own("shard00") == [others[-1], current]
    assert remade() == 0


def test_a_damaged_or_forced_shard_is_made_again_once(remade):
    (RESULTS / "make_samples/shard00.h5").write_bytes(b"overwritten in place")
    assert remade() == 1
    prepare_store(RESULTS, due=(), forced=[(RESULTS / "make_samples/shard01.h5").absolute()])
    assert remade() == 1
    assert remade() == 0
