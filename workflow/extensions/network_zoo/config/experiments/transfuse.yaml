# TransFuse: convolutions and a transformer, fused by BiFusion (Zhang 2021).
network: {name: transfuse}
