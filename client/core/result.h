/* Results of admin calls.  Each result has its own arena, which pst_result_free finds from the result's
 * address. */
#ifndef PENSTOCK_CLIENT_CORE_RESULT_H
#define PENSTOCK_CLIENT_CORE_RESULT_H

#include "common/arena.h"

/* Returns a zeroed struct of size_bytes in a new arena, or NULL if memory runs out.  Allocate the result's
 * parts from *ret_arena. */
void *result_new(size_t size_bytes, struct arena **ret_arena);

#endif
