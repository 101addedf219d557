#include "broker/core/share/share_partition.h"

#include "broker/core/partition/partition_table.h"
#include "common/minmax.h"

#include <stdlib.h>

/* Acknowledgements can give each entry a span of its own, and cannot be refused. So it counts as one from the
 * start. */
#define ENTRY_BYTES     ((int64_t)sizeof(struct span) + 16)
#define NEW_ENTRY_BYTES (2 * ENTRY_BYTES) /* with its note and its stored form */
#define ENTRIES_MIN     100

static void set_share_charge(struct share_partition *share, int64_t bytes)
{
    served_group_charge(share->group, share->account, bytes - share->charged_bytes);
    share->charged_bytes = bytes;
}

void share_partition_charge(struct share_partition *share)
{
    size_t bytes = sizeof *share + record_notes_trim(&share->notes) +
                   (share->note_reader == NULL ? 0 : sizeof *share->note_reader);
    /* A gap in a stored state can be of any length. */
    int64_t entries = min_i64(share->flight.entries, STATE_ENTRIES_MAX);

    set_share_charge(share, (int64_t)bytes + entries * ENTRY_BYTES + share->flight.reason_bytes);
}

void share_partition_limit(struct share_partition *share)
{
    int64_t more;

    share_partition_charge(share);
    more = served_group_room(share->group, share->account) / NEW_ENTRY_BYTES;
    share->flight.entries_max =
        max_i64(share->flight.entries + more, is_share_memory_exhausted(share->account) ? 1 : ENTRIES_MIN);
}

void share_partition_drop_reader(struct share_partition *share)
{
    if (share->note_reader != NULL)
        batch_reader_free(share->note_reader);
    share->reader_expiry_ms = 0;
}

bool share_partition_set_user(struct share_partition *share, struct str user, struct quota_client *quota)
{
    struct work_account *account = work_account_get(shares_of(share)->accounts, user);

    if (account == NULL)
        return false;
    if (account != share->account) {
        share_partition_drop_reader(share);
        set_share_charge(share, 0);
    }
    work_account_unref(share->account);
    share->account = account;
    share_partition_charge(share);
    work_account_set_quota(account, quota);
    return true;
}

void share_partition_unref(struct share_partition *share)
{
    if (--share->references > 0)
        return;
    record_notes_clear(&share->notes, &share->flight);
    in_flight_free(&share->flight);
    share_partition_drop_reader(share);
    free(share->note_reader);
    set_share_charge(share, 0);
    work_account_unref(share->account);
    served_group_unref(share->group);
    free(share);
}

void share_partition_touch(struct share_partition *share)
{
    if (share->phase != SHARE_DISCARDED && list_is_empty(&share->changed))
        list_push_back(&shares_of(share)->changed, &share->changed);
}

void share_partition_wake(struct share_partition *share)
{
    in_flight_settle(&share->flight);
    share->may_have_records = true;
    share_partition_touch(share);
}

/* The table's reference passes to shares->changed. */
void share_partition_discard(struct share_partition *share, enum kafka_error error)
{
    if (share->phase == SHARE_DISCARDED)
        return;
    share_partition_touch(share);
    share->phase = SHARE_DISCARDED;
    share->error = error;
    hashmap_remove(share->group->partitions, partition_key_bytes(&share->key));
}

struct partition *share_partition_source(const struct share_partition *share)
{
    struct partition *source;

    if (partition_table_find_by_id(shares_of(share)->settings.partition_table, &share->key.topic_id,
                                   share->key.index, &source) != PST_OK)
        return NULL;
    if (partition_is_led(source) && partition_leader_epoch(source) == share->leader_epoch)
        return source;
    partition_unref(source);
    return NULL;
}
