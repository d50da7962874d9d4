"""Train on a folder of plant_faults.py, check its labels, and write a record of the run."""

import argparse
from pathlib import Path

import yaml
from records import describe_origin, run_timed, write_record

HERE = Path(__file__).resolve().parent


def main() -> None:
    """Make or resume the run that the command line describes."""
    runs = yaml.safe_load((HERE / "wrong_labels.yaml").read_text(encoding="utf-8"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=runs)
    parser.add_argument("data", type=Path, help="the folder `data` of plant_faults.py")
    parser.add_argument("out_record", type=Path)
    options = parser.parse_args()
    budget = runs[options.name]["budget"]
    folder = options.out_record.parent
    origin = describe_origin()

    # A resumed run keeps its model, whatever code has changed since.
    flags = ["--data", options.data.resolve(), "--cores", "1", "--rerun-triggers", "mtime"]
    flags += ["--config", "pathvars={results: results}", f"train_model={{budget: {budget}}}"]
    if not any(folder.glob("results/train_model/*/*/model.pt")):
        run_timed(folder, "training", "train", "--until", "train_model", *flags)
    checking_s = run_timed(folder, "checking", "train", "--until", "check_labels", *flags)
    record = {"set": options.name, "budget": budget, **origin, "checking_cpu_s": checking_s}
    write_record(record, options.out_record)


if __name__ == "__main__":
    main()
