# Defects that would harm users; the first forty follow the data flow. plant_defects.py plants each one
# alone (replaces `old` by `new` in a file) and runs the tests that should catch it.

# Annotations and cohort
- name: Contours are transposed (rows and columns swapped)
  file: scripts/quorum/data/datasets/lidc/xml_parser.py
  old: is_inclusion, tuple(rows), tuple(columns))
  new: is_inclusion, tuple(columns), tuple(rows))
  tests: [tests/steps/filter/test_read_xml.py::test_contours_are_rows_and_columns_as_they_stand]

- name: One reader is counted twice in the same nodule
  file: scripts/quorum/data/datasets/lidc/reader_grouping.py
  old: 'if has_reader_twice or is_forbidden:'
  new: 'if is_forbidden:'
  tests: [tests/data/datasets/test_reader_grouping.py::test_fragments_are_not_joined_when_most_others_see_two]

- name: Nodules with exactly the smallest number of readers are dropped from the cohort
  file: scripts/quorum/data/splits/criteria.py
  old: '>= config.min_annotations'
  new: '> config.min_annotations'
  tests:
    - tests/steps/filter/test_select_nodules.py::test_the_default_keeps_897_and_says_where_the_others_went

- name: Malignancy labels are inverted, suspicious nodules are called unsuspicious
  file: scripts/quorum/data/datasets/lidc/ratings.py
  old: SUSPICIOUS if average > MIDDLE else UNSUSPICIOUS
  new: SUSPICIOUS if average < MIDDLE else UNSUSPICIOUS
  tests: [tests/steps/filter/test_label_malignancy.py::test_each_rule_gives_its_label_to_the_same_ratings]

# Images
- name: A series whose slices are seen from above is stacked upside down
  file: scripts/quorum/images/dicom/series_geometry.py
  old: '= normal if normal[2] >= 0 else -normal'
  new: '= normal'
  tests: [tests/steps/download/test_check_images.py::test_slices_seen_from_above_are_stacked_towards_the_head]

- name: Images with ImageOrientationPatient -1 0 0 0 -1 0 come out mirrored
  file: scripts/quorum/images/scans.py
  old: flip_array(hu, flips), flip_array(is_padding, flips), geometry.part(box), cube
  new: hu, is_padding, geometry.part(box), cube
  tests: [tests/data/datasets/test_nodules.py::test_every_covered_voxel_is_where_its_lps_position_says]

- name: HU are wrong where slices differ in their rescale intercept
  file: scripts/quorum/images/dicom/pixels.py
  old: hu[index] = stored[box] * np.float64(row.slope) + row.intercept
  new: hu[index] = stored[box] * np.float64(row.slope) + slices["intercept"].iloc[0]
  tests:
    - tests/steps/download/test_check_images.py::test_each_slice_has_its_own_rescale_and_only_the_box_is_returned

- name: A gap of missing slices is filled with invented image
  file: scripts/quorum/images/geometry.py
  old: halves = np.where(are_gaps(steps, spacing_mm), np.nan, steps / 2)
  new: halves = steps / 2
  tests:
    - tests/images/test_geometry.py::test_a_slice_reaches_half_its_spacing_to_each_side_even_beside_a_gap

# Masks and consensus
- name: Masks are shifted by one voxel against the image
  file: scripts/quorum/data/samples/reader_masks.py
  old: PlacedArray(readers, start)
  new: PlacedArray(readers, start + 1)
  tests: [tests/data/datasets/test_nodules.py::test_masks_lie_on_the_image_that_they_segment]

- name: Nodules lose volume when their masks are resampled
  file: scripts/quorum/images/resampling.py
  old: return highest_voxels(share, max(1, count))
  new: return share > 0.5
  tests: [tests/images/test_resampling.py::test_a_mask_keeps_its_volume]

