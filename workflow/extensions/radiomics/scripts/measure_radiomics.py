r"""Measure radiomic features of a shard's nodules, in the masks of two readers.

Example:
    PYTHONPATH=workflow/extensions/radiomics \
    python workflow/extensions/radiomics/scripts/measure_radiomics.py \
        --shard results/make_samples/shard00.h5 \
        --out-features out/features.parquet
"""

import importlib.util
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core import advice
from quorum.core.errors import InputError
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, write_table
from quorum.data.samples.shards import open_shards
from quorum_radiomics.features import MIN_VOXELS, measure_features

# MIRP takes a third of a second for a mask, and two readers suffice to show a feature's stability.
_MAX_READERS = 2


@step
def measure_radiomics(*, shard: Path, out_features: Path) -> None:
    """Measure radiomic features of a shard's nodules, in the masks of two readers.

    Intensity and texture are measured by MIRP, as IBSI defines them, on the 1 mm grid, with bins of
    25 HU from -1000 HU; shape by SimpleITK. Masks of fewer than 27 voxels are left out.

    Source: Zwanenburg 2020, IBSI (doi 10.1148/radiol.2020191145); MIRP (doi 10.21105/joss.06413).

    Args:
        shard: HDF5 file of make_samples, with nodules.
        out_features: Table `radiomics` to write.

    Raises:
        InputError: If MIRP isn't installed.
    """
    if importlib.util.find_spec("mirp") is None:
        raise InputError(
            "the package mirp, which computes radiomic features, is not installed",
            "the optional packages in envs/requirements-radiomics.txt",
            "install them by running this in your clone of Quorum: "
            f"{advice.install_extra('radiomics')}",
        )
    samples = open_shards(shard)
    num_masks = samples.num_readers.clip(max=_MAX_READERS)
    rows: list[Row] = []
    num_too_small = 0
    for index in progress(range(len(samples)), "nodules"):
        image_hu = samples.image(index)[0]
        readers = samples.readers(index)[0]
        for reader in range(int(num_masks[index])):
            # `readers` holds all readers' masks, one in each bit.
            mask = readers >> reader & 1
            if mask.sum() < MIN_VOXELS:
                num_too_small += 1
                continue
            names = {"sample_id": str(samples.sample_id[index]), "reader": reader + 1}
            features = measure_features(image_hu, mask, samples.spacing_mm)
            rows += [{**names, "feature": name, "value": value} for name, value in features.items()]
    write_table(rows, out_features, "radiomics")
    log_counts(
        "masks",
        came_in=int(num_masks.sum()),
        dropped={f"fewer than {MIN_VOXELS} voxels": num_too_small},
        went_out=len({(row["sample_id"], row["reader"]) for row in rows}),
    )


if __name__ == "__main__":
    run_step(measure_radiomics)
