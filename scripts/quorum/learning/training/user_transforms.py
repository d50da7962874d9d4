"""Apply MONAI's dictionary transforms to the training crops.

A transform that moves voxels gets their coordinates in place of the labels. Each mask is then read
where the voxels came from, so no mode of interpolation can blend two labels.
"""

import contextlib
import random
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import torch
from monai import transforms
from torch import Tensor

from quorum.config.augmentation import UserTransform
from quorum.core.errors import InputError

_SPATIAL_MODULES = ("monai.transforms.spatial", "monai.transforms.croppad")
_INTENSITY_MODULES = ("monai.transforms.intensity", "monai.transforms.smooth_field")
_COORDINATES = "coordinates"


class TransformedCrops(NamedTuple):
    """A batch after the transforms, on its own device."""

    images: Tensor
    """float32 (batch, channel, z, y, x)."""
    sources: Tensor
    """Each voxel's earlier index in its flattened crop, or -1 for padding: (batch, z, y, x)."""

    def follow(self, maps: Tensor) -> Tensor:
        """Return maps (batch, z, y, x) whose voxels have moved as the images' have."""
        moved = maps.flatten(1).gather(1, self.sources.flatten(1).clamp(min=0))
        return moved.view_as(self.sources)


def apply_transforms(
    configs: Sequence[UserTransform], images: Tensor, seed: int, **overrides: object
) -> TransformedCrops:
    """Transform each image of a batch (batch, channel, z, y, x) on the CPU.

    The result depends only on the arguments. `overrides` replace those of the classes' arguments
    that have their names.

    Raises:
        InputError: If a transform fails, or if together they change the shape.
    """
    with _seeded(seed):
        chain = [(config, _build(config, overrides)) for config in configs]
        transforms.Compose([transform for _, transform in chain]).set_random_state(seed)
        # For 2D images, the classes get no z axis.
        crops = [_transform_crop(chain, image) for image in images.cpu().squeeze(2)]
    changed, sources = (torch.stack(maps).to(images.device) for maps in zip(*crops, strict=True))
    return TransformedCrops(changed.view_as(images), sources.view_as(images[:, 0]))


def _build(config: UserTransform, overrides: dict[str, object]) -> transforms.MapTransform:
    arguments = config.arguments(**overrides)
    arguments |= {name: value for name, value in overrides.items() if name in arguments}
    arguments["keys"] = _keys(config)
    transform: transforms.MapTransform = config.instantiate(arguments)
    return transform


def _keys(config: UserTransform) -> list[str]:
    """Return what a transform is applied to. Of MONAI's, that is known whatever `keys` says."""
    keys = config.init_args.get("keys")
    if keys not in (None, "image", ["image"], ["image", "label"]):
        what = (
            f"the augmentation {config.class_path} has the keys {keys}, which Quorum doesn't "
            "provide"
        )
        raise InputError(
            what,
            "`keys: [image]` to transform only the image, or `keys: [image, label]` to transform "
            "its mask too",
            "write one of these into the transform's init_args, under `transforms` in your "
            "training settings",
        )
    transform_class = config.load_class()
    modules = [base.__module__ for base in transform_class.__mro__]
    is_spatial = any(module.startswith(_SPATIAL_MODULES) for module in modules)
    changes_intensity = any(module.startswith(_INTENSITY_MODULES) for module in modules)
    # MONAI files this class and RandSmoothDeformd with the other kind.
    if issubclass(transform_class, transforms.RandSimulateLowResolutiond):
        return ["image"]
    if is_spatial or issubclass(transform_class, transforms.RandSmoothDeformd):
        return ["image", _COORDINATES]
    if changes_intensity:
        return ["image"]
    if keys is None:
        raise InputError(
            f"Quorum can't tell whether your augmentation {config.class_path} moves voxels, as a "
            "flip or a rotation does",
            "`keys` that say whether the labels must be transformed together with the image",
            "add `keys: [image, label]` to its init_args if it moves voxels, and otherwise `keys: "
            "[image]`",
        )
    return ["image", _COORDINATES] if keys == ["image", "label"] else ["image"]


def _transform_crop(
    chain: Sequence[tuple[UserTransform, transforms.MapTransform]], image: Tensor
) -> tuple[Tensor, Tensor]:
    """Return an image (channel, ...) after the transforms, and its voxels' sources (...)."""
    sides = image.shape[1:]
    # Homogeneous coordinates: the first channel is 1, and falls to 0 where a transform pads.
    coordinates = torch.cat([torch.ones(1, *sides), torch.from_numpy(np.indices(sides)).float()])
    item = {"image": image, _COORDINATES: coordinates}
    for config, transform in chain:
        what = f"can't transform a crop of the shape {tuple(image.shape)}"
        with config.explaining(
            what,
            "an augmentation that takes a dictionary with one image crop under the key `image`",
            "correct its arguments (init_args) under `transforms` in your training settings",
        ):
            item = {**transform(item)}
    changed = torch.as_tensor(np.asarray(item["image"], np.float32))
    if changed.shape != image.shape:
        names = ", ".join(config.class_path for config, _ in chain)
        raise InputError(
            f"your augmentations change the size of the image: after {names}, a crop of "
            f"{tuple(image.shape)} has the shape {tuple(changed.shape)}",
            "transforms that keep the shape",
            "remove any resizing, cropping or padding from `transforms` in your training "
            "settings, and choose the input size with crop_vox and training_crop_vox instead",
        )
    inside, *positions = np.asarray(item[_COORDINATES])
    nearest = np.rint(positions / inside.clip(min=0.5)).astype(np.int64)
    sources = np.ravel_multi_index(tuple(nearest), sides, mode="clip")
    return changed, torch.from_numpy(np.where(inside >= 0.5, sources, -1))


@contextlib.contextmanager
def _seeded(seed: int) -> Iterator[None]:
    """Seed the global generators for a block, since some transforms ignore their own."""
    with torch.random.fork_rng(devices=[]), contextlib.ExitStack() as stack:
        stack.callback(random.setstate, random.getstate())
        stack.callback(np.random.set_state, np.random.get_state())
        torch.default_generator.manual_seed(seed)
        random.seed(seed)
        np.random.seed(seed)
        transforms.Randomizable.R.seed(seed)
        yield
