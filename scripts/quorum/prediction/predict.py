"""Apply trained models: around clicks on nodules, or everywhere in whole images."""

import functools

import numpy as np
import torch

from quorum.baselines.rules import apply_baseline, load_case
from quorum.core.command import progress
from quorum.core.errors import InputError
from quorum.core.model_files import read_models
from quorum.samples.clicks import click_points, crop_starts, nodule_generator
from quorum.samples.shards import open_shards
from quorum.tasks import make_task, read_plan
from quorum.tasks.segmentation.calibrate import crop_probability, flip_sets, pick_answer
from quorum.tasks.segmentation.postprocessing import NONE, STEPS, finish_share
from quorum.tasks.segmentation.whole import whole_shares
from quorum.training.added_inputs import add_clinical, add_positions
from quorum.training.batches import plain_draw
from quorum.training.crops import check_size, cut_batch
from quorum.training.devices import choose_device
from quorum.training.precision import choose_speed
from quorum.training.store import load_store


class WithRates(torch.overrides.TorchFunctionMode):
    """Keep the values of linspace on the device `meta`: Swin UNETR reads its dropout rates."""

    def __torch_function__(self, function, types, args=(), kwargs=None):
        on_cpu = {"device": "cpu"} if function is torch.linspace else {}
        return function(*args, **(kwargs or {}) | on_cpu)


def open_runs(args, paths, task: str | None = None) -> tuple:
    """Return a script's plan, its samples as that plan sees them, and the models at `paths`.

    These must be runs of the plan on such samples, and of the `task` if one is named.
    """
    plan, samples = read_plan(args.plan), open_shards(args.shards)
    models = read_models(paths, plan, samples.data_kind, task or plan["settings"]["task"]["name"])
    add_positions(samples, plan["settings"], args.slices)
    return plan, samples, models


def fitted_network(model: dict):
    """Return a model's network with its weights, on the CPU, in evaluation mode."""
    settings, task = model["settings"], make_task(model)
    try:
        # Needs no memory, however large the settings want it.
        with torch.device("meta"), WithRates():
            task.build(model["seed"]).load_state_dict(model["weights"], assign=True)
        network = task.build(model["seed"])
        network.load_state_dict(model["weights"])
    except (ArithmeticError, LookupError, RuntimeError, TypeError, ValueError) as error:
        raise InputError(
            f"the weights don't fit the network {settings['network']['name']} "
            f"({str(error).splitlines()[0]})",
            "weights of the plan's network",
            "train this experiment again",
        ) from error
    return network.eval()


def ready_network(model: dict, precision: str = "fp32") -> tuple:
    """Return a model's network, from inputs to logits, and its device."""
    device = choose_device().type
    # In bf16, a scan's findings would depend on the machine.
    speed = choose_speed(model["settings"]["speed"] | {"precision": precision}, device)
    return speed.predictor(fitted_network(model).to(device)), device


def load_network(model: dict, *, cubes):
    """Do the same as `ready_network`, in the plan's precision, for cubes that hold a crop.

    The clinical data that it uses are added to the cubes and to every store made from them later.
    """
    check_size(model["settings"], cubes.shape_vox)
    add_clinical(cubes, model.get("clinical"))
    return ready_network(model, model["settings"]["speed"]["precision"])


def network_predictor(model: dict, *, cubes, is_flipped: bool):
    """Return a function from (nodule, clicks) to boxes (n, 6), probabilities and images in them.

    Before post-processing. Each click has one crop around it, shifted to stay in the stored cube.
    """
    settings, (network, device) = model["settings"], load_network(model, cubes=cubes)
    options = {
        "settings": settings,
        "flips": flip_sets(settings["flip_axes"] if is_flipped else []),
        "temperature": model["temperature"],
    }

    def predict(index, clicks):
        store = load_store(cubes, [index], device=device)
        starts = crop_starts(clicks, settings["crop_vox"], cubes.shape_vox)
        share, image = crop_probability(network, store, starts=starts, **options)
        boxes = np.concatenate([starts, starts + np.array(settings["crop_vox"])], axis=1)
        return boxes, share.cpu().numpy(), image.cpu().numpy()

    return predict


