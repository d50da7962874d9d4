# The pretrained segmentation: the default recipe, longer, with more of the rare and hard nodules.
task: {name: segmentation, favours_ground_glass: true, favours_hard_shapes: true}
network: {name: compact_unet}
# Reading enlarges the crop for a nodule that doesn't fit.
crop_vox: [24, 32, 32]
rotation: {probability: 0.5, max_angle_deg: [180, 0, 0]}
scaling: {probability: 0.25, field_of_view: [0.7, 1.3]}
intensity: {max_shift: 40.0, max_scale: 0.12}
batch_size: 6
max_steps: 1800
validate_every_steps: 1800
