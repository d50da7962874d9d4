"""Saving the quorum.yaml or the files.csv that `quorum inspect` writes changes nothing."""

import json

import pytest
from dicom_factory import write_series
from image_folders import write_brain
from labelled_folders import ORGAN, SLICE, ct, declare, made, photo, save

from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.file_table import to_csv
from quorum.folders.summary import final_rows, to_yaml

# The files of one image. Its patient is p, and its number among the patient's images is k.
LAYOUTS = {
    "mask folders": ["images/patient{p}_slice{k}.png", "masks/patient{p}_slice{k}.png"],
    "parts": ["{part}/images/P{p}_{k}.png", "{part}/masks/P{p}_{k}.png"],
    "readers": ["images/A{p}_{side}.png", "masks_ann/A{p}_{side}.png", "masks_bob/A{p}_{side}.png"],
    "suffixes": ["case{p}_{k}.png", "case{p}_{k}_mask.png"],
    "suffixes in classes": ["{kind}/P{p}_{k}.png", "{kind}/P{p}_{k}_mask.png"],
    "suffixes in patients": ["P{p}/x{k}.png", "P{p}/x{k}_mask.png"],
    "case files": ["P{p}_visit{k}/t1.nii", "P{p}_visit{k}/t2.nii", "P{p}_visit{k}/seg.nii"],
    "classes": ["{kind}/person{p}_{k}.png"],
    "classes in parts": ["{part}/{kind}/person{p}_{k}.png"],
    "only masks": ["mask_rater1/P{p}_{k}.png", "mask_rater2/P{p}_{k}.png"],
    "nnU-Net": ["imagesTr/pat{p}_{k}_0000.nii.gz", "labelsTr/pat{p}_{k}.nii.gz"],
    "BIDS": [
        "sub-{p}/ses-{k}/anat/sub-{p}_ses-{k}_T1w.nii.gz",
        "derivatives/labels/sub-{p}/ses-{k}/anat/sub-{p}_ses-{k}_T1w_seg.nii.gz",
    ],
    "YOLO": ["images/P{p}/x{k}.png", "labels/P{p}/x{k}.txt"],
    "labelme": ["P{p}_{k}.png", "P{p}_{k}.json"],
    "table of images": ["scans/x{n}.png"],
    "table of patients": ["images/x{n}.png", "masks/x{n}.png"],
    "data list": ["a/P{p}_{k}.nii.gz", "b/P{p}_{k}_seg.nii.gz"],
    "DICOM classes": ["{kind}/{n}/"],
    "DICOM with SEG": [],
}
IMAGES = [
    {
        "p": p,
        "k": k,
        "n": 2 * p + k,
        "side": ["OD", "OS"][k],
        "part": ["train", "test"][p // 2],
        "kind": ["ill", "well"][p % 2],
    }
    for p in range(4)
    for k in range(2)
]


def write_file(root, name, image, seed):
    path = root / name
    if name.endswith("/"):
        ids = {"SeriesInstanceUID": f"1.2.{seed}", "PatientID": f"P{image['p']}"}
        write_series(path, range(8), ct(seed), **ids)
    elif name.endswith(".txt"):
        made(path).write_text("0 0.5 0.5 0.2 0.2")
    elif name.endswith(".json"):
        shapes = [{"label": "cyst", "points": [[1, 1], [9, 1], [9, 9]]}]
        path.write_text(json.dumps({"shapes": shapes, "imageHeight": 36, "imageWidth": 40}))
    elif any(word in name for word in ("mask", "seg", "labels")):
        save(path, ORGAN if ".nii" in name else ORGAN[SLICE])
    else:
        save(path, ct(seed) if ".nii" in name else photo(seed))


def write_layout(root, layout):
    files = [[name.format(**image) for name in LAYOUTS[layout]] for image in IMAGES]
    for image, names in zip(IMAGES, files, strict=True):
        for number, name in enumerate(names):
            write_file(root, name, image, 10 * image["n"] + number)
    if layout.startswith("table"):
        # One more image has no patient.
        for name in LAYOUTS[layout]:
            write_file(root, name.format(n=9), {}, 99)
        rows = ["x{n}.png,H{p},{kind}".format(**image) for image in IMAGES] + ["x9.png,,ill"]
        header = "image,MRN,class" if layout == "table of images" else "name,MRN,sex"
        (root / "cases.csv").write_text("\n".join([header, *rows]))
    elif layout == "nnU-Net":
        declare(root, {"organ": 1})
    elif layout == "data list":
        entries = [{"image": image, "label": mask} for image, mask in files]
        (root / "list.json").write_text(json.dumps({"training": entries}))
    elif layout == "DICOM with SEG":
        for patient in range(4):
            write_brain(root, patient, ["t1"])


def meaning_of(description):
    cases = {
        case.name: (
            (case.patient, case.published_part, case.category, case.labels, case.images),
            sorted((mask.path, mask.reader, mask.structure) for mask in case.masks),
        )
        for case in description.cases
    }
    legend = description.legend
    return cases, legend.channels, legend.structures, legend.readers, description.left_out


@pytest.mark.parametrize("layout", LAYOUTS)
def test_what_inspect_offers_to_save_changes_nothing(tmp_path, layout):
    write_layout(tmp_path, layout)
    first = describe_folder(tmp_path, needs_images=None)
    assert len({case.patient for case in first.cases}) == 4
    offered = {"quorum.yaml": to_yaml(first), "files.csv": to_csv(final_rows(first))}
    for names in ["quorum.yaml"], ["files.csv"], list(offered):
        for name in names:
            (tmp_path / name).write_text(offered[name], encoding="utf-8")
        assert meaning_of(describe_folder(tmp_path, needs_images=None)) == meaning_of(first), names
        for name in names:
            (tmp_path / name).unlink()


@pytest.mark.parametrize(
    "images", ["images/patient1{case}.png", "images/{case}_slice{patient}.png"]
)
def test_patterns_that_contradict_the_saved_table_are_not_ignored(tmp_path, images):
    write_layout(tmp_path, "mask folders")
    (tmp_path / "files.csv").write_text(to_csv(final_rows(describe_folder(tmp_path))))
    (tmp_path / "quorum.yaml").write_text(f"images: '{images}'")
    with pytest.raises(InputError, match="say different things"):
        describe_folder(tmp_path)
