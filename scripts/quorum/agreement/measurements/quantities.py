"""Arrange the table `measurements` by what was measured."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import numpy as np
import pandas as pd

from quorum.agreement.measurements import SourceType
from quorum.core.tables import Row
from quorum.metrics.scale import UM_PER_MM
from quorum.names.files import natural_order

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
    def readers(self) -> list[str]:
        """The sources who are readers."""
        return [name for name, kind in self.source_types.items() if kind == "reader"]

    def beside_readers(self, source: str) -> pd.DataFrame:
        """Return a source's `value` and the other readers' mean, `reference`, where both exist."""
        is_other = [kind == "reader" and name != source for name, kind in self.source_types.items()]
        own = self.values[source].to_numpy()
        others = self.values.to_numpy()[:, is_other]
        has_both = ~np.isnan(own) & ~np.isnan(others).all(axis=1)
        pairs = {"value": own[has_both], "reference": np.nanmean(others[has_both], axis=1)}
        return pd.DataFrame(pairs, index=self.values.index[has_both])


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
    numbers = {name: rows[name].to_numpy(float, na_value=np.nan) for name in units}
    if rows["size_unit"].nunique() > 1:
        factors = rows["size_unit"].map(_TO_MM).fillna(1).to_numpy(float)
        for name in numbers.keys() & _SIZES:
            numbers[name] = numbers[name] * factors
            units[name] = units[name].replace("µ", "m")
    # This is `unstack`, which would take most of the time for each structure of an atlas.
    by_image = rows.groupby(["image", "patient_id"], dropna=False)
    images = by_image.size().index
    columns = pd.Index(sources, name="source")
    cells = by_image.ngroup().to_numpy(), [sources.index(name) for name in rows["source"].tolist()]
    for measure, unit in units.items():
        if np.isnan(numbers[measure]).all():
            continue
        values = np.full((len(images), len(sources)), np.nan)
        values[cells] = numbers[measure]
        yield Quantity(structure, measure, unit, pd.DataFrame(values, images, columns), types)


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
