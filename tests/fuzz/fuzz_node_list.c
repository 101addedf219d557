/* The input is the value of --nodes.  The settings of an accepted list have one line per key, whatever the
 * host names are. */
#include "client/cli/core/node_list.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#define OWN_LINES 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct cli cli = {.command = "fuzz"};
    static struct node_list list;
    char *text = str_dup(str_of_bytes(data, size));
    bool is_valid = text != NULL && node_list_parse(&cli, text, 1, 9092, &list);

    for (unsigned i = 0; is_valid && i < list.count; i++) {
        struct buf settings;
        size_t lines = 0;

        buf_init(&settings, 65536);
        node_list_put_own_settings(&list, i, "SSL", &settings);
        for (size_t k = 0; k < settings.length; k++)
            lines += settings.at[k] == '\n';
        BUG_ON(lines != OWN_LINES || list.at[i].id < 0 || list.at[i].port > UINT16_MAX - 2);
        buf_free(&settings);
    }
    free(text);
    return 0;
}
