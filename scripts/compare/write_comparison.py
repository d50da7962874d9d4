r"""Join the shards of a comparison into the folder that `quorum compare` would write.

Example:
    python scripts/compare/write_comparison.py \
        --cases results/studies/interobserver/list_masks/cases.json \
        --shards results/studies/interobserver/compare_mask_folder/*/ \
        --out-folder out/comparison
"""

import shutil
from pathlib import Path

from quorum.agreement.folder import ComparedFolder
from quorum.agreement.page.writing import write_page
from quorum.agreement.ratings import read_ratings
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.subgroups import read_case_columns
from quorum.agreement.tables import CASE_TABLES, summarize
from quorum.core.command_line import run_step
from quorum.core.output_folders import atomic_folder
from quorum.core.provenance import step
from quorum.core.tables import read_tables


@step
def write_comparison(
    *,
    cases: Path,
    shards: list[Path],
    ratings: Path | None = None,
    subgroups: Path | None = None,
    out_folder: Path,
    config: ComparisonConfig,
) -> None:
    """Join the shards of a comparison into the folder that `quorum compare` would write.

    Args:
        cases: The file of list_masks.
        shards: The folders of compare_mask_folder, in order.
        ratings: A CSV file with the columns `case`, `reader`, and one per class or rating.
        subgroups: A CSV file with the column `case`, whose other columns define subgroups.
        out_folder: The folder to write.
        config: The settings of compare_mask_folder, and the margins.
    """
    tables = {
        name: read_tables([shard / f"{name}.parquet" for shard in shards], f"compared_{name}")
        for name in CASE_TABLES
    }
    source = ComparedFolder.read(cases)
    reader_ratings = read_ratings(ratings) if ratings else None
    case_columns = read_case_columns(subgroups) if subgroups else None
    comparison = summarize(
        tables, source.models, reader_ratings, case_columns, config, source.lesions
    )
    with atomic_folder(out_folder) as folder:
        for shard in shards:
            if (shard / "consensus").is_dir():
                shutil.copytree(shard / "consensus", folder / "consensus", dirs_exist_ok=True)
        comparison.write(folder)
        write_page(comparison, source, config, folder)


if __name__ == "__main__":
    run_step(write_comparison)
