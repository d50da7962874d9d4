"""Write trained models as the ONNX files of the CT reader. This needs PyTorch."""
