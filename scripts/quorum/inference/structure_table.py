"""An image's table of structures, on the page of predictions."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from quorum.core.many_structures import MAX_LISTED, NUM_WORST
from quorum.inference.results import StructureRow
from quorum.pages.parts import Details, Grid, Part
from quorum.pages.tables import Heading, Table

# Below a volume's three planes, more rows than this are spread over three tables.
_MAX_ROWS_OF_ONE_TABLE = 5


@dataclass(frozen=True)
class StructureTable:
    """An image's structures or, with `has_objects`, its classes of objects."""

    rows: Sequence[StructureRow]
    colors: Mapping[str, str]
    has_objects: bool

    def parts(self, *, is_3d: bool) -> list[Part]:
        """Return the rows. Of many, the least certain are shown, and the others are folded."""
        rows = self.rows
        if len(rows) <= MAX_LISTED:
            num_tables = 3 if is_3d and len(rows) > _MAX_ROWS_OF_ONE_TABLE else 1
            shares = np.array_split(range(len(rows)), num_tables)
            return [Grid(tables=[self._table([rows[i] for i in share]) for share in shares])]
        found = [row for row in rows if row.size != "not found"]
        noun = "classes" if self.has_objects else "structures"
        sentence = f"{len(found)} of {len(rows)} {noun} were found."
        everything = Details(f"All {len(rows)}", [self._table(rows)])
        if not found or _certainty(found[0]) is None:
            return [sentence, everything]
        worst = sorted(found, key=lambda row: _certainty(row) or 0)[:NUM_WORST]
        return [f"{sentence} The least certain:", self._table(worst), everything]

    def _table(self, rows: Sequence[StructureRow]) -> Table:
        headings = [
            Heading("name", "class" if self.has_objects else "structure"),
            Heading("size", "found" if self.has_objects else "size"),
        ]
        if any(row.removed for row in self.rows):
            headings.append(Heading("removed", "removed", meaning="by post-processing"))
        if self.rows[0].confidence is not None:
            is_ensemble = self.rows[0].dice_between_runs is not None
            label = "Dice between runs" if is_ensemble else "confidence"
            headings.append(Heading("certainty", label, digits=2, is_number=True))
        records = [row._asdict() | {"certainty": _certainty(row)} for row in rows]
        return Table("", "Structures", headings, records, colors=self.colors)


def _certainty(row: StructureRow) -> float | None:
    return row.confidence if row.dice_between_runs is None else row.dice_between_runs
