"""Low dose: known discs, noise by dose, and what restoration is judged by."""

import numpy as np
import pandas as pd
import pytest
import write_report
from needs import quick_only
from report_inputs import MADE_BY

from quorum.core.errors import InputError
from quorum.core.table_schemas import column_names
from quorum.core.tables import write_table
from quorum.datasets import low_dose, phantom_lungs
from quorum.datasets.phantom.dose import (
    ITERATIVE,
    SHARP,
    SOFT,
    at_dose,
    count_photons,
    project,
    reconstruct,
    spreads,
)
from quorum.datasets.phantom_lungs import NOISE_HU
from quorum.tasks.restoration import FIELD_MM, FULL, LOW, RESTORED, Task, cut_nodules

PIXEL_MM = 2.0


def disc(radius_mm=120.0, hu=0.0, num_pixels=128):
    """Return a slice (y, x) with a disc of water in air, with a dense rod in it."""
    y, x = (np.mgrid[:num_pixels, :num_pixels] - (num_pixels - 1) / 2) * PIXEL_MM
    image = np.where(np.hypot(x, y) < radius_mm, hu, -1000.0)
    return np.where(np.hypot(x - 40, y) < 15, 300.0, image)


@pytest.mark.parametrize("kernel", [SHARP, SOFT, ITERATIVE])
def test_known_discs_are_reconstructed(kernel):
    image = disc()
    found = reconstruct(project(image, PIXEL_MM), image.shape, PIXEL_MM, kernel) - 1000
    middle, rod = found[60:68, 60:68], found[60:68, 80:88]
    assert middle.mean() == pytest.approx(0, abs=20)
    assert rod.mean() == pytest.approx(300, abs=60 if kernel == ITERATIVE else 25)


@pytest.fixture(scope="module")
def phantom():
    """Return a sample of phantom lungs, with some slices."""
    source = {**low_dose.KEYS, "root": None, "num_scans": 1}
    (row,) = phantom_lungs.list_samples(source).to_dict("records")
    sample = phantom_lungs.read_sample(source, row)
    sample.image = sample.image[:, 50:80]
    return sample


def noise_hu(image, low) -> float:
    """Return a scan's noise at a low dose, where the full dose shows little else."""
    spread, mean = spreads(image)
    is_plain = (mean > -950) & (spread > 0) & (spread < 1.25 * NOISE_HU)
    assert is_plain.sum() > 100
    return float(np.sqrt(np.square(spreads(low)[0][is_plain]).mean()))


@pytest.mark.parametrize("kernel", quick_only([SHARP, SOFT, ITERATIVE], SHARP))
def test_a_quarter_of_the_dose_has_twice_the_noise(phantom, kernel):
    image = phantom.image[0]
    low = at_dose(image, (PIXEL_MM,) * 3, 0.25, np.random.default_rng(0), kernel, electronic=0.0)
    assert (low.shape, low.dtype) == (image.shape, np.int16)
    assert noise_hu(image, low) / noise_hu(image, image) == pytest.approx(2, rel=0.1)


@pytest.mark.parametrize("kernel", [SHARP, SOFT])
@pytest.mark.slow
def test_a_tenth_of_the_dose_has_the_noise_of_such_a_scan(kernel):
    """Its noise is that of the same scanner at full dose: neither white nor the same everywhere."""
    plain, random = np.where(disc() == 300, 0, disc()), np.random.default_rng(0)
    rays = project(plain, PIXEL_MM)
    noise = [
        reconstruct(count_photons(rays, 1.5e6, random, 0.0) - rays, plain.shape, PIXEL_MM, kernel)
        for _ in range(12)
    ]
    image = np.rint(plain + noise).astype(np.int16)
    low = at_dose(image, (PIXEL_MM,) * 3, 0.1, random, kernel, electronic=0.0)
    ratio = (low - plain)[:, plain == 0].std() / (image - plain)[:, plain == 0].std()
    assert ratio == pytest.approx(np.sqrt(10), rel=0.1)


@pytest.mark.slow
def test_electronic_noise_matters_at_a_very_low_dose(phantom):
    noise = [
        noise_hu(phantom.image[0], at_dose(phantom.image[0], (PIXEL_MM,) * 3, 0.01,
                                           np.random.default_rng(0), SHARP, electronic))
        for electronic in (0.0, 30.0)
    ]  # fmt: skip
    assert noise[1] > 1.1 * noise[0]


@pytest.mark.parametrize("wrong", [{"dose": 25}, {"dose": 0}, {"kernel": "Soft"}])
def test_an_impossible_dose_or_kernel_is_refused(wrong):
    with pytest.raises(InputError, match="a share of the full dose"):
        low_dose.list_samples({**low_dose.KEYS, "root": None, **wrong})


