"""Tiny series on a local server under the index's keys, and the tables that list them."""

import hashlib
import sys
from dataclasses import dataclass, field
from pathlib import Path

from image_tables import arguments, fill_rows, listed_nodule
from needs import ROOT
from s3_server import PUBLIC_BUCKET, put_series

from quorum.core.files import sha256_file
from quorum.core.output_folders import MANIFEST_NAME
from quorum.core.tables import Row, read_table, write_table
from quorum.data.download.series import DownloadConfig
from quorum.data.samples.listing import write_listing
from scripts.download.download_images import download_images

SHARD = "shard00"


@dataclass
class RemoteShard:
    """A shard's series on a server, ready to be downloaded.

    Attributes:
        folder: For the tables and results.
        endpoint: The URL of the server; None while the series are stored elsewhere than on S3.
        rows: The series' rows of the table `series`.
    """

    folder: Path
    endpoint: str | None = None
    rows: list[Row] = field(default_factory=list)

    @property
    def results(self) -> Path:
        """The folder of all outputs."""
        return self.folder / "results"

    def add(self, series_uid: str, source: Path) -> None:
        """Store a folder's files as one series, and add its row."""
        key = hashlib.md5(series_uid.encode(), usedforsecurity=False).hexdigest()
        files = sorted(source.glob("*.dcm"))
        self.rows.append(
            {
                "series_uid": series_uid,
                "patient_id": f"P{len(self.rows)}",
                "num_instances": len(files),
                "num_slices": len(files),
                "num_bytes": sum(path.stat().st_size for path in files),
                "license": "CC BY 3.0",
                "bucket": PUBLIC_BUCKET,
                "crdc_series_uuid": key,
                "url": f"s3://{PUBLIC_BUCKET}/{key}/*",
            }
        )
        if self.endpoint:
            put_series(self.endpoint, source, key)

    def write_inputs(self) -> dict[str, Path]:
        """Write the tables; return the paths that download_images takes, by parameter."""
        nodules = [
            listed_nodule(f"n{index}", low_z_mm=0.0, high_z_mm=2.0, series_uid=row["series_uid"])
            for index, row in enumerate(self.rows)
        ]
        write_listing(nodules, self.folder / "assignment.parquet")
        write_table(fill_rows("series", self.rows), self.folder / "series.csv", "series")
        num_bytes = sum(row["num_bytes"] for row in self.rows)
        size = {"shard": SHARD, "num_series": len(self.rows), "num_bytes": num_bytes}
        write_table(fill_rows("shard_sizes", [size]), self.folder / "shards.csv", "shard_sizes")
        return {
            "shards": self.folder / "shards.csv",
            "assignment": self.folder / "assignment.parquet",
            "series": self.folder / "series.csv",
            "partial": self.results / ".partial",
            "out_folder": self.results / SHARD,
            "out_files": self.results / f"{SHARD}.csv",
            "out_manifest": self.results / f"{SHARD}.manifest.csv",
        }

    def download(self, paths: dict[str, Path] | None = None, **settings: object) -> None:
        """Run download_images, with other paths, and settings of `DownloadConfig`."""
        config = DownloadConfig(**{"source": "idc", "endpoint": self.endpoint} | settings)
        download_images(**self.write_inputs() | (paths or {}), config=config)

    def command(self, **settings: object) -> list[str]:
        """Return the command line that does the same as `download`."""
        values = self.write_inputs() | {"source": "idc", "endpoint": self.endpoint} | settings
        flags = {f"--{name.replace('_', '-')}": value for name, value in values.items()}
        return [
            sys.executable,
            str(ROOT / "scripts/download/download_images.py"),
            *arguments(flags),
        ]

    def digests(self) -> dict[tuple[str, str], str]:
        """Return each downloaded file's SHA-256 by series and name; the manifest must agree."""
        on_disk = {
            (path.parent.name, path.name): sha256_file(path)
            for path in (self.results / SHARD).rglob("*.dcm")
        }
        manifest = read_table(self.results / f"{SHARD}.manifest.csv", "manifest")
        assert {(row.series_uid, row.name): row.sha256 for row in manifest.itertuples()} == on_disk
        return on_disk

    def stray_files(self) -> list[str]:
        """Return everything below the results that is neither an image nor one of the tables."""
        tables = {f"{SHARD}.csv", f"{SHARD}.manifest.csv"}
        tables |= {f"{name}-metadata.json" for name in tables}
        names = {
            str(path.relative_to(self.results))
            for path in self.results.rglob("*")
            if path.is_file() and path.suffix != ".dcm" and path.name != MANIFEST_NAME
        }
        return sorted(names - tables)
