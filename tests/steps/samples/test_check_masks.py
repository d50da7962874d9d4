"""check_masks and `quorum inspect` find the same faults; cubes' marks reach the report."""

import re

import numpy as np
import pytest
from labelled_folders import made, save
from sample_steps import make_single_shard, shard_outputs
from shard_factory import ball, make_shard

from quorum.cli.inspect_folder import inspect_folder
from quorum.config.evaluation import ReportConfig
from quorum.config.samples import SamplesConfig
from quorum.core.logs import LOG
from quorum.core.tables import read_table, write_table
from quorum.data.samples.source import DATASETS
from quorum.study_config import StudyConfig
from scripts.filter.list_samples import list_samples
from scripts.report.write_report import write_report
from scripts.samples.check_masks import check_masks
from scripts.samples.make_samples import make_samples

SHAPE = (24, 28, 28)
SKIPPED = "3 slices are empty in the middle of the mask"


def save_folder(root):
    """Write balls of two readers. Bob has skipped three slices in c1 and in c2."""
    for number in range(6):
        mask = ball(SHAPE, (12, 14, 12 + number % 3), 8)
        noise = np.random.default_rng(number).integers(-1000, -900, SHAPE, np.int16)
        save(root / f"images/c{number}.nii.gz", noise + np.int16(900) * mask)
        save(root / f"masks/ann/c{number}.nii.gz", mask)
        mask[11:14] *= number not in (1, 2)
        save(root / f"masks/bob/c{number}.nii.gz", mask)
    patterns = "images: images/{case}.nii.gz\nmasks: masks/{reader}/{case}.nii.gz\n"
    (root / "quorum.yaml").write_text(patterns)


def run_check_masks(folder, shard, part_of, **inputs):
    rows = [{"patient_id": name, "part": part, "num_samples": 1} for name, part in part_of.items()]
    write_table(rows, folder / "splits.csv", "splits")
    out = folder / "check_masks"
    check_masks(
        shards=[shard],
        splits=folder / "splits.csv",
        out_faults=out / "faults.csv",
        out_disagreements=out / "disagreements.csv",
        **inputs,
    )
    marks = read_table(out / "disagreements.csv", "disagreements")
    return read_table(out / "faults.csv", "mask_faults"), marks


def readers_page(folder, shard, **inputs):
    write_report(
        study=StudyConfig(),
        tables=[folder / "check_masks/disagreements.csv"],
        shards=[shard],
        out_report=folder / "report",
        config=ReportConfig(),
        **inputs,
    )
    return (folder / "report/readers.html").read_text()


def test_inspect_names_the_faults_and_shows_them_first(tmp_path, capsys):
    save_folder(tmp_path / "data")
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "out", threads=1)
    assert f"  c1: {SKIPPED} (bob)\n  c2: " in capsys.readouterr().out
    page = (tmp_path / "out/index.html").read_text()
    assert page.index(SKIPPED) < page.index("<b>c0</b>")

    made(tmp_path / "data/quorum_review/decisions.csv").write_text("case,decision\nc1,right\n")
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "out", threads=1)
    assert "labels to check: 1, first on the page\n  c2: " in capsys.readouterr().out


@pytest.mark.parametrize("spacing_mm", [(1, 1, 1), (4, 2, 2)])
def test_a_study_finds_them_at_any_resolution_but_not_in_its_test_set(
    tmp_path, spacing_mm, monkeypatch
):
    save_folder(tmp_path / "data")
    make_single_shard(tmp_path, spacing_mm, kind="folder", root=tmp_path / "data")
    shard = shard_outputs(tmp_path)["out_shard"]
    warnings = []
    monkeypatch.setattr(LOG, "warning", lambda *parts: warnings.append(parts))
    parts = {"c1": "fold0", "c2": "test"}
    faults, marks = run_check_masks(tmp_path, shard, parts)
    assert faults[["case", "reader", "detail"]].to_numpy().tolist() == [["c1", "bob", SKIPPED]]
    assert marks.empty

    right = {"case": "c1", "reader": "bob", "state": "right", "knows_mask": True}
    write_table([right], tmp_path / "review.csv", "reviewed_labels")
    run_check_masks(tmp_path, shard, parts, review=tmp_path / "review.csv")
    assert len(warnings) == 1, "only before it was called right"


def test_the_report_shows_each_readers_contour_of_the_cubes_outside_the_test_set(tmp_path):
    shard = make_shard(tmp_path / "shard00.h5", 4, shape=(24, 32, 32))
    _, marks = run_check_masks(tmp_path, shard, {"TEST-0000": "fold0", "TEST-0001": "test"})
    assert marks["patient_id"].tolist() == ["TEST-0000"] * 8
    assert marks["dice"].is_monotonic_increasing

    page = readers_page(tmp_path, shard)
    assert "Disagreement isn’t an error" in page
    assert len(re.findall("data:image/png", page)) == 2
    assert sorted(re.findall(r'<path class="reader(\d)"', page)) == sorted("1234" * 2)


def test_the_cubes_of_a_users_cts_get_the_same_page_under_pseudonyms(tmp_path):
    for number, radii in enumerate([(7, 7, 5), (7, 7, None)]):
        image = ball(SHAPE, (12, 14, 14), 7).astype(np.int16) * 900 - 1000
        noise = np.random.default_rng(number).integers(0, 90, SHAPE, np.int16)
        save(tmp_path / f"data/images/meier{number}.nii.gz", image + noise)
        for reader, radius in zip(("ann", "bob", "cem"), radii, strict=True):
            mask = ball(SHAPE, (12, 14, 14), radius) if radius else np.zeros(SHAPE, np.uint8)
            save(tmp_path / f"data/masks_{reader}/meier{number}.nii.gz", mask)
    source = {"kind": "folder", "root": str(tmp_path / "data"), "cubes": {"min_readers": 2}}
    config = SamplesConfig(shape_vox=(40, 40, 40))
    listed, description, names = (tmp_path / name for name in ("l.parquet", "d.json", "names.csv"))
    list_samples(
        out_samples=listed,
        out_dropped=tmp_path / "left_out.csv",
        out_description=description,
        out_names=names,
        source=DATASETS.parse(source),
        config=config,
    )
    outputs = shard_outputs(tmp_path)
    make_samples(assignment=listed, description=description, config=config, **outputs)
    run_check_masks(tmp_path, outputs["out_shard"], {"meier0": "fold0"})

    page = readers_page(tmp_path, outputs["out_shard"], names=names)
    assert "A smaller extent</strong>: reader 3 marks 36 % of" in page
    assert "In this order: ann, bob, cem" in page
    assert "meier" not in page
