"""The files of the report's 3D viewer: NiiVue, and one data file per sample.

A data file is a script, because a page that is opened from a disk can load nothing else on demand.
It calls `quorumCube(id, cube)`; workflow/report/viewer.js is its reader. Unless the data set is
public, these files lie outside the report, so that no copy of it has a whole scan.
"""

import base64
import json
import math
from collections.abc import Iterator, Sequence
from typing import NotRequired, TypedDict

import numpy as np
from isal import isal_zlib

from quorum.agreement.voting import reader_indices
from quorum.core import advice
from quorum.core.arrays import Array
from quorum.core.data_kinds import label_of
from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.images.label_map import LabelMap, label_dtype
from quorum.results.report import NIIVUE_SHA256, NIIVUE_VERSION
from quorum.results.report.environment import read_asset
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sample_pictures import (
    TRUE_SURFACE,
    reader_color_class,
    sample_display,
    shown_volume,
    structure_colors,
)
from quorum.results.report.section import File, PrivateFile

LEVELS = 250
"""Probabilities and heat maps are stored in steps of 1 / LEVELS."""

# ASSUME: the data files hold at most 1,000 nodules' worth of voxels, or a few whole scans (choice).
MAX_VOXELS = 1 << 28


class _Layer(TypedDict):
    kind: str
    label: str
    dtype: str
    data: str
    """Voxels (z, y, x): little-endian, bytes shuffled as in HDF5, deflated (zlib), in base64."""
    tone: NotRequired[str]
    is_shown: NotRequired[bool]
    colors: NotRequired[list[str]]
    """With these, a mask's voxels hold the number of their structure, from 1."""
    window_hu: NotRequired[tuple[float, float] | None]


def has_viewer(inputs: ReportInputs) -> bool:
    """Return whether NiiVue is at hand, and the samples are CTs of one channel, without objects."""
    samples = inputs.samples
    if samples is None or inputs.niivue is None or samples.legend.object_kind:
        return False
    if inputs.has_private_volumes and not inputs.volumes_url:
        return False
    # `arrays` maps names to shapes, and the image's shape starts with its channels.
    return samples.shape_vox[0] > 1 and samples.arrays["image"][0] == 1 and samples.is_hu


