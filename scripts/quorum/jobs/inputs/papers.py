"""Inputs and params of the rules that reproduce papers."""

from pathlib import Path

from snakemake.iocontainers import Wildcards

from quorum.core.errors import InputError, one_line_errors
from quorum.core.paths import PROJECT
from quorum.jobs.inputs.paths import Paths, expand_paths
from quorum.jobs.params import format_flags, project_file, step_code
from quorum.jobs.study import Study
from quorum.results.papers.paper import Paper, find_paper, paper_paths, select_papers
from quorum.results.papers.protocols import StudyProtocol


class PaperInputs:
    """The papers that a study selects. In rules, this is `PAPERS`."""

    def __init__(self, study: Study) -> None:
        self._study = study
        self._config = study.config

    def papers_with_networks(self) -> list[str]:
        """Return the papers that train a network, of those that the setting `papers` asks for."""
        if not self._config.papers:
            return []
        with one_line_errors():
            names = select_papers(self._config.papers)
            return [name for name in names if find_paper(name).protocol.trains_network]

    def paper_inputs(self, wildcards: Wildcards) -> dict[str, Paths]:
        """Return what a paper's protocol reads: annotations, its files, a study's results."""
        paper = self._paper_of(wildcards)
        inputs: dict[str, Paths] = {}
        if paper.files:
            inputs["files"] = "<results>/download_files/{paper}"
        if isinstance(paper.protocol, StudyProtocol):
            results = self._results_of_paper_study(wildcards.paper)
            inputs["study"] = [str(results / path) for path in paper.protocol.study_outputs()]
        if paper.protocol.needs_annotations:
            with one_line_errors():
                self._require_pylidc(wildcards.paper)
            inputs["series"] = "<results>/list_series/series.csv"
            inputs["slices"] = "<results>/list_series/slices.parquet"
            inputs["annotations"] = "<results>/read_annotations/annotations.csv"
            inputs["contours"] = "<results>/read_annotations/contours.parquet"
            inputs["nodules"] = "<results>/group_annotations/nodules.csv"
        return inputs

    def paper_study_flag(self, wildcards: Wildcards) -> str:
        """Return the flag with the results folder of a paper's study, if it names one."""
        if not self._paper_of(wildcards).study:
            return ""
        return format_flags(study_results=str(self._results_of_paper_study(wildcards.paper)))

    def protocol_flag(self, wildcards: Wildcards) -> str:
        """Return a paper's protocol as one JSON flag."""
        return format_flags(protocol=self._paper_of(wildcards).protocol)

    def protocol_code(self, wildcards: Wildcards) -> str:
        """Return the digest of the code of a paper's protocol."""
        return step_code("run_paper", type(self._paper_of(wildcards).protocol).__module__)

    def paper_measurements(self, wildcards: Wildcards) -> list[str]:
        """Return the measurements of the selected papers that can run."""
        with one_line_errors():
            selected = select_papers(self._config.papers)
        runnable = [name for name in selected if name not in self._study.paper_studies.left_out]
        return expand_paths("<results>/run_paper/{paper}.csv", paper=runnable)

    def paper_files(self) -> list[str]:
        """Return the files of all papers."""
        return [project_file(path) for path in paper_paths().values()]

    def context_files(self) -> list[str]:
        """Return the files of published numbers in config/published."""
        return [project_file(path) for path in sorted(PROJECT.glob("config/published/*.yaml"))]

    def _paper_of(self, wildcards: Wildcards) -> Paper:
        with one_line_errors():
            return find_paper(wildcards.paper)

    def _results_of_paper_study(self, paper: str) -> Path:
        """Return the results folder of the study that a paper names.

        That study's rules are loaded only if the setting `papers` selects the paper; otherwise,
        this stops with an error.
        """
        if paper in self._study.paper_studies.ready:
            return self._study.paper_studies.ready[paper].config.results
        with one_line_errors():
            raise InputError(
                f"the paper {paper} names a study, but isn't among the papers to run",
                "its name in the setting papers",
                f"add --config 'papers=[{paper}]'",
            )

    def _require_pylidc(self, paper: str) -> None:
        """Raise an InputError if annotations are read from XML, since the paper needs pylidc's.

        Papers ignore a study's other settings, but this one would change their cohort.
        """
        if self._config.read_annotations.xml:
            raise InputError(
                f"the paper {paper} is reproduced from pylidc, but read_annotations.xml is set",
                "pylidc's annotations and groups",
                "run reproduce_papers without this setting",
            )
