"""Export the best of several encoders, with a card that says what it saw and what it is worth.

Reads
    --summaries  folder of score_experiment, with probe_summary.csv, for every encoder
Writes
    --out-weights  torch.load(weights_only=True), for train_model's start_from: the weights by name,
                   the network's settings, and digests of the patients that it learned from
    --out-card     Markdown: how to start from it, what it was trained on, gains with few labels
Method
    The best encoder has the highest measure with the fewest labels; of its runs, the first is kept.
Source
    Mitchell 2019, Model cards (10.1145/3287560.3287596)
"""

from pathlib import Path

import numpy as np
import torch

from quorum.cohort.split import run_parts
from quorum.core.bootstrap import clear_signs
from quorum.core.command import make_parser, run_command
from quorum.core.files import sha256_file, sha256_text, write_text, write_whole
from quorum.core.logs import LOG
from quorum.core.model_files import read_model
from quorum.core.tables import read_tables
from quorum.report.cards import environment
from quorum.tasks.headlines.features import GAIN, LEARNED


def describe_worth(summary, name: str) -> dict:
    """Return what the card says about an encoder's features."""
    learned, gains = (summary[summary["features"] == kind] for kind in (LEARNED, GAIN))
    is_clear = np.array(clear_signs(gains.to_dict("records"))) == 1
    learned, own = (one[one["experiment"] == name].to_dict("records") for one in (learned, gains))
    is_better = (gains["experiment"][is_clear] == name).any()
    return {"learned": learned, "gains": own, "is_better": is_better}


def main(argv=None):
    """Choose the encoder, write its weights and card."""
    parser = make_parser(__doc__, "summaries+", reads="models+ splits", outputs="weights card")
    args = parser.parse_args(argv)
    paths = [Path(folder, "probe_summary.csv") for folder in args.summaries]
    summary, splits = read_tables(paths, "probe_summary"), args.read()
    models = [read_model(path, task=None) for path in args.models]
    learned, name = summary[summary["features"] == LEARNED], models[0]["experiment"]
    if len(learned):
        fewest = learned[learned["num_labels"] == learned["num_labels"].min()]
        name = fewest.loc[fewest["value"].fillna(0).idxmax(), "experiment"]
    models = [model for model in models if model["experiment"] == name]
    model = min(models, key=lambda one: (one["fold"], one["seed"]))
    settings = model["settings"]
    parts = run_parts(
        model["fold"], model["num_folds"], has_validation=settings["has_validation_fold"]
    )
    seen = splits[splits["part"].isin(parts["train"])]
    with write_whole(args.out_weights) as temporary:
        digests = [sha256_text(str(patient)) for patient in seen["patient_id"]]
        about = {"settings": {"network": settings["network"]}, "patients": digests}
        torch.save({"weights": model["weights"], **about}, temporary)
    words = {"held_out": sorted(set(splits["part"]) - set(parts["train"])), "seen": seen}
    card = environment().get_template("encoder.md.j2").render(
        model=model, weights=str(args.out_weights), digest=sha256_file(args.out_weights),
        **words, **describe_worth(summary, name),
    )  # fmt: skip
    write_text(args.out_card, card)
    LOG.info("the best encoder is %s", name)


if __name__ == "__main__":
    run_command(main)
