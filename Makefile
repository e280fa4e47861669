# SPDX-License-Identifier: Apache-2.0
# The front door: every task of a developer is one target here. Meson and tools/ do the work.
.DEFAULT_GOAL := help
.PHONY: help run cluster tls-try build install package-build deb dist rpm package-test test test-full test-steps test-upgrade torture torture-boundaries torture-cluster torture-tsan asan tsan test-clients differ differ-amqp differ-api differ-cli differ-auth differ-protocols differ-links bench bench-cluster bench-kill bench-backlog lint fuzz format cover install-deps clean

BUILD ?= build
JOBS ?= $(shell nproc)
ARGS ?=
STEPS ?=
DESTDIR ?=
prefix ?= /usr/local
FUZZ_SECONDS ?= 60
HISTORIES ?=
TORTURE_SECONDS ?= 1800
CONFIGURE := tools/configure
# Of packages and archives; a cross build, when this machine has another one.
ARCHITECTURE ?=
FOREIGN = $(filter-out $(shell dpkg --print-architecture),$(ARCHITECTURE))
OTHER_ARCHITECTURE = $(filter-out $(shell dpkg --print-architecture),amd64 arm64)
PACKAGE_ARGS = $(BUILD)/$(or $(FOREIGN),release) $(BUILD)/package $(FOREIGN)
# tools/install-deps and tools/configure read it.
export UI ?= yes
COMPILE := JOBS=$(JOBS) tools/build
TEST_ALL := BUILD=$(BUILD) JOBS=$(JOBS) tools/test-all

help: ## this list
	@echo 'TokkiMQ: make <target>'
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  \1\t\2/p' $(MAKEFILE_LIST) | expand -t 16
	@echo 'Variables: UI=no (without the management page), ARGS= (make run, differ, bench, bench-kill, bench-backlog, test-clients), JOBS=, FUZZ_SECONDS=60, HISTORIES=, TORTURE_SECONDS=1800'

run: build ## install what is missing, build, start a broker with ./data
	$(BUILD)/release/tokkimq --data-dir data $(ARGS)

cluster: build ## three nodes on this machine as one cluster: AMQP on BASE_PORT=5672, +1, +2; data in DIR=cluster
	@command -v etcd >/dev/null || tools/install-deps cluster
	@BASE_PORT=$(BASE_PORT) DIR=$(DIR) tools/run-cluster $(abspath $(BUILD))/release $(ARGS)

tls-try: build ## the same with TLS: makes certificates to throw away, in ./data-tls
	@tools/tls-try $(abspath $(BUILD))/release/tokkimq $(ARGS)

build: ## build/release/tokkimq and build/release/tokki-perf
	@tools/install-deps build
	@$(CONFIGURE) $(BUILD)/release -Dtests=disabled
	@$(COMPILE) $(BUILD)/release

# What is installed or packaged must have single sign-on, so ui/build.py fails instead of leaving it out.
install package-build: export TOKKI_NEEDS_SIGN_ON = yes

install: ## programs, manual pages and a systemd unit below prefix=/usr/local; DESTDIR=
	@tools/install-deps build sign-on
	@$(CONFIGURE) $(BUILD)/release -Dtests=disabled -Dprefix=$(prefix)
	@$(COMPILE) $(BUILD)/release
	@meson install -C $(BUILD)/release --no-rebuild --quiet --destdir "$(DESTDIR)"

# What deb, dist and rpm are made of.
package-build:
	@tools/install-deps build sign-on package
	@$(CONFIGURE) $(BUILD)/release -Dtests=disabled -Dprefix=/usr
	@$(COMPILE) $(BUILD)/release
	@$(if $(FOREIGN),JOBS=$(JOBS) packaging/cross-build $(FOREIGN) $(BUILD))

deb: package-build ## build/package/tokkimq_VERSION_ARCHITECTURE.deb, which takes the place of rabbitmq-server; ARCHITECTURE=arm64
	@packaging/make-deb $(PACKAGE_ARGS)

dist: package-build ## build/package/tokkimq-VERSION-linux-ARCHITECTURE.tar.gz for any Linux: amd64 and arm64, or ARCHITECTURE=
	@packaging/make-archive $(PACKAGE_ARGS)
	@$(if $(ARCHITECTURE),,$(MAKE) --no-print-directory dist ARCHITECTURE=$(OTHER_ARCHITECTURE))

rpm: package-build ## build/package/tokkimq-VERSION-1.ARCHITECTURE.rpm, with the files of the archive; ARCHITECTURE=arm64
	@tools/install-deps rpm
	@packaging/make-rpm $(PACKAGE_ARGS)

package-test: deb dist rpm ## packages, archives and container image in Debians of their own; as root, takes minutes
	@tools/install-deps package-test
	TOKKI_PACKAGES=$(abspath $(BUILD))/package tests/run --bin $(BUILD)/release/tokkimq --suite package $(ARGS)

test: test-steps ## unit tests and the short wire tests on the release build; STEPS='release-mqtt' chooses (tools/test-all --list)
	@:

test-full: test-steps ## what CI adds to `make test`: the longer wire tests, sanitizers, simulators, the fuzzers' corpora, lint
	@:

