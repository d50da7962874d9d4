# Flower's own environment. The Makefile includes this file.
FEDERATED := .venv-federated
EXTENSION_ENVS += env-federated

.PHONY: env-federated
env-federated: $(FEDERATED)/.installed  ## install Flower, to train with other hospitals

# quorum.pth adds .venv's packages and Quorum's code, after this environment's own packages.
SITE_PACKAGES := -c 'import sysconfig; print(sysconfig.get_path("purelib"))'
$(FEDERATED)/.installed: workflow/extensions/federated/envs/requirements.txt $(VENV)/.installed
	@echo 'installing Flower in a separate environment'
	@$(BIN)/python -m venv --clear $(FEDERATED)
	@$(FEDERATED)/bin/python $(PIP_INSTALL) --no-deps -r $<
	@printf '%s\n' "$$($(BIN)/python $(SITE_PACKAGES))" "$(CURDIR)/scripts" \
	  "$(CURDIR)/workflow/extensions/federated" > "$$($(FEDERATED)/bin/python $(SITE_PACKAGES))/quorum.pth"
	@touch $@
