# The two commands of a newcomer are `make run` and `make test`; `make help` lists the rest.
# One build configuration serves both the node and the tests: release, so that what is tested is what runs.

SWIFT  ?= swift
SETUP  := Tests/scripts/setup.sh
BUILD  := Tests/scripts/release.sh build
NEXADB := .build/release/nexadb
DATA   ?= ./data
# test.py installs what its stages need, but it needs Python 3.11 itself.
TEST   := { python3 -c 'import tomllib' 2>/dev/null || $(SETUP) test; } && Tests/scripts/test.py
# ONLY as one word for the shell, whatever it contains.
only   := $(if $(value ONLY),'$(subst ','\'',$(value ONLY))')

.PHONY: help setup build dev run test test-all test-rest e2e bench bench-deployed bench-mixed bench-counts bench-soak bench-indexes bench-vectors bench-text bench-transactions bench-stages bench-shapes bench-import bench-replication bench-http bench-tracing bench-backups bench-clients bench-scaling cluster failover docs-swift lint generate format freeze-release package package-test asan tsan ubsan fuzz kernels differential differential-work soak clean

help: ## List the targets
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  %-18s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

setup: ## Install what is missing (the libraries in docs/dependencies.md, pkg-config) with apt
	@$(SETUP) build

build: setup ## Build the release binary
	@$(BUILD) --product nexadb

dev: setup ## Build an unoptimized node with assertions, .build/debug/nexadb; incremental by file
	@Tests/scripts/debug.sh node

run: build ## Build and start a node on ./data (DATA=dir for another place, ARGS=... for more flags)
	@exec $(NEXADB) serve --data-dir $(DATA) $(ARGS)

cluster: build ## A leader and two followers on this machine, with HAProxy and a table (ARGS=start, status, stop, clean, setup)
	@cluster/local $(ARGS)

failover: build ## The same nodes under writes, kill -9 for the leader, and a line a second
	@$(SETUP) test && .venv-e2e/bin/python cluster/failover.py

test: ## One build, the Swift tests, simulations, released data, the Python client, core end-to-end cases (ONLY=stage or test)
	@$(TEST) core $(only)

test-all: ## The same and all the rest: linters, the debug build, fuzzers, other clients, the console, packages
	@$(TEST) all $(only)

test-rest: ## What test-all adds to test
	@$(TEST) rest

e2e: ## Only the end-to-end tests (Python, real clients)
	@$(TEST) all e2e

bench-counts: build ## Instructions, allocations and system calls per request, against the baseline (ARGS="--help")
	@$(SETUP) counts && .venv-e2e/bin/python Tests/bench/counts.py $(ARGS)

bench: build ## Compare with MongoDB, Redis, Valkey and RocksDB in one run; the deployed case, churn, ingest and data beyond memory (ARGS="--help")
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/compare.py $(ARGS)

bench-deployed: build ## Three members with TLS, users and slow syncs: latency against throughput beside MongoDB 7.0; a part of make bench
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/deployed.py $(ARGS)

bench-mixed: build ## Point requests beside writers, scans and bulk ingest, with fast and slow syncs, beside MongoDB 7.0
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/mixed.py $(ARGS)

bench-soak: build ## 30 minutes of churn: throughput, p99, memory and disk over time, as a chart (ARGS="--minutes 5")
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/soak.py $(ARGS)

bench-indexes: build ## Queries by index, grouping and creates beside indexes, with PostgreSQL in one run
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/indexes.py $(ARGS)

bench-vectors: build ## Vector searches on real embeddings, beside hnswlib, faiss and pgvector in one run
	@$(SETUP) e2e && .venv-e2e/bin/pip install -q --disable-pip-version-check numpy faiss-cpu hnswlib
	@.venv-e2e/bin/python Tests/bench/vectors.py $(ARGS)

bench-text: build ## Text searches on real documents, beside tantivy, PostgreSQL and MongoDB in one run
	@$(SETUP) e2e && .venv-e2e/bin/pip install -q --disable-pip-version-check tantivy==0.27.0
	@.venv-e2e/bin/python Tests/bench/text_search.py $(ARGS)

bench-transactions: build ## Transfers and order placement, beside MongoDB and PostgreSQL at SERIALIZABLE in one run
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/transactions.py $(ARGS)

bench-stages: build ## Joins, windows, automatic buckets, geospatial queries, $$out and $$merge, beside MongoDB in one run
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/stages.py $(ARGS)

