"""Published results, reproduced by each paper's own protocol.

A paper is a file in config/papers (`paper.Paper`). It names a protocol, a plugin in `protocols`,
which returns measurements by name. `verdicts` puts them beside the published figures.
"""
