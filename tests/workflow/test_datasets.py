"""Public collections: listed in the index, downloaded in parts and turned into samples."""

import numpy as np
import pytest
import yaml
from dicom_factory import COLUMNS, ROWS, make_rtstruct, write_series
from image_folders import make_seg, write_brain
from nlst_factory import Ball, write_ct, write_read
from public_collections import DOI, LICENCE, list_series, public_collection, write_chests
from workflow_copy import (
    ON_SIMULATED_GPU,
    ROOT,
    call_steps,
    change,
    planned_jobs,
    snakemake,
    study_file,
)

from quorum.core.tables import read_table, read_tables
from quorum.core.yaml_files import load_yaml
from quorum.data.samples.shards import open_shards

ENTRY = {
    "title": "New CT",
    "source": "Imaging Data Commons",
    "collection": "new_ct_of_somebody",
    "modality": ["CT", "SEG"],
    "release": "made here",
    "licence": LICENCE,
    "citation": "Nobody, 2026.",
    "doi": DOI,
    "paper": None,
    "num_series": 12,
    "size_gb": 0.1,
    "purpose": "a test",
    "num_shards": 3,
}
MASK = np.zeros((3, ROWS, COLUMNS), np.uint8)
MASK[1:, 10:20, 5:15] = 1
# The nodule of `write_chest_series`: x, y, z (LPS) and diameter [mm].
CHEST_NODULE = [225, 120, 100, 18]


@pytest.mark.slow
@pytest.mark.parametrize("is_new", [True, False], ids=["a new entry", "lung_tumours"])
def test_a_collection_is_downloaded_in_shards_and_turned_into_samples(project, tmp_path, is_new):
    """Six patients are served, each with three slices and a mask.

    With `is_new`, they are a collection that the user has added, and the masks are SEG. Otherwise
    they pose as the bundled lung_tumours, whose masks are RTSTRUCT.
    """
    register = project / "config" / "datasets.yaml"
    register.write_text(register.read_text() + yaml.safe_dump({"new_ct": ENTRY}))
    for number in range(1, 7):
        uid = f"1.2.826.6.{number}"
        masks = tmp_path / "made" / f"{uid}.9"
        tags = {"PatientID": f"P{number}", "StudyInstanceUID": f"{uid}.1"}
        tags |= {"FrameOfReferenceUID": "1.2.4", "SeriesInstanceUID": uid}
        paths = write_series(tmp_path / "made" / uid, [0.0, 1.0, 2.0], **tags)
        masks.mkdir()
        if is_new:
            mask_dataset = make_seg(paths, MASK, masks.name, StudyInstanceUID=f"{uid}.1")
        else:
            # 20 x 10 pixels in the slice at z = 1 mm, as many as MASK has. Pixels are 0.7 mm wide,
            # and the first one lies at (-20, -30) mm.
            corners_px = np.array([(4.5, 9.5), (24.5, 9.5), (24.5, 19.5), (4.5, 19.5)])
            corners_mm = corners_px * 0.7 - (20, 30)
            mask_dataset = make_rtstruct(uid, corners_mm.round(2).tolist(), 1.0, "GTV-1")
            mask_dataset.update(
                tags | {"SeriesInstanceUID": masks.name, "SOPInstanceUID": f"{uid}.8"}
            )
        mask_dataset.save_as(masks / "masks.dcm", enforce_file_format=True)
    collection = ENTRY["collection"] if is_new else "nsclc_radiomics"
    with public_collection(tmp_path / "made", collection) as source:
        if is_new:
            source |= {"kind": "collection", "collection": "new_ct", "structures": {"lesion": "."}}
        settings = {"source": source, "plan_shards": {"num_shards": 3}}
        if is_new:
            settings["make_samples"] = {"spacing_mm": [3, 2, 2]}
        (project / "config" / "new.yaml").write_text(yaml.safe_dump(settings))
        files = ("config/studies/lung_tumours.yaml", "config/new.yaml")
        call_steps(project, "samples", "--configfile", *files)
    results = project / "results/studies/lung_tumours"
    manifests = [*results.glob("download_images/*.manifest.csv")]
    assert len(manifests) == 3
    files_per_patient = 3 + 1  # slices, and the mask
    assert len(read_tables(manifests, "manifest")) == 6 * files_per_patient
    agreement = read_tables(
        results.glob("make_samples/*.structure_agreement.csv"), "structure_agreement"
    )
    # A voxel has 0.7 x 0.7 x 1 mm.
    assert agreement["volume_all_mm3"].tolist() == pytest.approx([MASK.sum() * 0.7 * 0.7] * 6)
    shards = sorted(results.glob("make_samples/*.h5"))
    assert open_shards(shards).image_unit == "HU"


@pytest.mark.parametrize("key", ["known", "ignore_regions"])
def test_both_studies_on_whole_lungs_list_the_same_spots(key):
    """A tumour that only one of them lists would be learned as background in the other."""
    masses = load_yaml(study_file(ROOT, "pretrained_lungs"))["source"][key]
    detector = load_yaml(study_file(ROOT, "pretrained_detector"))["source"][key]
    # In LIDC-IDRI's scans, the detector has LUNA16's marks instead.
    assert detector == {name: spots for name, spots in masses.items() if "LIDC" not in name}


