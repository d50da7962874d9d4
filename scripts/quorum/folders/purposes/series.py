"""DICOM files that a data set's plugin puts together by rules of its own."""

from collections import defaultdict
from dataclasses import replace

from quorum.cases.case import FolderCase, MaskSource
from quorum.cases.data_set import StatedDataSet
from quorum.folders.door import Given
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.dicom_index import index_folder
from quorum.folders.files.dicom_masks import segment_rows
from quorum.folders.files.grouping import mask_source


class ForSeries:
    """Series with their SEG or RTSTRUCT files, in any folders."""

    def state(self, given: Given) -> StatedDataSet:
        """Return a case for each series, with the labels `description` and `study_date`.

        It is named after its UID. The description of a mask's file stands in for its reader.
        """
        index = index_folder(FolderQuery(given.location))
        masks_of: dict[str, list[MaskSource]] = defaultdict(list)
        for file in index.masks.fillna({"description": ""}).itertuples():
            masks_of[file.series_uid] += (
                replace(mask_source(row, given.root), reader=file.description)
                for row in segment_rows(index.files[file.path], given.root)
            )
        cases = []
        for uid, files in index.images.groupby("series_uid"):
            first = files.iloc[0]
            case = FolderCase(
                name=str(uid),
                patient=first["patient_id"],
                images=(str(uid),),
                series_files=(tuple(files["path"]),),
                masks=tuple(masks_of[str(uid)]),
                labels={name: str(first[name]) for name in ("description", "study_date")},
            )
            cases.append(case)
        return StatedDataSet(given.root, tuple(cases), is_private=True)
