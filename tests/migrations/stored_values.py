"""Read an example of each stored format, with the Quorum that is on the path.

`write_examples.py` calls these functions under the release that wrote the files, and the tests call
them under today's code. So they may only use what all those releases have.
"""

import importlib
import json
import tempfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import nibabel
import numpy as np
import pandas as pd

import quorum

STUDY = Path("results/studies/balls")
IMAGE = Path("case0.nii.gz")

Values = dict[str, object]

_MAX_REAL_NUMBERS = 250


def example_files() -> Iterator[tuple[Path, Callable[[Path], Values]]]:
    """Yield the examples in the working directory, each with the function that reads it."""
    readers = {
        "cubes.h5": read_shard,
        "latent.h5": read_latent,
        "exported/*.onnx": predict_image,
        "accesses": read_accesses,
        f"{STUDY}/source.json": read_results,
        f"{STUDY}/make_samples/*.h5": read_shard,
        f"{STUDY}/build_consensus/*.h5": read_consensus,
        f"{STUDY}/split_patients/assignments.json": read_assignments,
        f"{STUDY}/freeze_plan/plan.json": read_frozen_plan,
        f"{STUDY}/plan_experiment/*.yaml": read_experiment,
        f"{STUDY}/train_model/*/*/model.pt": read_model,
        f"{STUDY}/train_model/*/*/record.json": read_record,
        f"{STUDY}/predict_samples/*/*.h5": read_predictions,
        f"{STUDY}/explain_predictions/*/*.h5": read_explanations,
    }
    for pattern, read in readers.items():
        for path in sorted(Path().glob(pattern)):
            yield path, read


def read_values(examples: Iterable[tuple[Path, Callable[[Path], Values]]]) -> dict[str, np.ndarray]:
    """Return the values of some `example_files`. Of many real numbers, only some are kept."""
    arrays = {}
    for path, read in examples:
        for name, value in read(path).items():
            array = np.asarray(value)
            if array.dtype.hasobject:
                array = array.astype(str)
            elif array.dtype.kind == "f" and array.size > _MAX_REAL_NUMBERS:
                array = array.flat[np.linspace(0, array.size - 1, _MAX_REAL_NUMBERS, dtype=int)]
            arrays[f"{path}: {name}"] = array
    return arrays


def read_shard(path: Path) -> Values:
    package = "quorum.samples" if quorum.__version__.startswith("1.0") else "quorum.data.samples"
    samples = importlib.import_module(f"{package}.shards").open_shards(path)
    values = {"structures": samples.structures, "readers": samples.legend.readers}
    values |= {f"column {name}": column for name, column in samples.columns.items()}
    for index in range(len(samples)):
        values |= {f"{name} {index}": samples.array(name, index) for name in samples.arrays}
        values[f"masks {index}"] = samples.readers(index)
        values[f"spacing {index}"] = samples.geometry(index).spacing_mm
        if hasattr(samples, "native_masks"):
            values[f"original masks {index}"] = samples.native_masks(index).masks.to_readers()
    return values


def read_consensus(path: Path) -> Values:
    import h5py

    from quorum.data.samples.shards import open_shards

    with h5py.File(path) as file:
        rule = file.attrs["consensus"]
    samples = open_shards([STUDY / "make_samples" / path.name], [path])
    return {name: samples.consensus(index, rule) for name, index in samples.index_of.items()}


def read_latent(path: Path) -> Values:
    from quorum.data.datasets.lidc.latent import read_latent

    latent, z_mm = read_latent(path, "nodule")
    return {"mask": latent.mask, "start_zyx": latent.start_zyx, "z_mm": z_mm}


def read_results(marker: Path) -> Values:
    samples = quorum.SampleDataset(marker.parent, part="held_out", target="readers")
    return {item["sample_id"]: np.asarray(item["label"]) for item in samples}


def read_assignments(path: Path) -> Values:
    from quorum.data.splits.assignments import Assignments

    record = Assignments.read(path)
    cases = [(name, case.patient_id, case.image_digest) for name, case in record.cases.items()]
    return {"parts": list(record.parts.items()), "cases": cases, "seed": record.config.seed}


def read_frozen_plan(path: Path) -> Values:
    from quorum.results.evaluation.analysis_plan import read_frozen_plan

    frozen = read_frozen_plan(path)
    return {"digest": frozen.plan.sha256, "frozen_utc": frozen.frozen_utc}


def read_accesses(path: Path) -> Values:
    from quorum.results.evaluation.analysis_plan import read_test_set_accesses

    return {name: column.tolist() for name, column in read_test_set_accesses(path).items()}


def read_experiment(path: Path) -> Values:
    from quorum.config.experiment import Experiment

    settings = Experiment.read(path).settings
    network = {key: value for key, value in settings.network.to_dict().items() if key != "name"}
    values = {f"network {key}": json.dumps(value) for key, value in network.items()}
    return values | {"crop_vox": settings.crop_vox, "window": settings.intensity_window}


def read_model(path: Path) -> Values:
    import torch

    model = quorum.load_model(path)
    shape = (1, model.run.num_channels, *model.settings.crop_vox)
    inputs = torch.arange(np.prod(shape), dtype=torch.float32).sin().reshape(shape)
    with torch.no_grad():
        logits = model.load_network()(inputs).numpy()
    return {"logits": logits, "patients": model.patients} | predict_image(path)


def predict_image(path: Path) -> Values:
    from quorum.cli.predict import predict

    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder, "out")
        predict(images=IMAGE, models=[path], out_folder=out)
        if (mask := out / "masks" / IMAGE).exists():
            return {"mask": np.asarray(nibabel.load(mask).dataobj)}
        return {"probability": pd.read_csv(out / "classes.csv")["probability"].to_numpy()}


def read_record(path: Path) -> Values:
    from quorum.learning.training.records import load_record

    record = load_record(path)
    return {
        "patients": record.patients,
        "num_parameters": record.training.num_parameters,
        "digests": [record.digests.data, record.digests.sources, record.digests.code],
    }


def read_predictions(path: Path) -> Values:
    from quorum.results.prediction.prediction_files import Predictions

    file = Predictions(path)
    values = {f"masks {name}": file.masks(name) for name in file.sample_id}
    return values | {f"probability {name}": file.probability(name) for name in file.sample_id}


def read_explanations(path: Path) -> Values:
    from quorum.results.prediction.explanations.files import Explanations

    file = Explanations(path)
    return {name: [each for _, each in file.of_sample(name)] for name in file.sample_id}
