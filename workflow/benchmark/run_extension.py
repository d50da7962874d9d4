"""Run the studies of an entry of extensions.yaml on one core, and write a record of the run."""

import argparse
import json
import os
from pathlib import Path
from string import Template

import yaml
from random_skips import write_compared_skips
from records import describe_origin, run_timed, write_record

from quorum.core.files import write_text

HERE = Path(__file__).resolve().parent


def main() -> None:
    """Make or resume the run that the command line describes."""
    entries = yaml.safe_load((HERE / "extensions.yaml").read_text(encoding="utf-8"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=entries)
    parser.add_argument("sources", type=Path, help="the folder of the data sets")
    parser.add_argument("study", type=Path, help="the working directory")
    parser.add_argument("out_record", type=Path)
    parser.add_argument("laid_out", type=Path, nargs="?", default=Path(), help="of lay_out.py")
    options = parser.parse_args()
    name, study = options.name, options.study
    entry = entries[name]
    origin = describe_origin()

    for experiment, settings in entry.get("experiments", {}).items():
        write_text(study / f"config/experiments/{experiment}.yaml", yaml.safe_dump(settings))
    folders = {"sets": options.sources, "laid_out": options.laid_out}
    escaped = {key: json.dumps(os.path.abspath(path))[1:-1] for key, path in folders.items()}
    trainings = json.loads(Template(json.dumps(entry["trainings"])).substitute(escaped))

    cpu_s = []
    for number, training in enumerate(trainings):
        if name == "architecture_search" and number:
            write_compared_skips(study)
        file = f"{name}{number}.yaml"
        write_text(study / file, yaml.safe_dump(training["settings"]))
        flags = [*training["flags"], "--cores", "1", "--configfile", file]
        cpu_s.append(run_timed(study, f"{name}{number}", "train", *flags))
    record = {**origin, "training_cpu_s": cpu_s, "trainings": entry["trainings"]}
    write_record(record, options.out_record)


if __name__ == "__main__":
    main()
