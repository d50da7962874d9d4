r"""Stop the run if every case was excluded, or resampling loses too much of your own data.

Example:
    python scripts/samples/require_samples.py \
        --description results/list_samples/description.json \
        --samples results/make_samples/*.samples.csv \
        --structure-agreement results/make_samples/*.structure_agreement.csv \
        --dropped results/make_samples/*.dropped.csv \
        --out-dropped out/dropped.csv
"""

from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_tables, write_table
from quorum.data.samples.description import read_description
from quorum.data.samples.round_trip import (
    lost_anatomy_warnings,
    lost_lesion_warnings,
    lost_object_warnings,
    poor_rows,
    require_no_losses,
)
from quorum.images.exclusions import no_samples_error


@step
def require_samples(
    *,
    description: Path,
    samples: list[Path],
    structure_agreement: list[Path],
    dropped: list[Path],
    out_dropped: Path,
) -> None:
    """Stop the run if every case was excluded, or resampling loses too much of your own data.

    A structure that the planner's own voxel size loses only gives a warning, unless it is a lesion.

    Args:
        description: The JSON file of list_samples.
        samples: The tables `samples` of all shards. A single one may well be empty.
        structure_agreement: Their tables `structure_agreement`.
        dropped: The tables `dropped_samples` of the list and of all shards.
        out_dropped: Table `dropped_samples` to write, with all excluded cases.

    Raises:
        InputError: If there is no sample, or many lose a channel or much of their masks.
    """
    dropped_table = read_tables(dropped, "dropped_samples")
    sample_table = read_tables(samples, "samples")
    if sample_table.empty:
        raise no_samples_error(dropped_table)
    data_set = read_description(description)
    masks = read_tables(structure_agreement, "structure_agreement")
    lesions = data_set.legend.lesions
    accepted = {}
    if data_set.needed_spacings_mm is not None:
        accepted = lost_anatomy_warnings(masks, lesions, data_set.needed_spacings_mm)
    warnings = lost_lesion_warnings(masks, lesions) + lost_object_warnings(masks)
    for warning in [*warnings, *accepted.values()]:
        LOG.warning("warning: %s", warning)
    if data_set.source.refuses_losses:
        require_no_losses(sample_table, masks, accepted)
        worst = poor_rows(masks[~masks["structure"].isin(accepted)]).drop_duplicates("structure")
        for mask in worst.itertuples():
            message = (
                "warning: resampling to the voxel size for training distorts a mask: %s in %s has "
                "a Dice of %.2f with its original file. A smaller make_samples.spacing_mm "
                "preserves it better"
            )
            LOG.warning(message, mask.structure, mask.sample_id, mask.round_trip_dice)
    write_table(dropped_table, out_dropped, "dropped_samples")


if __name__ == "__main__":
    run_step(require_samples)
