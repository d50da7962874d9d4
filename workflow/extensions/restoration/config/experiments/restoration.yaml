# Each image of a folder, turned into its target. The planner chooses the other settings.
task: {name: image_to_image}
