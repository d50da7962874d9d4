"""Is growth reported where there is none, and where there is?

Run: OMP_NUM_THREADS=1 python tests/bench/bench_growth.py SERIES [SERIES ...]

The series are reconstructions of one breath, such as the three of Lung_Dx-A0126. Each is read with
each other as the scan of a year before, so any growth is false. Then each is read with itself as
the earlier scan, in which every nodule was shrunk so that it has grown by 40 % since.
"""

import itertools
import sys
from pathlib import Path

from quorum.screening.outputs.timeline import timeline_rows

sys.path.insert(0, str(Path(__file__).parents[2] / "scripts"))
sys.path.insert(0, str(Path(__file__).parents[1] / "helpers"))

from follow_up_inputs import with_scaled_nodule, years_earlier

import quorum
from quorum.images.scans import Scan
from quorum.screening.follow_up.earlier_scans import follow_back
from quorum.screening.follow_up.records import record_scan
from quorum.screening.masks.segmenter import RegionSegmenter
from quorum.screening.reading import ScanReading

TRUE_GROWTH = 0.4


def print_changes(title: str, reading: ScanReading, earlier: Scan) -> None:
    """Print each finding's change since a scan that is dated a year before."""
    segmenter = RegionSegmenter(reading.models.segmentation)
    record = record_scan(reading.scan, reading.lungs, reading.findings)
    follow_up = follow_back(record, [years_earlier(earlier, 1)], segmenter, is_same_patient=False)
    print(title)
    for rank, nodule in follow_up.nodules.items():
        row = timeline_rows([nodule])[-1]
        line = f"  {rank}: {row['diameter_mm']:4.1f} mm, {row['texture']}, {row['in_earlier']}"
        if row["growth_limit"]:
            verdict = "BEYOND" if row["is_beyond_error"] else "within"
            line += f", {row['growth']:+.0%} {verdict} {row['growth_limit']:.0%}"
            line += f", {row['diameter_change_mm']:+.1f} mm"
        print(f"{line}; {row['lung_rads']} ({row['lung_rads_rule'][:60]})", flush=True)


def before_growth(reading: ScanReading) -> Scan:
    """Return the scan as it was before all its nodules grew by `TRUE_GROWTH`."""
    scan = reading.scan
    for finding in reading.findings:
        if finding.segmentation:
            scan = with_scaled_nodule(
                scan,
                finding.center_lps_mm,
                radius_mm=finding.segmentation.measurements.long_axis_mm / 2,
                volume_ratio=1 / (1 + TRUE_GROWTH),
            )
    return scan


def main() -> None:
    """Compare all pairs of the series, and then each with its shrunk self."""
    readings = {Path(path).name: quorum.read_scan(path) for path in sys.argv[1:]}
    for present, earlier in itertools.permutations(readings, 2):
        print_changes(f"{present} after {earlier}", readings[present], readings[earlier].scan)
    for name, reading in readings.items():
        print_changes(f"{name} after growth of {TRUE_GROWTH:.0%}", reading, before_growth(reading))


if __name__ == "__main__":
    main()
