# Penstock: `make help` lists the targets.
#
# A non-recursive Makefile. This file builds the product, conf/make/tests.mk tests it, and conf/make/install.mk installs and packages it.
# CONFIG selects the build tree: build/release (default), debug, asan, tsan or fuzz.

# Trying the built-in rules on every header and dependency file would take most of a run that has nothing to do.
MAKEFLAGS += --no-builtin-rules

comma := ,

CONFIG ?= release
# ASSERTIONS=yes builds the release's code with its assertions, in build/assertions. The sanitizers' builds always have them.
ASSERTIONS ?= $(if $(filter soak check-cluster check-scenarios,$(MAKECMDGOALS)),yes,no)
$(if $(filter yes no,$(ASSERTIONS)),,$(error ASSERTIONS=$(ASSERTIONS) is neither yes nor no))
BUILD  ?= build/$(if $(filter release-yes,$(CONFIG)-$(ASSERTIONS)),assertions,$(CONFIG))
GEN    := $(BUILD)/gen
PREFIX ?= /usr/local
LIBDIR ?= $(PREFIX)/lib
# The daemon's properties file goes below this directory. With PREFIX=/usr it is /etc, not /usr/etc.
SYSCONFDIR ?= $(if $(filter /usr,$(PREFIX)),/etc,$(PREFIX)/etc)
# The only place that defines the version.
VERSION := 2.0.0
SOVERSION := 0

