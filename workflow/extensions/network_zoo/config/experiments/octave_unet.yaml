# Octave U-Net: high and low frequencies in every convolution (Chen 2019).
network: {name: octave_unet}
