"""What do the masks mean? Decide the readers, the structures and the channels."""
