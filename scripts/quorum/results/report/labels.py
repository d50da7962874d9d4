"""What the report shows in place of the codes and column names of tables."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from quorum.agreement.measures import MEASURES
from quorum.agreement.summarizing import split_measure
from quorum.core.settings import Settings
from quorum.data.samples.shards import MM, PIXEL, LengthUnit
from quorum.images.legend import ObjectKind
from quorum.metrics.scale import is_microscopic
from quorum.pages.formatting import format_count, plural
from quorum.pages.scores import FULL_SCORE_NAMES
from quorum.results.report.folders import REPORT_TEMPLATES


class PageLabel(Settings):
    """A page of the report."""

    title: str
    """Its name in the menu."""
    description: str = ""
    """What it shows."""


class ReportLabels(Settings):
    """The file workflow/report/labels.yaml. Its texts can use the placeholders of `Terms`."""

    codes: dict[str, dict[str, str]]
    """By a table's column, the label of each code in it."""
    image_origins: dict[str, str]
    """By `source.kind`, where the images of LIDC-IDRI came from."""
    sample_adjectives: dict[str, str]
    """By the kind of images, what is said before the noun for a sample."""
    pages: dict[str, PageLabel]
    """The pages, in reading order."""
    documents: dict[str, str]
    """By file name, the documents that the first page links to, in that order."""


LABELS = ReportLabels.read(REPORT_TEMPLATES / "labels.yaml")

IS_BETTER = {1: "yes", 0: "not shown", -1: "no", None: "too few patients"}
"""Whether something is better, by the result of `quorum.metrics.bootstrap.significant_signs`."""

_NAME_PREFIXES = ("num", "is", "has")
_COLUMNS_OF_EXPERIMENTS = ("experiment", "first", "scratch")
_COLUMNS_OF_NAMES = ("characteristic", "group", "stratum", "statistic")
_COLUMNS_OF_PHRASES = ("decision", "reason")


@dataclass(frozen=True)
class Terms:
    """A data set's own nouns and unit. The defaults are those of LIDC-IDRI.

    Attributes:
        sample: One sample, such as "photograph".
        patient: Whom a sample belongs to. Only patients are called patients.
        nodule: What a column such as `num_nodules` counts: nodules, or else samples.
        reader: A person who drew masks.
        length_unit: Photographs have no physical size, only pixels.
        pixel_mm: The side of a pixel, in that unit.
        model_titles: By experiment; see `title_of`.
        object_kind: What readers marked, if they marked objects one by one.
    """

    sample: str = "nodule"
    patient: str = "patient"
    nodule: str = "nodule"
    reader: str = "radiologist"
    length_unit: LengthUnit = MM
    pixel_mm: float = 1.0
    model_titles: Mapping[str, str] = field(default_factory=dict, hash=False)
    object_kind: ObjectKind | None = None

    @property
    def masks(self) -> str:
        """What readers drew: `masks`, `instances` or `boxes`."""
        return self.object_kind or "masks"

    @property
    def sample_measure(self) -> str:
        """What a single sample's prediction is judged by."""
        return "F1" if self.object_kind else "Dice"

    @property
    def samples(self) -> str:
        """The plural of `sample`."""
        return plural(self.sample)

    @property
    def patients(self) -> str:
        """The plural of `patient`."""
        return plural(self.patient)

    @property
    def nodules(self) -> str:
        """The plural of `nodule`."""
        return plural(self.nodule)

    @property
    def length(self) -> str:
        """The unit of lengths, as it follows a number."""
        return "pixels" if self.length_unit == PIXEL else "mm"

    @property
    def volume(self) -> str:
        """The unit of volumes, as it follows a number."""
        return "pixels" if self.length_unit == PIXEL else "mm³"

    def title_of(self, experiment: str) -> str:
        """Return what a table or a legend calls an experiment's model, such as `2D U-Net`."""
        return self.model_titles.get(experiment, experiment)

    def fill(self, text: str, **values: object) -> str:
        """Return one of our own texts with placeholders such as `{patients}` filled in."""
        return text.format(
            **self._nouns(),
            reader=self.reader,
            length_unit=self.length_unit,
            length=self.length,
            volume=self.volume,
            **values,
        )

    def count(self, data_kind: str, num_samples: int, num_patients: int | None = None) -> str:
        """Return for example `121 nodules of 60 patients`."""
        noun = f"{LABELS.sample_adjectives.get(data_kind, '')} {self.sample}".strip()
        samples = format_count(num_samples, noun)
        if num_patients is None or self.patient == self.sample:
            return samples
        return f"{samples} of {format_count(num_patients, self.patient)}"

    def column_label(self, column: str) -> str:
        """Return a column's name as a heading: `diameter_mm` becomes `diameter, mm`.

        A leading `num_`, `is_` or `has_` and a trailing `_id` are dropped. Words such as `patients`
        are replaced by the data set's own nouns.
        """
        parts = column.removesuffix("_id").split("_")
        if len(parts) > 1 and parts[0] in _NAME_PREFIXES:
            parts = parts[1:]
        units = {
            "mm3": self.volume,
            "mm": self.length,
            "years": "years",
            "s": "s",
            "median": "median",
        }
        nouns = self._nouns()
        *leading, last = (nouns.get(part, part) for part in parts)
        if leading and last in units:
            return f"{' '.join(leading)}, {units[last]}"
        return " ".join([*leading, last])

    def measure_label(self, measure: str) -> str:
        """Return the name of a measure as text, with its unit."""
        if measure in FULL_SCORE_NAMES:
            return FULL_SCORE_NAMES[measure]
        if measure == "surface_dice_1mm" and is_microscopic(self.pixel_mm):
            return MEASURES[measure].heading("pixels")
        if measure in MEASURES:
            return MEASURES[measure].heading(self.length)
        if measure.startswith("alpha_"):
            return f"Krippendorff’s α of {self.column_label(measure.removeprefix('alpha_'))}"
        if measure.startswith("share_marked_by_"):
            num_readers = measure.removeprefix("share_marked_by_")
            return f"fraction of nodules marked by {num_readers} of 4 readers"
        # `reader_dice` and `dice_difference` are labelled after `dice`. A name with neither affix
        # has the side "model", and at this point is no known measure.
        side, plain_measure = split_measure(measure)
        if side == "model":
            return self.column_label(measure)
        label = self.measure_label(plain_measure)
        return f"reader’s {label}" if side == "reader" else f"{label}, model − reader"

    def code_label(self, column: str, code: object) -> str:
        """Return the text that the report shows for `code`, a value in this column of a table."""
        if isinstance(code, bool):
            return "yes" if code else "no"
        if isinstance(code, list):
            return ", ".join(map(str, code))
        text = str(code)
        if column in _COLUMNS_OF_EXPERIMENTS:
            return self.title_of(text)
        if column == "measure":
            return self.measure_label(text)
        if text in LABELS.codes.get(column, {}):
            return self.fill(LABELS.codes[column][text])
        if column == "part":
            return text.replace("fold", "fold ")
        if column in _COLUMNS_OF_NAMES:
            return self.column_label(text)
        if column in _COLUMNS_OF_PHRASES:
            return text.replace("_", " ")
        return text

    def _nouns(self) -> dict[str, str]:
        return {
            "sample": self.sample,
            "samples": self.samples,
            "patient": self.patient,
            "patients": self.patients,
            "nodule": self.nodule,
            "nodules": self.nodules,
        }


LIDC_TERMS = Terms()
