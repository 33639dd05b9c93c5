# Every target installs what it needs and says what it does. `make` alone explains.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

# One bound for the whole suite, so that a hung test is an answer and not a wait.
TEST_LIMIT ?= 30m
# So many tests run at a time on a cluster, where a test has some ten pods.
CLUSTER_THREADS ?= 3
# The Kubernetes of the tests, if not the usual one: a version that conda-forge has, or `source` to build 1.36.
KUBERNETES ?=
# Not empty: `make spin` also runs its long searches. Or one row of proof/spin/cases.txt, with a trace.
LONG ?=
CASE ?=
# How long `make chaos` goes on, and from which seed.
CHAOS_SECONDS ?= 300
CHAOS_SEED ?= 1
# Where `make install` puts things, and before which root (for packages).
PREFIX ?= /usr/local
DESTDIR ?=
# Part of a test's name; empty runs all.
TESTS ?=
# Not empty: a target also runs the third tier, which only the full run has.
FULL ?=
# The profile of what `install`, `static` and `image` build. `dev` is not optimised, and is ready in seconds after the demo.
PROFILE ?= release
BUILT = target/$(patsubst dev,debug,$(PROFILE))
# An unoptimised program shares its compiled dependencies with the tests. With `quorate/` before the feature, cargo would give it
# only to the package's dev-dependency on itself.
DEV_FEATURES = --features test-features
PROFILE_OPTIONS = --profile '$(PROFILE)' $(if $(filter dev,$(PROFILE)),$(DEV_FEATURES))
BUILD = cargo build --locked $(DEV_FEATURES)
SAY_IF_UNOPTIMISED = [ '$(PROFILE)' != dev ] || \
    printf 'This program is not optimised: it is for trying Quorate. For production, run make without PROFILE=dev.\n'

# The stages of `.ci/run`, and those that `.ci/run --all` adds (tests/README.md).
LANDING_STAGES = build lint deny test test-gates test-chart test-python test-slow test-go test-cluster test-sim
FULL_STAGES = test-servers check-macos test-release test-proof spin

CARGO_TEST = cargo test --locked
# With `--package`, cargo would choose other features for the dependencies, and compile them again. This second package has nothing
# to test, and brings the features of the program.
ONE_CRATE = --package bench-quorate --features quorate/test-features
SIM_TESTS = --package quorate-sim $(ONE_CRATE) --tests
BOUNDED = scripts/bounded.sh $(TEST_LIMIT)
# A shell's background job ignores SIGINT and SIGQUIT, and so would all processes of the tests.
TEST_ENV = env --default-signal PATH="$$PATH:$(CURDIR)/.tools/nextest/bin"
NEXTEST = $(BOUNDED) $(TEST_ENV) cargo nextest run --locked
# For test programs that are not in the first tier: their ignored tests are those of the third.
TIER = $(if $(FULL)$(TESTS),--run-ignored all)
# For the tests of upgrades. Exit code 3 means that the repository's history is missing.
BUILD_RELEASED = scripts/released.sh >/dev/null || [ $$? -eq 3 ]

.PHONY: help
help:
	@printf 'Quorate elects one leader by a majority of independent Redis servers.\n'
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
	@printf '\nNew here? "make demo" builds it and shows it working; then read README.md.\n'
	@printf 'One test of tests/exec: cargo test --test exec part_of_its_name -- --include-ignored\n'
	@printf 'All that a change has to pass: .ci/run\n'

##@ Every day

.PHONY: demo
demo: ## elections, crashes and recoveries on five Redis servers of its own, measured
	@scripts/tools.sh rust server
	@$(MAKE) --no-print-directory build
	PATH="$$PATH:$(CURDIR)/.tools/valkey-8.1" ./target/debug/quorate demo --script

.PHONY: demo-live
demo-live: ## the same live, and you break it: keys kill, stop and restart leaders and servers
	@scripts/tools.sh rust server
	@$(MAKE) --no-print-directory build
	PATH="$$PATH:$(CURDIR)/.tools/valkey-8.1" ./target/debug/quorate demo

