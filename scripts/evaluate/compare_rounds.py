r"""Compare a study of your own images with its earlier runs, and with the study that it fine-tunes.

Example:
    python scripts/evaluate/compare_rounds.py \
        --listed results/list_samples/samples.parquet \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --predictions results/predict_samples/unet/fold0_seed0.h5 \
        --consensus majority \
        --out-first-scores out/first_scores.csv \
        --out-gains out/gains.csv \
        --out-changes out/changed_labels.csv
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.config.types import Consensus
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import make_table, read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.data.splits.split import TEST_PART
from quorum.results.evaluation.rounds.corrections import as_first_scores, find_changes
from quorum.results.evaluation.rounds.gains import gain_over
from quorum.results.evaluation.rounds.held_out import Round, image_digests
from quorum.results.evaluation.rounds.structures import structure_rows
from quorum.results.prediction.prediction_files import Predictions

_FIRST_SCORES = Path("compare_rounds", "first_scores.csv")


@step
def compare_rounds(
    *,
    listed: Path,
    splits: Path,
    shards: list[Path],
    consensus_files: Sequence[Path] = (),
    predictions: Sequence[Path] = (),
    classifiers: Sequence[Path] = (),
    consensus: Consensus,
    earlier_study: Path | None = None,
    earlier_runs: Sequence[str] = (),
    out_first_scores: Path,
    out_gains: Path,
    out_changes: Path,
    out_structures: Path | None = None,
) -> None:
    """Compare a study of your own images with its earlier runs, and with the study it fine-tunes.

    Each fine-tuned model gets its paired difference from the model that it started from, on the
    cases that both held out, and against today's labels. Held-out cases whose labels were changed
    or removed since they were first scored are listed, with whether that flatters the score.

    Args:
        listed: Table `listed_samples`.
        splits: Table `splits`.
        shards: The whole images, from make_samples.
        consensus_files: Their consensus, from build_consensus.
        predictions: The file of predict_samples of each run that holds out a fold.
        classifiers: The folder of score_other_tasks of each experiment that classifies.
        consensus: How the readers' masks are combined.
        earlier_study: The results folder that `start_from.study` names.
        earlier_runs: The run there that each experiment starts from, as `unet=unet/fold0_seed0`.
        out_first_scores: Table `first_scores`. It is read if it exists, and then updated.
        out_gains: Table `round_gains` to write.
        out_changes: Table `changed_labels` to write.
        out_structures: Table `round_structures` to write.
    """
    parts = read_table(splits, "splits")
    locked = parts.loc[parts["part"] == TEST_PART, "patient_id"]
    class_scores = [
        read_table(folder / "classifier_scores.csv", "classifier_scores") for folder in classifiers
    ]
    present = Round(
        open_shards(shards, consensus_files),
        image_digests(listed),
        list(map(Predictions, predictions)),
        [table[~table["patient_id"].isin(locked)] for table in class_scores],
        consensus,
    )
    earlier = _open_earlier(earlier_study, earlier_runs, consensus) if earlier_study else {}

    gains = [gain_over(start, present, experiment) for experiment, start in earlier.items()]
    write_table(list(filter(None, gains)), out_gains, "round_gains")
    if out_structures:
        rows = [
            row for name, start in earlier.items() for row in structure_rows(start, present, name)
        ]
        write_table(rows, out_structures, "round_structures")

    first = _first_scores(out_first_scores, earlier_study, list(earlier.values()))
    changes, first = find_changes(first, present.cases(), set(present.image_digests.values()))
    write_table(changes, out_changes, "changed_labels")
    write_table(first, out_first_scores, "first_scores")


def _open_earlier(results: Path, runs: Sequence[str], consensus: Consensus) -> dict[str, Round]:
    """Return the run that each experiment starts from, if it was scored on whole images."""
    run_of = dict(pair.split("=") for pair in runs)
    try:
        rounds = {name: Round.of_runs(results, [run], consensus) for name, run in run_of.items()}
    except InputError as error:
        LOG.warning("warning: the models aren't compared with the earlier ones: %s", error.what)
        return {}
    return {name: start for name, start in rounds.items() if start.samples.is_whole}


def _first_scores(own: Path, earlier_study: Path | None, earlier: Sequence[Round]) -> pd.DataFrame:
    """Return the study's own record, or else the earlier study's, which may have to be made."""
    for path in (own, earlier_study and earlier_study / _FIRST_SCORES):
        if path and path.is_file():
            return read_table(path, "first_scores")
    if not earlier:
        return make_table([], "first_scores")
    return as_first_scores(pd.concat([start.cases() for start in earlier]))


if __name__ == "__main__":
    run_step(compare_rounds)
