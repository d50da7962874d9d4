"""Validate the fifth-reader test on LIDC-IDRI's contours, with a radiologist as the model.

    python tests/bench/bench_fifth_reader.py --out-figure docs/images/fifth_reader_validation.svg

It needs pylidc, and lidc-vois/volumes.csv and lidc-xml of the test data. Each simulated study draws
patients with all their cases, and gives each case's radiologists their roles at random. So the
model is exactly as good as a reader, and its true advantage is 0. The cases are single nodules for
overlap, size and boundary, and whole scans for lesions.
"""

import itertools
import os
import re
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import tyro

from quorum.agreement.fifth_reader.endpoints import (
    ENDPOINTS,
    PLANNED_BOOTSTRAP,
    QUESTIONS,
    CaseVotes,
    Criteria,
    advantage_of,
    case_terms,
    combine,
    resampled_advantages,
)
from quorum.agreement.fifth_reader.judging import judge
from quorum.agreement.fifth_reader.power import STUDY_SIZES, estimate_power
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.votes import Votes
from quorum.data.datasets.lidc import pylidc_database
from quorum.data.datasets.lidc.marks import z_by_series
from quorum.data.datasets.lidc.xml_files import read_members
from quorum.data.datasets.lidc.xml_parser import Session, parse_message
from quorum.images.contours import (
    SliceContour,
    annotation_mask,
    contour_box,
    contours_by_annotation,
)
from quorum.metrics.bootstrap import INTERVAL
from quorum.results.evaluation.reader_overlap import AnnotatedNodule

READERS = ("a", "b", "c", "d")
DEFAULTS = ComparisonConfig()
BOOTSTRAP = replace(PLANNED_BOOTSTRAP, resamples=2000, seed=0)
CRITERIA = Criteria(DEFAULTS.margin_dice, DEFAULTS.margin_volume, bootstrap=BOOTSTRAP)
QUICK = replace(CRITERIA, bootstrap=replace(BOOTSTRAP, resamples=500))
WITH_BOUNDARY = replace(QUICK, margin_boundary=DEFAULTS.margin_boundary)
WITH_LESIONS = replace(QUICK, margin_lesions=DEFAULTS.margin_lesions)
SIZES = STUDY_SIZES[:-1]
PILOT_PATIENTS = 50
NUM_SITES = 13


