"""compare_networks: parameters and multiply-adds as counted by hand, for every network."""

import pytest
from model_factory import tiny_settings
from torch import nn

from quorum.config.experiment import experiment_paths
from quorum.config.network import NETWORKS
from quorum.core.tables import read_table
from quorum.steps.compare_networks import compare_networks, measure_network
from quorum.study_config import StudyConfig

CROP_VOX = (16, 32, 32)


def test_one_convolution_counted_by_hand():
    """A kernel of 3 x 3 x 3 weights and a bias is applied at each voxel of the crop."""
    size = measure_network(nn.Conv3d(1, 1, 3, padding=1), num_inputs=1, crop_vox=CROP_VOX)
    assert size.num_parameters == 27 + 1
    assert size.multiply_adds_g == pytest.approx(27 * 16 * 32 * 32 / 1e9)


def test_a_product_of_matrices_counts_too():
    class Product(nn.Module):
        def forward(self, image):
            matrix = image.reshape(512, 32)
            return matrix @ matrix.T

    size = measure_network(Product(), num_inputs=1, crop_vox=CROP_VOX)
    assert size.num_parameters == 0
    assert size.multiply_adds_g == pytest.approx(512 * 32 * 512 / 1e9)


@pytest.mark.slow
def test_every_network_of_the_catalogue_has_a_row(tmp_path):
    path = tmp_path / "networks.csv"
    experiments = list(experiment_paths().values())
    compare_networks(settings=StudyConfig().train_model, experiments=experiments, out_networks=path)
    table = read_table(path, "networks")
    assert set(table["network"]) == set(NETWORKS.all())
    assert (table["num_parameters"] > 0).all()
    assert (table["multiply_adds_g"] > 0).all()


def test_the_table_describes_each_network_and_omits_baselines(tmp_path):
    path = tmp_path / "networks.csv"
    names = ("strided_unet", "position_unet", "prob_unet", "two_stage_detector", "threshold")
    experiments = [experiment_paths()[name] for name in names]
    compare_networks(settings=tiny_settings(), experiments=experiments, out_networks=path)
    table = read_table(path, "networks").set_index("experiment")
    assert set(table.index) == set(names) - {"threshold"}
    assert table.loc["position_unet", "inputs"] == "position"
    assert table.loc["prob_unet", "target"] == "random_reader"
    assert table.loc["strided_unet", "source"].startswith("Ronneberger 2015")
    assert (table["multiply_adds_g"] > 0).all()
