# Thin targets over CMake and the tools. `make help` lists them. Each does its own set-up.

PRESET := $(if $(filter command,$(origin CXX)),$(if $(filter g++,$(CXX)),gcc,$(error CXX can only be g++)),release)
BUILD := build/$(PRESET)
BINARY := $(BUILD)/coterie
JOBS ?= $(shell nproc)
CONFIGURE := cmake -Wno-author --log-level=WARNING --preset
RUN_TESTS = tools/run_tests.py --jobs $(JOBS) $(ARGS)
TEST_PYTHON := build/tools/python/bin/python
SELECTION = --pattern '$(value T)' --label '$(AREA)'
export PATH := $(CURDIR)/build/tools/bin:$(PATH)
SOURCES = git ls-files -z --cached --others --exclude-standard -- 'src/*.cc' 'src/*.h' \
          'bench/*.cc' 'fuzz/*.cc' 'test/*.cc'

.DEFAULT_GOAL := help
.PHONY: help packages test-packages configure test-configure build edit demo deb tarball release test test-all test-only test-peers test-long \
        sanitize tsan drawn sim judge redis-peer upgrade bench fuzz lint tidy format docs reference clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-10s %s\n", $$1, $$2}' Makefile

packages:
	@tools/install-packages.sh build

test-packages:
	@tools/install-packages.sh test

# A build directory has no tests until a target needs them, and keeps them from then on.
configure: packages
	@$(CONFIGURE) $(PRESET) $(if $(wildcard $(BUILD)/CMakeCache.txt),,-DCOTERIE_TESTS=OFF) >/dev/null

test-configure: test-packages
	@$(CONFIGURE) release -DCOTERIE_TESTS=ON >/dev/null

build: configure ## the binary, at build/release/coterie; with CXX=g++, at build/gcc/coterie
	@ninja -C $(BUILD) -j $(JOBS) coterie
	@ls -l $(BINARY)

edit: packages ## an unoptimized binary that compiles sooner, at build/edit/coterie
	@$(CONFIGURE) edit $(if $(wildcard build/edit/CMakeCache.txt),,-DCOTERIE_TESTS=OFF) >/dev/null
	@ninja -C build/edit -j $(JOBS) coterie
	@ls -l build/edit/coterie

demo: configure ## a three-node cluster on this machine; Ctrl-C stops it
	@ninja -C $(BUILD) -j $(JOBS) coterie
	@exec $(BINARY) demo --production-defaults $(ARGS)

deb: configure ## a Debian package, below build/
	@ninja -C $(BUILD) -j $(JOBS) coterie
	@tools/package/build.sh deb $(BINARY) build

tarball: configure ## the binary with its libraries, below build/
	@ninja -C $(BUILD) -j $(JOBS) coterie
	@tools/package/build.sh tarball $(BINARY) build

release: configure ## the Debian package, the tarball, the OCI image, the Helm chart and SHA256SUMS, in build/dist/
	@ninja -C $(BUILD) -j $(JOBS) coterie
	@rm -rf build/dist
	@tools/package/build.sh release $(BINARY) build/dist

test: test-configure ## the linters, the unit and simulation tests, the manual's commands and the main cluster tests
	@$(RUN_TESTS) main

test-all: test-configure ## every test, or those of T= or AREA=, for at most MINUTES=; resumes the last run unless FRESH=1
	@$(RUN_TESTS) all $(SELECTION) --resume $(if $(FRESH),--fresh) $(if $(MINUTES),--seconds $$(($(MINUTES) * 60)))

test-only: test-configure ## the short tests whose names match T=, or those of AREA=
	@$(RUN_TESTS) only $(SELECTION)

test-peers: test-configure ## the tests that start programs from conda-forge; needs micromamba on PATH
	@command -v micromamba >/dev/null || { echo "make test-peers needs micromamba on PATH, to install Consul, Traefik, Prometheus, Helm, pgvector and Redis 8." >&2; exit 1; }
	@$(RUN_TESTS) peers $(SELECTION)

test-long: test-configure ## soak tests, large third-party programs, the slow mutants, the sanitized tests, and the linters on all new files; or those that match T=
	@$(RUN_TESTS) long $(SELECTION)

sanitize: test-packages ## the short C++ tests and SEEDS=100 simulations under ASan and UBSan
	@$(CONFIGURE) asan-ubsan >/dev/null
	@$(RUN_TESTS) sanitize --seeds $(or $(SEEDS),100)

tsan: test-packages ## a short run of each protocol under TSan, on nodes with several reactors
	@$(CONFIGURE) tsan -DCOTERIE_TESTS=OFF >/dev/null
	@$(RUN_TESTS) tsan

