"""A data set, a task and a report section are one file each: toy examples run to the report."""

import textwrap

import pandas as pd
import pytest
from workflow_copy import failed_logs, snakemake

TOYS = {
    "scripts/quorum/datasets/toy.py": '''
        """Boxes of noise, bright ones and dark ones."""

        import numpy as np
        import pandas as pd

        from quorum.samples.sample import Field, Sample

        SOURCE = "made up"
        KEYS = {"num_patients": 2}


        def fields(source):
            return [Field("is_bright", "float32", meaning="whether it is a bright one")]


        def list_samples(source, tables):
            names = [(f"box{k}", f"patient{k // 2}") for k in range(2 * source["num_patients"])]
            return pd.DataFrame(names, columns=["sample_id", "patient_id"])


        def read_sample(source, row, images):
            number = int(row["sample_id"].removeprefix("box"))
            image = np.random.default_rng(number).normal(number % 2 * 100, 10, (1, 8, 8, 8))
            return Sample(
                row["sample_id"], row["patient_id"], image.astype(np.int16), data_kind="phantom",
                labels={"is_bright": number % 2},
            )
    ''',
    "scripts/quorum/tasks/toy.py": '''
        """Tell bright boxes from dark ones."""

        import pandas as pd
        import torch

        from quorum.training import task


        class Task(task.Task):
            ARRAYS = ("image",)
            COLUMNS = (*task.Task.COLUMNS, "is_bright")

            def cut(self, store, draw):
                image, answer = store.arrays["image"], store.columns["is_bright"]
                return image[draw.sample] / 100, answer[draw.sample]

            def loss(self, run, batch):
                return torch.mean((run.predict(batch[0]).mean((1, 2, 3, 4)) - batch[1]) ** 2)

            def validate(self, predict, store):
                answer = predict(store.arrays["image"] / 100).mean((1, 2, 3, 4))
                return {"loss": float(torch.mean((answer - store.columns["is_bright"]) ** 2))}

            def score(self, predict, store, model):
                answer = predict(store.arrays["image"] / 100).mean((1, 2, 3, 4))
                return pd.DataFrame({"brightness": answer})
    ''',
    "scripts/quorum/tasks/segmentation/losses/toy.py": '''
        """A loss."""

        SOURCE = "made for this test"


        def loss(logits, target, counts):
            return (logits - target).abs().mean()
    ''',
    "scripts/quorum/report/sections/toy.py": '''
        """How bright boxes are."""

        from quorum.report.tables import Section

        TITLE = "Boxes"
        PLACES = {"models": 5}
        NEEDS = ("toy_scores",)


        def section(inputs):
            return Section("", {"count": len(inputs.tables["toy_scores"])})
    ''',
    "workflow/report/sections/toy.html.j2": "<p>{{ values.count }} boxes were judged.</p>",
    "workflow/schemas/tables/toy_scores.yaml": """
        table: toy_scores
        made_by: score_experiment
        meaning: one row per box and run
        columns:
          - run
          - sample_id
          - patient_id
          - {name: brightness, dtype: number, unit: null, nullable: false, meaning: the answer}
    """,
    "config/experiments/toy.yaml": """
        # Boxes.
        task: {name: toy}
        network: {name: unet3d, channels: [4, 8], strides: [2], num_res_units: 1}
        crop_vox: [8, 8, 8]
        training_crop_vox: null
        max_shift_vox: [0, 0, 0]
        losses: {toy: 1.0}
        max_steps: 4
        validate_every_steps: 2
    """,
    "config/toy.yaml": """
        source: {kind: toy, num_patients: 6}
        plan_shards: {num_shards: 2}
        split_patients: {test_fraction: 0.0, num_folds: 3}
        experiments: [toy]
    """,
}


@pytest.mark.slow
def test_a_toy_data_set_task_and_loss_run_to_the_report_with_nothing_else_touched(project):
    for name, text in TOYS.items():
        assert not (project / name).exists()
        (project / name).write_text(textwrap.dedent(text).lstrip())
    done = snakemake(project, "--configfile", "config/toy.yaml", "--cores", "2")
    assert done.returncode == 0, done.stdout[-3000:] + failed_logs(project)
    scores = pd.read_csv(project / "results/score_experiment/toy/toy_scores.csv")
    assert len(scores) > 0
    page = (project / "results/write_report/models.html").read_text()
    assert f"{len(scores)} boxes were judged." in page
