"""Fill the table of a folder's files: from patterns, from a format, or from an ordinary layout."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from quorum.cases.outlines import file_of
from quorum.cases.settings import UnclearJoinError, UnclearRolesError
from quorum.core.errors import InputError
from quorum.core.walking import ACCESS_ADVICE
from quorum.folders.file_table import (
    ANNOTATION_SUFFIXES,
    TABLE_NAME,
    FileRow,
    FileTable,
    FolderQuery,
    match_patterns,
    may_be_dicom,
    unsupported_format_error,
)
from quorum.folders.files import grouping, layouts, patients
from quorum.folders.files.formats import (
    annotated_images,
    annotations,
    bids,
    case_table,
    datalist,
    dicom,
    dicom_pairs,
    files_csv,
    nnunet,
    object_files,
    patient_table,
    unlabelled,
)
from quorum.folders.files.formats.annotated_images import AnnotatedImages
from quorum.folders.files.target_names import with_image_patterns
from quorum.folders.files.written_masks import add_written_masks
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.files import UNSUPPORTED_SUFFIXES

FORMATS: tuple[Callable[[FolderQuery], FileTable | None], ...] = (
    case_table.list_files,
    datalist.list_files,
    nnunet.list_files,
    bids.list_files,
    annotated_images.list_files,
    layouts.list_pairs,
    object_files.list_files,
    dicom_pairs.list_files,
    dicom.list_files,
    patient_table.list_files,
    layouts.list_masks_or_classes,
)
"""The first that recognises a folder reads it."""

NO_ROLE = "outside the layout"
NOT_AN_IMAGE = "not an image"
UNSUPPORTED = "unsupported format"


def find_roles(query: FolderQuery) -> FileTable:
    """Return the files that have a role. This is quick: it doesn't read all DICOM headers.

    Raises:
        UnclearRolesError: If there are no patterns, and the folder has no ordinary layout.
        InputError: If it is missing or has no images, or a pattern matches nothing.
    """
    if query.root.is_file():
        raise InputError(
            f"{query.root} is a single file",
            "a folder of images, a table that lists them, or a zip or tar archive",
            "give the folder that holds this file",
        )
    if not query.root.is_dir():
        raise InputError(
            f"there is no folder {query.root}",
            "a folder of images",
            "check the spelling of the path that you gave for your data folder",
        )
    annotated = AnnotatedImages(query)
    if table := files_csv.list_files(query):
        if path := _contradicted_path(table, query):
            raise InputError(
                f"{query.root} has both patterns and a table of files, such as {TABLE_NAME}, and "
                "they say different things about its files"
                + ("" if table.has_dicom else f", such as {path}"),
                "file patterns (the settings `images` and `masks`) that agree with the table, or "
                "only one of the two",
                "move the table out of the folder, or remove `images` and `masks` from "
                "quorum.yaml and from the command line",
            )
        return annotated.recognise(table)
    if query.settings.targets:
        return _list_by_patterns(replace(query, settings=with_image_patterns(query)))
    if query.settings.masks:
        return annotated.recognise(_list_without_boxes(query))
    return _list_boxes_or_other_labels(annotated, query)


def list_files(query: FolderQuery, table: FileTable | None = None) -> FileTable:
    """Return a row for every readable file. Each row with a role has a case and a patient.

    Args:
        query: The folder. If it `is_for_prediction`, only images keep their role, and a case needs
            neither a label nor a patient.
        table: The files' roles; by default, those of `find_roles`.

    Raises:
        InputError: As `find_roles` does, or if the files don't add up to cases.
    """
    table = table or find_roles(query)
    if query.is_for_prediction:
        for row in table.rows:
            if row.role not in ("image", "unused"):
                row.set_unused("a target" if row.role == "target" else dicom.MASK)
        table.has_dicom = any(may_be_dicom(row.path) for row in table.with_role("image"))
    if table.has_dicom:
        dicom.read_headers(table, query)
    if query.is_for_prediction:
        _group_new_images(table, query)
    else:
        _group_labelled_images(table, query)

    listed = {file_of(row.path) for row in table.rows}
    listed.update(entry.path for entry in query.unreadable)
    table.rows += [
        FileRow(path, "unused", reason=_why_unused(path))
        for path in query.paths
        if path not in listed
    ]
    return table


def _group_labelled_images(table: FileTable, query: FolderQuery) -> None:
    if (query.needs_images or table.has_boxes) and not table.with_role("image"):
        if others := _unsupported_paths(query):
            raise unsupported_format_error(others[0])
        raise InputError(
            f"{query.root} has masks, but no images ({table.origin})",
            "images to learn from",
            "add the images to that folder or, if they are already there, say where they are, as "
            "in --images 'images/{case}.png'",
        )
    if query.settings.instances is not None:
        # Either answer says what several mask files of one case are.
        for row in table.with_role("mask"):
            row.merge = True
    if table.patterns:
        masks, images = ([row.path for row in table.with_role(role)] for role in ("mask", "image"))
        annotations.refuse_task_numbers(masks, images)
    rows_by_case = grouping.assign_cases(table, query.root)
    add_written_masks(rows_by_case, table, query)
    patients.assign_patients(rows_by_case, table, query)
    grouping.mark_incomplete(rows_by_case, table, query)
    patients.separate_parts(rows_by_case, table, query.settings)


def _group_new_images(table: FileTable, query: FolderQuery) -> None:
    """Give each image the name that its case would have in training, or else that of its files."""
    if table.needs_names:
        unlabelled.name_cases(table, query)
        return
    for name, rows in grouping.assign_cases(table, query.root).items():
        for row in rows:
            row.case = name


def _contradicted_path(table: FileTable, query: FolderQuery) -> str | None:
    """Return a file of which the patterns say something else than the table does, if any.

    The table may leave files unused, and rename or join what the wildcards stand for.
    """
    settings = query.settings
    if not (settings.images or settings.masks):
        return None
    matches = {row.path: row for row in match_patterns(query, settings)}
    if unlisted := matches.keys() - {file_of(row.path) for row in table.rows}:
        return min(unlisted)
    has_patterns = {"image": settings.images, "mask": settings.masks}
    names: dict[tuple[str, str, str], str] = {}
    for row in table.rows:
        if not has_patterns.get(row.role):
            continue
        match = matches.get(file_of(row.path))
        if match is None or match.role != row.role:
            return row.path
        for field in ("patient", "reader", "structure", "channel", "category", "part", "site"):
            value, name = getattr(match, field), getattr(row, field)
            if value and names.setdefault((match.part, field, value), name) != name:
                return row.path
    return None


def _list_boxes_or_other_labels(annotated: AnnotatedImages, query: FolderQuery) -> FileTable:
    """Return the boxes if the user asks for them, or if there are neither masks nor classes."""
    is_open = query.settings.boxes is None
    may_use_boxes = is_open and annotated.box_formats and not annotated.has_masks()
    if query.settings.boxes or (may_use_boxes and not annotated.has_classes()):
        return annotated.list_boxes()
    try:
        table = _list_without_boxes(query)
    except InputError as error:
        # What looked like the images' classes can't be read as such.
        if may_use_boxes and not isinstance(error, UnclearJoinError):
            return annotated.list_boxes()
        raise
    table.unused_boxes = " and ".join(annotated.box_formats)
    return table


def _list_without_boxes(query: FolderQuery) -> FileTable:
    if query.settings.masks or (query.settings.images and not AnnotatedImages(query).outlines):
        return _list_by_patterns(query)
    for list_format in [annotated_images.list_files] if query.settings.images else FORMATS:
        if table := list_format(query):
            if query.settings.field_of_view:
                _add_fields_of_view(table, query)
            return table
    raise _no_layout_error(query)


def _list_by_patterns(query: FolderQuery) -> FileTable:
    rows = match_patterns(query, query.settings)
    suffixes = (*IMAGE_SUFFIXES, *ANNOTATION_SUFFIXES)
    has_dicom = any(not row.path.lower().endswith(suffixes) for row in rows)
    return FileTable(rows, "your patterns", query.settings, has_dicom=has_dicom)


def _add_fields_of_view(table: FileTable, query: FolderQuery) -> None:
    fields = match_patterns(query, query.settings)
    paths = {row.path for row in fields}
    table.rows = [row for row in table.rows if row.path not in paths] + fields


def _why_unused(path: str) -> str:
    if path.lower().endswith((*IMAGE_SUFFIXES, ".dcm")):
        return NO_ROLE
    return UNSUPPORTED if path.lower().endswith(UNSUPPORTED_SUFFIXES) else NOT_AN_IMAGE


def _unsupported_paths(query: FolderQuery) -> list[str]:
    return [path for path in query.paths if path.lower().endswith(UNSUPPORTED_SUFFIXES)]


def _no_layout_error(query: FolderQuery) -> InputError:
    others = _unsupported_paths(query)
    if query.image_paths:
        annotations.refuse_task_numbers(query.image_paths, query.image_paths)
        what = f"it is unclear which files in {query.root} are images or masks"
        if len(others) >= len(query.image_paths):
            what += f", and it has {Path(others[0]).suffix} files, which Quorum doesn't read"
        return UnclearRolesError(what)
    if others:
        return unsupported_format_error(others[0])
    if query.unreadable:
        what = f"the folder {query.root} has no images that can be opened"
        return InputError(what, "image files that you have permission to read", ACCESS_ADVICE)
    return InputError(
        f"the folder {query.root} has no images",
        "NIfTI, NRRD, MetaImage, DICOM, or 2D images such as PNG",
        "check that this is the path of your data folder, and unpack any archives in it, such as "
        ".zip files",
    )
