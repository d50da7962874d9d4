r"""Rank the labelled cases outside the test set by how likely their labels are wrong.

Example:
    python scripts/evaluate/check_labels.py \
        --models results/train_model/unet/fold0_seed0/model.pt \
        --splits results/split_patients/splits.csv \
        --shards results/make_samples/*.h5 \
        --out-suspects out/suspects.csv \
        --out-widths out/mask_widths.csv
"""

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd
import torch

from quorum.core.errors import DiskError, InputError
from quorum.core.files import atomic_file
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import current_provenance, step
from quorum.core.tables import Row, make_table, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.training.model_files import load_model
from quorum.learning.training.run_spec import RunSpec
from quorum.results.evaluation.rounds.held_out import image_digests
from quorum.results.label_checks import MAX_PICTURES
from quorum.results.label_checks.applying import (
    CaseSegmenter,
    RunCases,
    assign_cases,
    check_classes,
)
from quorum.results.label_checks.known_faults import with_faults
from quorum.results.label_checks.mask_ranking import judge_masks
from quorum.results.label_checks.memory import SuspectMemory
from quorum.results.label_checks.suspicion import Suspicion
from quorum.results.label_checks.widths import compare_widths
from quorum.results.prediction.prediction_files import PredictionAttributes, PredictionsWriter

_REMEMBERED = Path("check_labels", "remembered.csv")


@step
def check_labels(
    *,
    models: list[Path],
    splits: Path,
    shards: list[Path],
    features: Path | None = None,
    faults: Path | None = None,
    listed: Path | None = None,
    review: Path | None = None,
    earlier_study: Path | None = None,
    out_remembered: Path | None = None,
    out_suspects: Path,
    out_widths: Path,
    out_predictions: Path | None = None,
    threads: int = 1,
) -> None:
    """Rank the labelled cases outside the test set by how likely their labels are wrong.

    Each reader's masks are compared with the model's, and with those of the other cases. If a
    simple repair explains the difference, it is named as the cause. A class is judged by its
    predicted probability. No label and no score changes.

    A suspect stays listed in later runs, until its labels change or you call them right.

    If the model can't be applied, the tables are empty and the log says why.

    Args:
        models: The `model.pt` of each fold's run of one segmenter or classifier of whole images.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        features: For a linear probe, the file of extract_features.
        faults: For a segmenter, table `mask_faults` of check_masks.
        listed: Table `listed_samples`, by which a renamed image is recognised.
        review: Table `reviewed_labels`.
        earlier_study: The results folder that `start_from.study` names. Its suspects are kept.
        out_remembered: Table `remembered_suspects`. It is read if it exists, and then updated.
        out_suspects: Table `suspects` to write.
        out_widths: Table `mask_widths` to write.
        out_predictions: For a segmenter, the HDF5 file to write, with its masks of the first
            suspects that stand out.
        threads: Number of threads.
    """
    torch.set_num_threads(threads)
    samples = open_shards(shards)
    parts = read_table(splits, "splits")
    runs = assign_cases([load_model(path) for path in models], samples, parts)
    first_run = runs[0].model.run
    segmenter = CaseSegmenter(runs, samples)
    try:
        if first_run.settings.task.predicts_masks:
            suspicions, widths = _judge_masks(segmenter, samples, parts)
            if faults:
                suspicions = with_faults(suspicions, read_table(faults, "mask_faults"), samples)
        else:
            suspicions, widths = check_classes(runs, samples, features), []
    except DiskError:
        raise
    except InputError as error:
        # The study's own results don't depend on this check, so the run goes on.
        LOG.warning("warning: the labels weren't checked: %s", error.what)
        suspicions, widths = [], []

    memory = SuspectMemory(
        _remembered(out_remembered, earlier_study),
        read_table(review, "reviewed_labels") if review else make_table([], "reviewed_labels"),
        samples,
        image_digests(listed) if listed else {},
    )
    by_case = _worst_first(memory.recall(suspicions))
    if out_remembered:
        write_table(memory.rows(), out_remembered, "remembered_suspects")
    study_columns = {"experiment": first_run.experiment.name, "data_kind": samples.data_kind}
    rows = [
        {"rank": rank, **_case_row(case, samples, runs), **study_columns}
        for rank, case in enumerate(by_case, start=1)
    ]
    write_table(rows, out_suspects, "suspects")
    write_table([row | study_columns for row in widths], out_widths, "mask_widths")
    if out_predictions:
        pictured = [worst.index for worst, *_ in by_case[:MAX_PICTURES] if worst.stands_out]
        _write_predictions(segmenter, first_run, samples, pictured, out_predictions)
    dropped = {"unlabelled, or in the test set": len(samples) - len(rows)}
    log_counts("cases", came_in=len(samples), dropped=dropped, went_out=len(rows))


