"""Choose the nodules that are pasted into a copy of a scan."""

from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.core.errors import InputError
from quorum.data.datasets.lidc_scans.labels import pylidc_textures
from quorum.spreadsheets.reading import read_user_table
from quorum_generation.datasets.pasted_nodules.settings import (
    CopyRecipe,
    NodulePool,
    PastingSettings,
)

_GENERATED_COLUMNS = ["file", "patient_id", "texture"]


class Donor(NamedTuple):
    """A cut-out nodule: its file in a folder `images` beside `masks`, and its texture rating."""

    path: Path
    texture: float


def choose_donors(
    config: PastingSettings, recipe: CopyRecipe, rng: np.random.Generator
) -> list[Donor]:
    """Sample the nodules for one copy, without replacement.

    A copy with `generated` nodules gets half of its nodules from the real ones that the generator
    learned from (the pool `few`). A pool that is too small gives all that it has.

    Raises:
        InputError: If the table of cut-outs or of generated nodules is missing.
    """
    pools: list[NodulePool] = [recipe.nodules_from]
    if recipe.nodules_from == "generated":
        pools = ["few", "generated"]

    donors = []
    for pool in pools:
        eligible = _eligible_donors(config, pool, recipe.scan_index)
        chosen = rng.permutation(len(eligible))[: config.num_nodules // len(pools)]
        donors += [eligible[index] for index in chosen]
    return donors


def _eligible_donors(config: PastingSettings, pool: NodulePool, scan_index: int) -> list[Donor]:
    """Return the nodules of a pool that may be pasted into the copies of one scan.

    The pool `generated` has the generator's nodules, `few` the cut-outs of the patients that the
    generator learned from, and `all` those of the other patients, who are dealt out to the scans in
    turn. Patients with a scan of their own give no nodules.
    """
    scans = config.list_scans()
    scanned_patients = {scan.patient_id for scan in scans}
    generated = _read_generated(config.generated)
    if pool == "generated":
        usable = generated[
            generated["file"].notna() & ~generated["patient_id"].isin(scanned_patients)
        ]
        return list(map(Donor, usable["file"].map(Path), usable["texture"].map(float)))

    table_path = config.require_cut_outs_table()
    cut_outs = read_user_table(table_path, ["file", "patient_id", "annotation_ids"])
    generator_patients = set(generated["patient_id"])
    patients: Collection[str]
    if pool == "few":
        patients = generator_patients - scanned_patients
    else:
        free_patients = sorted(set(cut_outs["patient_id"]) - scanned_patients - generator_patients)
        patients = free_patients[scan_index :: len(scans)]
    textures = pylidc_textures()
    return [
        Donor(table_path.parent / "images" / row.file, textures[row.annotation_ids.split()].mean())
        for row in cut_outs[cut_outs["patient_id"].isin(patients)].itertuples()
    ]


def _read_generated(folder: str | None) -> pd.DataFrame:
    """Return the table of generated nodules, with the folder prepended to each `file`."""
    if not folder:
        return pd.DataFrame(columns=_GENERATED_COLUMNS)
    path = Path(folder, "volumes.csv")
    if not path.is_file():
        raise InputError(
            f"there are no generated nodules in {folder}",
            "a folder of synthetic nodules, with the file volumes.csv and the folders images and "
            "masks",
            "generate them first, as workflow/extensions/generation/README.md describes, and set "
            "source.generated in your config file to their folder",
        )
    table = read_user_table(path, _GENERATED_COLUMNS)
    return table.assign(file=f"{folder}/" + table["file"])
