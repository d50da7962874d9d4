# Handwritten digits and the networks that students learn first: 1797 digits from scikit-learn.
#   make run ARGS="--configfile workflow/extensions/textbook/config/studies/digits.yaml"
# For MNIST's 70,000, name the folder of its four files, and train for longer:
#   --config 'source={root: my_folder}' 'pathvars={results: results/studies/mnist}'
#     'split_patients={num_folds: 6}' 'train_model={max_steps: 10000}'
# Finally, score its 10,000 test digits: 'judge_fifth_reader={opens_test_set: true}'
pathvars:
  results: results/studies/digits

source:
  kind: digits

make_samples:
  spacing_mm: [1, 1, 1]
  shape_vox: null

split_patients:
  test_fraction: 0.0

train_model:
  task: {name: classification, label: class}
  intensity_window: [0.0, 255.0]
  crop_vox: auto
  training_crop_vox: null
  max_shift_vox: [0, 0, 0]
  flip_axes: []
  intensity: {max_shift: 0.0, max_scale: 0.0, noise_std: 0.0}
  batch_size: 32
  max_steps: 1000
  validate_every_steps: 1000
  checkpoint_every_steps: 1000
  optimizer: {learning_rate: 0.01, weight_decay: 0.001}
  ema_decay: 0.0
  has_validation_fold: false

# No activation maps: the report draws the weights themselves.
explain_predictions:
  methods: []

experiments:
  # Without labels, then probed with some.
  - autoencoder
  - autoencoder_stacked
  - autoencoder_sparse
  - rbm
  - dbn
  - dbm
  # With all labels.
  - perceptron
  - softmax
  - hidden_units
  - hidden_units_squared
  - convolutions
  - convolutions_only
  # With 100 labels, from scratch and after learning without labels.
  - few_digits
