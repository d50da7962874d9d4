"""The figures that the documents' sentences take from results/published."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from quorum.metrics.bootstrap import Bootstrap

_PLACEHOLDER = "{}"


class Phrase(NamedTuple):
    """Some words of a document, with `{}` in place of each of its figures."""

    words: str
    figures: tuple[object, ...]

    def fill_into(self, text: str) -> str:
        """Return a document with today's figures in the phrase. Its lines may break anywhere.

        Raises:
            SystemExit: If it doesn't have these words exactly once.
        """
        parts = (r"\s+".join(map(re.escape, part.split(" "))) for part in self._parts)
        pattern = "(" + r")[^\n]+?(".join(parts) + ")"
        filled, count = re.subn(pattern, self._with_figures, text)
        if count != 1:
            raise SystemExit(f"the document must have these words once, not {count} times: {self}")
        return filled

    @property
    def _parts(self) -> list[str]:
        return self.words.split(_PLACEHOLDER)

    def _with_figures(self, match: re.Match[str]) -> str:
        first, *others = match.groups()
        pairs = zip(self.figures, others, strict=True)
        return first + "".join(f"{figure}{words}" for figure, words in pairs)


def readme_phrases(published: Path) -> Iterator[Phrase]:
    """Yield the phrases of the README."""
    minutes = _fifth_reader_minutes(published)
    yield Phrase("fold trains in **{} minutes on one CPU core", (f"{minutes.mean():.1f}",))

    scores = pd.read_csv(published / "recipes/recipe2021_cpu/scores.csv")
    dice = tuple(f"{scores[column].mean():.3f}" for column in ("value", "reader_value"))
    yield Phrase("reaches a Dice of {}, and the radiologists {}.\n", dice)


def benchmark_phrases(published: Path) -> Iterator[Phrase]:
    """Yield the phrases of benchmarks.md."""
    runs = pd.DataFrame(map(_read_record, published.glob("*_budget*/run.json")))
    yield Phrase("The {} runs come from {}.\n", (len(runs), _name_commits(runs["commit"])))

    minutes = runs.query("set == 'busi' and budget == 1")["training_cpu_s"] / 60
    extremes = (f"{minutes.min():.1f}", f"{minutes.max():.1f}")
    yield Phrase("the three first runs on BUSI took {} to {} minutes", extremes)

    minutes = _fifth_reader_minutes(published)
    figures = (len(minutes), f"{minutes.mean():.1f}")
    yield Phrase("Each of the {} networks took {} minutes", figures)

    yield from _sarcoma_phrases(published)
    yield from _denoiser_phrases(published / "networks/denoiser")

    num_weights = _read_record(published / "networks/red_cnn_same_budget/run.json")["num_weights"]
    yield Phrase("RED-CNN has {} million weights", (f"{num_weights / 1e6:.1f}",))
    num_weights = _read_record(published / "networks/sites_with_privacy/run.json")["num_weights"]
    yield Phrase("They have a network of {} weights", (num_weights,))


def _sarcoma_phrases(published: Path) -> Iterator[Phrase]:
    pet, pet_ct = (
        pd.read_csv(published / f"sarcomas-{name}_budget1_seed0/scores.csv", index_col="patient")
        for name in ("pet", "petct")
    )
    gains = (pet_ct["value"] - pet["value"]).reset_index()
    gain = Bootstrap().mean_difference(gains["value"], gains["patient"])
    figures = tuple(map(_signed, (gain.value, gain.low, gain.high)))
    yield Phrase("Adding the CT changes the mean Dice by {} (95 % interval {} to {}).", figures)
    num_higher = (gains["value"] > 0).sum()
    yield Phrase("The Dice is higher in {} of the {} patients", (num_higher, len(gains)))


def _denoiser_phrases(folder: Path) -> Iterator[Phrase]:
    scores = pd.read_csv(folder / "scores.csv")
    leads_db = scores["restored_psnr"] - scores["filtered_psnr"]
    extremes = (f"{leads_db.min():.2f}", f"{leads_db.max():.1f}")
    yield Phrase("lead over the best filter is between {} and {} dB", extremes)

    changes_hu = scores["clean_error"]
    figures = ((changes_hu < 1).sum(), f"{changes_hu.max():.0f}")
    yield Phrase("it changes {} by less than 1 HU, but the noisiest by {} HU", figures)


def _fifth_reader_minutes(published: Path) -> pd.Series:
    trainings = pd.read_json(published / "fifth_reader/trainings.json", orient="index")
    return trainings["training_cpu_s"] / 60


def _name_commits(commits: pd.Series) -> str:
    names = commits.unique()
    return f"commit `{names[0]}`" if len(names) == 1 else f"{len(names)} commits"


def _signed(value: float) -> str:
    return f"{value:+.3f}".replace("-", "\N{MINUS SIGN}")


def _read_record(path: Path) -> dict[str, Any]:
    record: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    return record
