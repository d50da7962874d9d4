"""Files for the report's 3D viewer: NiiVue, and one data file per sample.

A data file is a script, because a page opened from the disk can only load scripts on demand. It
calls `quorumCube(id, cube)`. A layer's voxels are little-endian (z, y, x), with bytes shuffled as
in HDF5, deflated (zlib), in base64.
"""

import base64
import json
import zlib
from pathlib import Path

import numpy as np

from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.report import LOOK, NIIVUE_SHA256, NIIVUE_VERSION

# Probabilities, spreads and maps are stored in steps of 1 / 250.
LEVELS = 250
# ASSUME: the data files hold at most 1,000 nodules' worth of voxels, or a few whole scans (choice).
MAX_VOXELS = 1 << 28


def can_open(inputs) -> bool:
    """Return whether the report has a viewer, and its samples are single-channel volumes in HU."""
    samples = inputs.samples
    is_volume = samples is not None and samples.shape_vox[0] > 1 and samples.arrays["image"][0] == 1
    return bool(inputs.viewer_bundle) and is_volume and inputs.is_hu


def opened_samples(inputs, names) -> list:
    """Return the samples with a data file: the first ones, up to the configured number."""
    if not can_open(inputs):
        return []
    num_fitting = max(MAX_VOXELS // int(np.prod(inputs.samples.shape_vox)), 1)
    return list(names)[: min(inputs.max_viewer_nodules or num_fitting, num_fitting)]


def viewer_files(inputs, names):
    """Yield the viewer's files for the assets folder: relative name, and text or bytes."""
    if not names:
        return
    if sha256_file(inputs.viewer_bundle) != NIIVUE_SHA256:
        raise InputError(
            f"{inputs.viewer_bundle} is not the tested release of NiiVue",
            f"NiiVue {NIIVUE_VERSION}",
            "remove it and run: make viewer",
        )
    yield "viewer/niivue.umd.js", Path(inputs.viewer_bundle).read_bytes()
    for name in ("viewer.js", "viewer.css", "LICENSE.niivue.txt"):
        yield f"viewer/{name}", (LOOK / name).read_text(encoding="utf-8")
    for name in names:
        cube = cube_data(inputs, name)
        yield f"viewer/{name}.js", f"quorumCube({json.dumps(name)},{json.dumps(cube)});\n"


def cube_data(inputs, name: str) -> dict:
    """Return one sample's volume and layers as the page reads them."""
    samples, index = inputs.samples, inputs.samples.index_of[name]
    layers = [
        layer("image", "image", samples.image(index)[0]),
        layer("readers", "readers", np.bitwise_or.reduce(samples.readers(index), axis=0)),
        layer("consensus", "consensus", np.any(inputs.consensus_masks(index), axis=0)),
    ]
    if "latent" in samples.arrays:
        layers.append(layer("latent", "phantom’s true surface", samples.array("latent", index)))
    for experiment, tone in inputs.outline_tones.items():
        if (run := inputs.drawn_runs.get((experiment, name))) is None:
            continue
        look = {"tone": f"tone{tone}", "is_shown": experiment == inputs.shown_experiment}
        layers.append(layer("model", experiment, run.masks(name, run.central).any(0)) | look)
        # From a network's probability, the page computes its uncertainty.
        if run.method == "network" and run.shows_probability:
            (share,) = run.probability(name, run.central)
            layers.append(layer("probability", f"probability, {experiment}", in_levels(share)))
    for maps in inputs.explanations:
        layers += [layer("map", label, in_levels(values)) for label, values in maps.of_nodule(name)]
    return {
        "shape": list(samples.shape_vox),
        "spacing_mm": samples.spacing_zyx_mm,
        "origin_lps_mm": [float(v) for v in samples.origin_lps_mm[index]],
        "direction": [float(v) for v in samples.direction[index].ravel()],
        "num_readers": int(samples.num_readers[index]),
        "data_kind": samples.data_kind,
        "levels": LEVELS,
        "layers": layers,
    }


def in_levels(values) -> np.ndarray:
    """Return values from 0 to 1 as integers."""
    return np.rint(np.clip(values, 0, 1) * LEVELS).astype(np.uint8)


def layer(kind: str, label: str, array) -> dict:
    """Return a mask or an integer array as a layer, with its bytes shuffled and deflated."""
    dtype = np.dtype(np.uint8 if array.dtype == bool else array.dtype).newbyteorder("<")
    shuffled = np.ascontiguousarray(array, dtype).view(np.uint8).reshape(-1, dtype.itemsize).T
    data = base64.b64encode(zlib.compress(shuffled.tobytes(), 1)).decode()
    return {"kind": kind, "label": label, "dtype": dtype.name, "data": data}
