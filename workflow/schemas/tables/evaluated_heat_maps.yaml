table: evaluated_heat_maps
made_by: evaluate
meaning: "one row per image of an external test with a lesion's mask, and heat map of the classifier"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image"}
  - patient_id
  - {name: site, dtype: string, unit: null, nullable: true, meaning: "its site, if the folder names one"}
  - {name: map, dtype: string, unit: null, nullable: false, meaning: "the finding whose heat map it is; `lesion` if the classes exclude each other"}
  - {name: pointing, dtype: boolean, unit: null, nullable: false, meaning: "whether the map has its peak inside the mask"}
  - {name: fixed_point_pointing, dtype: boolean, unit: null, nullable: false, meaning: "whether the mask has the place at which those of the other patients lie most often"}
  - {name: heat_map_dice, dtype: number, unit: null, nullable: false, meaning: "Dice of the mask and the part of the map above half of its peak"}
