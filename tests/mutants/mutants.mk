# Read after the Makefile, in the copy of the tree. MUTATED lists the source files that contain mutants.
$(if $(filter no,$(UNITS)),,$(error the mutants need UNITS=no))
INCLUDERS := $(shell grep -l 'include ".*\.c"' $(UNIT_SRC) $(FUZZ_SRC))
$(call objects,$(MUTATED) $(INCLUDERS)) $(BUILD)/tests/sim/broker/broker.o: private ALL_CFLAGS += -w -include tests/mutants/switch.h
$(BASE_LIB) $(CLIENT_LIB): $(BUILD)/tests/mutants/switch.o
$(UNIT_BIN): $(BUILD)/tests/mutants/one_case.o
$(UNIT_BIN): private ALL_LDFLAGS += -Wl,--wrap=_cmocka_run_group_tests