- name: The majority of four readers needs three of them instead of two
  file: scripts/quorum/agreement/voting.py
  old: max((num_readers + 1) // 2, 1)
  new: num_readers // 2 + 1
  tests: [tests/agreement/test_consensus.py::test_known_levels_of_four_readers]

- name: A reader is compared with a majority that includes that same reader
  file: scripts/quorum/agreement/voting.py
  old: other_readers = readers & ~readers.dtype.type(1 << left_out)
  new: other_readers = readers
  tests: [tests/agreement/test_voting.py::test_the_majority_of_the_others_leaves_the_reader_out]

# Shards and splits
- name: Nodules that can't be cut out vanish without a reason
  file: scripts/samples/make_samples.py
  old: dropped_rows.append(dropped_row(entry, dropped, source))
  new: continue
  tests: [tests/data/datasets/test_nodules.py::test_no_nodule_vanishes_without_a_reason]

- name: The number of shards changes the order of nodules, and with it the trained model
  file: scripts/quorum/data/splits/split.py
  old: 'return sorted(indices, key=samples.stable_id)'
  new: return indices
  tests: [tests/data/splits/test_run_parts.py::test_the_order_of_shards_changes_no_order_of_samples]

- name: Two scans of one patient land in different folds
  file: scripts/quorum/data/splits/stratification.py
  old: indicators.groupby(samples["patient_id"].to_numpy(dtype=object))
  new: indicators.groupby(samples["images"].str[0].to_numpy(dtype=object))
  tests: [tests/steps/train/test_split_patients.py::test_patients_with_two_scans_are_in_one_part]

- name: The validation fold is trained on as well
  file: scripts/quorum/data/splits/split.py
  old: 'for k in range(num_folds) if k not in held_out]'
  new: 'for k in range(num_folds) if k != fold]'
  tests:
    - tests/data/splits/test_run_parts.py::test_parts_of_a_run_cover_all_folds_once_and_never_the_test_part

- name: The locked test set is scored without a frozen analysis plan
  file: scripts/evaluate/score_segmentations.py
  old: 'if run.part == TEST_PART:'
  new: 'if run.part == TEST_PART and frozen_plan:'
  tests:
    - tests/steps/evaluate/test_score_segmentations.py::test_the_test_set_needs_a_frozen_plan_and_each_access_is_logged

# Batches and losses
- name: Augmentation flips the image and leaves the mask as it is
  file: scripts/quorum/learning/training/crops.py
  old: index = cropper.flat_index(coordinates, cropper.whole)
  new: index = cropper.flat_index(_coordinates(crop_vox, images.device), cropper.whole)
  tests: [tests/learning/training/test_batches.py::test_image_and_masks_flip_together]

- name: Several GPUs train on the same nodules instead of sharing them
  file: scripts/quorum/learning/training/batches.py
  old: visits = key.global_number * batch_size
  new: visits = key.number * batch_size
  tests: [tests/learning/training/test_batches.py::test_an_epoch_visits_every_nodule_once_over_all_ranks]

- name: Voxels that were never scanned are used as background in training
  file: scripts/quorum/learning/tasks/segmentation/loss.py
  old: is_counted = counted > 0
  new: is_counted = counted >= 0
  tests: [tests/learning/tasks/test_losses_and_targets.py::test_uncovered_voxels_change_no_loss_and_get_no_gradient]

# Training, resume and checkpoints
- name: A resumed run repeats a step
  file: scripts/quorum/learning/training/loop.py
  old: first=self.state.step
  new: first=max(0, self.state.step - 1)
  tests: ['tests/learning/training/test_resume.py::test_sigterm_within_a_validation[1]']

- name: A resumed run forgets the state of its optimizer
  file: scripts/quorum/learning/training/optimizers.py
  old: 'optimizer.load_state_dict(optimizer.state_dict() | {"state": saved["state"]})'
  new: pass
  tests: ['tests/learning/training/test_resume.py::test_sigterm_within_a_validation[1]']

- name: A corrupt checkpoint is loaded, or stops the run permanently
  file: scripts/quorum/learning/training/checkpoints.py
  old: if path.stem.endswith(_digest(content))
  new: if path.is_file()
  tests: [tests/learning/training/test_checkpoints.py::test_a_torn_checkpoint_falls_back_to_the_one_before]

- name: Two runs with one seed differ, since dropout is not seeded
  file: scripts/quorum/learning/training/loop.py
  old: _seed_dropout(key.torch_seed(Stream.DROPOUT), self.device)
  new: torch.seed()
  tests: [tests/steps/train/test_train_model.py::test_the_seed_alone_changes_the_run]

- name: The averaged weights (EMA) are computed and never used
  file: scripts/quorum/learning/training/loop.py
  old: self.task.monitor, self.average.module)
  new: self.task.monitor, self.network)
  tests: [tests/learning/training/test_loop.py::test_the_kept_weights_are_the_average_of_those_of_every_step]

