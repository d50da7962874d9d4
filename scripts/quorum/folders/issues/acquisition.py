"""Note what is known of a case besides its anatomy, for the shortcut baseline."""

from dataclasses import replace
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.folders.voxels.survey import CaseSurvey
from quorum.names.files import image_suffix
from quorum.spreadsheets.columns import SCANNER_COLUMNS, find_column


def with_acquisition(case: FolderCase, survey: CaseSurvey) -> FolderCase:
    """Return a case with its `acquisition`, if it has an image and labels to predict."""
    if not (case.images and (case.category or case.legend.findings)):
        return case
    return replace(case, acquisition=_properties(case, survey))


def _properties(case: FolderCase, survey: CaseSurvey) -> dict[str, list[float | str]]:
    depth, height, width = survey.shape_vox
    scanner_columns = [name for name in case.labels if find_column([name], SCANNER_COLUMNS)]
    return {
        "size": [depth, height, width, width / height],
        "spacing": [float(f"{step_mm:.3g}") for step_mm in survey.spacing_mm],
        "format": [
            image_suffix(Path(case.images[0])),
            " ".join(channel.dtype for channel in survey.channels),
        ],
        "site": [str(case.labels.get("site", ""))],
        "scanner": [survey.scanner, *(str(case.labels[name]) for name in scanner_columns)],
    }
