# The test programs, the checks and the linters. The Makefile includes this file. Nothing here affects the product.

TEST_LIBS   := -lcmocka -ljansson
# Some tests use librdkafka's mock cluster. They skip themselves if librdkafka-dev is not installed.
MOCK_LIBS   := $(if $(wildcard $(SYSROOT)/usr/include/librdkafka/rdkafka_mock.h),-lrdkafka)

SUPPORT_SRC  := $(wildcard tests/harness/c/*.c)
# C test programs: the unit tests, the simulations, and the integration tests that run the library against a daemon.
UNIT_SRC     := $(call sources,tests/unit tests/sim tests/integration,test_*)
FUZZ_SRC     := $(wildcard tests/fuzz/fuzz_*.c)
# libFuzzer brings its own main(). In every other configuration, the fuzz targets replay the saved corpus.
FUZZ_MAIN    := $(if $(filter fuzz,$(CONFIG)),,tests/fuzz/replay.c)

SUPPORT_OBJ  := $(call objects,$(SUPPORT_SRC))
FUZZ_OBJ     := $(call objects,tests/fuzz/fuzz.c $(FUZZ_MAIN))
UNIT_BIN     := $(patsubst %.c,$(BUILD)/%,$(UNIT_SRC))
FUZZ_BIN     := $(patsubst %.c,$(BUILD)/%,$(FUZZ_SRC))

SUPPORT_LIB := $(BUILD)/tests/libsupport.a
CLI_LIB    := $(BUILD)/tests/libcli.a

$(CLI_LIB): $(filter-out %/main.o,$(CLI_OBJ))
	@mkdir -p $(@D)
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $^

$(SUPPORT_LIB): $(SUPPORT_OBJ)
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $^

# --- tests: every test_*.c below tests/unit, tests/sim and tests/integration is a separate program ---
$(BUILD)/tests/integration/library/test_client_mock $(filter $(BUILD)/tests/integration/library/test_mock_%,$(UNIT_BIN)): TEST_LIBS += $(MOCK_LIBS)

# Optimizing a test takes longer than running it, except for the crash simulations.
UNOPTIMIZED_SRC := $(filter-out tests/sim/test_%,$(UNIT_SRC)) $(if $(FUZZ_MAIN),$(FUZZ_SRC))
$(call objects,$(UNOPTIMIZED_SRC)): private ALL_CFLAGS += -O0 -U_FORTIFY_SOURCE
# cmocka 2 deprecates assert_in_range, but cmocka 1 lacks its successors. Version 2.0.1 knows only this spelling of the macro.
$(BUILD)/tests/%.o: private ALL_CFLAGS += -DCMOCKA_DISABLE_DEPRECTATION_WARNINGS
# Each of hundreds of programs would have its own copy of the line tables. CONFIG=debug and the sanitizers keep them.
ifeq ($(CONFIG),release)
FAST_LINKER := $(if $(LDFLAGS),,$(shell $(CC) -fuse-ld=mold -Wl,--version >/dev/null 2>&1 && echo -fuse-ld=mold))
$(BUILD)/tests/%.o: private ALL_CFLAGS += -g0
$(UNIT_BIN) $(FUZZ_BIN): private ALL_LDFLAGS += -Wl,--strip-debug $(FAST_LINKER)
else ifeq ($(CONFIG),asan)
# A third of a position-independent program would be the relocations of the sanitizers' tables.
$(UNIT_BIN) $(FUZZ_BIN): private ALL_LDFLAGS += -no-pie
endif

# Linking archives lets a test replace one of their members.
TEST_ARCHIVES := $(SUPPORT_LIB) $(CLI_LIB) $(BROKER_LIB) $(CLIENT_LIB)
# If a test wraps or replaces a function of a unit, the unit still calls its own. The check refuses such a link.
checked_link = $(CC) -o $@ $(1) $(if $(filter yes,$(UNITS)),&& NM='$(NM)' conf/make/units.sh check $(filter %.o %.a,$^))
$(UNIT_BIN) $(FUZZ_BIN): $(BUILD)/%: $(BUILD)/%.o $(TEST_ARCHIVES) $(BASE_LIB)
	$(call say,LINK)
	$(Q)$(call checked_link,$(filter %.o,$^) $(TEST_ARCHIVES) $(ALL_LDFLAGS) $(DAEMON_LIBS) $(BASE_LIBS) $(TEST_LIBS))

$(UNIT_BIN) $(FUZZ_BIN): $(BUILD)/tests/harness/faults/default_ports.o
$(UNIT_BIN) $(FUZZ_BIN): private ALL_LDFLAGS += -Wl,--wrap=bind
# A unit can pull in a member that the test replaces in part. Without this flag, mold accepts some of those links and GNU ld none.
$(UNIT_BIN) $(FUZZ_BIN): private ALL_LDFLAGS += -Wl,--allow-multiple-definition
$(FUZZ_BIN): $(FUZZ_OBJ)
$(FUZZ_BIN): private ALL_LDFLAGS += $(if $(FUZZ_MAIN),,-fsanitize=fuzzer)

# The daemon uses protocol/link without the client library, so these tests are linked without it too.
$(filter $(BUILD)/tests/unit/protocol/link/%,$(UNIT_BIN)): private TEST_ARCHIVES := $(BROKER_LIB) $(BASE_LIB)

# Crash simulations run their workers inline, in an order that the seed determines.
SIM_BIN := $(filter-out $(BUILD)/tests/sim/node/% $(BUILD)/tests/sim/broker/%,$(filter $(BUILD)/tests/sim/%,$(UNIT_BIN)))
SIM_OBJ := $(call objects,$(filter-out $(UNIT_SRC),$(wildcard tests/sim/*.c)))
# The model of the bucket needs the real metadata, which another simulation replaces.
$(filter-out %/test_crash_start,$(SIM_BIN)): $(filter-out %/bucket_world.o,$(SIM_OBJ))
$(BUILD)/tests/sim/test_crash_start: $(BUILD)/tests/sim/crash_disk.o
$(BUILD)/tests/sim/test_bucket_model: $(BUILD)/tests/sim/bucket_world.o

# The simulated node replaces the metadata and the peers, and decides when each thread runs.
NODE_BIN := $(filter $(BUILD)/tests/sim/node/%,$(UNIT_BIN))
NODE_SRC := $(filter-out $(UNIT_SRC),$(wildcard tests/sim/node/*.c))
NODE_OBJ := $(call objects,$(NODE_SRC))
NODE_WRAPS = $(shell sed -n 's/^REDIRECTED(\(.*\));/\1/p' $(NODE_SRC))
$(NODE_BIN): $(NODE_OBJ) $(BUILD)/tests/sim/inline_workers.o
$(NODE_BIN): private ALL_LDFLAGS += $(NODE_WRAPS:%=-Wl,--wrap=%)

# Random histories run the whole broker. broker.c is compiled again, with the simulated disk.
HISTORIES     := $(BUILD)/tests/sim/broker/test_histories
HISTORIES_SRC := $(filter-out $(UNIT_SRC),$(wildcard tests/sim/broker/*.c))
$(HISTORIES): $(call objects,$(HISTORIES_SRC) tests/sim/crash_disk.c) $(BUILD)/tests/sim/broker/broker.o
$(HISTORIES): private ALL_LDFLAGS += $(shell sed -n 's/^REDIRECTED(\(.*\));/-Wl,--wrap=\1/p' $(HISTORIES_SRC))

$(BUILD)/tests/sim/broker/broker.o: broker/broker.c $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(ALL_CFLAGS) -Dposix_files=simulated_files -MMD -MP -c -o $@ $<

# A daemon with injectable file errors: broker.c is compiled again, with faulty_files and shifted_clock.
FAULTS_OBJ := $(BUILD)/tests/harness/faults/broker.o $(BUILD)/tests/harness/faults/faulty_files.o $(BUILD)/tests/harness/faults/delays.o \
              $(BUILD)/tests/harness/faults/shifted_clock.o $(BUILD)/tests/harness/faults/faulty_memory.o $(BUILD)/tests/harness/faults/small_backlog.o
%/penstockd-faults: private ALL_LDFLAGS += $(shell sed -n 's/^MAY_FAIL.\([a-z_]*\),.*/-Wl,--wrap=\1/p' tests/harness/faults/faulty_memory.c)
%/penstockd-faults: private ALL_LDFLAGS += -Wl,--wrap=log_dir_open

$(BUILD)/tests/harness/faults/broker.o: broker/broker.c $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(ALL_CFLAGS) -Dposix_files=faulty_files -Dreal_clock=shifted_clock -MMD -MP -c -o $@ $<

$(BUILD)/penstockd-faults: $(BUILD)/broker/main.o $(FAULTS_OBJ) $(BROKER_LIB) $(BASE_LIB)
	$(call say,LINK)
	$(Q)$(call checked_link,$^ $(ALL_LDFLAGS) $(DAEMON_LIBS) $(BASE_LIBS))

# The tests of the broker without services need these programs.
CORE_BIN := $(addprefix $(CORE)/,penstockd penstockd-faults penstock flags)

$(CORE)/penstockd-faults: $(CORE_OBJ) $(BASE_LIB) $(FAULTS_OBJ)
	$(call say,LINK)
	$(Q)$(link_core)

# With these two, tests/run can use the folder as a build directory.
$(CORE)/penstock $(CORE)/flags: $(CORE)/%: $(BUILD)/%
	@mkdir -p $(@D)
	$(Q)ln -sf ../$* $@

# Python tests call the object stores through this program.
$(BUILD)/store-driver: $(call objects,tests/harness/faults/store_driver.c tests/harness/faults/manifest_edits.c) $(BROKER_LIB) $(BASE_LIB)
	$(call say,LINK)
	$(Q)$(CC) -o $@ $^ $(ALL_LDFLAGS) $(TOOL_LIBS) $(BASE_LIBS)

.PHONY: test-programs package-programs earlier-releases quick-bins unit-bins fuzz-bins
# SPEED=short or SPEED=medium adds the tests that have this mark in tests/slow.txt to `make check`.
SPEED := quick
QUICK_BIN := $(filter-out $(addprefix %/,$(filter test_%,$(shell grep -sv ' $(SPEED)' tests/slow.txt))),$(UNIT_BIN))
# The integration tests start these programs, and the tests of the packages install those.
test-programs: all $(CORE)/penstockd examples $(BUILD)/penstockd-faults $(BUILD)/store-driver
package-programs: $(STATIC) $(IMAGE_PROGRAMS)
# A test that needs an earlier release would otherwise build it within its own time limit.
earlier-releases:
	$(Q)python3 -m tests.harness.releases
quick-bins: test-programs $(QUICK_BIN) $(FUZZ_BIN)
unit-bins: quick-bins $(UNIT_BIN)
fuzz-bins: $(FUZZ_BIN)

# --- checks ---
.PHONY: check check-slow check-unit check-integration check-sanitize check-threads check-clients check-cluster check-scenarios check-browser check-librdkafka fuzz soak lint format
JOBS ?= $(shell nproc)

# The make that build_on_all_cpus starts must not build the same files at the same time as another goal.
ifneq ($(word 2,$(MAKECMDGOALS)),)
check: all quick-bins
endif

# The quick tests wait for about half of their time, so two run on each CPU.
check: JOBS = $(shell echo $$((2 * $$(nproc))))
check: ## build and run the quick tests: unit tests, protocol vectors, integration tests with a real daemon
	+$(Q)$(build_on_all_cpus) all quick-bins lint-quick
	$(Q)tests/run --jobs $(JOBS) --build $(BUILD) --speed $(SPEED) $(if $(PROGRESS),--progress)

.PHONY: test
test: JOBS = $(shell echo $$((2 * $$(nproc))))
test: ## build and run the tests that cover your changes, slow ones too; SINCE=COMMIT compares with a commit, and DIR=FOLDER tests a folder
	+$(Q)python3 -m tests.changed --build $(BUILD) --make '$(build_on_all_cpus)' $(if $(SINCE),--since '$(SINCE)') $(if $(DIR),--dir '$(DIR)') \
	    --jobs $(JOBS) $(if $(PROGRESS),--progress)

check-slow: SPEED = slow
check-slow: unit-bins package-programs ## run the tests in tests/slow.txt: simulations, long scenarios, packages and the image
	tests/run --jobs $(JOBS) --build $(BUILD) --speed $(SPEED)

check-unit: unit-bins ## run only the unit tests
	tests/run --jobs $(JOBS) --build $(BUILD) --only unit

check-integration: unit-bins package-programs ## run only the integration tests
	tests/run --jobs $(JOBS) --build $(BUILD) --only integration

marked = $(shell awk '/^[a-z].* $(1)( |$$)/ { print $$1 }' tests/integration/marks.txt)

.PHONY: check-core
check-core: JOBS = $(shell echo $$((2 * $$(nproc))))
check-core: $(CORE_BIN) ## run the protocol and storage tests on the broker without services, which make SERVICES=no builds
	tests/run --jobs $(JOBS) --build $(CORE) --only integration --speed medium protocol/ storage/ --except $(call marked,services)

check-sanitize: ## run the unit and integration tests under ASan+UBSan, and the threaded tests under TSan
	$(MAKE) CONFIG=asan all unit-bins
	tests/run --jobs $(JOBS) --build build/asan
	$(MAKE) check-threads

# The simulations run their workers inline, so TSan has nothing to find in them.
THREADED_SRC = $(shell grep -lE 'pthread_create|workers_new|stage_open|daemon_start|log_fixture|http_server_start' $(filter-out tests/sim/%,$(UNIT_SRC)))
check-threads: ## run the threaded tests under TSan
	$(MAKE) CONFIG=tsan build/tsan/penstockd build/tsan/penstockd-faults build/tsan/penstock $(THREADED_SRC:%.c=build/tsan/%)
	tests/run --jobs $(JOBS) --build build/tsan --exact $(call marked,threads) $(basename $(patsubst tests/integration/%,%,$(THREADED_SRC:tests/unit/%=%)))

KILLS   ?= 200
CRASHES ?= 1000000
soak: all unit-bins ## run the randomized tests for an hour: KILLS=200 kills under load, CRASHES=1000000 simulated log crashes, other simulations in proportion
	PENSTOCK_KILLS=$(KILLS) PENSTOCK_STOPS=$(KILLS) PENSTOCK_CRASHES=$(CRASHES) tests/run --jobs $(JOBS) --timeout 86400 --build $(BUILD) \
	    test_kill test_stop test_random_stops test_share_state sim/

MUTANTS ?=
.PHONY: mutants
mutants: ## plant random bugs in a copy of the broker, and list those that no test catches; see MUTANTS=--help
	+$(Q)python3 -m tests.mutants $(MUTANTS)

BENCH_ARGS ?=
bench: all ## benchmark Penstock, its previous release and Apache Kafka, and update tests/bench/README.md (35 minutes; needs an idle machine)
	tests/bench/run --build $(BUILD) --previous --record $(BENCH_ARGS)

check-clients: all unit-bins ## test with other projects' Kafka clients; skips clients that cannot be installed
	tests/clients/run --build $(BUILD)

CLUSTER_ARGS ?=
check-cluster: all examples $(BUILD)/penstockd-faults ## inject faults under load into three brokers with Apache Kafka's controllers (4 minutes; an hour with CLUSTER_ARGS=--soak)
	tests/cluster/run --build $(BUILD) $(CLUSTER_ARGS)

SCENARIOS ?=
check-scenarios: all examples $(CORE)/penstockd $(BUILD)/penstockd-faults $(BUILD)/store-driver $(STATIC) ## run the cluster scenarios tests/cluster/scenarios/test_*.py, or those named in SCENARIOS
	tests/run --jobs 1 --timeout 1800 --build $(BUILD) --only cluster $(SCENARIOS)

.PHONY: check-deploy
check-deploy: test-programs $(STATIC) $(IMAGE_PROGRAMS) controller ## run the images and packages in real Docker, systemd, Kubernetes and Prometheus; needs root
	$(Q)DPKG_DEB_COMPRESSOR_LEVEL=0 $(MAKE) --no-print-directory deb-files image-files PACKAGES=$(BUILD)/deploy
	tests/run --jobs 1 --timeout 3600 --build $(BUILD) --only deploy $(SCENARIOS)

check-browser: all ## test the web console in a real browser (conf/deps.sh --browser installs one)
	tests/browser/run --build $(BUILD)

check-librdkafka: all ## run librdkafka's own group and offset tests against the daemon (15 minutes or more)
	python3 -m tests.clients.install librdkafka-tests java
	tests/isolated tests/clients/run --build $(BUILD) --require librdkafka-tests librdkafka-tests-848

FUZZ_SECONDS ?= 60
fuzz: ## fuzz every parser for FUZZ_SECONDS (60) each, with clang's libFuzzer
	$(MAKE) CONFIG=fuzz CC="$(if $(findstring clang,$(CC)),$(CC),clang)" fuzz-bins
	tests/fuzz/run --build build/fuzz --seconds $(FUZZ_SECONDS)

.PHONY: lint-layout lint-quick
lint-quick: lint-layout conf/penstock.properties.check
# These checks need no build.
lint-layout:
	tests/lint/areas.py
	tests/lint/layers.py
	tests/lint/modules.py
	tests/lint/names.py
	tests/lint/threads.py

.PHONY: conf/penstock.properties.check
conf/penstock.properties.check: $(BUILD)/penstockd $(BUILD)/penstock
	@conf/man/reference.py --check $(BUILD)
	@$(BUILD)/penstockd --sample-config | cmp - conf/penstock.properties || \
	    { echo "conf/penstock.properties does not match options.def: run make conf"; exit 1; }
	@conf/helm/values_page.py | cmp - broker/docs/reference/generated/chart-values.md || { echo "broker/docs/reference/generated/chart-values.md is out of date: run make conf"; exit 1; }

.PHONY: lint-style lint-tests lint-scripts lint-javascript lint-code
lint: lint-style lint-code ## check layers, module cycles and self-contained headers; run clang-format, cppcheck, shellcheck, ruff, mypy, ESLint and tsc

# These checks need no compiler, and take about a minute with -j.
lint-style: lint-tests lint-scripts lint-javascript lint-layout
	tests/lint/format.sh

lint-tests:
	tests/lint/unused_tests.py
	tests/lint/harness.py

lint-scripts:
	tests/lint/scripts.sh $(BUILD)

lint-javascript:
	tests/lint/javascript.sh $(BUILD)

lint-code: conf/penstock.properties.check generated
	tests/lint/headers.sh "$(CC)" "$(GEN)"
	tests/lint/cppcheck.sh "$(GEN)"

format: ## format all C sources with clang-format
	git ls-files '*.c' '*.h' | xargs clang-format -i

# For editors and clangd. A dry run prints every compiler command. The `generated` prerequisite creates the headers that clangd needs.
compile_commands.json: generated FORCE ## write the compilation database for editors
	$(Q)$(MAKE) --no-print-directory -nB V=1 UNITS=no all unit-bins | conf/make/compile_commands.py >$@
