#include "tests/harness/c/topologies.h"

#include "msg/create_topics.h"
#include "msg/streams_group_describe.h"

#include <stdlib.h>
#include <zlib.h>

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena *arena;

static char message[TOPOLOGY_TEXT_BYTES];

static void release(void *topology)
{
    topology_free(topology);
}

static struct topology *configured(const char *text, const char *topics)
{
    struct topology *topology = topology_of_text(text);

    assert_int_equal(arena_on_clear(arena, release, topology), PST_OK);
    configure_with_topics(topology, topics);
    return topology;
}

static enum kafka_error error_of(const struct streams_group_heartbeat_request_topology *sent)
{
    struct topology *topology;
    enum kafka_error error = topology_of_request(sent, &topology, message);

    topology_free(topology);
    return error;
}

static void assert_invalid(const struct streams_group_heartbeat_request_topology *sent, const char *words)
{
    assert_int_equal(error_of(sent), KAFKA_STREAMS_INVALID_TOPOLOGY);
    if (strstr(message, words) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", message, words);
}

/* Returns the status, followed by the topics to create or by the subtopologies' task counts. */
static const char *outcome(const char *text, const char *topics)
{
    struct create_topics_request create;
    struct topology *topology;
    const char *result;

    if (error_of(sent_topology(text, arena)) != KAFKA_NONE)
        return "invalid";
    topology = configured(text, topics);
    result = topology->status == TOPOLOGY_READY ? "ready" : arena_printf(arena, "%d", topology->status);
    assert_true(topology_missing_topics(topology, arena, &create));
    for (int32_t i = 0; i < create.topics_count; i++)
        result = arena_printf(arena, "%s %.*s/%d", result, STR_FORMAT(create.topics[i].name),
                              create.topics[i].num_partitions);
    for (uint32_t i = 0; i < topology->subtopology_count && topology->task_count > 0; i++)
        result = arena_printf(arena, "%s %d", result, topology->subtopologies[i].task_count);
    return result;
}

/* Repeats the format, whose arguments are i, i + 1 and i. */
static const char *repeated(const char *head, const char *format, int count)
{
    const char *copy;
    struct buf text;

    buf_init(&text, SIZE_MAX / 2);
    buf_append_text(&text, head);
    for (int i = 0; i < count; i++)
        buf_printf(&text, format, i, i + 1, i);
    copy = arena_str_dup(arena, buf_view(&text));
    buf_free(&text);
    return copy;
}

/* tests/histories/kafka/StreamsTopologies.java writes the file. STREAMS_TOPOLOGIES may name a longer one. */
static void random_topologies_get_the_same_outcome_as_in_kafka(void **state)
{
    const char *path = getenv("STREAMS_TOPOLOGIES");
    gzFile file = gzopen(path != NULL ? path : "tests/vectors/streams-topologies.txt.gz", "r");
    char line[16384];
    int count = 0;

    (void)state;
    assert_non_null(file);
    for (; gzgets(file, line, sizeof line) != NULL; count++) {
        char *rest = line;
        const char *text = strsep(&rest, "|");
        const char *topics = strsep(&rest, "|");
        const char *expected = strsep(&rest, "\n");

        if (strcmp(outcome(text, topics), expected) != 0)
            fail_msg("line %d: %s instead of %s", count + 1, outcome(text, topics), expected);
        arena_clear(arena);
    }
    gzclose(file);
    assert_true(count >= 500);
}

static void the_status_follows_the_topics(void **state)
{
    struct topology *topology = configured("0 <a <b >r; 1 ~r =c", "a/2");
    uint64_t hash;

    (void)state;
    assert_int_equal(topology->status, TOPOLOGY_MISSING_SOURCE_TOPICS);
    assert_string_equal(topology->detail, "Source topics are missing: b");
    configure_with_topics(topology, "a/2 b/3");
    assert_string_equal(topology->detail, "Internal topics are missing: c, r");
    assert_int_equal(topology->task_count, 0);
    configure_with_topics(topology, "a/2 b/3 c/3 r/3");
    assert_string_equal(topology->detail, "");
    assert_int_equal(topology_task_number(topology, str_of("1"), 2), 5);
    assert_int_equal(topology_task_number(topology, str_of("0"), 3), -1);
    assert_int_equal(topology_task_number(topology, str_of("1"), -1), -1);
    assert_ptr_equal(topology_find_topic(topology, str_of("r"))->reader, &topology->subtopologies[1]);
    hash = topology->topics_hash;
    configure_with_topics(topology, "a/2 b/3 c/3 r/3 other/1");
    assert_int_equal(topology->topics_hash, hash);
    configure_with_topics(topology, "a/4 b/3 c/3 r/3");
    assert_int_not_equal(topology->topics_hash, hash);
    assert_non_null(strstr(topology->detail, "r has 3 partitions, but the topology needs 4"));
    assert_int_equal(topology_task_number(topology, str_of("1"), 2), -1);
    topology_configure(topology, NULL);
    assert_int_equal(topology->status, TOPOLOGY_MISSING_SOURCE_TOPICS);
    assert_string_equal(configured("0 <e <d <c <b <a", "")->detail,
                        "Source topics are missing: a, b, c and 2 more");
    assert_string_equal(outcome("", ""), "ready");
}

static void internal_topics_get_their_settings(void **state)
{
    struct streams_group_heartbeat_request_topology *sent = sent_topology("0 ~r/2 =c", arena);
    struct create_topics_request create;
    struct topology *topology;

    (void)state;
    sent->subtopologies->repartition_source_topics->replication_factor = 3;
    assert_int_equal(topology_of_request(sent, &topology, message), KAFKA_NONE);
    topology_configure(topology, NULL);
    assert_true(topology_missing_topics(topology, arena, &create));
    assert_int_equal(create.topics[0].replication_factor, -1);
    assert_int_equal(create.topics[1].replication_factor, 3);
    assert_int_equal(create.topics[0].configs_count, 1);
    assert_true(str_equal_text(create.topics[0].configs->name, "cleanup.policy"));
    assert_true(str_equal_text(create.topics[0].configs->value, "compact"));
    topology_free(topology);
}

static void faults_are_refused_with_their_reason(void **state)
{
    static const char *const cases[][2] = {
        {"0 <a; 0 <b", "Two subtopologies"},
        {"0 =c", "reads no topic"},
        {"0 <a =c/2", "changelog c"},
        {"0 <a?", "'a?'"},
        {"0 <a >", "''"},
        {"0 <a =__consumer_offsets", "internal"},
        {"0 ~__transaction_state/1", "internal"},
        {"0 <a ~r", "r needs a partition count"},
        {"0 ~r >s; 1 ~s >r", "r needs a partition count"},
        {"0 ~r/-1", "negative"},
        {"0 ~r/1; 1 ~r/2", "two different"},
        {"0 ~r/1 =r", "both"},
    };
    struct streams_group_heartbeat_request_topology *sent = sent_topology("0 <a* ~r/1*", arena);
    struct streams_group_heartbeat_request_subtopology *sub = sent->subtopologies;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_invalid(sent_topology(cases[i][0], arena), cases[i][1]);
    sub->copartition_groups->source_topics[0] = 1;
    assert_invalid(sent, "index");
    sub->copartition_groups->source_topics[0] = 0;
    sub->copartition_groups->repartition_source_topics[0] = -1;
    assert_invalid(sent, "index");
    sent->epoch = -1;
    assert_invalid(sent, "epoch");
    sub->source_topic_regex = sub->source_topics;
    sub->source_topic_regex_count = 1;
    assert_int_equal(error_of(sent), KAFKA_INVALID_REQUEST);
}

static struct streams_group_heartbeat_request_topology *with_settings(int count, int bytes)
{
    struct streams_group_heartbeat_request_topology *sent = sent_topology("0 <a =c", arena);
    struct streams_group_heartbeat_request_topic_info *topic = sent->subtopologies->state_changelog_topics;
    struct streams_group_heartbeat_request_key_value setting = {
        str_of("k"), str_of(arena_printf(arena, "%*s", bytes - 1, ""))};

    topic->topic_configs = arena_array(arena, (size_t)count, sizeof setting);
    topic->topic_configs_count = count;
    for (int i = 0; i < count; i++)
        topic->topic_configs[i] = setting;
    return sent;
}

static void each_limit_can_be_reached_but_not_exceeded(void **state)
{
    (void)state;
    for (int over = 0; over <= 1; over++) {
        const struct streams_group_heartbeat_request_topology *sent[] = {
            sent_topology(repeated("", "%d <a;", TOPOLOGY_SUBTOPOLOGIES_MAX + over), arena),
            sent_topology(repeated("0", " <a%d", TOPOLOGY_TOPICS_MAX + over), arena),
            sent_topology(repeated("0", " <a%d*", TOPOLOGY_TOPICS_MAX / 2 + over), arena),
            sent_topology(arena_printf(arena, "%0*d <a", TOPOLOGY_ID_BYTES_MAX + over, 0), arena),
            with_settings(TOPOLOGY_SETTINGS_MAX + over, 1),
            with_settings(1, INT16_MAX + over),
            with_settings(99 + over, TOPOLOGY_BYTES_MAX / 100),
        };
        enum topology_status status =
            over ? TOPOLOGY_INCORRECTLY_PARTITIONED : TOPOLOGY_MISSING_INTERNAL_TOPICS;

        for (size_t i = 0; i < sizeof sent / sizeof *sent; i++) {
            if (over)
                assert_invalid(sent[i], "the limit is");
            else
                assert_int_equal(error_of(sent[i]), KAFKA_NONE);
        }
        assert_int_equal(configured(arena_printf(arena, "0 ~r/%d", TOPOLOGY_TASKS_MAX + over), "")->status,
                         status);
        assert_int_equal(
            configured(repeated("0 ~r/1000", " =c%d", TOPOLOGY_PARTITIONS_MAX / 1000 - 1 + over), "")->status,
            status);
    }
    assert_string_equal(outcome("0 ~r/2147483647; 1 ~s/2147483647; 2 ~t/3", ""), "2");
}

static void the_longest_chain_and_cycle_are_resolved(void **state)
{
    const char *chain = repeated("", "%d ~r%d >r%d;", TOPOLOGY_SUBTOPOLOGIES_MAX - 1);
    struct topology *topology =
        configured(arena_printf(arena, "%s x <a >r%d", chain, TOPOLOGY_SUBTOPOLOGIES_MAX - 1), "a/7");

    (void)state;
    assert_int_equal(topology_find_topic(topology, str_of("r1"))->decided, 7);
    assert_string_equal(
        outcome(arena_printf(arena, "%s x ~r0 >r%d", chain, TOPOLOGY_SUBTOPOLOGIES_MAX - 1), ""), "invalid");
}

static void equality_ignores_only_the_order_of_subtopologies(void **state)
{
    static const char *const others[] = {"0 <a >r",           "0 <a >r; 2 ~r =c",
                                         "0 <b >r; 1 ~r =c",  "0 <a >r; 1 ~r/2 =c",
                                         "0 <a >r; 1 ~r* =c", "0 <a >r; 1 ~r"};
    const struct topology *topology = configured("0 <a >r; 1 ~r =c", "a/2");
    struct streams_group_topology_value stored = topology->record;

    (void)state;
    assert_true(topology_equal(topology, configured("1 ~r =c; 0 <a >r", "")));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(topology_equal(topology, configured(others[i], "")));
    for (stored.epoch = 0; stored.epoch <= 1; stored.epoch++) {
        struct topology *loaded = topology_of_record(&stored);

        assert_int_equal(topology_equal(topology, loaded), stored.epoch == 0);
        topology_free(loaded);
    }
}

/* Kafka stores such a topology while a source topic is missing. */
static void an_invalid_stored_topology_loads_without_tasks(void **state)
{
    struct streams_group_topology_value stored = configured("0 <a ~r; 1 <b >r", "")->record;
    struct topology *loaded;

    (void)state;
    stored.subtopologies_count = 1;
    loaded = topology_of_record(&stored);
    configure_with_topics(loaded, "a/1 r/1");
    assert_int_equal(loaded->status, TOPOLOGY_INVALID);
    assert_int_equal(loaded->task_count, 0);
    assert_int_equal(topology_describe(loaded, arena)->subtopologies_count, 1);
    topology_free(loaded);
}

static void a_description_is_sorted_and_has_the_counts_once_ready(void **state)
{
    (void)state;
    for (int ready = 0; ready <= 1; ready++) {
        const struct topology *topology =
            configured("1 ~r =d =c; 0 <b <a >r", ready ? "a/2 b/1 r/2 c/2 d/2" : "a/2 b/1");
        const struct streams_group_describe_response_subtopology *subs =
            topology_describe(topology, arena)->subtopologies;

        assert_true(str_equal_text(subs[0].source_topics[0], "a"));
        assert_true(str_equal_text(subs[0].repartition_sink_topics[0], "r"));
        assert_true(str_equal_text(subs[1].state_changelog_topics[0].name, "c"));
        assert_true(str_equal_text(subs[1].state_changelog_topics[0].topic_configs->value, "compact"));
        assert_int_equal(subs[1].repartition_source_topics[0].partitions, ready ? 2 : 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_topologies_get_the_same_outcome_as_in_kafka),
        cmocka_unit_test(the_status_follows_the_topics),
        cmocka_unit_test(internal_topics_get_their_settings),
        cmocka_unit_test(faults_are_refused_with_their_reason),
        cmocka_unit_test(each_limit_can_be_reached_but_not_exceeded),
        cmocka_unit_test(the_longest_chain_and_cycle_are_resolved),
        cmocka_unit_test(equality_ignores_only_the_order_of_subtopologies),
        cmocka_unit_test(an_invalid_stored_topology_loads_without_tasks),
        cmocka_unit_test(a_description_is_sorted_and_has_the_counts_once_ready),
    };
    int failed;

    arena = arena_new(SIZE_MAX);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(arena);
    return failed;
}
