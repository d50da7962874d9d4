"""Every table of a user gives the clean file's result however it was saved, or a clear message."""

import openpyxl
import pytest
from labelled_folders import describe, photo, save

import quorum
from quorum.core.errors import InputError
from quorum.spreadsheets.reading import read_user_table

ROWS = [["case", "reader", "Größe"], ["p1", "Zoë", "1.5"], ["p2", "Bob", "2"], ["p3", "Bob", ""]]
CLASSES = {"gbk": ["良性", "恶性"], "cp1252": ["gutartig", "bösartig"], "cp932": ["良性", "悪性"]}


def as_csv(rows=ROWS, delimiter=",", line_end="\n"):
    return "".join(delimiter.join(row) + line_end for row in rows)


def read(path):
    table = read_user_table(path, ["case", "reader"]).fillna("")
    return [list(table), *table.to_numpy().tolist()]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(
    "text",
    [
        as_csv(line_end="\r"),
        as_csv(line_end="\r\n\r\n"),
        as_csv(delimiter=";").replace("1.5", "1,5"),
        as_csv(delimiter="\t"),
        as_csv(delimiter="|"),
        as_csv(delimiter=", "),
        as_csv(line_end=",\n"),
        as_csv().replace("Bob", "Bob\0\u200b", 1),
        as_csv().replace("case,reader", "CASE,Reader "),
        "sep=;\n" + as_csv(delimiter=";"),
        "Ratings, final\n\n" + as_csv(delimiter=";") + ";;\n",
        "Ratings,,\n,,\n" + as_csv(),
        as_csv([[str(number or ""), *row] for number, row in enumerate(ROWS)]),
    ],
)
def test_a_table_is_the_same_however_it_was_saved(tmp_path, text, encoding):
    (tmp_path / "table.csv").write_bytes(text.encode(encoding))
    assert read(tmp_path / "table.csv") == ROWS


def test_a_workbooks_sheet_with_the_columns_is_read_with_its_row_numbers(tmp_path):
    workbook = openpyxl.Workbook()
    workbook.active.append(["notes", "author"])
    sheet = workbook.create_sheet()
    for row in [["Ratings"], *ROWS]:
        sheet.append(row)
    workbook.save(tmp_path / "table.xlsx")
    assert read(tmp_path / "table.xlsx") == ROWS
    assert list(read_user_table(tmp_path / "table.xlsx", ["case"]).index) == [3, 4, 5]


@pytest.mark.parametrize("encoding", CLASSES)
def test_another_encoding_is_never_guessed(tmp_path, encoding):
    classes = CLASSES[encoding] * 2
    rows = [[f"img_{letter}.png", name] for letter, name in zip("abcd", classes, strict=True)]
    for seed, (name, _) in enumerate(rows):
        save(tmp_path / "images" / name, photo(seed))
    (tmp_path / "labels.csv").write_bytes(as_csv([["image", "class"], *rows]).encode(encoding))
    with pytest.raises(InputError, match=r"labels\.csv.*line [23] isn't.*UTF-8.*`encoding: "):
        describe(tmp_path)
    assert [case.category for case in describe(tmp_path, encoding=encoding).cases] == classes

    # A stated encoding doesn't garble a table in UTF-8.
    (tmp_path / "labels.csv").write_bytes(as_csv([["image", "class"], *rows]).encode())
    assert [case.category for case in describe(tmp_path, encoding=encoding).cases] == classes


def test_an_unknown_encoding_is_refused(tmp_path):
    with pytest.raises(InputError, match="name of a text encoding"):
        describe(tmp_path, encoding="rot13")


def test_ratings_from_excel_give_the_clean_files_agreement(tmp_path):
    rows = [[f"p{n}", name, str(n % k)] for n in range(6) for name, k in (("Zoë", 3), ("Bob", 2))]
    clean, excel = tmp_path / "clean.csv", tmp_path / "excel.csv"
    clean.write_bytes(as_csv([["case", "reader", "grade"], *rows]).encode())
    excel.write_bytes(as_csv([["Case", "Reader", "grade"], *rows], ";").encode("cp1252"))
    with pytest.raises(InputError, match="--encoding cp1252"):
        quorum.compare(ratings=excel)
    ratings = quorum.compare(ratings=excel, description={"encoding": "cp1252"}).ratings
    assert ratings.equals(quorum.compare(ratings=clean).ratings)
    assert ratings.set_index("statistic").loc["observed_agreement", "value"] == pytest.approx(1 / 3)
