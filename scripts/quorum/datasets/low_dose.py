"""Lungs at full and at low dose, to learn how to restore the low one: phantoms, or your own scans.

With `root`, it reads the whole scans that match `lungs` there, as `lidc_scans` does.
"""

import pandas as pd

from quorum.core.errors import InputError
from quorum.datasets import lidc_scans, phantom_lungs
from quorum.datasets.phantom.dose import ITERATIVE, KERNELS, at_dose
from quorum.datasets.phantom.patient import generator
from quorum.samples.sample import GRID, Field, Sample

SOURCE = "simulated by Quorum's phantom scanner, no patients; or LIDC-IDRI, CC BY 3.0"
NAMES = "scan", "patient"
KEYS = {"num_scans": 30, "num_nodules": 6, "lungs": "*", "dose": 0.02, "kernel": "sharp", "seed": 0}
STRUCTURES = phantom_lungs.STRUCTURES
FIELDS = [*phantom_lungs.FIELDS, Field("low_dose", "int16", GRID, "HU", "the same at a low dose")]


def scans_of(source: dict):
    """Return the data set with the scans at full dose."""
    return lidc_scans if source["root"] else phantom_lungs


def list_samples(source: dict, tables=None) -> pd.DataFrame:
    """Return one row per scan."""
    kernels = (*KERNELS, ITERATIVE)
    if not 0 < source["dose"] <= 1 or source["kernel"] not in kernels:
        raise InputError(
            f"source.dose is {source['dose']} and source.kernel {source['kernel']!r}",
            f"a share of the full dose, up to 1, and one of {', '.join(kernels)}",
            "correct source in the configuration",
        )
    return scans_of(source).list_samples(source, tables)


def measure(source: dict, row: dict) -> tuple:
    """Return a scan's size and spacing along z, y, x."""
    return scans_of(source).measure(source, row)


def read_sample(source: dict, row: dict, images=None) -> Sample:
    """Return a scan's lungs, with the same at a low dose.

    What lies outside the sample doesn't attenuate, so the dose is nominal.
    """
    sample = scans_of(source).read_sample(source, row, images)
    random = generator(source["seed"], f"{row['sample_id']} dose")
    low = at_dose(sample.image[0], sample.spacing_mm, source["dose"], random, source["kernel"])
    sample.labels = {**sample.labels, "low_dose": low}
    return sample
