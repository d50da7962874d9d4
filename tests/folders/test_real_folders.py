"""Folders that other programs wrote, each with the few lines that it needs.

They are in `folders` below the real data. Without them, these tests are skipped.
"""

import pytest
import yaml

from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder

pytestmark = pytest.mark.slow

# By name: the lines of its quorum.yaml, and its numbers of cases, patients, readers and structures.
READ = {
    "bids_spine": ("", (7, 3, 1, 3)),
    "brats15": (
        "images: '{part}/{case}/{channel}_subtrMeanDivStd.nii.gz'\n"
        "masks: '{part}/{case}/OTMultiClass.nii.gz'",
        (6, 6, 1, 4),
    ),
    "coco": ("", (3, 3, 1, 6)),
    "dcmqi_23x38": ("", (1, 1, 1, 1)),
    # Of its three slices, the middle one has no label.
    "dcmqi_labelmap": ("empty_slices: background", (1, 1, 1, 1)),
    "dcmqi_liver": ("", (1, 1, 1, 1)),
    "dcmqi_overlaps": ("", (1, 1, 1, 5)),
    "ibsi_phantom_dcm": ("", (1, 1, 1, 1)),
    "ibsi_phantom_nii": ("", (1, 1, 1, 1)),
    "ibsi_sts_dcm": ("images: '{patient}/CT/image/*.dcm'", (3, 3, 1, 1)),
    "isbi": (
        "images: 'train/image/{case}.png'\nmasks: 'train/label/{case}.png'\nbackground: 255",
        (30, 30, 1, 1),
    ),
    "labelme_json": ("", (3, 3, 1, 6)),
    "labelme_voc": (
        "images: 'JPEGImages/{case}.jpg'\nmasks: 'SegmentationClass/{case}.png'\nignore: 255",
        (3, 3, 1, 20),
    ),
    "lung4d": ("", (1, 1, 1, 4)),
    "panoptica": ("masks: '{reader}.nii.gz'\nstructures: {spine: null}", (1, 1, 2, 1)),
    "picai_gland": ("", (12, 12, 2, 1)),
    "picai_lesion": (
        "masks: '{reader}/*/{patient}_{case}.nii.gz'\nstructures: {lesion: null}",
        (40, 40, 2, 1),
    ),
    "pyradiomics": ("", (3, 3, 1, 1)),
    "rtkit": ("", (1, 1, 1, 7)),
    "rtutils": ("", (1, 1, 1, 1)),
    "slicerio": ("", (1, 1, 1, 7)),
    "totalseg_dir": (
        "images: example_ct_sm.nii.gz\nmasks: 'example_seg_fast/{structure}.nii.gz'",
        (1, 1, 1, 117),
    ),
    "totalseg_ml": ("masks: 'example_{reader}.nii.gz'", (1, 1, 2, None)),
}
REFUSED = {
    "cvat_xml": "CVAT's XML",
    "dicompyler": "a single slice",
    "itksnap": "4D masks",
    "qa_ct_ge": "no mask",
    "qa_ct_philips": "no mask",
    "totalseg_dcm": "SOPInstanceUID",
}


def describe(real_data, name, lines=""):
    root = real_data.optional(f"folders/{name}")
    settings = FolderSettings(**yaml.safe_load(lines) or {})
    return describe_folder(root, settings, needs_images=None)


@pytest.mark.parametrize("name", READ)
def test_a_folder_is_read_rightly_with_a_few_lines(real_data, name):
    lines, (*expected, num_structures) = READ[name]
    description = describe(real_data, name, lines)
    patients = {case.patient for case in description.cases}
    assert [len(description.cases), len(patients), len(description.readers)] == expected
    assert num_structures in (None, len(description.structures))


@pytest.mark.parametrize(("name", "fault"), REFUSED.items())
def test_a_folder_is_refused_by_its_format_or_fault(real_data, name, fault):
    with pytest.raises(InputError, match=fault):
        describe(real_data, name).require_cases()
