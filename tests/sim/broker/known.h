/* The entries of tests/histories/known.ini whose kind is "simulations". */
#ifndef PENSTOCK_TESTS_SIM_BROKER_KNOWN_H
#define PENSTOCK_TESTS_SIM_BROKER_KNOWN_H

#include "tests/sim/broker/run.h"

#define KNOWN_LIST "tests/histories/known.ini"

struct known_entry {
    char name[FINDING_KIND_BYTES];
    char met_by[256]; /* kinds of steps, for history_draw */
};

/* Reads the list. An entry without met_by ends the program. */
void known_load(void);
/* Returns NULL beyond the last entry. The index is that of its bit in run->known_met. */
const struct known_entry *known_at(unsigned index);
/* The caller has recognized a fault of the broker. It is a finding unless the list has a section of this
 * name. */
void known_finding(const char *kind);

#endif
