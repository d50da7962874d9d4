"""The data checks, and how well resampling preserves volumes."""

import pandas as pd

from quorum.pages.formatting import Record
from quorum.results.report import SECTIONS
from quorum.results.report.section import Content, Section

_LARGE_MM = 8.0


@SECTIONS.register
class Checks(Section):
    """The results of the rule check_samples."""

    title = "Data checks"
    pages = {"data": 20}
    required_tables = ("checks",)
    optional_tables = ("volumes",)

    def build(self) -> Content:
        """Return every check, the failed ones first, and the errors of volumes on the grid."""
        checks = self.tables["checks"].sort_values("is_passed", kind="stable")
        num_failed = int(checks["is_passed"].eq(False).sum())
        gist = (
            f"{num_failed} of {len(checks)} failed" if num_failed else f"all {len(checks)} passed"
        )
        tables = [self.table("checks", checks)]
        if "volumes" in self.tables:
            errors = volume_errors(self.tables["volumes"], self.terms.length)
            tables.append(self.table("volumes", errors))
        return Content(gist, tables)


def volume_errors(volumes: pd.DataFrame, unit: str = "mm") -> list[Record]:
    """Return by how much resampling changes the masks' volumes [%], from the table `volumes`.

    There is one row per owner of the masks (`subject`; all readers count as one) and range of
    diameters. `bias` is the relative change of the total volume from the native grid to the
    samples' grid. `mean_bias` and `absolute` are the means of each mask's relative change, with and
    without its sign. Truncated nodules and empty masks are left out.
    """
    volumes = volumes[~volumes["is_truncated"].astype(bool) & (volumes["volume_native_mm3"] > 0)]
    subjects = volumes["subject"].replace(r"reader\d+", "readers", regex=True)
    size_labels = {True: f"over {_LARGE_MM:g} {unit}", False: f"up to {_LARGE_MM:g} {unit}"}
    sizes = (volumes["diameter_mm"] > _LARGE_MM).map(size_labels)
    rows = []
    for (subject, size), masks in volumes.groupby([subjects, sizes]):
        native = masks["volume_native_mm3"]
        resampled = masks["volume_grid_mm3"]
        relative_errors = (resampled - native) / native
        row = {
            "subject": subject,
            "size": size,
            "num_masks": len(masks),
            "bias": float(100 * (resampled.sum() / native.sum() - 1)),
            "mean_bias": float(100 * relative_errors.mean()),
            "absolute": float(100 * relative_errors.abs().mean()),
        }
        rows.append(row)
    return rows