- name: The last weights are kept instead of the best
  file: scripts/quorum/learning/training/state.py
  old: if self.best is None or sign * monitored > sign * self.best["value"]
  new: if monitor.metric in metrics
  tests: [tests/learning/training/test_loop.py::test_the_first_processes_dice_is_what_all_go_by]

- name: A model file from a stranger runs code when it is loaded
  file: scripts/quorum/learning/training/model_files.py
  old: torch.load(path, weights_only=True, map_location="cpu")
  new: torch.load(path, weights_only=False, map_location="cpu")
  tests: [tests/learning/training/test_model_files.py::test_a_model_file_that_holds_code_is_refused_and_runs_none]

# Prediction, scores and statistics
- name: Test-time flips are averaged without being flipped back
  file: scripts/quorum/results/prediction/graphs/point_segmenter.py
  old: values.flip(axes) if axes else values
  new: values
  tests: [workflow/extensions/ct_reader/tests/prediction/test_predict_nodules.py::test_position_clinical_data_and_crf_are_applied_as_in_evaluation]

- name: Everything outside the predicted mask is scored as nodule
  file: scripts/quorum/results/prediction/prediction_files.py
  old: (masks.table.T[which] > 0)
  new: (masks.table.T[which] == 0)
  tests:
    - tests/steps/evaluate/test_score_segmentations.py::test_there_is_a_row_for_every_nodule_and_pair

- name: Predictions are scored against another nodule when shards come in another order
  file: scripts/quorum/results/prediction/prediction_files.py
  old: indices = [samples.index_of[name] for name in self.sample_id]
  new: indices = list(range(len(self.sample_id)))
  tests:
    - tests/steps/evaluate/test_score_segmentations.py::test_there_is_a_row_for_every_nodule_and_pair

- name: HD95 is too low, the better of its two directions is reported
  file: scripts/quorum/metrics/masks.py
  old: return max(float(np.percentile(distances, PERCENTILE)) for distances in pair.distances_mm)
  new: return min(float(np.percentile(distances, PERCENTILE)) for distances in pair.distances_mm)
  tests: [tests/agreement/test_measures.py::test_distances_are_monais]

- name: A model that finds nothing gets a better mean distance
  file: scripts/quorum/agreement/measures.py
  old: return worst
  new: return np.nan
  tests: [tests/agreement/test_scoring.py::test_an_empty_mask_costs_the_cubes_diagonal]

- name: Confidence intervals are too narrow, nodules are resampled instead of patients
  file: scripts/quorum/metrics/bootstrap.py
  old: sum_by_patient(terms, known_patients)
  new: sum_by_patient(terms, range(len(terms)))
  tests: [tests/metrics/test_bootstrap.py::test_whole_patients_are_resampled]

# Report and exports
- name: The report of a phantom run doesn't say that its images are simulated
  file: workflow/report/page.html.j2
  old: '{% if data_label.is_simulated %}<p class="banner simulated"'
  new: '{% if false %}<p class="banner simulated"'
  tests:
    - tests/steps/report/test_write_report.py::test_a_phantom_is_labelled_in_every_page_table_figure_and_picture

- name: Exported masks are mirrored in series with ImageOrientationPatient -1 0 0 0 -1 0
  file: scripts/quorum/images/series_masks.py
  old: return PlacedArray(flip_array(resampled, flips), np.array(stored_start))
  new: return PlacedArray(resampled, np.array(stored_start))
  tests:
    - tests/cli/test_export_masks.py::test_phantom_masks_lie_where_the_cubes_do_rotated_or_with_a_gap

# Downloads
- name: A file damaged during the download counts as complete
  file: scripts/quorum/data/download/manifest.py
  old: if stored.md5 and _md5_file(path) != stored.md5
  new: if not _md5_file(path)
  tests: [tests/faults/test_archive_faults.py::test_a_wrong_md5_of_any_one_file_fails_the_download]

