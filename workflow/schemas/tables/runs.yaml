table: runs
made_by: list_runs
meaning: "one row per run: settings, hardware and outcome; gains are measured on the validation fold that was also used for the choices, so they are optimistic"
columns:
  - run
  - {name: method, dtype: string, unit: null, nullable: false, meaning: network or a baseline's name}
  - {name: network, dtype: string, unit: null, nullable: true, meaning: the network}
  - {name: architecture, dtype: string, unit: null, nullable: true, meaning: "what reports call it, such as 2D U-Net"}
  - {name: target, dtype: string, unit: null, nullable: true, meaning: the label that was learned}
  - {name: losses, dtype: string, unit: null, nullable: true, meaning: the losses with their weights}
  - {name: num_parameters, dtype: integer, unit: null, nullable: false, meaning: number of fitted parameters}
  - {name: num_patients, nullable: true, meaning: patients that it was trained on}
  - {name: num_steps, dtype: integer, unit: null, nullable: false, meaning: optimizer steps done}
  - {name: best_step, dtype: integer, unit: null, nullable: true, meaning: the step whose weights were kept}
  - {name: validation_dice, dtype: number, unit: null, nullable: true, meaning: "mean Dice on the validation fold, with the chosen threshold; for cubes, also with the chosen flips and post-processing"}
  - {name: threshold, dtype: number, unit: null, nullable: true, meaning: minimum probability for a voxel to be inside}
  - {name: postprocess, dtype: string, unit: null, nullable: true, meaning: post-processing steps}
  - {name: temperature, dtype: number, unit: null, nullable: true, meaning: temperature that logits are divided by}
  - {name: is_flipped, dtype: boolean, unit: null, nullable: true, meaning: whether predictions are averaged over flips}
  - {name: gain_flips, dtype: number, unit: null, nullable: true, meaning: Dice on the validation fold with flips minus without}
  - {name: gain_postprocess, dtype: number, unit: null, nullable: true, meaning: Dice on the validation fold with post-processing minus without}
  - {name: training_s, dtype: number, unit: s, nullable: true, meaning: "time in training steps, over all attempts that contributed to the result"}
  - {name: duration_s, dtype: number, unit: s, nullable: false, meaning: time of the last attempt}
  - {name: total_duration_s, dtype: number, unit: s, nullable: true, meaning: "time of all attempts: the last one, and earlier ones up to their last checkpoint"}
  - {name: cpu_s, dtype: number, unit: s, nullable: true, meaning: "processor time of the last attempt, of all its processes and threads"}
  - {name: peak_memory_mb, dtype: integer, unit: MB, nullable: false, meaning: peak resident memory of the process}
  - {name: peak_memory_children_mb, dtype: integer, unit: MB, nullable: true, meaning: "peak resident memory of the largest child process (data loading, other GPUs)"}
  - {name: precision, dtype: string, unit: null, nullable: true, meaning: fp32 or bf16}
  - {name: processor, dtype: string, unit: null, nullable: false, meaning: the CPU}
  - {name: gpu, dtype: string, unit: null, nullable: true, meaning: the GPU}
  - {name: num_gpus, dtype: integer, unit: null, nullable: true, meaning: number of GPUs used for training}
  - {name: gpu_peak_memory_mb, dtype: integer, unit: MB, nullable: true, meaning: peak memory used on the first GPU; empty if there is none}
  - {name: commit, dtype: string, unit: null, nullable: true, meaning: git commit of the code}
  - {name: is_changed, dtype: boolean, unit: null, nullable: true, meaning: whether tracked files differed from that commit}
  - {name: code_digest, dtype: string, unit: null, nullable: false, meaning: digest of the training script and everything it imports}
  - {name: data_sha256, dtype: string, unit: null, nullable: true, meaning: digest of the cubes used for training and validation}
  - {name: diff, dtype: string, unit: null, nullable: false, meaning: the experiment's changes to the block train_model (JSON)}
