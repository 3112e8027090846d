# The two commands of a newcomer are `make run` and `make test`; `make help` lists the rest.
# The suites test the release build, which is what runs. ONLY= uses the incremental, checked build.

SWIFT  ?= swift
SETUP  := Tests/scripts/setup.sh
BUILD  := Tests/scripts/release.sh build
NEXADB := .build/release/nexadb
DATA   ?= ./data
# test.py installs what its stages need, but it needs Python 3.11 itself.
TEST   := { python3 -c 'import tomllib' 2>/dev/null || $(SETUP) test; } && Tests/scripts/test.py
# ONLY as one word for the shell, whatever it contains.
only   := $(if $(value ONLY),'$(subst ','\'',$(value ONLY))')

# `make bench-NAME` runs Tests/bench/run.py NAME.
BENCHMARKS := backups clusters deployed growth http import indexes mixed moves page replicas replication reports scaling shapes soak stages streams tenants text tracing transactions values vectors
PIP_text    := tantivy==0.27.0
PIP_vectors := numpy faiss-cpu hnswlib
PIP_page    := $(PIP_text) $(PIP_vectors)

.PHONY: help help-all setup build dev run test test-all test-rest test-mutations test-kubernetes e2e bench $(BENCHMARKS:%=bench-%) bench-counts bench-clients cluster failover docs-swift lint generate format freeze-release package package-test asan tsan ubsan fuzz kernels differential differential-work soak clean

# `make help` describes the targets marked ## and only names those marked #:, to fit 24 lines of 100 columns.
describe = awk -F':.*$(1) ' '/^[a-z0-9-]+:.*$(1) /{printf "  %-$(2)s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
hash    := \#

help:
	@$(call describe,$(hash)$(hash),13)
	@{ echo 'Benchmarks, as bench-NAME (ARGS=--help): $(BENCHMARKS) clients'; \
	   echo 'More:' $$($(call describe,$(hash):,13) | awk '!/^  bench-/{print $$1}'); } | fold -s -w 100

help-all: ## Describe every target
	@$(call describe,$(hash)[$(hash):],18)
	@$(foreach name,$(BENCHMARKS),printf '  %-18s %s\n' bench-$(name) "$$(sed -n 's/^    "$(name)": (".*", "\(.*\)"),$$/\1/p' Tests/bench/run.py)";)

setup: ## Install the missing libraries of docs/dependencies.md with apt
	@$(SETUP) build

build: setup ## Build the release binary
	@$(BUILD) --product nexadb

dev: setup ## Build the checked node with all assertions, .build/debug/nexadb; incremental
	@Tests/scripts/checked.sh --product nexadb

run: build ## Build and start a node on ./data (DATA=dir for another place, ARGS=flags)
	@exec $(NEXADB) serve --data-dir $(DATA) $(ARGS)

cluster: build ## A leader, two followers and HAProxy (ARGS=start, status, stop, clean, setup)
	@cluster/local $(ARGS)

failover: build ## The same nodes under writes, with kill -9 for the leader
	@$(SETUP) test && .venv-e2e/bin/python cluster/failover.py

test: ## Swift tests, simulations, released data, core end-to-end cases (ONLY=stage or test)
	@$(TEST) core $(only)

test-all: ## Also linters, the checked build, fuzzers, other clients, the console, packages
	@$(TEST) all $(only)

test-rest: #: What test-all adds to test
	@$(TEST) rest

test-mutations: #: Check that `make test` catches each fault of Tests/Mutations (ARGS=--help)
	@$(SETUP) test && Tests/Mutations/run.py $(ARGS)

e2e: #: Only the end-to-end tests (Python, real clients)
	@export NEXA_BUILD=$${NEXA_BUILD:-release}; $(TEST) all e2e

bench-counts: build ## Instructions, allocations and system calls per request, against the baseline
	@$(SETUP) counts && .venv-e2e/bin/python Tests/bench/counts.py $(ARGS)

bench: build ## Compare with MongoDB, Redis, Valkey and RocksDB in one run (ARGS=--help)
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/run.py compare $(ARGS)

