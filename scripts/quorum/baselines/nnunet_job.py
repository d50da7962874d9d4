"""The part of train_nnunet that runs in nnU-Net's own environment; never imported.

    python nnunet_job.py job.json

It plans, preprocesses, trains and predicts with nnU-Net's own functions; the environment variables
nnUNet_raw, nnUNet_preprocessed and nnUNet_results name its folders. nnU-Net's command line imports
all its trainers, one of which needs torchvision, whose wheel doesn't work with torch's CPU build.
Therefore, the trainer is created here.
"""

import json
import os
import sys
from pathlib import Path

import numpy as np
import torch
from nnunetv2.experiment_planning.plan_and_preprocess_api import (
    extract_fingerprints,
    plan_experiments,
    preprocess,
)
from nnunetv2.inference.predict_from_raw_data import nnUNetPredictor
from nnunetv2.training.nnUNetTrainer.nnUNetTrainer import nnUNetTrainer

HALF = 0.5
# What nnU-Net's checkpoints contain besides tensors and plain values: numbers in its log.
NUMBERS = [np._core.multiarray.scalar, np.dtype]
NUMBERS += [type(np.dtype(name)) for name in ("float16", "float32", "float64", "int64")]


class Trainer(nnUNetTrainer):
    """nnU-Net's trainer without its validation on whole images, because we score it ourselves."""

    def perform_actual_validation(self, save_probabilities: bool = False):
        """Do nothing."""

    def save_checkpoint(self, filename: str):
        """Write a checkpoint atomically, so that a killed job leaves the previous one intact."""
        super().save_checkpoint(f"{filename}.partial")
        with open(f"{filename}.partial", "rb+") as file:
            os.fsync(file.fileno())
        os.replace(f"{filename}.partial", filename)


def plan(job: dict) -> tuple:
    """Fingerprint, plan and preprocess the data set, unless already done.

    Return the plans, and the configuration to train: 3d_fullres, or 2d for 2D images.
    """
    folder = Path(job["preprocessed"])
    done, number = folder / "done", [job["dataset"]]
    if not done.exists():
        extract_fingerprints(number, num_processes=1, check_dataset_integrity=True)
        plan_experiments(number, gpu_memory_target_in_gb=job.get("memory_gb"))
    plans = json.loads((folder / "nnUNetPlans.json").read_text())
    configuration = "3d_fullres" if "3d_fullres" in plans["configurations"] else "2d"
    if not done.exists():
        preprocess(number, configurations=[configuration], num_processes=[1])
        (folder / "splits_final.json").write_text(json.dumps([job["split"]]))
        done.touch()
    return plans, configuration


def train(job: dict, plans: dict, configuration: str) -> Trainer:
    """Return a trainer after all its epochs, resumed from a checkpoint if there is one."""
    dataset = json.loads(Path(job["preprocessed"], "dataset.json").read_text())
    device = torch.device(job["device"])
    # nnU-Net removes the latest checkpoint once it has written the final one.
    final, latest = (
        next(Path(job["results"]).rglob(f"checkpoint_{name}.pth"), None)
        for name in ("final", "latest")
    )
    checkpoint = final or latest
    plans["continue_training"] = checkpoint is not None
    if job["epochs"]:
        plans["configurations"][configuration]["batch_size"] = job["batch_size"]
    trainer = Trainer(plans, configuration, 0, dataset, device)
    if job["epochs"]:
        trainer.num_epochs = job["epochs"]
        trainer.num_iterations_per_epoch = job["iterations_per_epoch"]
        trainer.num_val_iterations_per_epoch = max(job["iterations_per_epoch"] // 5, 1)
    trainer.save_every = 1
    # The planner uses this as a number of threads, the trainer as a number of processes.
    os.environ["nnUNet_n_proc_DA"] = "0"  # noqa: SIM112, nnU-Net's own spelling
    trainer.initialize()
    if checkpoint:
        refuse_code(checkpoint)
        trainer.load_checkpoint(str(checkpoint))
    if not final:
        trainer.run_training()
    return trainer


def refuse_code(checkpoint: Path):
    """Load a checkpoint as pure data, which fails if it contains code.

    nnU-Net itself loads it without this check.
    """
    with torch.serialization.safe_globals(NUMBERS):
        torch.load(checkpoint, map_location="cpu", weights_only=True)


def predict(trainer: Trainer, job: dict):
    """Write the probability of each structure in every picture: float16 (structure, z, y, x)."""
    trainer.set_deep_supervision_enabled(False)
    predictor = nnUNetPredictor(
        use_mirroring=job["mirrors"],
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
    has_regions, count = trainer.label_manager.has_regions, len(job["spacings_mm"])
    for number, spacing_mm in enumerate(job["spacings_mm"]):
        image = np.load(Path(job["pictures"], f"{number}.npy")).astype(np.float32)
        properties = {"spacing": spacing_mm}
        share = predictor.predict_single_npy_array(image, properties, None, None, True)[1]
        share = share if has_regions else exclusive(share)
        np.save(Path(job["answers"], f"{number}.npy"), share.astype(np.float16))
        print(f"pictures: {number + 1} of {count} predicted", flush=True)


def exclusive(share):
    """Return the structures' probabilities without the background's.

    nnU-Net chooses the most probable structure, which may have a probability below one half: then
    it is raised to that.
    """
    is_chosen = share.argmax(0) == np.arange(len(share))[:, None, None, None]
    return np.where(is_chosen, np.maximum(share, HALF), share)[1:]


def main(path):
    """Run the job described by a JSON file."""
    job = json.loads(Path(path).read_text())
    planned = plan(job)
    torch.set_num_threads(job["threads"])
    trainer = train(job, *planned)
    predict(trainer, job)
    chosen = trainer.configuration_manager
    notes = {
        "num_parameters": sum(p.numel() for p in trainer.network.parameters()),
        "spacing_mm": [float(length) for length in chosen.spacing],
        "patch_vox": [int(length) for length in chosen.patch_size],
        "batch_size": int(chosen.batch_size),
    }
    Path(job["answers"], "notes.json").write_text(json.dumps(notes))


if __name__ == "__main__":
    main(sys.argv[1])
