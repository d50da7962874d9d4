"""What earlier releases stored gives the values that they read in it. See write_examples.py."""

import json
import shutil
from pathlib import Path

import h5py
import numpy as np
import pytest
import torch
import yaml
from stored_values import STUDY, example_files, read_values

import quorum
from quorum.config.evaluation import PredictionConfig
from quorum.config.experiment import Experiment
from quorum.config.network import NETWORKS
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import digest_study, open_shards
from quorum.learning.training.records import load_record
from quorum.results.prediction.prediction_files import Predictions

EXAMPLES = Path(__file__).with_name("examples")
RELEASES = sorted(path.stem for path in EXAMPLES.glob("*.zip"))
SHARD = STUDY / "make_samples/shard00.h5"
REPLACED = ["bixnas", "mctrans", "normalized_inputs", "prob_unet", "transfuse", "xprotonet"]


@pytest.fixture
def unpack(tmp_path, monkeypatch):
    """Return a function that unpacks a release's examples into the working directory."""
    monkeypatch.chdir(tmp_path)
    return lambda release: shutil.unpack_archive(EXAMPLES / f"{release}.zip")


def contents_of(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def model_of(experiment: str) -> Path:
    return STUDY / f"train_model/{experiment}/fold0_seed0/model.pt"


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES)
def test_each_file_gives_the_same_values_and_stays_unchanged(unpack, release):
    unpack(release)
    before = contents_of(Path())
    values = read_values(example_files())
    with np.load("values.npz") as expected:
        assert len(expected) > 0
        for name, then in expected.items():
            if then.dtype.kind == "f":
                np.testing.assert_allclose(values[name], then, rtol=1e-4, atol=1e-4, err_msg=name)
            else:
                np.testing.assert_array_equal(values[name], then, err_msg=name)
    assert contents_of(Path()).items() >= before.items()


@pytest.mark.parametrize("release", ["2.1", "3.0"])
def test_a_structure_that_resampling_lost_is_not_absent(unpack, release):
    unpack(release)
    samples = open_shards(SHARD)
    assert samples.sample_id[samples.columns["is_lost"][:, 1]].tolist() == ["case8"]
    assert samples.sample_id[samples.is_absent[:, 1]].tolist() == ["case9"]


def test_a_shard_without_original_masks_is_scored_on_its_own(unpack):
    unpack("1.0")
    samples = open_shards(SHARD)
    np.testing.assert_array_equal(samples.native_masks(0).masks.to_readers(), samples.readers(0))


def train_and_predict(shard: Path, out: Path) -> Predictions:
    """Run the steps from the consensus to the predictions, with the unpacked plan and split."""
    from scripts.evaluate.predict_samples import predict_samples
    from scripts.samples.build_consensus import build_consensus
    from scripts.train.train_model import train_model

    plan = yaml.safe_load((STUDY / "plan_experiment/segmenter.yaml").read_text())
    plan["settings"]["max_steps"] = 4
    Path("plan.yaml").write_text(yaml.safe_dump(plan))
    build_consensus(shard=shard, out_consensus=out / "consensus.h5", consensus="majority")
    inputs = {
        "experiment": Path("plan.yaml"),
        "splits": STUDY / "split_patients/splits.csv",
        "shards": [shard],
        "consensus_files": [out / "consensus.h5"],
    }
    train_model(
        **inputs,
        fold=0,
        num_folds=5,
        seed=0,
        checkpoints=out / "checkpoints",
        out_model=out / "model.pt",
        out_history=out / "history.csv",
        out_record=out / "record.json",
    )
    predict_samples(
        **inputs,
        models=[out / "model.pt"],
        out_predictions=out / "predictions.h5",
        config=PredictionConfig(),
    )
    return Predictions(out / "predictions.h5")


@pytest.mark.slow
def test_a_shard_of_2_1_trains_the_same_model_as_one_of_3_0(unpack):
    unpack("3.0")
    expected = train_and_predict(SHARD, Path("new"))
    shutil.unpack_archive(EXAMPLES / "2.1.zip", "2.1")
    predictions = train_and_predict("2.1" / SHARD, Path("old"))
    assert predictions.sample_id == expected.sample_id != []
    for name in expected.sample_id:
        np.testing.assert_array_equal(predictions.probability(name), expected.probability(name))


