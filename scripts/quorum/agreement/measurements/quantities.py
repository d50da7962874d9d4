"""Arrange the table `measurements` by what was measured."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import pandas as pd

from quorum.agreement.measurements import SourceType
from quorum.core.tables import Row
from quorum.folders.names import natural_order
from quorum.metrics.scale import UM_PER_MM

_SIZES = ("total_size", "mean_size")
_SOURCE_ORDER = ("reader", "consensus", "model")
_TO_MM = {"µm²": UM_PER_MM**-2, "µm³": UM_PER_MM**-3}
_AREAS = ("pixels", "mm²", "µm²")


@dataclass(frozen=True, eq=False)
class Quantity:
    """One column of the table `measurements`, for one structure.

    Attributes:
        structure: Its name.
        measure: The column's name.
        unit: That of its values; empty for a count.
        values: A row per image, indexed by `image` and `patient_id`, and a column per source. A
            value is nan if that source has no mask or, for a mean, an empty one.
        source_types: By the sources' names, in the order of these columns.
    """

    structure: str
    measure: str
    unit: str
    values: pd.DataFrame
    source_types: Mapping[str, SourceType]

    @property
    def key(self) -> Row:
        """The columns that name it in a table."""
        return {"structure": self.structure, "measure": self.measure, "unit": self.unit or None}

    @property
    def label(self) -> str:
        """What a sentence calls it, such as `mean intensity of red`."""
        if self.measure in _SIZES:
            return self.measure.replace("_size", " area" if self.unit in _AREAS else " volume")
        for prefix, label in (("mean_intensity", "mean intensity"), ("max_suv", "maximum SUV")):
            if self.measure.startswith(prefix):
                return label + self.measure.removeprefix(prefix).replace("_", " of ", 1)
        return self.measure

    @property
    def heading(self) -> str:
        """Its label with its unit."""
        has_unit = self.unit and not self.label.endswith(self.unit)
        return f"{self.label}, {self.unit}" if has_unit else self.label

    @property
    def is_amount(self) -> bool:
        """Whether it is a count or a size, and no intensity."""
        return self.measure in ("count", *_SIZES)

    @property
    def readers(self) -> list[str]:
        """The sources who are readers."""
        return [name for name, kind in self.source_types.items() if kind == "reader"]

    def beside_readers(self, source: str) -> pd.DataFrame:
        """Return a source's `value` and the other readers' mean, `reference`, where both exist."""
        others = [name for name in self.readers if name != source]
        reference = self.values[others].mean(axis="columns")
        return pd.DataFrame({"value": self.values[source], "reference": reference}).dropna()


def list_quantities(measurements: pd.DataFrame) -> list[Quantity]:
    """Return each structure's quantities, except those that say nothing.

    An organ is always counted once, and its mean size is its total size.
    """
    by_structure = measurements.groupby("structure", sort=False)
    return [each for name, rows in by_structure for each in _quantities(str(name), rows)]


def _quantities(structure: str, rows: pd.DataFrame) -> Iterator[Quantity]:
    types = dict(zip(rows["source"], rows["source_type"], strict=True))
    sources = sorted(
        types, key=lambda name: (_SOURCE_ORDER.index(types[name]), natural_order(name))
    )
    types = {name: types[name] for name in sources}
    units = _units(rows)
    if rows["count"].max() <= 1:
        del units["mean_size"]
        if rows["count"].min() == 1:
            del units["count"]
    numbers = rows.set_index(["image", "patient_id", "source"])[list(units)].astype(float)
    if rows["size_unit"].nunique() > 1:
        factors = rows["size_unit"].map(_TO_MM).fillna(1).to_numpy(float)
        for name in numbers.columns.intersection(_SIZES):
            numbers[name] *= factors
            units[name] = units[name].replace("µ", "m")
    by_source = numbers.unstack("source")
    for measure, unit in units.items():
        if numbers[measure].notna().any():
            yield Quantity(structure, measure, unit, by_source[measure][sources], types)


def _units(rows: pd.DataFrame) -> dict[str, str]:
    """Return the unit of each column that may have been measured."""
    size_unit, intensity_unit = (
        next(iter(rows[name].dropna()), "") for name in ("size_unit", "intensity_unit")
    )
    units = {"count": ""} | dict.fromkeys(_SIZES, size_unit)
    means = [name for name in rows if name.startswith("mean_intensity")]
    of_channels = intensity_unit.split("; ")
    if len(of_channels) != len(means):
        of_channels = [intensity_unit] * len(means)
    units |= dict(zip(means, of_channels, strict=True))
    return units | {name: "SUV" for name in rows if name.startswith("max_suv")}
