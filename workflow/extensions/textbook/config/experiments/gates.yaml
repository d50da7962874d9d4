# A perceptron with two inputs, which learns one logic gate at a time (rule learn_gates).
network: {name: dense, grid: 1, dense: []}
task: {name: perceptron}
intensity_window: [0.0, 1.0]
crop_vox: [1, 1, 1]
training_crop_vox: null
batch_size: 4
max_steps: 200
optimizer: {learning_rate: 0.05, weight_decay: 0.0}
schedule: {name: constant, warmup_steps: 0}
