# HighRes3DNet: dilated residual blocks at full resolution (Li 2017).
network: {name: highresnet}