@pytest.mark.slow
def test_a_real_scan_gets_a_low_dose_too(real_data):
    source = {**low_dose.KEYS, "root": str(real_data), "lungs": "lidc-dicom/*1", "dose": 0.1}
    (row,) = low_dose.list_samples(source).to_dict("records")
    sample = low_dose.read_sample(source, row)
    lungs, low = sample.readers[0] > 0, sample.labels["low_dose"]
    assert low.shape == sample.image[0].shape
    assert 10 < np.std((low - sample.image[0])[lungs].astype(float)) < 300


def test_the_share_given_back_counts_nodules():
    """Of four nodules, low dose loses two; one of them is given back, and one mark is new."""
    rows = []
    found = {FULL: 4, LOW: 2, RESTORED: 3}
    for version, count in found.items():
        shared = {
            "version": version,
            "seed": 0,
            "patient_id": "a",
            "sample_id": "a",
            "error_hu": 1.0,
        }
        for k in range(4):
            place = {"center_x_mm": 50.0 * k, "center_y_mm": 0.0, "center_z_mm": 0.0}
            about = {"diameter_mm": 10.0, "num_readers": 4.0, "volume_mm3": 500.0}
            about["suspicion"] = 3.0 if version == FULL else 2.5
            rows.append({**shared, **place, **about, "subject": "nodule"})
            if k < count:
                rows.append({**shared, **place, "subject": "network", "probability": 0.9})
        if version == RESTORED:
            place = {"center_x_mm": 0.0, "center_y_mm": 300.0, "center_z_mm": 0.0}
            rows.append({**shared, **place, "subject": "network", "probability": 0.9})
    scores = pd.DataFrame(rows).assign(experiment="a", data_kind="phantom")
    # On the test set, the models of several folds read the same scan.
    scores = pd.concat([scores.assign(fold=fold) for fold in range(3)], ignore_index=True)
    table = Task({"settings": {}}).summarize(scores, resamples=20, seed=0)["dose_summary"]
    share = table[table["measure"] == "share given back"]["value"].item()
    restored = table.set_index(["version", "measure"]).loc[(RESTORED, "nodules found")]
    assert share == 0.5
    assert (restored["num_scans"], restored["num_nodules"]) == (1, 4)
    assert (restored["num_erased"], restored["num_invented"]) == (1, 1)
    assert (restored["suspicion"], restored["suspicion_error"]) == (2.5, 0.5)


@pytest.mark.parametrize(
    ("ends", "words"),
    [((None, None), "there is no interval"), ((0.6, 0.9), "at least half"),
     ((0.1, 0.4), "less than half"), ((0.1, 0.9), "whether it is half can’t be told")],
)  # fmt: skip
@pytest.mark.slow
def test_the_report_says_whether_half_was_given_back(ends, words, tmp_path):
    shared = {"experiment": "a", "data_kind": "phantom", "num_nodules": 9, "num_scans": 4,
              "num_erased": 1, "num_invented": 2}  # fmt: skip
    found = {FULL: 0.9, LOW: 0.5, RESTORED: 0.7}
    rows = [{**shared, "version": version, "measure": "nodules found", "value": value}
            for version, value in found.items()]  # fmt: skip
    rows.append({**shared, "version": RESTORED, "measure": "share given back", "value": 0.5,
                 "low": ends[0], "high": ends[1]})  # fmt: skip
    columns = column_names("dose_summary")
    path = tmp_path / "dose_summary.csv"
    write_table(pd.DataFrame(rows, columns=columns), path, "dose_summary", MADE_BY)
    write_report.main(["--tables", str(path), "--out-report", str(tmp_path / "report")])
    page = (tmp_path / "report" / "index.html").read_text()
    assert "<b>50\N{NO-BREAK SPACE}%</b> of them" in page
    assert words in page


def test_a_nodule_is_outlined_in_its_ball_at_1_mm():
    """A ball with a diameter of 12 mm on a grid of 2 mm, beside a vessel."""
    grid = np.stack(np.meshgrid(*[np.arange(30)] * 3, indexing="ij")) * 2.0
    image = np.where(np.linalg.norm(grid - 30, axis=0) <= 6, 0, -900)
    image[:, 22:24] = 0
    box = [12, 12, 12, 19, 19, 19]
    hu, outline = cut_nodules(image, np.array([box, [np.nan] * 6]), (2.0, 2.0, 2.0))
    assert hu.shape == outline.shape == (1, FIELD_MM, FIELD_MM, FIELD_MM)
    assert outline.sum() == pytest.approx(np.pi / 6 * 12**3, rel=0.25)
