"""Count LIDC-IDRI's nodules by the number of readers who marked them."""

from typing import TYPE_CHECKING, Literal, override

from quorum.results.papers.protocols import PROTOCOLS, PaperProtocol

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class NoduleCounts(PaperProtocol):
    """Measures `scans`, and the nodules with `at_least_1` to `at_least_4` annotations."""

    needs_annotations = True

    scans: Literal["all", "luna16"]
    """All 1018 scans, or those that LUNA16 keeps."""
    grouping: Literal["pylidc", "radii"]
    """pylidc's groups, or LUNA16's: annotations closer than the sum of their `radii`."""

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum.data.datasets.lidc.nodule_counts import luna16_series, merge_by_radii
        from quorum.data.datasets.lidc.ratings import NUM_READERS
        from quorum.results.papers.measuring import Measurement

        tables = inputs.read_annotations()
        series_uids = set(tables.series["series_uid"])
        if self.scans == "luna16":
            series_uids = luna16_series(tables.series, tables.slices)

        if self.grouping == "radii":
            groups = merge_by_radii(tables.annotations, tables.series)
            num_annotations = groups.set_index("series_uid")["num_marks"]
        else:
            num_annotations = inputs.read_nodules().set_index("series_uid")["num_annotations"]
        num_annotations = num_annotations[num_annotations.index.isin(series_uids)]

        measurements = {"scans": Measurement(len(series_uids))}
        for least in range(1, NUM_READERS + 1):
            num_nodules = int((num_annotations >= least).sum())
            measurements[f"at_least_{least}"] = Measurement(num_nodules)
        return measurements
