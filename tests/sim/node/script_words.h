/* The arguments of the commands in log_scripts/. Results are in node.arena, and no injected fault
 * hits them. */
#ifndef PENSTOCK_TESTS_SIM_NODE_SCRIPT_WORDS_H
#define PENSTOCK_TESTS_SIM_NODE_SCRIPT_WORDS_H

#include "tests/sim/node/node.h"

char *script_text(const char *format, ...) PRINTF_LIKE(1, 2);
/* Returns the value of the word NAME=VALUE, or `absent`. Overwrites the word with spaces, so that the caller
 * can find misspelled ones. */
int64_t script_option(char *words, const char *name, int64_t absent);
/* Builds the batch that the words describe. `offset` and `epoch` apply unless the words name others. */
struct log_append script_batch(char *words, int64_t offset, int32_t epoch);

#endif
