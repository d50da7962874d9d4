"""Classify new images with an ensemble, and write heat maps."""

from collections.abc import Mapping
from pathlib import Path

import matplotlib as mpl
import numpy as np
import torch
from PIL import Image
from torch import Tensor, nn

from quorum.core.arrays import Array, BoolArray, FloatArray, paste
from quorum.core.files import safe_file_name
from quorum.core.tables import Row
from quorum.images.image_files import write_volume
from quorum.images.mask import Mask
from quorum.inference.preparation import NewImage
from quorum.learning.networks import HasClassMap
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import ClassificationTask, pool_logits
from quorum.learning.training.added_inputs import with_clinical
from quorum.learning.training.crops import center_crops
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.pages.pictures import display_levels
from quorum.results.prediction.explanations.heat_maps import ClassMap, grad_cam, resize_map
from quorum.results.prediction.new_images.ensembles import Ensemble
from quorum.results.prediction.new_images.results import Prediction
from quorum.results.prediction.quality import share_of_runs_agreeing

_TABLE = "classified_images"
_HOT_REGION = "heat map, at half of its maximum"
_MAX_OPACITY = 0.6
# ASSUME: a rim of a tenth of the image may go unseen without a remark (choice).
_MIN_SHARE_SEEN = 0.9


class CalibratedClassifier(nn.Module):
    """A run's network, with the probabilities by which it was evaluated."""

    def __init__(self, model: TrainedModel, device: torch.device | str = "cpu") -> None:
        super().__init__()
        task = model.create_task()
        assert isinstance(task, ClassificationTask)
        self.task = task
        self.calibration = model.calibration_as(ClassificationCalibration)
        self.network = model.load_network(device)

    def forward(self, inputs: Tensor) -> Tensor:
        """Return probabilities (batch, output), on the CPU, of crops (batch, channel, z, y, x)."""
        logits = pool_logits(self.network(self.task.downsample(inputs))).cpu()
        return self.task.probability_tensor(logits, torch.tensor(self.calibration.class_weights))


