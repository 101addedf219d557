# Read after the Makefile, in the copy of the tree. MUTATED lists the source files that contain mutants.
$(call objects,$(MUTATED)): private ALL_CFLAGS += -w -O1 -include tests/mutants/switch.h
$(BROKER_LIB) $(BUILD)/store-driver: $(BUILD)/tests/mutants/switch.o
$(UNIT_BIN): $(BUILD)/tests/mutants/one_case.o
$(UNIT_BIN): private ALL_LDFLAGS += $(BUILD)/tests/mutants/one_case.o -Wl,--wrap=_cmocka_run_group_tests
