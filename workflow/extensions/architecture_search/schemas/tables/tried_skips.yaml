table: tried_skips
made_by: search_skips
meaning: one row per BiX-Net architecture tried in the search, with the supernet's shared weights
columns:
  - {name: generation, dtype: integer, unit: null, nullable: false, meaning: "generation of the evolutionary search, from 0"}
  - {name: validation_dice, dtype: number, unit: null, nullable: false, meaning: "mean Dice on the validation fold at probability 0.5, crop at the cube's centre"}
  - {name: num_skips, dtype: integer, unit: null, nullable: false, meaning: number of skip connections in both directions}
  - {name: decoder_skips, dtype: string, unit: null, nullable: false, meaning: "encoder levels that feed each decoder level, by iteration"}
  - {name: encoder_skips, dtype: string, unit: null, nullable: false, meaning: decoder levels that feed each encoder level in the next iteration}
  - data_kind
