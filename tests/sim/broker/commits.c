#include "tests/sim/broker/commits.h"

#include "common/bug.h"

#include "msg/offset_commit.h"
#include "msg/offset_commit_log.h"
#include "msg/offset_fetch.h"

#include <inttypes.h>
#include <stdio.h>

#define OFFSET_COMMIT_RECORD 1

const char *const group_names[GROUPS] = {"billing", "shipping", "audit"};

static struct {
    unsigned count;
    struct sent_commit at[256];
} * commits;
LASTING(commits)

struct sent_commit *commits_add(unsigned group, unsigned topic, struct sent_txn *txn)
{
    struct sent_commit *commit = &commits->at[commits->count];

    BUG_ON(commits->count == COUNT_OF(commits->at));
    *commit =
        (struct sent_commit){.group = group, .topic = topic, .offset = ledger->topics[topic].end, .txn = txn};
    snprintf(commit->name, sizeof commit->name, "%u", commits->count++);
    trace("commit %s: %s is at offset %" PRId64 " of %s", commit->name, group_names[group], commit->offset,
          topic_names[topic]);
    return commit;
}

static struct sent_commit *commit_in(const struct stored_record *stored)
{
    struct offset_commit_value value;

    if (!stored_decode(stored, OFFSET_COMMIT_RECORD, NULL, NULL, &offset_commit_value_schema, &value))
        return NULL;
    for (struct sent_commit *commit = commits->at; commit < commits->at + commits->count; commit++) {
        if (str_equal_text(value.metadata, commit->name))
            return commit;
    }
    return NULL;
}

static struct sent_txn *txn_of_commit(const struct stored_record *stored)
{
    struct sent_commit *commit = commit_in(stored);

    return commit == NULL ? NULL : commit->txn;
}

void commits_end_life(enum ending ending)
{
    const struct stored_log *log = stored_log_of("__consumer_offsets");

    if (ending != ENDING_POWER_CUT || run->syncs_everything)
        return;
    ledger_tear_txns(log, txn_of_commit);
    FOR_EACH_STORED (stored, log) {
        struct sent_commit *commit = stored->is_taken ? commit_in(stored) : NULL;

        if (commit != NULL && commit->txn == NULL && commit->stored_us >= run->unsynced_since_us)
            commit->stored_us = 0;
    }
}

static bool send_commit(struct client *client, struct sent_commit *commit)
{
    struct offset_commit_request_partition partition = {.committed_offset = commit->offset,
                                                        .committed_leader_epoch = -1,
                                                        .commit_timestamp = -1,
                                                        .committed_metadata = str_of(commit->name)};
    struct offset_commit_request_topic topic = {
        .name = str_of(topic_names[commit->topic]), .partitions = &partition, .partitions_count = 1};
    struct offset_commit_request request = {.group_id = str_of(group_names[commit->group]),
                                            .generation_id_or_member_epoch = -1,
                                            .member_id = STR_LITERAL(""),
                                            .retention_time_ms = -1,
                                            .topics = &topic,
                                            .topics_count = 1};
    struct offset_commit_response response;

    if (!ASK_PATIENTLY(client, API_OFFSET_COMMIT, 8, request, response,
                       response.topics->partitions->error_code))
        return false;
    commit->stored_us = now_us();
    return true;
}

bool commit_offset(struct client *client)
{
    return ledger->topics[client->topic].exists && find_coordinator(client, GROUP_COORDINATOR) &&
           send_commit(client, commits_add(PLAIN_GROUP, client->topic, NULL));
}

/* The request asks for stable offsets, so each later commit that was stored must have been aborted. */
static void check_commit(unsigned group, unsigned topic, const struct offset_fetch_response_partition *got,
                         int64_t began_us)
{
    for (unsigned i = commits->count; i-- > 0;) {
        struct sent_commit *commit = &commits->at[i];

        if (commit->group != group || commit->topic != topic)
            continue;
        if (str_equal_text(got->metadata, commit->name) && got->committed_offset == commit->offset) {
            if (commit->txn != NULL)
                ledger_observe_txn(commit->txn, true);
            if (commit->stored_us == 0)
                commit->stored_us = now_us();
            REACHED(commits_read);
            return;
        }
        if (!was_before(commit->stored_us, began_us))
            continue;
        if (commit->txn == NULL)
            finding("commit missing", "%s has lost commit %s", group_names[group], commit->name);
        ledger_observe_txn(commit->txn, false);
    }
    if (got->committed_offset != -1)
        finding("invented", "%s has never committed offset %" PRId64, group_names[group],
                got->committed_offset);
}

static bool read_group(struct client *client, unsigned group)
{
    struct offset_fetch_request_topic topics[TOPICS];
    struct offset_fetch_request request = {.group_id = str_of(group_names[group]),
                                           .topics = topics,
                                           .topics_count = TOPICS,
                                           .require_stable = true};
    struct offset_fetch_response response = {0};
    int64_t began_us = now_us();
    int32_t index = 0;
    bool has_all = true;

    for (unsigned i = 0; i < TOPICS; i++)
        topics[i] = (struct offset_fetch_request_topic){
            .name = str_of(topic_names[i]), .partition_indexes = &index, .partition_indexes_count = 1};
    if (!ASK_PATIENTLY(client, API_OFFSET_FETCH, 7, request, response, response.error_code))
        return false;
    trace("check the offsets of %s", group_names[group]);
    for (unsigned i = 0; i < TOPICS; i++) {
        BUG_ON(!str_equal(response.topics[i].name, topics[i].name));
        if (succeeded("OffsetFetch", response.topics[i].partitions->error_code))
            check_commit(group, i, response.topics[i].partitions, began_us);
        else
            has_all = false;
    }
    return has_all;
}

bool read_commits(struct client *client)
{
    bool has_all = true;

    if (!find_coordinator(client, GROUP_COORDINATOR))
        return false;
    for (unsigned group = 0; group < GROUPS; group++)
        has_all &= read_group(client, group);
    return has_all;
}
