r"""Describe a folder of readers' masks, and match the models' masks to its cases.

Example:
    python scripts/compare/list_masks.py \
        --folder my_readers \
        --listing '{}' \
        --out-cases out/cases.json
"""

import functools
from pathlib import Path
from typing import Annotated

from quorum.agreement.folder import ComparedFolder
from quorum.agreement.settings import MaskListConfig, ReaderNames
from quorum.config.types import expand_path
from quorum.core.command_line import json_flag, run_step
from quorum.core.logs import LOG
from quorum.core.provenance import step

_parse_listing = functools.partial(MaskListConfig.parse, origin="--listing")


@step
def list_masks(
    *,
    folder: Path,
    listing: Annotated[MaskListConfig, json_flag(_parse_listing)],
    reader_names: ReaderNames = "kept",
    out_cases: Path,
) -> None:
    """Describe a folder of readers' masks, and match the models' masks to its cases.

    Args:
        folder: The readers' masks.
        listing: The study's block `list_masks`, with the models and the folder's description.
        reader_names: Whether readers keep their names, or get letters.
        out_cases: JSON file to write.

    Raises:
        InputError: If a folder is unclear, or no case has two masks to compare.
    """
    models = {name: expand_path(path, "list_masks.models") for name, path in listing.models.items()}
    source = ComparedFolder.describe(folder, models, listing.description, reader_names)
    LOG.info("\n".join(source.facts))
    source.write(out_cases)


if __name__ == "__main__":
    run_step(list_masks)
