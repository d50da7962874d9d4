"""The names in the setting `channels` go to the files that they stand for."""

import numpy as np
import pytest
from labelled_folders import ORGAN, ct, describe, save

from quorum.folders.files.channel_order import in_declared_order


@pytest.mark.parametrize(
    ("declared", "expected"),
    [
        (["T2", "ADC"], ["t2w", "adc"]),
        (["PET", "CT"], ["SUV", "CTres"]),
        (["T1ce", "T1", "FLAIR"], ["t1ce", "t1", "flair"]),
        (["T2", "ADC"], ["0000", "0001"]),
    ],
)
def test_names_match_in_any_case_or_by_their_start_and_else_by_order(declared, expected):
    assert in_declared_order(expected[::-1], declared) == expected


def test_a_unit_goes_to_its_own_file_though_the_names_differ_in_case(tmp_path):
    for case in range(2):
        save(tmp_path / f"p{case}/ct.nii", ct(case))
        save(tmp_path / f"p{case}/pet.nii", np.float32(np.abs(ct(case)) / 100))
        save(tmp_path / f"p{case}/seg.nii", ORGAN)
    patterns = {"images": "{case}/{channel}.nii", "masks": "{case}/seg.nii"}
    description = describe(tmp_path, **patterns, channels={"PET": "SUV", "CT": "HU"})
    assert [channel.name for channel in description.channels] == ["PET", "CT"]
    assert description.cases[0].images[0].endswith("pet.nii")