$(BENCHMARKS:%=bench-%): bench-%: build
	@$(SETUP) e2e $(if $(PIP_$*),&& .venv-e2e/bin/pip install -q --disable-pip-version-check $(PIP_$*))
	@.venv-e2e/bin/python Tests/bench/run.py $* $(ARGS)

bench-clients: build #: How fast the six clients are against one node
	@NEXA_BENCHMARKS=1 $(BUILD) --product client-bench
	@$(SETUP) e2e && clients/bench/run.sh

package: build ## Packages of the node and its clients, in .build/packages (ARGS="debian archive")
	@$(SETUP) package
	@cluster/packaging/package.sh $(ARGS)

package-test: package #: Install each package where this checkout is not, use, upgrade and remove it (Debian, as root)
	@$(SETUP) package-test
	@.venv-e2e/bin/python -m pytest -q -c Tests/e2e/pytest.ini -o faulthandler_timeout=1500 $(or $(TESTS),Tests/packages)

test-kubernetes: build #: The Helm chart on a real control plane and kubelet, in private namespaces (as root, with micromamba)
	@$(SETUP) kubernetes && cluster/packaging/package.sh image
	@Tests/kubernetes/run.sh .venv-e2e/bin/python -m pytest -xv -c Tests/e2e/pytest.ini --timeout 900 -o faulthandler_timeout=880 Tests/kubernetes $(ARGS)

docs-swift: build #: The API reference of the Swift client, with DocC, into .build/docs/swift
	@$(BUILD) --target NexaClient && clients/swift/docs.sh

lint: ## The style of Swift and Python; the links, files and flags that the docs name
	@Tests/scripts/lint.sh
	@$(TEST) core test_documented_names.py

freeze-release: build #: Keep what this version stores as a release that later ones are checked against (NAME=...)
	@$(SETUP) launcher && Tests/Released/freeze.sh $(or $(NAME),$(shell git rev-parse --short HEAD))

generate: #: Rewrite the files that are generated from the table of requests, and the Grafana dashboard
	@Tests/scripts/generate.py
	@cluster/grafana/dashboard.py
	@cp cluster/prometheus/nexadb.rules.yml cluster/grafana/nexadb.json cluster/chart/files/

format: ## Rewrite the sources in the house format
	@$(SWIFT) format --in-place --recursive Package.swift Sources Tests clients/bench/swift clients/swift/examples

asan: setup #: Swift tests under AddressSanitizer, the C core under UndefinedBehaviorSanitizer as well
	@SWIFT=$(SWIFT) Tests/scripts/sanitize.sh asan

tsan: setup #: Swift tests under ThreadSanitizer
	@SWIFT=$(SWIFT) Tests/scripts/sanitize.sh tsan

ubsan: setup #: Swift tests with the C core under UndefinedBehaviorSanitizer alone (traps)
	@SWIFT=$(SWIFT) Tests/scripts/sanitize.sh ubsan

differential: build #: Compare 200,000 random operations with a live MongoDB (ARGS="queries --seed 7", or --record for the sample of make test-all)
	@$(SETUP) e2e && PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.differential --count 200000 $(ARGS)

differential-work: build #: Compare the keys and documents that 20,000 random queries examine with MongoDB 7.0's (ARGS="--help")
	@$(SETUP) e2e && PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.optimizer.work $(ARGS)

soak: build #: Hours, in resumable parts: full-size suites, randomized runs, fuzzers, sanitizers (ARGS=--list)
	@SWIFT=$(SWIFT) Tests/scripts/soak.sh $(ARGS)

fuzz: setup #: libFuzzer on every decoder, SECONDS_EACH seconds each (default 60)
	@Tests/Fuzz/run.sh $(or $(SECONDS_EACH),60)

kernels: #: The vector kernels for ARM in an emulator, against the plain ones and against this x86-64 machine's
	@$(SETUP) arm && Tests/Kernels/run.sh

clean: ## Remove build products (never the data directory)
	@rm -rf .build .build-* .fuzz .bench .venv-*
