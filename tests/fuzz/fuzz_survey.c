/* The response to a founding query: an accepted state must survive encoding and decoding.
 *
 * Input: the response. */
#include "broker/controller/survey.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[SURVEY_RESPONSE_BYTES];
    struct node_state state, again;

    if (survey_decode(str_of_bytes(data, size), &state) != SURVEY_NODE)
        return 0;
    BUG_ON(state.id < 0 || uuid_is_zero(&state.directory));
    survey_encode(&state, text);
    BUG_ON(survey_decode(str_of(text), &again) != SURVEY_NODE);
    BUG_ON(again.quorum != state.quorum || again.id != state.id || again.past != state.past ||
           !uuid_equal(&again.directory, &state.directory));
    BUG_ON(state.past == NODE_RECOVERED &&
           (again.source.offset != state.source.offset || again.source.epoch != state.source.epoch));
    return 0;
}
