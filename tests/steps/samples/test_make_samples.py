"""make_samples: any data set becomes shards, tables, a split and checks."""

import sys

import pytest
from sample_steps import make_data_set, split

from quorum.core.errors import InputError
from quorum.core.extensions import EXTENSIONS_VARIABLE
from quorum.core.tables import read_table
from quorum.data.samples.source import DATASETS

TOY = """
import numpy as np

from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.core.errors import Dropped
from quorum.data.samples.sample import ImageSize, ListedSample, Sample


@DATASETS.register
class ToySource(SourceConfig):
    citation = "made up"
    count: int = 9

    def list_samples(self, tables):
        return [
            ListedSample(f"s{number}", f"p{number // 2}", recipe=number, category="ab"[number % 2])
            for number in range(self.count)
        ]

    def measure(self, listed):
        return ImageSize((1, 6 + listed.recipe_as(int), 5), (1, 1, 1))

    def read_sample(self, listed, context):
        number = listed.recipe_as(int)
        if number == 3:
            raise Dropped("no image", "the file is empty")
        image = np.random.default_rng(number).random((2, 1, 6 + number, 5), np.float32)
        return Sample(listed.sample_id, listed.patient_id, image, data_kind="phantom")
"""


@pytest.fixture(autouse=True, scope="module")
def toy(tmp_path_factory):
    """Add a data set of small 2D images, as a user's extension does."""
    extension = tmp_path_factory.mktemp("extensions") / "toys"
    plugins = extension / "quorum_toys" / "datasets"
    plugins.mkdir(parents=True)
    (plugins / "toy.py").write_text(TOY, encoding="utf-8")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(EXTENSIONS_VARIABLE, str(extension))
        # A copy, so that the extension's folder doesn't stay on the path.
        patch.setattr(sys, "path", list(sys.path))
        yield
    DATASETS._plugins.pop("toy", None)


@pytest.fixture(scope="module")
def in_three_shards(tmp_path_factory, toy):
    """The toys' samples, and the folder of their tables."""
    return make_data_set(tmp_path_factory.mktemp("toys"), num_shards=3, kind="toy")


def test_each_sample_is_in_a_shard_or_dropped_with_its_reason(in_three_shards):
    samples, folder = in_three_shards
    table = read_table(folder / "samples.csv", "samples")
    dropped = read_table(folder / "dropped.csv", "dropped_samples")
    # `TOY` lists nine samples, and can't read number 3.
    kept = [f"s{number}" for number in range(9) if number != 3]
    assert sorted(samples.sample_id) == list(table["sample_id"]) == kept
    assert dropped[["sample_id", "reason"]].to_numpy().tolist() == [["s3", "no image"]]


def test_shards_have_the_shape_of_the_largest_sample(in_three_shards):
    samples, _ = in_three_shards
    # The largest toy, number 8, has 6 + 8 rows. All have two channels.
    assert samples.shape_vox == (1, 14, 5)
    assert samples.arrays["image"] == (2, 1, 14, 5)


def test_all_samples_of_a_patient_are_in_one_shard(in_three_shards):
    samples, _ = in_three_shards
    shards_per_patient = samples.table().groupby("patient_id")["shard"].nunique()
    assert (shards_per_patient == 1).all()


def test_a_plugins_data_set_is_split_by_class_and_passes_the_checks(tmp_path):
    _, folder = make_data_set(tmp_path, kind="toy", count=40)
    parts = split(folder, num_folds=2, test_fraction=0.2).rename("part")
    table = read_table(folder / "samples.csv", "samples").join(parts, on="patient_id")
    # Even the test set, a fifth of the 40 samples, has about four of each of the two classes.
    assert (table.groupby(["part", "class"]).size() >= 3).all()
    assert read_table(folder / "checks.csv", "checks")["is_passed"].all()


def test_a_data_set_without_samples_is_refused(tmp_path):
    with pytest.raises(InputError, match="at least one sample"):
        make_data_set(tmp_path, kind="toy", count=0)
    assert not list(tmp_path.iterdir())


def test_an_unknown_data_set_or_key_names_the_nearest():
    with pytest.raises(InputError, match="'toy', the closest"):
        DATASETS.get("toi")
    with pytest.raises(InputError, match="'count', the closest"):
        DATASETS.parse({"kind": "toy", "cuont": 3})
