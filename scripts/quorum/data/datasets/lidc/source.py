"""What the data sets of LIDC-IDRI's nodules share. Dry runs import this module."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from pydantic import JsonValue

from quorum.data.samples.fields import BY_READER, CUBE_FIELDS, TEXT, SampleField
from quorum.data.samples.sample import MAX_READERS, ListedSample
from quorum.data.samples.source import SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext
    from quorum.data.samples.lesion import AnnotatedLesion

NODULE_FIELDS = (
    *CUBE_FIELDS,
    SampleField("diameter_mm", "float64", (), "mm", "mean of the readers' diameters"),
    SampleField(
        "reader_status", "uint8", BY_READER, "", "0 none, 1 marked, 2 not marked, 3 small or other"
    ),
    SampleField(
        "ratings", "float64", (9, MAX_READERS), "", "the nine ratings by reader; nan if missing"
    ),
    SampleField("series_uid", TEXT, (), "", "SeriesInstanceUID of the annotated series"),
    SampleField("annotation_ids", TEXT, (), "", "space-separated, in the readers' order"),
)
"""The fields of the cube around one of LIDC-IDRI's nodules."""


class LidcNodulesConfig(SourceConfig):
    """LIDC-IDRI's nodules: a cube around each, with every reader's mask and ratings.

    A subclass says where the images come from, usually as its `series_rule`.
    """

    title = "LIDC-IDRI, lung nodules in CT"
    structure_labels: ClassVar[Mapping[str, str]] = {"nodule": "lung nodules"}
    citation: ClassVar[str] = (
        "Armato et al. 2011, Medical Physics 38(2), 915-931, doi 10.1118/1.3528204; CC BY 3.0"
    )
    is_lidc_nodules: ClassVar[bool] = True
    cohort_tables: ClassVar[Mapping[str, str]] = {
        "series": "list_series/series.csv",
        "nodules": "select_nodules/nodules.csv",
        "attrition": "select_nodules/attrition.csv",
        "agreement": "measure_agreement/agreement.csv",
        "scanners": "summarize_series/series.csv",
        "decisions": "group_annotations/decisions.csv",
        "readers": "summarize_agreement/summary.csv",
        "labels": "label_malignancy/label_counts.csv",
        "diagnoses": "label_malignancy/diagnoses.csv",
    }

    published_split: bool = False
    """Whether patients keep their test set or fold of the frozen split lidc_v1."""

    @property
    def listing_tables(self) -> Mapping[str, str]:
        """The selected nodules, their series and their contours."""
        return {
            "nodules": "select_nodules/nodules.csv",
            "series": "list_series/series.csv",
            "contours": "read_annotations/contours.parquet",
        }

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return the selected nodules, each with all its contours."""
        from quorum.data.datasets.lidc.nodules import list_selected_nodules, with_benchmark_parts

        samples = list_selected_nodules(tables["nodules"], tables["contours"], tables["series"])
        return with_benchmark_parts(samples) if self.published_split else samples

    def read_lesion(self, listed: ListedSample, context: ReadContext) -> AnnotatedLesion:
        """Return a nodule in its scan, with its readers' contours as masks."""
        from quorum.data.datasets.lidc.cubes import annotate_nodule
        from quorum.data.datasets.lidc.nodules import Nodule
        from quorum.images.scans import choose_scan

        nodule = listed.recipe_as(Nodule)
        scan = choose_scan(context.images.scans(nodule.series_uid, nodule.sample_id), nodule)
        return annotate_nodule(nodule, scan, context.grid, drawn_on=scan.raster)

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the fields of a cube."""
        return NODULE_FIELDS

    def shard_attributes(self) -> dict[str, JsonValue]:
        """Return the rules by which the cubes are resampled."""
        from quorum.chest.rating_scales import RATINGS
        from quorum.images.resampling import COVERAGE_RULE, IMAGE_KERNEL, MASK_RULE

        return {
            "mask_rule": MASK_RULE,
            "image_kernel": IMAGE_KERNEL,
            "coverage_rule": COVERAGE_RULE,
            "rating_names": list(RATINGS),
        }
