r"""Compare the masks in one shard of cases, and write their consensus.

Example:
    python scripts/compare/compare_mask_folder.py \
        --cases results/studies/interobserver/list_masks/cases.json \
        --shard 0 \
        --num-shards 4 \
        --out-folder out/shard00
"""

from pathlib import Path

from quorum.agreement.folder import ComparedFolder
from quorum.agreement.settings import MeasuringConfig
from quorum.core.command_line import run_step
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import write_table


@step
def compare_mask_folder(
    *, cases: Path, shard: int, num_shards: int, out_folder: Path, config: MeasuringConfig
) -> None:
    """Compare the masks in one shard of cases, and write their consensus.

    Args:
        cases: The file of list_masks.
        shard: Which part of the cases to take, from 0.
        num_shards: Number of parts.
        out_folder: Folder to write, with the cases' tables and the folder `consensus`.
        config: Ties and tolerance.
    """
    source = ComparedFolder.read(cases).shard(shard, num_shards)
    with atomic_folder(out_folder) as folder:
        for name, table in source.measure(config, folder / "consensus").items():
            write_table(table, folder / f"{name}.parquet", f"compared_{name}")


if __name__ == "__main__":
    run_step(compare_mask_folder)
