"""The networks that read a scan: ONNX files with metadata, run by ONNX Runtime."""
