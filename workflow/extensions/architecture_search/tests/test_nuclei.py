"""The data set nuclei, and the protocols of BiX-NAS's table, on small files of the same format."""

import math

import numpy as np
import pytest
import torch
from model_factory import tiny_run_spec
from PIL import Image

from quorum.core.errors import InputError
from quorum.core.paths import PROJECT
from quorum.data.samples.context import ReadContext
from quorum.data.samples.description import describe_data_set, write_description
from quorum.data.samples.source import DATASETS
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.results.papers.measuring import PaperInputs
from quorum.results.papers.paper import find_paper
from quorum.results.papers.verdicts import Reproduction
from quorum.study_config import StudyConfig
from quorum_architecture_search.datasets.nuclei import patches
from quorum_architecture_search.networks.bixnas import BiXNetConfig
from quorum_architecture_search.networks.bixnas.released import released_name
from quorum_architecture_search.papers.nuclei_scores import score_test_sets

pytestmark = pytest.mark.keep_in_ci

PATCH_PX = 32
# A square of 4 x 4 pixels, at the rows 2 to 5 and the columns 50 to 53 if counted from 0.
OUTLINE = """<Annotations><Annotation><Regions><Region><Vertices>
<Vertex X="50.5" Y="2.5"/><Vertex X="54.5" Y="2.5"/>
<Vertex X="54.5" Y="6.5"/><Vertex X="50.5" Y="6.5"/>
</Vertices></Region></Regions></Annotation></Annotations>"""


def save(path, pixels):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(pixels.astype(np.uint8)).save(path)


def square(side_px, row, column):
    mask = np.zeros((side_px, side_px), np.uint8)
    mask[row : row + 4, column : column + 4] = 255
    return mask


