"""Radiomic features: PyRadiomics' published values, and the way from a shard to the ratings."""

import importlib.util

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from model_factory import make_cohort
from needs import require
from shard_factory import make_shard

from quorum.config.evaluation import BootstrapConfig
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import tight_box
from quorum_radiomics.features import texture_features
from scripts.measure_radiomics import measure_radiomics
from scripts.score_radiomics import score_radiomics

# PyRadiomics' family of features, by MIRP's prefix.
FAMILIES = {"cm": "glcm", "rlm": "glrlm", "szm": "glszm", "ngt": "ngtdm", "stat": "firstorder"}
# Features that only one of the two packages has, or that they define differently.
DEFINED_DIFFERENTLY = (
    "cm_mcc",
    "stat_kurt",
    "stat_medad",
    "stat_cov",
    "stat_qcod",
    "stat_energy",
    "stat_rms",
    "stat_total",
)


@pytest.fixture
def mirp():
    """The package that computes the texture features."""
    require(importlib.util.find_spec("mirp") is not None, "MIRP: run `make env-radiomics`")


@pytest.mark.release
@pytest.mark.usefixtures("mirp")
def test_features_have_the_values_that_pyradiomics_published(real_data):
    folder = real_data / "pyradiomics"
    image, label = (
        sitk.GetArrayFromImage(sitk.ReadImage(folder / f"brain1_{name}.nrrd"))
        for name in ("image", "label")
    )
    box = tight_box(label == 1, margin=0)
    # MIRP's options for computing as PyRadiomics does.
    options = {"base_discretisation_method": "fixed_bin_size_pyradiomics", "ibsi_compliant": False}
    options |= dict.fromkeys(("glcm_spatial_method", "glrlm_spatial_method"), "3d_average")
    features = texture_features(image[box], label[box] == 1, 1.0, **options)
    features = {
        name: value for name, value in features.items() if not name.startswith(DEFINED_DIFFERENTLY)
    }
    assert len(features) == 74  # so that none goes unchecked by being missing
    for name, value in features.items():
        family = FAMILIES[name.partition("_")[0]]
        table = pd.read_csv(folder / "baseline" / f"baseline_{family}.csv", index_col=0)["brain1"]
        published = table[table.index.str.startswith("original")].astype(float)
        # The packages name their features differently, so any value of the family may match.
        assert np.isclose(published, value, rtol=1e-4).any(), name


@pytest.mark.release
@pytest.mark.usefixtures("mirp")
def test_every_mask_is_measured_or_counted(tmp_path, caplog):
    """Two readers drew two nodules. The masks of the one with a radius of 1 mm are too small."""
    shard = make_shard(
        tmp_path / "shard.h5", num_samples=2, shape=(20, 40, 40), num_readers=2, radii_mm=[4, 1]
    )
    table = tmp_path / "features.parquet"
    with caplog.at_level("INFO"):
        measure_radiomics(shard=shard, out_features=table)
    features = read_table(table, "radiomics")
    # Both masks of the larger nodule have 6 features of shape, and 80 from MIRP.
    assert features.groupby(["sample_id", "reader"]).size().tolist() == [6 + 80] * 2
    assert "2 dropped: fewer than 27 voxels" in caplog.text


@pytest.mark.keep_in_ci
def test_features_on_which_readers_agree_predict_the_ratings(tmp_path):
    """A feature is used for a fold only if readers agree on it in that fold's training data.

    They always agree on `volume`, and never on `noise`. They agree on `far` only in fold 3, so the
    model that holds out fold 3 must not use it, and the other four do.
    """
    cohort = make_cohort(tmp_path, radii_mm=[3.0, 7.5] * 6)
    samples = open_shards(cohort.shards)
    generator = np.random.default_rng(0)
    rows = []
    in_fold3 = pd.read_csv(cohort.splits).query("part == 'fold3'")["patient_id"].tolist()
    for index, name in enumerate(samples.sample_id):
        reader_bits = samples.readers(index)
        for reader in range(4):
            # The number of voxels in which this reader's bit is set.
            size = float((reader_bits >> reader & 1).sum())
            values = {"volume": size, "noise": generator.normal()}
            # In fold 3, it differs widely between nodules and not at all between readers.
            values["far"] = (
                9.0 * (index % 4) if samples.patient_id[index] in in_fold3 else values["noise"]
            )
            for feature, value in values.items():
                rows.append([name, reader + 1, feature, value])
    table = pd.DataFrame(rows, columns=["sample_id", "reader", "feature", "value"])
    write_table(table, tmp_path / "features.parquet", "radiomics")
    score_radiomics(
        features=[tmp_path / "features.parquet"],
        shards=cohort.shards,
        splits=cohort.splits,
        out_tables=tmp_path / "tables",
        config=BootstrapConfig(bootstrap_resamples=100),
    )
    stability = read_table(tmp_path / "tables/radiomics_stability.csv", "radiomics_stability")
    num_folds_using = stability.set_index("feature")["num_folds"].to_dict()
    assert num_folds_using == {"far": 4, "noise": 0, "volume": 5}
    summary = read_table(tmp_path / "tables/rating_summary.csv", "rating_summary")
    area = summary[(summary["measure"] == "auroc") & (summary["subject"] == "model")]
    assert area["value"].item() == 1, "these phantoms are suspicious by their size"
