"""Learn to segment as the readers did: a nodule around a given point, or whole images."""

import functools
from collections.abc import Callable, Mapping, Sequence

import torch
from torch import Tensor, nn

from quorum.agreement.voting import reader_indices
from quorum.chest.rating_scales import RATINGS, TEXTURES
from quorum.config.losses import LossTerm
from quorum.config.task import DownsamplingTaskConfig
from quorum.core.errors import InputError, check_name
from quorum.data.samples.shards import SampleSet
from quorum.learning.networks import HasSegmentationLoss
from quorum.learning.networks.blocks.downsampling import downsample_inputs
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.learning.networks.compact_unet.model import CompactUNet
from quorum.learning.tasks.segmentation import SegmentationConfig, nodules, whole_images
from quorum.learning.tasks.segmentation.batch import (
    AnySegmentationBatch,
    CategoricalBatch,
    SegmentationBatch,
)
from quorum.learning.tasks.segmentation.calibration import (
    NoduleCalibration,
    WholeImageCalibration,
    calibrate_nodules,
    calibrate_whole_images,
    thresholds_to_try,
)
from quorum.learning.tasks.segmentation.hard_shapes import has_hard_shape
from quorum.learning.tasks.segmentation.loss import (
    BatchLoss,
    output_levels,
    presence_logits,
    presence_loss,
    supervised_loss,
)
from quorum.learning.tasks.segmentation.point_sampling import SampledPoints
from quorum.learning.tasks.segmentation.softmax import ClassLabels, LabelNeeds
from quorum.learning.tasks.segmentation.targets import label_needs, make_targets, num_heads
from quorum.learning.tasks.segmentation.training_dice import TrainingDice
from quorum.learning.training.batches import BatchKey, BatchSpec, Stream
from quorum.learning.training.copies import to_device
from quorum.learning.training.crops import crop_batch
from quorum.learning.training.precision import Predict
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import LabelCrops, Store, Stores, consensus_column
from quorum.learning.training.task import (
    AnyTask,
    Calibration,
    Metrics,
    Monitor,
    Task,
    TrainingContext,
    declares_capturable,
)

# A nodule whose mean rating of texture is lower is ground glass.
_GROUND_GLASS_BELOW = TEXTURES.edges[0]
# A nodule fills about 2 % of its crop. Starting there saves steps (Lin 2017, arXiv 1708.02002).
_PRIOR_LOGIT = -4.0
# A shorter trial might never leave that start, and would end without any mask to show.
_MIN_STEPS_FOR_PRIOR = 200


