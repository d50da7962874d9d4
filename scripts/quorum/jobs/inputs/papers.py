"""Inputs and params of the rules that reproduce papers."""

from pathlib import Path

from snakemake.iocontainers import Wildcards

from quorum.core.errors import InputError, one_line_errors
from quorum.core.paths import PROJECT
from quorum.jobs.inputs.paths import expand_paths
from quorum.jobs.params import format_flags, project_file, step_code
from quorum.jobs.study import Study
from quorum.results.papers.paper import Paper, find_paper, paper_paths, select_papers
from quorum.results.papers.protocols import StudyProtocol


class PaperRuleInputs:
    """The papers that a study selects. In rules, this is `PAPERS`."""

    def __init__(self, study: Study) -> None:
        self._study = study
        self._config = study.config

    def papers_with_networks(self) -> list[str]:
        """Return the papers that run a network, of those that the setting `papers` asks for."""
        if not self._config.papers:
            return []
        with one_line_errors():
            names = select_papers(self._config.papers)
            return [name for name in names if find_paper(name).protocol.runs_network]

    def study_outputs(self, wildcards: Wildcards) -> list[str]:
        """Return the results that a paper's protocol reads of its own study, if it has one."""
        protocol = self._paper_of(wildcards).protocol
        if not isinstance(protocol, StudyProtocol):
            return []
        results = self._results_of_paper_study(wildcards.paper)
        return [str(results / path) for path in protocol.study_outputs()]

    def has_files(self, wildcards: Wildcards) -> bool:
        """Return whether a paper has published files that its protocol reads."""
        return bool(self._paper_of(wildcards).files)

    def needs_annotations(self, wildcards: Wildcards) -> bool:
        """Return whether a paper's protocol reads LIDC-IDRI's annotations."""
        if not self._paper_of(wildcards).protocol.needs_annotations:
            return False
        with one_line_errors():
            self._require_pylidc(wildcards.paper)
        return True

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
        protocol = type(self._paper_of(wildcards).protocol).__module__
        return step_code("run_paper", protocol)(wildcards)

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
                f"you asked for the reproduction of the paper {paper}, which needs a training run "
                "of its own, but the paper isn't among the papers to run",
                "the paper's name in the setting `papers`, which lists the papers to reproduce",
                f"add --config 'papers=[{paper}]' to your command",
            )

    def _require_pylidc(self, paper: str) -> None:
        """Raise an InputError if annotations are read from XML, since the paper needs pylidc's.

        Papers ignore a study's other settings, but this one would change their cohort.
        """
        if self._config.read_annotations.xml:
            raise InputError(
                f"the paper {paper} is reproduced from pylidc's annotations of LIDC-IDRI, but "
                "your config sets read_annotations.xml, which reads the annotations from "
                "LIDC-IDRI's XML files instead",
                "the annotations of the package pylidc, which are the default",
                "remove read_annotations.xml from your config, and run reproduce_papers again",
            )
