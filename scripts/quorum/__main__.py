"""`python -m quorum` is the command `quorum`."""

from quorum.cli import main

if __name__ == "__main__":
    main()
