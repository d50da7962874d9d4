"""Make nodules from a description with a generative adversarial network (GAN).

The painter works in one step; a critic learns to tell its nodules from real ones, and knows their
descriptions.
"""

import torch
from torch.nn.functional import softplus

from quorum.networks import build_network
from quorum.tasks import generation

SOURCE = "Goodfellow 2014 (arXiv 1406.2661); Isola 2017, pix2pix (arXiv 1611.07004) for the L1 loss"
MAKES = ("nodules",)
KEYS = {"judge": None, "pixel_weight": 10.0}
CRITIC = {"name": "class_map", "channels": [32, 64, 96], "strides": [2, 2, 2], "block": "plain"}


class Task(generation.Task):
    """As in the task `generation`, without intermediate steps."""

    def build(self, seed: int, device: str = "cpu"):
        """Return the painter, with the critic as its attribute."""
        network = super().build(seed, device)
        block = CRITIC | {"dimensions": self.settings["network"].get("dimensions", 3)}
        network.critic = build_network(block | {"dropout": 0.0}, self.num_inputs(), 1)
        return network

    def optimizers(self, network) -> list:
        """Return one optimizer for the painter, and one for the critic."""
        rate = self.settings["optimizer"]["learning_rate"]
        critic = list(network.critic.parameters())
        own = {id(weight) for weight in critic}
        painter = [weight for weight in network.parameters() if id(weight) not in own]
        return [torch.optim.Adam(part, rate, betas=(0.5, 0.999)) for part in (painter, critic)]

    def step(self, run, batches) -> dict:
        """Update the critic, then the painter, each with all batches."""
        batches, totals = list(batches), {"loss": 0.0, "loss_critic": 0.0}
        for image, ball, words, _ in batches:
            made = self.paint(run.predict, image, words, None).detach()
            real, fake = (self.judged(run, one, ball, words) for one in (image, made))
            totals["loss_critic"] += run.backward((softplus(-real) + softplus(fake)).mean())
        run.update(run.optimizers[1])
        for image, ball, words, _ in batches:
            made = self.paint(run.predict, image, words, None)
            gap = ((made - image).abs() * ball).sum() / ball.sum()
            fake = softplus(-self.judged(run, made, ball, words)).mean()
            weight = self.settings["task"]["pixel_weight"]
            totals["loss"] += run.backward(fake + weight * gap)
        run.update(run.optimizers[0])
        return {name: value / len(batches) for name, value in totals.items()}

    def judged(self, run, image, ball, words):
        """Return the critic's logits: above 0 for real nodules."""
        never = torch.zeros(len(image), device=image.device)
        return run.network.critic(self.seen(image, image, ball, words, never))
