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
    container: python:3.14-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: make system-packages
      - run: make lint
      - run: make docs
      # Without CI, tests that need real images are skipped instead of failing.
      - run: env -u CI make test
      - run: env -u CI make test-integration ARGS="--durations 50"
