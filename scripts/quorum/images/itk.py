"""Import SimpleITK only when it is needed: most jobs would spend a tenth of their time on it."""

import functools
from typing import Any

from quorum.core.logs import LIBRARY_LOG

# ITK doesn't keep its logger alive.
_loggers: list[object] = []


@functools.cache
def import_itk() -> Any:
    """Return the module SimpleITK. It logs its messages instead of printing them among results."""
    import SimpleITK as sitk

    class Logger(sitk.LoggerBase):  # type: ignore[misc]
        def DisplayText(self, text: str) -> None:
            LIBRARY_LOG.debug("ITK: %s", " ".join(text.split()))

    logger = Logger()
    logger.SetAsGlobalITKLogger()
    _loggers.append(logger)
    return sitk
