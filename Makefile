# `make help` lists the commands. ARGS passes flags on: `make run ARGS="--configfile config/studies/nodules.yaml"`.
SHELL := /bin/bash
# ONNX Runtime, h5py and scikit-image have no builds for a later Python yet.
PYTHON ?= python$(shell cat .python-version)
VENV := .venv
NNUNET := .venv-nnunet
BIN := $(VENV)/bin
ARGS ?=
# One more than the number of cores needed: some tests wait for a server or a cluster.
WORKERS := -n 3 --dist loadfile --no-loadscope-reorder
# Waiting threads sleep, and memory is kept for the next array, as in scripts/quorum/jobs/environment.py.
PYTEST = PATH="$(CURDIR)/$(BIN):$$PATH" OMP_NUM_THREADS=1 OMP_WAIT_POLICY=PASSIVE \
  MALLOC_MMAP_THRESHOLD_=33554432 MALLOC_TRIM_THRESHOLD_=268435456 $(BIN)/python -m pytest
REHEARSE = PYTHONPATH=.:scripts:tests/helpers:tests/slurm $(BIN)/python tests/rehearsal/rehearse.py
# The command `quorum` of this clone.
QUORUM = QUORUM_STARTED_BY=make PYTHONPATH="$(CURDIR)/scripts" $(BIN)/python -m quorum
# Where npm is installed, the 3D viewer comes from its registry.
FETCH = npm_config_registry="$${npm_config_registry:-$$(npm config get registry 2>/dev/null)}" $(QUORUM) fetch
# `pip install`, with a line of progress every few seconds.
PIP_INSTALL := workflow/tools/pip_install.py
# Folders and files of your own; their names can contain spaces.
DATA ?=
SETS ?= data/sets
RUNS ?=
# pip's arguments for another build of torch; see docs/install.md. The environment remembers them.
SAVED_TORCH := $(shell cat $(VENV)/torch-build.txt 2> /dev/null)
TORCH := $(SAVED_TORCH)
PINS := $(if $(TORCH),$(VENV)/constraints.txt,envs/constraints.txt)
export QUORUM_REAL_DATA ?= $(CURDIR)/data/tests
quoted = '$(subst ','\'',$(1))'
# make's own variables must not reach the jobs' shells; and unless Python may keep what it compiled,
# each of a run's jobs compiles the library anew.
unexport MAKEFLAGS MFLAGS ARGS TORCH PYTHONDONTWRITEBYTECODE

.PHONY: env env-nnunet env-radiomics run test test-integration test-side-topics test-data test-full release-check coverage check-gpu benchmark rehearsal lint lint-style lint-types lint-workflow lint-js docs pictures clean help test-env dev-env env-export env-extensions system-packages FORCE
.DEFAULT_GOAL := help

