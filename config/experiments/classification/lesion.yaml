# Diagnosis of a skin lesion, with clinical data. The study's budget plans the rest.
task: {name: classification, label: class}
clinical: [age, sex, place]
