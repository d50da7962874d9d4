"""Small LIDC XML files and archives, and the tables of the real ones.

text = message([session([nodule("1", cube_contours(20, 100, 150, 4))])])
folder = write_folder(tmp_path / "xml", {"157/158.xml": text})
paths = read(tmp_path / "out", folder)               # the tables of read_xml, by name
"""

import functools
import io
import tarfile
import zipfile
from collections.abc import Sequence
from pathlib import Path

from annotation_factory import SERIES, make_series, make_slices, real_tables
from made_once import made_once
from needs import RealData

from quorum.config.cohort import GroupingConfig
from quorum.core.tables import write_table
from scripts.filter.group_annotations import group_annotations
from scripts.filter.read_xml import read_xml

NAMESPACE = "http://www.nih.gov"
RATING_TAGS = (
    "subtlety",
    "internalStructure",
    "calcification",
    "sphericity",
    "margin",
    "lobulation",
    "spiculation",
    "texture",
    "malignancy",
)
XML_TABLES = {
    "annotations": "annotations.csv",
    "contours": "contours.parquet",
    "points": "points.csv",
    "sessions": "sessions.csv",
    "files": "files.csv",
    "remarks": "remarks.csv",
}


def roi(
    z_mm: float | str, rows: Sequence[int], columns: Sequence[int], inclusion: str = "TRUE"
) -> str:
    """Return the XML of one contour through pixels of a slice; `inclusion="FALSE"` is a hole."""
    points = "".join(
        f"<edgeMap><xCoord>{column}</xCoord><yCoord>{row}</yCoord></edgeMap>"
        for row, column in zip(rows, columns, strict=True)
    )
    return (
        f"<roi><imageZposition>{z_mm}</imageZposition><imageSOP_UID>1.2</imageSOP_UID>"
        f"<inclusion>{inclusion}</inclusion>{points}</roi>"
    )


def nodule(name: str, contours: list[str | tuple[object, ...]], ratings=(3,) * 9) -> str:
    """Return a nodule's XML. A contour is XML, or the arguments of `roi`; `ratings` may be None."""
    content = f"<noduleID>{name}</noduleID>"
    if ratings is not None:
        pairs = zip(RATING_TAGS, ratings, strict=True)
        elements = "".join(f"<{tag}>{value}</{tag}>" for tag, value in pairs)
        content += f"<characteristics>{elements}</characteristics>"
    for contour in contours:
        content += contour if isinstance(contour, str) else roi(*contour)
    return f"<unblindedReadNodule>{content}</unblindedReadNodule>"


def small_nodule(name: str, z_mm: float, row: int, column: int) -> str:
    """Return the XML of a nodule under 3 mm: one point, no ratings."""
    return nodule(name, [(z_mm, [row], [column])], ratings=None)


def non_nodule(name: str, z_mm: float, row: int, column: int) -> str:
    """Return the XML of a point that a reader marked as no nodule."""
    return (
        f"<nonNodule><nonNoduleID>{name}</nonNoduleID><imageZposition>{z_mm}</imageZposition>"
        f"<imageSOP_UID>1.2</imageSOP_UID><locus><xCoord>{column}</xCoord><yCoord>{row}</yCoord>"
        "</locus></nonNodule>"
    )


def session(marks: Sequence[str] = ()) -> str:
    """Return the XML of one reader's session. `marks` are XML of nodules and non-nodules."""
    return (
        "<readingSession><annotationVersion>3.12</annotationVersion>"
        "<servicingRadiologistID>anon</servicingRadiologistID>"
        f"{''.join(marks)}</readingSession>"
    )


def message(
    sessions, series_uid=SERIES, *, uid="1.9.1", namespace=NAMESPACE, root="LidcReadMessage"
) -> str:
    """Return a whole XML file with some results of `session`; `root` is its outermost tag."""
    series = f"<SeriesInstanceUid>{series_uid}</SeriesInstanceUid>" if series_uid else ""
    return (
        '<?xml version="1.0" encoding="UTF-8"?>'
        f'<{root} uid="{uid}" xmlns="{namespace}"><ResponseHeader><Version>1.7</Version>{series}'
        f"</ResponseHeader>{''.join(sessions)}</{root}>"
    )


def write_folder(folder: Path, files: dict[str, str | bytes]) -> Path:
    """Write files (text or bytes, by name) into a folder."""
    for name, content in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(_as_bytes(content))
    return folder


def write_zip(path: Path, files: dict[str, str | bytes]) -> Path:
    """Write files into a zip, in the given order."""
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return path


def write_tar(path: Path, files: dict[str, str | bytes]) -> Path:
    """Write files into a compressed tar, in the given order."""
    with tarfile.open(path, "w:gz") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(_as_bytes(content))
            archive.addfile(entry, io.BytesIO(_as_bytes(content)))
    return path


def read(folder: Path, xml: Path, uids=(SERIES,)) -> dict[str, Path]:
    """Write series.csv and slices.parquet into a folder, and run read_xml; return its tables."""
    write_table(make_series(uids), folder / "series.csv", "series")
    write_table(make_slices(uids), folder / "slices.parquet", "slices")
    return _read_xml(xml, folder / "series.csv", folder / "slices.parquet", folder)


def group_by_reader(folder: Path, series: Path, slices: Path):
    """Group the tables of read_xml in a folder into its nodules.csv and decisions.csv."""
    names = ("annotations", "contours", "sessions", "points")
    group_annotations(
        **{name: folder / XML_TABLES[name] for name in names},
        series=series,
        slices=slices,
        out_nodules=folder / "nodules.csv",
        out_decisions=folder / "decisions.csv",
        config=GroupingConfig(method="by_reader"),
    )


def real_xml(real_data: RealData) -> dict[str, Path]:
    """Return the tables of the real XML, made once, with `nodules` and `decisions`."""
    archive = real_data / "lidc-xml" / "tcia-lidc-xml.tar.xz"
    folder = made_once("real_xml", functools.partial(_make_real_xml, archive))
    files = XML_TABLES | {name: f"{name}.csv" for name in ("nodules", "decisions")}
    return {name: folder / file for name, file in files.items()}


def _make_real_xml(archive: Path, folder: Path):
    """Run read_xml and group_annotations on LIDC-IDRI's archive, into a folder."""
    real = real_tables()
    _read_xml(archive, real["series"], real["slices"], folder)
    group_by_reader(folder, real["series"], real["slices"])


def _read_xml(xml: Path, series: Path, slices: Path, folder: Path) -> dict[str, Path]:
    """Run the step read_xml into a folder, and return the paths of its tables by name."""
    paths = {name: folder / file for name, file in XML_TABLES.items()}
    outputs = {f"out_{name}": path for name, path in paths.items()}
    read_xml(xml=xml, series=series, slices=slices, **outputs)
    return paths


def _as_bytes(content: str | bytes) -> bytes:
    return content if isinstance(content, bytes) else content.encode()
