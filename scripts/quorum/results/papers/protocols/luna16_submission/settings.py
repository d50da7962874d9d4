"""What a paper's file can set in this protocol."""

from quorum.results.papers.protocols import PaperProtocol


class SubmissionSettings(PaperProtocol):
    """The settings of `Luna16Submission`."""

    submission: str
    """The file of the candidates, among the paper's files."""
    series_numbers: str | None = None
    """If it has numbers for series, the file that lists them in the order of seriesuids.csv."""
