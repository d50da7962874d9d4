"""The error for a data set whose cases were all excluded."""

import pandas as pd

from quorum.core.errors import InputError
from quorum.core.walking import ACCESS_ADVICE
from quorum.images.limits import TOO_LARGE

_SAME_GRID = (
    "save each mask on the grid of its image, with the same size, voxel spacing, origin and "
    "orientation"
)
_NAME_STRUCTURES = (
    "say which label is which structure, under `structures` in the quorum.yaml of your data folder"
)
REMEDY_BY_REASON = {
    "2D labels of a stack": (
        "if the planes of the TIFF stack are channels, save it with named axes, for example with "
        "ImageJ or `tifffile.imwrite(path, array, metadata={'axes': 'CYX'})`; if they are slices, "
        "label the volume in 3D"
    ),
    "channels apart": "register each case's channels to each other",
    "coloured mask": "save the masks with one whole number per structure",
    "contour between slices": "export the contours with the series that they were drawn on",
    "empty image": "export the images again, and check that they show something",
    "not marked by every reader": (
        "lower source.cubes.min_readers, so that fewer readers need to have marked a lesion"
    ),
    "missing channel": "give each case one file per channel",
    "missing file": "add the missing files, or correct their names",
    "no image": "add the images that the masks belong to",
    "no mask": (
        "add masks or class labels; if they exist already, say where they are with --images and "
        f"--masks, or {_NAME_STRUCTURES}"
    ),
    "no decoder": "install that package, or save the files with another compression",
    "not in source.root": (
        "set source.root in your config file to a folder that contains these series"
    ),
    "other frame of reference": (
        "add `register: rigid` to the folder's quorum.yaml or, if the series are aligned already, "
        "`series_are_registered: true`"
    ),
    "other position": _SAME_GRID,
    "other size": (
        f"{_SAME_GRID}; if an annotation file states an image size, scale its coordinates and that "
        "size to the image"
    ),
    "registration failed": "check that each case's channels show the same region",
    "series excluded": (
        "use complete series, or relax the limits under `check_images` in your config file"
    ),
    TOO_LARGE: "replace the images that are too large by smaller ones",
    "skipped slices": "label each object on all of its slices",
    "time series": "save each time point as an image and a mask of its own",
    "unclear mask": (
        "save the masks in a lossless format, such as PNG or NIfTI, with one whole number per "
        "structure"
    ),
    "unknown labels": _NAME_STRUCTURES,
    "unreadable": f"{ACCESS_ADVICE}; copy damaged files again",
    "unusable file": "export the files again, as DICOM, NIfTI or PNG",
}


def no_samples_error(dropped: pd.DataFrame) -> InputError:
    """Return an error with the commonest reason in a table `dropped_samples`, and its remedy."""
    reason = dropped["reason"].mode()[0]
    cases = dropped[dropped["reason"] == reason]
    example = cases.iloc[0]
    return InputError(
        f"0 of {len(dropped)} cases can be used; the commonest reason, in {len(cases)} of them, "
        f"is {reason!r} (for example, {example['sample_id']}: {example['detail']})",
        "at least one usable case",
        REMEDY_BY_REASON.get(
            reason,
            "correct this in your files, or in the settings under `source` in your config file",
        ),
    )
