# Thin: each target is a few commands that also work without make.

.PHONY: up build test bench jepsen package fix

# What a shop runs.
PROGRAMS = -p rowlock-node -p rowlock-api-server -p rowlock-cluster
FLAGS =
# What ships: optimised, with RocksDB compiled and linked statically.
RELEASE = $(FLAGS) cargo --config .cargo/shipped.toml build --release --locked
# RUSTFLAGS replaces the flags of .cargo/config.toml, which give RocksDB hardware CRC32.
ifneq ($(and $(RUSTFLAGS),$(filter x86_64,$(shell uname -m))),)
FLAGS = RUSTFLAGS="-C target-cpu=x86-64-v2 $$RUSTFLAGS"
endif
TARGET = $${CARGO_TARGET_DIR:-target}

up: build
	"$(TARGET)/debug/rowctl" playground --data data/playground --sample

# With the features that tests ask for, so that `make test` compiles none of this again.
build:
	./.ci/install-build-tools
	./.ci/prebuilt-rocksdb
	cargo build --locked $(PROGRAMS) -p rowlock-features -p rowlock-raft-store \
		--features rowlock-raft-store/fault-injection,rowlock-raft-store/testing

test:
	bash .ci/run

# `make bench BENCH="--only local --seconds 2 --rounds 1"` for a quick look; `scripts/bench --help` has all options.
BENCH ?=

# Both releases of Rowlock get the same flags and the same RocksDB: the prebuilt one where it can be installed.
bench:
	./.ci/install-build-tools
	./.ci/prebuilt-rocksdb
	$(FLAGS) cargo build --release --locked $(PROGRAMS) --bins
	$(FLAGS) cargo build --release --locked -p rowlock-raft-store -p rowlock-api-server --examples
	$(FLAGS) cargo build --release --locked --manifest-path scripts/comparison/Cargo.toml --target-dir "$(TARGET)"
	$(FLAGS) cargo test --release --locked --manifest-path scripts/comparison/Cargo.toml --target-dir "$(TARGET)" --quiet
	$(FLAGS) bash scripts/previous-release
	bash scripts/bench $(BENCH)

# `make jepsen SEEDS=100 JEPSEN="--minutes 3"` for a short one. The store and the decoders come first, for some minutes.
SEEDS ?= 1000
JEPSEN ?= --minutes 20

jepsen:
	./.ci/install-build-tools
	bash scripts/jepsen-tools
	$(RELEASE) $(PROGRAMS) -p rowlock-jepsen --bins
	$(FLAGS) bash scripts/previous-release
	"$(TARGET)/release/rowlock-jepsen" power --cuts 500 --flips 1000
	"$(TARGET)/release/rowlock-jepsen" fuzz --seconds 8
	"$(TARGET)/release/rowlock-jepsen" sim --seeds $(SEEDS)
	"$(TARGET)/release/rowlock-jepsen" run $(JEPSEN)

# Writes a .tar.gz and a .deb to target/package: docs/INSTALL.md.
package:
	./.ci/install-build-tools
	$(RELEASE) $(PROGRAMS)
	bash scripts/package

# Repairs what the checks complain of, where a tool can.
fix:
	cargo fmt --all
	cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	./.ci/lint-scripts --fix
