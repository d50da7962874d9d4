"""A structure that is cut off, missing or of an implausible size is marked. Bright is liver."""

from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
import torch
from dicom_factory import write_series
from labelled_folders import save
from model_factory import tiny_run_spec

import quorum
from quorum.cli.evaluate import evaluate
from quorum.cli.predict import predict
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.images.legend import Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.description import SegmenterDescription
from quorum.inference.domain import StructureDomain, TrainingDomain
from quorum.inference.inferers.segmenter import SegmenterInferer
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.results.export.ensembles import export_ensemble
from quorum.results.prediction.describing import describe_segmenter
from quorum.results.prediction.ensembles import load_ensembles
from quorum.results.prediction.networks import TorchNetworks

SPACING_MM = (2.0, 2.0, 2.0)
LIVER = Structure("liver", (1,), 1)
LEGEND = Legend((Channel("CT", "HU"),), (LIVER,), has_spacing=True)


def structure_domain(sizes_vox, num_truncated=0, num_organs=1, is_3d=True):
    are_truncated = np.arange(len(sizes_vox)) < num_truncated
    return StructureDomain.of(
        np.array(sizes_vox), are_truncated, num_organs=num_organs, is_3d=is_3d
    )


def domain_of(**structures):
    extents = {"min_extent_mm": (1, 1, 1), "max_extent_mm": (100, 100, 100)}
    return TrainingDomain(**extents, max_tilt_deg=180, channels=(), structures=structures)


SIZES_VOX = [900, 1000, 1100] * 4
DOMAIN = domain_of(liver=structure_domain(SIZES_VOX))
MODEL = SegmenterDescription(
    name="abdomen",
    num_runs=1,
    legend=LEGEND,
    num_channels=1,
    image_unit="HU",
    spacing_zyx_mm=SPACING_MM,
    crop_vox=(24, 24, 24),
    domain=DOMAIN,
    clinical={},
    structures=("liver",),
    thresholds=((0.5,),),
    largest_component=(),
)


class FindsBright(Networks):
    def predict(self, crops):
        yield (crops > -400).astype(np.float32)

    def heat_map(self, crop, output):
        return None


def ct(side_vox=10):
    """Return an image whose liver is a cube; by default, that has 8 ml, as in training."""
    image = np.full((24, 24, 24), -1000, np.float32)
    image[-1] = -900
    image[(slice(4, 4 + side_vox),) * 3] = 200
    return image


def checked(image, spacing_mm=SPACING_MM, **changes):
    """Return the liver's row in structures.csv, and the warnings about it."""
    predictor = Predictor([SegmenterInferer(MODEL.replace(**changes), FindsBright(), card=None)])
    result = predictor.predict(image, spacing_mm)
    (row,) = result._segmented.summarize().rows
    return row, [warning for warning in result.warnings if "liver" in warning]


@pytest.mark.parametrize("axis", range(3))
@pytest.mark.parametrize("kept", [range(13), range(5, 24)], ids=["end", "start"])
def test_an_organ_is_marked_on_whichever_side_it_is_cut_off(axis, kept):
    row, (warning,) = checked(ct().take(kept, axis))
    assert (row["volume_ml"], row["is_truncated"], row["warning"]) == (7.2, True, "cut off")
    assert "incomplete" in warning


WHOLE_SCANS = DOMAIN.replace(min_extent_mm=(48, 48, 48))


@pytest.mark.parametrize("axis", range(3))
@pytest.mark.parametrize("domain", [WHOLE_SCANS, None])
def test_a_slab_of_four_slices_gets_no_volumes(axis, domain):
    with pytest.raises(InputError, match=r"only 4 slices \(8 mm\)"):
        checked(ct().take(range(6, 10), axis), domain=domain)


def test_a_slab_is_segmented_slice_by_slice_or_after_training_on_slabs():
    assert checked(ct()[6:10], domain=WHOLE_SCANS, crop_vox=(1, 24, 24))[0]["volume_ml"] == 3.2
    assert checked(ct()[6:10], domain=DOMAIN.replace(min_extent_mm=(8, 48, 48)))[0]["num_voxels"]
    assert checked(ct()[:10], domain=WHOLE_SCANS)[0]["volume_ml"] == 4.8, "a short scan is no slab"


@pytest.mark.parametrize("spacing_mm", [0.2, 24])
def test_a_scan_in_another_unit_of_length_gets_no_volumes(spacing_mm):
    with pytest.raises(InputError, match="check the voxel size"):
        checked(ct(), (spacing_mm,) * 3, domain=WHOLE_SCANS)


