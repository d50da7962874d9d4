r"""Export the best of several encoders, with a card on its training data and its benefit.

Example:
    PYTHONPATH=workflow/extensions/self_supervised \
    python workflow/extensions/self_supervised/scripts/export_encoder.py \
        --summaries results/studies/ladder/score_other_tasks/encoder_*/ \
        --models results/studies/ladder/train_model/encoder_*/*/model.pt \
        --splits results/studies/ladder/split_patients/splits.csv \
        --out-weights out/weights.pt \
        --out-card out/card.md
"""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.command_line import run_step

import pandas as pd

from quorum.core.files import sha256_file, write_text
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_table, read_tables
from quorum.data.splits.keyed_digests import keyed_digests
from quorum.data.splits.split import TRAINING_PART, run_parts
from quorum.learning.training.model_files import TrainedModel, load_model
from quorum.metrics.bootstrap import Difference, significant_signs
from quorum.pages.formatting import python_rows
from quorum.results.report.cards import card_templates
from quorum_self_supervised import ENCODER_CARD_TEMPLATES
from quorum_self_supervised.tasks.features import GAIN, LEARNED


@step
def export_encoder(
    *,
    summaries: list[Path],
    models: list[Path],
    splits: Path,
    names: Path | None = None,
    out_weights: Path,
    out_card: Path,
) -> None:
    """Export the best of several encoders, with a card on its training data and its benefit.

    The best encoder is the one whose probe scores highest when given the fewest labels. Of its
    runs, the one with the lowest fold and seed is kept.

    Source: Mitchell et al. 2019, doi 10.1145/3287560.3287596 (model cards).

    Args:
        summaries: Each encoder's folder of score_other_tasks, with the table `probe_summary`.
        models: The model.pt of all their runs.
        splits: Table `splits`.
        names: Table `names`, unless the data set is public; as in train_model.
        out_weights: The model to write, for `train_model.start_from`. It lists digests of the
            patients that it learned from.
        out_card: The card to write, in Markdown: how to start from the encoder, what it was trained
            on, and what it gains with few labels.
    """
    summary = read_tables([folder / "probe_summary.csv" for folder in summaries], "probe_summary")
    learned = summary[summary["features"] == LEARNED]
    gains = summary[summary["features"] == GAIN]
    model = _best_model([load_model(path) for path in models], learned)
    run = model.run
    name = run.experiment.name

    split_table = read_table(splits, "splits")
    parts = run_parts(run.fold, run.num_folds, has_validation=run.settings.has_validation_fold)
    training_parts = {*parts.train, TRAINING_PART}
    training_patients = split_table[split_table["part"].isin(training_parts)]
    digests = keyed_digests(set(training_patients["patient_id"]), names)
    # The probes stay behind: they were fitted with patients' labels.
    TrainedModel(run, model.weights, patients=digests).save(out_weights)

    template = card_templates(ENCODER_CARD_TEMPLATES).get_template("encoder.md.j2")
    card = template.render(
        run=run,
        weights=str(out_weights),
        digest=sha256_file(out_weights),
        num_patients=len(training_patients),
        num_samples=training_patients["num_samples"].sum(),
        held_out=sorted(set(split_table["part"]) - training_parts),
        learned=python_rows(learned[learned["experiment"] == name]),
        gains=python_rows(gains[gains["experiment"] == name]),
        is_better=name in _experiments_with_clear_gain(gains),
    )
    write_text(out_card, card)
    LOG.info("the best encoder is %s", name)


def _best_model(models: Sequence[TrainedModel], learned: pd.DataFrame) -> TrainedModel:
    """Return the run with the lowest fold and seed of the encoder whose probe scores highest.

    `learned` has the rows of `probe_summary` for trained encoders; only those with the fewest
    labels count. If it is empty, the encoder of the first model is taken.
    """
    name = models[0].run.experiment.name
    if len(learned):
        fewest_labels = learned[learned["num_labels"] == learned["num_labels"].min()]
        name = str(fewest_labels.loc[fewest_labels["value"].fillna(0).idxmax(), "experiment"])
    runs = [model for model in models if model.run.experiment.name == name]
    return min(runs, key=lambda model: (model.run.fold, model.run.seed))


def _experiments_with_clear_gain(gains: pd.DataFrame) -> set[str]:
    """Return the encoders whose features are significantly better than an untrained network's.

    `gains` has these differences. One significant row is enough, after Holm's correction over all.
    """
    estimates = gains.reindex(columns=["value", "low", "high", "p_value"]).to_numpy(float)
    signs = significant_signs([Difference(*estimate) for estimate in estimates])
    return {name for name, sign in zip(gains["experiment"], signs, strict=True) if sign == 1}


if __name__ == "__main__":
    run_step(export_encoder)
