"""The trained reader in the box: its files, its card, and what a mark's probability means."""

import numpy as np
import pandas as pd
import pydicom
import pytest
import read_scan
import torch
from image_folders import write_resliced
from scipy.special import expit
from write_reader import NODULES_PER_SCAN, detection, reliability, stage_weights, weighted_marks

from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.model_files import PARTS, READER, read_model
from quorum.core.tables import read_table
from quorum.networks import build_network
from quorum.prediction.caveats import KNOWN_MISSES
from quorum.report import TEMPLATES
from quorum.sources.any_series import open_series
from quorum.sources.archives import unpack
from quorum.tasks import make_task
from quorum.tasks.detection.marks import join_stages, weigh_stages
from quorum.training.transfer import describe_start, refuse_seen, take_weights

NUM_SCANS, NUM_NODULES, NUM_OTHERS = 2000, 20, 30


def test_half_of_the_marks_with_a_probability_of_one_half_are_nodules():
    """Scans for training hold 20 nodules, patients' only 1.3: the probability is for these."""
    random = np.random.default_rng(0)
    is_hit = np.tile(np.arange(NUM_NODULES + NUM_OTHERS) < NUM_NODULES, NUM_SCANS)
    stages = expit(random.normal(np.where(is_hit, 1.5, -1.5), 1.5, (2, len(is_hit))))
    marks = pd.DataFrame({
        "sample_id": np.repeat(np.arange(NUM_SCANS).astype(str), NUM_NODULES + NUM_OTHERS),
        "fold": 0, "seed": 0, "center_x_mm": np.arange(len(is_hit)), "center_y_mm": 0.0,
        "center_z_mm": 0.0, "outcome": np.where(is_hit, "hit", "false_positive"),
    })  # fmt: skip
    nodules = marks[is_hit].assign(subject="nodule", outcome="found")
    table = pd.concat([
        marks.assign(subject="network", probability=stages[1]),
        marks.assign(subject="first_stage", probability=stages[0]), nodules,
    ])  # fmt: skip
    probability = join_stages(stages.T, stage_weights(weighted_marks(table)))
    near = (probability > 0.4) & (probability < 0.6)
    hits = (near & is_hit).sum() * NODULES_PER_SCAN / NUM_NODULES
    assert hits / (hits + (near & ~is_hit).sum()) == pytest.approx(0.5, abs=0.1)


def test_a_stage_that_misleads_leaves_the_other_one_calibrated():
    random = np.random.default_rng(0)
    logits = random.normal(0, 2, (20_000, 2))
    is_hit = random.random(len(logits)) < expit(logits @ [-0.1, 1.0] - 2)
    assert weigh_stages(expit(logits), is_hit) == pytest.approx([0, 1, -2], abs=0.08)


def test_marks_on_unsure_spots_count_as_false_or_not_at_all():
    """Of four marks, one is on a nodule and one on its own patient's unsure spot."""
    marks = pd.DataFrame({
        "patient_id": ["a", "a", "a", "b"], "coordX": [0.0, 50.0, 90.0, 50.0], "coordY": 0.0,
        "coordZ": 0.0, "probability": 0.5, "is_hit": [True, False, False, False], "weight": 1.0,
    })  # fmt: skip
    (row,) = reliability(marks, {"a": [[51, 0, 0, 6]]})
    assert [row["found"], row["found_if_read"]] == pytest.approx([1 / 4, 1 / 3])
    (row,) = reliability(marks, {})
    assert row["found"] == row["found_if_read"] == 1 / 4


def test_marks_are_not_calibrated_twice():
    with pytest.raises(InputError, match="has_validation_fold"):
        detection(None, {"settings": {"has_validation_fold": True}}, [], {})


def test_the_reader_in_the_box_is_small_and_whole():
    card = (READER / "card.md").read_text("utf-8")
    patients = read_table(READER / "patients.csv", "reader_patients")
    assert set(patients["part"]) == set(PARTS.values())
    size = 0
    for task, part in PARTS.items():
        path = READER / f"{part}.pt"
        model, size = read_model(path, task), size + path.stat().st_size
        assert sha256_file(path) in card
        assert model["fold"] == model["num_folds"], "it learned from all patients"
        assert len(model["patients"]) == (patients["part"] == part).sum()
    assert size <= 10e6


def test_the_card_leads_with_real_tumours_measured_with_these_weights():
    section = (TEMPLATES / "reader_tumours.md").read_text("utf-8")
    card = (READER / "card.md").read_text("utf-8")
    assert card[card.index("## ") :].startswith(section)
    assert sha256_file(READER / "detection.pt") in section


def test_a_network_starts_from_the_reader_but_not_to_be_scored_on_its_patients():
    model = read_model(READER / "outline.pt")
    start = {"weights": "reader", "sha256": None, "frozen_steps": 0}
    settings = {**model["settings"], "start_from": start}
    network = build_network({**settings["network"], "dimensions": 3}, 1, 1)
    take_weights(network, settings)
    name, first = next(iter(network.state_dict().items()))
    assert torch.equal(first, model["weights"][name])
    _, seen = describe_start(settings)
    patients = read_table(READER / "patients.csv", "reader_patients")
    refuse_seen(seen, ["somebody else"])
    with pytest.raises(InputError, match="1 of 2 held-out patients"):
        refuse_seen(
            seen, ["somebody else", patients["patient_id"][patients["part"] == "outline"].iloc[0]]
        )


