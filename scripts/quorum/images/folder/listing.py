"""List a folder's cases by the names of its files."""

from dataclasses import replace

from quorum.core.errors import InputError
from quorum.images.folder import patients
from quorum.images.folder.cases import Case, FolderQuery
from quorum.images.folder.layouts import Layout, classes, datalist, dicom, masks_only, pairs, table
from quorum.images.folder.names import image_files, unique_plain_names
from quorum.images.folder.stray_files import UNSUPPORTED_SUFFIXES, stray_cases

LAYOUTS: tuple[Layout, ...] = (table, datalist, pairs, dicom, masks_only, classes)
"""The first that recognises a folder reads it."""

_MAX_NAMED_FILES = 5


def find_layout(query: FolderQuery) -> Layout:
    """Return the layout of a folder.

    Raises:
        InputError: If it is missing, or has none of the known ones.
    """
    layouts = [one for one in LAYOUTS if not (one is masks_only and query.needs_images)]
    if not query.root.is_dir():
        raise InputError(
            f"there is no folder {query.root}", "a folder of images", "correct the path"
        )
    for layout in layouts:
        if layout.recognises(query.root):
            return layout
    if others := image_files(query.root, UNSUPPORTED_SUFFIXES):
        raise InputError(
            f"the folder {query.root} has {others[0].suffix} files, which Quorum doesn't read",
            "NIfTI, NRRD, MetaImage, DICOM, or pictures such as PNG",
            "convert them, with their spacing and orientation",
        )
    first_names = sorted(path.name for path in query.root.iterdir())[:_MAX_NAMED_FILES]
    raise InputError(
        f"the folder {query.root} has no known layout ({', '.join(first_names)})",
        "; or ".join(layout.DESCRIPTION for layout in layouts),
        "arrange the images in one of these layouts, or add a data set of your own",
    )


def list_cases(layout: Layout, query: FolderQuery) -> tuple[list[Case], str]:
    """Return a folder's cases with unique, safe names, and how their patients are known.

    Images that the layout skipped come last, as dropped cases. A CSV omits images on purpose.
    """
    cases = layout.list_cases(query)
    if not cases:
        raise InputError(f"{query.root} has no images", layout.DESCRIPTION, "add them")
    if layout is classes:
        classes.require_real_classes(cases)

    cases, origin = _with_patients(cases, layout, query)
    names = unique_plain_names(case.name for case in cases)
    cases = [
        replace(case, name=name, spacing_mm=query.settings.spacing_mm)
        for case, name in zip(cases, names, strict=True)
    ]
    if layout is classes:
        cases += stray_cases(query.root, cases, classes.STRAY_REMEDY)
    elif layout is pairs:
        cases += stray_cases(query.root, cases, pairs.STRAY_REMEDY)
    return cases, origin


def _with_patients(cases: list[Case], layout: Layout, query: FolderQuery) -> tuple[list[Case], str]:
    if layout not in (table, dicom):
        cases = patients.parts_from_table(cases, query.root)
    # A test set is only one beside other images.
    if layout in (table, dicom) and all(case.published_part == "test" for case in cases):
        cases = [replace(case, published_part=None) for case in cases]
    if query.settings.patient:
        return cases, "your settings"
    if layout is dicom:
        return cases, "DICOM's PatientID"
    if layout is table and "patient" in (columns := table.columns_of(query.root)):
        # The split refuses a patient whom the user's own column puts into two parts.
        return (cases if "part" in columns else patients.within_parts(cases)), "the column patient"
    return patients.patients_from_table(cases, query.root) or patients.patients_from_names(cases)