.PHONY: install
install: ## the program, its manual, completions and pages, below PREFIX (/usr/local) in DESTDIR (none)
	@# Before minutes of compiling.
	@mkdir -p '$(DESTDIR)$(PREFIX)/bin' && [ -w '$(DESTDIR)$(PREFIX)/bin' ] || \
	    { printf 'install: cannot write to %s. Give PREFIX=$$HOME/.local, or put this before the command: %s\n' \
	        '$(DESTDIR)$(PREFIX)/bin' 'sudo --preserve-env env "PATH=$$PATH"' >&2; exit 1; }
	@scripts/tools.sh rust
	cargo build --locked $(PROFILE_OPTIONS)
	scripts/install.sh $(BUILT)/quorate '$(DESTDIR)$(PREFIX)'
	@$(SAY_IF_UNOPTIMISED)

.PHONY: image
image: ## an image without a container engine, for docker, podman, kind, ctr and skopeo: target/quorate-image.tar
	@scripts/tools.sh rust notices
	@$(MAKE) --no-print-directory static
	SOURCE_DATE_EPOCH=$${SOURCE_DATE_EPOCH-$$(git log -1 --format=%ct)} scripts/image.sh target/quorate-image.tar
	@printf 'target/quorate-image.tar\n'
	@$(SAY_IF_UNOPTIMISED)

.PHONY: build
build: ## the program, not optimised: target/debug/quorate
	@scripts/tools.sh rust
	$(BUILD)

# A test that needs another server fails here, even on a machine that has it.
test: export QUORATE_TEST_REDIS_62 = redis-6.2-is-not-for-the-first-tier
test: export QUORATE_TEST_VALKEY_81 = valkey-8.1-is-not-for-the-first-tier

.PHONY: test
test: ## unit tests, the protocol's rules, a short simulation, and the commands on real Redis (TESTS=part_of_a_name)
	@# Unlike `cargo test`, nextest fails if TESTS matches nothing.
	@scripts/tools.sh basics rust $(if $(TESTS),nextest)
	@! type -P micromamba >/dev/null || scripts/tools.sh nextest || echo 'going on with cargo test, which is slower'
	@mkdir -p target && rm -f target/not-tested && touch target/not-tested
	cargo build --locked --profile test --tests --examples
	@scripts/dependencies.sh put
	@if $(TEST_ENV) cargo nextest --version >/dev/null 2>&1; then \
	    $(NEXTEST) --tests --status-level slow -- $(TESTS); \
	    else $(BOUNDED) $(TEST_ENV) $(CARGO_TEST) --tests --quiet --no-fail-fast; fi
	@[ ! -s target/not-tested ] || { printf '\nSome tests could not try these cases here:\n'; sort --unique target/not-tested; }
	@[ -n '$(TESTS)' ] || printf '\nAll tests of the first tier have passed.\n%s\n' \
	    'The skipped or ignored tests belong to later tiers: ".ci/run --all" runs them, and needs root and micromamba (tests/README.md).'

