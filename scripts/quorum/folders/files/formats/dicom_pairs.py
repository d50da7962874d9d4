"""2D DICOM images with mask files, in an ordinary layout such as images/x.dcm and masks/x.png."""

from quorum.folders.file_table import FileTable, FolderQuery, may_be_dicom
from quorum.folders.files import layouts
from quorum.folders.files.formats import dicom
from quorum.images.suffixes import RASTER_SUFFIXES


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the files of a layout in which all images are DICOM, and no mask is."""
    if not (query.image_paths and dicom.list_files(query)) or dicom.has_masks(query.root):
        return None
    # Slices only count as 2D images if their masks are.
    has_2d_masks = all(path.lower().endswith(RASTER_SUFFIXES) for path in query.image_paths)
    if not (has_2d_masks or dicom.has_2d_images(query)):
        return None
    table = layouts.list_pairs(query, more_paths=list(filter(may_be_dicom, query.paths)))
    if table is None or any(may_be_dicom(row.path) != (row.role == "image") for row in table.rows):
        return None
    table.has_dicom = True
    return table
