#include "tests/harness/c/topologies.h"

#include "broker/core/metadata/image/image_change.h"
#include "common/bug.h"
#include "common/bytes.h"
#include "common/minmax.h"

static void *must_allocate(struct arena *arena, size_t count, size_t bytes)
{
    void *array = arena_array(arena, count, bytes);

    BUG_ON(array == NULL);
    return array;
}

static size_t occurrences(struct str text, char wanted)
{
    size_t count = 0;

    for (size_t i = 0; i < text.length; i++)
        count += text.at[i] == wanted;
    return count;
}

static struct streams_group_heartbeat_request_topic_info parse_topic(struct str word)
{
    int64_t partitions = 0;
    struct str name;

    str_next_part(&word, '/', &name);
    BUG_ON(!str_is_null(word) && !str_parse_i64(word, &partitions));
    return (struct streams_group_heartbeat_request_topic_info){name, (int32_t)partitions};
}

static void add_word(struct streams_group_heartbeat_request_subtopology *sub, struct str word)
{
    static struct streams_group_heartbeat_request_key_value compact = {{"cleanup.policy", 14},
                                                                       {"compact", 7}};
    struct streams_group_heartbeat_request_copartition_group *group = sub->copartition_groups;
    bool copartitioned = str_ends_with(word, "*");
    struct streams_group_heartbeat_request_topic_info topic =
        parse_topic(str_of_bytes(word.at + 1, word.length - 1 - copartitioned));

    sub->copartition_groups_count |= copartitioned;
    if (word.at[0] == '<') {
        if (copartitioned)
            group->source_topics[group->source_topics_count++] = (int16_t)sub->source_topics_count;
        sub->source_topics[sub->source_topics_count++] = topic.name;
    } else if (word.at[0] == '~') {
        if (copartitioned)
            group->repartition_source_topics[group->repartition_source_topics_count++] =
                (int16_t)sub->repartition_source_topics_count;
        sub->repartition_source_topics[sub->repartition_source_topics_count++] = topic;
    } else if (word.at[0] == '>') {
        sub->repartition_sink_topics[sub->repartition_sink_topics_count++] = topic.name;
    } else {
        BUG_ON(word.at[0] != '=');
        topic.topic_configs = &compact;
        topic.topic_configs_count = 1;
        sub->state_changelog_topics[sub->state_changelog_topics_count++] = topic;
    }
}

static void parse_subtopology(struct str text, struct arena *arena,
                              struct streams_group_heartbeat_request_subtopology *sub)
{
    size_t words = occurrences(text, ' ');
    struct str word;

    sub->source_topics = must_allocate(arena, words, sizeof *sub->source_topics);
    sub->repartition_sink_topics = must_allocate(arena, words, sizeof *sub->repartition_sink_topics);
    sub->repartition_source_topics = must_allocate(arena, words, sizeof *sub->repartition_source_topics);
    sub->state_changelog_topics = must_allocate(arena, words, sizeof *sub->state_changelog_topics);
    sub->copartition_groups = must_allocate(arena, 1, sizeof *sub->copartition_groups);
    sub->copartition_groups->source_topics = must_allocate(arena, words, sizeof(int16_t));
    sub->copartition_groups->repartition_source_topics = must_allocate(arena, words, sizeof(int16_t));
    str_next_part(&text, ' ', &sub->subtopology_id);
    while (str_next_part(&text, ' ', &word))
        add_word(sub, word);
}

struct streams_group_heartbeat_request_topology *sent_topology(const char *text, struct arena *arena)
{
    struct streams_group_heartbeat_request_topology *sent = must_allocate(arena, 1, sizeof *sent);
    struct str rest = str_of(text);
    struct str part;

    sent->subtopologies = must_allocate(arena, occurrences(rest, ';') + 1, sizeof *sent->subtopologies);
    while (str_next_part(&rest, ';', &part) && part.length > 0)
        parse_subtopology(part, arena, &sent->subtopologies[sent->subtopologies_count++]);
    return sent;
}

struct topology *topology_of_text(const char *text)
{
    struct arena *arena = arena_new(SIZE_MAX);
    char message[TOPOLOGY_TEXT_BYTES];
    struct topology *topology;

