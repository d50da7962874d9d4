# `make help` lists the commands. ARGS passes flags on: `make run ARGS="--configfile config/studies/nodules.yaml"`.
SHELL := /bin/bash
PYTHON ?= python3
VENV := .venv
NNUNET := .venv-nnunet
BIN := $(VENV)/bin
ARGS ?=
# One more than the number of cores needed: some tests wait for a server or a cluster.
WORKERS := -n 3 --dist loadfile --no-loadscope-reorder
# Memory is kept for the next array, as in scripts/quorum/jobs/hooks.py.
PYTEST = PATH="$(CURDIR)/$(BIN):$$PATH" OMP_NUM_THREADS=1 MALLOC_MMAP_THRESHOLD_=33554432 \
  MALLOC_TRIM_THRESHOLD_=268435456 $(BIN)/python -m pytest
# The command `quorum` of this clone.
QUORUM = QUORUM_STARTED_BY=make PYTHONPATH="$(CURDIR)/scripts" $(BIN)/python -m quorum
# Where npm is installed, the viewers come from its registry.
FETCH = npm_config_registry="$${npm_config_registry:-$$(npm config get registry 2>/dev/null)}" $(QUORUM) fetch
# Folders and files of your own; their names can contain spaces.
DATA ?=
SCAN ?=
OUT ?=
MODELS ?=
export QUORUM_REAL_DATA ?= $(CURDIR)/data/tests
quoted = '$(subst ','\'',$(1))'
OWN = $(if $(DATA),--data $(call quoted,$(DATA)))
# make's own variables must not reach the jobs' shells; and unless Python may keep what it compiled,
# each of a run's jobs compiles the library anew.
unexport MAKEFLAGS MFLAGS ARGS PYTHONDONTWRITEBYTECODE

.PHONY: env env-nnunet env-radiomics run read page doctor plan status test test-integration test-data test-full coverage check-gpu rehearsal lint lint-js viewer docs pictures clean help test-env env-export system-packages
.DEFAULT_GOAL := help