def test_an_organ_that_ends_one_voxel_from_the_border_is_whole():
    row, warnings = checked(ct()[3:15, 3:15, 3:15])
    assert (row["volume_ml"], row["is_truncated"], row["warning"], warnings) == (8, False, None, [])


@pytest.mark.parametrize(("gap", "is_truncated"), [(8, True), (13, True), (15, False)])
def test_only_a_gap_that_touches_an_organ_marks_it(gap, is_truncated):
    image = ct()
    image[gap] = np.nan
    row, warnings = checked(image)
    assert row["is_truncated"] == bool(warnings) == is_truncated


def test_a_gap_in_the_corner_of_a_masks_box_doesnt_touch_it():
    coverage = np.ones((1, 9, 9), bool)
    coverage[0, 2, 2] = False
    y, x = np.ogrid[-4:5, -4:5]
    assert not Mask.of((abs(y) + abs(x) <= 2)[None]).is_truncated(coverage)
    assert Mask.of((abs(y) + abs(x) <= 3)[None]).is_truncated(coverage)


@pytest.mark.parametrize(("num_truncated", "is_warned"), [(1, True), (2, False), (12, False)])
def test_the_border_is_only_a_warning_if_it_was_rare_in_training(num_truncated, is_warned):
    domain = domain_of(liver=structure_domain(SIZES_VOX, num_truncated))
    row, warnings = checked(ct()[:13], domain=domain)
    assert row["is_truncated"]
    assert bool(warnings) == is_warned


@pytest.mark.parametrize(
    ("side_vox", "kind"),
    [(0, "missing"), (8, "too small"), (9, None), (11, None), (12, "too large")],
)
def test_a_size_far_from_the_training_range_is_a_warning(side_vox, kind):
    row, warnings = checked(ct(side_vox))
    assert row["warning"] == kind
    assert len(warnings) == bool(kind)


def test_sizes_are_compared_in_ml_whatever_the_spacing():
    row, warnings = checked(ct().repeat(2, axis=0), (1, 2, 2))
    assert (row["num_voxels"], row["volume_ml"], warnings) == (2000, 8, [])
    _, (warning,) = checked(ct(), (4, 2, 2))
    assert "16 ml, against 7.2 ml to 8.8 ml" in warning


@pytest.mark.parametrize("side_vox", [0, 5, 16])
@pytest.mark.parametrize(
    "changes",
    [
        {"legend": replace(LEGEND, structures=(replace(LIVER, is_lesion=True),))},
        {"poorly_segmented": ("liver",)},
        {"domain": domain_of()},
    ],
    ids=["a lesion", "an organ that the model hasn't learned", "a model of 2.1"],
)
def test_some_structures_may_have_any_size(side_vox, changes):
    assert checked(ct(side_vox), **changes)[1] == []


def test_an_organ_that_some_training_cases_lack_may_be_missing():
    assert checked(ct(0), min_confidences={"liver": 0})[1] == []


def test_a_2d_image_has_four_sides_and_an_area():
    def kind_of(image, domain):
        row, _ = checked(image, (2, 2), crop_vox=(1, 24, 24), domain=domain)
        return row["warning"]

    areas = domain_of(liver=structure_domain([90, 100, 110] * 4, is_3d=False))
    images = [ct()[5], ct()[5, :, :13], ct(5)[5], ct(16)[5]]
    assert [kind_of(image, areas) for image in images] == [
        None,
        "cut off",
        "too small",
        "too large",
    ]
    assert kind_of(ct()[5], DOMAIN) is None, "an area isn't compared with volumes"


def test_one_mislabelled_training_case_doesnt_widen_the_limits():
    assert structure_domain([*SIZES_VOX, 3]) == structure_domain(SIZES_VOX)


def test_a_single_training_case_gives_wide_limits():
    assert structure_domain([1000]).plausible_vox == (100, 10_000)


@pytest.mark.parametrize("num_cases", [3, 15, 100])
def test_few_healthy_brains_are_flagged_although_they_have_134_structures(num_cases):
    random = np.random.default_rng(0)
    spreads = random.uniform(0.1, 0.6, 134)
    training, new = (random.lognormal(8, spreads, (count, 134)) for count in (num_cases, 500))
    new *= random.lognormal(0, 0.15, new.shape)  # the model's errors
    domains = [structure_domain(sizes, num_organs=134) for sizes in training.T]
    lowest, highest = np.array([domain.plausible_vox for domain in domains]).T
    assert ((new < lowest) | (new > highest)).any(axis=1).mean() < 0.1


