# The same commands as on a developer's machine.
# This file has been checked by actionlint, but has not yet run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    # Debian, as root: the tests start a SLURM cluster of their own.
    container: python:${{ matrix.python }}-bookworm
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.14"]
    steps:
      - uses: actions/checkout@v4
      - run: make system-packages
      - run: make lint
      - run: make docs
      # Without CI, tests that need real images are skipped instead of failing.
      - run: env -u CI make test
      - run: env -u CI make test-integration ARGS="--durations 50"
