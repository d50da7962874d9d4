"""The tasks that only the CT reader's networks learn."""