@pytest.mark.parametrize(("task", "name"), [("segmentation", "fcn"), ("rating", "class_map")])
def test_any_other_network_gets_the_features_of_the_reader(task, name):
    model = read_model(READER / "outline.pt")
    start = {"weights": "reader", "sha256": None, "frozen_steps": 0}
    settings = model["settings"] | {"start_from": start, "task": {"name": task}}
    settings["network"] = {"name": name}
    own = make_task(model | {"settings": settings, "encoder": describe_start(settings)[0]})
    network, first = own.build(0), "features.0.0.0.weight"
    take_weights(network, settings, 1)
    weight = network.get_parameter(f"beside.{first}")
    assert torch.equal(weight, model["weights"][first])
    network(torch.randn(2, own.num_inputs(), 32, 32, 32)).square().sum().backward()
    assert weight.grad.any()


def test_a_real_scan_is_read_with_one_command(real_data, tmp_path):
    """The final detector has learned from this scan: this shows that all parts work together."""
    image = str(real_data / "lidc-dicom" / "LIDC-IDRI-0001")
    read_scan.main(
        ["--image", image, "--results", str(tmp_path), "--out-folder", str(tmp_path / "a")]
    )
    found = read_table(tmp_path / "a" / "findings.csv", "scan_findings")
    assert found["is_outlined"].tolist() == [True]
    assert found["center_lps_mm"][0] == pytest.approx([57.9, 85.3, -115.0], abs=3)
    assert found["texture"].tolist() == ["solid"]
    assert (tmp_path / "a" / "finding-1.seg.dcm").is_file()
    evaluations = pydicom.dcmread(tmp_path / "a" / "finding.sr.dcm").ContentSequence[-1]
    assert evaluations.ContentSequence[0].TextValue == KNOWN_MISSES


@pytest.mark.slow
@pytest.mark.parametrize("spacing_mm", [0.6, 5.0])
def test_a_nodule_is_found_and_measured_in_thin_and_thick_slices(real_data, tmp_path, spacing_mm):
    """Made from slices of 2.5 mm that the reader has seen; bench_slices.py holds scans out."""
    scan, _ = open_series(real_data / "lidc-dicom" / "LIDC-IDRI-0001")
    write_resliced(tmp_path / "scan.nii", scan, spacing_mm)
    flags = ["--image", tmp_path / "scan.nii", "--out-folder", tmp_path / "a"]
    read_scan.main([str(word) for word in [*flags, "--results", tmp_path]])
    first = read_table(tmp_path / "a" / "findings.csv", "scan_findings").iloc[0]
    assert first["center_lps_mm"] == pytest.approx([56.2, 86.3, -115.9], abs=3)
    # LUNA16 has a ball of 23.35 mm for the radiologists' mean volume.
    assert first["volume_mm3"] == pytest.approx(np.pi / 6 * 23.35**3, rel=0.25)


def planes_of(path, segment=None) -> dict:
    """Return a DICOM SEG's planes by their z: bool (row, column)."""
    seg, planes = pydicom.dcmread(path), {}
    frames = seg.pixel_array.reshape(-1, seg.Rows, seg.Columns)
    for about, frame in zip(seg.PerFrameFunctionalGroupsSequence, frames, strict=True):
        z_mm = round(float(about.PlanePositionSequence[0].ImagePositionPatient[2]), 1)
        if segment and about.SegmentIdentificationSequence[0].ReferencedSegmentNumber != segment:
            continue
        planes[z_mm] = planes.get(z_mm, 0) | (frame > 0)
    return planes


@pytest.mark.slow
def test_the_tight_outline_agrees_with_other_algorithms(real_data, tmp_path):
    """Three algorithms outlined this tumour three times each; our outlines never saw it."""
    folder = unpack(real_data / "qin-lung-ct" / "QIN-LSC-0064.tar.xz")
    flags = ["--image", folder, "--results", tmp_path, "--out-folder", tmp_path / "a"]
    read_scan.main([str(word) for word in flags])
    others = [planes_of(path) for path in folder.glob("*/seg/*.dcm")]
    ours = planes_of(tmp_path / "a" / "finding-1.seg.dcm", segment=2)
    votes = {z: sum(one.get(z, 0) * 1 for one in others) for one in others for z in one}
    majority = {z: vote > len(others) / 2 for z, vote in votes.items()}
    size, reference = (sum(plane.sum() for plane in one.values()) for one in (ours, majority))
    both = sum((plane & majority.get(z, False)).sum() for z, plane in ours.items())
    assert len(others) == 9
    assert 2 * both / (size + reference) >= 0.85
    assert size / reference == pytest.approx(1, abs=0.15)
