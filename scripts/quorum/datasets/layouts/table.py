"""A CSV that lists images with patients, masks of each reader, classes, boxes and other columns."""

import csv
import re
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.datasets.layouts import Case, image_stem, patient_of

WORDS = "a CSV with a column image, and any of patient, mask, mask_<reader>, class, part, boxes"
OWN = ("image", "patient", "class", "part", "boxes")
DELIMITERS = ",;\t"  # spreadsheets write semicolons where the comma is the decimal point
ENCODINGS = ("utf-8-sig", "utf-16", "cp1252")


def open_table(path: Path) -> dict | None:
    """Return how pandas reads a CSV that has a column image, or None."""
    for encoding in ENCODINGS:
        try:
            with open(path, encoding=encoding) as stream:
                lines = stream.read(1 << 20).split("\n", 2)  # other lines show the encoding
        except (UnicodeError, OSError):
            continue
        skiprows = int(lines[0].startswith("sep="))  # tells Excel the delimiter
        for delimiter in DELIMITERS:
            names = next(csv.reader(lines[skiprows:], delimiter=delimiter), [])
            if "image" in [name.strip().lower() for name in names]:
                return {"encoding": encoding, "sep": delimiter, "skiprows": skiprows}
    return None


def tables_of(root: Path) -> dict:
    """Return how to read each of the folder's CSV files that have a column image."""
    found = {path: open_table(path) for path in sorted(root.glob("*.csv"))}
    return {path: how for path, how in found.items() if how}


def recognises(root: Path) -> bool:
    """Return whether the folder has such a table."""
    return bool(tables_of(root))


def read_rows(root: Path) -> pd.DataFrame:
    """Return the table's rows; numeric columns are numbers, all others text."""
    tables = tables_of(root)
    if len(tables) > 1:
        names = " and ".join(path.name for path in list(tables)[:2])
        raise InputError(f"{root} has two tables of images, {names}", "one", "merge them")
    ((path, how),) = tables.items()
    with reading(path, "a CSV", "correct it"):
        # Words such as None and NA are text.
        frame = pd.read_csv(path, dtype=str, keep_default_na=False, skipinitialspace=True, **how)
    frame = frame.rename(columns=lambda name: str(name).strip().lower())
    frame = frame.apply(lambda column: column.str.strip())
    frame = frame[(frame != "").any(axis=1)]  # spreadsheets leave empty rows at the end
    num_lacking, num_again = (frame["image"] == "").sum(), frame["image"].duplicated().sum()
    if frame.empty or num_lacking or num_again:
        raise InputError(
            f"{path} has {len(frame)} rows, {num_lacking} without an image, "
            f"{num_again} with that of an earlier row",
            "one row per image, with a column mask_<reader> for each of several masks",
            "correct it",
        )
    for name in frame.columns.difference([*OWN, *readers_of(frame)]):
        values = frame[name].str.replace(",", ".") if how["sep"] == ";" else frame[name]
        numbers = pd.to_numeric(values.replace("", np.nan), errors="coerce")
        if numbers.notna().any() and (numbers.notna() | (values == "")).all():
            frame[name] = numbers
    return frame


def readers_of(frame: pd.DataFrame) -> list:
    """Return the columns with masks, one per reader."""
    return [name for name in frame if name == "mask" or name.startswith("mask_")]


def list_cases(root: Path, source: dict) -> list:
    """Return a case for every row; paths are relative to the folder."""
    frame, cases = read_rows(root), []
    readers = readers_of(frame)
    others = [name for name in frame if name not in (*OWN, *readers)]
    rows = [
        {**row, **{key: find_file(root, row[key]) for key in ("image", *readers) if row[key]}}
        for row in frame.to_dict("records")
    ]
    stems = [image_stem(Path(row["image"])) or Path(row["image"]).stem for row in rows]
    is_named = len(set(stems)) == len(stems)
    for line, row, stem in zip(frame.index + 2, rows, stems, strict=True):
        image, paths = Path(row["image"]), [row[key] for key in ("image", *readers)]
        inside = image.relative_to(root) if image.is_relative_to(root) else image
        missing = [path for path in paths if path and not Path(path).exists()]
        known = {key: row[key] for key in (*others, "class") if key in row}
        known |= {"boxes": boxes_of(row)} if "boxes" in row else {}
        cases.append(Case(
            stem if is_named else str(inside),
            row.get("patient") or patient_of(stem, source["patient"]),
            (row["image"],),
            tuple(row[key] or None for key in readers),
            category=row.get("class") or None,
            part=row.get("part") or None,
            labels=known,
            dropped=("missing file", f"line {line} names {missing[0]}") if missing else None,
        ))  # fmt: skip
    return cases


def find_file(root: Path, text: str) -> str:
    """Return the path of a file that a cell names.

    The table may come from Windows, or from a computer where its folder was elsewhere: then the
    longest end of the path that exists here counts.
    """
    parts = [part for part in re.split(r"[\\/]+", text) if part and not part.endswith(":")]
    ends = [root.joinpath(*parts[start:]) for start in range(len(parts))]
    return str(next((path for path in (root / text, *ends) if path.exists()), root / text))


def boxes_of(row: dict) -> list:
    """Return a cell's boxes, `x0 y0 x1 y1` or `x0 y0 z0 x1 y1 z1`, separated by ;: n times 6."""
    texts = [text.split() for text in row["boxes"].split(";") if text.strip()]
    expected = "x0 y0 x1 y1, or x0 y0 z0 x1 y1 z1, in pixels; several separated by ;"
    with reading(f"the boxes {row['boxes']!r} of {row['image']}", expected, "correct them"):
        boxes = [[float(value) for value in text] for text in texts]
        boxes = [box if len(box) == 6 else [*box[:2], 0, *box[2:], 1] for box in boxes]
        # In array order, half-open: z0 y0 x0 z1 y1 x1.
        return np.array(boxes, float).reshape(-1, 2, 3)[:, :, ::-1].reshape(-1, 6).tolist()
