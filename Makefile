# Thin: each target is a few commands that also work without make.

.PHONY: up build test tidy lint test-system check tools advisories bench jepsen package machines release-check fix
# The targets share one build folder, and each uses all cores.
.NOTPARALLEL:

# What a shop runs.
PROGRAMS = -p rowlock-node -p rowlock-api-server -p rowlock-cluster
FLAGS =
# `PGO=1` also optimises the servers with a profile. It builds them twice.
PGO ?= 0
OPTIMISE = $(FLAGS) PGO=$(PGO) scripts/build-optimised
OPTIMISE_TOOLS = $(if $(filter 1,$(PGO)),optimise)
# RUSTFLAGS replaces the flags of .cargo/config.toml, which give RocksDB hardware CRC32.
ifneq ($(and $(RUSTFLAGS),$(filter x86_64,$(shell uname -m))),)
FLAGS = RUSTFLAGS="-C target-cpu=x86-64-v2 $$RUSTFLAGS"
endif
TARGET = $${CARGO_TARGET_DIR:-target}
# With `TIMINGS=1`, the three tiers leave Cargo's reports in target/cargo-timings. That compiles nothing again.
TIMED = $(if $(TIMINGS),--timings)
# The benchmark's driver is a workspace of its own.
COMPARISON = --manifest-path scripts/comparison/Cargo.toml --target-dir "$(TARGET)" $(TIMED)
# Many tests wait for processes and timers, so it takes two for each core to keep the cores busy.
TEST_THREADS ?= $(shell echo $$((2 * $$(nproc 2>/dev/null || echo 1))))
# The features that tests ask for. With them, all targets share what one of them has compiled. They name
# no package: `rowlock-cluster-backup/…` would select that crate's dev-dependency on itself, which a build ignores.
TEST_FEATURES = --features fault-injection,testing
# The variables of `cargo clippy -- -Dwarnings`. With them, `cargo doc` does not check each crate again.
AS_CLIPPY = RUSTC_WORKSPACE_WRAPPER="$$(rustc --print sysroot)/bin/clippy-driver" CLIPPY_ARGS=-Dwarnings__CLIPPY_HACKERY__

up: build
	"$(TARGET)/debug/rowctl" playground --data data/playground --sample

build:
	.ci/tools/install build
	cargo build --locked $(PROGRAMS) -p rowlock-workspace-hack -p rowlock-raft-store -p rowlock-cluster-backup \
		-p rowlock-cluster-apply $(TEST_FEATURES)

# Needs nothing that `make up` does not need. A library is tested if its language is installed, and always in test-system.
test:
	.ci/tools/install build test
	RUST_TEST_THREADS=$(TEST_THREADS) .ci/checks/test

# The repository's rules alone, without compiling the product. `make test` includes them.
tidy:
	cargo test --locked -p rowlock-tidy

lint:
	.ci/tools/install build lint
	cargo fmt --all --check && rustfmt --edition 2024 --check $$(find jepsen-style-tests/workload/src client/examples/tutorial/src -name '*.rs')
	cargo clippy --workspace --locked --lib --bins --examples --tests $(TIMED) -- -Dwarnings
	cargo clippy --workspace --locked --test system --test purchases $(TIMED) -- -Dwarnings
	cargo clippy $(COMPARISON) --all-targets --locked -- -Dwarnings
	$(AS_CLIPPY) RUSTDOCFLAGS=-Dwarnings cargo doc --workspace --no-deps --locked $(TIMED) $(TEST_FEATURES)
	.ci/checks/files

# Tests that need other programs or root, or take minutes.
test-system:
	.ci/tools/install build system
	cargo build --workspace --locked --bins --examples $(TIMED)
	cargo test $(COMPARISON) --locked
	NEXTEST_TEST_THREADS=$(TEST_THREADS) .ci/checks/system

check: tools test lint test-system

tools:
	.ci/tools/install build lint system

# Needs access to the internet.
advisories:
	.ci/tools/install lint
	.ci/deny --advisories

# `make bench BENCH="--only local --seconds 2 --rounds 1"` for a quick look; `scripts/bench --help` has all options.
BENCH ?=

bench:
	.ci/tools/install build bench $(OPTIMISE_TOOLS)
	$(OPTIMISE) core_report hold_cost sample_backup scale_report search_report
	$(FLAGS) cargo build --release --locked $(COMPARISON)
	$(FLAGS) cargo test --release --locked $(COMPARISON) --quiet
	$(FLAGS) bash scripts/previous-release
	bash scripts/bench $(BENCH)
	python3 scripts/bench-failover
	bash scripts/bench-engine
	python3 scripts/bench-backup
	python3 scripts/bench-renewals

# `make jepsen SEEDS=100 JEPSEN="--minutes 3"` for a short one. The store and the decoders come first, for some minutes.
SEEDS ?= 1000
JEPSEN ?= --minutes 20

jepsen:
	.ci/tools/install build jepsen $(OPTIMISE_TOOLS)
	$(OPTIMISE) rowlock-jepsen
	$(FLAGS) bash scripts/previous-release
	"$(TARGET)/release/rowlock-jepsen" power --cuts 500 --flips 1000
	"$(TARGET)/release/rowlock-jepsen" fuzz --seconds 8
	"$(TARGET)/release/rowlock-jepsen" sim --seeds $(SEEDS)
	"$(TARGET)/release/rowlock-jepsen" run $(JEPSEN)

# Writes a .tar.gz and a .deb to target/package: docs/operate/install.md.
package:
	.ci/tools/install build package $(OPTIMISE_TOOLS)
	$(OPTIMISE)
	bash scripts/package

# Runs that .deb under real systemd and sshd, and upgrades from the previous release: scripts/machines/README.md.
machines: package
	.ci/tools/install machines
	$(FLAGS) scripts/machines/check --package target/package/*.deb --keep-going

# Runs the long tests and the benchmarks on a package, and continues after an interruption: docs/internals/releasing.md.
# `PACKAGE` is its folder, or its two files. `RELEASE_CHECK="--only faults"` passes options.
PACKAGE ?= target/package
RELEASE_CHECK ?=

release-check:
	.ci/tools/install build jepsen machines bench
	$(FLAGS) scripts/release/check $(PACKAGE) $(RELEASE_CHECK)

# Repairs what the checks complain of, where a tool can.
fix:
	.ci/tools/install build lint
	cargo fmt --all && rustfmt --edition 2024 $$(find jepsen-style-tests/workload/src client/examples/tutorial/src -name '*.rs')
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo clippy --workspace --test system --test purchases --fix --allow-dirty --allow-staged
	./.ci/lint-scripts --fix
