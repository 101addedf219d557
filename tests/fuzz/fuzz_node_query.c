/* The response to a founding query: an accepted state must survive encoding and decoding.
 *
 * Input: the response. */
#include "broker/services/controller/node_query.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[QUERY_RESPONSE_BYTES];
    struct node_state state, again;

    if (node_state_decode(str_of_bytes(data, size), &state) != QUERY_NODE)
        return 0;
    BUG_ON(state.id < 0 || uuid_is_zero(&state.directory));
    node_state_encode(&state, text);
    BUG_ON(node_state_decode(str_of(text), &again) != QUERY_NODE);
    BUG_ON(again.quorum != state.quorum || again.id != state.id || again.past != state.past ||
           !uuid_equal(&again.directory, &state.directory));
    BUG_ON(state.past == NODE_RECOVERED &&
           (again.source.offset != state.source.offset || again.source.epoch != state.source.epoch));
    return 0;
}
