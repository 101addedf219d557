#include "tests/sim/broker/transactions.h"

#include "tests/sim/broker/admin.h"
#include "tests/sim/broker/commits.h"
#include "tests/sim/broker/life.h"
#include "tests/sim/broker/producers.h"

#include "msg/add_offsets_to_txn.h"
#include "msg/add_partitions_to_txn.h"
#include "msg/end_txn.h"
#include "msg/txn_offset_commit.h"

static struct {
    struct application {
        struct producer_session session;
        struct sent_txn *txn; /* NULL between transactions */
        bool is_healthy;      /* its last step has ended without an error */
    } at[2];
} * applications;
LASTING(applications)

static bool begin_txn(struct client *client, struct application *own)
{
    bool was_healthy = own->is_healthy;

    own->is_healthy = false;
    if (!was_healthy) {
        own->txn = NULL;
        own->session.transactional_id = group_names[client->index];
        own->session.adds_partitions = client->index == 1;
        if (!find_coordinator(client, TXN_COORDINATOR) || !producer_session_begin(client, &own->session))
            return false;
    }
    if (own->txn == NULL)
        own->txn = ledger_add_txn(own->session.transactional_id);
    trace("%s is in transaction %td", own->session.transactional_id, own->txn - ledger->txns);
    return true;
}

static bool add_partition(struct client *client, const struct producer_session *session)
{
    struct add_partitions_to_txn_request_topic topic = {
        .name = str_of(topic_names[client->topic]), .partitions = &(int32_t){0}, .partitions_count = 1};
    struct add_partitions_to_txn_request request = {.v3_and_below_transactional_id =
                                                        str_of(session->transactional_id),
                                                    .v3_and_below_producer_id = session->id,
                                                    .v3_and_below_producer_epoch = session->epoch,
                                                    .v3_and_below_topics = &topic,
                                                    .v3_and_below_topics_count = 1};
    struct add_partitions_to_txn_response response;

    return session->adds_partitions ||
           ASK_PATIENTLY(client, API_ADD_PARTITIONS_TO_TXN, 3, request, response,
                         response.results_by_topic_v3_and_below->results_by_partition->partition_error_code);
}

static bool add_records(struct client *client, struct application *own)
{
    if (!create_topic(client) || !add_partition(client, &own->session) ||
        !produce_in_txn(client, &own->session, own->txn))
        return false;
    own->txn->is_synced |= topic_is_synced(client->topic);
    return true;
}

static bool add_group(struct client *client, const struct producer_session *session)
{
    struct add_offsets_to_txn_request request = {.transactional_id = str_of(session->transactional_id),
                                                 .producer_id = session->id,
                                                 .producer_epoch = session->epoch,
                                                 .group_id = str_of(group_names[client->index])};
    struct add_offsets_to_txn_response response;

    return find_coordinator(client, GROUP_COORDINATOR) &&
           (session->adds_partitions ||
            ASK_PATIENTLY(client, API_ADD_OFFSETS_TO_TXN, 3, request, response, response.error_code));
}

static bool add_offset(struct client *client, struct application *own)
{
    struct sent_commit *commit = commits_add(client->index, client->topic, own->txn);
    struct txn_offset_commit_request_partition partition = {.committed_offset = commit->offset,
                                                            .committed_leader_epoch = -1,
                                                            .committed_metadata = str_of(commit->name)};
    struct txn_offset_commit_request_topic topic = {
        .name = str_of(topic_names[client->topic]), .partitions = &partition, .partitions_count = 1};
    struct txn_offset_commit_request request = {.transactional_id = str_of(own->session.transactional_id),
                                                .group_id = str_of(group_names[client->index]),
                                                .producer_id = own->session.id,
                                                .producer_epoch = own->session.epoch,
                                                .generation_id = -1,
                                                .member_id = STR_LITERAL(""),
                                                .topics = &topic,
                                                .topics_count = 1};
    struct txn_offset_commit_response response;

    if (!add_group(client, &own->session) ||
        !ASK_PATIENTLY(client, API_TXN_OFFSET_COMMIT, own->session.adds_partitions ? 5 : 3, request, response,
                       response.topics->partitions->error_code))
        return false;
    commit->stored_us = now_us();
    return true;
}

static bool end_txn(struct client *client, struct application *own, bool commits)
{
    struct producer_session *session = &own->session;
    struct end_txn_request request = {.transactional_id = str_of(session->transactional_id),
                                      .producer_id = session->id,
                                      .producer_epoch = session->epoch,
                                      .committed = commits};
    struct end_txn_response response = {0};

    trace("%s transaction %td", commits ? "commit" : "abort", own->txn - ledger->txns);
    if (commits)
        ledger_begin_commit(own->txn);
    if (!ASK_PATIENTLY(client, API_END_TXN, session->adds_partitions ? 5 : 3, request, response,
                       response.error_code))
        return false;
    trace("transaction %td has ended", own->txn - ledger->txns);
    ledger_observe_txn(own->txn, commits);
    if (commits)
        ledger_check_whole(own->txn);
    own->txn = NULL;
    if (session->adds_partitions) {
        session->id = response.producer_id;
        session->epoch = response.producer_epoch;
        memset(session->sequences, 0, sizeof session->sequences);
    }
    return true;
}

bool transact(struct client *client)
{
    enum { COMMIT, ABORT, GO_ON, GIVE_UP };
    static const int ends[] = {COMMIT, COMMIT, COMMIT, ABORT, GO_ON, GO_ON, GO_ON, GO_ON, GIVE_UP};
    struct application *own = &applications->at[client->index];
    int end = PICK(&client->dice, ends);

    own->is_healthy = begin_txn(client, own) && add_records(client, own) &&
                      (!dice_hit(&client->dice, 3) || add_offset(client, own)) && end != GIVE_UP &&
                      (end == GO_ON || end_txn(client, own, end == COMMIT));
    return own->is_healthy;
}

bool transact_and_commit(struct client *client)
{
    struct application *own = &applications->at[client->index];

    own->is_healthy = begin_txn(client, own) && add_records(client, own) && end_txn(client, own, true);
    return own->is_healthy;
}

/* The first commit syncs the producer's session, so that the cut takes only the next transaction's start. */
bool transact_across_power_cut(struct client *client)
{
    struct application *own = &applications->at[client->index];

    client->topic = TOPIC_SYNCED;
    if (!transact_and_commit(client))
        return false;
    client->topic = TOPIC_PLAIN;
    own->is_healthy = begin_txn(client, own) && add_records(client, own);
    if (own->is_healthy)
        life_cut_power_before(0, &client->dice);
    return false;
}