bench-shapes: build ## Everyday queries that exercise a planner, beside MongoDB 7.0 in one run; a part of make bench
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/shapes.py $(ARGS)

bench-replication: build ## Write concerns, lag, cost, read scaling and full copies beside Redis, PostgreSQL and MongoDB
	@Tests/bench/replication.py $(ARGS)

bench-import: build ## How fast a file gets in and out, beside Redis and PostgreSQL in one run
	@Tests/bench/import.py $(ARGS)

bench-http: build ## The HTTP gateway beside the binary protocol in one run: throughput, latency, bytes on the wire
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/http_binary.py $(ARGS)

bench-tracing: build ## The cost of the slow-query log and of traces on the wire benchmark
	@Tests/bench/tracing.py $(ARGS)

bench-backups: build ## The cost of WAL archiving to durable writes, and restores beside a plain copy
	@Tests/bench/backups.py $(ARGS)

bench-scaling: build ## Each operator on N and 10 N documents: flags cliffs in processor time and memory
	@$(SETUP) e2e && .venv-e2e/bin/python Tests/bench/scaling.py $(ARGS)

bench-clients: build ## How fast the six clients are against one node
	@NEXA_BENCHMARKS=1 $(BUILD) --product client-bench
	@clients/bench/run.sh

package: build ## Packages of the node and its clients, in .build/packages (ARGS="debian archive" for some of them)
	@$(SETUP) package
	@cluster/packaging/package.sh $(ARGS)

package-test: package ## Install each package where this checkout is not, use, upgrade and remove it (Debian, as root)
	@$(SETUP) package-test
	@.venv-e2e/bin/python -m pytest -q -c Tests/e2e/pytest.ini -o faulthandler_timeout=1500 $(or $(TESTS),Tests/packages)

docs-swift: build ## The API reference of the Swift client, with DocC, into .build/docs/swift
	@$(BUILD) --target NexaClient && clients/swift/docs.sh

lint: build ## The style of all Swift and Python; links, files, flags and settings that the pages name
	@Tests/scripts/lint.sh
	@$(SETUP) test && .venv-e2e/bin/python -m pytest -q Tests/e2e/test_documented_names.py

freeze-release: build ## Keep what this version stores and offers as a release that later ones are checked against (NAME=...)
	@$(SETUP) package && Tests/Released/freeze.sh $(or $(NAME),$(shell git rev-parse --short HEAD))

generate: ## Rewrite the files that are generated from the table of requests, and the Grafana dashboard
	@Tests/scripts/generate.py
	@cluster/grafana/dashboard.py

format: ## Rewrite the sources in the house format
	@$(SWIFT) format --in-place --recursive Package.swift Sources Tests clients/bench/swift clients/swift/examples

asan: setup ## Swift tests under AddressSanitizer, the C core under UndefinedBehaviorSanitizer as well
	@SWIFT=$(SWIFT) Tests/scripts/sanitize.sh asan

tsan: setup ## Swift tests under ThreadSanitizer
	@SWIFT=$(SWIFT) Tests/scripts/sanitize.sh tsan

ubsan: setup ## Swift tests with the C core under UndefinedBehaviorSanitizer alone (traps)
	@SWIFT=$(SWIFT) Tests/scripts/sanitize.sh ubsan

differential: build ## Compare 200,000 random operations with a live MongoDB (ARGS="queries --seed 7", or --record for the sample of make test-all)
	@$(SETUP) e2e && PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.differential --count 200000 $(ARGS)

differential-work: build ## Compare the keys and documents that 20,000 random queries examine with MongoDB 7.0's (ARGS="--help")
	@$(SETUP) e2e && PYTHONPATH=Tests/e2e .venv-e2e/bin/python -m rig.optimizer.work $(ARGS)

soak: build ## Hours: the suites at full size, long randomized runs, the sanitizers (ARGS="simulation tsan" for some parts)
	@SWIFT=$(SWIFT) Tests/scripts/soak.sh $(ARGS)

fuzz: setup ## libFuzzer on every decoder, SECONDS_EACH seconds each (default 60)
	@Tests/Fuzz/run.sh $(or $(SECONDS_EACH),60)

kernels: ## The vector kernels for ARM in an emulator, against the plain ones and against this x86-64 machine's
	@$(SETUP) arm && Tests/Kernels/run.sh

clean: ## Remove build products (never the data directory)
	@rm -rf .build .build-* .fuzz .bench .venv-*