- name: A downloaded archive writes files outside its folder
  file: scripts/quorum/data/download/nbia.py
  old: checked_file_name(member.filename, "the archive")
  new: member.filename
  tests: [tests/faults/test_archive_faults.py::test_a_member_that_leaves_the_folder_is_refused]

# Configuration and command line
- name: A misspelled key of the configuration is ignored
  file: scripts/quorum/core/settings.py
  old: extra="forbid"
  new: extra="ignore"
  tests:
    - tests/config/test_settings.py::test_a_misspelling_in_an_experiment_is_named_with_the_nearest

- name: A failed step ends with exit status 0, and the pipeline goes on
  file: scripts/quorum/core/command_line.py
  old: EXIT_INPUT_ERROR = 1
  new: EXIT_INPUT_ERROR = 0
  tests: [tests/core/test_command_line.py::test_an_input_error_becomes_one_sentence_and_status_1]

- name: A failed step leaves a partial file that counts as complete
  file: scripts/quorum/core/files.py
  old: raise_for_disk_error(error, path)
  new: os.replace(temporary, path)
  tests: [tests/core/test_files.py::test_an_error_leaves_the_old_file_and_nothing_else]

# Twenty defects in what each study's own whole run, or a test on SLURM, would have met.
- name: "Studies: no network learns, because no optimizer takes a step"
  file: scripts/quorum/learning/training/step.py
  old: self._scaler.step(optimizer)
  new: pass
  tests: [tests/workflow/test_tiny_run.py::test_the_network_has_learned]

- name: "Studies: the final model leaves out the last fold"
  file: scripts/quorum/jobs/study.py
  old: fold{self.config.split_patients.num_folds}_seed
  new: fold{self.config.split_patients.num_folds - 1}_seed
  tests: [tests/workflow/test_dry_runs.py::test_the_final_model_holds_out_no_fold]

- name: "Studies: the ensemble on the test set has only its first member"
  file: scripts/quorum/jobs/inputs/runs.py
  old: '{run}/model.pt", [wildcards.experiment])'
  new: '{run}/model.pt", [wildcards.experiment])[:1]'
  tests: [tests/workflow/test_dry_runs.py::test_the_ensemble_has_the_models_of_all_folds_and_seeds]

- name: "Studies: pretrained_lungs lists series that it may not use"
  file: scripts/quorum/data/download/idc_index.py
  old: return series[series["series_uid"].isin(series_list["series_uid"])]
  new: return series
  tests: [tests/steps/download/test_list_dataset.py::test_the_scans_to_paste_into_are_in_the_index_and_have_no_nodule]

- name: "Studies: the whole brain tumour lacks its oedema"
  file: workflow/extensions/other_modalities/quorum_other_modalities/datasets/brain/regions.py
  old: necro|edema|enhanc
  new: necro|enhanc
  tests: [workflow/extensions/other_modalities/tests/test_other_modalities.py::test_brain_tumours_come_as_dicom_with_a_series_per_channel]

- name: "Studies: nlst501 keeps nodules that only some readers segmented"
  file: scripts/quorum/data/datasets/nlst501/nodules.py
  old: 'if num_reads < NUM_READS:'
  new: 'if num_reads < 1:'
  tests: [tests/data/datasets/test_nlst501.py::test_nodules_without_one_mask_per_read_are_dropped_with_their_reason]

- name: "Studies: streamed images are never deleted"
  file: scripts/quorum/jobs/inputs/data.py
  old: else temp(path)
  new: else path
  tests: [tests/workflow/test_scheduling.py::test_streaming_keeps_two_shards_on_disk_and_needs_no_solver]

- name: "Studies: MedMNIST's published test set is trained on"
  file: workflow/extensions/medmnist/quorum_medmnist/datasets/medmnist/__init__.py
  old: published_part=part,
  new: published_part=None,
  tests: [workflow/extensions/medmnist/tests/test_medmnist.py::test_each_kind_of_set_is_downloaded_and_read]

