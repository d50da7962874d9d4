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
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.training.model_files import load_model
from quorum.learning.training.run_spec import RunSpec
from quorum.results.label_checks import MAX_PICTURES
from quorum.results.label_checks.applying import (
    CaseSegmenter,
    assign_cases,
    check_classes,
)
from quorum.results.label_checks.mask_ranking import judge_masks
from quorum.results.label_checks.suspicion import Suspicion
from quorum.results.label_checks.widths import compare_widths
from quorum.results.prediction.prediction_files import PredictionAttributes, PredictionsWriter


@step
def check_labels(
    *,
    models: list[Path],
    splits: Path,
    shards: list[Path],
    features: Path | None = None,
    out_suspects: Path,
    out_widths: Path,
    out_predictions: Path | None = None,
    threads: int = 1,
) -> None:
    """Rank the labelled cases outside the test set by how likely their labels are wrong.

    Each reader's masks are compared with the model's, and with those of the other cases. If a
    simple repair explains the difference, it is named as the cause. A class is judged by its
    predicted probability. No label and no score changes.

    If the model can't be applied, the tables are empty and the log says why.

    Args:
        models: The `model.pt` of each fold's run of one segmenter or classifier of whole images.
        splits: Table `splits`.
        shards: The samples, from make_samples.
        features: For a linear probe, the file of extract_features.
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
        else:
            suspicions, widths = check_classes(runs, samples, features), []
    except DiskError:
        raise
    except InputError as error:
        # The study's own results don't depend on this check, so the run goes on.
        LOG.warning("warning: the labels weren't checked: %s", error.what)
        suspicions, widths = [], []

    by_case = _worst_first(suspicions)
    study_columns = {"experiment": first_run.experiment.name, "data_kind": samples.data_kind}
    rows = [
        {"rank": rank, **_case_row(case, samples), **study_columns}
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


def _worst_first(suspicions: Sequence[Suspicion]) -> list[list[Suspicion]]:
    """Return the suspicions of each case. Cases, and the suspicions of one, go by priority."""
    by_case = defaultdict(list)
    for suspicion in sorted(suspicions, key=lambda each: each.priority, reverse=True):
        by_case[suspicion.index].append(suspicion)
    return list(by_case.values())


def _case_row(suspicions: Sequence[Suspicion], samples: SampleSet) -> Row:
    """Return a case's worst suspicion as a row. It names all readers who have the same fault."""
    worst = suspicions[0]
    alike = [each for each in suspicions if worst.cause and each.cause == worst.cause] or [worst]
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
