"""Give a bundled experiment a first run on fold 0 of the study `nodules`, and record its scores."""

import argparse
from pathlib import Path

import yaml
from network_runs import NETWORK_SETS, NODULE_RUNS
from publish_recipes import nodule_scores
from records import describe_network, describe_origin, run_timed, write_record

from quorum.core.files import write_text

RUN = "fold0_seed0"


def main() -> None:
    """Make or resume the run that the command line describes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=NODULE_RUNS)
    parser.add_argument("cubes", type=Path, help="the folder of NODE21's cubes")
    parser.add_argument("study", type=Path, help="the working directory")
    parser.add_argument("out_record", type=Path)
    parser.add_argument("out_scores", type=Path)
    options = parser.parse_args()
    name, study = options.name, options.study
    origin = describe_origin()

    settings = {
        "pathvars": {"results": "results"},
        "source": {"root": str(options.cubes.resolve())},
        "experiments": [name],
        "train_model": {"budget": 1, "max_steps": "auto", "validate_every_steps": "auto"},
        "predict_samples": {"click_offsets_mm": [0]},
    }
    write_text(study / "first_run.yaml", yaml.safe_dump(settings))
    flags = ["--study", "nodules", "--cores", "1", "--configfile", "first_run.yaml"]
    run_timed(study, "samples", "train", "folds", *flags)
    model = Path("results/train_model", name, RUN, "model.pt")
    training_s = run_timed(study, name, "train", model, *flags)
    scores = Path("results/score_segmentations", name, f"{RUN}.csv")
    prediction_s = run_timed(study, f"{name}_prediction", "train", scores, *flags)

    record = {
        "set": "nodules",
        "measure": NETWORK_SETS["nodules"]["measure"],
        **origin,
        "training_cpu_s": training_s,
        "prediction_cpu_s": prediction_s,
        **describe_network(study / model.parent),
    }
    nodule_scores(study / scores).to_csv(options.out_scores, index=False, float_format="%.6g")
    write_record(record, options.out_record)


if __name__ == "__main__":
    main()
