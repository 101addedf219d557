#include "broker/core/group/core/name_set.h"

#include <stdlib.h>

enum pst_status name_set_assign(struct name_set *set, const struct str *names, uint32_t count)
{
    struct name_set made = {NULL, 0};
    size_t size = count * sizeof *names;
    char *text = NULL;

    for (uint32_t i = 0; i < count; i++)
        size += names[i].length;
    if (count > 0) {
        made.names = malloc(size);
        if (made.names == NULL)
            return PST_NOMEM;
        memcpy(made.names, names, count * sizeof *names);
        qsort(made.names, count, sizeof *names, str_compare_elements);
        text = (char *)(made.names + count);
    }
    for (uint32_t i = 0; i < count; i++) {
        struct str name = made.names[i];

        if (made.count > 0 && str_equal(made.names[made.count - 1], name))
            continue;
        made.names[made.count++] =
            str_of_bytes(name.length == 0 ? text : memcpy(text, name.at, name.length), name.length);
        text += name.length;
    }
    free(set->names);
    *set = made;
    return PST_OK;
}

void name_set_free(struct name_set *set)
{
    free(set->names);
    *set = (struct name_set){NULL, 0};
}

bool name_set_has(const struct name_set *set, struct str name)
{
    return set->count > 0 &&
           bsearch(&name, set->names, set->count, sizeof name, str_compare_elements) != NULL;
}

bool name_set_equal(const struct name_set *a, const struct name_set *b)
{
    if (a->count != b->count)
        return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (!str_equal(a->names[i], b->names[i]))
            return false;
    return true;
}
