"""Inputs and params of the rules that make samples."""

from pathlib import Path

from snakemake.checkpoints import Checkpoints
from snakemake.io import ancient, temp
from snakemake.iocontainers import Wildcards

from quorum.config.downloads import PublishedFiles
from quorum.core.errors import one_line_errors
from quorum.core.files import listing_digest, sha256_file, sha256_text
from quorum.jobs.inputs.paths import expand_paths, optional_path
from quorum.jobs.params import format_flags, step_code
from quorum.jobs.repeats import kept_samples_warning
from quorum.jobs.snakemake_internals import DownloadCommand
from quorum.jobs.study import Study
from quorum.results.papers.paper import find_paper

# These settings of `source` change how images arrive, but not the images.
_TRANSFER_SETTINGS = {"endpoint", "index", "concurrent_shards", "disk_budget_gb"}
# The folder of download_files for the data set. The others are named after papers.
_DATA_SET = "dataset"


class DataInputs:
    """A study's data set and its shards. In rules, this is `DATA`."""

    def __init__(self, study: Study, checkpoints: Checkpoints) -> None:
        self._study = study
        self._config = study.config
        self._checkpoints = checkpoints
        self.root = optional_path(study.config.source.root, "source.root")
        num_shards = study.config.plan_shards.num_shards
        self.shards = [f"shard{number:02d}" for number in range(num_shards)]

    def all_shards(self, pattern: str) -> list[str]:
        """Return one path per shard; other wildcards stay open."""
        return expand_paths(pattern, shard=self.shards)

    def published_files_flag(self, wildcards: Wildcards) -> str:
        """Return the flag that lists the files of the data set or of a paper."""
        download = self._config.source.download
        if wildcards.publication == _DATA_SET and download:
            return format_flags(files=PublishedFiles(downloads=(download,)))
        with one_line_errors():
            return format_flags(files=find_paper(wildcards.publication).files)

    def local_copy_flags(self, wildcards: Wildcards) -> str:
        """Return the flags with the user's copy of those files, if any, and with its setting."""
        if wildcards.publication == _DATA_SET:
            return format_flags(copy=self.root, copy_setting="source.root")
        setting = "download_files.copies"
        copies = self._config.download_files.copies
        with one_line_errors():
            # `find_paper` raises an error for a name that is no paper's.
            for name in copies:
                find_paper(name)
            folder = optional_path(copies.get(wildcards.publication), setting)
        return format_flags(copy=folder, copy_setting=setting)

    def unless_kept(self, path: str) -> object:
        """Mark a folder of images as temporary, unless the study keeps it."""
        return path if self._config.source.keep_dicom else temp(path)

    def ancient_if_streamed(self, path: str) -> object:
        """Mark an input whose renewal is no reason to download deleted images again."""
        return ancient(path) if self._config.source.is_streamed else path

    def code_unless_streamed(self, rule: str, *other_modules: str) -> str:
        """Return `step_code`, unless rerunning the rule would download deleted images again.

        It then stands for the data set's settings, and the run warns of samples from older code.
        """
        source = self._config.source
        if not source.is_streamed:
            return step_code(rule, *other_modules)
        return sha256_text(
            source.model_dump_json(exclude=_TRANSFER_SETTINGS, exclude_defaults=True)
        )

    def command_unless_streamed(self, rule: str, command: str) -> str:
        """Return a rule's shell command. As with `code_unless_streamed`, an edit may only warn."""
        if not self._config.source.is_streamed:
            return command
        kept = DownloadCommand(command)
        kept.warning = kept_samples_warning(rule, self._config.results)
        return kept

    def source_files_digest(self) -> list[str]:
        """Return digests that change when a file in the data set's own folders does."""
        folders = [
            folder
            for folder in self._config.source.watched_folders()
            if not self._study.is_from_needed_study(folder)
        ]
        return [listing_digest(folder) for folder in folders]

    def volumes_digest(self) -> str | None:
        """Return the SHA-256 of the file `source.volumes`, or None if there is no such file.

        A missing file is reported by the script of find_images, not here.
        """
        if not (self.root and self._config.source.volumes):
            return None
        path = Path(self.root, self._config.source.volumes)
        return sha256_file(path) if path.is_file() else None

    def shard_assignment(self, wildcards: Wildcards) -> str:
        """Return the path of a shard's list of samples, once the checkpoint plan_shards has run.

        Waiting for the checkpoint means that a shard whose list is unchanged isn't made again.
        """
        self._checkpoints.plan_shards.get()
        return f"<results>/plan_shards/{wildcards.shard}.parquet"