class EnsembleClassifier:
    """Classifies an image as in evaluation, with the runs' mean probability."""

    contour_names = (_HOT_REGION,)

    def __init__(self, ensemble: Ensemble) -> None:
        self.ensemble = ensemble
        self._device = choose_device()
        self._members = [CalibratedClassifier(model, self._device) for model in ensemble.models]
        self._task = self._members[0].task
        self._thresholds = np.array([member.calibration.thresholds for member in self._members])

    def predict(self, image: NewImage, clinical: Mapping[str, Array], folder: Path) -> Prediction:
        """Classify an image, and write its file into `heat_maps` in a folder."""
        run = self.ensemble.run
        store = image.store.to(self._device)
        stores = [with_clinical(store, clinical, one.run.clinical) for one in self.ensemble.models]
        crops = [next(center_crops(one, run.settings)) for one in stores]
        share_seen = int(crops[0].is_valid.sum()) / int(store.arrays["coverage"].count_nonzero())
        inputs = dict(zip(self._members, (crop.inputs for crop in crops), strict=True))
        with torch.no_grad():
            by_run = torch.cat([member(crop) for member, crop in inputs.items()]).numpy()
        mean = by_run.mean(0)
        is_called = self._task.call_classes(mean[None], self._thresholds.mean(0))[0]
        calls_by_run = self._task.call_classes(by_run, self._thresholds)
        agreement = share_of_runs_agreeing(calls_by_run, is_called)

        rows = [
            {"image": image.case.name, **row, "share_seen": round(share_seen, 3)}
            for row in self._class_rows(by_run, is_called)
        ]
        called = [str(row["class"]) for row in rows if row["is_called"]]
        # The most probable of the predicted outputs, or else of all.
        output = int(np.argmax(mean + is_called))
        evidence = f"probability of {run.classes[output]} {mean[output]:.2f}"
        if not self._task.is_exclusive:
            evidence += f" (threshold {self._thresholds[:, output].mean():.2f})"
        remarks = [", ".join(called) or "none of the labels", evidence]
        if agreement is not None:
            remarks[0] += f"; {agreement * len(by_run):.0f} of {len(by_run)} runs agree"
        if share_seen < _MIN_SHARE_SEEN:
            remarks.append(f"the classifier saw only the central {share_seen:.0%} of the image")

        heat = self._heat_map(image, inputs, output)
        if heat is None:
            return Prediction(
                _TABLE, rows, agreement, [*remarks, "the network gives no heat map"], {}
            )
        _write_heat_map(folder / "heat_maps", image, heat, run.classes[output])
        remarks.append(f"heat map for {run.classes[output]}{'' if heat.any() else ': empty'}")
        return Prediction(
            _TABLE, rows, agreement, remarks, {_HOT_REGION: lambda: Mask.of(heat >= 0.5)}
        )

    def _class_rows(self, by_run: FloatArray, is_called: BoolArray) -> list[Row]:
        """Return a row per class, from probabilities (run, output) and the calls (output,)."""
        classes = self.ensemble.run.classes
        thresholds = self._thresholds.mean(0)
        if negative_class := self._members[0].calibration.negative_class:
            classes = (negative_class, *classes)
            by_run = np.hstack([1 - by_run, by_run])
            thresholds = np.append(1 - thresholds, thresholds)
            is_called = np.append(~is_called, is_called)
        return [
            {
                "class": name,
                "probability": round(float(by_run[:, index].mean()), 4),
                "is_called": bool(is_called[index]),
                "threshold": None if self._task.is_exclusive else round(thresholds[index], 4),
                "lowest_probability": round(float(by_run[:, index].min()), 4),
                "highest_probability": round(float(by_run[:, index].max()), 4),
            }
            for index, name in enumerate(classes)
        ]

    def _heat_map(
        self, image: NewImage, inputs: Mapping[CalibratedClassifier, Tensor], output: int
    ) -> FloatArray | None:
        """Return the runs' mean map (z, y, x) on the image's own grid, divided by its maximum."""
        maps = []
        for member, crop in inputs.items():
            run_map = _explain(member.network, self._task.downsample(crop), output)
            if run_map is None:
                return None
            maps.append(run_map)
        mean = resize_map(np.mean(maps, axis=0).clip(min=0), self.ensemble.run.settings.crop_vox)
        start = np.subtract(image.store.shape_vox, mean.shape) // 2
        heat = image.to_own_grid(paste(mean, start, image.store.shape_vox))
        return heat / (float(heat.max()) or 1)


def _explain(network: nn.Module, inputs: Tensor, output: int) -> FloatArray | None:
    """Return the class activation map (z, y, x) of one crop or, if there is none, Grad-CAM."""
    if isinstance(network, HasClassMap):
        with torch.no_grad():
            return network.class_map(inputs)[0, output].numpy(force=True)
    return grad_cam(ClassMap(network, output), inputs, np.ones(inputs.shape[2:], bool))


def _write_heat_map(folder: Path, image: NewImage, heat: FloatArray, class_name: str) -> None:
    """Write a volume's map as NIfTI, and a picture's in colour on top of it."""
    folder.mkdir(exist_ok=True)
    name = safe_file_name(f"{image.case.name}_{class_name}")
    if image.suffix != ".png":
        write_volume(folder / f"{name}.nii.gz", heat, image.original.geometry, "heat map")
        return
    levels = display_levels(np.nan_to_num(image.original.values), is_hu=False)[0]
    colours = mpl.colormaps["inferno"](heat[0], bytes=True)[..., :3]
    opacity = _MAX_OPACITY * heat[0, ..., None]
    blended = (1 - opacity) * levels + opacity * colours
    Image.fromarray(blended.round().astype(np.uint8)).save(folder / f"{name}.png")
