"""Inference, from an image to its result. It needs no torch.

    read -> orient -> normalise -> resample -> tile -> network -> stitch -> decide -> post-process

A study's scores, `quorum predict` and `quorum.load_predictor` all use it. Only the call of the
network differs: torch, or ONNX Runtime. From `tile` to `decide`, it runs on the network's device.
"""
