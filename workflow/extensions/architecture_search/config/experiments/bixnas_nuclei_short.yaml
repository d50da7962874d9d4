# bixnas_nuclei for a CPU: a twentieth of its pixels, on smaller crops, with a learning rate that falls to 0.
recipe_of: bixnas_nuclei
training_crop_vox: [1, 256, 256]
max_shift_vox: [0, 128, 128]
batch_size: 4
max_steps: 3600
schedule: {name: cosine, decay: 0.0}
