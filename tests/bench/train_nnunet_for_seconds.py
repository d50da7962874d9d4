"""Train nnU-Net's 3d_fullres for a time and predict, in the working folder, for bench_gpu.py.

    .venv-nnunet/bin/python tests/bench/train_nnunet_for_seconds.py DATA SECONDS

Its learning rate falls to zero within that time, which starts after its compiling. It validates
nothing, and mirrors nothing, since BTCV tells left from right.
"""

import json
import os
import shutil
import sys
import time
from pathlib import Path

import torch

DATASET = "Dataset001_BTCV"
CONFIGURATION = "3d_fullres"
NUM_PROCESSES = 4


def preprocess(training: Path) -> None:
    """Copy the training cases, and let nnU-Net plan and preprocess them."""
    from nnunetv2.experiment_planning import plan_and_preprocess_api as api

    raw = Path("nnUNet_raw", DATASET)
    shutil.copytree(training, raw, dirs_exist_ok=True)
    description = json.loads((raw / "dataset.json").read_text())
    description |= {"numTraining": len(list(raw.glob("labelsTr/*"))), "file_ending": ".nii.gz"}
    (raw / "dataset.json").write_text(json.dumps(description))
    api.extract_fingerprints([1], num_processes=NUM_PROCESSES)
    api.plan_experiments([1])
    api.preprocess([1], configurations=[CONFIGURATION], num_processes=[NUM_PROCESSES])


def train(seconds: float, device: torch.device) -> tuple[str, dict[str, object]]:
    """Return the folder of the trained model, and how the training went."""
    from nnunetv2.training.nnUNetTrainer.variants.data_augmentation import nnUNetTrainerNoMirroring

    folder = Path("nnUNet_preprocessed", DATASET)
    plans = json.loads((folder / "nnUNetPlans.json").read_text()) | {"continue_training": False}
    description = json.loads((folder / "dataset.json").read_text())
    trainer_type = nnUNetTrainerNoMirroring.nnUNetTrainerNoMirroring
    trainer = trainer_type(plans, CONFIGURATION, "all", description, device)
    trainer.on_train_start()
    trainer.network.train()
    trainer.train_step(next(trainer.dataloader_train))

    num_steps, waiting_s = 0, 0.0
    started_s = time.monotonic()
    while (share := (time.monotonic() - started_s) / seconds) < 1:
        trainer.optimizer.param_groups[0]["lr"] = trainer.initial_lr * (1 - share) ** 0.9
        asked_s = time.monotonic()
        batch = next(trainer.dataloader_train)
        waiting_s += time.monotonic() - asked_s
        trainer.train_step(batch)
        num_steps += 1
    Path("trained").touch()
    trainer.on_train_end()
    return trainer.output_folder_base, {
        "num_steps": num_steps,
        "training_s": seconds,
        "waiting_for_batches_s": round(waiting_s, 1),
        "batch_size": trainer.batch_size,
        "crop_vox": trainer.configuration_manager.patch_size,
    }


def predict(model: str, images: Path, device: torch.device) -> float:
    """Write the masks to predictions/masks, and return the time that it took [s]."""
    from nnunetv2.inference.predict_from_raw_data import nnUNetPredictor

    started_s = time.monotonic()
    predictor = nnUNetPredictor(device=device, allow_tqdm=False)
    predictor.initialize_from_trained_model_folder(model, ["all"])
    files = sorted(images.iterdir())
    Path("predictions/masks").mkdir(parents=True, exist_ok=True)
    outputs = [f"predictions/masks/{file.name.partition('.')[0]}" for file in files]
    predictor.predict_from_files([[str(file)] for file in files], outputs)
    return round(time.monotonic() - started_s, 1)


def main() -> None:
    data, seconds = Path(sys.argv[1]), float(sys.argv[2])
    # nnU-Net reads these when it is imported.
    for name in ("nnUNet_raw", "nnUNet_preprocessed", "nnUNet_results"):
        os.environ[name] = str(Path(name).resolve())
    # As nnU-Net's own command does.
    os.environ["OMP_NUM_THREADS"] = "1"
    torch.set_num_threads(1)
    torch.backends.cudnn.benchmark = True
    device = torch.device(os.environ["QUORUM_DEVICE"])
    preprocess(data / "training")
    model, record = train(seconds, device)
    record["prediction_s"] = predict(model, data / "held_out/images", device)
    Path("nnunet.json").write_text(json.dumps(record))


if __name__ == "__main__":
    main()
