# Diagnosis of a skin lesion, with clinical data. The planner chooses the other settings.
task: {name: classification, label: class}
clinical: [age, sex, place]
