"""What a MONAI bundle needs besides MONAI: the network, a crop at a point, and post-processing.

This file and all that it imports from Quorum are copied into the bundle's folder `scripts`.
workflow/cards/bundle/inference.json.j2 names its classes. As in MONAI, a transform whose name ends
in `d` works on a dictionary.
"""

import importlib
from collections.abc import Hashable, Mapping, Sequence
from typing import Any, TypeAlias

import nibabel
import numpy as np
import torch
from monai.config.type_definitions import KeysCollection
from monai.engines.evaluator import Evaluator
from monai.transforms.croppad.array import Crop
from monai.transforms.croppad.dictionary import Cropd
from monai.transforms.transform import MapTransform
from torch import Tensor, nn

from quorum.config.network import NETWORKS
from quorum.core.data_kinds import label_of, prefix_in
from quorum.core.errors import InputError
from quorum.inference.point_postprocessing import probability_to_mask

_Data: TypeAlias = Mapping[Hashable, Any]
"""What MONAI passes from one transform to the next."""

_LPS_TO_RAS = (-1, -1, 1)


class ProbabilityNetwork(nn.Module):
    """A network that returns the calibrated mean probability of its heads.

    Args:
        network: The block `train_model.network`.
        plugin_module: The module that registers this network.
        num_outputs: The number of heads.
        temperature: What their logits are divided by.
        flips: The axes of each flip of the image that is averaged over.
    """

    def __init__(
        self,
        network: Mapping[str, object],
        plugin_module: str,
        num_outputs: int,
        temperature: float,
        flips: Sequence[list[int]],
    ) -> None:
        super().__init__()
        # A bundle has no folder of extensions in which the registry could look for it.
        importlib.import_module(plugin_module)
        self.network = NETWORKS.parse(network).build(1, num_outputs)
        self.temperature = temperature
        self.flips = flips

    def forward(self, image: Tensor) -> Tensor:
        """Return the probability (batch, 1, z, y, x) of images (batch, 1, z, y, x) in -1 .. 1."""
        logits = [self.network(image.flip(axes)).flip(axes) for axes in self.flips]
        return torch.sigmoid(torch.cat(logits, 1) / self.temperature).mean(1, keepdim=True)


class CheckDataKindd:
    """Refuse patients' images if the weights were trained on simulated ones, and vice versa."""

    def __init__(self, data_kind: str) -> None:
        self.trained_on = "simulated" if label_of(data_kind).is_simulated else "patient"

    def __call__(self, data: _Data) -> _Data:
        """Return the data unchanged. Its `image` must still be a path.

        Raises:
            InputError: If the image is simulated and the weights are from patients, or vice versa.
        """
        path = str(data["image"])
        image_kind = "simulated" if _is_simulated(path) else "patient"
        if image_kind != self.trained_on:
            raise InputError(
                f"the weights were trained on {self.trained_on} images, "
                f"but {path} is a {image_kind} image",
                f"a {self.trained_on} image",
                f"use a model (MONAI bundle) that was trained on {image_kind} images",
            )
        return data


class CropAtPointd(Cropd):  # type: ignore[misc]
    """Crop around a point. Near the image's border, the crop is shifted to stay inside.

    Args:
        keys: Those of the images (channel, z, y, x).
        point_key: That of the point (z, y, x) [voxels].
        size: Of the crop (z, y, x) [voxels].
    """

    def __init__(self, keys: KeysCollection, point_key: str, size: Sequence[int]) -> None:
        super().__init__(keys, cropper=Crop())
        self.point_key = point_key
        self.size = np.array(size)

    def __call__(self, data: _Data, lazy: bool | None = None) -> dict[Hashable, Any]:
        """Return the data with its images cropped."""
        result = dict(data)
        point = np.asarray(data[self.point_key], float).reshape(-1)[:3]
        shape = np.array(data[self.first_key(result)].shape[1:])
        # A point may lie less than one voxel beyond the centres of the outermost voxels.
        if not ((point > -1) & (point < shape)).all():
            raise InputError(
                f"the point that marks the nodule is at voxel {np.round(point, 1).tolist()} (z, "
                f"y, x), outside the image of {shape.tolist()} voxels",
                "a point inside the image",
                "give point_lps_mm in DICOM's patient coordinates (LPS), in mm",
            )
        centered_start = np.round(point - (self.size - 1) / 2).astype(int)
        # Along an axis on which the image is smaller than the crop, all of it is taken.
        last_start = np.maximum(shape - self.size, 0)
        start = np.clip(centered_start, 0, last_start)
        slices = Crop.compute_slices(roi_start=start, roi_end=np.minimum(start + self.size, shape))
        for key in self.key_iterator(data):
            result[key] = self.cropper(data[key], slices)
        return result


class Postprocessd(MapTransform):  # type: ignore[misc]
    """Turn a crop's probability into a mask of 0 and 1, as it was chosen on the validation fold.

    Args:
        keys: Those of the probabilities (1, z, y, x).
        image_key: That of the network's input for the same crop.
        point_key: That of the click, in LPS [mm].
        choice: The steps, as in `quorum.inference.point_postprocessing`.
        threshold: The lowest probability of a voxel in the mask.
    """

    def __init__(
        self, keys: KeysCollection, image_key: str, point_key: str, choice: str, threshold: float
    ) -> None:
        super().__init__(keys)
        self.image_key = image_key
        self.point_key = point_key
        self.choice = choice
        self.threshold = threshold

    def __call__(self, data: _Data) -> dict[Hashable, Any]:
        """Return the data with masks in place of its probabilities."""
        image = data[self.image_key]
        # MONAI's affines are in RAS.
        point_ras_mm = np.asarray(data[self.point_key], float).reshape(-1)[:3] * _LPS_TO_RAS
        point_vox = np.linalg.solve(np.asarray(image.affine, float), [*point_ras_mm, 1])[:3]
        result = dict(data)
        for key in self.key_iterator(data):
            mask = probability_to_mask(
                np.asarray(data[key][0].cpu(), np.float32),
                np.asarray(image[0].cpu(), np.float32),
                choice=self.choice,
                threshold=self.threshold,
                point=point_vox,
            )
            # A clone keeps the record of transforms, which `Invertd` undoes.
            result[key] = data[key].clone()
            result[key][0] = torch.as_tensor(mask, device=data[key].device)
        return result


def run(evaluator: Evaluator) -> None:
    """Run a bundle. If its input is wrong, exit with one line that says how to fix it."""
    try:
        evaluator.run()
    except Exception as error:
        # MONAI wraps a transform's error in several of its own.
        cause: BaseException | None = error
        while cause is not None and not isinstance(cause, InputError):
            cause = cause.__cause__
        if cause is None:
            raise
        raise SystemExit(f"error: {cause}") from None


def _is_simulated(path: str) -> bool:
    """Return whether a file is NIfTI whose header says that it is a simulated image."""
    if ".nii" not in path:
        return False
    header: Any = nibabel.load(path).header
    return bool(prefix_in(bytes(header["descrip"]).decode(errors="replace")))
