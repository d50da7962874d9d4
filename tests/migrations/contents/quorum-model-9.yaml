ClassificationCalibration:
- class_weights
- diameter.intercept
- diameter.slope
- diameter.threshold
- map_verdicts.auroc
- map_verdicts.is_shown
- negative_class
- thresholds
DetectionCalibration:
- intercept
- min_probability
- slope
DiameterBaseline:
- intercept
- slope
- threshold
KnownNodules:
- ratings
- sample_id
- volume_mm3
MapVerdict:
- auroc
- is_shown
NoduleCalibration:
- cross_entropy_by_temperature
- flipped.dice_by_postprocess
- flipped.is_flipped
- flipped.postprocess
- flipped.threshold
- flipped.validation_dice
- plain.dice_by_postprocess
- plain.is_flipped
- plain.postprocess
- plain.threshold
- plain.validation_dice
- temperature
OperatingPoint:
- dice_by_postprocess
- is_flipped
- postprocess
- threshold
- validation_dice
RatingCalibration:
- concept_weights
- known.ratings
- known.sample_id
- known.volume_mm3
WholeImageCalibration:
- core_rule.min_probability
- core_rule.min_size_vox
- is_flipped
- keeps_specks
- largest_component
- largest_component_gains
- min_confidences
- min_lesion.diameter_mm
- min_lesion.has_voxel_limit
- never_absent
- poorly_segmented
- thresholds
- validation_dice
keys:
- calibration
- module_digests
- numbers
- patients
- run.classes
- run.clinical.mean
- run.clinical.spread
- run.clinical.values
- run.data_kind
- run.domain.channels.darkest
- run.domain.channels.median
- run.domain.channels.width
- run.domain.max_extent_mm
- run.domain.max_tilt_deg
- run.domain.min_extent_mm
- run.domain.structures.is_3d
- run.domain.structures.is_often_truncated
- run.domain.structures.plausible_vox
- run.domain.structures.size_vox
- run.encoder.dimensions
- run.encoder.name
- run.experiment
- run.fold
- run.has_findings
- run.image_unit
- run.legend.background
- run.legend.channels.has_air
- run.legend.channels.has_bright_spots
- run.legend.channels.has_fat
- run.legend.channels.magnitude
- run.legend.channels.name
- run.legend.channels.name_in_file
- run.legend.channels.unit
- run.legend.common_size_px
- run.legend.findings
- run.legend.grid_channel
- run.legend.has_numbered_channels
- run.legend.has_skipped_slices
- run.legend.has_spacing
- run.legend.identical_channels
- run.legend.ignored
- run.legend.image_patterns
- run.legend.is_stated_organ
- run.legend.object_kind
- run.legend.planes
- run.legend.positive_class
- run.legend.readers
- run.legend.registers_channels
- run.legend.repeats
- run.legend.structures.is_invented
- run.legend.structures.is_lesion
- run.legend.structures.label
- run.legend.structures.name
- run.legend.structures.values
- run.num_channels
- run.num_folds
- run.num_readers
- run.seed
- run.spacing_zyx_mm
- run.structures
- run.whole_image_sizes.max_px
- run.whole_image_sizes.median_px
- run.whole_image_sizes.min_px
- weights
network alexnet:
- 2D 16 tensors 4cb42fd6980f
- 3D 16 tensors 24f1d10f1048
network attention_unet:
- 2D 151 tensors a83e90949cd4
- 3D 151 tensors 5ddd4d3bb0fb
network autoencoder:
- 2D 4 tensors 795314efc6cb
- 3D 4 tensors 885cc00bb916
network bixnas:
- 2D 185 tensors b1c153efda1c
- 3D 185 tensors aac82f0675a3
network boltzmann:
- 2D 3 tensors 8522d2503db5
- 3D 3 tensors e2a8c0397870
network centre_map:
- 3D 58 tensors bb77343a2c5a
network class_map:
- 2D 50 tensors 49b8443acdd6
- 3D 50 tensors 993090bd59a9
network compact_unet:
- 2D 58 tensors b5dc4266947e
- 3D 58 tensors bb77343a2c5a
network contrastive:
- 2D 55 tensors 6fa56b1f3305
- 3D 55 tensors a976f566eda6
network deeplabv3:
- 2D 49 tensors c09200fc29e5
- 3D 49 tensors c3b1a0677303
network dense:
- 2D 2 tensors 718b94e1fe8f
- 3D 2 tensors 4f3e30ca3dc3
network dinov2_classifier:
- 2D 222 tensors 8fff14b81dab
network dinov2_probe:
- 2D 228 tensors 9391b74e3f26
- 3D 228 tensors 126a44a7bfe1
network dinov2_segmenter:
- 2D 252 tensors 3a1e9fcfcab0
network dynunet:
- 2D 118 tensors 6b62b3343a38
- 3D 118 tensors 94401782e560
network efficientnet_lite:
- 2D 296 tensors 5d795898695c
- 3D 296 tensors 710bf4ea4a7c
network encoder_unet:
- 2D 57 tensors 44803815ea14
- 3D 57 tensors 19a6d6a19009
network fcn:
- 2D 42 tensors f6690e0a6d37
- 3D 42 tensors 97bed8bc1195
network googlenet:
- 2D 344 tensors f8e4ba533ec3
- 3D 344 tensors 96e16eac9359
network highresnet:
- 2D 63 tensors c29694c167fe
- 3D 63 tensors cf49ccfbaedd
network hrnet:
- 2D 86 tensors d450aa9e983c
- 3D 86 tensors 5bd173879c6e
network inpainting_unet:
- 2D 36 tensors b170031619d7
- 3D 36 tensors 0bd4245543c4
network lenet:
- 2D 10 tensors c14f8b7c6346
- 3D 10 tensors 8a8f4170dda8
network local_detector:
- 3D 44 tensors d0ce6e7c5fa9
network masked:
- 2D 53 tensors 1082691bff6e
- 3D 53 tensors 4333a40b63b8
network maxpool_unet:
- 2D 82 tensors 392f4091e77e
- 3D 82 tensors 8dba57d94f93
network mctrans:
- 2D 302 tensors e37e5b556574
network measured:
- 3D 8 tensors de5baaf9f3d7
network mednext:
- 2D 228 tensors 34aa8a9f88f5
- 3D 228 tensors 6ac559151365
network normalized_inputs:
- 2D 1037 tensors 076723a634ba
network octave_unet:
- 2D 52 tensors 77c5c8dedd83
- 3D 52 tensors 9c4b3452aeba
network position_unet:
- 2D 59 tensors 29e532eb97da
- 3D 59 tensors 8145bdb5e067
network prob_unet:
- 2D 175 tensors c70e34d6b493
- 3D 135 tensors f13a3ab249b2
network pspnet:
- 2D 36 tensors 60c433c09406
- 3D 36 tensors 9d0b54d96251
network recurrent:
- 3D 57 tensors 6613bd5107b3
network red_cnn:
- 2D 20 tensors f638603cd14e
- 3D 20 tensors 7b88b953ecb1
network residual:
- 2D 8 tensors 4faca19517e6
- 3D 8 tensors 0d7ab99fde9a
network resnet:
- 2D 122 tensors 8081d0023a72
- 3D 122 tensors 541c48782479
network retinanet:
- 3D 98 tensors 170712083b25
network segnet:
- 2D 50 tensors a3ef7c960c39
- 3D 50 tensors 157ca3732729
network segresnet:
- 2D 83 tensors a9a40efce745
- 3D 83 tensors 8edd5f596b6b
network strided_unet:
- 2D 49 tensors 1c7a52f0f99c
- 3D 49 tensors f2348f217f47
network swin_unetr:
- 2D 159 tensors 6cff0a8d35dd
- 3D 159 tensors 3ba916db8755
network transfuse:
- 2D 597 tensors 60177fa7bf06
network two_stage_detector:
- 3D 76 tensors e312c0c4b444
network unetplusplus:
- 2D 148 tensors 3fd6fd7e32de
- 3D 148 tensors 717d970cbe68
network unetr:
- 2D 194 tensors 5ab3a47a32b4
- 3D 194 tensors 55e9951fb1a7
network vgg:
- 2D 54 tensors c1e5dafb9c5a
- 3D 54 tensors 047b7de507cf
network vnet:
- 2D 150 tensors ec6591b6f8e5
- 3D 150 tensors 988ed986280f
network xprotonet:
- 2D 328 tensors dc9dea1f2a13
- 3D 328 tensors 89243382a155
