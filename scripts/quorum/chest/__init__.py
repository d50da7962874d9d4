"""What training and the CT reader share about chest CTs: lungs, candidates, masks and ratings."""
