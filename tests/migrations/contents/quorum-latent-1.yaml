layout:
- '@data_kind'
- '@schema'
- '@schema_version'
- nodules/*/mask 3D uint8
- nodules/*/mask@start_zyx
- z_mm 1D float64
