/* Joins names with commas, for a message. Thread: any. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_NAME_LIST_H
#define PENSTOCK_CLIENT_CLI_CORE_NAME_LIST_H

#include "common/buf.h"

/* A zeroed list is empty. The caller frees `text`, which ends early if memory runs out. */
struct name_list {
    struct buf text;
    size_t count;
};

static inline void name_list_add(struct name_list *list, struct str name)
{
    if (list->count++ == 0)
        buf_init(&list->text, INT32_MAX);
    else
        buf_append_text(&list->text, ", ");
    buf_append_str(&list->text, name);
}

#endif