drawn: test-packages ## drawn SQL and Redis requests under ASan and UBSan, in 3 GiB: SECONDS=1800 SEED=1
	@$(CONFIGURE) asan-ubsan >/dev/null
	@ninja -C build/asan-ubsan -j $(JOBS) coterie
	ASAN_OPTIONS=hard_rss_limit_mb=3072:quarantine_size_mb=64 DRAWN_SECONDS=$(or $(SECONDS),1800) DRAWN_SEED=$(or $(SEED),1) \
	  test/run e2e_drawn build/asan-ubsan/coterie

sim: configure ## simulate whole clusters: SEED=42 replays one run, SEEDS=1000 runs as many, five times that of transactions over ranges and of verify's workloads, and a tenth of it with a replica that lies
	@ninja -C $(BUILD) -j $(JOBS) coterie
	$(BINARY) sim $(if $(SEED),--seed $(SEED),--seeds $(or $(SEEDS),200)) $(ARGS)
	$(if $(SEED)$(ARGS),,$(BINARY) sim --ranges --seeds $(shell expr $(or $(SEEDS),200) \* 5))
	$(if $(SEED)$(ARGS),,$(BINARY) sim --verify --seeds $(shell expr $(or $(SEEDS),200) \* 5))
	$(if $(SEED)$(ARGS),,$(BINARY) sim --byzantine --seeds $(shell expr \( $(or $(SEEDS),200) + 9 \) / 10))

judge: test-configure ## clients, faults and independent checkers over real sockets: SECONDS=7200 NODES=3 SEED=1
	@ninja -C $(BUILD) -j $(JOBS) coterie
	test/run judge $(BINARY) --seconds $(or $(SECONDS),7200) --nodes $(or $(NODES),3) \
	  --seed $(or $(SEED),1) --churn $(ARGS)

redis-peer: test-configure ## ROUNDS=8 times as many random commands as the tests, 250,000 and more, to Redis and a raft keyspace
	@ninja -C $(BUILD) -j $(JOBS) node_redis_peer_test
	COTERIE_PEER_ROUNDS=$(or $(ROUNDS),8) $(BUILD)/bin/node_redis_peer_test --gtest_filter='*Answers*:*CommandsOfScripts*'

OLD_COMMIT := cecd50e2
OLD_BINARY = $(or $(OLD),build/upgrade-$(OLD_COMMIT)/build/release/coterie)
upgrade: test-configure ## upgrade and roll back a live cluster of an older binary, OLD=path; without it OLD_COMMIT=cecd50e2 is built first
	@ninja -C $(BUILD) -j $(JOBS) coterie
	$(if $(OLD),,tools/build-older.sh $(OLD_COMMIT) build/upgrade-$(OLD_COMMIT) $(JOBS))
	test/run e2e_upgrade $(BINARY) --old $(OLD_BINARY)
	test/run e2e_rollback $(BINARY) --old $(OLD_BINARY)

bench: test-configure ## run the benchmarks, or those that match ONLY=, and rewrite docs/performance.md
	@ninja -C $(BUILD) -j $(JOBS) coterie kafka_load
	@ctest --test-dir $(BUILD) --output-on-failure -R '^(kafka|kurrent)_clients_packages$$'
	$(TEST_PYTHON) bench/report.py '$(ONLY)'

fuzz: test-packages ## fuzz every parser for FUZZ_SECONDS= each (default 30), or only TARGET=
	$(CONFIGURE) fuzz >/dev/null
	ninja -C build/fuzz -j $(JOBS) fuzzers
	tools/fuzz.sh build/fuzz/bin $(or $(FUZZ_SECONDS),30) $(TARGET)

lint: test-configure ## the project's own rules on all files, and the linters on new files that changed, or on FILES=
	@ninja -C $(BUILD) -j $(JOBS) coterie_proto_kurrent coterie_proto_files coterie_proto_mesh coterie_console coterie_proto_coterie coterie_door_kafka_protocol
	tools/tidy
	tools/lint.py --build $(BUILD) --jobs $(JOBS) $(FILES)

tidy: lint

format: test-packages ## rewrite sources in the project's layout
	@$(SOURCES) | xargs -0 -r clang-format-22 -i

docs: test-configure ## check the manual: its commands, its links and its generated pages
	@$(RUN_TESTS) only --pattern '^docs_'

reference: test-packages build ## regenerate the reference pages of the manual
	@for tool in tools/doc_*.py; do $(TEST_PYTHON) $$tool --binary $(BINARY) --write || exit; done

clean: ## remove every build
	rm -rf build
