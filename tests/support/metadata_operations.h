/* Intents for tests of the local metadata: it has answered each of them when the function returns. */
#ifndef PENSTOCK_TESTS_SUPPORT_METADATA_OPERATIONS_H
#define PENSTOCK_TESTS_SUPPORT_METADATA_OPERATIONS_H

#include "broker/metadata/metadata.h"

/* A fresh intent, for one function.  Fails the test when the one before was not answered exactly once. */
struct metadata_intent *intent_new(void);
/* The error of the last one, which must have been answered. */
int16_t intent_error(void);

#endif
