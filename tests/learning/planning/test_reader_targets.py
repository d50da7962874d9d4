"""What a network learns from several readers."""

import pytest
from shard_factory import make_shard

from quorum.config.training import TrainingConfig
from quorum.data.samples.shards import open_shards
from quorum.learning.planning.fingerprint import extract_fingerprint
from quorum.learning.planning.planner import make_plan


@pytest.mark.parametrize(("num_readers", "target"), [(2, "consensus"), (4, "soft")])
@pytest.mark.parametrize("are_cubes", [False, True])
def test_it_learns_the_average_of_two_readers_and_the_votes_of_more(
    tmp_path, num_readers, target, are_cubes
):
    cubes = open_shards(make_shard(tmp_path / "a.h5", shape=(24, 24, 24), num_readers=num_readers))
    data = extract_fingerprint(cubes, range(len(cubes)), [(-1000, 400)])
    data = data.replace(are_cubes=are_cubes)
    settings, _ = make_plan(TrainingConfig.parse({"budget": 100, "target": "auto"}, "test"), data)
    assert settings.target == target
