"""Read recordings, divide their leads into windows, and compute scalograms."""

import functools
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pywt
from numpy.typing import NDArray
from pydicom.data import get_testdata_file

from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped, InputError
from quorum.data.samples.sample import ListedSample
from quorum.images.dicom.files import read_dicom
from quorum.images.limits import BadFile
from quorum.images.parse_errors import PARSE_ERRORS
from quorum.names.files import plain_name

# ASSUME: an ECG's waves lie between 1 and 64 Hz (choice).
FREQUENCIES_HZ = np.geomspace(64, 1, 32)
"""Those of a scalogram's rows."""
NUM_COLUMNS = 64

# The complex Morlet wavelet, with a bandwidth of 1.5 and a centre frequency of 1.
_WAVELET = "cmor1.5-1.0"
# ASSUME: no recording is larger: 12 leads at 1000 Hz take 2 GB a day.
_MAX_BYTES = 2 << 30
# Stands for the path of the ECG that comes with this package.
_PYWAVELETS = "PyWavelets"
# ASSUME: as in the MIT-BIH database, because PyWavelets doesn't state it.
_PYWAVELETS_RATE_HZ = 360


@dataclass(frozen=True, eq=False)
class Lead:
    """One channel of a recording."""

    name: str
    values: FloatArray
    rate_hz: float


@dataclass(frozen=True)
class Recording:
    """A patient's leads."""

    patient: str
    leads: list[Lead]


@dataclass(frozen=True)
class RecordingWindow:
    """The recipe of a sample: a file, and the indices of one of its leads and of a window in it."""

    path: str
    lead: int = 0
    index: int = 0


def list_windows(root: Path | None, window_s: float) -> list[ListedSample]:
    """Return one sample per lead and window of the files in a folder, or of the packages' examples.

    Raises:
        InputError: If the folder is empty.
    """
    if root is None:
        paths = [str(get_testdata_file("waveform_ecg.dcm")), _PYWAVELETS]
    else:
        paths = [str(path) for path in sorted(root.rglob("*")) if path.is_file()]
    if not paths:
        raise InputError(
            f"{root} has no files",
            "DICOM files with waveforms, such as ECGs",
            "set source.root in your config file to the folder with those files",
        )

    samples = []
    for number, path in enumerate(paths):
        try:
            recording = read_recording(path)
        except Dropped:
            # List a placeholder. Reading it later raises `Dropped` again, and is counted then.
            samples.append(ListedSample(f"file{number}", f"file{number}", RecordingWindow(path)))
            continue
        for window in _windows_of(recording, path, window_s):
            name = f"{recording.patient}_{number}_{window.lead + 1}_{window.index}"
            # ASSUME: a single patient can't be split, so each second of the examples counts as a
            # patient. This shows that it works, not how well; the name says so.
            patient = recording.patient if root else f"one_patient_second{window.index}"
            samples.append(ListedSample(plain_name(name), plain_name(patient), window))
    return samples


@functools.lru_cache(maxsize=1)
def read_recording(path: str) -> Recording:
    """Return the first waveform of a DICOM file; for the path `_PYWAVELETS`, that package's ECG.

    Raises:
        Dropped: If the file is too large or has no waveform, or the waveform has no channels,
            missing values, or too low a sampling rate.
    """
    if path == _PYWAVELETS:
        lead = Lead("", pywt.data.ecg().astype(float), _PYWAVELETS_RATE_HZ)
        return Recording(_PYWAVELETS, [lead])
    if Path(path).stat().st_size > _MAX_BYTES:
        raise Dropped("too large", f"{path} has more than {_MAX_BYTES} bytes")
    try:
        file = read_dicom(path)
        waveform = file.WaveformSequence[0]
        values = file.waveform_array(0)
        channels = waveform.ChannelDefinitionSequence
        names = [str(channel.ChannelSourceSequence[0].CodeMeaning) for channel in channels]
        rate_hz = float(waveform.SamplingFrequency)
        patient = str(file.get("PatientID") or "unnamed")
    except (BadFile, *PARSE_ERRORS) as error:
        raise Dropped("not a DICOM waveform", f"{path}: {error}") from error

    nyquist_rate_hz = 2 * FREQUENCIES_HZ.max()
    if not (names and rate_hz >= nyquist_rate_hz and np.isfinite(values).all()):
        detail = f"{path}: {len(names)} channels at {rate_hz:g} Hz"
        raise Dropped("no channels, missing values, or too few samples per second", detail)
    leads = [Lead(name, column, rate_hz) for name, column in zip(names, values.T, strict=True)]
    return Recording(patient, leads)


def scalogram(lead: Lead, window_index: int, window_s: float) -> NDArray[np.float32]:
    """Return the magnitude of a window's continuous wavelet transform: (frequency, time).

    Source: Addison 2005, doi 10.1088/0967-3334/26/5/R01.

    Raises:
        Dropped: If the lead ends within the window, or the window has fewer values than columns.
    """
    # Where each column of the result begins and ends, as indices into the lead.
    column_edges = (window_index + np.linspace(0, 1, NUM_COLUMNS + 1)) * window_s * lead.rate_hz
    if column_edges[-1] > len(lead.values) or column_edges[-1] - column_edges[0] < NUM_COLUMNS:
        detail = (
            f"the recording has {len(lead.values)} values at {lead.rate_hz:g} Hz, and is cut into "
            f"time windows of {window_s:g} s"
        )
        raise Dropped("shorter than a window, or the window is too short", detail)

    # One second more on both sides, for the wavelets at the ends.
    start = max(int(column_edges[0] - lead.rate_hz), 0)
    stop = int(column_edges[-1] + lead.rate_hz)
    signal = lead.values[start:stop]
    scales = pywt.frequency2scale(_WAVELET, FREQUENCIES_HZ / lead.rate_hz)
    coefficients, _ = pywt.cwt(signal - signal.mean(), scales, _WAVELET, method="fft")

    # Cut at the edges, drop the added seconds, and average over the time within each column.
    _before, *columns, _after = np.split(np.abs(coefficients), column_edges.astype(int) - start, 1)
    return np.stack([column.mean(axis=1) for column in columns], axis=1).astype(np.float32)


def _windows_of(recording: Recording, path: str, window_s: float) -> list[RecordingWindow]:
    """Return the consecutive windows of `window_s` seconds in each lead of a recording."""
    windows = []
    for lead_index, lead in enumerate(recording.leads):
        # At least one, so that recordings that are too short are counted as well.
        num_windows = max(1, int(len(lead.values) / lead.rate_hz / window_s))
        windows += [RecordingWindow(path, lead_index, index) for index in range(num_windows)]
    return windows
