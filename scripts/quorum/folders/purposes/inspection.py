"""A folder whose owner wants to see how it is understood."""

from dataclasses import dataclass, replace

from quorum.cases.data_set import Issues, StatedDataSet, StatementBasis
from quorum.cases.mask_pixels import keeping_mask_pixels
from quorum.cases.settings import SETTINGS_FILE
from quorum.folders.description import describe_folder
from quorum.folders.door import Given
from quorum.folders.file_table import TABLE_NAME, to_csv
from quorum.folders.preview.outliers import find_outliers, measure_masks
from quorum.folders.preview.page import render_pages
from quorum.folders.summary import final_rows, list_facts, to_yaml
from quorum.images.mask_faults import describe_faults


@dataclass(frozen=True)
class ForInspection:
    """Images, masks, or both.

    Attributes:
        max_cases: The page shows at most this many unusual cases, and this many ordinary ones.
    """

    max_cases: int

    def state(self, given: Given) -> StatedDataSet:
        """Return the cases, with the documents of `render_pages`, quorum.yaml and files.csv."""
        with keeping_mask_pixels():
            description = describe_folder(
                given.location, given.settings, needs_images=None, threads=given.threads
            )
            description, statistics_of, faults = measure_masks(description, given.threads)
            reviewed = description.review.labels
            right = {(each.case, each.reader) for each in reviewed if each.state == "right"}
            phrases = describe_faults(faults, right, names_readers=len(description.readers) > 1)
            outliers = find_outliers(description, statistics_of, phrases)
            documents = {
                **render_pages(description, statistics_of, outliers, self.max_cases),
                SETTINGS_FILE: to_yaml(description),
                TABLE_NAME: to_csv(final_rows(description)),
            }
        stated = description.stated()
        return replace(
            stated,
            issues=Issues(unusual_cases=frozenset(outliers), mask_faults=phrases),
            explanation=StatementBasis(
                tuple(list_facts(description, is_shared=False)), (), documents
            ),
        )
