"""The pretrained models: their files, their card, and what they find in real scans."""

import math
import os
import subprocess
import sys
from collections import defaultdict

import numpy as np
import pandas as pd
import pydicom
import pytest
import torch
from image_folders import write_resliced

import quorum
from quorum.chest.series.opening import open_series
from quorum.chest.series.survey import survey
from quorum.core.archives import unpack
from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.paths import PACKAGE, PROJECT
from quorum.core.tables import read_table
from quorum.learning.training.model_files import PRETRAINED_TASKS, load_model, pretrained_path
from quorum.learning.training.task import create_task
from quorum.learning.training.transfer import check_unseen, inspect_start, load_pretrained
from quorum_ct_reader.caveats import KNOWN_MISSES
from quorum_ct_reader.export.screening_models import export_screening_model
from quorum_ct_reader.graphs.chest_reader import metadata_class
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.paths import PRETRAINED
from quorum_ct_reader.read_scan import read_scan
from quorum_ct_reader.settings import ReadingConfig

CARD = (PRETRAINED / "card.md").read_text("utf-8")
FROM_PRETRAINED = {"weights": "pretrained"}


@pytest.fixture(scope="module")
def patients():
    return read_table(PRETRAINED / "patients.csv", "pretrained_patients")


@pytest.fixture(scope="module")
def segmenter():
    return load_model(pretrained_path("segmentation"))


def test_each_model_matches_its_checksum_in_the_card_and_its_list_of_patients(patients):
    assert set(patients["part"]) == set(PRETRAINED_TASKS)
    for task in PRETRAINED_TASKS:
        model = load_model(pretrained_path(task), task)
        assert sha256_file(pretrained_path(task))[:16] in CARD
        assert model.run.fold == model.run.num_folds, "it learned from all patients"
        assert len(model.patients) == (patients["part"] == task).sum()


@pytest.mark.parametrize("task", PRETRAINED_TASKS)
def test_reading_and_fine_tuning_start_from_the_same_model(task, tmp_path):
    """If this fails, run `quorum export onnx` on the pretrained `.pt` files."""
    model = load_model(pretrained_path(task))
    exported = Network(export_screening_model(model, tmp_path), metadata_class(model), threads=1)
    shipped = Network(PRETRAINED / f"{task}.onnx", metadata_class(model), threads=1)
    assert shipped.metadata == exported.metadata
    shape = (32, 48, 64) if task == "masses" else shipped.metadata.crop_vox
    image = np.random.default_rng(0).uniform(-1000, 400, (1, *shape))
    if task == "rating":
        image = np.concatenate([image, image > 0])
    np.testing.assert_allclose(shipped.run(image), exported.run(image), rtol=1e-3, atol=1e-6)


def test_the_models_take_at_most_ten_megabytes_together():
    assert sum(pretrained_path(task).stat().st_size for task in PRETRAINED_TASKS) <= 10e6


def test_the_model_card_has_the_results_of_these_weights_on_real_tumours():
    section = CARD.partition("<!-- tumours -->")[2].partition("<!-- end -->")[0]
    assert sha256_file(PRETRAINED / "detection.onnx")[:16] in section
    assert sha256_file(PRETRAINED / "masses.onnx")[:16] in section


@pytest.mark.parametrize("task", ["detection", "masses", "segmentation"])
def test_the_model_card_begins_with_the_results_of_these_weights_on_new_patients(task):
    first_section = CARD.split("\n## ")[1]
    assert sha256_file(PRETRAINED / f"{task}.onnx")[:16] in first_section


def test_the_network_for_masses_learned_from_no_patient_of_the_known_tumours(patients):
    benchmarks = PROJECT / "workflow/extensions/ct_reader/tests/bench"
    tumours = pd.read_csv(benchmarks / "known_tumours.csv")
    trained = set(patients.query("part == 'masses'")["patient_id"])
    assert trained.isdisjoint(tumours["patient_id"])
    assert trained <= set(pd.read_csv(PROJECT / "config" / "pretrained_series.csv")["patient_id"])


