r"""Read the radiologists' sessions, contours and points from LIDC-IDRI's original XML files.

Example:
    python scripts/filter/read_xml.py \
        --xml LIDC-XML-only.zip \
        --series results/list_series/series.csv \
        --slices results/list_series/slices.parquet \
        --out-annotations out/annotations.csv \
        --out-contours out/contours.parquet \
        --out-points out/points.csv \
        --out-sessions out/sessions.csv \
        --out-files out/files.csv \
        --out-remarks out/remarks.csv
"""

from quorum.core.command_line import run_step
from quorum.steps.filter.read_xml import read_xml

if __name__ == "__main__":
    run_step(read_xml)
