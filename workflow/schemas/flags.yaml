# Flags of the scripts, by name, with argparse's options. What a script reads or writes as a table is
# described by the table's schema; what has another meaning in each script, by that script.

# Files
about: {help: "list_samples/about.json: the source, the samples' structures, fields and voxel size"}
certificate: {help: "this machine's certificate (name.pem), with its key beside it (name.key)"}
checkpoints: {help: folder for the state of a training that may be killed}
datasets: {help: "config/datasets.yaml, the register of public collections"}
benchmarks: {help: "Snakemake's folder of benchmarks"}
detection-model: {help: "model.pt for the task detection (config/pasted_nodules.yaml)"}
diagnosis: {help: "tcia-diagnosis-data-2012-04-20.xls"}
frozen-plan: {help: "plan.json of freeze_plan, without which the test set stays locked"}
index: {help: "another release's idc_index.parquet (default: of the package idc-index-data)"}
looks: {help: folder that logs each use of the test set}
model: {help: model.pt of train_model}
models: {help: "model.pt of train_model, for every run"}
outline-model: {help: "model.pt of a network whose only input is the image"}
overrides: {help: "config/overrides.csv, reviewed decisions"}
plan: {help: "plan of an experiment (plan_experiment) or of the analysis (config/analysis_plan.yaml)"}
previous: {help: "an earlier scan of the same patient, a folder or volume"}
predictions: {help: HDF5 of predict_samples}
rating-model: {help: "model.pt for the task rating (config/rating.yaml)"}
records: {help: record.json of every run}
resume: {help: folder of checkpoints to resume from; it must match}
server-certificate: {help: "the server's certificate (.pem)"}
shards: {help: "every shard of samples, HDF5 (workflow/schemas/shard.md)"}
start: {help: "model.pt to start from, instead of start_from"}
viewer: {help: "NiiVue's script"}
xml: {help: "the collection's XML files: its zip, a tar, or a folder"}

# Settings
attempts: {type: integer, help: attempts in a row without a new file}
batch-size: {type: integer, help: samples per step}
bootstrap-resamples: {type: integer, help: bootstrap resamples}
click-offsets-mm: {type: number, help: "distance of each click from the nodule's centre [mm]"}
concurrent-shards: {type: integer, help: shards on the disk at a time}
consensus: {help: which consensus of the readers is the reference}
count: {type: integer, help: how many to make}
criteria: {type: json, help: the block select_nodules of the configuration as JSON}
crop-vox: {type: integer, nargs: 3, help: "size of the crop around a nodule's click (z, y, x)"}
data: {metavar: FOLDER, help: folder of your own images (HOWTO.md)}
dataset: {help: name in config/datasets.yaml}
devices: {type: integer, help: "GPUs per machine, if any"}
disk-budget-gb: {type: number, help: "most disk space to take [GB]"}
epochs: {type: integer, help: "epochs; 0 is nnU-Net's own schedule"}
experiment: {help: "the experiment's name"}
flips: {choices: ["True", "False"], help: whether to average over flipped images}
fold: {type: integer, help: "the run's fold, which is held out"}
generations: {type: integer, help: generations of evolution}
iterations-per-epoch: {type: integer, help: batches per epoch}
line-mbit: {type: number, help: "speed of downloads [Mbit/s]"}
loading: {choices: [auto, memory, workers], help: "keep samples in memory, or read them with workers; auto: in memory if they fit"}
max-findings: {type: integer, help: "how many findings of boxes and whole scans to list; marks are all listed"}
max-spacing-deviation: {type: number, help: "how far steps between slices may differ, as a share"}
max-viewer-nodules: {type: integer, help: "how many nodules the viewer has (default: all)"}
max-tilt-deg: {type: number, help: "how far slices may be tilted [degrees]"}
max-megavoxels: {type: number, help: "a chosen voxel size grows until all images together have no more"}
memory-mb: {type: integer, help: "memory limit [MB] (default: what is free)"}
minutes: {type: number, help: "time limit for joining, and for a site's round"}
nodes: {type: integer, help: number of machines}
noise-hu: {type: number, help: "standard deviation of the noise [HU]"}
num-folds: {type: integer, help: number of folds}
num-nodules: {type: integer, help: how many nodules to explain}
num-scored: {type: integer, help: validation nodules to score}
num-shards: {type: integer, help: number of shards}
overlap: {type: number, help: "overlap of the windows, from 0 to below 1"}
patch-vox: {type: integer, nargs: 3, help: "size of the patches that occlusion covers (z, y, x)"}
population: {type: integer, help: candidates per generation}
resamples: {type: integer, help: bootstrap resamples}
results: {help: the results folder}
root: {help: "folder that the files' paths are relative to"}
seed: {type: integer, help: seed of everything that is drawn at random}
series-uid: {help: "which series to use, if there are several"}
server: {help: "host:port of serve_sites, to train as one of its sites"}
shape-vox: {type: integer, nargs: 3, help: "size of cut-outs (z, y, x); without it, samples are whole images"}
site: {help: what the list of samples knows that names a site}
spacing-mm: {type: number, nargs: 3, help: "voxel size (z, y, x); by default chosen from the images' headers"}
stall-s: {type: number, help: "timeout without a new byte [s]"}
staple-padding-vox: {type: integer, help: margin around the outlines for STAPLE}
steps: {type: integer, help: training steps per phase}
test-fraction: {type: number, help: share of the samples in the test set}
threads: {type: integer, help: CPU threads}
wait-s: {type: number, help: "how long to wait for jobs left behind by a killed run [s]"}
width-mm: {type: number, help: "width of the cubes that are cut out [mm] (default: any)"}
workers: {type: integer, help: files downloaded at a time}
