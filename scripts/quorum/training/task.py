"""The interface between the training loop and its tasks, with defaults for most tasks.

A task is a file or folder of `quorum.tasks` with a class `Task` derived from this one. In the order
of a run, it builds the network, draws and cuts batches, computes the loss, validates the network
and calibrates the model. Tasks with other update steps (adversarial networks, contrastive
divergence) override `step`.
"""

import torch

from quorum.networks import build_network, count_inputs
from quorum.networks.blocks.joined import NUM_FEATURES, join_columns, join_encoder
from quorum.training.added_inputs import widths_of
from quorum.training.batches import draw_batch
from quorum.training.crops import read_crops, training_crop
from quorum.training.precision import choose_speed

# Of the iteration that brings a matrix's singular values close to 1 (Jordan 2024).
NEWTON_SCHULZ, NUM_ITERATIONS = (3.4445, -4.775, 2.0315), 5


class Muon(torch.optim.AdamW):
    """AdamW, but kernels take orthogonalised steps of the same length: they learn in fewer steps.

    torch.optim.Muon takes no convolutions, and computes in bf16, which many CPUs only emulate.
    Source: Jordan 2024, kellerjordan.github.io/posts/muon; Liu 2025 (arXiv 2502.16982).
    """

    @torch.no_grad()
    def step(self):
        """Update the kernels, and leave the other weights to AdamW."""
        (group,), (a, b, c) = self.param_groups, NEWTON_SCHULZ
        for weight in group["params"]:
            if weight.grad is None or weight.shape[2:].numel() == 1:
                continue
            if not (state := self.state[weight]):
                state.update(step=torch.zeros(()), exp_avg=torch.zeros_like(weight))
            mean = state["exp_avg"].lerp_(weight.grad, 1 - group["betas"][0])
            step = weight.grad.lerp(mean, group["betas"][0]).flatten(1)
            step = step / step.norm().clamp(min=1e-12)
            for _ in range(NUM_ITERATIONS):
                square = step @ step.T
                step = a * step + (b * square + c * square @ square) @ step
            step = 0.2 * max(step.shape) ** 0.5 * step.view(weight.shape)
            weight -= group["lr"] * (step + group["weight_decay"] * weight)
            weight.grad = None
        super().step()


class Task:
    """A task, configured by a plan; a trained model is one too.

    ARRAYS and COLUMNS are the shard datasets that it needs besides store.COMMON. BEST is the result
    of `validate` that selects the best weights, and whether `max` or `min` is best.
    """

    ARRAYS, COLUMNS = ("image", "readers", "coverage"), ()
    BEST = ("loss", "min")

    def __init__(self, plan: dict):
        self.plan, self.settings = plan, plan["settings"]

    def select(self, samples, indices: list, where: str) -> list:
        """Return the samples that the task can use; it may add columns. `where` is for messages."""
        return indices

    def num_image_channels(self) -> int:
        """Return the number of input channels for the image and its position."""
        return count_inputs(self.settings["inputs"], self.plan.get("num_channels", 1))

    def num_inputs(self) -> int:
        """Return the number of the network's input channels, without clinical data."""
        return self.num_image_channels()

    def num_outputs(self) -> int:
        """Return the number of the network's output channels."""
        return 1

    def build(self, seed: int, device: str = "cpu"):
        """Return the plan's network, initialised from the seed and laid out for a device."""
        torch.manual_seed(seed)
        block = self.settings["network"]
        dimensions = block.get("dimensions", 3)
        layout = choose_speed(self.settings["speed"], device).layout(dimensions)
        network = self.build_joined(block)
        if clinical := self.plan.get("clinical"):
            widths, first = list(widths_of(clinical).values()), self.num_image_channels()
            join_columns(network, widths, self.num_outputs(), first=first)
        if dimensions == 3 and any(isinstance(one, torch.nn.Conv2d) for one in network.modules()):
            return network  # convolutions over slices don't have the layout of volumes
        return network.to(memory_format=layout)

    def build_joined(self, block: dict):
        """Return a block's network, with an encoder's features as inputs if the plan has one."""
        encoder, count = self.plan.get("encoder"), self.num_inputs()
        if not encoder:
            return build_network(block, count, self.num_outputs())
        network = build_network(block, count + NUM_FEATURES, self.num_outputs())
        return join_encoder(network, encoder, self.plan.get("num_channels", 1), count)

    def optimizers(self, network) -> list:
        """Return the optimizers; a group's optional `rate_factor` multiplies its learning rate."""
        block = self.settings["optimizer"]
        options = {"lr": block["learning_rate"], "weight_decay": block["weight_decay"]}
        if block["name"] == "sgd":
            options |= {"momentum": block["momentum"], "nesterov": block["momentum"] > 0}
            return [torch.optim.SGD(network.parameters(), **options)]
        kind = Muon if block["name"] == "muon" else torch.optim.AdamW
        return [kind(network.parameters(), **options)]

    def draw(self, store, *, seed: int, number: int, ranks: tuple):
        """Return the draw of batch `number` on rank `ranks[0]` of `ranks[1]`: a pure function."""
        crop_vox = training_crop(self.settings)
        return draw_batch(store, self.settings, crop_vox, seed=seed, number=number, ranks=ranks)

    def read(self, store, draw) -> tuple:
        """Return a store with what `cut` needs, and the draw for it; workers do this early."""
        return read_crops(store, draw, training_crop(self.settings))

    def cut(self, store, draw):
        """Return the batch of a draw, on the store's device, as expected by `loss`."""
        raise NotImplementedError

    def loss(self, run, batch):
        """Return the loss of a batch; `run.predict` returns the network's float32 output."""
        raise NotImplementedError

    def step(self, run, batches) -> dict:
        """Do one update with the accumulated batches; return numbers for the history.

        `run.backward` adds gradients, `run.update` steps an optimizer. Each batch, from `cut`, is
        created when needed. The numbers are `loss`, and its parts as `loss_<name>`.
        """
        losses = [run.backward(self.loss(run, batch)) for batch in batches]
        run.update(run.optimizers[0])
        return {"loss": sum(losses) / len(losses)}

    def validate(self, predict, store) -> dict:
        """Return measures on the validation fold; `predict` maps inputs to float32 output."""
        raise NotImplementedError

    def finish(self, network, stores: tuple) -> dict:
        """Change the best weights, for tasks that need more; return more content of the model."""
        return {}

    def calibrate(self, predict, stores: tuple) -> tuple:
        """Return the model's content besides its weights, and notes for the record."""
        return {}, {}

    def score(self, predict, store, model: dict):
        """Return a DataFrame with the rows of each sample in a model's held-out fold."""
        raise NotImplementedError

    def explained(self, scores) -> dict:
        """Return the positive samples of `score`, each with the network's output to explain."""
        raise NotImplementedError

    def summarize(self, scores, *, resamples: int, seed: int) -> dict:
        """Return tables by schema name, computed from the scores of all runs.

        The scores are the rows of `score` with experiment, fold, seed, data_kind, sample_id and
        patient_id; `resamples` and `seed` are for the bootstrap over patients.
        """
        return {f"{self.settings['task']['name']}_scores": scores}
