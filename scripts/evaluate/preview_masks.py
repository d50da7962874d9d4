r"""Show a model's masks on a few of the folder's unlabelled images.

Example:
    python scripts/evaluate/preview_masks.py \
        --models results/studies/my_folder/train_model/unet/fold0_seed0/model.pt \
        --source '{"kind": "folder", "root": "my_folder"}' \
        --out-preview out/preview
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

from quorum.core.command_line import json_flag, run_step

from quorum.cases.case import FolderCase
from quorum.cases.statement_file import read_statement
from quorum.core.errors import DiskError, InputError
from quorum.core.logs import LOG
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.source import DATASETS, SourceConfig
from quorum.inference.image_result import Outputs
from quorum.learning.planning.fingerprint import spread_out
from quorum.results.new_images.predictors import load_any_predictor

_NUM_IMAGES = 4


@step
def preview_masks(
    *,
    models: list[Path],
    statement: Path | None = None,
    out_preview: Path,
    source: Annotated[SourceConfig, json_flag(DATASETS.parse)],
    threads: int = 1,
) -> None:
    """Show a model's masks on a few of the folder's unlabelled images.

    A model that has learned from all labelled cases has no score, so these pictures are the first
    sign of how good it is.

    Args:
        models: The `model.pt` of each run of one experiment.
        statement: The JSON file of list_samples. Without it, the whole folder is read.
        out_preview: The folder to write, as `quorum predict` does. It is empty if no unlabelled
            image can be used.
        source: The configuration's block `source`.
        threads: Number of threads.
    """
    # A model of cubes needs a point in each lesion, which unlabelled images lack.
    unlabelled: Sequence[FolderCase] = ()
    if isinstance(source, FolderSource) and not source.cubes:
        unlabelled = (read_statement(statement) if statement else source.data_set).unlabelled
    LOG.info("%d images are unlabelled", len(unlabelled))
    if unlabelled:
        try:
            predictor = load_any_predictor(models, threads)
            cases = spread_out(unlabelled, _NUM_IMAGES)
            batch = predictor.batch(cases, source.require_root(), Outputs())
            with atomic_folder(out_preview) as folder:
                batch.predict(predictor.page(Outputs(), _NUM_IMAGES), folder)
        except DiskError:
            raise
        except InputError as error:
            # The model itself is fine, so the run goes on.
            LOG.warning(
                "warning: the report can't show the model's predictions for your unlabelled "
                "images: %s",
                error.what,
            )
        else:
            return
    with atomic_folder(out_preview):
        pass


if __name__ == "__main__":
    run_step(preview_masks)
