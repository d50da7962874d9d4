"""Image registration: find the transform that brings a moving image onto a fixed one.

As in ITK, a transform takes a point of the fixed image to the same anatomy in the moving image, in
LPS [mm]. `registration.register` is the entry point. It takes a rough position from `starts`,
improves it with `linear`, judges it by `fit` and `refusals`, and then bends it with `deformable`.
`backgrounds` hides what only one image shows.
"""
