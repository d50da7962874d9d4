"""A report's table as LaTeX, for a paper."""

from collections.abc import Iterable

from quorum.pages.formatting import NO_BREAK_SPACE
from quorum.results.report.tables import Table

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
        "≤": r"$\leq$",
        "≥": r"$\geq$",
        "–": "--",
        "’": "'",
        NO_BREAK_SPACE: "~",
    }
)


def latex_table(table: Table, caption: str) -> str:
    """Return a floating table with the cells as the page shows them. It needs booktabs."""
    columns = table.shown_columns
    alignment = "".join("r" if column.is_number else "l" for column in columns)
    lines = [
        r"% Needs \usepackage{booktabs}.",
        r"\begin{table}",
        r"\centering",
        rf"\caption{{{caption.translate(_ESCAPES)}}}",
        rf"\begin{{tabular}}{{{alignment}}}",
        r"\toprule",
        _line(column.label for column in columns),
        r"\midrule",
        *(_line(cell.text for cell in table.cells(row)) for row in table.rows),
        r"\bottomrule",
        r"\end{tabular}",
        r"\end{table}",
    ]
    return "\n".join(lines) + "\n"


def _line(cells: Iterable[str]) -> str:
    return " & ".join(cell.translate(_ESCAPES) for cell in cells) + r" \\"
