#include "tests/sim/broker/readers.h"

#include "common/minmax.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/excuses.h"
#include "tests/sim/broker/losses.h"

#include <inttypes.h>

#define FETCH_BYTES_MAX (1 << 20)

static void check_key_is_not_deleted(const struct sent_record *record, int64_t began_us)
{
    FOR_EACH_RECORD (later, record->topic) {
        if (later->is_compacted && later->removed_us < began_us && later->offset > record->offset &&
            later->content.key == record->content.key &&
            (later->txn == NULL || later->txn->outcome == OUTCOME_COMMITTED))
            record_finding("old value", record, "has outlasted a later record of its key");
    }
}

static void check_present(unsigned topic, const struct fetched *fetched, const struct fetched_record *got)
{
    struct sent_record *record = &ledger->records[got->content.id % LEDGER_RECORDS_MAX];

    if (got->content.id >= ledger->record_count || record->topic != topic ||
        record->content.key != got->content.key || record->content.value_bytes != got->content.value_bytes ||
        record->content.timestamp_ms != got->content.timestamp_ms)
        finding("invented", "no client has written offset %" PRId64 " of %s", got->offset,
                topic_names[topic]);
    ledger_place(record, got->offset);
    if (got > fetched->records && got[-1].offset >= got->offset)
        record_finding("reordered", record, "follows a record whose offset is not lower");
    if (got->is_aborted && record->txn == NULL)
        record_finding("missing", record, "counts as aborted without a transaction");
    if (fetched->reads_committed && record->txn != NULL) {
        ledger_observe_txn(record->txn, !got->is_aborted);
        run->events[got->is_aborted ? EVENT_aborted_hidden : EVENT_committed_read]++;
    }
    if (record->content.value_bytes != TOMBSTONE &&
        (record->txn == NULL || (fetched->reads_committed && !got->is_aborted)))
        check_key_is_not_deleted(record, fetched->began_us);
    REACHED(records_read);
}

static void check_absent(struct sent_record *record, const struct fetched *fetched)
{
    if (record->offset >= fetched->end)
        record_finding(record->is_acknowledged ? "missing" : "read before its sync", record,
                       "lies beyond the log's end");
    if (record->removed_us != 0)
        return;
    if (record->offset >= fetched->start || !may_be_deleted(record)) {
        if (!may_be_compacted(record))
            record_finding(record->is_acknowledged ? "missing" : "read before its sync", record,
                           "is gone, and no setting or request allows that");
        record->is_compacted = record->offset >= fetched->start;
    }
    record->removed_us = now_us();
}

static void check_response(unsigned topic, const struct fetched *fetched)
{
    struct topic_state *state = &ledger->topics[topic];
    bool is_present[LEDGER_RECORDS_MAX] = {false};

    if (state->deleted_us < fetched->began_us && fetched->start < state->deleted_below)
        finding("deletion undone", "%s starts below offset %" PRId64, topic_names[topic],
                state->deleted_below);
    if (state->deleted_us < fetched->began_us && fetched->count > 0 &&
        fetched->records->offset < state->deleted_below)
        finding("deletion undone", "%s serves a record below offset %" PRId64, topic_names[topic],
                state->deleted_below);
    for (unsigned i = 0; i < fetched->count; i++) {
        check_present(topic, fetched, &fetched->records[i]);
        is_present[fetched->records[i].content.id] = true;
    }
    FOR_EACH_RECORD (record, topic) {
        bool is_covered = record->offset < fetched->start || record->offset >= fetched->end ||
                          (record->offset >= fetched->from && record->offset < fetched->next);

        if (is_covered && was_before(record->placed_us, fetched->began_us) &&
            !is_present[record->content.id] && !record->may_be_lost)
            check_absent(record, fetched);
    }
    state->end = max_i64(state->end, fetched->end);
    if (disk_is_syncing())
        REACHED(reads_during_sync);
}

/* Leaves the last response in `fetched`, and the offset of the last record, or -1, in *ret_last. */
static bool read_to_end(struct client *client, struct fetched *fetched, int64_t *ret_last)
{
    *ret_last = -1;
    while (ledger->topics[client->topic].exists &&
           fetch_batches(client, topic_names[client->topic], fetched)) {
        check_response(client->topic, fetched);
        if (fetched->count > 0)
            *ret_last = fetched->records[fetched->count - 1].offset;
        if (fetched->next >= (fetched->reads_committed ? fetched->stable_end : fetched->end))
            return true;
        if (fetched->next <= fetched->from)
            return false;
        fetched->from = fetched->next;
    }
    return false;
}

bool read_newest(struct client *client)
{
    struct fetched fetched = {.from = ledger->topics[client->topic].end,
                              .reads_committed = dice_hit(&client->dice, 3),
                              .bytes_max = FETCH_BYTES_MAX,
                              .wait_ms = 50};
    int64_t last;

    return read_to_end(client, &fetched, &last);
}

bool read_older(struct client *client)
{
    struct fetched fetched = {.reads_committed = !dice_hit(&client->dice, 3)};
    int64_t last;

    fetched.bytes_max = dice_hit(&client->dice, 4) ? 2000 : FETCH_BYTES_MAX;
    if (dice_hit(&client->dice, 2))
        fetched.from = max_i64(0, ledger->topics[client->topic].end - dice_roll(&client->dice, 20));
    return read_to_end(client, &fetched, &last);
}

/* The record was not synced, and nothing after it has survived. */
static void settle_lost_record(struct sent_record *record, const struct fetched *last_response)
{
    bool is_reported = losses_cover(record->topic, record->offset);
    bool is_below_end = record->offset < last_response->end;

    if (is_below_end && !is_reported &&
        (record->removed_us != 0 || (record->offset < last_response->start && may_be_deleted(record)) ||
         may_be_compacted(record))) {
        record->removed_us = now_us();
        record->is_removed_or_lost = true;
        return;
    }
    if (!record->may_be_lost_silently && !(is_reported && is_below_end))
        record_finding("silent loss", record,
                       "is lost without a report or a gap, although a checkpoint was due");
    record->is_lost = true;
    REACHED(lost_in_power_cut);
}

bool read_after_start(struct client *client)
{
    struct topic_state *state = &ledger->topics[client->topic];
    struct fetched fetched = {.bytes_max = FETCH_BYTES_MAX};
    int64_t last;

    if (!read_to_end(client, &fetched, &last))
        return !state->exists;
    losses_check_survivor(client->topic, last);
    FOR_EACH_RECORD (record, client->topic) {
        if (record->may_be_lost && record->offset > last)
            settle_lost_record(record, &fetched);
        record->may_be_lost = false;
    }
    state->end = fetched.end;
    state->may_delete_below = min_i64(state->may_delete_below, fetched.end);
    return true;
}

static bool must_expire_soon(unsigned topic)
{
    int64_t retention_ms = setting_since(topic, SETTING_RETENTION_MS, now_us());

    return topic != TOPIC_DEFAULTS && setting_since(topic, SETTING_POLICY, now_us()) == POLICY_DELETE &&
           setting_since(topic, SETTING_PAUSED, now_us()) == false && retention_ms >= 0 &&
           retention_ms < 5000;
}

bool read_at_rest(struct client *client)
{
    struct fetched fetched = {.bytes_max = FETCH_BYTES_MAX, .reads_committed = true};
    int64_t last;

    return read_to_end(client, &fetched, &last) && fetched.stable_end == fetched.end &&
           (last < 0 || !must_expire_soon(client->topic));
}
