"""Compute activation maps for a few nodules, with a sanity check on random weights.

Writes
    --out-maps  HDF5 (see explanation_files.py): map and random, float16 (nodule, method, z, y, x)
                on the stored cube's grid, 0 to 1
Method
    The seed draws nodules among those with a non-empty prediction, at the click nearest to the
    centre. Every method explains the same quantity: the mean logit over the trained network's mask
    (see explain.py). For classifiers: nodules predicted positive, and the logit, which is the mean
    of its map over the crop. The sanity check randomises the last quarter, half, three quarters,
    and all of the layers' weights and repeats the maps: a map that doesn't change explains the
    image, not the network. Occlusion is only repeated with all layers randomised. Classifiers'
    crops are shifted at random, because any map can guess a nodule in the centre.
Source
    Selvaraju 2017 (10.1109/ICCV.2017.74); sanity check: Adebayo 2018 (arXiv 1810.03292).
"""

import numpy as np
import torch

from quorum.cohort.split import samples_of
from quorum.core.command import LOG, log_counts, make_parser, progress, provenance, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole
from quorum.prediction.explain import ClassMap, PooledLogit, check_sanity, evidence_rows
from quorum.prediction.explanation_files import WORDS, write_explanations
from quorum.prediction.map_tests import measure_maps
from quorum.prediction.predict import fitted_network, load_network, open_runs
from quorum.prediction.prediction_files import Predictions
from quorum.samples.reader_masks import paste
from quorum.tasks import make_task
from quorum.training.batches import plain_draw
from quorum.training.devices import CPU, choose_device
from quorum.training.store import load_store


def drawn_answers(path, model: dict, choose) -> tuple:
    """Return the network's masks for chosen nodules, and the number of nodules with an empty mask.

    The masks are a dict from sample_id to z0 y0 x0 of the crop, bool mask in the crop, and None.
    """
    found, answers = Predictions(path), {}
    run = {key: found.run[key] for key in ("experiment", "fold", "seed")}
    if run != {key: model[key] for key in run}:
        raise InputError(
            f"{path} belongs to {run}",
            f"predictions of {model['experiment']}, fold {model['fold']}, seed {model['seed']}",
            "pass the model and predictions of the same run",
        )
    column, chosen = found.central[0], choose(found.sample_id)
    for name in chosen:
        start, stop = found.read("inside_crop", name, column).astype(int).reshape(2, 3)
        mask = found.masks(name, column)[*map(slice, start, stop)]
        if mask.any():
            answers[name] = (start, mask, None)
    return answers, len(chosen) - len(answers)


