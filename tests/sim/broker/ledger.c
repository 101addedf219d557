#include "tests/sim/broker/ledger.h"

#include "common/bug.h"
#include "common/minmax.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/power_cut.h"

#include <inttypes.h>

/* The manual says that a log's end is saved every five seconds. The saving takes time too. */
#define CHECKPOINT_US (6 * SECOND)

struct ledger *ledger;
LASTING(ledger)

void record_finding(const char *kind, const struct sent_record *record, const char *what)
{
    finding(kind, "record %u of %s, %s at offset %" PRId64 ", %s", record->content.id,
            topic_names[record->topic], record->is_acknowledged ? "acknowledged" : "read", record->offset,
            what);
}

struct sent_record *ledger_add_record(unsigned topic, struct sent_txn *txn, struct dice *dice)
{
    static const int value_bytes[] = {TOMBSTONE, TOMBSTONE, 0, 10, 10, 50, 200, 200, 900, 5000};
    struct sent_record *record = &ledger->records[ledger->record_count];

    BUG_ON(ledger->record_count == LEDGER_RECORDS_MAX);
    *record = (struct sent_record){.topic = topic, .txn = txn, .sent_us = now_us(), .offset = -1};
    record->content.id = ledger->record_count++;
    record->content.key = (char)('a' + dice_roll(dice, dice_hit(dice, 2) ? 3 : 20));
    record->content.value_bytes = PICK(dice, value_bytes);
    record->content.timestamp_ms = wall_ms_at(record->sent_us) - (dice_hit(dice, 10) ? 30000 : 0);
    return record;
}

struct sent_txn *ledger_add_txn(void)
{
    BUG_ON(ledger->txn_count == LEDGER_TXNS_MAX);
    ledger->txns[ledger->txn_count].is_synced = run->syncs_everything;
    ledger->txns[ledger->txn_count].began_us = now_us();
    return &ledger->txns[ledger->txn_count++];
}

void ledger_place(struct sent_record *record, int64_t offset)
{
    struct topic_state *topic = &ledger->topics[record->topic];

    if (record->is_lost)
        record_finding("invented", record, "is back after it was lost");
    if (record->placed_us != 0 && record->offset != offset)
        record_finding("doubled or moved", record, "has another offset too");
    if (record->placed_us != 0)
        return;
    record->offset = offset;
    record->placed_us = now_us();
    topic->end = max_i64(topic->end, offset + 1);
    FOR_EACH_RECORD (other, record->topic) {
        if (other == record || other->placed_us == 0)
            continue;
        if (other->offset == offset)
            record_finding("offset reused", other, "shares its offset with another record");
        if (other->placed_us < record->sent_us && other->offset > offset)
            record_finding("reordered", record, "lies before a record that was stored before it was sent");
    }
}

void ledger_observe_txn(struct sent_txn *txn, bool is_committed)
{
    if (is_committed && (txn->outcome == OUTCOME_OPEN || txn->outcome == OUTCOME_ABORTED))
        finding("aborted", "a reader has got a part of transaction %td, which is not committed",
                txn - ledger->txns);
    if (!is_committed && txn->outcome == OUTCOME_COMMITTED)
        finding("commit undone", "a part of the committed transaction %td is aborted", txn - ledger->txns);
    if (txn->outcome != OUTCOME_TORN)
        txn->outcome = is_committed ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
}

void ledger_begin_commit(struct sent_txn *txn)
{
    txn->commit_sent_us = now_us();
    if (txn->may_be_forgotten)
        txn->outcome = OUTCOME_TORN;
    else if (txn->outcome == OUTCOME_OPEN)
        txn->outcome = OUTCOME_UNKNOWN;
}

void ledger_check_whole(const struct sent_txn *txn)
{
    if (txn->may_be_forgotten) {
        known_finding("interrupted-transaction-commits");
        return;
    }
    for (unsigned i = 0; i < ledger->record_count; i++) {
        if (ledger->records[i].txn == txn && ledger->records[i].is_lost)
            record_finding("half a transaction", &ledger->records[i],
                           "was lost before its transaction committed");
    }
}

static bool may_lack_checkpoint(int64_t time_us)
{
    int64_t since_us = run->clock.now_us - CHECKPOINT_US;

    return time_us >= run->unsynced_since_us &&
           (max_i64(time_us, run->life_began_us) > since_us || disk_was_full_since(since_us));
}

static void expose_to_power_cut(struct sent_record *record)
{
    const struct sent_txn *txn = record->txn;

    if (record->is_removed_or_lost)
        record->may_be_lost = record->may_be_lost_silently = true;
    if (topic_is_synced(record->topic) || record->placed_us < run->unsynced_since_us ||
        (txn != NULL && txn->is_synced && txn->outcome == OUTCOME_COMMITTED))
        return;
    record->may_be_lost = true;
    record->may_be_lost_silently = may_lack_checkpoint(record->placed_us);
}

void ledger_end_life(enum ending ending)
{
    for (struct topic_state *topic = ledger->topics; topic < ledger->topics + TOPICS; topic++) {
        if ((ending != ENDING_STOP || disk_was_full_since(NEVER)) && may_lack_checkpoint(topic->deleted_us) &&
            disk_was_full_since(run->unsynced_since_us))
            topic->deleted_below = 0;
    }
    if (ending != ENDING_POWER_CUT)
        return;
    for (unsigned i = 0; i < ledger->record_count; i++)
        expose_to_power_cut(&ledger->records[i]);
    for (struct sent_txn *txn = ledger->txns; txn < ledger->txns + ledger->txn_count; txn++) {
        if (!txn->is_synced && txn->commit_sent_us >= run->unsynced_since_us)
            txn->outcome = OUTCOME_TORN;
        else if (!txn->is_synced && txn->began_us >= run->unsynced_since_us)
            txn->may_be_forgotten |= power_cut_has_hit(STR_LITERAL("__transaction_state-0"));
    }
}
