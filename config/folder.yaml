# A folder of your own images. The planner chooses the recipe from them and the budget.
#   quorum train --data my_folder
# Results are in results/studies, in a folder of the same name. The experiments are unet if there are
# masks, and classes if there are classes; for others, add --config 'experiments=[segresnet]'.
# This first run takes minutes. For a better model, add: --config 'train_model={budget: 6}'
make_samples:
  shape_vox: null

# As in nnU-Net, a run trains on all folds but one, which isn't used for model selection. There is no
# locked test set, unless the folder has one, or you set test_fraction. With fewer than 50 patients, all
# are used for training, unless you set run_folds.
# A classifier is a linear probe, which is cheap to score on all folds.
split_patients:
  test_fraction: 0

train_model:
  has_validation_fold: false
  budget: 1
  # Fine-tuning hasn't reliably beaten a classifier's linear probe. To try it, set this to 0.
  fine_tuning_budget: null

# Occlusion maps take a minute with a pretrained classifier. To get them too, extend this list.
explain_predictions:
  methods: [grad_cam, cam, intrinsic]
