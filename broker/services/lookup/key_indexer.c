#include "broker/services/lookup/key_indexer.h"

#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/quota/work_accounts.h"
#include "broker/services/lookup/indexed_fields.h"

#include <stdlib.h>

#define TURN_US            100000    /* after this time a topic's turn takes no further partition */
#define INDEXER_CLIENT_ID  "indexer" /* for quotas */
#define SCANNED_JOBS_BYTES (1 << 20) /* a queue's smaller partitions are scanned, and need no files */

struct indexed_topic {
    struct uuid id;
    struct work_account *account; /* a reference; NULL: the setting names no user */
};

static bool is_index_setting(enum extra_config which)
{
    return which == EXTRA_TOPIC_INDEX || which == EXTRA_TOPIC_QUEUE;
}

static bool next_indexed_topic(const struct metadata_image *image, unsigned *cursor, struct uuid *ret)
{
    struct extra_entry entry;

    while (extra_config_next_if(image, is_index_setting, cursor, &entry)) {
        struct str topic = entry.which == EXTRA_TOPIC_QUEUE ? extra_entry_owner(image, &entry) : str_null();

        *ret = entry.topic_id;
        if (str_is_null(topic) || str_is_null(extra_config_stored(image, EXTRA_TOPIC_INDEX, topic)))
            return true; /* otherwise its other setting names it */
    }
    return false;
}

/* Returns whether the partition has more to do. */
static bool index_partition(struct key_indexer *indexer, const struct uuid *id, int32_t index,
                            struct str fields, bool is_chosen)
{
    struct partition *partition;
    struct log_summary log;
    bool has_more;

    if (partition_table_find_by_id(indexer->api->partition_table, id, index, &partition) != PST_OK)
        return false;
    if (!is_chosen && partition_summarize_log(partition, &log) && log.size_bytes < SCANNED_JOBS_BYTES)
        fields = STR_LITERAL("");
    has_more = partition_index_step(partition, fields);
    partition_unref(partition);
    return has_more;
}

/* Takes one step in each local partition, as far as the turn lasts. Each pass begins at another partition.
 * Returns whether the topic has more to do now. */
static bool index_topic(struct key_indexer *indexer, const struct metadata_image *image,
                        const struct indexed_topic *indexed)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &indexed->id);
    int64_t began_us = clock_monotonic_us(indexer->api->clock);
    int64_t now_us = began_us;
    bool has_more = false;
    unsigned count;
    unsigned done = 0;
    char room[INDEXED_FIELDS_BYTES];
    struct str fields;
    bool is_chosen;

    if (topic == NULL || (indexed->account != NULL && indexed->account->paused_until_us > now_us))
        return false;
    fields = indexed_fields_of(image, metadata_topic_name(topic), room);
    is_chosen = extra_config_text(image, EXTRA_TOPIC_INDEX, metadata_topic_name(topic)).length > 0;
    count = (unsigned)topic->partition_count;
    /* A turn without a backlog goes on, or the passes over a topic with many partitions would never end. */
    for (; done < count && !(has_more && now_us - began_us >= TURN_US) && !indexer->stopping; done++) {
        has_more |= index_partition(indexer, &topic->id, (int32_t)((indexer->pass + done) % count), fields,
                                    is_chosen);
        now_us = clock_monotonic_us(indexer->api->clock);
    }
    if (indexed->account != NULL)
        work_account_charge(indexed->account, now_us, now_us - began_us);
    return has_more;
}

/* A topic that has lost the setting gets one more step, which removes its files. */
static void remove_unwanted_index(struct key_indexer *indexer, const struct metadata_image *image,
                                  const struct uuid *id)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, id);
    char room[INDEXED_FIELDS_BYTES];

    if (topic == NULL || indexed_fields_of(image, metadata_topic_name(topic), room).length > 0)
        return;
    for (int32_t i = 0; i < topic->partition_count && !indexer->stopping; i++)
        index_partition(indexer, id, i, STR_LITERAL(""), true);
}

/* Returns a reference, or NULL if the setting names no user or memory runs out. */
static struct work_account *find_index_account(struct key_indexer *indexer,
                                               const struct metadata_image *image, const struct uuid *id)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, id);
    struct work_account *account;
    struct extra_user user;

    if (topic == NULL || !topic_link_user(image, EXTRA_TOPIC_INDEX, metadata_topic_name(topic), &user))
        return NULL;
    account = work_account_get(indexer->accounts, user.full_name);
    if (account == NULL ||
        work_account_set_user(account, indexer->api->quotas, &user.principal, STR_LITERAL(INDEXER_CLIENT_ID)))
        return account;
    work_account_unref(account);
    return NULL;
}

static void forget_indexed_topics(struct key_indexer *indexer)
{
    for (size_t i = 0; i < indexer->topic_count; i++)
        work_account_unref(indexer->topics[i].account);
    free(indexer->topics);
}

/* The old list stays if memory runs out. */
static void update_indexed_topics(struct key_indexer *indexer, const struct metadata_image *image)
{
    struct indexed_topic *topics;
    size_t count = 0;
    struct uuid id;

    for (size_t i = 0; i < indexer->topic_count; i++)
        remove_unwanted_index(indexer, image, &indexer->topics[i].id);
    for (unsigned cursor = 0; next_indexed_topic(image, &cursor, &id);)
        count++;
    topics = calloc(count + 1, sizeof *topics);
    if (topics == NULL)
        return;
    count = 0;
    for (unsigned cursor = 0; next_indexed_topic(image, &cursor, &id);)
        topics[count++] = (struct indexed_topic){id, find_index_account(indexer, image, &id)};
    forget_indexed_topics(indexer);
    indexer->topics = topics;
    indexer->topic_count = count;
}

/* Each pass begins at another topic, so that the first does not use up its user's quota every time. */
static void run_indexer(struct worker_job *job)
{
    struct key_indexer *indexer = CONTAINER_OF(job, struct key_indexer, job);

    for (bool has_more = true; has_more && !indexer->stopping; indexer->pass++) {
        const struct metadata_image *image = metadata_acquire(indexer->api->metadata);

        update_indexed_topics(indexer, image);
        has_more = false;
        for (size_t i = 0; i < indexer->topic_count; i++)
            has_more |=
                index_topic(indexer, image, &indexer->topics[(indexer->pass + i) % indexer->topic_count]);
        metadata_release(image);
    }
    indexer->is_busy = false;
}

static bool has_indexed_topic(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    unsigned cursor = 0;
    struct uuid id;
    bool found = next_indexed_topic(image, &cursor, &id);

    metadata_release(image);
    return found;
}

void key_indexer_tick(struct key_indexer *indexer, const struct api_env *api)
{
    if (indexer->is_busy)
        return;
    if (indexer->thread == NULL) {
        if (!has_indexed_topic(api))
            return;
        if (indexer->accounts == NULL)
            indexer->accounts = hashmap_new();
        if (indexer->accounts == NULL || workers_new("indexer", 1, &indexer->thread) != PST_OK)
            return;
        indexer->api = api;
    }
    indexer->is_busy = true;
    indexer->job.run = run_indexer;
    workers_submit(indexer->thread, &indexer->job);
}

void key_indexer_stop(struct key_indexer *indexer)
{
    indexer->stopping = true;
    workers_free(indexer->thread);
    forget_indexed_topics(indexer);
    hashmap_free(indexer->accounts);
}