@pytest.mark.slow
def test_a_shard_of_1_0_is_trained_on_and_predicted_on_its_own_grid(unpack):
    unpack("2.1")
    unpack("1.0")
    predictions = train_and_predict(SHARD, Path("old"))
    assert [predictions.masks(name).shape for name in predictions.sample_id] == [
        (2, 12, 12, 12)
    ] * 2


def test_the_samples_of_a_results_folder_of_2_1_are_exported(unpack):
    from quorum.cli.export_samples import export_samples

    unpack("2.1")
    export_samples(results=STUDY, out_folder=Path("out"))
    assert len(read_table("out/samples.csv", "exported_samples")) == 10


@pytest.mark.parametrize("network", REPLACED)
def test_a_replaced_network_keeps_its_plan_and_record_and_is_not_listed(unpack, network):
    unpack("3.0")
    model = quorum.load_model(model_of(network))
    assert model.settings.network.name == f"{network}_3_0"
    assert model.settings.network.display_name().startswith("reduced")
    model.check_experiment(Experiment.read(STUDY / f"plan_experiment/{network}.yaml"))
    assert load_record(model_of(network).with_name("record.json")).run == model.run
    assert model.settings.network.name not in NETWORKS.all()

    model.save("copy.pt")
    assert quorum.load_model("copy.pt").run == model.run


def test_a_plan_of_3_1_keeps_todays_network(unpack):
    unpack("3.1")
    plan = yaml.safe_load((STUDY / "plan_experiment/segmenter.yaml").read_text())
    plan["settings"]["network"] = {"name": "prob_unet"}
    assert Experiment.parse(plan, "the plan").settings.network.name == "prob_unet"


def test_the_samples_of_3_1_are_recognised_when_they_are_made_again(unpack):
    """Otherwise an upgrade replaces the linear probes of 3.1."""
    unpack("3.1")
    recorded = load_record(model_of("classifier").with_name("record.json")).study_digest
    splits = STUDY / "split_patients/splits.csv"
    assert digest_study(open_shards([SHARD]), splits, as_in_3_1=True) == recorded

    # The examples have other images, so only what describes them is taken from the later release.
    shutil.unpack_archive(EXAMPLES / "3.2.zip", "3.2")
    with h5py.File(SHARD, "a") as shard, h5py.File("3.2" / SHARD) as later:
        assert list(shard) == list(later)
        shard.attrs.update(later.attrs)
    assert digest_study(open_shards([SHARD]), splits) != recorded
    assert digest_study(open_shards([SHARD]), splits, as_in_3_1=True) == recorded


def test_the_prototypes_of_3_0_still_add_up_to_the_logit(unpack):
    unpack("3.0")
    model = quorum.load_model(model_of("xprotonet"))
    network = model.load_network()
    inputs = torch.rand(1, 1, *model.settings.crop_vox)
    rows = model.create_task().list_evidence(model, network, inputs)
    assert len(rows) == 4
    assert sum(row["contribution"] for row in rows) == pytest.approx(
        network(inputs).item(), abs=1e-5
    )


def state_version(path: Path, version: int) -> None:
    match path.suffix:
        case ".h5":
            with h5py.File(path, "a") as file:
                file.attrs["schema_version"] = version
        case ".pt":
            torch.save(torch.load(path) | {"schema_version": version}, path)
        case ".yaml":
            path.write_text(f"{path.read_text()}schema_version: {version}\n")
        case ".json":
            key = "results_format" if path.name == "source.json" else "schema_version"
            path.write_text(json.dumps(json.loads(path.read_text()) | {key: version}))
        case ".onnx":
            state_onnx_version(path, version)
        case _:
            state_version(next(path.iterdir()), version)


def state_onnx_version(path: Path, version: int) -> None:
    import onnx

    from quorum.inference.onnx_file import CHECKSUM_KEY, METADATA_KEY, checksum

    proto = onnx.load(path)
    (text,) = (entry.value for entry in proto.metadata_props if entry.key == METADATA_KEY)
    text = json.dumps(json.loads(text) | {"version": version})
    digest = checksum(proto.graph.SerializeToString(), text.encode())
    onnx.helper.set_model_props(proto, {METADATA_KEY: text, CHECKSUM_KEY: digest})
    onnx.save(proto, path)


def test_a_file_of_a_later_release_asks_for_an_upgrade(unpack):
    unpack("3.1")
    for path, read in list(example_files()):
        unpack("3.1")
        state_version(path, 99)
        with pytest.raises(InputError, match=r"version 99 of its format.*upgrade Quorum"):
            read(path)
