"""`python -m quorum` is the command `quorum`."""

import sys

if __name__ == "__main__":
    if not sys.flags.safe_path:
        # `python -m` has put the working directory first, which may be a download.
        del sys.path[0]

    from quorum.cli import main

    main()
