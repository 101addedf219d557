/* Metadata operations for tests of the local provider, which completes each one before it returns. */
#ifndef PENSTOCK_TESTS_SUPPORT_METADATA_OPERATIONS_H
#define PENSTOCK_TESTS_SUPPORT_METADATA_OPERATIONS_H

#include "broker/core/metadata/metadata.h"
#include "protocol/error_codes.h"

/* Returns a fresh operation for one call. Fails the test unless the previous one completed exactly once. */
struct metadata_op *metadata_op_new(void);
/* Returns the error code of the last operation, which must have completed. */
enum kafka_error metadata_op_error(void);

#endif