# `make test test-full` is one run, in which the steps of both overlap.
test-steps:
	@tools/install-deps build test $(if $(filter test-full,$(MAKECMDGOALS)),lint)
	@$(TEST_ALL) $(or $(STEPS),$(filter test test-full,$(MAKECMDGOALS)))

test-upgrade: build ## a rolling upgrade of a loaded cluster from the previous commit, or FROM=commit; needs root
	tools/test-upgrade $(BUILD)/release/tokkimq $(FROM)

torture: ## 10,000 seeded histories of replicated queues, then 30 minutes on a disk that forgets; HISTORIES=n, or ARGS='--seed N --verbose' repeats one
	@tools/install-deps build
	@$(CONFIGURE) $(BUILD)/release -Dtests=disabled
	@$(COMPILE) $(BUILD)/release torture promise replication
	$(if $(ARGS),,$(BUILD)/release/promise --histories $(or $(HISTORIES),10000))
	$(if $(ARGS),,$(BUILD)/release/replication --histories $(or $(HISTORIES),10000))
	$(if $(ARGS),,$(BUILD)/release/replication --pairs)
	$(BUILD)/release/torture $(or $(ARGS),$(if $(HISTORIES),--histories $(HISTORIES),--seconds $(TORTURE_SECONDS)))
	$(if $(ARGS)$(HISTORIES),,@$(MAKE) --no-print-directory torture-boundaries torture-tsan torture-cluster)

torture-boundaries: ## a part of torture: all boundary values for every route, protocol, command and key, under ASan
	@tools/install-deps build test
	@TOKKI_ALL_BOUNDARIES=1 $(TEST_ALL) asan-hostile:boundaries

torture-tsan: ## a part of torture: the suites of the protocols, streams, links and clusters under ThreadSanitizer, and the long files under ASan
	@tools/install-deps build test
	@TOKKI_LONG_WAITS=1 $(TEST_ALL) torture

torture-cluster: build ## the last part of torture: CLUSTERS=10000 simulated ones, then FAULT_SECONDS=600 of faults on real nodes and PAIRS=regex of actions and faults, and the wire suites on three nodes, as root
	@$(COMPILE) $(BUILD)/release cluster-simulator
	$(BUILD)/release/cluster-simulator $$(date +%s)00000 $(or $(CLUSTERS),10000)
	TOKKI_FAULT_ROUNDS=100 TOKKI_FAULT_SECONDS=$(or $(FAULT_SECONDS),600) TOKKI_TEST_PATIENCE=30 tests/run --bin $(BUILD)/release/tokkimq --suite cluster --slow 1000 -v 02-life 30-faults 56-replicas
	TOKKI_SEED=$$(date +%s) TOKKI_ROUNDS=10 tests/run --bin $(BUILD)/release/tokkimq --suite cluster --slow 4 -v 39-catching-up
	TOKKI_LONG_WAITS=1 tests/run --bin $(BUILD)/release/tokkimq --suite cluster -v 47-queues-of-an-absent 84-findings
	TOKKI_LONG_WAITS=1 tests/run --bin $(BUILD)/release/tokkimq --suite all -v mqtt/16-retained
	TOKKI_LONG_WAITS=1 tests/run --bin $(BUILD)/release/tokkimq --suite page -v 44-cluster
	@tools/build-commit $$(cd tools && python3 -Bc "import test_steps; print(test_steps.LAST_RELEASE)") $(BUILD)/old
	TOKKI_PAIRS='$(or $(PAIRS),.)' TOKKI_OLD_BIN=$(abspath $(BUILD))/old/tokkimq tests/run --bin $(BUILD)/release/tokkimq --suite cluster -v 70-pairs
	tests/run --bin $(BUILD)/release/tokkimq --suite protocols --slow 4 --jobs 2 --three-nodes
	tests/run --bin $(BUILD)/release/tokkimq --suite protocols --slow 4 --jobs 2 --three-nodes --move-leaders 1
	tests/run --bin $(BUILD)/release/tokkimq --suite hostile --slow 4 --three-nodes 26-boundaries-of-protocols

asan: ## build/asan: debug with AddressSanitizer and UBSan
	@$(CONFIGURE) --kind asan $(BUILD)/asan
	@$(COMPILE) $(BUILD)/asan

tsan: ## build/tsan: debug with ThreadSanitizer
	@$(CONFIGURE) --kind tsan $(BUILD)/tsan
	@$(COMPILE) $(BUILD)/tsan

test-clients: build ## the client libraries of every language, operators' tools and Kubernetes against the release build
	@tools/install-deps test clients
	tests/run --bin $(BUILD)/release/tokkimq --suite clients-all $(ARGS)

differ: differ-amqp $(if $(ARGS),,differ-api differ-cli differ-auth differ-protocols differ-links) ## the six comparisons below; with ARGS, only the first

differ-amqp: build ## random programs on RabbitMQ and TokkiMQ, compared step by step; LEVEL=4.2 ARGS='routing --seeds 1-500'
	@tools/rabbitmq $(if $(filter 4.2,$(LEVEL)),4,3) install
	tests/differ/run --bin $(BUILD)/release/tokkimq $(if $(LEVEL),--compatibility $(LEVEL)) $(ARGS)

