# A training on your own images, sized for about ten minutes of a current data-centre GPU (an estimate).
#   quorum train --data my_folder --study gpu
# Results are in results/studies/my_folder_gpu, apart from those of the first run.
train_model:
  budget: 3000
