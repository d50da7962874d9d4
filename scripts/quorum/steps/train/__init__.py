"""Split the patients, plan each experiment, and train it for each fold and seed."""
