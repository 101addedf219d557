/* The input is a node's settings file, whose listeners and voters are read and moved to another machine. */
#include "broker/tools/cluster/node_address.h"
#include "broker/tools/cluster/node_settings.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct listed_node to = {.id = 3, .host = "::2", .port = 7000};
    struct listed_node from = {0};
    struct node_list voters;
    struct buf text;

    buf_init(&text, NODE_SETTINGS_BYTES_MAX);
    buf_append(&text, data, size);
    if (node_voters_read(&text, &voters)) {
        BUG_ON(voters.at[0].id < 0 || node_voters_find(&voters, voters.at[0].id) != voters.at);
        node_voters_write(&text, &voters);
    }
    if (node_address_read(&text, &from)) {
        BUG_ON(from.port < 1 || from.port > UINT16_MAX);
        node_address_move(&text, &from, &to, size % 2 == 0);
    }
    node_address_move_http(&text, &to, 1);
    buf_free(&text);
    return 0;
}
