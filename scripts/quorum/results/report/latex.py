"""A report's table as LaTeX, for a paper."""

from collections.abc import Iterable

from quorum.pages.formatting import NO_BREAK_SPACE
from quorum.pages.tables import Cell, Table

_MAX_UPRIGHT_COLUMNS = 9
# What has a meaning in LaTeX, or is missing from the default font of pdfLaTeX.
_ESCAPES = str.maketrans(
    {
        **{character: f"\\{character}" for character in "&%$#_{}"},
        **{character: f"${character}$" for character in "<>|"},
        "\\": r"\textbackslash{}",
        "~": r"\textasciitilde{}",
        "^": r"\textasciicircum{}",
        "[": "{[}",
        "−": "$-$",
        "±": r"$\pm$",
        "≤": r"$\leq$",
        "≥": r"$\geq$",
        "–": "--",
        "’": "'",
        NO_BREAK_SPACE: "~",
    }
)


def latex_table(table: Table, caption: str) -> str:
    """Return a floating table with the cells as the page shows them. A wide one shrinks to fit."""
    columns = table.shown_columns
    alignment = "".join("r" if column.is_number else "l" for column in columns)
    headings = [column.label.translate(_ESCAPES) for column in columns]
    if len(columns) > _MAX_UPRIGHT_COLUMNS:
        headings[1:] = [rf"\rotatebox{{90}}{{{heading}}}" for heading in headings[1:]]
    caption = f"{caption} {table.note}".strip()
    lines = [
        r"% Needs \usepackage{booktabs, graphicx}.",
        r"\begin{table*}",
        r"\centering",
        rf"\caption{{{caption.translate(_ESCAPES)}}}",
        r"\smallskip",
        r"\setlength{\tabcolsep}{4pt}",
        r"\resizebox{\ifdim\width>\linewidth\linewidth\else\width\fi}{!}{%",
        rf"\begin{{tabular}}{{{alignment}}}",
        r"\toprule",
        _line(headings),
        r"\midrule",
        *(_line(map(_cell_text, table.cells(row))) for row in table.rows),
        r"\bottomrule",
        r"\end{tabular}}",
        r"\end{table*}",
    ]
    return "\n".join(lines) + "\n"


def _cell_text(cell: Cell) -> str:
    text = cell.text.translate(_ESCAPES)
    return rf"\textbf{{{text}}}" if cell.is_bold else text


def _line(cells: Iterable[str]) -> str:
    return " & ".join(cells) + r" \\"