@pytest.fixture(scope="module")
def findings_of_a0002(real_data):
    """No network has learned from this patient; the boxes around the tumour span 81 mm."""
    series_uid = "1.3.6.1.4.1.14519.5.2.1.6655.2359.207154000096236603057216610983"
    archive = real_data / "lung-pet-ct-dx" / "A0002.tar.xz"
    return quorum.read_scan(archive, series_uid=series_uid).findings


@pytest.mark.slow
def test_a_tumour_at_the_mediastinum_is_listed_first_and_once(findings_of_a0002):
    tumour, *others = findings_of_a0002
    boxes_center_lps_mm = [-52.5, -100.0, 212.0]
    assert math.dist(tumour.center_lps_mm, boxes_center_lps_mm) < 81 / 2
    ball_diameter_mm = math.cbrt(6 * tumour.segmentation.measurements.volume_mm3 / math.pi)
    assert 81 / 2 < ball_diameter_mm < 81, "no fragment, by the card's rule, and no leak"
    assert not any(tumour.contains(other.center_lps_mm) for other in others)


@pytest.mark.slow
def test_a_tumour_at_the_mediastinum_has_its_whole_long_axis(findings_of_a0002):
    measurements = findings_of_a0002[0].segmentation.measurements
    assert measurements.long_axis_mm == pytest.approx(81, rel=0.25)


def test_a_network_can_start_from_the_pretrained_weights(segmenter):
    settings = segmenter.settings.replace(start_from=FROM_PRETRAINED)
    network = settings.network.build(1, 1)  # one input channel, and one output
    load_pretrained(network, settings)
    name, weight = next(iter(network.state_dict().items()))
    assert torch.equal(weight, segmenter.weights[name])


def test_held_out_patients_that_the_pretrained_model_learned_from_are_refused(segmenter, patients):
    settings = segmenter.settings.replace(start_from=FROM_PRETRAINED)
    seen = inspect_start(settings).patients
    check_unseen(["somebody else"], seen)
    trained_patient = patients.query("part == 'segmentation'")["patient_id"].iloc[0]
    with pytest.raises(InputError, match="1 of 2 held-out patients"):
        check_unseen(["somebody else", trained_patient], seen)


@pytest.mark.parametrize(
    ("task_name", "network_name"), [("segmentation", "fcn"), ("rating", "class_map")]
)
def test_another_architecture_gets_the_segmenters_encoder_and_can_train_it(
    segmenter, task_name, network_name
):
    run = segmenter.run.with_settings(
        start_from=FROM_PRETRAINED, task={"name": task_name}, network={"name": network_name}
    )
    run = run.replace(encoder=inspect_start(run.settings).encoder)
    task = create_task(run)
    network = task.build_network(0)
    load_pretrained(network, run.settings, num_image_channels=1)

    # The encoder's first layer. The new network holds that encoder as its module `beside`.
    name = "features.0.0.0.weight"
    weight = network.get_parameter(f"beside.{name}")
    assert torch.equal(weight, segmenter.weights[name])
    network(torch.randn(2, task.num_inputs(), 32, 32, 32)).square().sum().backward()
    assert weight.grad.any()


@pytest.mark.keep_in_ci
def test_a_real_scan_is_read_with_one_command_and_few_imports(real_data, tmp_path):
    """The final detector has learned from this scan: this shows that all parts work together."""
    image = real_data / "lidc-dicom" / "LIDC-IDRI-0001"
    command = [sys.executable, "-X", "importtime", "-m", "quorum", "read", "--image", image]
    env = os.environ | {"PYTHONPATH": str(PACKAGE.parent)}
    process = subprocess.run(
        command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False
    )
    assert process.returncode == 0, process.stderr[-2000:]
    assert_no_needless_imports(process.stderr)
    assert_the_nodule_is_reported(tmp_path / "results" / "read_scan" / "LIDC-IDRI-0001")


def assert_no_needless_imports(import_times: str):
    """Check the output of `-X importtime`, whose lines end with "| module"."""
    imported = {line.rpartition("|")[2].strip() for line in import_times.splitlines()}
    assert "onnxruntime" in imported, "the output was understood"
    assert not imported & {"torch", "monai", "snakemake", "lightning"}