# Named one by one, because `--all-targets` leaves out the tests that need a Kubernetes. With the examples, documentation asks for
# the same dependencies as clippy does; else they would all be checked again.
EVERYTHING := --locked --workspace --all-features --lib --examples
NODE_MODULES = .tools/typescript/node_modules
NODE_SOURCES = examples/leases/node/*.mjs tests/processes/agent/example_client/*.mjs

.PHONY: lint
lint: ## formatting, clippy, both feature sets, documentation, scripts, example clients, and what may not be committed
	@scripts/tools.sh cpython rust lint nodejs typescript jdk
	cargo fmt --all --check
	cargo clippy $(EVERYTHING) --bins --benches --test '*' -- -D warnings
	RUSTDOCFLAGS='-D warnings' cargo doc $(EVERYTHING) --no-deps --quiet
	cargo clippy --locked --package quorate --lib --no-default-features -- -D warnings
	shellcheck scripts/*.sh scripts/cluster/*.sh bench/*.sh proof/spin/*.sh charts/quorate/files/*.sh deploy/debian/* .ci/run
	luacheck --quiet crates/library/redis/lua
	.tools/actionlint/bin/actionlint
	scripts/check-tree.sh
	$(NODE_MODULES)/.bin/tsc --strict --allowJs --checkJs --noEmit --skipLibCheck --target es2026 --lib es2026 --module nodenext \
	    --typeRoots $(NODE_MODULES)/@types --types node $(NODE_SOURCES)
	$(NODE_MODULES)/.bin/biome check --error-on-warnings --config-path examples/leases/lint $(NODE_SOURCES)
	javac --release 25 -Xlint:all -Xdoclint:all/protected -Werror -d target/java \
	    examples/leases/java/*.java tests/processes/agent/example_client/*.java

.PHONY: docs
docs: doc ## the manual as a site with search, including the library's documentation: target/site
	@scripts/tools.sh mdbook
	scripts/site.sh target/site
	cp --recursive target/doc target/site/api
	@printf 'target/site/index.html\n'

.PHONY: clean
clean: ## remove what was built (not the servers in .tools)
	@for one in target/cluster/*/; do \
	    [ ! -d "$$one" ] || CLUSTER=$$(basename "$$one") scripts/cluster.sh down; \
	done
	rm -rf target bench/rivals/target

##@ More tests (tests/README.md)

TIER_3_TOOLS = systemd namespaces scripting neighbours resources registry balancer chart network browser mdbook nodejs jdk

.PHONY: test-slow
test-slow: TEST_LIMIT = 60m
test-slow: ## the ignored tests of the second tier, and the examples of the API (FULL=yes: also those of the third)
	@scripts/tools.sh basics rust nextest servers helm $(if $(FULL),$(TIER_3_TOOLS))
	$(CARGO_TEST) --no-run
	@# For the simulated server.
	$(if $(FULL),$(CARGO_TEST) $(SIM_TESTS) --no-run)
	@scripts/dependencies.sh put
	$(if $(TESTS),,@$(BUILD_RELEASED))
	CHAOS_SEED='$(CHAOS_SEED)' $(NEXTEST) --tests --run-ignored only $(if $(FULL),,--filterset "$$(scripts/tier-2.sh)") -- $(TESTS)
	$(CARGO_TEST) --doc --quiet -- $(TESTS)

.PHONY: test-sim
test-sim: ## the real runtime and scripts under virtual time (FULL=yes: also the long runs, and 500 fresh seeds)
	@scripts/tools.sh rust nextest
	$(NEXTEST) $(TIER) --test-threads num-cpus $(SIM_TESTS) -- $(TESTS)
	$(if $(FULL),$(if $(TESTS),,cargo sim run "$$(date +%s)0000" 500))

.PHONY: test-chart
test-chart: TEST_LIMIT = 60m
test-chart: ## the charts with Helm 3 and 4, and their alerts with Prometheus (FULL=yes: also for pods of the last release)
	@scripts/tools.sh rust servers chart
	$(CARGO_TEST) --test chart --no-run
	$(if $(FULL),@$(BUILD_RELEASED))
	@# Not by nextest: these tests share one validator of manifests, which is slow to start.
	$(BOUNDED) $(CARGO_TEST) --test chart -- --test-threads=4 $(if $(FULL),--include-ignored) $(TESTS)

# The tests name three servers: these take their places.
SERVER_TESTS = $(NEXTEST) --run-ignored all --test voter --

