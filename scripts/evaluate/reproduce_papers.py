r"""Put our numbers beside the published ones, and show what these hide.

Example:
    python scripts/evaluate/reproduce_papers.py \
        --papers config/papers/armato2011.yaml \
        --measurements results/run_paper/armato2011.csv \
        --published config/published/*.yaml \
        --out-results out/results.csv \
        --out-caveats out/caveats.csv \
        --out-page out/page.html
"""

from quorum.core.command_line import run_step
from quorum.steps.evaluate.reproduce_papers import reproduce_papers

if __name__ == "__main__":
    run_step(reproduce_papers)
