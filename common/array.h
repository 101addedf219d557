/* Arrays that grow: a malloc'ed block, and the number of elements that it has room for. */
#ifndef PENSTOCK_COMMON_ARRAY_H
#define PENSTOCK_COMMON_ARRAY_H

#include "common/status.h"

#include <stdbool.h>
#include <stddef.h>

/* Makes room for `count` elements in `array`, a pointer variable that starts as NULL. `capacity` is a size_t
 * variable that starts as 0, and at least doubles whenever the array grows. The elements may move, and new
 * ones are not initialized. Returns false and changes nothing if memory runs out. */
#define ARRAY_RESERVE(array, capacity, count) array_reserve(&(array), &(capacity), count, sizeof(array)[0])

MUST_CHECK bool array_reserve(void *array_variable, size_t *capacity, size_t count, size_t element_bytes);

#endif
