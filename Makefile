# Thin: each target is a few commands that also work without make.

.PHONY: up build test tidy lint test-system check tools advisories bench bench-quick jepsen package machines release-check fix
# The targets share one build folder, and each uses all cores.
.NOTPARALLEL:

FLAGS =
# `PGO=1` also optimises the servers with a profile. It builds them twice.
PGO ?= 0
OPTIMISE = $(FLAGS) PGO=$(PGO) scripts/build/optimised
OPTIMISE_TOOLS = $(if $(filter 1,$(PGO)),optimise)
# RUSTFLAGS replaces the flags of .cargo/config.toml, which give RocksDB hardware CRC32.
ifneq ($(and $(RUSTFLAGS),$(filter x86_64,$(shell uname -m))),)
FLAGS = RUSTFLAGS="-C target-cpu=x86-64-v2 $$RUSTFLAGS"
endif
TARGET = $${CARGO_TARGET_DIR:-target}
# The benchmark's driver is a workspace of its own.
COMPARISON = --manifest-path scripts/bench/comparison/Cargo.toml --target-dir "$(TARGET)"
# Many tests wait for processes and timers, so it takes two for each core to keep the cores busy.
TEST_THREADS ?= $(shell echo $$((2 * $$(nproc 2>/dev/null || echo 1))))
# `make test` works without git and the libraries' languages, but its pass is then not remembered.
RECORD_PASS = $(shell .ci/tools/install --check checks 2>/dev/null && echo .ci/check test --record)

up: build
	"$(TARGET)/debug/rowctl" playground --data data/playground --sample

# `cargo programs` is an alias in .cargo/config.toml.
build:
	.ci/tools/install build
	cargo programs

# Needs nothing that `make up` does not need. A library is tested if its language is installed.
test:
	.ci/tools/install build test
	RUST_TEST_THREADS=$(TEST_THREADS) $(RECORD_PASS) .ci/checks/test

# The repository's rules alone, without compiling the product. `make test` includes them.
tidy:
	cargo test --locked -p rowlock-tidy

# These three run the groups of .ci/checks/table.toml that have no pass for this source.
lint:
	.ci/tools/install build lint
	.ci/check lint

test-system:
	.ci/tools/install build system
	.ci/check system

check: tools
	.ci/check

tools:
	.ci/tools/install build lint system

# Needs access to the internet.
advisories:
	.ci/tools/install lint
	.ci/lint/deny --advisories

# `make bench BENCH="--only local --seconds 2 --rounds 1"` for a quick look; `scripts/bench/holds --help` has all options.
BENCH ?=

bench:
	.ci/tools/install build bench $(OPTIMISE_TOOLS)
	$(OPTIMISE) core_report hold_cost sample_backup scale_report search_report
	$(FLAGS) cargo build --release --locked $(COMPARISON)
	$(FLAGS) cargo test --release --locked $(COMPARISON) --quiet
	$(FLAGS) bash scripts/build/previous-release
	bash scripts/bench/holds $(BENCH)
	python3 scripts/bench/failover
	bash scripts/bench/engine
	python3 scripts/bench/backup
	python3 scripts/bench/renewals

# For trying an edit, and never for published figures. `API=1` also builds and starts the API server.
QUICK_BENCH = --only local,rowlock --seconds 3 --rounds 1

bench-quick:
	.ci/tools/install build
	$(FLAGS) scripts/build/optimised --quick rowlock-node rowctl $(if $(API),rowlock-api)
	$(FLAGS) cargo build --release --locked $(COMPARISON)
	bash scripts/bench/holds $(if $(API),,--without-api) $(or $(BENCH),$(QUICK_BENCH))

# `make jepsen SEEDS=100 JEPSEN="--minutes 3"` for a short one. The store and the decoders come first, for some minutes.
SEEDS ?= 1000
JEPSEN ?= --minutes 20

jepsen:
	.ci/tools/install build jepsen $(OPTIMISE_TOOLS)
	$(OPTIMISE) rowlock-jepsen
	$(FLAGS) bash scripts/build/previous-release
	"$(TARGET)/release/rowlock-jepsen" power --cuts 500 --flips 1000
	"$(TARGET)/release/rowlock-jepsen" fuzz --seconds 8
	"$(TARGET)/release/rowlock-jepsen" sim --seeds $(SEEDS)
	"$(TARGET)/release/rowlock-jepsen" run $(JEPSEN)

# Writes a .tar.gz and a .deb to target/package: docs/operate/install.md.
package:
	.ci/tools/install build package $(OPTIMISE_TOOLS)
	$(OPTIMISE)
	bash scripts/build/package

# Runs that .deb under real systemd and sshd, and upgrades from the previous release: scripts/system/machines/README.md.
machines: package
	.ci/tools/install machines
	$(FLAGS) scripts/system/machines/check --package target/package/*.deb --keep-going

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
	.ci/lint/format --fix
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	cargo clippy --workspace --test system --test purchases --fix --allow-dirty --allow-staged
	.ci/lint/scripts --fix
