"""Train on a set and predict its held-out images, on one core, and write a record of the run."""

import argparse
import shutil
from pathlib import Path

import yaml
from records import describe_origin, run_timed, write_record

HERE = Path(__file__).resolve().parent


def main() -> None:
    """Make or resume the run that the command line describes."""
    sets = yaml.safe_load((HERE / "sets.yaml").read_text(encoding="utf-8"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=sets)
    parser.add_argument("data", type=Path, help="the output of lay_out.py")
    parser.add_argument("out_record", type=Path)
    parser.add_argument("--budget", type=int, default=1)
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args()
    entry = sets[options.name]
    data = options.data.resolve()
    folder = options.out_record.parent
    origin = describe_origin()

    settings = ["pathvars={results: results}", f"seeds=[{options.seed}]", *entry["config"]]
    flags = ["--cores", "1", "--config", *settings, f"train_model={{budget: {options.budget}}}"]
    training_s = run_timed(folder, "training", "train", "--data", data / "training", *flags)
    if folds := sorted(data.glob("held_out/fold*")):
        prediction_s = sum(_predict_fold(folder, images, options.seed) for images in folds)
    else:
        paths = ["--models", "results", "--out-folder", "predictions"]
        paths += ["--heat-maps"] if "heat_maps" in entry else []
        prediction_s = run_timed(folder, "prediction", "predict", data / "held_out/images", *paths)

    plans = sorted(folder.glob("results/plan_experiment/*.yaml"))
    record = {
        "set": options.name,
        "measure": entry["measure"],
        "budget": options.budget,
        "seed": options.seed,
        **origin,
        "training_cpu_s": training_s,
        "prediction_cpu_s": prediction_s,
        "plans": [yaml.safe_load(path.read_text(encoding="utf-8")) for path in plans],
    }
    write_record(record, options.out_record)


def _predict_fold(folder: Path, images: Path, seed: int) -> int:
    """Predict a fold's images with the model that held them out, and return the CPU time [s]."""
    fold = images.name
    model = f"results/train_model/unet/{fold}_seed{seed}/model.pt"
    cpu_s = run_timed(folder, fold, "predict", images, "--models", model, "--out-folder", fold)
    shutil.copytree(folder / fold / "masks", folder / "predictions/masks", dirs_exist_ok=True)
    return cpu_s


if __name__ == "__main__":
    main()