def baseline_predictor(model: dict, *, cubes):
    """Return the same function for a baseline, which uses the whole cube; no images."""
    apply = functools.partial(apply_baseline, model["settings"]["method"], model["numbers"])

    def predict(index, clicks):
        shape, share = np.array(cubes.shape_vox), []
        for click in clicks:
            case = load_case(cubes, index, click)
            # The oracle gets the true centre, with the click's error.
            case.center = case.center + (click - clicks[0])
            share.append(apply(case).astype(np.float32))
        boxes = np.tile(np.concatenate([np.zeros(3, int), shape]), (len(clicks), 1))
        return boxes, np.stack(share), share

    return predict


def joint_answer(answers: list) -> dict:
    """Return the threshold and post-processing for an ensemble from those of its models."""
    half = len(answers) / 2
    chosen = [answer["postprocess"].split("+") for answer in answers]
    steps = [step for step in STEPS if sum(step in own for own in chosen) > half]
    threshold = float(np.mean([answer["threshold"] for answer in answers]))
    return {"threshold": threshold, "postprocess": "+".join(steps) or NONE}


def click_outliner(models: list, *, cubes, has_flips: bool, offsets_mm, seed: int) -> tuple:
    """Return how an experiment's models outline a nodule, and their threshold and post-processing.

    The first is a function from a nodule's index to its outlines, one per offset: the click, the
    box (6,) that the models saw, and their mean probability in it, after post-processing.
    """
    if models[0]["settings"]["method"] == "network":
        answers = [pick_answer(model, has_flips) for model in models]
        members = [
            network_predictor(model, cubes=cubes, is_flipped=answer["is_flipped"])
            for model, answer in zip(models, answers, strict=True)
        ]
    else:
        answers, members = models, [baseline_predictor(model, cubes=cubes) for model in models]
    answer = joint_answer(answers)
    steps = {"choice": answer["postprocess"], "threshold": answer["threshold"]}

    def outlines(index):
        clicks = click_points(cubes, index, offsets_mm=offsets_mm, seed=seed)
        boxes, shares, images = zip(*(member(index, clicks) for member in members), strict=True)
        mean = np.mean(shares, axis=0, dtype=np.float64).astype(np.float32)
        for click, box, share, image in zip(clicks, boxes[0], mean, images[0], strict=True):
            yield click, box, finish_share(share, image, point=click - box[:3], **steps)

    return outlines, answer


def image_outliner(models: list, *, samples) -> tuple:
    """Return the same for whole images: one outline per structure, without a click."""
    networks = [load_network(model, cubes=samples) for model in models]

    def outlines(index):
        shares = whole_probability(networks, models[0], samples, index)
        covered = samples.coverage(index) > 0
        return ((np.nan, [0, 0, 0, *samples.shape_vox], share * covered) for share in shares)

    return outlines, {"threshold": np.mean([model["thresholds"] for model in models], axis=0)}


def whole_probability(networks: list, model: dict, samples, index: int) -> np.ndarray:
    """Return the mean probability of an experiment's networks in an image: (structure, z, y, x)."""
    one = load_store(samples, [index], device=networks[0][1])
    return np.mean([whole_shares(predict, one, model["settings"]) for predict, _ in networks], 0)


def num_samples(model: dict) -> int:
    """Return how many segmentations a model samples per nodule; 0 if it is deterministic."""
    settings = model["settings"]
    return settings["network"].get("num_samples", 0) if settings["method"] == "network" else 0


def write_samples(writer, model: dict, *, cubes, chosen: list, seed: int):
    """Sample each nodule's segmentations in the crop of its first click, which is in the writer.

    Random numbers depend on the nodule and `seed`. A segmentation is where a sample's probability
    exceeds one half, for the first head.
    """
    device = choose_device().type
    settings, network = model["settings"], fitted_network(model).to(device)
    for row, k in enumerate(progress(chosen, "nodules sampled")):
        box = writer["inside_crop"][row, 0]
        store = load_store(cubes, [k], device=device)
        draw = plain_draw([0], [box[:3].tolist()])
        inputs = cut_batch(store, draw, tuple(settings["crop_vox"]), settings)[0]
        number = int(nodule_generator(str(cubes.sample_id[k]), seed).integers(2**63))
        with torch.inference_mode():
            logits = network.sample(inputs, torch.Generator().manual_seed(number))
        writer.put_samples(row, box, (logits[:, 0] > 0).cpu().numpy())
