r"""Write each of LIDC-IDRI's nodules as a small volume with a mask, to be pasted into lungs.

Example:
    PYTHONPATH=workflow/extensions/generation \
    python workflow/extensions/generation/scripts/cut_out_nodules.py \
        --shards results/make_samples/*.h5 \
        --out-volumes out/volumes
"""

import math
from pathlib import Path

from quorum.core.command_line import run_step

import numpy as np

from quorum.core.errors import InputError
from quorum.core.logs import log_counts, progress
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.images.contours import split_annotation_id
from quorum.images.geometry import tight_box
from quorum.images.image_files import write_volume

# Pasting needs some lung around a nodule, to tell how much denser the nodule is.
_MARGIN_MM = 6.0
_CUT_OFF = "reaches its cube's border"


@step
def cut_out_nodules(*, shards: list[Path], splits: Path | None = None, out_volumes: Path) -> None:
    """Write each of LIDC-IDRI's nodules as a small volume with a mask, to be pasted into lungs.

    A volume is the part of the nodule's cube that is within 6 mm of its mask's bounding box. The
    mask is the union of the readers' masks. A nodule that reaches its cube's border may be cut off
    there, so it is left out. So are those of the test set, since models learn from these volumes.

    Args:
        shards: HDF5 files of make_samples, with cubes around LIDC-IDRI's nodules.
        splits: Table `splits`, which names the test set.
        out_volumes: Folder to write, for the setting `source.cut_outs`: images/*.nii.gz (int16,
            HU), masks/*.nii.gz (uint8, 0 or 1), volumes.csv, the table `cut_outs`, and
            dropped.csv, the table `dropped_samples`.

    Raises:
        InputError: If the samples aren't LIDC-IDRI's nodules.
    """
    cubes = open_shards(shards)
    if "annotation_ids" not in cubes.columns:
        raise InputError(
            "nodules can only be cut out of the data set LIDC-IDRI, but the samples have no "
            "annotations of LIDC-IDRI",
            "preprocessed crops (cubes) around LIDC-IDRI's nodules",
            "use a config file for that data set, such as the bundled study `lidc`",
        )
    locked = read_table(splits, "splits").query("part == 'test'")["patient_id"] if splits else []
    unlocked = np.flatnonzero(~np.isin(cubes.patient_id, locked)).tolist()
    with atomic_folder(out_volumes) as folder:
        (folder / "images").mkdir()
        (folder / "masks").mkdir()
        rows = []
        dropped_rows = []
        for index in progress(unlocked, "nodules"):
            if _fits(cubes, index):
                rows.append(_write_nodule(cubes, index, folder))
            else:
                ids = {"sample_id": cubes.sample_id[index], "patient_id": cubes.patient_id[index]}
                dropped_rows.append(ids | {"reason": _CUT_OFF})
        write_table(rows, folder / "volumes.csv", "cut_outs")
        write_table(dropped_rows, folder / "dropped.csv", "dropped_samples")
    dropped = {_CUT_OFF: len(dropped_rows), "in the test set": len(cubes) - len(unlocked)}
    log_counts("nodules", came_in=len(cubes), dropped=dropped, went_out=len(rows))


def _fits(cubes: SampleSet, index: int) -> bool:
    """Return whether no reader's mask has a voxel on a face of its cube."""
    readers = cubes.readers(index)[0]
    inner = readers[1:-1, 1:-1, 1:-1]
    return bool(np.count_nonzero(inner) == np.count_nonzero(readers))


def _write_nodule(cubes: SampleSet, index: int, folder: Path) -> Row:
    """Write a nodule's image and mask into their subfolders, and return its row of `cut_outs`."""
    mask = cubes.readers(index)[0] > 0
    window = tight_box(mask, margin=math.ceil(_MARGIN_MM / cubes.spacing_mm))
    geometry = cubes.geometry(index).part([(side.start, side.stop) for side in window])
    # A shard may come from anywhere, so the sample's id doesn't name the file.
    name = f"nodule_{index:05d}.nii.gz"
    write_volume(folder / "images" / name, cubes.image(index)[0][window], geometry)
    write_volume(folder / "masks" / name, mask[window], geometry)

    annotation_ids = cubes.columns["annotation_ids"][index].split()
    return {
        "file": name,
        "sample_id": cubes.sample_id[index],
        "patient_id": cubes.patient_id[index],
        "annotation_ids": " ".join(
            part for merged_id in annotation_ids for part in split_annotation_id(merged_id)
        ),
    }


if __name__ == "__main__":
    run_step(cut_out_nodules)
