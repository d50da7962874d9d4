"""Train an experiment of networks.yaml on one core, predict the held-out images, and record it."""

import argparse
from pathlib import Path

import yaml
from network_runs import FOLDER_RUNS, NETWORK_RUNS, NETWORK_SETS
from records import describe_network, describe_origin, run_timed, write_record
from score_restored import CLEAN_PREDICTIONS

from quorum.core.files import write_text

# The fold after the last one holds no image out.
RUN = "fold5_seed0"


def main() -> None:
    """Make or resume the run that the command line describes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=FOLDER_RUNS)
    parser.add_argument("data", type=Path, help="the output of lay_out.py")
    parser.add_argument("study", type=Path, help="the working directory of all runs on this set")
    parser.add_argument("out_record", type=Path)
    options = parser.parse_args()
    name, study, data = options.name, options.study, options.data.resolve()
    data_set = NETWORK_RUNS[name].data_set
    origin = describe_origin()
    _write_experiments(study, data_set)

    # Without an experiment of its own, the study always chooses the same resolution.
    settings = ["pathvars={results: results}", "run_folds=[]", "experiments=[]"]
    settings += NETWORK_SETS[data_set].get("config", [])
    flags = ["--data", data / "training", "--cores", "1", "--config", *settings]
    run_timed(study, "samples", "train", "folds", *flags)
    model = Path("results/train_model", name, RUN, "model.pt")
    training_s = run_timed(study, name, "train", model, *flags)
    predictions = options.out_record.with_name("predictions").resolve()
    paths = ["--models", str(model), "--out-folder", str(predictions)]
    prediction_s = run_timed(
        study, f"{name}_prediction", "predict", data / "held_out/images", *paths
    )
    if name in NETWORK_SETS[data_set].get("tried_on_targets", ()):
        paths[-1] = str(predictions.with_name(CLEAN_PREDICTIONS))
        run_timed(study, f"{name}_targets", "predict", data / "held_out/targets", *paths)

    record = {
        "set": data_set,
        "measure": NETWORK_SETS[data_set]["measure"],
        **origin,
        "training_cpu_s": training_s,
        "prediction_cpu_s": prediction_s,
        **describe_network(study / model.parent),
    }
    write_record(record, options.out_record)


def _write_experiments(study: Path, data_set: str) -> None:
    """Write the files of all experiments on a set, since one may name another in `recipe_of`."""
    for name, run in NETWORK_RUNS.items():
        if run.data_set == data_set and run.settings:
            write_text(study / f"config/experiments/{name}.yaml", yaml.safe_dump(run.settings))


if __name__ == "__main__":
    main()
