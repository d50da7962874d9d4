# The 14 findings of ChestX-ray14; an image can have several.
task:
  name: classification
  label: [atelectasis, cardiomegaly, consolidation, edema, effusion, emphysema, fibrosis, hernia,
    infiltration, mass, nodule, pleural_thickening, pneumonia, pneumothorax]
