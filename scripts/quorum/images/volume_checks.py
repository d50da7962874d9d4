"""Check the volumes of one series: from their files to a finding and rows for make_samples."""

import numpy as np
import pandas as pd

from quorum.images.dicom_pixels import local_path
from quorum.images.geometry import Geometry
from quorum.images.limits import BadFile
from quorum.images.series_faults import uncovered_by_volume, volume_z, why_volume_misplaced
from quorum.images.series_geometry import off_axis_deg
from quorum.images.volume_files import read_volume_header, read_voxels

# Columns of series_slices copied from the table files.
OF_FILE = ("images_uid", "series_uid", "path", "row0", "column0", "is_cut_out", "data_kind")


def check_volumes(files: pd.DataFrame, nodules: pd.DataFrame, root, series, series_z_mm):
    """Check a series of volumes like `check_dicom`, given its row of series and its slices' z."""
    sound, faults = [], []
    for entry in files.itertuples(index=False):
        path = local_path(root, entry.path)
        try:
            geometry = read_volume_header(path)
            fault = why_volume_misplaced(entry, geometry, series, series_z_mm)
            if fault is None:
                read_voxels(path)  # only this shows that it is complete
                sound.append((entry, geometry))
        except BadFile as error:
            fault = str(error)
        if fault:
            faults.append(f"{entry.path}: {fault}")
    missed = set(nodules.sample_id)
    for entry, geometry in sound:
        missed &= set(uncovered_by_volume(nodules, entry, geometry))
    finding = {"uncovered_nodules": sorted(missed)}
    if not sound:
        return {**finding, "decision": "excluded", "reason": "; ".join(faults)[:1000]}, []
    notes = []
    if faults:
        notes.append(f"{len(faults)} of {len(files)} volumes left out: {'; '.join(faults)[:800]}")
    if missed:
        notes.append(f"{len(missed)} of {len(nodules)} nodules are in no volume")
    decision = "repaired" if notes else "accepted"
    if len(missed) == len(nodules):
        decision = "excluded"
    finding |= volume_facts(sound) | {"decision": decision, "reason": "; ".join(notes) or None}
    rows = [] if decision == "excluded" else [volume_row(*pair) for pair in sound]
    return finding, rows


def volume_facts(sound: list) -> dict:
    """Return the columns of a finding that depend on the volumes' headers."""
    entry, first = sound[0]
    z_mm = np.concatenate([volume_z(geometry) for _, geometry in sound])
    is_whole = len(sound) == 1 and not entry.is_cut_out
    return {
        "num_slices": sum(geometry.shape[0] for _, geometry in sound),
        "min_z_mm": z_mm.min(),
        "max_z_mm": z_mm.max(),
        "slice_spacing_mm": first.spacing_mm[0],
        "pixel_spacing_mm": first.spacing_mm[1],
        "column_spacing_mm": first.spacing_mm[2],
        "num_rows": first.shape[1] if is_whole else None,
        "num_columns": first.shape[2] if is_whole else None,
        "orientation": list(first.orientation),
        "off_axis_deg": off_axis_deg(first.orientation),
    }


def volume_row(entry, geometry: Geometry) -> dict:
    """Return a volume's row of the table `series_slices`."""
    slice_mm, row_mm, column_mm = geometry.spacing_mm
    return {
        **{name: getattr(entry, name) for name in OF_FILE},
        **dict(zip(("num_slices", "num_rows", "num_columns"), geometry.shape, strict=True)),
        "kind": "volume",
        "slice_index": entry.slice0,
        "position_lps_mm": geometry.origin_lps_mm.tolist(),
        "orientation": list(geometry.orientation),
        "slice_direction": geometry.vector(0).tolist(),
        "row_spacing_mm": row_mm,
        "column_spacing_mm": column_mm,
        "slice_spacing_mm": slice_mm,
        "slice_lower_mm": slice_mm / 2,
        "slice_upper_mm": slice_mm / 2,
        "slope": 1.0,
        "intercept": 0.0,
    }