def viewable_samples(inputs: ReportInputs, sample_ids: Sequence[str]) -> Sequence[str]:
    """Return the first of these samples, as many as the 3D viewer gets data files for.

    `MAX_VOXELS` limits their number, and so does `inputs.max_viewer_samples` unless it is 0.
    """
    if not has_viewer(inputs):
        return []
    num_fitting = max(MAX_VOXELS // math.prod(inputs.require_samples().shape_vox), 1)
    return sample_ids[: min(inputs.max_viewer_samples or num_fitting, num_fitting)]


def viewer_files(inputs: ReportInputs, sample_ids: Sequence[str]) -> Iterator[File]:
    """Yield the viewer's files, for the report's assets or for the private folder of volumes.

    Raises:
        InputError: If the script of NiiVue isn't the tested release.
    """
    if inputs.niivue is None or not sample_ids:
        return
    if sha256_file(inputs.niivue) != NIIVUE_SHA256:
        raise InputError(
            f"{inputs.niivue} is not the tested release of NiiVue, the 3D viewer in the report",
            f"NiiVue {NIIVUE_VERSION}",
            f"delete that file, and download the right one with: {advice.command('fetch')}",
        )
    yield File("viewer/niivue.umd.js", inputs.niivue.read_bytes())
    for name in ("viewer.js", "viewer.css", "LICENSE.niivue.txt"):
        yield File(f"viewer/{name}", read_asset(name))
    for sample_id in sample_ids:
        script = f"quorumCube({json.dumps(sample_id)},{_cube_json(inputs, sample_id)});\n"
        if inputs.has_private_volumes:
            yield PrivateFile(f"{sample_id}.js", script)
        else:
            yield File(f"viewer/{sample_id}.js", script)


def _cube_json(inputs: ReportInputs, sample_id: str) -> str:
    """Return what viewer.js needs of a sample, as JSON: its geometry and all its volumes."""
    samples = inputs.require_samples()
    index = samples.index_of[sample_id]
    cube = {
        "shape": samples.size_vox[index].tolist(),
        "spacing_mm": samples.spacing_zyx_mm,
        "origin_lps_mm": samples.origin_lps_mm[index].tolist(),
        "direction": samples.direction[index].ravel().tolist(),
        "tag": label_of(samples.data_kind).tag,
        "levels": LEVELS,
        "layers": [*_sample_layers(inputs, index), *_model_layers(inputs, sample_id)],
    }
    return json.dumps(cube)


def _sample_layers(inputs: ReportInputs, index: int) -> Iterator[_Layer]:
    """Yield the viewer's volumes (z, y, x) of a sample. A reader's structures are joined."""
    samples = inputs.require_samples()
    image = shown_volume(samples, index).values
    consensus = inputs.consensus_masks(index)
    grey = _layer("image", "image", image[0])
    grey["window_hu"] = sample_display(samples, image, consensus.masks()).window
    yield grey
    colors = structure_colors(inputs)
    readers = samples.label_map(index).union()
    yield _layer("union", "any reader", readers > 0)
    for reader in reader_indices(samples.reader_bits[index]):
        mask = _layer("reader", samples.legend.reader_name(reader), (readers >> reader & 1) > 0)
        mask["tone"] = reader_color_class(reader)
        mask["is_shown"] = not colors
        yield mask
    reference = _structures_layer("consensus", "consensus", consensus, colors)
    # In the same colours, a model's contours and these couldn't be told apart.
    run = inputs.shown_run(inputs.shown_experiment, str(samples.sample_id[index]))
    reference["is_shown"] = not (colors and run)
    yield reference
    # Only simulated samples have `latent`: their true mask.
    if "latent" in samples.arrays:
        yield _layer("latent", TRUE_SURFACE, samples.array("latent", index))


def _model_layers(inputs: ReportInputs, sample_id: str) -> Iterator[_Layer]:
    """Yield a sample's mask and probability from each experiment, then its heat maps."""
    for experiment, color in inputs.contour_colors.items():
        run = inputs.shown_run(experiment, sample_id)
        if run is None:
            continue
        predicted = inputs.predicted_masks(run, sample_id)
        title = inputs.terms.title_of(experiment)
        mask = _structures_layer("model", title, predicted, structure_colors(inputs))
        mask["tone"] = f"tone{color}"
        mask["is_shown"] = experiment == inputs.shown_experiment
        yield mask
        # From a network's probability, the page computes its uncertainty.
        if run.method == "network" and run.has_probabilities and predicted.num_structures == 1:
            probability = inputs.predicted_probability(run, sample_id)
            yield _layer("probability", f"probability, {title}", _quantize(probability))
    samples = inputs.require_samples()
    size_vox = samples.size_vox[samples.index_of[sample_id]]
    for explanations in inputs.explanations:
        title = inputs.terms.title_of(explanations.experiment)
        for label, heat_map in explanations.of_sample(sample_id, size_vox, title):
            yield _layer("map", label, _quantize(heat_map))


def _structures_layer(kind: str, label: str, masks: LabelMap, colors: list[str]) -> _Layer:
    """Return masks with a number for each structure. Where they overlap, the smallest counts."""
    is_inside = masks.table > 0
    numbers = np.zeros(len(is_inside), label_dtype(masks.num_structures + 1))
    for structure in np.argsort(-masks.counts @ is_inside, kind="stable"):
        numbers[is_inside[:, structure]] = structure + 1
    layer = _layer(kind, label, numbers[masks.values])
    if colors:
        layer["colors"] = colors
    return layer


def _quantize(shares: Array) -> Array:
    """Return values from 0 to 1 as bytes from 0 to `LEVELS`, in the same shape."""
    levels: Array = np.rint(np.clip(shares, 0, 1) * LEVELS).astype(np.uint8)
    return levels


def _layer(kind: str, label: str, voxels: Array) -> _Layer:
    """Return a volume (z, y, x) compressed as text, with what the viewer needs to unpack it."""
    dtype = np.dtype(np.uint8 if voxels.dtype == bool else voxels.dtype).newbyteorder("<")
    bytes_by_voxel = np.ascontiguousarray(voxels, dtype).view(np.uint8).reshape(-1, dtype.itemsize)
    # All first bytes, then all second ones: that compresses better.
    shuffled = bytes_by_voxel.T
    data = base64.b64encode(isal_zlib.compress(shuffled.tobytes(), level=1)).decode()
    return {"kind": kind, "label": label, "dtype": dtype.name, "data": data}