def model_of(domain, **calibration):
    run = tiny_run_spec(crop_vox=(8, 32, 32), target="consensus").replace(
        structures=["liver"], data_kind="scan", legend=LEGEND, domain=domain
    )
    run = run.replace(spacing_zyx_mm=SPACING_MM)
    weights = create_task(run).build_network(seed=0).state_dict()
    return TrainedModel(run, weights, WholeImageCalibration(**{"thresholds": [0.5]} | calibration))


def test_an_ensemble_accepts_what_any_of_its_runs_does():
    larger = domain_of(liver=structure_domain([2000] * 12, num_truncated=6))
    runs = [model_of(DOMAIN, poorly_segmented=["liver"]), model_of(larger), model_of(domain_of())]
    ensemble = describe_segmenter(runs)
    liver = ensemble.domain.structures["liver"]
    assert liver.size_vox == (900, 2000)
    assert liver.plausible_vox == pytest.approx((900 / 1.48, 2000 * 1.48), rel=1e-3)
    assert liver.is_often_truncated
    assert not ensemble.poorly_segmented


def test_the_exported_file_warns_too(tmp_path):
    # With this threshold, the liver fills the image.
    model_of(DOMAIN, thresholds=[0]).save(tmp_path / "train_model/tiny/fold0_seed0/model.pt")
    file = export_ensemble(load_ensembles([tmp_path])[0], tmp_path / "onnx")
    predictor = quorum.load_predictor(file, threads=1)
    assert predictor.segmenter.model.domain == DOMAIN
    assert "cut off" in predictor.predict(ct(), SPACING_MM).warnings[-1]


@pytest.fixture
def model_file(tmp_path, monkeypatch):
    def find_bright(networks, crops):
        yield (torch.as_tensor(crops) > 100).float()

    monkeypatch.setattr(TorchNetworks, "predict", find_bright)
    model_of(DOMAIN).save(tmp_path / "model.pt")
    return tmp_path / "model.pt"


@pytest.mark.parametrize("command", ["predict", "evaluate"])
def test_the_commands_show_the_warnings(tmp_path, model_file, command, capsys, caplog):
    for name, image in {"short": ct()[:9], "small": ct(6), "whole": ct()}.items():
        save(tmp_path / f"data/images/{name}.nii.gz", image, spacing_mm=2)
        save(tmp_path / f"data/masks/{name}.nii.gz", image > 100, spacing_mm=2)
    out = tmp_path / "out"
    if command == "predict":
        predict(images=tmp_path / "data/images", models=[model_file], out_folder=out)
    else:
        evaluate(
            folder=tmp_path / "data",
            models=[model_file],
            out_folder=out,
            threads=1,
            has_new_patients=True,
        )

    sizes = read_table(out / "structures.csv", "segmented_images")
    assert sizes["volume_ml"].tolist() == [4, 1.728, 8]
    assert sizes["is_truncated"].tolist() == [True, False, False]
    assert sizes["warning"].fillna("").tolist() == ["cut off", "too small", ""]
    cases = read_table(out / "cases.csv", "predicted_cases").dropna(subset="warnings")
    assert set(cases["image"]) == {"short", "small"}
    page = (out / "index.html").read_text()
    assert "far smaller than in the training cases" in page
    assert command == "evaluate" or "≥4 ml" in page
    assert cases["warnings"].iloc[0] in capsys.readouterr().out + caplog.text


def test_slices_that_a_series_lacks_cut_an_organ_off(tmp_path, model_file):
    kept = [*range(6), *range(12, 24)]
    stored = (ct()[kept] + 24).astype(np.int16)
    size = {"Rows": 24, "Columns": 24, "PixelSpacing": [2, 2]}
    write_series(tmp_path / "series", [2.0 * index for index in kept], stored, **size)
    predict(images=tmp_path / "series", models=[model_file], out_folder=tmp_path / "out")
    (row,) = read_table(tmp_path / "out/structures.csv", "segmented_images").itertuples()
    assert (row.volume_ml, row.is_truncated, row.warning) == (3.2, True, "cut off")


def test_a_table_of_an_earlier_release_may_lack_the_columns_that_were_added(tmp_path):
    row = {"image": "a", "structure": "cyst", "number": 1, "is_dropped": False}
    path = tmp_path / "objects.csv"
    write_table([row | {"center_vox": [1, 2], "box_vox": [0, 0, 3, 3]}], path, "predicted_objects")
    expected = read_table(path, "predicted_objects")
    pd.read_csv(path).drop(columns=["is_truncated", "image_warnings"]).to_csv(path, index=False)
    pd.testing.assert_frame_equal(read_table(path, "predicted_objects"), expected)