@pytest.mark.slow
def test_pretrained_lungs_downloads_only_its_listed_series(project, tmp_path):
    """The collection has three chests, and the list names two."""
    listed = {"P0": "1.2.826.7.0", "P1": "1.2.826.7.1"}
    write_chests(tmp_path / "made", listed | {"P2": "1.2.826.7.2"})
    list_series(project / "config/pretrained_series.csv", listed)
    config = study_file(project, "pretrained_lungs")
    settings = load_yaml(config)
    settings["source"]["known"] = {patient: [CHEST_NODULE] for patient in listed}
    settings["source"]["ignore_regions"] = {"P0": [[85, 120, 100, 6]]}  # in the other lung
    config.write_text(yaml.safe_dump(settings))
    with public_collection(tmp_path / "made", "lctsc") as source:
        change(config, {"source": source, "plan_shards": {"num_shards": 1}})
        call_steps(project, "samples", "--study", "pretrained_lungs")
    results = project / "results/studies/pretrained_lungs"
    manifest = read_tables(results.glob("download_images/*.manifest.csv"), "manifest")
    assert set(manifest["series_uid"]) == set(listed.values())
    assert set(open_shards(results / "make_samples/shard00.h5").patient_id) == set(listed)


@pytest.mark.slow
def test_brain_tumours_become_samples_with_three_structures(project, tmp_path):
    """Generated, as the Imaging Data Commons has UPENN-GBM: four series and a SEG per patient."""
    for patient in (1, 2):
        series = ["t1 axial", "t1 axial stealth-post ", "Axial T2 tse", "t2_Flair_axial"]
        write_brain(tmp_path / "made", patient, series, SeriesDescription="AIMI tumour")
    # Each SEG moves to a folder of its own, since `public_collection` serves folders.
    for path in (tmp_path / "made").glob("*.seg.dcm"):
        folder = path.with_name(path.name.removesuffix(".seg.dcm") + ".9")
        folder.mkdir()
        path.rename(folder / "seg.dcm")
    with public_collection(tmp_path / "made", "upenn_gbm") as source:
        changes = {"source": source, "plan_shards": {"num_shards": 1}}
        change(study_file(project, "brain"), changes)
        call_steps(project, "samples", "--study", "brain")
    path = project / "results/studies/brain/make_samples/shard00.structure_agreement.csv"
    structures = read_table(path, "structure_agreement")["structure"]
    assert dict(structures.value_counts()) == dict.fromkeys(
        ("whole tumour", "tumour core", "enhancing tumour"), 2
    )


@pytest.mark.slow
def test_nlst501_is_downloaded_and_the_pretrained_model_is_compared_with_its_readers(
    project, tmp_path
):
    """Three patients have three nodules each, of which one is dropped for its single reader."""
    made = tmp_path / "made"
    shared = [Ball((14, 16, 32), 5), Ball((32, 34, 16), 4)]
    seen_by_one = Ball((34, 12, 38), 3)
    for patient in (100001, 100002, 100003):
        slices = write_ct(made, patient, [*shared, seen_by_one])
        for read, error_mm in enumerate((-0.6, -0.2, 0.2, 0.6)):
            masks = [ball._replace(radius_mm=ball.radius_mm + error_mm) for ball in shared]
            write_read(slices, patient, read, [seen_by_one, *masks] if read == 0 else masks)
    # A further series of the first patient has no annotations, and mustn't be downloaded.
    unread = {"SeriesInstanceUID": "1.2.9", "StudyInstanceUID": "1.2.840.4.100001"}
    write_series(made / "1.2.9", [0.0, 1.0], SeriesNumber=3, **unread)

    config = project / "config/studies/nlst501.yaml"
    with public_collection(made, "nlst") as source:
        change(config, {"source": source, "plan_shards": {"num_shards": 2}})
        output = call_steps(project, "--study", "nlst501", with_report=True, **ON_SIMULATED_GPU)

    results = project / "results/studies/nlst501"
    manifest = read_tables(results.glob("download_images/*.manifest.csv"), "manifest")
    assert manifest["series_uid"].nunique() == 3 * (1 + 4), "each scan that was read, and its reads"
    assert "device: cuda (simulated GPU" in output
    table = read_table(results / "judge_fifth_reader/fifth_reader.csv", "fifth_reader")
    # The endpoint "others" is the Dice with the consensus of the other readers.
    dice = table.set_index("endpoint").loc["others"]
    assert (dice["experiment"], dice["part"], dice["num_samples"]) == ("pretrained", "all", 6)
    assert min(dice["model"], dice["reader"]) > 0.7
    page = (results / "write_report/index.html").read_text()
    assert f"compared with <b>{dice['reader']:.2f}</b> for a reader" in page
    assert "the model and at least two readers segmented 3 patients" in page


@pytest.mark.parametrize("keep_dicom", ["true", "false"])
@pytest.mark.slow
def test_a_download_job_takes_its_share_with_or_without_keep_dicom(project, keep_dicom):
    settings = f"source={{kind: idc, keep_dicom: {keep_dicom}}}"
    (project / "config" / "few.yaml").write_text("plan_shards: {num_shards: 1}\n")
    flags = ("--configfile", "config/few.yaml", "--config", settings)
    result = snakemake(project, "-n", "results/download_images/shard00.csv", *flags)
    assert {"download_images:shard00"} <= planned_jobs(result)
    block = result.stdout.split("rule download_images:")[1].split("\n\n")[0]
    assert "download_share=500" in block
