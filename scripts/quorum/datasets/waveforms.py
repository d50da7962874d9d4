"""DICOM waveforms, such as ECGs: one scalogram (frequency and time) per lead and second.

Without `root`, the recordings that come with the packages pydicom and PyWavelets.
"""

import contextlib
import functools
from pathlib import Path

import numpy as np
import pandas as pd
import pywt
from pydicom.data import get_testdata_file

from quorum.core.errors import Dropped, InputError
from quorum.datasets.layouts import plain_name
from quorum.images.dicom_files import read_dicom
from quorum.images.limits import PARSE_ERRORS, BadFile
from quorum.samples.sample import TEXT, Field, Sample

SOURCE = "pydicom's and PyWavelets' examples, MIT; Addison 2005 (10.1088/0967-3334/26/5/R01)"
NAMES = "recording", "recording"
KEYS = {"window_s": 1.0}
WAVELET = "cmor1.5-1.0"
# ASSUME: an ECG's waves lie between 1 and 64 Hz (choice).
FREQUENCIES_HZ = np.geomspace(64, 1, 32)
NUM_COLUMNS = 64
# ASSUME: no recording is larger: 12 leads at 1000 Hz take 2 GB a day.
MAX_BYTES = 2 << 30
PYWAVELETS = "PyWavelets"
# ASSUME: as in the MIT-BIH database, because PyWavelets doesn't state it.
PYWAVELETS_HZ = 360
FIELDS = [Field("class", TEXT, meaning="the lead, as the file names it; empty if unknown")]


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per recording, lead and window of `window_s` seconds."""
    root, rows = source["root"], []
    if root:
        paths = [str(path) for path in sorted(Path(root).rglob("*")) if path.is_file()]
    else:
        paths = [get_testdata_file("waveform_ecg.dcm"), PYWAVELETS]
    for number, path in enumerate(paths):
        shared, patient, leads = {"path": path, "lead": 0, "window": 0}, "", []
        with contextlib.suppress(Dropped):  # `read_sample` raises it again, so that it is counted
            patient, leads = read_recording(path)
        for lead, (_, values, rate_hz) in enumerate(leads):
            # At least one, so that recordings that are too short are counted as well.
            for window in range(max(1, int(len(values) / rate_hz / source["window_s"]))):
                # ASSUME: a single patient can't be split, so each of the packages' seconds counts
                # as a patient. This shows that it works, not how well; the name says so.
                owner = patient if root else f"one_patient_second{window}"
                name = f"{patient}_{number}_{lead + 1}_{window}"
                ids = {"sample_id": plain_name(name), "patient_id": plain_name(owner)}
                rows.append({**ids, **shared, "lead": lead, "window": window})
        if not leads:
            rows.append({"sample_id": f"file{number}", "patient_id": f"file{number}", **shared})
    if not rows:
        raise InputError(f"{root} has no files", "DICOM waveforms", "correct source.root")
    return pd.DataFrame(rows)


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a window's scalogram, in the signal's unit: float32 (1, 1, frequency, time)."""
    name, values, rate_hz = read_recording(row["path"])[1][row["lead"]]
    edges = (row["window"] + np.linspace(0, 1, NUM_COLUMNS + 1)) * source["window_s"] * rate_hz
    if edges[-1] > len(values) or edges[-1] - edges[0] < NUM_COLUMNS:
        detail = f"{len(values)} values at {rate_hz:g} Hz"
        raise Dropped("shorter than a window, or the window is too short", detail)
    # One second more on both sides, for the wavelets at the ends.
    first, last = max(int(edges[0] - rate_hz), 0), int(edges[-1] + rate_hz)
    part, scales = values[first:last], pywt.frequency2scale(WAVELET, FREQUENCIES_HZ / rate_hz)
    strength = np.abs(pywt.cwt(part - part.mean(), scales, WAVELET, method="fft")[0])
    columns = np.split(strength, edges.astype(int) - first, axis=1)[1:-1]
    image = np.stack([column.mean(1) for column in columns], 1).astype(np.float32)
    ids = (row["sample_id"], row["patient_id"])
    return Sample(*ids, image[None, None], labels={"class": name})


@functools.lru_cache(maxsize=1)
def read_recording(path: str) -> tuple:
    """Return the patient, and each lead's name, values and samples per second."""
    if path == PYWAVELETS:
        return PYWAVELETS, [("", pywt.data.ecg().astype(float), PYWAVELETS_HZ)]
    if Path(path).stat().st_size > MAX_BYTES:
        raise Dropped("too large", f"{path} has more than {MAX_BYTES} bytes")
    try:
        file = read_dicom(path)
        first, values = file.WaveformSequence[0], file.waveform_array(0)
        channels = [one.ChannelSourceSequence[0] for one in first.ChannelDefinitionSequence]
        names = [str(channel.CodeMeaning) for channel in channels]
        rate_hz, patient = float(first.SamplingFrequency), str(file.get("PatientID") or "unnamed")
    except (BadFile, *PARSE_ERRORS) as error:
        raise Dropped("not a DICOM waveform", f"{path}: {error}") from error
    if not (names and rate_hz >= 2 * FREQUENCIES_HZ[0] and np.isfinite(values).all()):
        detail = f"{path}: {len(names)} channels at {rate_hz:g} Hz"
        raise Dropped("no channels, missing values, or too few samples per second", detail)
    return patient, list(zip(names, values.T, [rate_hz] * len(names), strict=True))