.PHONY: test-servers
test-servers: ## what a voter does, on Redis 7.2, 7.4 and 8.8 and on Valkey 9.1, if there is a micromamba to install them
	@scripts/tools.sh rust nextest servers newer
	shopt -s nullglob; \
	for server in "$(CURDIR)"/.tools/redis-server-*/bin/redis-server; do \
	    QUORATE_TEST_REDIS_70=$$server $(SERVER_TESTS) --skip redis_6_2 --skip valkey_8_1 --skip simulated; \
	done; \
	for server in "$(CURDIR)"/.tools/valkey-server-*/bin/valkey-server; do \
	    QUORATE_TEST_VALKEY_81=$$server $(SERVER_TESTS) valkey_8_1; \
	done

# Where `wheel` puts it, and where the tests unpack it.
WHEELS = target/wheels
PACKAGE = target/python/package
PYTHON = PYTHONPATH="$(CURDIR)/$(PACKAGE):$(CURDIR)/.tools/python-tests:$(CURDIR)/.tools/python" .tools/python-tests/python
PYTEST = -m pytest --config-file python/pyproject.toml python/tests $(if $(TESTS),-k '$(TESTS)')
NOT_FROM_SOURCE = --deselect 'tests/test_install.py::test_package_installs_from[source]'
TYPED_SCRIPTS = scripts/chart/library-schema.py scripts/rename-wheel.py bench/scale
# `make image` and the Dockerfile run this script with the python3 of Debian 12.
DEBIAN_SCRIPTS = scripts/notices.py
UNPACK = rm -rf $(PACKAGE) && .tools/python-tests/python -m zipfile -e $(WHEELS)/quorate-*.whl $(PACKAGE)

.PHONY: test-python
test-python: PROFILE = dev
test-python: WHEELS = target/python
test-python: ## the Python package: types, style, tests with real servers and packages (FULL=yes: also its installation from source)
	@scripts/tools.sh cpython rust redis neighbours resources python maturin golang
	@$(MAKE) --no-print-directory wheel PROFILE='$(PROFILE)' WHEELS='$(WHEELS)'
	$(BUILD)
	cargo build --locked --profile test --example cause-worker
	@scripts/dependencies.sh put
	$(UNPACK)
	! "$$(go -C go env GOROOT)/bin/gofmt" -l python/tests/workers | grep .
	go -C go vet ../python/tests/workers/worker.go
	go -C go build -buildvcs=false -o ../target/python/cause-worker ../python/tests/workers/worker.go
	cd python && ../.tools/python-tests/bin/ruff format --check && ../.tools/python-tests/bin/ruff check
	cd python && PYTHONPATH="$(CURDIR)/.tools/python-tests" ../.tools/python-tests/python -m mypy
	.tools/python-tests/bin/ruff check --config python/pyproject.toml --line-length 135 $(TYPED_SCRIPTS)
	.tools/python-tests/bin/ruff check --config python/pyproject.toml --line-length 135 --target-version py311 $(DEBIAN_SCRIPTS)
	PYTHONPATH=.tools/python-tests .tools/python-tests/python -m mypy --strict --cache-dir target/mypy $(TYPED_SCRIPTS) $(DEBIAN_SCRIPTS)
	$(BOUNDED) env $(PYTHON) $(PYTEST) $(if $(FULL),,$(NOT_FROM_SOURCE))

.PHONY: test-go
test-go: ## the Go modules: gofmt, go vet, and tests with the race detector, real agents and an API server (TESTS=PartOfAName)
	@scripts/tools.sh rust golang redis apiserver
	@$(BUILD_RELEASED)
	$(BUILD)
	$(BOUNDED) scripts/go.sh test '$(TESTS)'

.PHONY: test-gates
test-gates: ## the injector, a controller of kube-rs, and what the leader shows in Kubernetes, on an API server started for it (TESTS=part_of_a_name)
	@scripts/tools.sh root rust redis cluster chart registry
	$(CARGO_TEST) --test kubernetes --no-run
	cargo build --locked --profile test --example controller
	export CLUSTER=gates; trap 'scripts/cluster.sh down' EXIT; \
	    trap 'scripts/cluster.sh logs "$${QUORATE_TEST_LOGS:-target/test-logs}"' ERR; scripts/cluster.sh up --control-plane; \
	    KUBECONFIG=$$(scripts/cluster.sh kubeconfig) $(BOUNDED) \
	    $(CARGO_TEST) --test kubernetes -- --nocapture --test-threads=$(CLUSTER_THREADS) $(TESTS)

