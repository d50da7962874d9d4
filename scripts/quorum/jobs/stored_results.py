"""What the workflow and `quorum status` and `quorum clean` do with a study's part of the store."""

import contextlib
import time
from collections.abc import Collection, Iterable
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.paths import known_results
from quorum.core.store import SAVED_MODELS, SAVED_SHARDS, Entry, ResultStore
from quorum.data.download.verified import keep_verified, verified_folder
from quorum.data.samples.saved_shards import is_current, save_downloaded_shards
from quorum.learning.training.records import load_record
from quorum.learning.training.saved_models import (
    RECORD,
    SavedRuns,
    list_earlier,
    output_record,
    save_models,
)
from quorum.study_config import StudyConfig

# An output of each job that can be forced.
_FORCEABLE = {
    SAVED_MODELS: ("train_model/*/*/model.pt", "train_nnunet/*/*.h5", "run_paper/*.csv"),
    SAVED_SHARDS: ("download_images/*.csv", "check_images/*.csv", "make_samples/*.h5"),
}


def store_outputs(config: StudyConfig) -> None:
    """Store the expensive outputs that have no entry, before Snakemake may delete them."""
    results = config.results
    save_models(results)
    if (results / "train_nnunet").is_dir():
        # Under `--sdm conda`, only the jobs have h5py. They save their own runs.
        with contextlib.suppress(ModuleNotFoundError):
            from quorum.learning.baselines.saved_nnunets import save_nnunets

            save_nnunets(results)
    if (results / SAVED_MODELS).is_dir():
        ResultStore(results / SAVED_MODELS).note_release()
    # A study of an earlier release may have this one's shards.
    for study in {results, *(known_results(Path()) if config.source.is_streamed else ())}:
        save_downloaded_shards(study)


def prepare_store(results: Path, due: Collection[Path], forced: Collection[Path]) -> None:
    """Note which jobs may use no entry, and keep the scans of the downloads that are repeated.

    A job that an interrupted run forced stays so only if it had begun. Snakemake deletes a job's
    outputs as it starts the job, so one that still has them hadn't.

    Args:
        results: The study's folder. None of its jobs is running.
        due: The absolute paths of all outputs that the run is about to make.
        forced: Those among them that the user forces.
    """
    results = results.absolute()
    for name, patterns in _FORCEABLE.items():
        store = ResultStore(results / name)
        store.remove_unfinished()
        finished = patterns if name == SAVED_MODELS else patterns[-1:]
        for output in (path for pattern in finished for path in results.glob(pattern)):
            store.set_forced(_job_of(output, results), False)
        for output in forced:
            if results in output.parents and any(
                map(output.relative_to(results).full_match, patterns)
            ):
                store.set_forced(_job_of(output, results), True)
    for scans in results.glob("download_images/shard*/"):
        if scans in due and not verified_folder(scans).is_dir():
            keep_verified(scans, scans.with_suffix(".manifest.csv"), is_due=True)


def earlier_entries(store: ResultStore) -> list[Entry]:
    """Return the entries that a study can do without: neither an output nor the last of its job."""
    if store.root.name == SAVED_MODELS:
        earlier = list_earlier(store)
        kept = [SavedRuns(store, entry.label, entry.folder.name).own()[0] for entry in earlier]
    else:
        earlier, kept = store.own(), []
        for entries in map(store.own, {entry.folder.name for entry in earlier}):
            current = [entry for entry in entries if is_current(entry, store.root.parent)]
            kept += [entries[0], *current[:1]]
    return [entry for entry in earlier if entry not in kept]


def store_lines(results: Path) -> list[str]:
    """Return what a study has stored, what can be freed, and its earlier models."""
    lines = []
    for kind, name in {"models": SAVED_MODELS, "shards": SAVED_SHARDS}.items():
        store = ResultStore(results / name)
        if entries := store.own():
            line = f"{store.root}: {len(entries)} stored, {_size_mb(entries):,.0f} MB"
            if earlier := earlier_entries(store):
                line += f"; quorum clean --earlier-{kind} deletes {len(earlier)} of them"
            lines.append(line)
    return lines + _earlier_model_lines(results)


def _earlier_model_lines(results: Path) -> list[str]:
    """Return the folder of each earlier ensemble, with its runs, and what has changed since."""
    ensembles: dict[Path, list[Entry]] = {}
    for model in list_earlier(ResultStore(results / SAVED_MODELS)):
        if "model.pt" in model.files:
            ensembles.setdefault(model.folder.parent, []).append(model)
    lines = ["earlier models, for quorum predict --models:"] if ensembles else []
    for folder, models in ensembles.items():
        newest = models[0]
        saved = time.strftime("%Y-%m-%d %H:%M", time.localtime(newest.saved_s))
        runs = ", ".join(sorted(model.folder.name for model in models))
        lines.append(f"  {folder}  (saved {saved}: {runs})")
        # The run may have no model at present.
        with contextlib.suppress(InputError):
            earlier = load_record(newest.folder / RECORD).key
            current = load_record(output_record(newest)).key
            if earlier and current and (changes := earlier.describe_changes(current)):
                lines.append(f"    {changes}")
    return lines


def _size_mb(entries: Iterable[Entry]) -> float:
    paths = (path for entry in entries for path in entry.files.values())
    return sum(path.stat().st_size for path in paths if path.is_file()) / 1e6


def _job_of(output: Path, results: Path) -> str:
    """Return a job's name in the store, such as `unet/fold0_seed0` or `shard00`."""
    *experiment, name = output.relative_to(results).parts[1:3]
    return "/".join([*experiment, name.partition(".")[0]])
