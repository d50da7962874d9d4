"""The training that `--study full` plans for volumes with organs, and two such volumes."""

import torch
from needs import ROOT
from task_runs import TaskWithStore

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.yaml_files import load_yaml, merge
from quorum.learning.planning.fingerprint import Fingerprint, StructureFingerprint
from quorum.learning.training.experiments import complete_experiment
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import MemoryStore, consensus_column
from quorum.learning.training.task import create_task

_NUM_PLACES = 16


def full_training(side_vox: int, num_structures: int, **changes) -> TaskWithStore:
    """Return the task for cubic volumes of this side, with changes to the block `train_model`."""
    names = [f"organ{number}" for number in range(num_structures)]
    sizes = dict.fromkeys(("extent_mm", "thickness_mm"), (20, 20, 20))
    places = {"offset": (0, 0, 0), "offset_spread": (0.15,) * 3, "share_in_one_piece": 1}
    fingerprint = Fingerprint(
        **dict.fromkeys(("median_vox", "large_vox", "largest_vox"), (side_vox,) * 3),
        spacing_mm=(1, 1, 1),
        window=(-1000, 400),
        num_cases=20,
        num_structures=num_structures,
        structures=[StructureFingerprint(name=n, num_cases=20, **sizes, **places) for n in names],
        has_exclusive_labels=True,
    )
    block = merge(load_yaml(ROOT / "config/studies/full.yaml")["train_model"], changes)
    settings = TrainingConfig.parse(block, "the study full")
    experiment = Experiment(name="unet", consensus="majority", settings=settings)
    run = RunSpec(experiment=complete_experiment(experiment, fingerprint), structures=names)
    # They exceed the crop, so that rotating it needs a margin.
    return TaskWithStore(create_task(run), _volumes(side_vox * 3 // 2, num_structures))


def _volumes(side_vox: int, num_structures: int) -> MemoryStore:
    """Return two volumes of noise, with a slab of each structure in their middle."""
    labels = torch.zeros(2, *[side_vox] * 3, dtype=torch.uint8)
    first = (side_vox - num_structures) // 2
    labels[..., first : first + num_structures] = torch.arange(1, 1 + num_structures)
    table = torch.eye(1 + num_structures, dtype=torch.uint8)[:, 1:].expand(2, -1, -1)
    image = torch.randint(-1000, 400, labels[:, None].shape, dtype=torch.int16)
    arrays = {"image": image, "label_map": labels, "coverage": torch.ones_like(labels)}
    columns = {
        "num_readers": torch.tensor([1, 1]),
        "coverage_box": torch.tensor([[0, 0, 0, *labels.shape[1:]]] * 2),
        "places": torch.full((2, _NUM_PLACES * num_structures, 6), torch.nan),
        "label_table": table,
        consensus_column("majority"): table,
    }
    return MemoryStore(["a", "b"], arrays, columns)