def assert_the_nodule_is_reported(out):
    """Check the table, the SEG and the SR of the only nodule of LIDC-IDRI-0001."""
    findings = read_table(out / "details.csv", "scan_findings")
    assert findings["is_segmented"].tolist() == [True]
    assert findings["center_lps_mm"][0] == pytest.approx([57.9, 85.3, -115.0], abs=3)
    assert findings["texture"].tolist() == ["solid"]
    assert (out / "finding-1.seg.dcm").is_file()
    # The SR's last container starts with the text on what the models are known to miss.
    evaluations = pydicom.dcmread(out / "finding.sr.dcm").ContentSequence[-1]
    assert evaluations.ContentSequence[0].TextValue == KNOWN_MISSES


@pytest.mark.slow
@pytest.mark.parametrize("spacing_mm", [0.6, 5.0])
def test_a_nodule_is_found_and_measured_in_thin_and_thick_slices(real_data, tmp_path, spacing_mm):
    """Made from slices of 2.5 mm that the models have seen."""
    scan = open_series(real_data / "lidc-dicom" / "LIDC-IDRI-0001")
    write_resliced(tmp_path / "scan.nii", scan, spacing_mm)
    finding = quorum.read_scan(tmp_path / "scan.nii").findings[0]
    assert finding.center_lps_mm == pytest.approx([56.2, 86.3, -115.9], abs=3)
    # LUNA16 has a ball of 23.35 mm for the radiologists' mean volume.
    expected_mm3 = np.pi / 6 * 23.35**3
    assert finding.segmentation.measurements.volume_mm3 == pytest.approx(expected_mm3, rel=0.25)


def planes_of(path, segment=None) -> dict[float, np.ndarray]:
    """Return a DICOM SEG's planes, bool (row, column), by their z [mm].

    They show the segment with the number `segment`, or else the union of all.
    """
    seg = pydicom.dcmread(path)
    frames = seg.pixel_array.reshape(-1, seg.Rows, seg.Columns)
    planes = defaultdict(bool)
    for groups, frame in zip(seg.PerFrameFunctionalGroupsSequence, frames, strict=True):
        if (
            not segment
            or groups.SegmentIdentificationSequence[0].ReferencedSegmentNumber == segment
        ):
            z_mm = round(float(groups.PlanePositionSequence[0].ImagePositionPatient[2]), 1)
            planes[z_mm] |= frame > 0
    return planes


@pytest.mark.slow
def test_the_tight_mask_agrees_with_other_algorithms(real_data, tmp_path):
    """Three algorithms segmented this tumour three times each; our segmenter never saw it."""
    folder = unpack(real_data / "qin-lung-ct" / "QIN-LSC-0064.tar.xz").folder
    read_scan(image=folder, out_folder=tmp_path / "out", config=ReadingConfig())
    findings = read_table(tmp_path / "out" / "details.csv", "scan_findings")
    assert not survey(folder).unused, "none is damaged"
    tumour_lps_mm = [52.3, -85.8, 277.4]
    is_tumour = [math.dist(center, tumour_lps_mm) < 10 for center in findings["center_lps_mm"]]
    (rank,) = findings.loc[is_tumour, "rank"]
    # A finding's SEG has two segments: the mask as readers would draw it, then the tight one.
    tight = planes_of(tmp_path / "out" / f"finding-{rank}.seg.dcm", segment=2)
    others = [planes_of(path) for path in folder.glob("*/seg/*.dcm")]
    assert len(others) == 9

    votes = defaultdict(int)
    for planes in others:
        for z_mm, plane in planes.items():
            votes[z_mm] += plane.astype(int)
    majority = {z_mm: counts > len(others) / 2 for z_mm, counts in votes.items()}
    size = sum(plane.sum() for plane in tight.values())
    majority_size = sum(plane.sum() for plane in majority.values())
    overlap = sum((plane & majority.get(z_mm, False)).sum() for z_mm, plane in tight.items())
    dice = 2 * overlap / (size + majority_size)
    assert dice >= 0.85
    assert size / majority_size == pytest.approx(1, abs=0.15)
