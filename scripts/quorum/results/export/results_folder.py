"""Find a run's files in a results folder, for commands that are started by hand."""

from dataclasses import dataclass
from pathlib import Path

from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.migrations.results_folders import predates_consensus_files

_CORRECT_THE_RUN = "pass the --fold and --seed of one of those, or train that fold first"


@dataclass(frozen=True)
class ResultsFolder:
    """The folder into which the workflow wrote, with one folder per rule.

    Each method raises an `InputError` that says what is there, if what it looks for isn't.
    """

    root: Path

    def trained_run(self, experiment: str, fold: int, seed: int) -> Path:
        """Return the folder with a run's `model.pt` and `record.json`."""
        return self._find("train_model", experiment, run_name(fold, seed), _CORRECT_THE_RUN)

    def predictions(self, experiment: str, fold: int, seed: int) -> Path:
        """Return the file of a run's predictions on its held-out fold."""
        name = f"{run_name(fold, seed)}.h5"
        return self._find("predict_samples", experiment, name, _CORRECT_THE_RUN)

    def ensemble_predictions(self, experiment: str) -> Path:
        """Return the file of an ensemble's predictions on the test set."""
        fix = (
            "set judge_fifth_reader.opens_test_set to true in your config file and run the "
            "pipeline again, so that the test set is predicted"
        )
        return self._find("predict_samples", experiment, "ensemble.h5", fix)

    def open_samples(self) -> SampleSet:
        """Return the study's samples, with their consensus."""
        shards = self.shards("make_samples", ".h5")
        if predates_consensus_files(self.root):
            return open_shards(shards)
        return open_shards(shards, self.shards("build_consensus", ".h5"))

    def shards(self, rule: str, suffix: str) -> list[Path]:
        """Return a rule's files `shardNN<suffix>`, sorted; at least one."""
        folder = self.root / rule
        paths = sorted(folder.glob(f"shard[0-9][0-9]{suffix}"))
        paths += sorted(folder.glob(f"shard[0-9][0-9][0-9]{suffix}"))
        if not paths:
            raise InputError(
                f"{folder} has no shardNN{suffix} files (such as shard00{suffix}), which hold the "
                "preprocessed data",
                f"the results folder of a finished pipeline, including its step {rule}",
                "pass that folder as --results, or run the pipeline first",
            )
        return paths

    def _find(self, rule: str, experiment: str, name: str, fix: str) -> Path:
        """Return `<rule>/<experiment>/<name>`; if it is missing, the error lists what is there."""
        folder = self.root / rule
        if not (folder / experiment).is_dir():
            experiments = sorted(path.name for path in folder.glob("*/"))
            raise InputError(
                f"{folder} has no experiment {experiment!r}",
                f"one of {experiments}" if experiments else f"the results of the rule {rule}",
                "check the model's name in --experiment and the folder in --results, or train "
                "that model first",
            )
        path = folder / experiment / name
        if not path.exists():
            runs = sorted(other.name for other in path.parent.glob("*"))
            expected = f"the predictions of a finished training of {experiment}; there are {runs}"
            raise InputError(f"{path} doesn't exist", expected, fix)
        return path


def run_name(fold: int, seed: int) -> str:
    """Return a run's name below its experiment, as in the rules."""
    return f"fold{fold}_seed{seed}"