differ-api: build ## random requests to the HTTP APIs of RabbitMQ 4.2 and TokkiMQ, compared; ARGS='bindings --seeds 1-20'
	@tools/rabbitmq 4 install
	tests/differ/api/run --bin $(BUILD)/release/tokkimq $(ARGS)
	$(if $(ARGS),,tests/run --target rabbitmq4 --suite management 33-desired-state)

differ-cli: build ## all commands of the tools of RabbitMQ 4.2 and TokkiMQ, compared; ARGS='replicas seed-3'
	@tools/rabbitmq 4 install
	tests/differ/cli/run --bin $(BUILD)/release/tokkimq $(ARGS)

differ-auth: build ## what RabbitMQ 4.2 and TokkiMQ ask of HTTP, LDAP and OAuth 2 backends, compared; ARGS='ldap -v'
	@tools/install-deps test
	@tools/rabbitmq 4 install
	tests/differ/auth/run --bin $(BUILD)/release/tokkimq $(ARGS)

differ-protocols: build ## random programs of the other protocols on RabbitMQ 3.13, 4.2 and TokkiMQ; ARGS='mqtt --seeds 1-20'
	@tools/rabbitmq 3 install
	@tools/rabbitmq 4 install
	tests/differ/protocols/run --bin $(BUILD)/release/tokkimq $(ARGS)

differ-links: build ## links with streams, temporary queues, large headers, changed definitions and Korean names, to and from RabbitMQ 3.13 and 4.2
	@tools/rabbitmq 3 install
	@tools/rabbitmq 4 install
	for target in rabbitmq3 rabbitmq4; do TOKKI_BIN=$(abspath $(BUILD))/release/tokkimq tests/run --target $$target --suite links --slow 4 16-kept 17-stream 18-large 19-federation 26-korean || exit; done

PEER_OPTIONS = $(foreach peer,$(PEERS),--peer $(peer))

bench: build ## rates and CPU per message, next to RabbitMQ in the same run; PEERS='NAME=URI,PID ...' adds running brokers
	@tools/install-deps bench
	@tools/rabbitmq 4 install || echo "TokkiMQ is measured without RabbitMQ."
	bench/run $(ARGS)
	$(if $(ARGS),,@$(COMPILE) $(BUILD)/release bench-relay bench-stream-floor bench-sync-floor)
	$(if $(ARGS),,bench/everyday $(PEER_OPTIONS))
	$(if $(ARGS),,bench/cluster $(PEER_OPTIONS))
	$(if $(ARGS),,$(BUILD)/release/bench-sync-floor $(BUILD))
	$(if $(ARGS),,bench/streams $(PEER_OPTIONS))
	$(if $(ARGS),,$(BUILD)/release/bench-stream-floor $(BUILD))
	$(if $(ARGS),,bench/amqp10 $(PEER_OPTIONS))
	$(if $(ARGS),,bench/mqtt $(PEER_OPTIONS))
	$(if $(ARGS),,bench/tls $(PEER_OPTIONS))
	$(if $(ARGS),,bench/backlog read-runs read-short-runs read-in-turn)
	$(if $(ARGS),,bench/broadcast $(PEER_OPTIONS))
	$(if $(ARGS),,bench/start)
	$(if $(ARGS),,bench/growth)

bench-cluster: build ## only the rows with three nodes; ARGS='--list'
	@tools/install-deps bench
	bench/cluster $(ARGS)

bench-kill: build ## kill -9 under load, 50 rounds, every confirmed message accounted for
	@tools/install-deps bench
	bench/kill $(ARGS)

bench-backlog: build ## long queues: memory, start, rates, reads, latency beside them, expiry; ARGS='--list'
	@tools/install-deps bench
	@tools/rabbitmq 4 install
	bench/backlog $(ARGS)

lint: ## layers, headers, format, sizes, SPDX, banned calls; gcc and clang with -Werror
	@tools/install-deps build test lint
	@tools/lint

fuzz: ## build the fuzzers and run each for FUZZ_SECONDS on its corpus
	@tools/install-deps build test
	@tools/run-fuzzers $(BUILD)/fuzz $(FUZZ_SECONDS)

.PHONY: docs
docs: ## build/docs/site: the manual with navigation and search
	@tools/install-deps docs
	@tools/build-site $(BUILD)/docs
	@echo 'To read it at http://localhost:8000/, run: python3 -m http.server -b localhost -d $(BUILD)/docs/site'

format: ## rewrite the sources in the house's format
	@tools/check-format --fix

cover: ## line coverage of the unit tests
	@tools/install-deps build test cover
	@$(CONFIGURE) --kind cover $(BUILD)/cover
	@meson test -C $(BUILD)/cover --quiet
	@gcovr --root . --filter src/ --exclude '.*_test\.c' --exclude '.*\.gen\.c' $(BUILD)/cover

install-deps: ## install the packages of every group
	@tools/install-deps build test clients bench

clean: ## remove build/ (never data/)
	rm -rf $(BUILD)
