"""PraNet's bundle and its measure, and TransFuse's table from a tiny bundle."""

import numpy as np
import pytest
from PIL import Image
from workflow_copy import call_steps, change, experiment_file, study_file

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.results.papers.measuring import Measurement
from quorum.results.papers.paper import find_paper
from quorum.results.papers.verdicts import Reproduction
from quorum_network_zoo.papers.protocols.polyp_study.overlaps import count_overlaps
from quorum_network_zoo.papers.protocols.polyp_study.scoring import score_image, score_maps

SIZE = (56, 72)


def write_frame(folder, name, seed):
    """Write a noisy image with a bright disc, and its mask; return the mask."""
    rng = np.random.default_rng(seed)
    rows, columns = np.indices(SIZE)
    is_polyp = np.hypot(rows - rng.uniform(20, 36), columns - rng.uniform(20, 52)) < 14
    image = rng.integers(40, 100, (*SIZE, 3)) + is_polyp[..., None] * [140, 90, 60]
    for kind, pixels in (("images", image), ("masks", 255 * is_polyp)):
        (folder / kind).mkdir(parents=True, exist_ok=True)
        Image.fromarray(np.uint8(pixels)).save(folder / kind / f"{name}.png")
    return is_polyp


@pytest.fixture
def bundle(tmp_path):
    """A bundle without Kvasir's and ETIS' test sets."""
    root = tmp_path / "bundle"
    for number in range(1, 9):
        write_frame(root / "TrainDataset", number, seed=number)
    test_frames = {"CVC-ClinicDB": (9, 20), "CVC-ColonDB": (31, 32, 33), "CVC-300": (33, 40)}
    for test_set, numbers in test_frames.items():
        for number in numbers:
            write_frame(root / "TestDataset" / test_set, number, seed=number)
    return root


def test_the_papers_measure_is_the_mean_over_256_thresholds_of_the_stretched_map():
    rng = np.random.default_rng(0)
    reference = rng.random(SIZE) < 0.3
    probability = 0.1 + 0.2 * reference + 0.15 * rng.random(SIZE)
    stretched = np.rint(255 * (probability - probability.min()) / np.ptp(probability))
    masks = [stretched >= level for level in range(256)]
    dices = [2 * (mask & reference).sum() / (mask.sum() + reference.sum()) for mask in masks]
    ious = [(mask & reference).sum() / (mask | reference).sum() for mask in masks]

    scores = score_image(probability, mask=reference, reference=reference)
    assert scores == pytest.approx((np.mean(dices), np.mean(ious), 0, 1))


def test_a_map_without_any_contrast_only_scores_at_the_lowest_threshold():
    reference = np.array([[True, False]])
    scores = score_image(np.zeros((1, 2)), mask=~reference, reference=reference)
    assert scores.mean_dice == pytest.approx(2 / 3 / 256)


def test_the_frames_that_the_sets_share_are_counted(bundle):
    counts = {name: measurement.value for name, measurement in count_overlaps(bundle).items()}
    assert (counts["CVC-ClinicDB/beside_training"], counts["CVC-ClinicDB/images"]) == (1, 2)
    assert (counts["CVC-300/in_colondb"], counts["CVC-300/images"]) == (1, 2)
    assert np.isnan(counts["Kvasir/images"])


def test_a_frame_without_a_stored_map_is_left_out_and_one_without_a_mask_is_refused(bundle):
    maps = bundle / "maps/CVC-ColonDB"
    maps.mkdir(parents=True)
    masks = bundle / "TestDataset/CVC-ColonDB/masks"
    Image.open(masks / "31.png").save(maps / "31.png")
    measured = score_maps("other", bundle / "maps", bundle)
    assert measured["other/CVC-ColonDB/images"].value == 1
    assert measured["other/CVC-ColonDB/dice"].value == 1
    (masks / "32.png").unlink()
    with pytest.raises(InputError, match="such as 32"):
        score_maps("other", bundle / "maps", bundle)


@pytest.mark.parametrize(
    ("name", "status"), [("zhang2021", "reproduced"), ("zhang2021_cpu", "compared")]
)
def test_only_the_full_protocol_can_reproduce_transfuses_figures(name, status):
    paper = find_paper(name)
    measured = {figure.measurement: Measurement(figure.published) for figure in paper.figures}
    statuses = {
        (verdict.figure.kind, verdict.status)
        for verdict in Reproduction(name, paper, measured).verdicts()
    }
    assert statuses == {("trained", status), ("rescored", "reproduced")}


@pytest.mark.slow
def test_a_tiny_bundle_gives_the_table_in_which_a_missing_set_is_not_run(project, bundle):
    change(study_file(project, "polyps_cpu"), {"source": {"side_px": 64}})
    short = {"crop_vox": [1, 64, 64], "batch_size": 4, "max_steps": 80, "validate_every_steps": 80}
    for name in ("polyps_transfuse_cpu", "polyps_default"):
        change(experiment_file(project, name), short)
    copies = f"download_files={{copies: {{zhang2021_cpu: {bundle}}}}}"
    table = "results/run_paper/zhang2021_cpu.csv"
    call_steps(project, table, "--config", "papers=[zhang2021_cpu]", copies)

    rows = read_table(project / table, "paper_measurements")
    measured = {row.measurement: Measurement(row.value) for row in rows.itertuples()}
    assert measured["transfuse/CVC-ColonDB/dice"].value > 0.6
    assert measured["transfuse/CVC-ColonDB/mask_dice"].value > 0.8
    reproduction = Reproduction("zhang2021_cpu", find_paper("zhang2021_cpu"), measured)
    statuses = {verdict.figure.name: verdict.status for verdict in reproduction.verdicts()}
    assert statuses["ColonDB: mean Dice"] == "compared"
    assert statuses["ETIS: mean Dice"] == "not run"
    assert len(reproduction.caveat_rows()) == 3 * 5 + 2 * 2
