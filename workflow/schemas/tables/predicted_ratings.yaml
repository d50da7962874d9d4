table: predicted_ratings
made_by: predict
meaning: "one row per nodule in a new chest CT and rating: what radiologists are expected to say"
columns:
  - {columns_of: predicted_boxes, only: [image, finding]}
  - {name: rating, dtype: string, meaning: "one of LIDC-IDRI's nine; malignancy is a suspicion, not a diagnosis"}
  - {name: mean, dtype: number, nullable: true, meaning: "the radiologists' expected mean"}
  - {name: spread, dtype: number, nullable: true, meaning: "their expected standard deviation"}
  - {name: lowest, dtype: number, nullable: true, meaning: "lowest mean of any run; missing for one run"}
  - {name: highest, dtype: number, nullable: true, meaning: "highest mean of any run"}
  - {name: category, dtype: string, nullable: true, meaning: "for calcification and internal structure, the commonest answer instead"}
  - image_warnings
