/* Structs of libpenstock that a program leaves at zero, or starts from their PST_..._INIT. */
#include "tests/harness/c/stage.h"

static int open_stage(void **state)
{
    return stage_open(state, (const char *const[]){NULL});
}

static struct pst_consumer *open_consumer(struct pst_client *client)
{
    struct pst_consumer *consumer;
    struct pst_error error;

    MUST(pst_consumer_new(client, &consumer, &error));
    return consumer;
}

static void zeroed_structs_are_rejected(void **state)
{
    struct pst_client *client = client_open(*state, "group.id=zeroed", NULL);
    struct pst_consumer *consumer = open_consumer(client);
    const struct pst_acl_deletions *deletions;
    const struct pst_group_offsets *offsets;
    const struct pst_producers *producers;
    const struct pst_configs *configs;
    const struct pst_acls *acls;
    struct pst_producer *producer;
    const int64_t ms = STAGE_WAIT_MS;
    struct pst_error error;

#define REJECTED(call) MUST_FAIL(PST_ERR_INVALID_ARGUMENT, call)
    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    REJECTED(pst_produce(producer, &(struct pst_record){0}, NULL, &error));
    REJECTED(pst_transaction_send_offsets(producer, &(struct pst_membership){0}, NULL, 0, ms, &error));
    REJECTED(pst_transaction_send_offsets(producer, &(struct pst_membership){.group_id = "g"},
                                          &(struct pst_commit){0}, 1, ms, &error));
    REJECTED(pst_consumer_assign(consumer, &(struct pst_assignment){0}, 1, &error));
    REJECTED(pst_consumer_commit(consumer, &(struct pst_commit){0}, 1, ms, &error));
    REJECTED(pst_consumer_commit_async(consumer, &(struct pst_commit){0}, 1, NULL, NULL, &error));
    REJECTED(pst_consumer_committed(consumer, &(struct pst_partition_name){0}, 1, ms, &offsets, &error));
    REJECTED(pst_alter_group_offsets(client, "g", NULL, 1, ms, &error));
    REJECTED(pst_delete_group_offsets(client, "g", NULL, 1, ms, &error));
    REJECTED(pst_describe_quorum(NULL, ms, NULL, &error));
    REJECTED(pst_list_reassignments(client, ms, NULL, &error));
    REJECTED(pst_alter_reassignments(client, &(struct pst_partition_move){0}, 1, ms, &error));
    REJECTED(pst_elect_leaders(client, &(struct pst_election){0}, 1, false, ms, &error));
    REJECTED(pst_add_voter(client, 0, &(struct pst_quorum_identity){0}, ms, &error));
    REJECTED(pst_upgrade_feature(client, NULL, 0, false, ms, &error));
    REJECTED(pst_streams_group_tasks(client, NULL, ms, NULL, &error));
    REJECTED(pst_fence_producer(client, NULL, ms, &error));
    REJECTED(pst_abort_hanging_transaction(client, NULL, 0, &(struct pst_producer_state){0}, ms, &error));
    REJECTED(pst_create_topics(client, &(struct pst_new_topic){0}, 1, false, ms, &error));
    REJECTED(pst_delete_topics(client, &(struct pst_topic_removal){0}, 1, ms, &error));
    REJECTED(pst_create_partitions(client, &(struct pst_more_partitions){0}, 1, false, ms, &error));
    REJECTED(pst_describe_configs(client, &(struct pst_resource){0}, 1, false, false, ms, &configs, &error));
    REJECTED(pst_alter_configs(client, &(struct pst_resource_changes){0}, 1, false, ms, &error));
    REJECTED(pst_alter_configs(client,
                               &(struct pst_resource_changes){.type = PST_RESOURCE_TOPIC,
                                                              .name = "t",
                                                              .changes = &(struct pst_config_change){0},
                                                              .change_count = 1},
                               1, false, ms, &error));
    REJECTED(pst_create_topics(
        client,
        &(struct pst_new_topic){.name = "t", .settings = &(struct pst_setting){0}, .setting_count = 1}, 1,
        false, ms, &error));
    REJECTED(pst_list_offsets(client, &(struct pst_offset_query){0}, 1, ms, &error));
    REJECTED(pst_delete_records(client, &(struct pst_record_deletion){0}, 1, ms, &error));
    REJECTED(pst_describe_producers(client, &(struct pst_partition_name){0}, 1, ms, &producers, &error));
    REJECTED(pst_delete_groups(client, &(struct pst_group_removal){0}, 1, ms, &error));
    REJECTED(pst_group_offsets(client, "g", &(struct pst_partition_name){0}, 1, ms, &offsets, &error));
    REJECTED(pst_alter_group_offsets(client, "g", &(struct pst_commit){0}, 1, ms, &error));
    REJECTED(pst_delete_group_offsets(client, "g", &(struct pst_offset_removal){0}, 1, ms, &error));
    REJECTED(pst_remove_group_members(client, "g", &(struct pst_member_removal){0}, 1, ms, &error));
    REJECTED(pst_alter_users(client, &(struct pst_password_change){0}, 1, ms, &error));
    REJECTED(pst_alter_users(client, &(struct pst_password_change){.user = "u"}, 1, ms, &error));
    REJECTED(pst_describe_acls(client, &(struct pst_acl){0}, ms, &acls, &error));
    REJECTED(pst_create_acls(client, &(struct pst_new_acl){0}, 1, ms, &error));
    REJECTED(pst_delete_acls(client, &(struct pst_acl){0}, 1, ms, &deletions, &error));
    REJECTED(pst_alter_quotas(client, &(struct pst_quota_changes){0}, 1, false, ms, &error));
    REJECTED(pst_alter_quotas(client,
                              &(struct pst_quota_changes){.entity.user = "u",
                                                          .changes = &(struct pst_quota_change){0},
                                                          .change_count = 1},
                              1, false, ms, &error));
    pst_producer_free(producer);
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_zeroed_member_stops_the_removal_of_valid_members(void **state)
{
    struct pst_client *client =
        client_open(*state, "group.id=kept", "group.instance.id=one", "auto.offset.reset=earliest", NULL);
    struct pst_consumer *consumer = open_consumer(client);
    struct pst_member_removal members[2] = {{.instance_id = "one"}};
    const char *topic = topic_make(client, 1, NULL);
    struct pst_error error;

    put_all(client, topic, 0, 0, 1, 20);
    MUST(pst_consumer_subscribe(consumer, &topic, 1, NULL, NULL, &error));
    expect_values(consumer, 0, 1, 20, 0);
    REJECTED(pst_remove_group_members(client, "kept", members, 2, STAGE_WAIT_MS, &error));
    MUST(pst_remove_group_members(client, "kept", members, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(members[0].outcome.code, 0); /* it was still a member */
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static void a_zeroed_group_stops_the_deletion_of_valid_groups(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    struct pst_commit commit = {.topic = topic_make(client, 1, NULL)};
    struct pst_group_removal groups[2] = {{.group_id = "undeleted"}};
    struct pst_error error;

    MUST(pst_alter_group_offsets(client, "undeleted", &commit, 1, STAGE_WAIT_MS, &error));
    REJECTED(pst_delete_groups(client, groups, 2, STAGE_WAIT_MS, &error));
    MUST(pst_delete_groups(client, groups, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(groups[0].outcome.code, 0); /* it still existed */
    pst_client_free(client);
}

static void an_invalid_resource_stops_the_changes_of_valid_resources(void **state)
{
    struct pst_client *client = client_open(*state, NULL);
    const char *topic = topic_make(client, 1, NULL);
    const struct pst_config_change change = {.name = "retention.ms", .value = "123456"}, zeroed = {0};
    const struct pst_resource_changes invalid[] = {
        {.type = PST_RESOURCE_TOPIC, .name = topic, .changes = &zeroed, .change_count = 1},
        {.type = PST_RESOURCE_BROKER, .name = "one", .changes = &change, .change_count = 1},
    };
    struct pst_error error;

    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        struct pst_resource_changes resources[] = {
            {.type = PST_RESOURCE_TOPIC, .name = topic, .changes = &change, .change_count = 1}, invalid[i]};

        resources[0].outcome.code = PST_ERR_CLOSED; /* a response would overwrite it */
        REJECTED(pst_alter_configs(client, resources, 2, false, STAGE_WAIT_MS, &error));
        assert_int_equal(resources[0].outcome.code, PST_ERR_CLOSED);
    }
    pst_client_free(client);
}

static void initialisers_select_the_defaults(void **state)
{
    struct pst_client *client = client_open(*state, "auto.offset.reset=earliest", NULL);
    struct pst_consumer *consumer = open_consumer(client);
    struct pst_new_topic topic = PST_NEW_TOPIC_INIT;
    struct pst_assignment assignment = PST_ASSIGNMENT_INIT;
    struct pst_commit commit = PST_COMMIT_INIT;
    struct pst_record_deletion deletion = {0};
    struct pst_error error;

    topic.name = assignment.topic = commit.topic = deletion.topic = topic_name();
    MUST(pst_create_topics(client, &topic, 1, false, STAGE_WAIT_MS, &error));
    assert_int_equal(topic.outcome.code, 0);
    put_all(client, topic.name, 0, 0, 3, 20);
    MUST(pst_delete_records(client, &deletion, 1, STAGE_WAIT_MS, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    expect_values(consumer, 0, 3, 20, 0);
    MUST_FAIL(PST_ERR_INVALID_ARGUMENT,
              pst_alter_group_offsets(client, "g", &commit, 1, STAGE_WAIT_MS, &error));
    pst_consumer_free(consumer);
    pst_client_free(client);
}

static int32_t committed_epoch(struct pst_client *client, const char *group, int64_t offset)
{
    const struct pst_group_offsets *found;
    struct pst_error error;
    int32_t epoch;

    MUST(pst_group_offsets(client, group, NULL, 0, STAGE_WAIT_MS, &found, &error));
    assert_int_equal(found->count, 1);
    assert_int_equal(found->offsets[0].offset, offset);
    epoch = found->offsets[0].leader_epoch;
    pst_result_free(found);
    return epoch;
}

/* Epoch 0 would send the next consumer back to where that epoch ended. */
static void epoch_0_is_committed_only_where_it_is_known_to_be_true(void **state)
{
    struct pst_client *writer = client_open(*state, NULL);
    struct pst_client *client = client_open(*state, "group.id=epochs", "transactional.id=epochs", NULL);
    struct pst_consumer *consumer = open_consumer(client);
    struct pst_commit commit = {.topic = topic_make(writer, 1, NULL), .offset = 1};
    const struct pst_membership group = {.group_id = "epochs", .member_id = "", .generation = -1};
    struct pst_producer *producer;
    struct pst_error error;

    put_all(writer, commit.topic, 0, 0, 9, 20);
    MUST(pst_alter_group_offsets(writer, "epochs", &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed_epoch(writer, "epochs", commit.offset++), 0);

    MUST(pst_alter_group_offsets(client, "epochs", &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed_epoch(writer, "epochs", commit.offset++), -1);
    MUST(pst_consumer_commit(consumer, &commit, 1, STAGE_WAIT_MS, &error));
    assert_int_equal(committed_epoch(writer, "epochs", commit.offset++), -1);

    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    MUST(pst_transactions_init(producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(producer, &error));
    MUST(pst_transaction_send_offsets(producer, &group, &commit, 1, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_commit(producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(producer, &error)); /* a next transaction waits for the markers of this one */
    MUST(pst_transaction_send_offsets(producer, &(struct pst_membership){"other", "", NULL, -1}, &commit, 1,
                                      STAGE_WAIT_MS, &error));
    assert_int_equal(committed_epoch(writer, "epochs", commit.offset), -1);
    pst_producer_free(producer);
    pst_consumer_free(consumer);
    pst_client_free(client);
    pst_client_free(writer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(zeroed_structs_are_rejected),
        cmocka_unit_test(a_zeroed_member_stops_the_removal_of_valid_members),
        cmocka_unit_test(a_zeroed_group_stops_the_deletion_of_valid_groups),
        cmocka_unit_test(an_invalid_resource_stops_the_changes_of_valid_resources),
        cmocka_unit_test(initialisers_select_the_defaults),
        cmocka_unit_test(epoch_0_is_committed_only_where_it_is_known_to_be_true),
    };

    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