##@ Proofs (`cargo proof help` and `cargo sim help` list the simulations)

.PHONY: test-proof
test-proof: ## thousands of simulations, exhaustive searches, and a planted bug for each safety rule
	@scripts/tools.sh rust
	$(BOUNDED) cargo test --locked --profile proof --package quorate-proof --lib --test '*' -- \
	    --test-threads=2 $(TESTS)

.PHONY: spin
spin: ## a second model of the protocol, searched by Spin with all rules and without each (LONG=yes, CASE=no-verification)
	@scripts/tools.sh spin
	proof/spin/check.sh $(if $(LONG),--long) $(CASE)

.PHONY: mutants
mutants: ## leave out each safety rule and say which tests notice
	@scripts/tools.sh rust
	QUORATE_MUTANTS_SEEDS=50 cargo test --locked --profile proof --package quorate-proof --lib -- --nocapture \
	    each_planted_bug_is_caught

.PHONY: chaos
chaos: ## real candidates and servers, killed, stopped, cut off and slowed at random (CHAOS_SECONDS=300, CHAOS_SEED=1)
	@scripts/tools.sh rust namespaces servers network
	$(CARGO_TEST) --test processes --no-run
	CHAOS_SECONDS='$(CHAOS_SECONDS)' CHAOS_SEED='$(CHAOS_SEED)' $(CARGO_TEST) --test processes \
	    -- --nocapture --ignored chaos::single_leader

##@ On a Kubernetes

# A cluster has a name; two of different names run side by side.
CLUSTER ?= quorate
# Never a cluster that the environment happens to name: nodes are drained.
TEST_CLUSTER = $(NEXTEST) $(TIER) --test-threads $(CLUSTER_THREADS) --test cluster -- $(TESTS)
# No test of a landing needs the Prometheus operator.
MONITORING = $(if $(FULL)$(TESTS),monitoring)
CLUSTER_SH = CLUSTER='$(CLUSTER)' scripts/cluster.sh

.PHONY: cluster-up
cluster-up: PROFILE = dev
cluster-up: ## a real Kubernetes with two nodes on this machine, for `make test-cluster` (CLUSTER=name)
	@scripts/tools.sh root rust static notices servers cluster registry $(MONITORING)
	@$(MAKE) --no-print-directory static PROFILE='$(PROFILE)'
	scripts/cluster/images.sh
	@$(CLUSTER_SH) up

.PHONY: test-cluster
test-cluster: TEST_LIMIT = 100m
test-cluster: ## the chart and real pods on that cluster, or on one of yours (KUBECONFIG=file; FULL=yes: all tests)
ifeq ($(origin KUBECONFIG),command line)
	@scripts/tools.sh rust nextest chart $(MONITORING)
	$(CARGO_TEST) --test cluster --no-run
	env --unset=CLUSTER KUBECONFIG='$(KUBECONFIG)' $(TEST_CLUSTER)
else
	@scripts/tools.sh root rust nextest chart static notices servers cluster
	$(CARGO_TEST) --test cluster --no-run
	@$(MAKE) --no-print-directory cluster-up
	KUBECONFIG=$$($(CLUSTER_SH) kubeconfig) CLUSTER='$(CLUSTER)' $(TEST_CLUSTER)
endif

.PHONY: cluster-down
cluster-down: ## end that cluster, leaving nothing behind
	@$(CLUSTER_SH) down

##@ Other checks

.PHONY: deny
deny: ## licences, duplicates and sources of everything that is built in
	@scripts/tools.sh rust deny
	.tools/deny/bin/cargo-deny --locked check bans licenses sources