class SegmentationTask[CalibrationT: Calibration](Task[AnySegmentationBatch, CalibrationT]):
    """What nodules and whole images share: the targets and the loss."""

    monitor = Monitor("dice", "max")

    def __init__(self, run: RunSpec) -> None:
        super().__init__(run)
        names = run.structures or [structure.name for structure in run.legend.structures[:1]]
        self._training_dice = TrainingDice(names or ["nodule"], run.settings, "Dice")
        self._dice_counts: Tensor | None = None
        self._label_needs = LabelNeeds()
        self.columns = (*self.columns, consensus_column(run.consensus))

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the samples that have masks.

        Raises:
            InputError: If none has.
        """
        selected = [index for index in indices if samples.num_readers[index]]
        if not selected:
            raise InputError(
                f"a segmentation model can't be trained or scored, because the {len(indices)} "
                f"samples of {part_name} have no masks",
                "labelled cases in every fold",
                "add masks for more cases, or lower split_patients.num_folds in your config file",
            )
        return selected

    def num_outputs(self) -> int:
        """Return one channel per label, or per label and reader."""
        return self.run.num_labels * num_heads(self.settings.target, self.run.num_readers)

    def build_network(self, seed: int, device: str = "cpu") -> nn.Module:
        """Return the run's network, whose outputs are each structure's logits.

        The compact U-Net starts by predicting background.
        """
        network = super().build_network(seed, device)
        is_trial = self.settings.max_steps < _MIN_STEPS_FOR_PRIOR
        for part in network.modules():
            if not is_trial and isinstance(part, CompactUNet) and part.head.bias is not None:
                nn.init.constant_(part.head.bias, _PRIOR_LOGIT)
        return network

    def before_training(self, store: Store) -> None:
        """Note what a softmax's labels need, so that they have the same shapes in every batch."""
        if self.settings.activation == "softmax" and not self.run.legend.object_kind:
            self._label_needs = label_needs(store, self.run)

    def make_batch(self, store: Store, spec: BatchSpec) -> AnySegmentationBatch:
        """Return the crops of a batch, with the targets of all structures."""
        crops = crop_batch(store, spec, self.settings.train_crop_vox, self.settings)
        if self.run.legend.object_kind:
            # The label map's values are the borders and cores, in the order of the outputs.
            classes = crops.labels.values[:, None].long()
            shares = crops.is_valid[:, None].float()
            is_labelled = crops.is_valid.new_ones(len(classes), self.run.num_labels)
            labels = ClassLabels(classes, shares, is_labelled, has_unlabelled=False)
            return CategoricalBatch(crops.inputs, labels)
        # Targets are made for the few rows of the label tables, and then looked up for the voxels.
        maps = crops.labels
        if self.settings.target == "consensus":
            tables = store.consensus_tables(self.run.consensus, spec.sample)
            maps = LabelCrops.of_consensus(crops.masks, tables)
        table = maps.table
        batch_size, num_values, num_structures = table.shape
        drawn_by = store.drawn_by[spec.sample].expand(batch_size, num_structures)
        targets = make_targets(
            self.settings.target,
            table.mT.reshape(-1, num_values, 1, 1),
            present=drawn_by.flatten(),
            sampled_reader=spec.reader.repeat_interleave(num_structures),
            num_readers=self.run.num_readers,
        )
        if self.settings.activation == "softmax" and self.run.structures:
            by_value = targets.values.reshape(batch_size, num_structures, -1, num_values)
            has_reader = targets.has_reader.reshape(batch_size, num_structures, -1)
            labels = ClassLabels.of(maps, by_value, has_reader, crops.is_valid, self._label_needs)
            return CategoricalBatch(crops.inputs, labels)
        target = maps.look_up(targets.values.reshape(batch_size, -1, num_values).mT)
        has_reader = to_device(targets.has_reader.reshape(batch_size, -1, 1, 1, 1), target.device)
        counted = crops.is_valid[:, None].float() * has_reader
        return SegmentationBatch(crops.inputs, target, counted)

    def shown_maps(self, batch: AnySegmentationBatch) -> list[Tensor]:
        """Return the crops, and their targets with a shade for each structure."""
        if isinstance(batch, CategoricalBatch):
            rows_per_crop = len(batch.labels.classes) // len(batch.inputs)
            return [batch.inputs, batch.labels.classes[::rows_per_crop, :1]]
        numbers = torch.arange(batch.target.shape[1], device=batch.target.device)
        shades = 1 + numbers.view(-1, 1, 1, 1)
        return [batch.inputs, (batch.target * batch.counted * shades).amax(1, keepdim=True)]

    def loss(self, trainer: TrainingContext, batch: AnySegmentationBatch) -> Tensor:
        """Run the network, and return the weighted sum of `settings.losses`."""
        if isinstance(trainer.network, HasSegmentationLoss):
            return self._own_loss(trainer, trainer.network, batch)

        # With progressive resizing, the network sees smaller crops at first.
        network = self.settings.network
        crop_vox = self.settings.train_crop_vox
        resized_vox = network.resized_crop(crop_vox, trainer.step, self.settings.max_steps)
        is_resized = resized_vox != crop_vox
        inputs = resize_to(batch.inputs, resized_vox) if is_resized else batch.inputs
        outputs = trainer.predict(inputs)
        final, *auxiliary = output_levels(outputs)
        if is_resized:
            final = resize_to(final, crop_vox)

        # A coarse head is judged at one voxel of each block.
        targets = batch
        if final.shape[2:] != batch.inputs.shape[2:]:
            points = SampledPoints(final.shape[2:], batch.inputs.shape[2:], final.device)
            final = points.interpolate(final)
            targets = batch.at(points)

        may_compile = all(map(declares_capturable, self.settings.losses.values()))
        measure = _compiled_measure() if trainer.speed.is_compiled and may_compile else _measure
        loss, self._dice_counts = measure(
            targets,
            trainer.losses,
            [final, *auxiliary],
            trainer.progress,
            network.output_weights,
            # A GPU counts in every step, so that all its steps are alike.
            counts_dice=not final.is_cpu or self._training_dice.is_due(trainer.step),
        )
        total = _log_terms(trainer, loss)
        if (logits := presence_logits(outputs)) is not None:
            term = network.presence_weight * presence_loss(logits, *batch.presence())
            trainer.log_term("present_classes", term)
            total = total + term
        return total

    def after_step(self, number: int) -> None:
        """Add some steps to the Dice that the log shows."""
        if self._dice_counts is not None and self._training_dice.is_due(number):
            self._training_dice.add(number, self._dice_counts)

    def _own_loss(
        self, trainer: TrainingContext, network: HasSegmentationLoss, batch: AnySegmentationBatch
    ) -> Tensor:
        """Return the loss of a network that computes it itself, and may add terms of its own."""
        if isinstance(batch, CategoricalBatch):
            raise InputError(
                f"the network {self.settings.network.name} has a loss of its own, which doesn't "
                "work with a softmax (`activation: softmax` in your training settings)",
                "a sigmoid output, which predicts each structure independently",
                "set train_model.activation to sigmoid",
            )

        def criterion(logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
            loss = supervised_loss(trainer.losses, logits, target, counted)
            return _log_terms(trainer, loss)

        # This bypasses `trainer.predict`, which otherwise sets the precision and memory format.
        with trainer.speed.autocast():
            inputs = batch.inputs.contiguous(memory_format=trainer.speed.memory_format())
            return network.segmentation_loss(inputs, batch.target, batch.counted, criterion)


class NoduleTask(SegmentationTask[NoduleCalibration]):
    """Segment the nodule at the centre of a cube."""

    is_capturable = True

    def __init__(self, run: RunSpec, config: SegmentationConfig) -> None:
        super().__init__(run)
        if max(config.downsampling) > 1:
            raise InputError(
                "the setting task.downsampling is for whole images, but this study segments one "
                "lesion in a small cube around it",
                "cubes at their full resolution",
                "remove task.downsampling from the experiment's YAML file; for larger voxels, set "
                "make_samples.spacing_mm in your config file",
            )
        self.config = config
        self._hard_sample_ids: set[str] = set()
        if config.favours_ground_glass:
            self.columns = (*self.columns, "ratings")

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the samples that have masks, and note those with a hard shape."""
        selected = super().select(samples, indices, part_name)
        if self.config.favours_hard_shapes:
            self._hard_sample_ids |= {
                samples.sample_id[index]
                for index in selected
                if has_hard_shape(samples.array("image", index)[0], samples.readers(index)[0] > 0)
            }
        return selected

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return a random batch spec, which begins with one nodule of each favoured kind.

        The nodules of a kind take turns from batch to batch.
        """
        spec = super().sample_batch(store, key)
        for position, rows in enumerate(self._favoured_rows(store)):
            row = rows[key.global_number % len(rows)]
            spec.sample[position] = row
            # The new sample may lack the sampled reader, so take its first reader.
            spec.reader[position] = reader_indices(store.columns["reader_bits"][row])[0]
        return spec

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the mean Dice at the probability 0.5."""
        return {"dice": nodules.mean_dice(predict, store, self.run)}

    def calibration_type(self) -> type[NoduleCalibration]:
        """Return the class of what `calibrate` returns."""
        return NoduleCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> NoduleCalibration:
        """Choose the temperature, the threshold and the post-processing."""
        return calibrate_nodules(predict, stores.validation, self.run)

    def _favoured_rows(self, store: Store) -> list[list[int]]:
        """Return the rows of each favoured kind of nodule that the store has."""
        ground_glass = []
        if self.config.favours_ground_glass:
            texture = store.columns["ratings"][:, RATINGS.index("texture")].nanmean(1)
            ground_glass = (texture < _GROUND_GLASS_BELOW).nonzero()[:, 0].tolist()
        hard = [row for row, name in enumerate(store.sample_id) if name in self._hard_sample_ids]
        return [rows for rows in (ground_glass, hard) if rows]


class WholeImageTask(SegmentationTask[WholeImageCalibration]):
    """Segment named structures anywhere in an image."""

    columns: tuple[str, ...] = ("places",)
    is_capturable = True

    def __init__(self, run: RunSpec) -> None:
        super().__init__(run)
        if run.legend.object_kind:
            run.experiment.check_objects()
            # The Dice of borders and cores would pass for that of masks, which boxes don't have.
            self.monitor = Monitor("overlap", "max")
            self._training_dice = TrainingDice(run.structures, run.settings, "overlap")
        for name in self.settings.largest_component:
            check_name(
                name,
                run.structures,
                "structure",
                "list only structures of your masks in the setting train_model.largest_component",
            )
        for name in self.settings.try_largest_component:
            remedy = (
                "list only structures of your masks in the setting "
                "train_model.try_largest_component"
            )
            check_name(name, run.structures, "structure", remedy)
        if self.settings.lesion_crop_share:
            self.columns = (*self.columns, whole_images.LESION_CENTERS)
        # The `validation_dice` of the last validation, of the best one, and of the final weights.
        self._last_dice: Tensor | None = None
        self._best_dice: Tensor | None = None
        self._final_dice: Tensor | None = None
        self._best_weights: Mapping[str, Tensor] = {}

    def select(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the samples that have masks, and find their lesions if crops are to show them."""
        if self.settings.lesion_crop_share and whole_images.LESION_CENTERS not in samples.columns:
            samples.columns[whole_images.LESION_CENTERS] = whole_images.lesion_centers(samples)
        return super().select(samples, indices, part_name)

    def build_network(self, seed: int, device: str = "cpu") -> nn.Module:
        """Return the run's network, which applies `task.downsampling` itself."""
        network = super().build_network(seed, device)
        config = self.settings.task
        if isinstance(config, DownsamplingTaskConfig) and max(config.downsampling) > 1:
            downsample_inputs(network, config.downsampling)
        return network

    def sample_batch(self, store: Store, key: BatchKey) -> BatchSpec:
        """Return a random batch spec, in which some crops are near the foreground."""
        spec = super().sample_batch(store, key)
        generator = key.rng(Stream.LOCATIONS)
        crop_vox = self.settings.train_crop_vox
        if self.settings.is_private:
            whole_images.oversample_independently(spec, store, crop_vox, generator)
        else:
            whole_images.oversample_foreground(spec, store, crop_vox, generator)
        if self.settings.lesion_crop_share:
            whole_images.oversample_lesions(spec, store, self.settings, generator)
        return spec

    def validate(self, predict: Predict, store: Store) -> Metrics:
        """Return the mean Dice at the probability 0.5, in crops that show every structure."""
        thresholds = thresholds_to_try(self.run)
        self._last_dice = whole_images.validation_dice(predict, store, self.run, thresholds)
        at_one_half = self._last_dice[..., thresholds.index(0.5)]
        return {self.monitor.metric: whole_images.mean_dice(at_one_half)}

    def on_best_validation(self, weights: Mapping[str, Tensor]) -> None:
        """Keep its Dice, from which the thresholds will be chosen."""
        self._best_weights, self._best_dice = weights, self._last_dice

    def finish(self, network: nn.Module, predict: Predict, stores: Stores) -> WholeImageCalibration:
        """Calibrate, without predicting again if this process has validated the same weights."""
        weights = network.state_dict()
        is_same = all(weights[name].cpu().equal(best) for name, best in self._best_weights.items())
        self._final_dice = self._best_dice if is_same else None
        return super().finish(network, predict, stores)

    def calibration_type(self) -> type[WholeImageCalibration]:
        """Return the class of what `calibrate` returns."""
        return WholeImageCalibration

    def calibrate(self, predict: Predict, stores: Stores) -> WholeImageCalibration:
        """Choose each structure's threshold. Predictions will use a flip if the training did."""
        calibration = calibrate_whole_images(predict, stores.validation, self.run, self._final_dice)
        return calibration.replace(
            largest_component=self.settings.largest_component,
            is_flipped=bool(self.settings.flip_axes),
        )


def create(run: RunSpec, config: SegmentationConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    if run.structures:
        return WholeImageTask(run)
    return NoduleTask(run, config)


def _measure(
    batch: AnySegmentationBatch,
    losses: Mapping[str, LossTerm],
    levels: Sequence[Tensor],
    progress: Tensor,
    output_weights: Sequence[float],
    *,
    counts_dice: bool,
) -> tuple[BatchLoss, Tensor | None]:
    """Return the loss of a network's `output_levels` and, if asked for, their `dice_counts`."""
    counts = batch.dice_counts(levels[0].detach()) if counts_dice else None
    return batch.loss(losses, levels, progress, output_weights), counts


@functools.cache
def _compiled_measure() -> Callable[..., tuple[BatchLoss, Tensor | None]]:
    return torch.compile(_measure, dynamic=False)


def _log_terms(trainer: TrainingContext, loss: BatchLoss) -> Tensor:
    for name, term in loss.terms.items():
        trainer.log_term(name, term)
    return loss.total
