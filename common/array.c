#include "common/array.h"

#include "common/minmax.h"

#include <stdlib.h>
#include <string.h>

bool array_reserve(void *array_variable, size_t *capacity, size_t count, size_t element_bytes)
{
    size_t wanted = max_size(count, *capacity * 2);
    void *array;

    if (count <= *capacity)
        return true;
    memcpy(&array, array_variable, sizeof array); /* the variable's type is not void * */
    array = wanted > SIZE_MAX / element_bytes ? NULL : realloc(array, wanted * element_bytes);
    if (array == NULL)
        return false;
    memcpy(array_variable, &array, sizeof array);
    *capacity = wanted;
    return true;
}
