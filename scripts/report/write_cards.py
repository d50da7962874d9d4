r"""Write the model card, data card, methods, checklists and references of a study.

Example:
    python scripts/report/write_cards.py \
        --study '{}' \
        --tables results/{check_samples,split_patients,list_runs,compare_experiments}/*.csv \
        --shards results/make_samples/*.h5 \
        --records results/train_model/*/*/record.json \
        --datasets config/datasets.yaml \
        --out-files out/{model_card,data_card,methods,checklist_{claim,dome,tripod_ai}}.{md,html} \
            out/checklists.csv out/references.bib
"""

from quorum.core.command_line import run_step
from quorum.steps.report.write_cards import write_cards

if __name__ == "__main__":
    run_step(write_cards)
