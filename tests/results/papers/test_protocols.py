"""The protocols' parts on known answers, and the protocols on the real files."""

import gzip
import shutil

import numpy as np
import pytest
from square_contours import square

from quorum.core.errors import InputError
from quorum.results.evaluation.reader_overlap import AnnotatedNodule, mean_over_pairs
from quorum.results.papers.measuring import PaperInputs
from quorum.results.papers.paper import find_paper
from quorum.results.papers.verdicts import Reproduction
from scripts.evaluate.run_paper import run_paper


def test_a_nodules_overlap_is_the_mean_over_its_pairs():
    # The contours enclose 4 x 4, 4 x 4 and 2 x 2 pixels.
    readers = [[square(10, side=5)], [square(10, side=5)], [square(10, side=3)]]
    nodule = AnnotatedNodule("a", readers, np.array([0.0, 1.0]), (1.0, 1.0, 1.0))
    assert mean_over_pairs(nodule, "iou") == pytest.approx((1 + 0.25 + 0.25) / 3)


def test_a_submission_with_series_numbers_is_mapped_to_uids_and_scored(tmp_path):
    header = "seriesuid,coordX,coordY,coordZ,diameter_mm\n"
    # The two files correspond line by line: series 1.1 has the number 20, and 1.2 has 3.
    (tmp_path / "seriesuids.csv").write_text("1.1\n1.2\n")
    (tmp_path / "newseriesuids.csv").write_text("00020\n00003\n")
    (tmp_path / "annotations.csv").write_text(f"{header}1.1,0,0,0,10\n1.2,50,0,0,10\n")
    (tmp_path / "annotations_excluded.csv").write_text(f"{header}1.2,90,0,0,-1\n")
    submission = "seriesuid\tcoordX\tcoordY\tcoordZ\tprobability\n"
    submission += "3\t90\t0\t0\t0.9\n20\t1\t0\t0\t0.8\n3\t50\t0\t0\t0.7\n"
    (tmp_path / "dpn26bs32.csv").write_text(submission)
    protocol = find_paper("zhu2018").protocol

    measurements = protocol.measure(PaperInputs(files=tmp_path))
    # The strongest candidate lies on an excluded finding, and the other two on the nodules.
    assert measurements["cpm"].value == 1
    # Without exclusions, it is a false positive: 1/2 per scan before any nodule is found. The CPM
    # is the mean sensitivity at seven such rates, and at the lowest two (1/8, 1/4) that is 0.
    assert measurements["cpm_without_exclusions"].value == pytest.approx(5 / 7)

    (tmp_path / "dpn26bs32.csv").write_text(f"{submission}4\t0\t0\t0\t0.1\n")
    with pytest.raises(InputError, match="unknown series 4"):
        protocol.measure(PaperInputs(files=tmp_path))


@pytest.mark.parametrize("paper", ["setio2017", "zhu2018"])
def test_a_protocol_without_its_inputs_says_so(paper, tmp_path):
    with pytest.raises(InputError, match="paper needs --"):
        run_paper(protocol=find_paper(paper).protocol, out_measurements=tmp_path / "a.csv")


@pytest.mark.slow
def test_deeplungs_candidates_score_as_in_the_challenges_script(real_data, tmp_path):
    for name in ("annotations.csv", "annotations_excluded.csv", "seriesuids.csv"):
        shutil.copy(real_data / "luna16" / name, tmp_path)
    packed = (real_data / "luna16/submission_deeplung.csv.gz").read_bytes()
    (tmp_path / "dpn26bs32.csv").write_bytes(gzip.decompress(packed))
    protocol = find_paper("zhu2018").protocol.replace(series_numbers=None)
    measurements = protocol.measure(PaperInputs(files=tmp_path))
    reproduction = Reproduction("zhu2018", find_paper("zhu2018"), measurements)
    assert reproduction.count_statuses() == {"reproduced": 8}
    cpm = measurements["cpm"]
    # What LUNA16's evaluation script gives for these candidates.
    assert cpm.value == pytest.approx(0.841966, abs=1e-6)
    assert cpm.low < cpm.value < cpm.high
