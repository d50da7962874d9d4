"""The part of train_nnunet that runs in nnU-Net's own environment, where Quorum isn't installed.

    python nnunet_job.py job.json

It plans, preprocesses, trains and predicts with nnU-Net's own functions. The environment variables
nnUNet_raw, nnUNet_preprocessed and nnUNet_results name its folders. nnU-Net's command line imports
all its trainers, one of which needs torchvision, whose wheel doesn't work with torch's CPU build.
That is why the trainer is created here.
"""

import json
import os
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import torch
from nnunetv2.experiment_planning.plan_and_preprocess_api import (
    extract_fingerprints,
    plan_experiments,
    preprocess,
)
from nnunetv2.inference.predict_from_raw_data import nnUNetPredictor
from nnunetv2.training.nnUNetTrainer.nnUNetTrainer import nnUNetTrainer

if TYPE_CHECKING:
    from quorum.learning.baselines.nnunet_runner import NnunetJob, NnunetPlan

# As in nnU-Net's own schedule, which has 250 and 50.
_TRAINING_BATCHES_PER_VALIDATION_BATCH = 5
# What nnU-Net's checkpoints contain besides tensors and plain values: the numbers in its log.
_NUMPY_GLOBALS: list[Any] = [
    np._core.multiarray.scalar,  # type: ignore[attr-defined]
    np.dtype,
    np.dtypes.Float16DType,
    np.dtypes.Float32DType,
    np.dtypes.Float64DType,
    np.dtypes.Int64DType,
]


class NnunetTrainer(nnUNetTrainer):  # type: ignore[misc]
    """nnU-Net's trainer without its validation on whole images, because we score it ourselves."""

    def perform_actual_validation(self, save_probabilities: bool = False) -> None:
        """Do nothing."""

    def save_checkpoint(self, filename: str) -> None:
        """Write a checkpoint atomically, so that a killed job leaves the previous one intact."""
        partial = Path(f"{filename}.partial")
        super().save_checkpoint(str(partial))
        with partial.open("rb+") as file:
            os.fsync(file.fileno())
        partial.replace(filename)


def run(job: NnunetJob) -> None:
    """Plan, train and predict, and write down the plan and the prediction's CPU time."""
    _prepare(job)
    torch.set_num_threads(job["threads"])
    trainer = _train(job)
    started_s = time.process_time()
    _predict(trainer, job)
    configuration = trainer.configuration_manager
    plan: NnunetPlan = {
        "num_parameters": sum(weights.numel() for weights in trainer.network.parameters()),
        "spacing_mm": [float(length) for length in configuration.spacing],
        "patch_vox": [int(length) for length in configuration.patch_size],
        "has_regions": bool(trainer.label_manager.has_regions),
        "batch_size": int(configuration.batch_size),
        "prediction_cpu_s": round(time.process_time() - started_s, 1),
    }
    Path(job["probabilities"], "plan.json").write_text(json.dumps(plan), encoding="utf-8")


def refuse_code(checkpoint: Path) -> None:
    """Load a checkpoint as pure data, which fails if it contains code.

    nnU-Net itself loads it without this check.
    """
    with torch.serialization.safe_globals(_NUMPY_GLOBALS):
        torch.load(checkpoint, map_location="cpu", weights_only=True)


def _read_json(*path: str | Path) -> Any:
    return json.loads(Path(*path).read_text(encoding="utf-8"))


def _configuration_name(job: NnunetJob) -> str:
    """Return which of nnU-Net's planned configurations to train: 3D, unless the images are 2D."""
    configurations = _read_json(job["preprocessed"], "nnUNetPlans.json")["configurations"]
    return "3d_fullres" if "3d_fullres" in configurations else "2d"


def _prepare(job: NnunetJob) -> None:
    """Fingerprint, plan and preprocess the data set, unless an earlier job has."""
    folder = Path(job["preprocessed"])
    if (folder / "done").exists():
        return
    datasets = [job["dataset"]]
    extract_fingerprints(datasets, num_processes=1, check_dataset_integrity=True)
    plan_experiments(datasets, gpu_memory_target_in_gb=job["memory_gb"])
    preprocess(datasets, configurations=[_configuration_name(job)], num_processes=[1])
    (folder / "splits_final.json").write_text(json.dumps([job["split"]]), encoding="utf-8")
    (folder / "done").touch()


def _train(job: NnunetJob) -> NnunetTrainer:
    """Return a trainer after all its epochs, resumed from a checkpoint if there is one."""
    results = Path(job["results"])
    final = next(results.rglob("checkpoint_final.pth"), None)
    # nnU-Net removes the latest checkpoint once it has written the final one.
    checkpoint = final or next(results.rglob("checkpoint_latest.pth"), None)

    trainer = _create_trainer(job, is_resumed=checkpoint is not None)
    # 0 makes the trainer augment the data without worker processes. It can't be set earlier,
    # because the planner reads the same variable as its number of threads.
    os.environ["nnUNet_n_proc_DA"] = "0"  # noqa: SIM112, nnU-Net's own spelling
    trainer.initialize()
    if checkpoint:
        refuse_code(checkpoint)
        trainer.load_checkpoint(str(checkpoint))
    if not final:
        trainer.run_training()
    return trainer


def _create_trainer(job: NnunetJob, is_resumed: bool) -> NnunetTrainer:
    """Return nnU-Net's trainer for its plans, with the job's shorter schedule if it has one."""
    configuration = _configuration_name(job)
    dataset = _read_json(job["preprocessed"], "dataset.json")
    plans = _read_json(job["preprocessed"], "nnUNetPlans.json")
    plans["continue_training"] = is_resumed
    has_small_budget = job["epochs"] > 0
    if has_small_budget:
        plans["configurations"][configuration]["batch_size"] = job["batch_size"]

    only_fold = 0
    trainer = NnunetTrainer(plans, configuration, only_fold, dataset, torch.device(job["device"]))
    trainer.save_every = 1
    if has_small_budget:
        num_validation = job["iterations_per_epoch"] // _TRAINING_BATCHES_PER_VALIDATION_BATCH
        trainer.num_epochs = job["epochs"]
        trainer.num_iterations_per_epoch = job["iterations_per_epoch"]
        trainer.num_val_iterations_per_epoch = max(num_validation, 1)
    return trainer


def _predict(trainer: NnunetTrainer, job: NnunetJob) -> None:
    """Write the probability of each structure in every image: float16 (structure, z, y, x)."""
    trainer.set_deep_supervision_enabled(False)
    predictor = nnUNetPredictor(
        use_mirroring=job["flips"],
        perform_everything_on_device=trainer.device.type == "cuda",
        device=trainer.device,
        allow_tqdm=False,
    )
    predictor.manual_initialization(
        trainer.network,
        trainer.plans_manager,
        trainer.configuration_manager,
        [trainer.network.state_dict()],
        trainer.dataset_json,
        type(trainer).__name__,
        trainer.inference_allowed_mirroring_axes,
    )
    for number, spacing_mm in enumerate(job["spacings_mm"]):
        image = np.load(Path(job["images"], f"{number}.npy")).astype(np.float32)
        _, probabilities = predictor.predict_single_npy_array(
            image, {"spacing": spacing_mm}, save_or_return_probabilities=True
        )
        if not trainer.label_manager.has_regions:
            probabilities = probabilities[1:]  # without the background
        np.save(Path(job["probabilities"], f"{number}.npy"), probabilities.astype(np.float16))
        print(f"images: {number + 1} of {len(job['spacings_mm'])} predicted", flush=True)


if __name__ == "__main__":
    run(_read_json(sys.argv[1]))
