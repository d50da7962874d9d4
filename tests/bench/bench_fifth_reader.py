"""Validate the fifth-reader test on LIDC-IDRI's contours, with a radiologist as the model.

    python tests/bench/bench_fifth_reader.py --out-figure docs/images/fifth_reader_validation.svg

It needs pylidc, and lidc-vois/volumes.csv of the test data, which lists the nodules. Each simulated
study draws patients with all their nodules, and gives each nodule's radiologists their roles at
random. So the model is exactly as good as a reader, and its true advantage is 0.
"""

import itertools
import os
from dataclasses import replace
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import tyro

from quorum.agreement.fifth_reader.endpoints import (
    CaseVotes,
    Criteria,
    advantage_of,
    case_terms,
    combine,
    passes,
    plausible_advantages,
)
from quorum.agreement.fifth_reader.judging import judge
from quorum.agreement.fifth_reader.power import STUDY_SIZES, chance_of_passing
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.votes import Votes
from quorum.core.bootstrap import INTERVAL
from quorum.data.datasets.lidc import pylidc_database
from quorum.data.datasets.lidc.marks import z_by_series
from quorum.images.contours import contours_by_annotation
from quorum.results.evaluation.reader_overlap import DrawnNodule

READERS = ("a", "b", "c", "d")
DEFAULTS = ComparisonConfig()
CRITERIA = Criteria(DEFAULTS.margin_dice, DEFAULTS.margin_volume)
MARGINS = np.array(list(CRITERIA.margins.values()))
SIZES = STUDY_SIZES[:-1]
PILOT_PATIENTS = 50


def main(num_studies: int = 2000, num_pilots: int = 50, out_figure: Path | None = None):
    """Print coverage, errors and power, by the number of readers beside the model and patients."""
    nodules = read_nodules(Path(os.environ.get("QUORUM_REAL_DATA", "data/tests")))
    print(len(nodules), "nodules of", len({nodule.patient for nodule in nodules}), "patients")
    generator = np.random.default_rng(0)
    rows = []
    for num_readers in (2, 3):
        population = Population(nodules, num_readers, generator)
        predicted = np.array([population.predict_from_pilot() for _ in range(num_pilots)])
        for size, predictions in zip(SIZES, predicted.T, strict=False):
            row = {"readers": num_readers, "patients": size, **population.test(size, num_studies)}
            row["predicted"] = np.median(predictions)
            row["median error"] = np.median(np.abs(predictions - row["passes"]))
            rows.append(row)
    table = pd.DataFrame(rows)
    print(table.round(3).to_string(index=False))
    print(whole_verdicts(nodules, generator).to_string())
    if out_figure:
        draw(table, out_figure)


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
        drawn = DrawnNodule(row.file, [contours[each] for each in own_ids], z_mm, spacing_mm)
        masks = dict(zip(READERS, drawn.rasterize()[0], strict=True))
        votes = Votes.count(masks, {}, np.array(spacing_mm))
        nodules.append(CaseVotes(row.file, row.patient_id, "nodule", votes))
    return nodules


def whole_verdicts(nodules: list[CaseVotes], generator: np.random.Generator) -> pd.DataFrame:
    """Count what the safeguards do to a radiologist, in 50 studies of 100 patients each."""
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
        judgement = judge(cases, CRITERIA)
        by_intervals = combine(result.answer for result in judgement.results)
        rows.append((num_readers, by_intervals, judgement.shared["verdict"]))
    return pd.DataFrame(rows, columns=["readers", "intervals", "verdict"]).value_counts(sort=False)


class Population:
    """All patients, with every way of choosing the model and the readers in each nodule."""

    def __init__(self, nodules: list[CaseVotes], num_readers: int, generator: np.random.Generator):
        self.generator = generator
        self.num_readers = num_readers
        self.by_patient = pd.Series(nodules).groupby([each.patient for each in nodules]).agg(list)
        roles = [
            (readers, [model])
            for readers in itertools.combinations(READERS, num_readers)
            for model in READERS
            if model not in readers
        ]
        terms = [
            [case_terms(nodule.votes.select(*role), CRITERIA.ties) for role in roles]
            for own in self.by_patient
            for nodule in own
        ]
        # (nodules, roles, endpoints)
        self.advantages = advantage_of(np.array(terms))[..., : len(MARGINS)]
        assert np.allclose(self.advantages.mean(axis=1), 0)

    def test(self, num_patients: int, num_studies: int) -> dict[str, float]:
        """Return the shares of studies. Of the endpoints, the extreme ones are given."""
        sums, counts = self._draw(num_patients, num_studies)
        low, high, has_passed = np.zeros((3, num_studies, len(MARGINS)))
        for index, (endpoint, margin) in enumerate(CRITERIA.margins.items()):
            draws = plausible_advantages(endpoint, sums[..., index], counts, CRITERIA)
            low[:, index], high[:, index] = np.percentile(draws, INTERVAL, axis=0)
            has_passed[:, index] = passes(endpoint, sums[..., index].sum(0), low[:, index], margin)
        coverage = ((low <= 0) & (high >= 0)).mean(axis=0)
        return {
            "coverage, least": coverage.min(),
            "coverage, most": coverage.max(),
            # With all scores lowered by the margin, a study passes if its interval was above 0.
            "false passes": (low > 0).mean(axis=0).max(),
            "inferior": (high < -MARGINS).any(axis=1).mean(),
            "passes": has_passed.all(axis=1).mean(),
        }

    def predict_from_pilot(self) -> list[float]:
        """Return the chances that the page would plot, from the readers of some patients."""
        pilot = [
            nodule.select(self.generator.permutation(READERS)[: self.num_readers].tolist())
            for own in self.by_patient.sample(PILOT_PATIENTS, random_state=self.generator)
            for nodule in own
        ]
        return [row["chance"] for row in chance_of_passing(pilot, CRITERIA)]

    def _draw(self, num_patients: int, num_studies: int) -> tuple[np.ndarray, np.ndarray]:
        """Return summed advantages (patients, studies, endpoints), and the numbers of nodules."""
        sizes = self.by_patient.map(len).to_numpy()
        patients = self.generator.integers(len(sizes), size=(num_patients, num_studies))
        first, counts = (np.cumsum(sizes) - sizes)[patients], sizes[patients]
        sums = np.zeros((*patients.shape, len(MARGINS)))
        for number in range(sizes.max()):
            has_it = counts > number
            roles = self.generator.integers(self.advantages.shape[1], size=has_it.sum())
            sums[has_it] += self.advantages[first[has_it] + number, roles]
        return sums, counts.astype(float)


def draw(table: pd.DataFrame, path: Path):
    """Write the figure of docs/explanations/fifth-reader.md."""
    plt.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "", "font.family": "sans-serif"})
    figure, panels = plt.subplots(1, 3, figsize=(10, 3), layout="constrained")
    titles = ("Coverage of the 95 % interval", "False passes at the margin", "A radiologist passes")
    columns = ("coverage, least", "false passes", "passes")
    for axes, title, column, limits in zip(
        panels, titles, columns, [(85, 100), (0, 8), (0, 102)], strict=True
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
