r"""Write each of LIDC-IDRI's nodules as a small volume with a mask, to be pasted into lungs.

Example:
    python scripts/samples/cut_out_nodules.py \
        --shards results/make_samples/*.h5 \
        --out-volumes out/volumes
"""

from quorum.core.command_line import run_step
from quorum.steps.samples.cut_out_nodules import cut_out_nodules

if __name__ == "__main__":
    run_step(cut_out_nodules)
