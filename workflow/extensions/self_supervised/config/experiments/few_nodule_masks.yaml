# Sweep: nodules' masks from few labels, from scratch and from self-supervised encoders.
network: {name: encoder_unet}
sweep:
  training_patients: [0.1, 0.25, 0.5, null]
  start_from.weights:
    - experiment:encoder_autoencoder
    - experiment:encoder_masked
    - experiment:encoder_contrastive
    - experiment:encoder_recurrent
    - null
flip_axes: [y, x]
batch_size: 4
max_steps: 400
