"""DICOM waveforms, such as ECGs, as images: one scalogram per lead and window of time."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from pydantic import PositiveFloat

from quorum.data.samples.fields import TEXT, SampleField
from quorum.data.samples.sample import ListedSample, Sample
from quorum.data.samples.source import DATASETS, SourceConfig

if TYPE_CHECKING:
    from quorum.data.samples.context import ReadContext


@DATASETS.register
class WaveformsSource(SourceConfig):
    """The DICOM waveforms in `root` or, without one, the examples of pydicom and PyWavelets."""

    title = "ECG recordings"
    citation = "pydicom's and PyWavelets' examples, MIT; Addison 2005 (10.1088/0967-3334/26/5/R01)"
    extension_packages = ("PyWavelets",)
    sample_noun = "recording"
    owner_noun = "recording"
    is_public = True

    window_s: PositiveFloat = 1.0
    """Duration of a sample [s]."""

    def list_samples(self, tables: Mapping[str, Path]) -> list[ListedSample]:
        """Return one sample per recording, lead and window."""
        from quorum_textbook.datasets.waveforms.recordings import list_windows

        return list_windows(self.root_folder, self.window_s)

    def read_sample(self, listed: ListedSample, context: ReadContext) -> Sample:
        """Return a window's scalogram, in the signal's unit: float32 (1, 1, frequency, time)."""
        from quorum_textbook.datasets.waveforms.recordings import (
            RecordingWindow,
            read_recording,
            scalogram,
        )

        window = listed.recipe_as(RecordingWindow)
        lead = read_recording(window.path).leads[window.lead]
        return Sample(
            sample_id=listed.sample_id,
            patient_id=listed.patient_id,
            image=scalogram(lead, window.index, self.window_s)[None, None],
            labels={"class": lead.name},
        )

    def sample_fields(self) -> tuple[SampleField, ...]:
        """Return the field of the class."""
        meaning = "the lead, as the file names it; empty if unknown"
        return (SampleField("class", TEXT, meaning=meaning),)