.PHONY: advisories
advisories: ## known vulnerabilities of the dependencies in Rust and Go; needs a network
	@scripts/tools.sh rust golang deny
	.tools/deny/bin/cargo-deny --locked --workspace check advisories
	scripts/go.sh advisories

.PHONY: check-macos
check-macos: ## that the Rust library and the Python package compile for macOS, as far as that shows without Apple's SDK
	@scripts/tools.sh cpython rust macos
	scripts/check-macos.sh

##@ Benchmarks

.PHONY: bench
bench: ## measure Quorate and its alternatives side by side, on this machine
	@scripts/tools.sh rust server etcd golang wrappers apiserver
	bench/run.sh

.PHONY: bench-cluster
bench-cluster: ROUNDS = 3
bench-cluster: ## the downtime of the README's example and of a plain Deployment, on the test cluster (TESTS=killed, ROUNDS=3)
	@ROUNDS='$(ROUNDS)' $(MAKE) --no-print-directory test-cluster TESTS='downtime::$(TESTS)' MONITORING=

.PHONY: bench-plot
bench-plot: ## draw the rate of locks over the number of tasks from the last results: docs/design/locks-over-tasks.svg
	cargo run --release --locked --quiet --manifest-path bench/rivals/Cargo.toml -- plot \
	    <"$${BENCH_RESULTS:-target/bench.jsonl}" >target/locks-over-tasks.svg
	mv target/locks-over-tasks.svg docs/design/

.PHONY: bench-python
bench-python: wheel ## Redis locks for Python side by side: alone, after a pause, and under contention (OPTIONS=…: only bench/python.py)
	@scripts/tools.sh server neighbours python
	$(UNPACK)
	cargo build --release --locked --quiet --manifest-path bench/rivals/Cargo.toml
	$(PYTHON) bench/python.py $(OPTIONS)
	$(if $(OPTIONS),,$(PYTHON) bench/python_turns.py)

##@ Packages and releases

# An unoptimised program would outgrow the test cluster (scripts/cluster/images.sh). So its many equal functions are folded, which
# needs lld, Rust's linker on x86-64 only. A fixed address saves 5 MB of relocations.
SHRINK_DEV = $(if $(filter dev-x86_64,$(PROFILE)-$(shell uname -m)),-C link-arg=-Wl$(COMMA)--icf=all -C relocation-model=static)
COMMA = ,

# RUSTFLAGS replaces the flags of .cargo/config.toml, and a static program needs this one.
ifneq ($(origin RUSTFLAGS),undefined)
static: override export RUSTFLAGS += --cfg=getrandom_backend="linux_getrandom"
endif

# Only the last step differs from the dynamic program, which finds names that need a library of the host's.
.PHONY: static
static: ## a binary that needs no C library, for any image: target/static/quorate
	@scripts/tools.sh rust static
	mkdir -p target
	cc -c -O2 -o target/built-in-names.o scripts/built-in-names.c
	cargo rustc --locked $(PROFILE_OPTIONS) --package quorate --bin quorate -- -C target-feature=+crt-static \
	    -C strip=symbols -C link-arg="$(CURDIR)/target/built-in-names.o" $(SHRINK_DEV)
	install -D $(BUILT)/quorate target/static/quorate
	target/static/quorate version
	@printf 'target/static/quorate\n'

.PHONY: wheel
wheel: ## the Python package, for CPython 3.15 and later, not free-threaded: target/wheels
	@scripts/tools.sh cpython rust maturin
	@# The test that installs a repository builds there, too, and cargo would take that library for this one.
	rm -f $(WHEELS)/quorate-*.whl target/*/build/quorate-python/*/out/lib_native.so
	trap 'rm -f python/LICENSE-THIRD-PARTY' EXIT; scripts/notices.py quorate-python >python/LICENSE-THIRD-PARTY; \
	    .tools/maturin/bin/maturin build --locked --profile '$(PROFILE)' --manifest-path python/Cargo.toml --out $(WHEELS)

