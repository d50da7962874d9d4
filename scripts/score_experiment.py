"""Score an experiment's runs on their held-out folds or the test set, as its task defines it.

Reads
    --outlines  predictions of a segmentation experiment, one file per held-out fold, if the task
                needs them next to the readers' outlines
    --judges    models of another experiment, one per held-out fold, if the task needs a judge
    --rater     model.pt of a rating network, if the task wants nodules' suspicion
Writes
    --out-tables  folder with one CSV per table of the task, named after its schema
Method
    For all tasks that don't outline anything; outlines have predict_samples and score_predictions.
    If clinical data are inputs, left_out has the task's measures without each of them. Intervals:
    bootstrap over patients (quorum.core.bootstrap).
Source
    Intervals: Efron and Tibshirani 1993; measures: see the task's file.
"""

import math

import pandas as pd
import torch

from quorum.cohort.split import samples_of
from quorum.core.command import log_counts, make_parser, progress, provenance, run_command
from quorum.core.files import write_whole_folder
from quorum.core.tables import write_table
from quorum.evaluation.analysis_plan import TEST, log_look, read_frozen_plan, read_looks
from quorum.prediction.judge import judge_of, rater_of
from quorum.prediction.learned_images import learned_tables
from quorum.prediction.predict import load_network, open_runs
from quorum.prediction.prediction_files import read_outlines
from quorum.samples.shard_writer import WHOLE_VOX
from quorum.tasks import make_task
from quorum.training.added_inputs import without_each
from quorum.training.devices import choose_device
from quorum.training.store import StreamedStore, load_store


def score_run(model, samples, splits, args) -> tuple:
    """Return one run's rows for its held-out fold or, with a frozen plan, the test set.

    If clinical data are inputs, also return its measures with each input left out in turn.
    """
    task, part = make_task(model), TEST if args.frozen_plan else f"fold{model['fold']}"
    chosen = task.select(samples, samples_of(samples, splits, [part]), part)
    predict, device = load_network(model, cubes=samples)
    names = {"arrays": task.ARRAYS, "columns": task.COLUMNS}
    # Large images are read one at a time.
    open_store = StreamedStore if math.prod(samples.shape_vox) > WHOLE_VOX else load_store
    store = open_store(samples, chosen, device=device, **names)
    if args.outlines:
        masks = read_outlines(args.outlines, model["fold"], store.sample_id)
        store.arrays["outline"] = torch.from_numpy(masks).to(device)
    if args.judges:
        task.judge = judge_of(task.JUDGE, args.judges, model, samples)
    if args.rater:
        task.rater = rater_of(args.rater, samples.data_kind)
    with torch.inference_mode():
        scores, left_out = task.score(predict, store, model), pd.DataFrame()
        if model["settings"]["clinical"]:
            left_out = without_each(task, predict, store).assign(num_samples=len(store))
    if "sample_id" not in scores:
        scores = scores.assign(sample_id=store.sample_id)
    owner = {str(samples.sample_id[k]): str(samples.patient_id[k]) for k in chosen}
    run = {key: model[key] for key in ("experiment", "fold", "seed")}
    run["data_kind"] = samples.data_kind
    scores = scores.assign(**run, patient_id=scores["sample_id"].map(owner))
    return scores, left_out.assign(**run)


def main(argv=None):
    """Read the models, score them, write the tables."""
    flags = "outlines?+ judges?+ rater? resamples seed threads=1"
    reads = "plan models+ splits shards+ slices?+ frozen-plan? looks?"
    args = make_parser(__doc__, flags, reads=reads, outputs="tables").parse_args(argv)
    torch.set_num_threads(args.threads)
    plan, samples, models = open_runs(args, args.models)
    splits = args.read("splits")
    choose_device()  # a job that is refused must not count as a use of the test set
    if args.frozen_plan:
        frozen = read_frozen_plan(args.frozen_plan)
        log_look(args.looks, plan["name"], predictions=args.models, plan=frozen)
    with write_whole_folder(args.out_tables) as folder:
        runs = [score_run(m, samples, splits, args) for m in progress(models, "runs")]
        scores = pd.concat([found for found, _ in runs], ignore_index=True)
        tables = make_task(plan).summarize(scores, resamples=args.resamples, seed=args.seed)
        if plan["settings"]["clinical"]:
            tables["left_out"] = pd.concat([left_out for _, left_out in runs])
        if args.frozen_plan:
            tables["looks"] = read_looks(args.looks)
        for name, table in (tables | learned_tables(models[0])).items():
            write_table(table, folder / f"{name}.csv", name, provenance(__file__, args))
    num_scored = scores["sample_id"].nunique()
    dropped = {"not scored by the task, or in another part": len(samples) - num_scored}
    log_counts("samples", came_in=len(samples), dropped=dropped, went_out=num_scored)


if __name__ == "__main__":
    run_command(main)
