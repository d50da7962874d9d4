# yaml-language-server: $schema=../workflow/schemas/config.schema.json
#
# The default study: phantom DICOM series, simulated from the real readers' contours.
#
# A configuration lists only what it changes. Every setting, with its default, unit and meaning, is
# listed in docs/reference/settings.md; the code starts at scripts/quorum/study_config.py. For example:
#
#   select_nodules: {num_patients: 20}
#   train_model: {max_steps: 2000, optimizer: {learning_rate: 0.001}}
#   experiments: [threshold, unet, segresnet]
source:
  kind: phantom