.PHONY: dist
dist: ## everything that a release has: archive, Debian package, image, charts, wheel, SBOM, checksums: target/dist
	@scripts/tools.sh cpython rust static notices dpkg namespaces network maturin sbom
	@scripts/release-name.sh python >/dev/null
	@image=$$(scripts/release-name.sh image); [ -z "$$image" ] || export RELEASED_QUORATE_IMAGE=$$image; \
	    $(MAKE) --no-print-directory static wheel PROFILE='$(PROFILE)'
	scripts/alone.sh target/static/quorate
	WHEELS='$(WHEELS)' scripts/dist.sh

.PHONY: test-release
test-release: PROFILE = dev
test-release: ## the demo, `make install`, the files of `make dist`, and the packaged crates
	@scripts/tools.sh root cpython rust static notices dpkg namespaces network maturin sbom servers helm images systemd
	$(MAKE) --no-print-directory demo
	rm -rf target/installed
	$(MAKE) --no-print-directory install PROFILE='$(PROFILE)' DESTDIR=target/installed PREFIX=/usr
	cd target/installed/usr && bin/quorate version && test -s share/man/man1/quorate-resign.1 -a -s share/bash-completion/completions/quorate
	$(MAKE) --no-print-directory dist PROFILE='$(PROFILE)'
	$(MAKE) --no-print-directory test-dist
	scripts/test-crates.sh $(if $(filter release,$(PROFILE)),--verify)

.PHONY: test-dist
test-dist: ## install from target/dist into an empty root, and run a worker there (after `make dist`)
	@scripts/tools.sh root cpython namespaces servers helm network images systemd sbom
	scripts/test-dist.sh
	scripts/test-image.sh target/dist/quorate-*-image-*.tar
	scripts/test-compose.sh target/dist/quorate-*-image-*.tar

##@ Generated files

.PHONY: recording
recording: ## play the live demo and record it: docs/demo.svg
	@scripts/tools.sh rust server recording
	$(BUILD)
	PATH="$$PATH:$(CURDIR)/.tools/valkey-8.1" PYTHONPATH=.tools/recording \
	    .tools/recording/python scripts/record-demo.py target/debug/quorate docs/demo.svg

.PHONY: chart
chart: ## regenerate what comes from the chart: tables of values, the library's share, deploy/manifests, deploy/hosts
	@scripts/tools.sh chart
	for chart in charts/*; do \
	    node .tools/chart/node_modules/@bitnami/readme-generator-for-helm/bin/index.js \
	        --values "$$chart/values.yaml" --readme "$$chart/README.md"; \
	done
	scripts/render-alerts.sh >charts/quorate/files/alerts.yaml
	scripts/share-templates.sh
	.tools/chart/bin/python scripts/chart/library-schema.py >charts/quorate-sidecar/values.schema.json
	scripts/render-manifests.sh
	cp charts/quorate/files/alerts.yaml deploy/hosts/alerts.yaml

.PHONY: pages
pages: ## regenerate what comes from the code: parts of docs/reference, and the lists of flags
	@scripts/tools.sh rust
	QUORATE_WRITE_PAGES=1 $(CARGO_TEST) --tests documented
	scripts/share-templates.sh

.PHONY: doc
doc: ## the library's documentation, in target/doc
	@scripts/tools.sh rust
	@# `make lint` leaves the internal crates there.
	rm -rf target/doc
	cargo doc --locked --package quorate --no-deps
	@printf 'target/doc/quorate/index.html\n'

##@ Tools and caches

.PHONY: tools
tools: ## install what `.ci/run --all` needs, and only what is missing
	@scripts/tools.sh rust static notices nextest chart servers scripting neighbours resources network browser newer spin \
	    maturin python images systemd nodes golang dpkg sbom mdbook nodejs jdk
	@printf 'all there\n'

.PHONY: clean-cache
clean-cache: ## remove what is kept for all checkouts: compiled dependencies, servers, a Kubernetes
	scripts/cache.sh clean
	rm -f target/debug/cached
