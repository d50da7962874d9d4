# A training of about ten minutes on a current data-centre GPU, on your own images.
#   quorum train --data my_folder --study gpu
# Results are in results/studies/my_folder_gpu, apart from those of the first run.
train_model:
  budget: 6000
