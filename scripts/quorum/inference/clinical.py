"""A new image's clinical data, as a model takes them."""

import numpy as np

from quorum.cases.case import FolderCase
from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.inference.description import ModelDescription
from quorum.names.spellings import plain_number, spelled_as
from quorum.spreadsheets.cells import is_missing


def clinical_columns(case: FolderCase, model: ModelDescription) -> dict[str, Array]:
    """Return the values that an ensemble needs, each as a column (1,); nan or "" if unknown.

    Raises:
        Dropped: If a value isn't a number, or no run has seen a category.
    """
    columns: dict[str, Array] = {}
    for name, categories in model.clinical.items():
        text = spelled_as(str(case.labels[name]), categories)
        if text not in categories:
            text = "" if is_missing(text) else plain_number(text)
        if categories:
            if text and text not in categories:
                detail = (
                    f"in the table of clinical data, this image's {name} is {text}, but the model "
                    f"only knows {', '.join(categories)}"
                )
                raise Dropped("other clinical data", detail)
            columns[name] = np.array([text])
            continue
        try:
            columns[name] = np.array([float(text or "nan")])
        except ValueError as error:
            raise Dropped(
                "other clinical data",
                f"in the table of clinical data, this image's {name} is {text}, not a number",
            ) from error
    return columns