def coloured(mask):
    return np.stack([mask, mask // 2, np.full_like(mask, 9)], axis=-1)


@pytest.fixture
def root(tmp_path, monkeypatch):
    """One image to train on, with a mask per nucleus; one to test on, with XML; and a tile of TNBC.

    Nuclei are red, except for a second one in the tile.
    """
    monkeypatch.setattr(patches, "PATCH_PX", PATCH_PX)
    monkeypatch.setattr(patches, "TRAINING_IMAGES", ["A"])
    monkeypatch.setattr(patches, "TEST_IMAGES", ["B"])
    monkeypatch.setattr(patches, "NUM_TNBC_TILES", 1)
    root = tmp_path / "nuclei"
    first, second = square(60, 1, 1), square(60, 50, 1)
    save(root / "train/A/images/A.png", coloured(first | second))
    save(root / "train/A/masks/0.png", first)
    save(root / "train/A/masks/1.png", second)
    save(root / "test/B.tif", coloured(square(60, 2, 50)))
    (root / "test/B.xml").write_text(OUTLINE)
    visible = square(PATCH_PX, 1, 1)
    opaque = np.full_like(visible, 255)
    save(root / "tnbc/Slide_07/07_1.png", np.dstack([coloured(visible), opaque]))
    save(root / "tnbc/GT_07/07_1.png", visible | square(PATCH_PX, 20, 20))
    return root


def source_at(root):
    return DATASETS.parse({"kind": "nuclei", "root": str(root)})


def describe(root):
    """Write what list_samples does into a study's results beside the root; return its path."""
    path = root.parent / "results/list_samples/description.json"
    write_description(describe_data_set(source_at(root), (1, 1, 1), spacing_reason="as set"), path)
    return path


def red_pixels(image):
    return image[:, :1] - 128


def test_only_the_training_images_of_monuseg_are_trained_on(root):
    listed = source_at(root).list_samples({})
    parts = [(sample.patient_id, sample.published_part) for sample in listed]
    assert parts == [("A", "train")] * 4 + [("B", "fold0")] * 4 + [("TNBC_07", "fold0")]


def test_each_corner_has_the_mask_of_its_own_pixels(root):
    source = source_at(root)
    with_nuclei = []
    for listed in source.list_samples({})[:8]:
        sample = source.read_sample(listed, ReadContext())
        assert sample.image.shape == (3, 1, PATCH_PX, PATCH_PX)
        assert np.array_equal(sample.readers[0], sample.image[0] == 255)
        if sample.readers.any():
            with_nuclei.append(sample.sample_id)
    assert with_nuclei == ["A_top_left", "A_bottom_left", "B_top_right"]


def test_an_incomplete_or_double_download_is_refused(root, monkeypatch):
    monkeypatch.setattr(patches, "NUM_TNBC_TILES", 2)
    with pytest.raises(InputError, match="TNBC has 1 tiles"):
        source_at(root).list_samples({})
    (root / "test/B.xml").unlink()
    with pytest.raises(InputError, match=r"B of .* has 1 image files and 0 XML"):
        source_at(root).list_samples({})
    save(root / "again/A.tif", square(60, 1, 1))
    with pytest.raises(InputError, match=r"A of .* has 2 image files"):
        source_at(root).list_samples({})


def test_outlines_that_declare_entities_are_refused(root):
    (root / "test/B.xml").write_text('<!DOCTYPE a [<!ENTITY b "c">]>' + OUTLINE)
    source = source_at(root)
    with pytest.raises(InputError, match="document type"):
        source.read_sample(source.list_samples({})[4], ReadContext())


def test_scores_are_means_over_the_patches_of_each_test_set(root):
    measured = score_test_sets(describe(root), {"red": red_pixels})
    values = {name: measurement.value for name, measurement in measured.items()}
    assert values["red/monuseg/dice/B_top_right"] == 1
    # The other three corners are empty, which the authors' code scores as 0.
    assert values["red/monuseg/dice"] == pytest.approx(1 / 4)
    # Shifted by one pixel along both axes, the square keeps 3 x 3 of its 4 x 4 pixels.
    assert values["red/monuseg/dice_from_zero/B_top_right"] == pytest.approx(9 / 16)
    assert (values["red/tnbc/dice"], values["red/tnbc/iou"]) == pytest.approx((2 / 3, 1 / 2))
    assert not any("/A_" in name for name in values)


def test_without_tnbc_its_scores_are_not_measured(root):
    (root / "tnbc/Slide_07/07_1.png").unlink()
    measured = score_test_sets(describe(root), {"red": red_pixels})
    assert math.isnan(measured["red/tnbc/dice"].value)
    assert measured["red/monuseg/dice"].value > 0


@pytest.fixture
def seen_images():
    """The inputs that any BiX-Net gets."""
    images = []

    def record(module, inputs):
        if type(module).__name__ == "BiXNet":
            images.append(inputs[0])

    with torch.nn.modules.module.register_module_forward_pre_hook(record):
        yield images


def assert_is_compared(name, inputs, seen_images):
    """Check that a paper's figures of BiX-Net are measured, on colours divided by 255."""
    paper = find_paper(name)
    reproduction = Reproduction(name, paper, paper.protocol.measure(inputs))
    assert reproduction.count_statuses()["compared"] == 4
    assert all(figure.is_recalled for figure in paper.figures)
    assert len(reproduction.caveat_rows()) == sum(len(each.measurements) for each in paper.caveats)
    brightest = torch.cat(seen_images).amax((0, 2, 3, 4))
    assert brightest.tolist() == pytest.approx([1, 127 / 255, 9 / 255])


def test_the_authors_checkpoints_are_compared_with_the_recalled_figures(root, seen_images):
    config = BiXNetConfig(name="bixnas", dimensions=2, shares_convolutions=False)
    weights = {released_name(name): each for name, each in config.build(3, 1).state_dict().items()}
    paper = find_paper("wang2021_weights")
    for download in paper.files.downloads:
        torch.save({"state_dict": weights}, root / download.names[0])
    inputs = PaperInputs(files=root, study_results=describe(root).parents[1])
    assert_is_compared("wang2021_weights", inputs, seen_images)


@pytest.mark.parametrize("paper_name", ["wang2021", "wang2021_short"])
def test_a_studys_model_is_compared_with_the_recalled_figures(root, seen_images, paper_name):
    protocol = find_paper(paper_name).protocol
    study = StudyConfig.read(PROJECT / protocol.study)
    assert study.experiment_names() == [protocol.experiment]
    experiment = study.experiment(protocol.experiment)
    settings = experiment.settings
    settings = settings.replace(network=settings.network.for_crop(settings.crop_vox))
    experiment = experiment.replace(settings=settings)
    run = tiny_run_spec().replace(experiment=experiment, num_channels=3, structures=("nuclei",))
    results = describe(root).parents[1]
    weights = settings.network.build(3, 1).state_dict()
    model = TrainedModel(run, weights, WholeImageCalibration(thresholds=(0.5,)))
    model.save(results / protocol.study_outputs()[-1])
    assert_is_compared(paper_name, PaperInputs(study_results=results), seen_images)