def positive_answers(model: dict, cubes, splits, choose, seed: int) -> tuple:
    """Return the same for a classifier: crops of nodules predicted positive, with its output."""
    task, fold = make_task(model), f"fold{model['fold']}"
    chosen = task.select(cubes, samples_of(cubes, splits, [fold]), fold)
    network, device = load_network(model, cubes=cubes)
    store = load_store(cubes, chosen, arrays=task.ARRAYS, columns=task.COLUMNS)
    with torch.inference_mode():
        outputs = task.explained(task.score(network, store.to(device), model))
    crop_vox = np.array(model["settings"]["crop_vox"])
    middle = (np.array(cubes.shape_vox) - crop_vox) // 2
    # ASSUME: after shifts by up to a quarter of the crop, most nodules are still inside (choice).
    most, generator = np.minimum(middle, crop_vox // 4), np.random.default_rng(seed)
    answers = {
        name: (middle + generator.integers(-most, most + 1), np.ones(crop_vox, bool), outputs[name])
        for name in choose(sorted(outputs))
    }
    return answers, len(chosen) - len(outputs)


def explain_all(model: dict, cubes, answers: dict, args) -> tuple:
    """Return the methods that the head supports, maps on the cubes' grid, and the tables' rows."""
    networks = [fitted_network(model), make_task(model).build(model["seed"] + args.seed + 1).eval()]
    # Whole crops, as the task cuts them to train.
    task = make_task({**model, "settings": {**model["settings"], "training_crop_vox": None}})
    methods, found = args.methods, {"map": [], "random": []}
    tables = {"sanity": [], "tests": [], "evidence": []}
    for name, (start, mask, output) in progress(answers.items(), "nodules"):
        index = cubes.index_of[name]
        store = load_store(cubes, [index], arrays=task.ARRAYS, columns=task.COLUMNS)
        inputs = task.cut(store, plain_draw([0], start))[0]
        pair = networks if output is None else [ClassMap(one, output) for one in networks]
        *maps, rows = check_sanity(pair, inputs, mask, methods=methods, patch_vox=args.patch_vox)
        methods, who = list(maps[0]), {"sample_id": name}
        tables["sanity"] += [who | row for row in rows]
        for stored, own in zip(found.values(), maps, strict=True):
            stored.append([paste(own[method], start, cubes.shape_vox) for method in methods])
        if output is None:
            continue
        outline = paste(cubes.consensus(index, model["consensus"])[0], -start, mask.shape)
        rows = measure_maps(PooledLogit(pair[0], mask), inputs, maps[0], outline, seed=args.seed)
        if task.num_inputs() > task.num_image_channels():  # the outline is there to be seen
            rows = [row for row in rows if row["test"] in ("deletion", "insertion")]
        who["patient_id"] = str(cubes.patient_id[index])
        tables["tests"] += [who | row for row in rows]
        tables["evidence"] += [who | row for row in evidence_rows(networks[0], inputs, model)]
    for lacking in sorted(set(args.methods) - set(methods)):
        LOG.info("no %s: not supported by the head of %s", WORDS[lacking], model["experiment"])
    shape = len(answers), len(methods), *cubes.shape_vox
    found = {key: np.reshape(maps, shape) for key, maps in found.items()}
    return methods, found, tables


def main(argv=None):
    """Read the run, explain its predictions, write the maps."""
    reads = "plan model predictions? splits shards+ slices?+"
    writes = "sanity=explanation_sanity tests=explanation_tests evidence=prototype_evidence"
    flags = "num-nodules patch-vox seed threads=1"
    parser = make_parser(__doc__, flags, reads=reads, writes=writes, outputs="maps")
    parser.add_argument("--methods", required=True, nargs="+", choices=list(WORDS))
    args = parser.parse_args(argv)
    torch.set_num_threads(args.threads)
    _, cubes, (model,) = open_runs(args, [args.model])
    if model["settings"]["method"] != "network":
        raise InputError(
            f"{model['experiment']} is not a network", "a network", "explain another experiment"
        )

    if choose_device() != CPU:
        LOG.info("the activation maps themselves are computed on the CPU")

    def choose(ids):
        order = np.random.default_rng(args.seed).permutation(len(ids))
        return [ids[k] for k in order[: args.num_nodules]]

    if args.predictions:
        answers, num_other = drawn_answers(args.predictions, model, choose)
    else:
        answers, num_other = positive_answers(model, cubes, args.read("splits"), choose, args.seed)
    methods, found, tables = explain_all(model, cubes, answers, args)
    run = {key: model[key] for key in ("experiment", "fold", "seed")}
    run["data_kind"] = cubes.data_kind
    attributes = {**run, "methods": methods, "made_by": provenance(__file__, args)}
    with write_whole(args.out_maps) as temporary:
        write_explanations(temporary, attributes, sample_id=list(answers), found=found)
    tables = {name: [{**run, **row} for row in rows] for name, rows in tables.items()}
    args.write(__file__, **tables)
    dropped, num_all = {"empty prediction": num_other}, len(answers) + num_other
    log_counts("nodules", came_in=num_all, dropped=dropped, went_out=len(answers))


if __name__ == "__main__":
    run_command(main)
