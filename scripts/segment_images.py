"""Segment new images with networks that were trained on images of the same kind.

Reads
    --models  model.pt of train_model: one run, or several of an experiment, which are averaged
    --images  folder of images (NIfTI, NRRD, MetaImage, PNG, TIFF, JPEG); channels in separate files
              end in _0000, _0001 and so on, as in nnU-Net. Or DICOM series in folders of any depth
Writes
    --out-folder  a mask per image on that image's own grid, named after it (a DICOM series: after
                  its folder): PNG for photographs, otherwise NIfTI. Structure k of structures.csv
                  has the value k + 1; where two overlap, the later one counts. Table
                  segmented_images: the size of each structure
Method
    Each image is prepared as in training (voxel size, intensities, orientation) and segmented in
    overlapping crops. Probabilities are averaged over the models, resampled to the image's grid,
    and compared with the models' mean threshold.
Source
    Overlapping crops and resampled probabilities: Isensee 2021, nnU-Net, doi
    10.1038/s41592-020-01008-z.
"""

import tempfile
from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import torch
from PIL import Image

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.errors import Dropped, InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.model_files import read_model, refuse_other_kind, refuse_other_plan
from quorum.core.table_schemas import column_names
from quorum.core.tables import write_table
from quorum.datasets.folder import read_sample
from quorum.datasets.layouts import dicom, image_stem
from quorum.datasets.layouts.pairs import CHANNEL
from quorum.images.dicom_files import STACK_MODALITIES
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import PHOTOGRAPH_SUFFIXES, SUFFIXES, read_header, write_volume
from quorum.images.resampling import resample_all
from quorum.images.scans import ScanIndex
from quorum.images.whole_series import axial_order, even_geometry, to_axial
from quorum.prediction.predict import ready_network, whole_probability
from quorum.samples.grid import shape_on_grid, to_grid
from quorum.samples.sample import Sample
from quorum.samples.series_masks import grid_of
from quorum.samples.shard_writer import ShardWriter
from quorum.samples.shards import open_shards

FIRST = "_0000"  # ends the name of nnU-Net's first channel


def read_models(paths) -> list:
    """Return the models, or raise an InputError if they can't segment whole images together."""
    models = [read_model(path) for path in paths]
    for path, model in zip(paths, models, strict=True):
        refuse_other_plan(model, {**models[0], "name": models[0]["experiment"]})
        refuse_other_kind(model, "scan")
        if not model["structures"] or model["clinical"]:
            needs = "clinical data" if model["clinical"] else "a click on each nodule"
            raise InputError(
                f"the model {path} needs {needs} besides the image",
                "a model that segments whole images, such as one trained with `make run DATA=...`",
                "for nodules in chest CT, use read_scan.py",
            )
    return models


def list_images(folder: Path, num_channels: int) -> dict:
    """Return each image's files, one per channel or one for all, by the image's name."""
    files = sorted(folder.iterdir()) if folder.is_dir() else []
    files = {stem: path for path in files if (stem := image_stem(path))}
    if not files:
        return list_series(folder)
    if read_header(next(iter(files.values())))[0] == num_channels:
        # Photographs are often numbered too: only the number of a first channel is dropped.
        is_numbered = all(stem.endswith(FIRST) for stem in files)
        return {s.removesuffix(FIRST) if is_numbered else s: [path] for s, path in files.items()}
    images = {}
    for stem, path in files.items():
        numbered = CHANNEL.fullmatch(stem)
        images.setdefault(numbered[1] if numbered else stem, []).append(path)
    for name, paths in images.items():
        wanted = [f"{name}_{number:04d}" for number in range(num_channels)]
        if [image_stem(path) for path in paths] != wanted:
            raise InputError(
                f"the image {name} in {folder} has the files {', '.join(p.name for p in paths)}",
                f"one for each of {num_channels} channels ({wanted[0]} to {wanted[-1]})",
                "add the missing ones, or save all channels in one file",
            )
    return images


def list_series(folder: Path) -> dict:
    """Return each DICOM series' UID, by the series' folder, numbered if it has several."""
    places, files = {}, dicom.index_of(str(folder))[0]
    files = files[files["modality"].isin(STACK_MODALITIES)]
    for uid, own in files.groupby("series_uid"):
        place = Path(own["path"].iloc[0]).parent.parts or (folder.resolve().name,)
        places.setdefault("_".join(place), []).append(uid)
    if not places:
        raise InputError(
            f"{folder} holds no images",
            f"a folder of image files ({', '.join(SUFFIXES)}) or of DICOM series (CT, MR, PT)",
            "correct --images",
        )
    return {
        f"{name}_{number}" if len(series) > 1 else name: uid
        for name, series in places.items()
        for number, uid in enumerate(series, 1)
    }


