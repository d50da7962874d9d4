"""What limits the reading of the lungs. `quorum.chest.lungs` finds them."""
