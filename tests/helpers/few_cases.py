"""A study of a small folder in one process, up to one model that learns from all patients."""

import shutil

from labelled_folders import made
from sample_steps import make_data_set

from quorum.jobs.study import Study
from quorum.learning.training.model_files import load_model
from scripts.train.list_runs import list_runs
from scripts.train.plan_experiment import plan_experiment
from scripts.train.split_patients import split_patients
from scripts.train.train_model import train_model


def study_of(data, **settings) -> Study:
    return Study.from_config({"source": {"kind": "folder", "root": str(data)}, **settings})


def split_study(study: Study, results):
    """Call a study's steps up to its split, and return the path of that table."""
    config = study.config
    source = config.source.model_dump(include={"kind", "root", "inherited_channels"})
    make_data_set(results, spacing_mm=config.make_samples.spacing_mm, **source)
    names = results / "list_samples/names.csv"
    names.parent.mkdir(exist_ok=True)
    for name in ("names.csv", "names.key", "description.json"):
        shutil.copy(results / name, names.parent)
    listing = shutil.copy(results / "listed.parquet", names.with_name("samples.parquet"))
    shutil.copy(results / "shard00.h5", made(results / "make_samples/shard00.h5"))
    splits = results / "split_patients/splits.csv"
    split_patients(
        samples=listing,
        earlier_records=study.earlier.records if study.earlier else (),
        earlier_assignments=study.earlier.assignments if study.earlier else None,
        out_splits=splits,
        out_assignments=splits.with_name("assignments.json"),
        needs_folds=False,
        holds_out_only_earlier=study.holds_out_only_earlier,
        config=config.split_patients,
    )
    return splits


def train_on_all(study: Study, results, **train_arguments):
    """Call a study's steps up to one model from all patients, and return that model."""
    splits = split_study(study, results)
    plan = results / "unet.yaml"
    fingerprint = results / "fingerprint.yaml"
    plan_experiment(
        experiment=study.experiment("unet"), fingerprint=fingerprint, out_experiment=plan
    )
    run = results / "train_model/unet/fold5_seed0"
    train_model(
        experiment=plan,
        splits=splits,
        names=results / "list_samples/names.csv",
        shards=[results / "shard00.h5"],
        out_model=run / "model.pt",
        out_history=run / "history.csv",
        out_record=run / "record.json",
        fold=5,
        num_folds=5,
        seed=0,
        **train_arguments,
    )
    list_runs(records=[run / "record.json"], out_runs=results / "list_runs/runs.csv")
    return load_model(run / "model.pt")
