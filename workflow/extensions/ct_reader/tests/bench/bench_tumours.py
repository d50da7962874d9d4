r"""Read all scans at hand: are ten large tumours listed, and is any aorta? It updates the card.

    PYTHONPATH=workflow/extensions/ct_reader \
    python workflow/extensions/ct_reader/tests/bench/bench_tumours.py \
        $QUORUM_REAL_DATA SCANS PICTURES

SCANS holds the series of $QUORUM_REAL_DATA/more-scans.csv, a folder each. A tumour is listed if a
finding's centre is within its radius, and that finding isn't segmented at less than half its size.
Sizes are diameters of a ball of equal volume.

Another finding counts as aorta if its centre is near a known point of one, or in the traced aorta.
The reading uses the same tracer, so that count can't show its failures: look at PICTURES, which
gets the key image of each such finding, and of every other one of 15 mm or more.
"""

import argparse
import math
from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd

import quorum
from quorum.chest.lungs import read_lungs
from quorum.core.files import sha256_file
from quorum.core.memory import reuse_freed_memory
from quorum.images.morphology import erode
from quorum.images.scans import Scan
from quorum_ct_reader.candidates.aorta import SEARCH, segment_aorta
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.lungs.extent import SPACING_MM
from quorum_ct_reader.mass_components import MIN_MASS_MM
from quorum_ct_reader.outputs.key_images import key_image
from quorum_ct_reader.paths import PRETRAINED
from quorum_ct_reader.pretraining.card import update_card

_TUMOURS = Path(__file__).with_name("known_tumours.csv")
_MAX_SIZE_ERROR = 0.25
# The series in $QUORUM_REAL_DATA that the table of tumours doesn't name, with their UIDs.
_OTHER_SERIES = {
    "chest-ct/LCTSC-Test-S1-101.nii.gz": "",
    "lung-pet-ct-dx/A0002.tar.xz": (
        "1.3.6.1.4.1.14519.5.2.1.6655.2359.241981550240354690198744362919"
    ),
}
_AORTAS_LPS_MM = {"MIDRC-RICORD-1A-419639-001012": [(36.9, 5.9, 194.7), (49.9, 73.2, 75.6)]}
_AORTA_RADIUS_MM = 20.0


def _largest_mm(findings: list[Finding]) -> float:
    """Return the size of the largest segmented finding; nan if there is none."""
    masks = [finding.segmentation for finding in findings if finding.segmentation]
    volume_mm3 = max((mask.measurements.volume_mm3 for mask in masks), default=math.nan)
    return math.cbrt(6 * volume_mm3 / math.pi)


def _score_tumour(tumour, findings: list[Finding], counts: Counter[str]) -> list[Finding]:
    """Count and print how a known tumour was read; return the scan's other findings."""
    center_lps_mm = (tumour.x_mm, tumour.y_mm, tumour.z_mm)
    radius_mm = tumour.diameter_mm / 2
    hits = [hit for hit in findings if math.dist(hit.center_lps_mm, center_lps_mm) <= radius_mm]
    measured_mm = _largest_mm(hits)
    is_fragment = measured_mm < radius_mm
    counts["num_tumours"] += 1
    counts["num_listed"] += bool(hits) and not is_fragment
    counts["num_sized"] += abs(measured_mm / tumour.diameter_mm - 1) <= _MAX_SIZE_ERROR
    counts["num_others"] += len(findings) - len(hits)
    ranks = [hit.rank for hit in hits]
    print(f"  tumour of {tumour.diameter_mm} mm: measured {measured_mm:.0f} mm, ranks {ranks}")
    return [finding for finding in findings if finding.rank not in ranks]


def _ranks_in_aorta(findings: list[Finding], scan: Scan, name: str) -> list[int]:
    crop = read_lungs(scan, SPACING_MM)
    with_margin = segment_aorta(crop.image_hu, SPACING_MM)
    traced = erode(with_margin, steps=round(SEARCH.margin_mm / SPACING_MM))
    if not traced.any():
        print("  no aorta was traced")
    known_points = _AORTAS_LPS_MM.get(name, [])
    ranks = []
    for finding in findings:
        center = finding.center_lps_mm
        voxel = np.rint(crop.geometry.lps_to_index(center)).astype(int)
        is_traced = traced[*voxel.clip(0, np.subtract(traced.shape, 1))]
        if is_traced or any(math.dist(center, point) < _AORTA_RADIUS_MM for point in known_points):
            ranks.append(finding.rank)
    return ranks


def main() -> None:
    """Print what each series shows, and write the tumours' counts into the card."""
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("data", "scans", "pictures"):
        parser.add_argument(name, type=Path)
    args = parser.parse_args()
    args.pictures.mkdir(parents=True)
    reuse_freed_memory()
    tumours = {
        (vars(args)[row.folder] / row.image, row.series_uid): row
        for row in pd.read_csv(_TUMOURS, keep_default_na=False).itertuples()
    }
    more_scans = pd.read_csv(args.data / "more-scans.csv").query("modality == 'CT'")
    others = [(args.scans / name, "") for name in more_scans["name"]]
    others += [(args.data / name, series_uid) for name, series_uid in _OTHER_SERIES.items()]

    counts: Counter[str] = Counter()
    for image, series_uid in dict.fromkeys([*tumours, *others]):
        reading = quorum.read_scan(image, series_uid=series_uid, threads=1)
        findings = reading.findings
        print(f"{image.name}: {len(findings)} findings", flush=True)
        if tumour := tumours.get((image, series_uid)):
            findings = _score_tumour(tumour, findings, counts)
        aortas = _ranks_in_aorta(findings, reading.scan, image.name)
        counts["num_series"] += 1
        counts["num_aortas"] += len(aortas)
        for finding in findings:
            if finding.rank in aortas or _largest_mm([finding]) >= MIN_MASS_MM:
                picture = args.pictures / f"{counts['num_series']}-{image.name}-{finding.rank}.jpg"
                picture.write_bytes(key_image(reading.scan, finding))
                print(f"  {'aorta' if finding.rank in aortas else finding.kind}: {picture}")

    print(f"tumours listed: {counts['num_listed']} of {counts['num_tumours']}")
    print(f"aortas listed: {counts['num_aortas']} in {counts['num_series']} series")
    digests = {task: sha256_file(PRETRAINED / f"{task}.onnx") for task in ("detection", "masses")}
    update_card(PRETRAINED / "card.md", "tumours", {**counts, "digests": digests})


if __name__ == "__main__":
    main()