- name: "Studies: LUNA16's subsets aren't its folds"
  file: scripts/quorum/data/datasets/luna16/scans.py
  old: published_part=path.parent.name.replace("subset", "fold"),
  new: published_part=None,
  tests: [tests/workflow/test_paper_studies.py::test_the_subsets_of_luna16_are_its_folds]

- name: "Studies: a baseline occupies a GPU of the cluster"
  file: workflow/rules/train.smk
  old: '# Measured: 680 MB and 22 s for 476 real nodules.'
  new: '**ON_GPU,'
  tests: [tests/slurm/test_profile.py::test_only_networks_ask_for_gpus_and_set_resources_overrides_a_trainings_request]

- name: "Studies: a detector is scored without the cluster's GPU"
  file: workflow/rules/topics/other_tasks.smk
  old: "**ON_GPU,\n        # Measured: 2.0 GB and 14 minutes"
  new: '# Measured: 2.0 GB and 14 minutes'
  tests: [tests/slurm/test_profile.py::test_the_rules_that_count_against_gpus_are_those_that_start_python_for_one]

- name: "Studies: a cancelled job on SLURM is never submitted again"
  file: workflow/profiles/slurm/config.yaml
  old: 'retries: 2'
  new: 'retries: 0'
  tests: [tests/cli/test_doctor.py::test_the_rules_own_times_must_fit_the_partitions]

- name: "Studies: a rule passes a flag that its step doesn't have"
  file: workflow/rules/topics/other_tasks.smk
  old: ' judges='
  new: ' judge_models='
  tests: ["tests/workflow/test_studies.py::test_a_study_that_gets_its_own_data_plans_beside_the_default_run[ladder]"]

- name: "Studies: the ladder names an experiment that doesn't exist"
  file: workflow/extensions/self_supervised/config/studies/ladder.yaml
  old: '- encoder_masked'
  new: '- encoder_masks'
  tests: ["tests/workflow/test_studies.py::test_a_study_that_gets_its_own_data_plans_beside_the_default_run[ladder]"]

- name: "Studies: the ladder's crop doesn't fit its networks"
  file: workflow/extensions/self_supervised/config/studies/ladder.yaml
  old: 'crop_vox: [32, 32, 32]'
  new: 'crop_vox: [30, 30, 30]'
  tests: ["tests/workflow/test_studies.py::test_a_studys_networks_fit_its_crops[ladder]"]

- name: "Studies: from_pretrained is scored on patients that its start has learned from"
  file: workflow/extensions/ct_reader/config/studies/from_pretrained.yaml
  old: 'held_out_in: results/studies/pretrained/split_patients/splits.csv'
  new: 'held_out_in: null'
  tests: [tests/workflow/test_studies.py::test_from_pretrained_uses_only_patients_that_its_starting_weights_held_out]

- name: "Studies: the digits' hidden units learn a thousand times too slowly"
  file: workflow/extensions/textbook/config/experiments/hidden_units.yaml
  old: 'learning_rate: 0.3,'
  new: 'learning_rate: 0.0003,'
  tests: [tests/workflow/test_studies.py::test_digits_are_classified_about_as_well_as_by_scikit_learn_and_reported]

- name: "Studies: SegNet's encoder never learns"
  file: workflow/extensions/network_zoo/quorum_network_zoo/networks/segnet/model.py
  old: self.pool(stage(features))
  new: self.pool(stage(features).detach())
  tests: ["tests/learning/networks/test_network_catalogue.py::test_logits_have_the_size_of_the_input_and_every_parameter_a_gradient[segnet-(1, 64, 96)]"]

- name: "Studies: an exported classifier pools over the wrong cells"
  file: scripts/quorum/results/export/onnx.py
  old: start = cell * side // self.num_cells
  new: start = cell * (side // self.num_cells)
  tests: [tests/results/export/test_onnx.py::test_pooling_to_a_grid_that_divides_no_side_is_pytorchs]

- name: "Studies: predictions fail on a GPU"
  file: scripts/quorum/results/prediction/torch_backend.py
  old: return values.cpu().numpy(force=True)
  new: return values.numpy()
  tests: [tests/learning/training/test_gpu_jobs.py::test_a_gpu_trains_and_predicts_like_the_cpu]
