r"""Segment all of a study's nodules with a model that another study trained.

Example:
    python scripts/evaluate/predict_external.py \
        --models workflow/extensions/ct_reader/pretrained/segmentation.pt \
        --shards results/studies/nlst501/make_samples/*.h5 \
        --name pretrained \
        --out-predictions out/all.h5
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np
import torch

from quorum.config.evaluation import PredictionConfig
from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.logs import LOG, progress
from quorum.core.provenance import current_provenance, step
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.keyed_digests import restored_patients
from quorum.data.splits.seen_patients import find_seen
from quorum.data.splits.split import ALL_PARTS
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.results.export.chest_models import require_suitable
from quorum.results.prediction.predict import NoduleSegmenter
from quorum.results.prediction.prediction_files import (
    ENSEMBLE,
    EXTERNAL,
    PredictionAttributes,
    PredictionsWriter,
)


@step
def predict_external(
    *,
    models: list[Path],
    shards: list[Path],
    out_predictions: Path,
    name: str,
    config: PredictionConfig,
    threads: int = 1,
) -> None:
    """Segment all of a study's nodules with a model that another study trained.

    The model is given the cube's centre, and no reader's mask. Its threshold
    and post-processing are those that it came with: nothing is fitted here.

    Args:
        models: The `model.pt` of a network that segments nodules; or several, as an ensemble.
        shards: The nodules' cubes, from make_samples.
        out_predictions: HDF5 file to write, like that of predict_samples. It also says if the model
            may have seen some of the patients, which prevents a verdict.
        name: What the tables call the model.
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
    attributes = PredictionAttributes(
        experiment=name,
        fold=ENSEMBLE,
        seed=ENSEMBLE,
        part=ALL_PARTS,
        data_kind=samples.data_kind,
        method=EXTERNAL,
        made_by=current_provenance(),
        threshold=segmenter.threshold,
        postprocess=segmenter.postprocess,
        leakage=_find_leakage(set(samples.patient_id), trained, models),
    )
    indices = sorted(range(len(samples)), key=samples.stable_id)
    with (
        atomic_file(out_predictions) as temporary,
        PredictionsWriter(temporary, attributes, samples, indices) as writer,
    ):
        for row, index in enumerate(progress(indices, "nodules")):
            writer.put_cube(row, list(segmenter.segment_at(index, center_vox[None])))


def _require_fit(model: TrainedModel, samples: SampleSet) -> None:
    """Raise an InputError unless the samples are nodules' cubes that the model can segment."""
    if samples.is_whole:
        fix = (
            "remove these models from external_models in your config file, or use a data set of "
            "nodules"
        )
        raise InputError(
            "the models in the setting external_models need small CT crops (cubes) around "
            "nodules, but your data set consists of whole images",
            "the kind of images that those models were trained on",
            fix,
        )
    require_suitable(model)
    model.check_data_kind(samples.data_kind)
    if not np.allclose(model.run.spacing_zyx_mm, samples.spacing_zyx_mm):
        raise InputError(
            f"the external model {model.run.experiment.name} was trained on voxels of "
            f"{model.run.spacing_zyx_mm} mm, but your images were resampled to "
            f"{samples.spacing_zyx_mm} mm",
            "the same voxel size for both",
            "set make_samples.spacing_mm in your config file to the model's voxel size",
        )


def _find_leakage(
    patient_ids: set[str], models: Sequence[TrainedModel], paths: Sequence[Path]
) -> str | None:
    """Return why the patients may not be new to the models; None if they are.

    A model lists the digests of its patients' IDs. If it doesn't, all patients of the study that
    trained it count.
    """
    seen_ids: set[str] = set()
    for model, path in zip(models, paths, strict=True):
        listed = restored_patients(model.patients, path)
        digests = listed or set(map(patient_digest, _patients_of_study(path)))
        seen = find_seen(patient_ids, digests)
        if seen.doubt:
            LOG.warning(
                "warning: the model %s may have seen the test patients during its training, "
                "which would make its scores too good: %s",
                path,
                seen.doubt,
            )
            return "it isn't known which patients the model learned from"
        seen_ids |= seen.patient_ids
    return f"the model saw {len(seen_ids)} of the test patients" if seen_ids else None


def _patients_of_study(model: Path) -> list[str]:
    """Return the patients of the study in whose results a model is; none if it is elsewhere."""
    for folder in model.resolve().parents:
        splits = folder.parent / "split_patients" / "splits.csv"
        if folder.name == "train_model" and splits.is_file():
            return list(read_table(splits, "splits")["patient_id"])
    return []


if __name__ == "__main__":
    run_step(predict_external)