# An extension that needs an environment of its own adds its target to EXTENSION_ENVS.
include $(wildcard workflow/extensions/*/targets.mk)

help:  ## list all commands
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "%-15s%s\n", $$1, $$2}' $(MAKEFILE_LIST)

env: $(VENV)/.installed  ## create .venv and install the pinned packages

run: env  ## run the pipeline and print the report's path; DATA=folder for your own images
	@$(QUORUM) train $(OWN) $(ARGS)

test: test-env  ## run the quick tests, with a whole tiny study
	$(PYTEST) -m "not slow and not integration" $(WORKERS) -n logical --maxprocesses 4 $(ARGS)

test-integration: test-env system-packages  ## run the tests with servers, browsers, real data and more workflows
	$(PYTEST) -m "integration and not slow" $(WORKERS) $(ARGS)

test-data: test-env  ## download public files for the tests on real data (1.5 GB)
	PYTHONPATH=scripts:tests/helpers $(BIN)/python workflow/tools/download_test_data.py --out-folder "$(QUORUM_REAL_DATA)"

test-full: test-env env-nnunet env-radiomics $(EXTENSION_ENVS) system-packages  ## run all tests
	$(PYTEST) $(WORKERS) --timeout 3600 $(ARGS)

coverage: test-env system-packages  ## run all but the slow tests, and write which lines they reach to build/coverage
	$(PYTEST) -m "not slow" $(WORKERS) --cov --cov-report=term --cov-report=html:build/coverage $(ARGS)

check-gpu: test-env  ## run each task and network, and a tiny study, on this machine's GPU
	@PYTHONPATH=scripts:tests/helpers $(BIN)/python tests/check_gpu.py

rehearsal: test-env system-packages  ## run config/studies/lidc.yaml on a simulated cluster; ARGS="--patients 12" is short
	@PYTHONPATH=scripts:tests/helpers:tests/slurm $(BIN)/python tests/rehearsal/rehearse.py $(ARGS)

read: env  ## find nodules in a chest CT: SCAN=folder, zip or volume; OUT=folder, MODELS=folder of `quorum export onnx`
	@$(QUORUM) read --image $(call quoted,$(SCAN)) \
	  $(if $(MODELS),--models $(call quoted,$(MODELS))) \
	  $(if $(OUT),--out-folder $(call quoted,$(OUT))) $(ARGS)

page: env  ## write a page that reads chest CTs in any browser; OUT=folder, MODELS=folder of `quorum export onnx`
	@$(QUORUM) page $(if $(MODELS),--models $(call quoted,$(MODELS))) \
	  $(if $(OUT),--out-folder $(call quoted,$(OUT))) $(ARGS)

doctor: env  ## check that this machine is ready: torch, GPUs, disk, network, SLURM
	@$(QUORUM) doctor $(OWN) $(ARGS)

plan: env  ## estimate jobs, hours and disk space of a run
	@$(QUORUM) plan $(OWN) $(ARGS)

status: env  ## show progress, failures and time left of a run
	@$(QUORUM) status $(ARGS)

lint: test-env lint-js  ## check style, types and layers: ruff, mypy, import-linter, snakefmt, snakemake --lint
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	PYTHONPATH=scripts $(BIN)/lint-imports
	$(BIN)/snakefmt --check Snakefile workflow
	$(BIN)/snakemake --lint

lint-js: env  ## check the JavaScript: prettier, biome, tsc; ARGS=--fix formats it
	$(BIN)/python tests/lint_js.py $(ARGS)

viewer: env  ## download the viewers, if `make env` couldn't
	@$(FETCH)

docs: test-env  ## write the reference pages, and build the site in build/site
	PYTHONPATH=scripts $(BIN)/python workflow/tools/write_reference.py
	$(BIN)/python -m mkdocs build
	@echo 'site: build/site/index.html'

pictures: test-env test-data  ## redraw docs/images from real runs, with Chromium; ARGS="--only reading page" for some
	PYTHONPATH="$(CURDIR)/scripts" $(BIN)/python workflow/tools/draw_pictures.py --data "$(QUORUM_REAL_DATA)" $(ARGS)

clean:  ## remove checkpoints, partial downloads, temporary files
	@[ ! -x $(BIN)/python ] || $(QUORUM) clean $(ARGS)
	rm -rf build/site build/coverage build/lib .pytest_cache .ruff_cache .hypothesis

# One stamp per environment, created when everything is installed, so that a second call does nothing.
$(VENV)/.installed: envs/requirements-read.txt envs/requirements.txt envs/constraints.txt | $(BIN)/python
	@echo 'installing the pinned packages (a few minutes)'
	@$(BIN)/python -m pip install -qq -r envs/requirements-read.txt -r envs/requirements.txt -c envs/constraints.txt
	@$(BIN)/python -m pip install -qq --no-deps highdicom -c envs/constraints.txt
	@$(BIN)/python -m pip install -qq --no-deps --no-build-isolation -e .
	@$(FETCH) || true
	@touch $@

$(VENV)/.installed-test: envs/requirements-test.txt $(VENV)/.installed
	@echo 'installing packages for the tests'
	@$(BIN)/python -m pip install -qq -r envs/requirements-test.txt -c envs/constraints.txt
	@touch $@

$(VENV)/.installed-export: envs/requirements-export.txt $(VENV)/.installed
	@echo 'installing packages for exports'
	@$(BIN)/python -m pip install -qq -r envs/requirements-export.txt -c envs/constraints.txt
	@touch $@

$(VENV)/.installed-radiomics: envs/requirements-radiomics.txt $(VENV)/.installed
	@echo 'installing what radiomics needs (1.5 GB)'
	@$(BIN)/python -m pip install -qq -r envs/requirements-radiomics.txt -c envs/constraints.txt
	@touch $@

test-env: $(VENV)/.installed-test $(VENV)/.installed-export

env-nnunet: $(NNUNET)/.installed  ## install nnU-Net, for train_nnunet

# torch with its dependencies, which differ by build; the rest without: see the file.
$(NNUNET)/.installed: envs/requirements-nnunet.txt envs/constraints.txt
	@echo 'installing nnU-Net in a separate environment (a few minutes)'
	@[ -x $(NNUNET)/bin/python ] || $(PYTHON) -m venv $(NNUNET)
	@$(NNUNET)/bin/python -m pip install -qq torch -c envs/constraints.txt
	@$(NNUNET)/bin/python -m pip install -qq \
	  --no-deps -r envs/requirements-nnunet.txt -c envs/constraints.txt
	@touch $@

env-export: $(VENV)/.installed-export  ## install packages for exports

env-radiomics: $(VENV)/.installed-radiomics  ## install MIRP, for score_radiomics

$(BIN)/python:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || { \
	  echo "error: $(PYTHON) is missing or older than 3.11; expected Python 3.11 or newer;" \
	    "to fix it, install one and run: make $(MAKECMDGOALS) PYTHON=/path/to/python3"; exit 1; }
	@$(PYTHON) -c 'import ensurepip, venv' || { \
	  echo "error: $(PYTHON) lacks its module venv; expected Debian's package python3-venv;" \
	    "to fix it, run: apt-get install python3-venv"; exit 1; }
	$(PYTHON) -m venv $(VENV)

# Without these, tests of DICOM files, of the report in a browser and of SLURM are skipped.
system-packages:
	@if [ "$$(id -u)" = 0 ] && command -v apt-get > /dev/null && \
	    ! { command -v dciodvfy && command -v chromium && command -v firefox-esr && command -v slurmdbd && \
	        command -v slurmctld && command -v slurmd && command -v mariadbd && command -v ip; } > /dev/null; then \
	  { apt-get update -q && DEBIAN_FRONTEND=noninteractive \
	    apt-get install -q -y --no-install-recommends dicom3tools chromium firefox-esr munge \
	      slurm-wlm slurmctld slurmd slurmdbd mariadb-server iproute2; } > /dev/null || \
	  echo "dicom3tools, browsers or SLURM could not be installed: their tests are skipped"; \
	fi
