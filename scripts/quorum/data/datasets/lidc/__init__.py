"""LIDC-IDRI's annotations: from the readers' contours to nodules and their cubes.

This package isn't a data set itself. The data sets `phantom`, `node21`, `local`, `idc` and `tcia`
share it, and differ only in where their images come from.

A *mark* is whatever one reader noted at one location. An *annotation* is a mark with contours, and
a *nodule* is a group of annotations by different readers.

Source: Armato et al. 2011, doi 10.1118/1.3528204.
"""
