table: first_scores
made_by: compare_rounds
meaning: "one row per image and kind of labels, as it was when it was first held out; later runs and fine-tuned studies keep the row"
columns:
  - {name: measure, dtype: string, meaning: "dice for masks, f1 for instances and boxes, or accuracy for classes"}
  - {name: image_digest, dtype: string, meaning: "SHA-256 of the image's files"}
  - {name: labels_digest, dtype: string, meaning: "SHA-256 of its labels"}
  - {name: first_score, dtype: number, meaning: "the networks' mean score, over the structures that the case had"}
