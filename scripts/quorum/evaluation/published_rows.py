"""Read the files of config/published, checked against their schema.

Snakemake loads this with the Snakefile, so it only imports yaml and jsonschema.
"""

from quorum.core.paths import SCHEMAS
from quorum.core.plugs import NODULES
from quorum.core.schema import read_checked

PUBLISHED = SCHEMAS.parents[1] / "config" / "published"


def read_file(path) -> dict:
    """Return the content of a file of config/published."""
    return read_checked(path, "published", "the published results", "a file of config/published")


def published_files(kind: str) -> list:
    """Return the files with results on a data set; most are about LIDC-IDRI's nodules."""
    contents = {path.name: read_file(path) for path in sorted(PUBLISHED.glob("*.yaml"))}
    return [
        f"config/published/{name}"
        for name, content in contents.items()
        if content["topic"] != "guideline" and kind in content.get("data_sets", NODULES)
    ]


def read_published(paths) -> dict:
    """Return the rows of every file of config/published by topic."""
    rows = {}
    for content in map(read_file, paths):
        rows.setdefault(content["topic"], []).extend(content["rows"])
    return rows


def nearest_experiments(paths) -> list:
    """Return the closest experiments named by the published rows: the first of each, once."""
    rows = [row for rows in read_published(paths).values() for row in rows]
    return list(dict.fromkeys(row["nearest"][0] for row in rows if row.get("nearest")))
