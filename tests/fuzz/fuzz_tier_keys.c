/* The names of a bucket's markers: the broker deletes a marker under the key that it formats, so an accepted
 * name must come back unchanged. The key of a deletion record must lie in the folder of the topic that it
 * names.
 *
 * Input: a key. */
#include "broker/services/backup/backup_format.h"
#include "broker/services/tier/remote/keys.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <inttypes.h>
static void expect_marker_name(struct tier_key key, struct str name)
{
    BUG_ON(!str_equal(tier_key_last_part(str_of(key.text)), name));
}

static void check_deletion_key(struct str key)
{
    char id[UUID_TEXT_LENGTH + 1];
    struct partition_key place;
    struct str part;

    if (!backup_split_deletion_key(key, &place))
        return;
    BUG_ON(backup_split_key(key, &(struct partition_key){0}));
    uuid_format(&place.id, id);
    BUG_ON(!str_next_part(&key, '/', &part) || !str_take_prefix(&key, "topics/"));
    BUG_ON(!str_next_part(&key, '/', &part) || !str_equal(part, place.topic));
    BUG_ON(!str_take_prefix(&key, id) || !str_starts_with(key, "/deletion-"));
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
        expect_marker_name(tier_key_of("p/start-%010" PRId64 "-%010" PRId64 "-%020" PRId64, marker.generation,
                                       marker.leader_epoch, marker.offset),
                           name);
    if (tier_parse_deleted(name, &generation, &id))
        BUG_ON(generation < 0);
    check_deletion_key(str_of_bytes(data, size));
    return 0;
}
