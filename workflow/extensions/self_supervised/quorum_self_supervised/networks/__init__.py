"""The encoders, and a U-Net that starts from them."""