CC     ?= cc
NM     ?= nm
OBJCOPY ?= objcopy
PKG_CONFIG ?= pkg-config
# conf/packages/cross-make.sh sets these two, to build for another system: its GNU triplet, and a directory with its Debian packages.
TRIPLET :=
SYSROOT :=
ifneq ($(TRIPLET),)
# Debian's cross compiler would prefer its own copy of the C library, which gets no security updates.
CC      := $(TRIPLET)-gcc --sysroot=$(SYSROOT) -B$(SYSROOT)/usr/lib/$(TRIPLET)
AR      := $(TRIPLET)-ar
LD      := $(TRIPLET)-ld
NM      := $(TRIPLET)-nm
OBJCOPY := $(TRIPLET)-objcopy
PKG_CONFIG := PKG_CONFIG_LIBDIR=$(SYSROOT)/usr/lib/$(TRIPLET)/pkgconfig pkg-config
override LDFLAGS += $(addprefix -L,$(wildcard $(SYSROOT)/usr/lib/gcc/$(TRIPLET)/*))
CC_FOR_BUILD ?= cc
endif
CC_FOR_BUILD ?= $(CC)
CFLAGS ?=
WERROR ?=
# CCACHE=ccache takes the ordinary objects from a compiler cache.
CCACHE ?=
# UNITS=no compiles each file separately, instead of each folder as one unit (conf/make/units.mk). ANY_FLAGS takes the tree as it was built.
UNITS  := $(if $(if $(ANY_FLAGS),$(filter UNITS=no,$(file <$(BUILD)/flags)),$(filter debug,$(CONFIG))),no,yes)
$(if $(filter yes no,$(UNITS)),,$(error UNITS=$(UNITS) is neither yes nor no))
# V=1 prints the full commands.
V      ?=
Q      := $(if $(V),,@)
say     = $(if $(V),@:,@printf '  %-6s %s\n' $(1) $@)

# This is C23. The distributions' compilers, which build the packages, know it only by its draft's name.
STANDARD := -std=c2x
WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla \
            -Wno-missing-field-initializers $(if $(WERROR),-Werror)
# Some distributions' compilers define _FORTIFY_SOURCE themselves.
HARDEN   := -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fstack-protector-strong
# -g1 is enough for backtraces and profiles. CFLAGS=-g adds the types and variables.
MODE_release := -O2 -g1 $(HARDEN)
MODE_debug   := -Og -g3 -DXXH_NO_INLINE_HINTS=1 # xxhash.h cannot be inlined with -Og
MODE_asan    := -O1 -g1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=undefined
MODE_tsan    := -O1 -g1 -fno-omit-frame-pointer -fsanitize=thread
MODE_fuzz    := -O1 -g1 -fno-omit-frame-pointer -fsanitize=address,undefined,fuzzer-no-link \
                -fno-sanitize-recover=undefined
MODE := $(MODE_$(CONFIG))
ifeq ($(MODE),)
$(error CONFIG=$(CONFIG) is not one of release debug asan tsan fuzz)
endif

# The linker takes a unit whole, and then drops the sections that nothing uses. Within a unit, __FILE__ would begin with "./".
UNIT_CFLAGS := -ffunction-sections -fdata-sections -fmacro-prefix-map=./=
ALL_CFLAGS  := $(STANDARD) -D_GNU_SOURCE -I. -I$(GEN) -fPIC -fvisibility=hidden -pthread $(WARNINGS) $(MODE) $(UNIT_CFLAGS) \
               -DPENSTOCK_VERSION='"$(VERSION)"' $(if $(filter yes,$(ASSERTIONS)),-DASSERTIONS_ENABLED=1) $(CFLAGS)
ALL_LDFLAGS := -pthread -Wl,--gc-sections $(filter -fsanitize%,$(MODE)) $(if $(filter release,$(CONFIG)),-Wl$(comma)-z$(comma)relro$(comma)-z$(comma)now) $(LDFLAGS)
BASE_LIBS   := -lssl -lcrypto -lz -ldeflate -llz4 -lzstd -lsnappy -lpcre2-8
DAEMON_LIBS := -levent_core -levent_extra -levent_openssl -ljansson -lyaml -lexpat
SANITIZED   := $(filter -fsanitize%,$(MODE) $(CFLAGS))
# ASan refers to every variable, so the linker keeps the broker's event loop even in a program that never starts it.
TOOL_LIBS   := $(if $(SANITIZED),$(DAEMON_LIBS),-lyaml -lexpat)
# What a static link needs differs between distributions. Not all of them have a pkg-config file for snappy, which is C++.
static_libs  = $(or $(strip $(shell $(PKG_CONFIG) --static --libs-only-l $(1))),$(2))
BASE_STATIC_LIBS   = $(call static_libs,libssl libcrypto zlib libdeflate liblz4 libzstd libpcre2-8,$(BASE_LIBS)) -lsnappy -lstdc++ -lm
DAEMON_STATIC_LIBS = $(call static_libs,libevent_core libevent_extra libevent_openssl jansson yaml-0.1 expat,$(DAEMON_LIBS))

# --- sources: a new file below one of these folders is found automatically ---
sources = $(if $(wildcard $(1)),$(sort $(shell find $(1) -name '$(or $(2),*).c')))
SCHEMAS      := $(wildcard protocol/schema/*.msg)
GEN_HEADERS  := $(patsubst protocol/schema/%.msg,$(GEN)/msg/%.h,$(SCHEMAS))
GEN_SOURCES  := $(patsubst protocol/schema/%.msg,$(GEN)/msg/%.c,$(SCHEMAS))
COMMON_SRC   := $(call sources,common)
PROTOCOL_SRC := $(filter-out protocol/msgc.c,$(call sources,protocol))
BROKER_SRC   := $(filter-out broker/main.c broker/tools/%,$(call sources,broker))
CLIENT_SRC   := $(filter-out client/cli/% client/examples/%,$(call sources,client))
TOOLS_SRC    := $(call sources,broker/tools)
CLI_SRC      := $(call sources,client/cli) $(TOOLS_SRC)

objects = $(patsubst %.c,$(BUILD)/%.o,$(1))
# The messages of frequent requests, which PGO=yes compiles again.
PGO_MESSAGES := request_header response_header produce fetch heartbeat offset_commit offset_commit_log
include conf/make/units.mk
BASE_OBJ     := $(call product_objects,$(COMMON_SRC) $(PROTOCOL_SRC) $(GEN_SOURCES)) $(GEN)/schemas.o
BROKER_OBJ   := $(call product_objects,$(BROKER_SRC)) $(GEN)/console_files.o
CLIENT_OBJ   := $(call product_objects,$(CLIENT_SRC))
# What libpenstock may use of common/ and protocol/. `make library` compiles nothing else, and so needs none of the broker's packages.
CLIENT_BASE_SRC := $(filter-out common/os/page_cache.c protocol/msgc.c,$(wildcard $(addsuffix /*.c,common $(addprefix common/,auth codec http json os text) \
                                                                      protocol protocol/groups protocol/link protocol/settings)))
CLIENT_MESSAGES := $(sort $(shell sed -n 's|^.include "\(msg/.*\)\.h"|\1|p' $(CLIENT_SRC) $(CLIENT_BASE_SRC) $(wildcard client/*/*.h protocol/*.h protocol/groups/*.h protocol/link/*.h)))
CLIENT_BASE_OBJ := $(call product_objects,$(CLIENT_BASE_SRC) $(CLIENT_MESSAGES:%=$(GEN)/%.c))
CLI_OBJ      := $(call product_objects,$(CLI_SRC))

BASE_LIB   := $(BUILD)/libbase.a
BROKER_LIB := $(BUILD)/libbroker.a
CLIENT_LIB := $(BUILD)/libclient.a
CLIENT_BASE_LIB := $(BUILD)/libclientbase.a
CLIENT_A   := $(BUILD)/libpenstock.a
CLIENT_SO  := $(BUILD)/libpenstock.so

MANUALS    := $(addprefix $(BUILD)/man/,penstock.1 penstockd.8 libpenstock.3)

.PHONY: all help clean generated
.DELETE_ON_ERROR:
.DEFAULT_GOAL := all

all: $(BUILD)/penstockd $(BUILD)/penstock $(CLIENT_A) $(CLIENT_SO) $(MANUALS) ## build the daemon, the command line, the library and the manuals (default)

help: ## list the targets
	@awk -F':.*## ' '/^[a-z][a-z_.-]*:.*## /{printf "  %-22s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

clean: ## remove all build trees
	rm -rf build

# --- generated code ---
MSGC := $(BUILD)/msgc

$(MSGC): protocol/msgc.c
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC_FOR_BUILD) $(STANDARD) -D_GNU_SOURCE -O1 -g $(WARNINGS) -o $@ $<

$(GEN)/msg/%.h $(GEN)/msg/%.c: protocol/schema/%.msg $(MSGC)
	@mkdir -p $(@D)
	$(call say,MSGC)
	$(Q)$(MSGC) $< $(GEN)/msg/$*.h $(GEN)/msg/$*.c

$(GEN)/schemas.c: $(SCHEMAS) $(MSGC)
	@mkdir -p $(@D)
	$(call say,MSGC)
	$(Q)$(MSGC) --list $@ $(SCHEMAS)

# The web console and the OpenAPI description are compressed and embedded in the daemon.
CONSOLE := $(wildcard $(addprefix broker/services/admin/console/*.,html css js svg)) broker/services/admin/rest/openapi.json
$(GEN)/console_files.c: $(CONSOLE) broker/services/admin/console/embed.sh
	@mkdir -p $(@D)
	$(call say,PACK)
	$(Q)broker/services/admin/console/embed.sh $@ $(CONSOLE)

generated: $(GEN_HEADERS) $(GEN_SOURCES) $(GEN)/schemas.c $(GEN)/console_files.c

# --- compilation: a change of flags rebuilds everything ---
# The comparison is outside the recipe, so that `make -n` and `make -q` know its result.
# tests/run does not know the flags of a build, so it sets ANY_FLAGS when it asks whether the programs are up to date.
ifneq ($(strip $(file <$(BUILD)/flags)),$(strip $(CC) $(ALL_CFLAGS) UNITS=$(UNITS)))
$(BUILD)/flags: $(if $(ANY_FLAGS),,FORCE)
endif
$(BUILD)/flags:
	@mkdir -p $(@D)
	@printf '%s\n' '$(subst ','\'',$(CC) $(ALL_CFLAGS) UNITS=$(UNITS))' >$@
.PHONY: FORCE
FORCE:

$(BUILD)/%.o: %.c $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CCACHE) $(CC) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

$(GEN)/%.o: $(GEN)/%.c $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CCACHE) $(CC) $(ALL_CFLAGS) -MMD -MP -c -o $@ $<

UNIT_HINT := The files of a folder are compiled as one unit. If two of them define the same name, rename one, or see CLASHING in conf/make/units.mk.
$(BUILD)/units/%.o: conf/make/units.sh $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D) && rm -f $@
	$(call say,CC)
	$(Q)conf/make/units.sh write $(UNIT_FILES) >$(@:.o=.c) && $(CCACHE) $(CC) $(ALL_CFLAGS) -MMD -MP -c -o $@ $(@:.o=.c) || { echo '$(UNIT_HINT)' >&2; exit 1; }

# The comparison of the library's ABI with that of the first release reads the types in its debug information.
$(CLIENT_OBJ): private ALL_CFLAGS += $(if $(filter -g%,$(CFLAGS) $(MODE:-g1=)),,-g)

$(BASE_LIB): $(BASE_OBJ)
$(CLIENT_BASE_LIB): $(CLIENT_BASE_OBJ)
$(BASE_LIB) $(CLIENT_BASE_LIB):
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $^

$(BROKER_LIB): $(BROKER_OBJ)
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $^

# The library for the programs in this tree, some of which use its internal symbols.
$(CLIENT_LIB): $(BASE_OBJ) $(CLIENT_OBJ)
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $^

# The library for users: one object in which only pst_* symbols are global, so that none clashes with the application's.
$(CLIENT_A): $(CLIENT_OBJ) $(CLIENT_BASE_LIB)
	@rm -f $@
	$(call say,AR)
	$(Q)$(LD) -r --gc-sections --gc-keep-exported -o $(BUILD)/penstock.o $^
	$(Q)$(OBJCOPY) --wildcard --keep-global-symbol='pst_*' $(BUILD)/penstock.o
	$(Q)$(AR) rcs $@ $(BUILD)/penstock.o

# A function that is missing from CLIENT_BASE_SRC fails the link. With a sanitizer, the program supplies some symbols.
$(CLIENT_SO): private ALL_LDFLAGS += $(if $(SANITIZED),,-Wl$(comma)--no-undefined)
$(CLIENT_SO): $(CLIENT_OBJ) $(CLIENT_BASE_LIB)
	$(call say,LINK)
	$(Q)$(CC) -shared -Wl,--as-needed,-soname,libpenstock.so.$(SOVERSION) -o $@.$(SOVERSION) $^ $(ALL_LDFLAGS) $(BASE_LIBS)
	$(Q)ln -sf $(@F).$(SOVERSION) $@

# --- PGO=yes: profile-guided and link-time optimization of the daemon (conf/packages/README.md) ---
# It is the default for packages and benchmarks, if the compiler is gcc and its programs run on this machine. Only CONFIG=release uses it.
is_gcc = $(filter __clang__,$(shell echo __clang__ | $(CC) -E -P -))
PGO := $(if $(and $(filter release deb rpm image wheel check-deploy bench,$(MAKECMDGOALS)),$(if $(TRIPLET),,$(is_gcc))),yes,no)
PGO_DIR := $(BUILD)/pgo
ifeq ($(PGO) $(CONFIG),yes release)
$(if $(is_gcc),,$(error PGO=yes needs gcc: add CC=gcc))
PGO_OBJ := $(PGO_DIR)/optimized.o
else ifeq ($(filter yes no,$(PGO)),)
$(error PGO=$(PGO) is neither yes nor no)
endif

# Only the code of frequent requests is compiled again. The profile of crc32c.c would depend on this machine's processor.
PGO_FOLDERS  := common common/os protocol $(addprefix broker/core/,api api/data api/group coordinator group/core log log/files log/sizing \
                                                                   net partition request)
PGO_SRC      := $(filter-out common/crc32c.c protocol/msgc.c,$(wildcard $(PGO_FOLDERS:=/*.c))) $(PGO_MESSAGES:%=$(GEN)/msg/%.c)
PGO_INSTRUMENTED := $(PGO_SRC:%.c=$(PGO_DIR)/instrumented/%.o)
PGO_OPTIMIZED    := $(PGO_SRC:%.c=$(PGO_DIR)/optimized/%.o)
# The ordinary objects get the warnings, which would vary with the profile here. Inlining across files could expose a violation of the
# aliasing rules, which no sanitizer finds. Both compilations of a file need the same -dumpbase, which names its profile.
PGO_CFLAGS = $(filter-out $(WARNINGS),$(ALL_CFLAGS)) -fno-strict-aliasing -dumpbase $(PGO_DIR)/profile/$*

$(PGO_INSTRUMENTED): $(PGO_DIR)/instrumented/%.o: %.c $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(PGO_CFLAGS) -g0 -fprofile-generate -fprofile-update=prefer-atomic -MMD -MP -c -o $@ $<

$(PGO_DIR)/instrumented/penstockd: $(BUILD)/broker/main.o $(PGO_INSTRUMENTED) $(BROKER_LIB) $(BASE_LIB)
	$(call say,LINK)
	$(Q)$(CC) -fprofile-generate -o $@ $^ $(ALL_LDFLAGS) $(DAEMON_LIBS) $(BASE_LIBS)

$(PGO_DIR)/profile/complete: $(PGO_INSTRUMENTED) conf/packages/python/train.py | $(PGO_DIR)/instrumented/penstockd $(BUILD)/penstock
	@rm -rf $(@D)
	$(call say,TRAIN)
	$(Q)python3 -B conf/packages/python/train.py $|
	@touch $@

# A request passes through many functions of medium size, which gcc's default limits would not inline.
PGO_INLINING := --param=max-inline-insns-auto=250 --param=inline-unit-growth=80 --param=large-stack-frame=2048
$(PGO_OPTIMIZED): $(PGO_DIR)/optimized/%.o: %.c $(PGO_DIR)/profile/complete
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(PGO_CFLAGS) -flto -fno-plt $(PGO_INLINING) -fprofile-use -fprofile-correction -fprofile-partial-training \
	    -Werror=missing-profile -c -o $@ $<

# The result is machine code, which all variants of the daemon share. Without the parameter, gcc would optimize more of the
# less frequent code for size. It would also warn of overflows on paths that only its inlining has made, and that never run.
$(PGO_DIR)/optimized.o: $(PGO_OPTIMIZED)
	$(call say,LTO)
	$(Q)$(CC) $(MODE) $(CFLAGS) -Wno-stringop-overflow -flto=auto -fno-plt --param=hot-bb-count-ws-permille=999 \
	    -r -nostdlib -flinker-output=nolto-rel -o $@ $^

# When PGO changes, this file makes the daemon link again.
$(BUILD)/pgo-setting: $(if $(ANY_FLAGS)$(filter $(PGO),$(file <$(BUILD)/pgo-setting)),,FORCE)
	@mkdir -p $(@D)
	@echo $(PGO) >$@

# --- programs ---
# The linker takes from the archives only what PGO_OBJ lacks.
DAEMON_INPUTS := $(BUILD)/broker/main.o $(PGO_OBJ) $(BROKER_LIB) $(BASE_LIB) $(BUILD)/pgo-setting

$(BUILD)/penstockd: $(DAEMON_INPUTS)
	$(call say,LINK)
	$(Q)$(CC) -o $@ $(filter %.o %.a,$^) $(ALL_LDFLAGS) $(DAEMON_LIBS) $(BASE_LIBS)

# The tools link the daemon's code for logs, metadata and backups, so they cannot interpret a file differently.
$(BUILD)/penstock: $(CLI_OBJ) $(BROKER_LIB) $(CLIENT_LIB)
	$(call say,LINK)
	$(Q)$(CC) -o $@ $^ $(ALL_LDFLAGS) $(TOOL_LIBS) $(BASE_LIBS)

# Static programs for the archive and the wheel. They cannot load libcurl. The linker's warnings about glibc's NSS plug-ins are
# hidden, because static_program.c turns those off. A release lists its components from the linker's map.
STATIC := $(if $(filter release,$(CONFIG)),$(addprefix $(BUILD)/static/,penstockd penstock))
STATIC_LIBS = -Wl,--start-group $(DAEMON_STATIC_LIBS) $(BASE_STATIC_LIBS) -Wl,--end-group

$(BUILD)/static/penstockd: $(DAEMON_INPUTS)
$(BUILD)/static/penstock: $(CLI_OBJ) $(BROKER_LIB) $(CLIENT_LIB)
$(STATIC): $(BUILD)/common/static_program.o
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC) -static -s -Wl,-Map=$@.map -o $@ $(filter %.o %.a,$^) $(ALL_LDFLAGS) $(STATIC_LIBS) >$@.log 2>&1 || { cat $@.log; exit 1; }

# The programs of the images have a loader and libraries of their own, so they also run when copied onto another base image.
# Unlike a RUNPATH, an RPATH applies to the libraries' dependencies too.
IMAGE_PROGRAMS := $(if $(STATIC),$(addprefix $(BUILD)/image/,penstockd penstock))
IMAGE_LIBDIR   := /usr/share/penstock/lib

$(BUILD)/image/penstockd: $(DAEMON_INPUTS)
$(BUILD)/image/penstock: $(CLI_OBJ) $(BROKER_LIB) $(CLIENT_LIB)
$(BUILD)/image/penstock: private DAEMON_LIBS := $(TOOL_LIBS)
$(IMAGE_PROGRAMS):
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC) -s -Wl,--as-needed,--dynamic-linker=$(IMAGE_LIBDIR)/ld.so,--disable-new-dtags,-rpath=$(IMAGE_LIBDIR) -o $@ $(filter %.o %.a,$^) \
	    $(ALL_LDFLAGS) $(DAEMON_LIBS) $(BASE_LIBS)

# The manuals quote --help, so a cross build needs programs that run on this machine.
NATIVE_PROGRAMS ?= $(BUILD)
$(MANUALS) &: $(BUILD)/penstockd $(BUILD)/penstock $(wildcard conf/man/*) broker/docs/reference/generated/options.md tests/clients/example.c
	$(call say,MAN)
	$(Q)conf/man/make.sh $(NATIVE_PROGRAMS) $(BUILD)/man

# The broker without services. Only the table is compiled again. The core's objects are linked directly, and not from an archive, so
# the link fails if the core uses a service.
CORE     := $(BUILD)/core
CORE_OBJ := $(BUILD)/broker/main.o $(BUILD)/broker/startup.o $(CORE)/services.o $(call product_objects,$(filter broker/core/%,$(BROKER_SRC)))

$(CORE)/services.o: broker/services.c $(BUILD)/flags | $(GEN_HEADERS)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(ALL_CFLAGS) -DPENSTOCK_NO_SERVICES -MMD -MP -c -o $@ $<

link_core = $(CC) -o $@ $(filter %.o,$^) $(BASE_LIB) $(ALL_LDFLAGS) -Wl,--as-needed $(DAEMON_LIBS) $(BASE_LIBS)
$(CORE)/penstockd: $(CORE_OBJ) $(BASE_LIB) $(BUILD)/broker/broker.o
	$(call say,LINK)
	$(Q)$(link_core)

# `make SERVICES=no` builds only $(CORE)/penstockd.
SERVICES := yes
ifeq ($(SERVICES),no)
.DEFAULT_GOAL := $(CORE)/penstockd
$(if $(MAKECMDGOALS),$(error SERVICES=no takes no target: it builds $(CORE)/penstockd, and make check-core tests that))
else ifneq ($(SERVICES),yes)
$(error SERVICES=$(SERVICES) is neither yes nor no)
endif

# The examples are built like an application: with the public headers and the shared library.
EXAMPLE_BIN := $(patsubst client/%.c,$(BUILD)/%,$(wildcard client/examples/*.c))
$(EXAMPLE_BIN): $(BUILD)/%: client/%.c $(CLIENT_SO)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC) -Iclient/include $(WARNINGS) $(MODE) $(CFLAGS) -o $@ $^ $(ALL_LDFLAGS) $(EXAMPLE_LIBS) -Wl,-rpath,'$$ORIGIN/..'
$(BUILD)/examples/event_loop: private EXAMPLE_LIBS := -levent_core

.PHONY: examples
examples: $(EXAMPLE_BIN) ## build the library's examples in client/examples

# --- the first commands, and the manual ---
.PHONY: deps demo demo-cluster

# The targets that a newcomer runs first build on every CPU, unless -j is given, and count their steps. PROGRESS= lists the steps instead.
PROGRESS ?= $(if $(V),,yes)
build_on_all_cpus = $(if $(PROGRESS),conf/make/progress.sh) $(MAKE) --no-print-directory PGO=$(PGO) $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc))
# That second make must not build the same files at the same time as another goal.
ifneq ($(word 2,$(MAKECMDGOALS)),)
demo demo-cluster: $(BUILD)/penstockd $(BUILD)/penstock
endif

deps: ## install the packages needed to build and test; without make, run conf/deps.sh
	conf/deps.sh

demo: ## start a broker, produce a file, consume it back, stop
	+$(Q)$(build_on_all_cpus) $(BUILD)/penstockd $(BUILD)/penstock
	$(Q)tests/demo.sh $(BUILD)

demo-cluster: controller ## start three nodes, produce, kill one, consume everything back, stop; needs Java 17
	+$(Q)$(build_on_all_cpus) $(BUILD)/penstockd $(BUILD)/penstock
	$(Q)tests/demo-cluster.sh $(BUILD)

.PHONY: conf
conf: $(BUILD)/penstockd $(BUILD)/penstock ## regenerate conf/penstock.properties and the manual's generated pages
	conf/man/reference.py $(BUILD)
	$(BUILD)/penstockd --sample-config > conf/penstock.properties
	conf/helm/values_page.py > broker/docs/reference/generated/chart-values.md

.PHONY: site
site: ## build the manual as a site with navigation and search, in build/site/html
	$(Q)conf/site/build.sh build/site $(SOURCE_URL)

include conf/make/tests.mk
include conf/make/install.mk

-include $(shell find -H $(BUILD) -name '*.d' -type f 2>/dev/null)
