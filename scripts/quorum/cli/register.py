"""The command `quorum register`."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import tyro

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.output_folders import check_output_folder, fill_folder
from quorum.core.provenance import command
from quorum.core.terminal import say
from quorum.core.user_code import allow_classes
from quorum.images.alignment.deformable import Guide
from quorum.images.alignment.registration import Method, register
from quorum.images.alignment.volumes import Volume
from quorum.images.alignment.warping import warp
from quorum.pages.shared_folder import page_lines
from quorum.registration.inputs import InputImage, read_input, read_mask_files
from quorum.registration.outputs import write_masks, write_transform, write_warped
from quorum.registration.page import PAGE_KIND, describe, registration_page
from quorum.registration.units import in_unit_of


@command
def register_images(
    fixed: tyro.conf.Positional[Path],
    moving: tyro.conf.Positional[Path],
    *,
    masks: tuple[Path, ...] = (),
    out_folder: Path = Path("registered"),
    method: Method = "deformable",
    ignore_positions: bool = False,
    models: tuple[Path, ...] = (),
    class_path: tyro.conf.UseAppendAction[tuple[str, ...]] = (),
) -> None:
    """Align a moving image with a fixed one, and warp its masks along.

    Both are volumes, or both are 2D images. Their modalities may differ. Nothing is trained, and an
    alignment that fits no better than a false one is refused. DICOM series in one frame of
    reference stay where the scanner placed them, unless another alignment fits clearly better.

    Args:
        fixed: The image that stays: NIfTI, NRRD, MetaImage, PNG, TIFF, JPEG, or a DICOM series.
            It may be in a zip or tar archive, as may the other image and the masks.
        moving: The image to warp onto it.
        masks: The moving image's masks: files, or a folder of them.
        out_folder: It gets index.html, transform.h5, the image `warped`, and the folder masks.
        method: A rigid transform rotates and shifts, an affine one also scales and shears, and a
            deformable one also bends.
        ignore_positions: Align the images even if their headers place them apart, as those of two
            scanners may.
        models: A segmenter, as for quorum predict. Its masks of both images guide the deformation.
        class_path: The class of your own network, such as `my_net.MyNet`, to allow its import.

    Raises:
        InputError: If a file is unusable, the images don't overlap, or the result is refused.
    """
    if models and method != "deformable":
        raise InputError(
            f"a model's masks can only guide a deformation, but --method is {method}",
            "--models only with the method deformable",
            "remove --models or --method",
        )
    allow_classes(class_path)
    for source in (fixed, moving, *masks):
        check_output_folder(out_folder, kind=PAGE_KIND, source=source)
    fixed_image, moving_image = read_input(fixed), read_input(moving)
    moving_masks = read_mask_files(masks, moving_image)
    moving_image, warnings = in_unit_of(fixed_image, moving_image)
    guide, guide_warnings = _segment(models, fixed_image, moving_image) if models else (None, [])
    warnings += guide_warnings

    volumes = fixed_image.as_volume(), moving_image.as_volume()
    registration = register(
        *volumes,
        method,
        guide=guide,
        trusts_positions=not ignore_positions,
        shares_frame=fixed_image.shares_frame_with(moving_image),
    )
    transform, grid = registration.after.transform, fixed_image.geometry
    warped = warp(moving_image.values, moving_image.geometry, grid, transform)
    warped_masks = [
        mask._replace(
            labels=Volume(mask.labels, moving_image.geometry).labels_on_grid(grid, transform)
        )
        for mask in moving_masks
    ]

    summary = describe(registration, grid, has_spacing=grid.has_spacing)
    with fill_folder(out_folder, kind=PAGE_KIND) as folder:
        write_warped(folder, warped, fixed_image)
        write_masks(folder, warped_masks, fixed_image)
        write_transform(folder, registration.after, fixed_image, moving_image)
        registration_page(registration, *volumes, warped_masks, summary, warnings).write(folder)
    for warning in warnings:
        LOG.warning("warning: %s", warning)
    say(*summary, *page_lines(out_folder))


def _segment(
    models: Sequence[Path], fixed: InputImage, moving: InputImage
) -> tuple[Guide, list[str]]:
    """Return a segmenter's masks of the structures that it finds in both images, and warnings."""
    from quorum.results.new_images.predictors import load_predictor

    predictor = load_predictor(*models)
    if predictor.segmenter is None:
        raise InputError(
            "none of the models segments whole images",
            "a segmenter, whose masks guide the deformation",
            "name another model after --models, or leave it out",
        )
    results = [predictor.predict(image.grid.path, probabilities=False) for image in (fixed, moving)]
    label_maps = [np.zeros(image.geometry.shape, np.uint16) for image in (fixed, moving)]
    warnings = []
    for label, structure in enumerate(results[0].names, start=1):
        masks = [result.mask(structure) for result in results]
        # A structure without a counterpart would be squeezed to nothing.
        if all(mask.any() for mask in masks):
            for labels, mask in zip(label_maps, masks, strict=True):
                labels[mask.reshape(labels.shape)] = label
        elif any(mask.any() for mask in masks):
            warnings.append(f"the model finds {structure} in only one image, so it guides nothing")
    if not label_maps[0].any():
        raise InputError(
            "the model finds no structure in both images, so it can't guide the deformation",
            "a segmenter that was trained on images like these two",
            "look at its masks with quorum predict, or leave out --models",
        )
    guide = Guide(Volume(label_maps[0], fixed.geometry), Volume(label_maps[1], moving.geometry))
    return guide, warnings
