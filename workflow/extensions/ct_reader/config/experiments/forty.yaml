# Sweep: masks from about 40 nodules, from scratch and from pretrained_segmentation's run of fold 0.
sweep:
  start_from.weights: [results/studies/pretrained/train_model/pretrained_segmentation/fold0_seed0/model.pt, null]
training_patients: 19
max_steps: 400
network: {name: compact_unet}
batch_size: 6
optimizer: {learning_rate: 0.005}
