/* The names of a bucket's markers: the broker deletes a marker under the key that it formats, so an accepted
 * name must come back unchanged.
 *
 * Input: a key. */
#include "broker/services/tier/remote/keys.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

static void expect_marker_name(struct tier_key key, struct str name)
{
    BUG_ON(!str_equal(tier_key_last_part(str_of(key.text)), name));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str name = tier_key_last_part(str_of_bytes(data, size));
    struct start_marker marker;
    int64_t generation;
    struct uuid id;

    if (tier_parse_owner(name, &generation))
        expect_marker_name(tier_owner_key("c", generation), name);
    if (tier_parse_start(name, &marker))
        expect_marker_name(tier_start_key("p/", &marker), name);
    if (tier_parse_deleted(name, &generation, &id))
        BUG_ON(generation < 0);
    return 0;
}
