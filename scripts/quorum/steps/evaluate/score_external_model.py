"""The step of the rule score_external_model."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import torch

from quorum.config.evaluation import PredictionConfig
from quorum.core.arrays import BoolArray, paste
from quorum.core.errors import InputError
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.seen_patients import find_seen
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.entries import Entry, score_masks
from quorum.results.export.screening_models import require_suitable
from quorum.results.prediction.predict import NoduleSegmenter


@step
def score_external_model(
    *,
    models: list[Path],
    shards: list[Path],
    analysis_plan: Path,
    out_tables: Path,
    name: str,
    test_set: str,
    config: PredictionConfig,
    threads: int = 1,
) -> None:
    """Score a model that was trained elsewhere on all of a study's nodules, beside their readers.

    As in the benchmark, the model is given the cube's centre, and no reader's mask. Its threshold
    and post-processing are those that it came with: nothing is fitted here.

    The verdict is that of the fifth-reader test. There is none if the model saw one of the
    patients, if it is unknown whom it saw, or if there are too few patients.

    Args:
        models: The `model.pt` of a network that segments nodules; or several, as an ensemble.
        shards: The nodules' cubes, from make_samples.
        analysis_plan: config/analysis_plan.yaml, for the test's margins.
        out_tables: The folder to write: the tables `scores`, `benchmark_summary` and
            `benchmark_verdict`.
        name: What the tables call the model.
        test_set: What they call the data set.
        config: Whether to average over flips.
        threads: Number of threads.

    Raises:
        InputError: If the samples aren't nodules, or the models don't fit them or each other.
    """
    torch.set_num_threads(threads)
    samples = open_shards(shards)
    trained = [load_model(path, "segmentation") for path in models]
    for model in trained:
        _require_fit(model, samples)
        model.check_experiment(trained[0].run.experiment)

    segmenter = NoduleSegmenter(trained, samples, config)
    center_vox = (np.array(samples.shape_vox) - 1) / 2

    def mask_of(index: int) -> BoolArray:
        (predicted,) = segmenter.segment_at(index, center_vox[None])
        mask = predicted.probability >= segmenter.threshold
        return paste(mask, predicted.box[:3], samples.shape_vox)

    indices = sorted(range(len(samples)), key=samples.stable_id)
    scores, votes = score_masks(name, samples, indices, mask_of)
    num_seen_patients = _count_seen(set(scores["patient_id"]), trained, models)
    entry = Entry(test_set, scores, votes, num_seen_patients)
    entry.write(out_tables, AnalysisPlan.read(analysis_plan))
    log_counts("nodules", came_in=len(samples), went_out=scores["sample_id"].nunique())


def _require_fit(model: TrainedModel, samples: SampleSet) -> None:
    """Raise an InputError unless the samples are nodules' cubes that the model can segment."""
    if samples.is_whole:
        fix = "use a data set of nodules, or empty external_models"
        raise InputError("the samples are whole images", "cubes around nodules", fix)
    require_suitable(model)
    model.check_data_kind(samples.data_kind)
    if not np.allclose(model.run.spacing_zyx_mm, samples.spacing_zyx_mm):
        raise InputError(
            f"the model of {model.run.experiment.name} has voxels of {model.run.spacing_zyx_mm} mm",
            f"the samples' voxels, {samples.spacing_zyx_mm} mm",
            "set make_samples.spacing_mm to the model's",
        )


def _count_seen(
    patient_ids: set[str], models: Sequence[TrainedModel], paths: Sequence[Path]
) -> int | None:
    """Return how many of the patients any model may have learned from; None if that is unknown.

    A model lists the digests of its patients' IDs. If it doesn't, all patients of the study that
    trained it count.
    """
    seen_ids: set[str] = set()
    for model, path in zip(models, paths, strict=True):
        digests = model.patients or list(map(patient_digest, _patients_of_study(path)))
        seen = find_seen(patient_ids, digests)
        if seen.doubt:
            LOG.warning("warning: %s may have seen the test patients: %s", path, seen.doubt)
            return None
        seen_ids |= seen.patient_ids
    return len(seen_ids)


def _patients_of_study(model: Path) -> list[str]:
    """Return the patients of the study in whose results a model is; none if it is elsewhere."""
    for folder in model.resolve().parents:
        splits = folder.parent / "split_patients" / "splits.csv"
        if folder.name == "train_model" and splits.is_file():
            return list(read_table(splits, "splits")["patient_id"])
    return []
