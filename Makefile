# Two commands do everything: `make chaos` (the main job) and `make test` (the project's tests).
PYTHON ?= python3
VENV   ?= .venv
TOX    := $(VENV)/bin/tox
# Until tox is installed, the installer also checks Python's version, before it installs anything.
INSTALL := scripts/install-packages.sh $(if $(wildcard $(TOX)),,'--python=$(PYTHON)')
ifeq ($(origin PYTHON) $(wildcard $(TOX)),command line $(TOX))
ifneq ($(shell $(PYTHON) -VV),$(shell $(VENV)/bin/python -VV))
$(error $(VENV) was made with another Python than $(PYTHON): run `make clean` first)
endif
endif
KIND_TESTS := node-kill
KIND_ENV   := kind-whole
KIND_OPTIONS := --slow-machine
# ZITADEL=release, or a path, runs `chaos`, `chaos-container`, `kind` and `nightly` on ZITADEL itself (docs/guides/zitadel.md).
WITH_ZITADEL := $(if $(ZITADEL),--set "zitadel.program=$$ZITADEL")
# LOGIN=FOLDER adds its Login v2. Some systems have a variable of that name, which does not count.
WITH_ZITADEL += $(if $(filter command,$(origin LOGIN)),--set "zitadel.login=$$LOGIN")

.PHONY: help help-all chaos chaos-container nightly lock reference packages-kind-only defects track-record check test test-long test-hosts kind test-kind test-your-platform bitnami load packages packages-kind packages-hosts packages-remove browser helm clean
.NOTPARALLEL: # tox needs the packages

help: ## List the targets that most people need
	@grep -hE '^(chaos|chaos-container|nightly|kind|check|test|clean):' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 19
	@printf '\n%s\n' '`make help-all` lists every target.'

help-all: ## List every target
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 19

chaos: packages $(TOX) ## Platform up, leaders killed under login load, conformance, report, platform down
	$(TOX) run -qq -e chaos -- $(ROUNDS:%=--rounds %) $(WITH_ZITADEL) $(OPTIONS)

chaos-container: ## The same in a privileged Debian container, for other systems with Docker or Podman
	scripts/chaos-in-container.sh

nightly: packages $(TOX) ## A whole night, with one page: ZITADEL=release tests a release, and PARTS=suite BlinkChaos itself
	$(TOX) run -q -e chaos --notest
	.ci/nightly.sh run $(PARTS) $(ROUNDS:%=--rounds %) $(WITH_ZITADEL) $(OPTIONS)

defects: packages $(TOX) ## Broken platforms, each of which the suite must notice
	$(TOX) run -q -e defects -- $(WITH_ZITADEL) $(OPTIONS)

check: $(TOX) ## Lint, types and the tests that start no other program; needs neither root nor Debian's packages
	$(TOX) run -q -e check -- $(OPTIONS)

test: browser helm $(TOX) ## Lint, types, unit tests, then one round of the three leaders on a real platform
	$(TOX) run -q -e tests

test-long: browser helm $(TOX) ## The long tests that `make test` leaves out, except those of `test-hosts`
	$(TOX) run -q -e tests-long

test-hosts: packages-hosts packages-kind $(TOX) ## The long tests of servers on machines and in containers; needs root, micromamba, docker-compose and dockerd
	$(INSTALL) busybox-static etcd-server keepalived mmdebstrap patroni python3-etcd qemu-system-x86
	$(TOX) run -q -e tests-hosts

kind: packages-kind-only $(TOX) ## `make chaos` on a new kind cluster; CHART=FOLDER VALUES="a.yaml b.yaml" tests your own chart, FROM=v1.4.0 its upgrade; OPTIONS=--upstream the makers' charts
ifneq ($(CHART),)
	$(TOX) run -qq -e chart -- --chart "$$CHART" $(VALUES:%=-f %) $(if $(FROM),--upgrade-from "$$FROM") $(ROUNDS:%=--rounds %) $(OPTIONS)
else ifeq ($(origin VALUES),command line)
	$(error VALUES belong to your own chart: name it with CHART=FOLDER)
else ifeq ($(origin FROM),command line)
	$(error FROM is the earlier version of your own chart: name that with CHART=FOLDER)
else
	$(VENV)/bin/python -E scripts/split_kind_options.py $(TOX) run -qq -e kind -- --rounds $(or $(ROUNDS),2) $(WITH_ZITADEL) $(OPTIONS)
endif

test-kind: packages-kind-only $(TOX) ## A kind cluster: conformance, evictions, one round of node loss, then every server once
	$(TOX) run -q -e $(KIND_ENV) -- --rounds 1 --confirm $(KIND_OPTIONS) $(KIND_TESTS:%=--experiment %)

test-your-platform: packages-kind $(TOX) ## The guide for pods on kind; needs mvn, micromamba, ssh-keygen and CHAOSBLINK_CHARTS
	$(TOX) run -q -e your-platform

bitnami: packages-kind-only $(TOX) ## Bitnami's charts with the document's values on kind (VALUES=safest for ours); needs a registry
	$(TOX) run -q -e bitnami -- $(or $(VALUES),owner) $(OPTIONS)

load: packages $(TOX) ## Login load with Locust's web UI on a platform that is up
	$(TOX) run -q -e load

track-record: packages $(TOX) ## Reproduce known misbehaviour of real servers, and show that our configuration withstands it (root)
	$(TOX) run -q -e track-record -- $(OPTIONS)

packages: ## Install what Debian provides (root or sudo); removes nothing, leaves no service enabled or running
	$(INSTALL)

packages-kind: ## What `packages` installs, and what a kind cluster needs
	$(INSTALL) --kind

packages-kind-only: ## Only what a kind cluster needs: with Docker, nothing
	$(INSTALL) --kind-only

packages-hosts: ## What `packages` installs, and the SSH server, sudo and iptables that `test-hosts` needs
	$(INSTALL) iptables openssh-client openssh-server sudo

packages-remove: ## Remove the packages that were installed here and that nothing else needs
	scripts/install-packages.sh --remove

browser: ## What `packages` installs, and the browser, ssh-keygen and PgBouncer that the tests need
	$(INSTALL) chromium openssh-client pgbouncer

helm: ## Unless Helm 4 is on PATH, put the pinned one into kind's cache for the chart's tests
	@platform/kind/tools.sh helm || echo "the chart's tests will be skipped" >&2

lock: $(TOX) ## Write constraints.txt after a dependency has changed; OPTIONS=--upgrade takes the newest versions
	scripts/uv.sh pip compile --universal --python-version 3.11 --no-annotate --refresh-package chaosblink --custom-compile-command 'make lock' \
	  --all-extras pyproject.toml examples/mongodb/pyproject.toml scripts/tools.txt --output-file constraints.txt $(OPTIONS)

reference: $(TOX) ## Write the generated parts of docs/reference/ from the code's texts
	$(TOX) run -q -e reference

$(TOX):
	$(PYTHON) -E scripts/install_tox.py $(VENV)

clean: ## Remove what was built here (not the reports)
	rm -rf .venv .tox build *.egg-info
