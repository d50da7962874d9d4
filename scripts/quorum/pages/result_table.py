"""How a run and `quorum evaluate` end on the console: one sentence above a small table."""

from collections.abc import Sequence

import pandas as pd

from quorum.core.terminal import printable

_GAP = "  "


def result_lines(
    sentence: str, table: pd.DataFrame, note: str = "", *, lead: Sequence[str] = ()
) -> list[str]:
    """Return a result as lines of plain text.

    Args:
        sentence: Without its full stop.
        table: Cells of text. A name in the first column isn't repeated in the rows below it.
        note: A last line, such as why a score has no interval.
        lead: Lines between the sentence and the table. Empty ones are skipped.
    """
    names = table.iloc[:, 0]
    table = table.assign(**{table.columns[0]: names.mask(names == names.shift(), "")})
    rows = [list(map(printable, row)) for row in [table.columns, *table.to_numpy()]]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = [f"result: {printable(sentence)}."]
    lines += [_GAP + printable(line) for line in lead if line]
    lines += [_GAP + _GAP.join(map(str.ljust, row, widths)).rstrip() for row in rows]
    return [*lines, _GAP + note] if note else lines