# An extension that needs an environment of its own adds its target to EXTENSION_ENVS.
include $(wildcard workflow/extensions/*/targets.mk)

help:  ## list all commands
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "%-18s%s\n", $$1, $$2}' $(MAKEFILE_LIST)

env: $(VENV)/.installed  ## create .venv and install the pinned packages; TORCH="..." for another build of torch

run: env  ## run the pipeline and print the report's path; DATA=folder for your own images
	@$(QUORUM) train $(if $(DATA),--data $(call quoted,$(DATA))) $(ARGS)

test: test-env  ## test the pipeline's steps, measures and geometry, with one end-to-end run on a few simulated scans
	$(PYTEST) -m quick --only-quick-files $(WORKERS) -n logical --maxprocesses 4 $(ARGS)

test-integration: dev-env  ## run the other tests: commands, networks, end-to-end runs, servers, browsers and real data
	$(PYTEST) -m "not (quick or side_topic or release)" $(WORKERS) $(ARGS)

test-full: dev-env  ## run all tests that CI runs: those of test and of test-integration
	$(PYTEST) -m "not (side_topic or release)" $(WORKERS) $(ARGS)

test-side-topics: dev-env  ## run the slow tests of `quorum read` and the extensions, which CI leaves out
	$(PYTEST) -m "side_topic and not release" $(WORKERS) $(ARGS)

test-data: dev-env  ## download public files for the tests on real data (1.5 GB)
	PYTHONPATH=scripts:tests/helpers $(BIN)/python workflow/tools/download_test_data.py --out-folder "$(QUORUM_REAL_DATA)"

# With CI set, a test whose requirement is missing fails instead of being skipped.
release-check: dev-env env-nnunet env-radiomics $(EXTENSION_ENVS)  ## build all environments, run the tests that CI leaves out, and then `make rehearsal`
	CI=true $(PYTEST) -m "side_topic or release" $(WORKERS) --timeout 3600 --durations 25
	@$(REHEARSE)

coverage: dev-env  ## run test-full and test-side-topics, and write which lines they reach to build/coverage
	$(PYTEST) -m "not release" $(WORKERS) -p pytest_cov --cov --cov-report=term --cov-report=html:build/coverage $(ARGS)

check-gpu: test-env env-extensions  ## run each task and network, and a tiny study, on this machine's GPU, and time a step beside nnU-Net's
	@PYTHONPATH=.:scripts:tests/helpers $(BIN)/python tests/check_gpu.py

rehearsal: dev-env  ## run config/studies/lidc.yaml on a simulated cluster; ARGS="--patients 12" is short
	@$(REHEARSE) $(ARGS)

benchmark: env-extensions  ## train and score on the public sets in SETS=folder, into results/published; RUNS="..." for some
	@PATH="$(CURDIR)/$(BIN):$$PATH" snakemake \
	  --snakefile workflow/benchmark/Snakefile --directory build/benchmark --workflow-profile none \
	  --config sets=$(call quoted,$(SETS)) "runs=$(RUNS)" --cores 1 --scheduler greedy --keep-going --rerun-incomplete $(ARGS)

lint: lint-types lint-workflow lint-js  ## check style, types and imports: ruff, mypy, import-linter, snakefmt, snakemake --lint

# This takes a second, so the slow linters wait for it.
lint-style: dev-env
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .

lint-types: lint-style
	$(BIN)/mypy

lint-workflow: lint-style
	PYTHONPATH=scripts $(BIN)/lint-imports
	$(BIN)/snakefmt --check Snakefile workflow
	$(BIN)/snakemake --lint

lint-js: env  ## check the JavaScript: prettier, biome, tsc; ARGS=--fix formats it
	$(BIN)/python tests/lint_js.py $(ARGS)

docs: dev-env  ## write the reference pages, and build the site in build/site
	PYTHONPATH=scripts $(BIN)/python workflow/tools/write_reference.py
	$(BIN)/python workflow/tools/draw_optimizers.py
	$(BIN)/python workflow/benchmark/summarize.py > /dev/null
	$(BIN)/python -m mkdocs build
	@echo 'site: build/site/index.html'

pictures: dev-env test-data  ## redraw docs/images from real runs, with Chromium; ARGS="--only reading viewer" for some
	PYTHONPATH="$(CURDIR)/scripts" $(BIN)/python workflow/tools/draw_pictures.py --data "$(QUORUM_REAL_DATA)" $(ARGS)

clean:  ## remove checkpoints, partial downloads, temporary files
	@[ ! -x $(BIN)/python ] || $(QUORUM) clean $(ARGS)
	rm -rf build/site build/coverage build/lib .pytest_cache .ruff_cache .hypothesis

# Installs the chosen torch, and pins it in place of the tested one, so that pip never replaces it.
ifneq ($(TORCH),$(SAVED_TORCH))
$(VENV)/constraints.txt: FORCE
endif
$(VENV)/constraints.txt: envs/constraints.txt | $(BIN)/python
	@echo 'installing the chosen build of torch'
	@rm -f $@ $(VENV)/.installed
	@$(BIN)/python -m pip uninstall -qq --yes torch
	@$(BIN)/python $(PIP_INSTALL) $(TORCH)
	@$(BIN)/python -m pip list --format freeze | grep '^torch==' > $@.tmp
	@grep -v '^torch==' envs/constraints.txt >> $@.tmp
	@echo $(call quoted,$(TORCH)) > $(VENV)/torch-build.txt
	@mv $@.tmp $@

# One stamp per environment, created when everything is installed, so that a second call does nothing.
$(VENV)/.installed: envs/requirements-read.txt envs/requirements.txt $(PINS) | $(BIN)/python
	@echo 'installing the pinned packages (a few minutes)'
	@$(BIN)/python $(PIP_INSTALL) -r envs/requirements-read.txt -r envs/requirements.txt -c $(PINS)
	@# highdicom asks for pyjpegls, which Quorum doesn't use, and which would have to be compiled.
	@$(BIN)/python $(PIP_INSTALL) --no-deps highdicom -c $(PINS)
	@$(BIN)/python $(PIP_INSTALL) --no-deps --no-build-isolation -e .
	@echo 'downloading the 3D viewer'
	@$(FETCH) || true
	@touch $@

$(VENV)/.installed-test: envs/requirements-test.txt $(VENV)/.installed
	@echo 'installing packages for the tests'
	@$(BIN)/python $(PIP_INSTALL) -r envs/requirements-test.txt -c $(PINS)
	@touch $@

$(VENV)/.installed-dev: envs/requirements-dev.txt $(VENV)/.installed
	@echo 'installing the linters, the site builder, and servers for the integration tests'
	@$(BIN)/python $(PIP_INSTALL) -r envs/requirements-dev.txt -c $(PINS)
	@touch $@

$(VENV)/.installed-export: envs/requirements-export.txt $(VENV)/.installed
	@echo 'installing packages for exports'
	@$(BIN)/python $(PIP_INSTALL) -r envs/requirements-export.txt -c $(PINS)
	@touch $@

$(VENV)/.installed-extensions: envs/requirements-extensions.txt $(VENV)/.installed
	@echo 'installing packages for the extensions'
	@$(BIN)/python $(PIP_INSTALL) -r envs/requirements-extensions.txt -c $(PINS)
	@touch $@

$(VENV)/.installed-radiomics: envs/requirements-radiomics.txt $(VENV)/.installed
	@echo 'installing what radiomics needs (1.5 GB)'
	@$(BIN)/python $(PIP_INSTALL) -r envs/requirements-radiomics.txt -c $(PINS)
	@touch $@

test-env: $(VENV)/.installed-test

dev-env: test-env $(VENV)/.installed-dev env-export env-extensions

env-nnunet: $(NNUNET)/.installed  ## install nnU-Net, for train_nnunet

# torch with its dependencies, which differ by build; the rest without: see the file.
$(NNUNET)/.installed: envs/requirements-nnunet.txt $(PINS)
	@echo 'installing nnU-Net in a separate environment (a few minutes)'
	@$(PYTHON) -m venv --clear $(NNUNET)
	@$(NNUNET)/bin/python $(PIP_INSTALL) $(or $(TORCH),torch -c $(PINS))
	@$(NNUNET)/bin/python $(PIP_INSTALL) \
	  --no-deps -r envs/requirements-nnunet.txt -c $(PINS)
	@touch $@

env-export: $(VENV)/.installed-export  ## install the packages that `quorum export` needs

env-extensions: $(VENV)/.installed-extensions  ## install the packages that only extensions need

env-radiomics: $(VENV)/.installed-radiomics  ## install MIRP, for score_radiomics

$(BIN)/python:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 14))' || { \
	  echo "error: $(PYTHON) is missing or older than 3.14; expected Python 3.14;" \
	    "to fix it, install one and run: make $(MAKECMDGOALS) PYTHON=/path/to/python3"; exit 1; }
	@$(PYTHON) -c 'import ensurepip, venv' || { \
	  echo "error: $(PYTHON) lacks its module venv; expected Debian's package python3-venv;" \
	    "to fix it, run: apt-get install python3-venv"; exit 1; }
	$(PYTHON) -m venv $(VENV)

# No other target calls this. Without these packages, the tests that need them are skipped.
SYSTEM_PACKAGES := dicom3tools plastimatch chromium \
  munge slurm-wlm slurmctld slurmd iproute2
system-packages:  ## as root on Debian: install two DICOM tools, Chromium and SLURM, for the tests
	@if [ "$$(id -u)" != 0 ] || ! command -v apt-get > /dev/null; then \
	  echo "error: this needs root and apt-get; to fix it, run it with sudo," \
	    "or install these yourself: $(SYSTEM_PACKAGES)"; exit 1; \
	fi
	@dpkg --status $(SYSTEM_PACKAGES) > /dev/null 2>&1 || { apt-get update -qq && \
	  DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends $(SYSTEM_PACKAGES) > /dev/null; }
