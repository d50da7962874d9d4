"""Inputs and params of the rules that make samples."""

import functools
from pathlib import Path

from snakemake.io import temp
from snakemake.iocontainers import Wildcards

from quorum.config.downloads import PublishedFiles
from quorum.core.content_digests import content_digest
from quorum.core.errors import one_line_errors
from quorum.core.saved_listings import saved_for_jobs
from quorum.jobs.inputs.paths import existing_files, expand_paths, optional_path, study_of
from quorum.jobs.params import format_flags
from quorum.jobs.results_folder import other_results, recorded_splits
from quorum.jobs.study import Study
from quorum.results.papers.paper import find_paper

# The folder of download_files for the data set. The others are named after papers.
_DATA_SET = "dataset"


class DataInputs:
    """A study's data set and its shards. In rules, this is `DATA`."""

    def __init__(self, study: Study) -> None:
        self._study = study
        self._config = study.config
        self.root = optional_path(study.config.source.root, "source.root")
        num_shards = study.config.plan_shards.num_shards
        self._shards = [f"shard{number:02d}" for number in range(num_shards)]

    def all_shards(self, pattern: str) -> list[str]:
        """Return one path per shard; other wildcards stay open."""
        return expand_paths(pattern, shard=self._shards)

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
            # `find_paper` raises an error for an unknown name.
            for name in copies:
                find_paper(name)
            folder = optional_path(copies.get(wildcards.publication), setting)
        return format_flags(copy=folder, copy_setting=setting)

    def other_splits_flag(self, wildcards: Wildcards) -> str:
        """Return the flag with the splits of the same folder's other studies, if there are any."""
        splits = recorded_splits(other_results(self._config.results, self._config.source))
        return format_flags(other_assignments=splits) if splits else ""

    def unless_kept(self, path: str) -> object:
        """Mark a folder of images as temporary, unless the study keeps it."""
        return path if self._config.source.keep_dicom else temp(path)

    def folders_of_other_studies(self, wildcards: Wildcards) -> list[str]:
        """Return the data set's folders, besides its root, that a bundled study makes."""
        source = self._config.source
        folders = [folder for folder in source.watched_folders() if study_of(folder)]
        return existing_files(folder for folder in folders if folder != source.root_folder)

    def other_folders(self, wildcards: Wildcards) -> list[str]:
        """Return the `folders_of_other_studies`, and that of the data set's published files."""
        published = self._config.source.downloaded_files
        folders = [f"<results>/{published}"] if published else []
        return self.folders_of_other_studies(wildcards) + folders

    def held_out_splits(self, wildcards: Wildcards) -> list[str]:
        """Return the split of another study that `select_nodules.held_out_in` names, if any."""
        return existing_files([self._config.select_nodules.held_out_in])

    def tables_of_decisions(self, wildcards: Wildcards) -> list[Path]:
        """Return the user's tables in the folder `select_nodules.review`, if that is set."""
        folder = optional_path(self._config.select_nodules.review, "select_nodules.review")
        return sorted(Path(folder).glob("decisions.*", case_sensitive=False)) if folder else []

    def source_files_digest(self, wildcards: Wildcards) -> str:
        """Return a digest of the contents of the data set's own folders."""
        return self._source_files_digest

    @functools.cached_property
    def _source_files_digest(self) -> str:
        folders = self._config.source.watched_folders()
        return (
            saved_for_jobs(f"digest {folders}", lambda: content_digest(folders)) if folders else ""
        )
