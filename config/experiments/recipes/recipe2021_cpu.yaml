# recipe2021 for a few hours on a CPU: 3,000 of its 20,000 steps, which are 24,000 crops.
recipe_of: recipe2021
max_steps: 3000
validate_every_steps: 250
