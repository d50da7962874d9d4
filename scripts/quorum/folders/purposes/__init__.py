"""What each command needs of a user's files. Pass one of these to `door.state`."""
