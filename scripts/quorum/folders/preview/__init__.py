"""The page that shows how a folder of images is understood: `quorum inspect`."""