    BUG_ON(topology_of_request(sent_topology(text, arena), &topology, message) != KAFKA_NONE);
    arena_free(arena);
    return topology;
}

static void add_to_image(struct image_change *change, struct streams_group_heartbeat_request_topic_info topic)
{
    struct partition_counts counts = {.replicas = 1, .isr = 1};
    struct uuid id = {{1}};

    store_be64(id.bytes + 8, str_hash(topic.name));
    BUG_ON(change_add_topic(change, topic.name, &id) != PST_OK);
    for (int32_t p = 0; p < topic.partitions; p++) {
        struct metadata_partition *partition = partition_entry_new(&counts);

        BUG_ON(partition == NULL);
        partition->index = p;
        partition->leader = partition->replicas[0] = partition->isr[0] = 1;
        BUG_ON(change_put_partition(change, &id, partition) != PST_OK);
    }
}

void configure_with_topics(struct topology *topology, const char *topics)
{
    struct metadata_image *empty = image_new();
    struct str rest = str_of(topics);
    struct image_change change;
    struct str word;

    BUG_ON(image_change_begin(empty, &change) != PST_OK);
    while (str_next_part(&rest, ' ', &word))
        if (word.length > 0)
            add_to_image(&change, parse_topic(word));
    BUG_ON(image_change_finish(&change) != PST_OK);
    topology_configure(topology, change.next);
    image_change_end(&change);
    metadata_release(empty);
}

/* ---- assignments ---- */

static void count_holders(const struct topology *topology, const struct task_set *set, int32_t *holders)
{
    for (size_t i = 0; i < set->count; i++) {
        int32_t number = topology_task_number(topology, set->items[i].subtopology, set->items[i].partition);

        BUG_ON(number < 0 || (i > 0 && task_compare(&set->items[i - 1], &set->items[i]) >= 0));
        holders[number]++;
    }
}

/* Checks that no process has a task twice, and returns the number of processes. */
static int32_t verify_processes(const struct sticky_member *members, uint32_t count)
{
    int32_t processes = 0;

    for (const struct sticky_member *a = members; a < members + count; a++) {
        bool is_first = true;

        for (const struct sticky_member *b = members; b < members + count; b++) {
            if (!str_equal(a->process_id, b->process_id))
                continue;
            BUG_ON(task_set_touches(&a->active, &b->standby));
            BUG_ON(a != b && task_set_touches(&a->standby, &b->standby));
            is_first &= b >= a;
        }
        processes += is_first;
    }
    return processes;
}

size_t assign_and_verify(const struct topology *topology, struct sticky_member *members, uint32_t count,
                         int32_t standby_replicas, struct arena *arena)
{
    int32_t *owners = must_allocate(arena, topology->task_count, sizeof *owners);
    int32_t *standbys = must_allocate(arena, topology->task_count, sizeof *standbys);
    size_t moved = 0;

    BUG_ON(sticky_assign(topology, members, count, standby_replicas, arena) != PST_OK);
    standby_replicas = (int32_t)min_i64(standby_replicas, verify_processes(members, count) - 1);
    for (struct sticky_member *member = members; member < members + count; member++) {
        const struct streams_task *tasks = member->active.items;

        BUG_ON(member->active.count - topology->task_count / count > 1);
        count_holders(topology, &member->active, owners);
        count_holders(topology, &member->standby, standbys);
        for (size_t i = 0; i < member->active.count; i++)
            moved +=
                task_set_find(&member->previous_active, tasks[i].subtopology, tasks[i].partition) == NULL;
        member->previous_active = member->active;
        member->previous_standby = member->standby;
    }
    for (uint32_t s = 0; s < topology->subtopology_count; s++) {
        const struct subtopology *sub = &topology->subtopologies[s];

        for (uint32_t i = sub->first_task; i < sub->first_task + (uint32_t)sub->task_count; i++)
            BUG_ON(owners[i] != 1 || standbys[i] != (sub->changelogs.count > 0 ? standby_replicas : 0));
    }
    return moved;
}