def main(num_studies: int = 2000, num_pilots: int = 50, out_figure: Path | None = None):
    """Print coverage, errors and power, by the number of readers beside the model and patients."""
    data = Path(os.environ.get("QUORUM_REAL_DATA", "data/tests"))
    nodules, scans = read_nodules(data), read_whole_scans(data)
    table = validate(nodules, CRITERIA, ("overlap", "size"), SIZES, num_studies, num_pilots)
    validate(scans, WITH_LESIONS, ("lesions",), STUDY_SIZES[1:], num_studies, num_pilots // 5)
    validate(nodules, WITH_BOUNDARY, ("boundary",), SIZES, num_studies, num_pilots // 5)
    print(whole_verdicts(nodules, np.random.default_rng(0)).to_string())
    if out_figure:
        draw(table, out_figure)


def validate(
    cases: list[CaseVotes],
    criteria: Criteria,
    questions: tuple[str, ...],
    sizes: tuple[int, ...],
    num_studies: int,
    num_pilots: int,
) -> pd.DataFrame:
    """Print and return how some of the criteria's questions fare in studies of these sizes."""
    num_patients = len({case.patient for case in cases})
    print(" and ".join(questions), "on", len(cases), "cases of", num_patients, "patients")
    generator = np.random.default_rng(0)
    rows = []
    for num_readers in (2, 3):
        population = Population(cases, criteria, num_readers, generator)
        predicted = np.array([population.predict_from_pilot() for _ in range(num_pilots)])
        for size in sizes:
            predictions = predicted[:, STUDY_SIZES.index(size)]
            row = {"readers": num_readers, "patients": size}
            row |= population.test(questions, size, num_studies)
            row["predicted"] = np.median(predictions)
            row["median error"] = np.median(np.abs(predictions - row["passes all"]))
            rows.append(row)
    table = pd.DataFrame(rows)
    print(table.round(3).to_string(index=False), flush=True)
    return table


def read_nodules(data: Path) -> list[CaseVotes]:
    """Return the votes of the nodules with four readers, on their scans' own grids."""
    table = pd.read_csv(data / "lidc-vois/volumes.csv").query("num_annotations == 4")
    ids = table["annotation_ids"].str.split()
    contours = contours_by_annotation(pylidc_database.read_contours(), set(ids.explode()))
    slice_z_mm = z_by_series(pylidc_database.read_slices())
    pixel_mm = pylidc_database.read_scans().set_index("series_uid")["pixel_spacing_mm"]
    nodules = []
    for row, own_ids in zip(table.itertuples(), ids, strict=True):
        z_mm = slice_z_mm[row.series_uid]
        spacing_mm = (np.median(np.diff(z_mm)), *[pixel_mm[row.series_uid]] * 2)
        drawn = AnnotatedNodule(
            row.file, [contours[annotation_id] for annotation_id in own_ids], z_mm, spacing_mm
        )
        # With a single slice, the masks would count as 2D.
        padded = np.pad(drawn.rasterize()[0], ((0, 0), (0, 1), (0, 0), (0, 0)))
        masks = dict(zip(READERS, padded, strict=True))
        votes = Votes.count(masks, {}, np.array(spacing_mm))
        nodules.append(CaseVotes(row.file, row.patient_id, "nodule", votes))
    return nodules


def read_whole_scans(data: Path) -> list[CaseVotes]:
    """Return the votes of each scan of these patients, with all that its four readers outlined."""
    table = pd.read_csv(data / "lidc-vois/volumes.csv")
    patients = dict(zip(table["series_uid"], table["patient_id"], strict=True))
    slice_z_mm = z_by_series(pylidc_database.read_slices())
    pixel_mm = pylidc_database.read_scans().set_index("series_uid")["pixel_spacing_mm"]
    scans = {}
    for name, content in read_members(data / "lidc-xml/tcia-lidc-xml.tar.xz").items():
        uid_match = re.search(rb"<SeriesInstanceUid>([\d.]+)", content)
        if not uid_match or (uid := uid_match[1].decode()) not in patients:
            continue
        sessions = parse_message(name, content).sessions
        if len(sessions) == len(READERS):
            z_mm = slice_z_mm[uid]
            masks = squeezed_masks([outlined_voxels(session, z_mm) for session in sessions])
            spacing_mm = np.array([np.median(np.diff(z_mm)), pixel_mm[uid], pixel_mm[uid]])
            votes = Votes.count(dict(zip(READERS, masks, strict=True)), {}, spacing_mm)
            scans[uid] = CaseVotes(uid, patients[uid], "nodule", votes)
    return list(scans.values())


def outlined_voxels(session: Session, slice_z_mm: np.ndarray) -> np.ndarray:
    """Return the indices (voxels, 3) of all that a reader outlined. Points are not outlines."""
    voxels = [np.zeros((0, 3), int)]
    for mark in session.marks:
        contours = [
            SliceContour(roi.z_mm, roi.is_inclusion, np.array(roi.rows), np.array(roi.columns))
            for roi in mark.readable_rois
            if len(roi.rows) > 2
        ]
        if mark.is_nodule and contours:
            box = contour_box(contours, slice_z_mm)
            starts = [start for start, _ in box]
            voxels.append(np.argwhere(annotation_mask(contours, slice_z_mm, box)) + starts)
    return np.concatenate(voxels)


def squeezed_masks(voxels_by_reader: list[np.ndarray]) -> np.ndarray:
    """Return masks (readers, z, y, x) in which each empty stretch is one voxel long.

    That keeps all overlaps and lesions, but not the distances.
    """
    readers = np.repeat(range(len(voxels_by_reader)), list(map(len, voxels_by_reader)))
    indices = []
    for along_axis in np.concatenate(voxels_by_reader).T:
        used, positions = np.unique(along_axis, return_inverse=True)
        steps = np.minimum(np.diff(used, prepend=used[0]), 2)
        indices.append(np.cumsum(steps)[positions])
    masks = np.zeros((len(voxels_by_reader), *(np.max(indices, axis=1) + 2)), bool)
    masks[readers, *indices] = True
    return masks


def whole_verdicts(nodules: list[CaseVotes], generator: np.random.Generator) -> pd.DataFrame:
    """Count what the safeguards do to a radiologist, in 50 studies of 100 patients at 13 sites."""
    patients = sorted({nodule.patient for nodule in nodules})
    rows = []
    for num_readers, _ in itertools.product((2, 3), range(50)):
        chosen = set(generator.choice(patients, 100, replace=False))
        cases = []
        for nodule in nodules:
            if nodule.patient in chosen:
                *others, model = generator.permutation(READERS).tolist()
                votes = nodule.votes.select(others[:num_readers], [model])
                votes = replace(votes, readers=READERS[:num_readers], models=("model",))
                cases.append(replace(nodule, votes=votes))
        site_of = {patient: generator.integers(NUM_SITES) for patient in sorted(chosen)}
        sites = defaultdict(list)
        for case in cases:
            sites[f"site: {site_of[case.patient]}"].append(case.name)
        judgement = judge(cases, WITH_BOUNDARY, sites)
        by_intervals = combine(result.answer for result in judgement.results)
        rows.append((num_readers, by_intervals, judgement.shared["verdict"]))
    return pd.DataFrame(rows, columns=["readers", "intervals", "verdict"]).value_counts(sort=False)


class Population:
    """All patients, with every way of choosing the model and the readers in each case."""

    def __init__(
        self,
        cases: list[CaseVotes],
        criteria: Criteria,
        num_readers: int,
        generator: np.random.Generator,
    ):
        self.criteria = criteria
        self.generator = generator
        self.num_readers = num_readers
        self.by_patient = pd.Series(cases).groupby([case.patient for case in cases]).agg(list)
        roles = [
            (readers, [model])
            for readers in itertools.combinations(READERS, num_readers)
            for model in READERS
            if model not in readers
        ]
        terms = np.array(
            [
                case_terms([case.votes.select(*role) for role in roles])
                for patient_cases in self.by_patient
                for case in patient_cases
            ]
        )
        # Advantages and their denominators: (cases, roles, endpoints, 2)
        self.terms = np.stack([advantage_of(terms), terms[..., 2]], axis=-1)
        assert np.allclose(self.terms[..., 0].mean(axis=1), 0)

    def test(
        self, questions: tuple[str, ...], num_patients: int, num_studies: int
    ) -> dict[str, float]:
        """Return the shares of studies. Of the questions' endpoints, the extreme ones are given."""
        drawn = self._draw(num_patients, num_studies)
        intervals = []
        for endpoint in self.criteria.margins:
            sums, counts = np.moveaxis(drawn[:, :, ENDPOINTS.index(endpoint)], -1, 0).copy()
            draws = resampled_advantages(endpoint, sums, counts, self.criteria)
            intervals.append(np.percentile(draws, INTERVAL, axis=0))
        # Each is (studies, endpoints).
        low, high = np.moveaxis(intervals, 0, -1)
        margins = np.array(list(self.criteria.margins.values()))
        is_shown = np.array([QUESTIONS[name] in questions for name in self.criteria.margins])
        coverage = ((low <= 0) & (high >= 0)).mean(axis=0)[is_shown]
        return {
            "coverage, least": coverage.min(),
            "coverage, most": coverage.max(),
            # With all scores lowered by the margin, a study passes if its interval was above 0.
            "false passes": (low > 0).mean(axis=0)[is_shown].max(),
            "inferior": (high < -margins)[:, is_shown].any(axis=1).mean(),
            "passes": (low > -margins)[:, is_shown].all(axis=1).mean(),
            "passes all": (low > -margins).all(axis=1).mean(),
        }

    def predict_from_pilot(self) -> list[float]:
        """Return the chances that the page would plot, from the readers of some patients."""
        pilot = [
            case.select(self.generator.permutation(READERS)[: self.num_readers].tolist())
            for patient_cases in self.by_patient.sample(PILOT_PATIENTS, random_state=self.generator)
            for case in patient_cases
        ]
        return [row["chance"] for row in estimate_power(pilot, self.criteria)]

    def _draw(self, num_patients: int, num_studies: int) -> np.ndarray:
        """Return the patients' summed terms: (patients, studies, endpoints, 2)."""
        sizes = self.by_patient.map(len).to_numpy()
        patients = self.generator.integers(len(sizes), size=(num_patients, num_studies))
        first, counts = (np.cumsum(sizes) - sizes)[patients], sizes[patients]
        sums = np.zeros((*patients.shape, *self.terms.shape[2:]))
        for number in range(sizes.max()):
            has_it = counts > number
            roles = self.generator.integers(self.terms.shape[1], size=has_it.sum())
            sums[has_it] += self.terms[first[has_it] + number, roles]
        return sums


def draw(table: pd.DataFrame, path: Path):
    """Write the figure of docs/explanations/fifth-reader.md."""
    plt.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "", "font.family": "sans-serif"})
    figure, panels = plt.subplots(1, 3, figsize=(10, 3), layout="constrained")
    titles = ("Coverage of the 95 % interval", "False passes at the margin", "A radiologist passes")
    columns = ("coverage, least", "false passes", "passes")
    for axes, title, column, limits in zip(
        panels, titles, columns, [(85, 101), (0, 8), (0, 102)], strict=True
    ):
        for num_readers, rows in table.groupby("readers"):
            axes.plot(rows["patients"], 100 * rows[column], "o-", label=f"{num_readers} readers")
        axes.set(title=title, xlabel="patients", ylabel="% of studies", xscale="log", ylim=limits)
        axes.set_xticks(SIZES, map(str, SIZES))
        axes.minorticks_off()
        axes.spines[["top", "right"]].set_visible(False)
    for axes, nominal in zip(panels, (95, 2.5), strict=False):
        axes.axhline(nominal, color="grey", linestyle="dashed")
    for color, (_, rows) in enumerate(table.groupby("readers")):
        label = "predicted from a pilot" if color else None
        panels[2].plot(rows["patients"], 100 * rows["predicted"], f"C{color}:", label=label)
    panels[2].legend(frameon=False, fontsize=9)
    figure.savefig(path, metadata={"Date": None})


if __name__ == "__main__":
    tyro.cli(main)
