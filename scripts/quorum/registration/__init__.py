"""The files and the page of `quorum register`. The methods are in `quorum.images.alignment`."""