def _judge_masks(
    segmenter: CaseSegmenter, samples: SampleSet, splits: pd.DataFrame
) -> tuple[list[Suspicion], list[Row]]:
    """Return the evidence against each reader's masks of each case, and the table of widths."""
    checks = list(segmenter.check_masks())
    num_axes = 3 if samples.shape_vox[0] > 1 else 2
    site_of = dict(splits.set_index("patient_id")["site"].dropna())
    widths = compare_widths(checks, samples, site_of)
    return judge_masks(checks, samples.structures, num_axes), widths


def _remembered(own: Path | None, earlier_study: Path | None) -> pd.DataFrame:
    """Return the suspects of the earlier study, and then the study's own."""
    paths = [earlier_study and earlier_study / _REMEMBERED, own]
    tables = [read_table(path, "remembered_suspects") for path in paths if path and path.is_file()]
    rows = pd.concat(tables) if tables else make_table([], "remembered_suspects")
    key = ["image_digest", "reader", "labels_digest", "is_called_right"]
    return rows.drop_duplicates(key, keep="last")


def _worst_first(suspicions: Sequence[Suspicion]) -> list[list[Suspicion]]:
    """Return the suspicions of each case. Cases, and the suspicions of one, go by priority."""
    by_case = defaultdict(list)
    for suspicion in sorted(suspicions, key=lambda each: each.priority, reverse=True):
        by_case[suspicion.index].append(suspicion)
    return list(by_case.values())


def _case_row(suspicions: Sequence[Suspicion], samples: SampleSet, runs: Sequence[RunCases]) -> Row:
    """Return a case's worst suspicion as a row. It names all readers who have the same fault."""
    worst = suspicions[0]
    run = next(run.model.run for run in runs if worst.index in run.is_held_out)
    with_cause = (each for each in suspicions if each.stands_out and each.cause)
    alike = [each for each in with_cause if each.cause == worst.cause] or [worst]
    readers = sorted({each.reader for each in alike if each.reader is not None})
    has_several_readers = samples.reader_bits.max() > 1
    return {
        "case": samples.sample_id[worst.index],
        "stands_out": worst.stands_out,
        "cause": worst.cause and worst.cause.value,
        "detail": worst.detail or None,
        "reader": "; ".join(map(samples.legend.reader_name, readers))
        if readers and has_several_readers
        else None,
        "other_case": None if worst.other_index is None else samples.sample_id[worst.other_index],
        "structure": worst.structure,
        "fit": worst.fit,
        "score": worst.score,
        "is_held_out": worst.is_held_out,
        "is_called_right": worst.is_called_right,
        "run_name": f"fold{run.fold}_seed{run.seed}",
    }


def _write_predictions(
    segmenter: CaseSegmenter, run: RunSpec, samples: SampleSet, indices: list[int], path: Path
) -> None:
    attributes = PredictionAttributes(
        experiment=run.experiment.name,
        fold=run.fold,
        seed=run.seed,
        part="suspects",
        data_kind=samples.data_kind,
        method=run.settings.method,
        made_by=current_provenance(),
        threshold=None,
    )
    with (
        atomic_file(path) as temporary,
        PredictionsWriter(temporary, attributes, samples, indices) as writer,
    ):
        for row, index in enumerate(indices):
            masks, objects = segmenter.on_native_grid(index)
            writer.put_image(row, masks, probabilities=None)
            writer.put_objects(row, objects)


if __name__ == "__main__":
    run_step(check_labels)