def prepare(name: str, place, model: dict, folder: Path) -> tuple:
    """Return an image as a sample on the network's grid, read as for training, and its geometry.

    `place` are its files, or the UID of a series in the folder.
    """
    is_series, is_ct = isinstance(place, str), model["image_unit"] == "HU"
    images = ScanIndex(files=dicom.index_of(str(folder))[0], root=str(folder)) if is_series else None
    case = {"name": name, "patient": name, "images": [place] if is_series else place}
    case |= {"structures": dict.fromkeys(model["structures"]), "is_ct": is_ct}
    sample = read_sample({}, {"case": case | {"is_series": is_series}}, images)
    if len(sample.image) != model["num_channels"]:
        raise InputError(
            f"{name} has {len(sample.image)} channels",
            f"{model['num_channels']}, as in the images that the model was trained on",
            "correct --images, or choose another model",
        )
    geometry = even_geometry(images.scan(place)) if is_series else read_header(place[0])[1]
    return to_grid(sample, tuple(model["spacing_mm"])), geometry


def segment(sample: Sample, model: dict, networks: list) -> tuple:
    """Return the networks' mean probabilities (structure, z, y, x) and their grid."""
    spacing, structures = model["spacing_mm"], model["structures"]
    crop = model["settings"]["crop_vox"]
    shape = np.maximum(shape_on_grid(sample.shape_vox, spacing, spacing), crop).tolist()
    attributes = {"shape_vox": shape, "spacing_mm": spacing, "structures": structures}
    with tempfile.TemporaryDirectory() as folder:
        # Through a shard, so that the image is stored exactly as in training.
        path = Path(folder, "image.h5")
        with ShardWriter(path, attributes | {"made_by": {}}) as writer:
            writer.add(sample)
        samples = open_shards([path])
        shares = whole_probability(networks, model, samples, 0)
        samples.close()
    return shares, grid_of(samples, 0)


def mask_of(share, grid: Geometry, geometry: Geometry, thresholds) -> np.ndarray:
    """Return the mask (z, y, x) on the image's own grid: 0, or the number of the structure."""
    axial, order = to_axial(geometry)[0], axial_order(geometry)
    share = resample_all(share, grid, axial.canonical())
    mask = np.zeros(axial.shape, np.uint8)
    for value, (one, threshold) in enumerate(zip(share, thresholds, strict=True), 1):
        mask[one >= threshold] = value
    return flip_array(mask, axial.canonical_flips()).transpose(np.argsort(order))


def main(argv=None):
    """Read the models, segment each image, and write the masks and their sizes."""
    flags = f"images models+ threads={torch.get_num_threads()}"
    args = make_parser(__doc__, flags, outputs="folder").parse_args(argv)
    folder_of_images = Path(args.images)
    torch.set_num_threads(args.threads)
    models, rows, dropped = read_models(args.models), [], Counter()
    images = list_images(folder_of_images, models[0]["num_channels"])
    networks = [ready_network(model) for model in models]
    thresholds = np.mean([model["thresholds"] for model in models], axis=0)
    with write_whole_folder(args.out_folder, with_file="structures.csv") as folder:
        for name, place in progress(list(images.items()), "images segmented"):
            try:
                sample, geometry = prepare(name, place, models[0], folder_of_images)
            except Dropped as error:
                LOG.warning("%s has no mask: %s", name, error)
                dropped[error.reason] += 1
                continue
            mask = mask_of(*segment(sample, models[0], networks), geometry, thresholds)
            is_photograph = str(place[0]).lower().endswith(PHOTOGRAPH_SUFFIXES)
            if is_photograph and len(mask) == 1:
                Image.fromarray(mask[0]).save(folder / f"{name}.png")
            else:
                write_volume(folder / f"{name}.nii.gz", mask, geometry, "segmented by Quorum")
            voxel_ml = None if is_photograph else float(np.prod(geometry.spacing_mm)) / 1000
            for value, structure in enumerate(models[0]["structures"], 1):
                count = int((mask == value).sum())
                rows.append([name, structure, value, count, voxel_ml and count * voxel_ml])
        table = pd.DataFrame(rows, columns=column_names("segmented_images"))
        made_by = provenance(__file__, args)
        write_table(table, folder / "structures.csv", "segmented_images", made_by)
    went_out = len(images) - dropped.total()
    log_counts("images", came_in=len(images), dropped=dropped, went_out=went_out)


if __name__ == "__main__":
    run_command(main)
