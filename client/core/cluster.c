/* The cache is either `refreshing`, with one Metadata request in flight, or waits for its timer.  The
 * timer starts a request at once if a topic is due, and otherwise at all_at_us or poll_at_us.  The end of
 * the request sets the timer again, with a backoff after a failure. */
#include "client/core/cluster.h"

#include "common/minmax.h"
#include "common/os/monotonic_cond.h"
#include "msg/metadata.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/link/address.h"

#include <stdio.h>
#include <stdlib.h>

#define SLACK_US             1000000 /* slack for a busy machine */
#define METADATA_ARENA_BYTES (256u * 1024u * 1024u)
#define NODES_MAX            100000 /* a hostile response must not use up all memory */
#define POLL_INTERVAL_MS_MAX 10000  /* longest interval between polls for a missing topic or leader */
#define SLOW_BOOTSTRAP_US    500000 /* after this time without a connection, all bootstrap servers are tried */
#define ADVERTISED_HINT      " (the brokers' advertised.listeners name this address)"
#define BEHIND_US            3000000 /* a broker may lag for this long before its lower epochs suggest a restore */

/* ---- nodes ---- */

static struct node *node_new(int32_t id, struct str host, uint16_t port)
{
    struct node *node = calloc(1, sizeof *node);

    if (node == NULL)
        return NULL;
    node->id = id;
    node->port = port;
    node->host = str_dup(host);
    if (node->host == NULL) {
        free(node);
        return NULL;
    }
    return node;
}

static void node_free(struct node *node)
{
    if (node == NULL)
        return;
    for (int use = 0; use < CHANNEL_USE_COUNT; use++)
        channel_free(node->channels[use]);
    free(node->rack);
    free(node->host);
    free(node);
}

static bool add_node(struct cluster *cluster, struct node *node)
{
    struct node **nodes;

    if (node == NULL || cluster->node_count >= NODES_MAX)
        goto fail;
    nodes = realloc(cluster->nodes, (cluster->node_count + 1) * sizeof(struct node *));
    if (nodes == NULL)
        goto fail;
    cluster->nodes = nodes;
    nodes[cluster->node_count++] = node;
    return true;

fail:
    node_free(node);
    return false;
}

struct node *cluster_node(const struct cluster *cluster, int32_t id)
{
    for (size_t i = cluster->bootstrap_count; i < cluster->node_count; i++)
        if (cluster->nodes[i]->id == id)
            return cluster->nodes[i];
    return NULL;
}

struct channel *cluster_channel(struct cluster *cluster, struct node *node, enum channel_use use)
{
    if (node->channels[use] == NULL)
        node->channels[use] = channel_new(&cluster->env, node->host, node->port);
    return node->channels[use];
}

static struct node *find_connected_node(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct node *node = cluster->nodes[i];

        if (node->channels[CHANNEL_CONTROL] != NULL && channel_is_up(node->channels[CHANNEL_CONTROL]))
            return node;
    }
    return NULL;
}

/* A frozen or powered-off broker refuses nothing, and would hold a request for the whole setup timeout. */
static void on_slow_bootstrap(struct timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, slow_bootstrap);

    if (find_connected_node(cluster) != NULL)
        return;
    for (size_t i = 0; i < cluster->bootstrap_count; i++) {
        struct channel *channel = cluster_channel(cluster, cluster->nodes[i], CHANNEL_CONTROL);

        if (channel != NULL)
            channel_open(channel);
    }
}

/* Bootstrap servers get only requests that any broker can handle. */
static void hand_over_bootstrap_requests(struct cluster *cluster)
{
    const struct node *connected = find_connected_node(cluster);

    for (size_t i = 0; connected != NULL && i < cluster->bootstrap_count; i++) {
        struct channel *channel = cluster->nodes[i]->channels[CHANNEL_CONTROL];

        if (channel != NULL && !channel_is_up(channel) && cluster->nodes[i] != connected)
            channel_hand_over(channel, connected->channels[CHANNEL_CONTROL]);
    }
}

struct node *cluster_any_node(struct cluster *cluster)
{
    struct reactor *reactor = cluster->env.reactor;
    struct node *connected = find_connected_node(cluster), *fallback = NULL;

    if (connected != NULL)
        return connected;
    if (cluster->bootstrap_count > 1 && !timer_is_armed(&cluster->slow_bootstrap))
        reactor_arm(reactor, &cluster->slow_bootstrap, reactor_now_us(reactor) + SLOW_BOOTSTRAP_US);
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct node *node = cluster->nodes[(cluster->next_node + i) % cluster->node_count];
        struct channel *channel = node->channels[CHANNEL_CONTROL];

        if (channel != NULL && channel_is_backing_off(channel))
            continue;
        fallback = node;
        cluster->next_node += i + 1;
        break;
    }
    return fallback != NULL ? fallback : cluster->nodes[cluster->next_node++ % cluster->node_count];
}

static pst_err_t add_bootstrap_nodes(struct cluster *cluster, struct pst_error *error)
{
    const char *at = cluster->config->text[OPTION_BOOTSTRAP];
    struct address address;

    while (address_next(&at, &address))
        if (!add_node(cluster, node_new(-1, address.host, address.port)))
            return error_set_code(error, PST_ERR_NO_MEMORY);
    cluster->bootstrap_count = cluster->node_count;
    return PST_ERR_NONE;
}

/* ---- topics ---- */

static void cluster_topic_free(struct topic *topic)
{
    replicas_free(&topic->replicas);
    free(topic->leaders);
    free(topic->name);
    free(topic);
}

/* Sets the timer for the next Metadata request. */
static void arm_metadata_refresh(struct cluster *cluster)
{
    int64_t due_us;

    if (cluster->refreshing)
        return;
    if (atomic_exchange(&cluster->wants_all, false))
        cluster->all_at_us =
            min_i64(cluster->all_at_us, cluster->last_request_us + config_backoff_us(cluster->config, 0));
    due_us = min_i64(cluster->all_at_us, cluster->poll_at_us);
    if (atomic_load(&cluster->urgent))
        due_us = 0;
    if (due_us != INT64_MAX)
        reactor_arm(cluster->env.reactor, &cluster->refresh, due_us);
}

static void deliver_cluster_wake(struct mail *mail)
{
    struct cluster *cluster = CONTAINER_OF(mail, struct cluster, wake);

    atomic_store(&cluster->wake_posted, false);
    arm_metadata_refresh(cluster);
}

static void wake_metadata_cache(struct cluster *cluster)
{
    if (reactor_is_here(cluster->env.reactor))
        arm_metadata_refresh(cluster);
    else if (!atomic_exchange(&cluster->wake_posted, true))
        reactor_post(cluster->env.reactor, &cluster->wake);
}

void cluster_refresh(struct cluster *cluster)
{
    atomic_store(&cluster->wants_all, true);
    wake_metadata_cache(cluster);
}

static struct topic *add_cluster_topic(struct cluster *cluster, const char *name)
{
    struct topic *topic = calloc(1, sizeof *topic);

    if (topic == NULL)
        return NULL;
    topic->name = strdup(name);
    if (topic->name == NULL || hashmap_put(cluster->topics, str_of(name), topic) != PST_OK) {
        cluster_topic_free(topic);
        return NULL;
    }
    return topic;
}

struct topic *cluster_topic(struct cluster *cluster, const char *name, bool may_create)
{
    struct topic *topic;
    bool fresh = false;

    pthread_mutex_lock(&cluster->lock);
    topic = hashmap_get(cluster->topics, str_of(name));
    if (topic == NULL) {
        topic = add_cluster_topic(cluster, name);
        fresh = topic != NULL;
    }
    if (topic != NULL && may_create && !topic->may_create) {
        topic->may_create = true;
        fresh |= !topic->known;
    }
    if (fresh) {
        topic->is_due = true;
        atomic_store(&cluster->urgent, true);
    }
    pthread_mutex_unlock(&cluster->lock);
    if (fresh)
        wake_metadata_cache(cluster);
    return topic;
}

int32_t cluster_commit_epoch(struct cluster *cluster, const struct pst_commit *commit)
{
    const struct topic *topic;
    bool is_first;

    if (commit->leader_epoch != 0)
        return commit->leader_epoch;
    pthread_mutex_lock(&cluster->lock);
    topic = hashmap_get(cluster->topics, str_of(commit->topic));
    is_first = topic != NULL && commit->partition < topic->partition_count &&
               topic->leaders[commit->partition].epoch == 0;
    pthread_mutex_unlock(&cluster->lock);
    return is_first ? 0 : -1;
}

struct topic *cluster_topic_by_id(struct cluster *cluster, const struct uuid *id)
{
    struct topic *found = NULL;
    size_t cursor = 0;
    struct str name;
    void *value;

    pthread_mutex_lock(&cluster->lock);
    while (found == NULL && hashmap_next(cluster->topics, &cursor, &name, &value))
        if (uuid_equal(&((struct topic *)value)->id, id))
            found = value;
    pthread_mutex_unlock(&cluster->lock);
    return found;
}

struct node *cluster_leader(struct cluster *cluster, const struct topic *topic, int32_t partition,
                            int32_t *ret_epoch)
{
    const struct leader *leader;

    if (partition < 0 || partition >= topic->partition_count)
        return NULL;
    leader = &topic->leaders[partition];
    if (leader->node_id < 0)
        return NULL;
    if (ret_epoch != NULL)
        *ret_epoch = leader->epoch;
    return cluster_node(cluster, leader->node_id);
}

bool cluster_seeks_leader(struct topic *topic, int32_t partition)
{
    if (partition >= topic->sought_count)
        topic->sought_count = partition + 1;
    return topic->lacking_since_us != 0;
}

void cluster_learn_leader(struct cluster *cluster, struct topic *topic, int32_t partition, int32_t leader_id,
                          int32_t leader_epoch)
{
    struct leader *leader;

    if (partition < 0 || partition >= topic->partition_count || leader_id < 0)
        return;
    leader = &topic->leaders[partition];
    if (leader_epoch <= leader->epoch || cluster_node(cluster, leader_id) == NULL)
        return;
    pthread_mutex_lock(&cluster->lock);
    leader->node_id = leader_id;
    leader->epoch = leader_epoch;
    leader->error = 0;
    pthread_mutex_unlock(&cluster->lock);
}

/* ---- Metadata requests ---- */

struct metadata_refresh {
    struct exchange exchange;
    struct cluster *cluster;
};

static bool may_create(const struct cluster *cluster, const struct topic *topic)
{
    return topic->may_create && !topic->known && cluster->config->number[OPTION_ALLOW_AUTO_CREATE] != 0;
}

/* One flag enables auto-creation for the whole request.  Topics that may be auto-created therefore get a
 * request of their own, and the two kinds of request take turns.  The caller holds `lock`. */
static bool choose_creating(struct cluster *cluster)
{
    bool has_creatable = false, has_others = false;
    size_t cursor = 0;
    struct str name;
    void *value;

    while (hashmap_next(cluster->topics, &cursor, &name, &value)) {
        const struct topic *topic = value;

        has_creatable |= topic->is_due && may_create(cluster, topic);
        has_others |= topic->is_due && !may_create(cluster, topic);
    }
    atomic_store(&cluster->urgent, has_creatable && has_others);
    cluster->last_was_creating = has_creatable && !(has_others && cluster->last_was_creating);
    return cluster->last_was_creating;
}

static enum pst_status encode_metadata_refresh(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct metadata_refresh *refresh = CONTAINER_OF(exchange, struct metadata_refresh, exchange);
    struct cluster *cluster = refresh->cluster;
    struct metadata_request_topic *topics;
    struct metadata_request request;
    enum pst_status status;
    bool creating;
    size_t cursor = 0;
    struct str name;
    void *value;

    message_init(&metadata_request_schema, &request);
    pthread_mutex_lock(&cluster->lock);
    creating = choose_creating(cluster);
    topics = calloc(hashmap_count(cluster->topics) + 1, sizeof *topics);
    while (topics != NULL && hashmap_next(cluster->topics, &cursor, &name, &value)) {
        struct topic *topic = value;

        if (!topic->is_due || may_create(cluster, topic) != creating)
            continue;
        topic->is_due = false;
        message_init(&metadata_request_topic_schema, &topics[request.topics_count]);
        topics[request.topics_count++].name = str_of(topic->name);
    }
    pthread_mutex_unlock(&cluster->lock);
    if (topics == NULL)
        return PST_NOMEM;
    request.topics = topics;
    request.allow_auto_topic_creation = version < 4 || creating;
    status = message_encode(&metadata_request_schema, version, &request, out);
    free(topics);
    return status;
}

static void apply_broker(struct cluster *cluster, const struct metadata_response_broker *broker)
{
    struct node *node = cluster_node(cluster, broker->node_id);
    char *host;

    if (broker->node_id < 0 || broker->host.length == 0 || broker->port <= 0 || broker->port > UINT16_MAX)
        return;
    if (node == NULL) {
        node = node_new(broker->node_id, broker->host, (uint16_t)broker->port);
        if (!add_node(cluster, node))
            return;
    }
    node->listed_in = cluster->response_count;
    if (!str_equal(broker->rack, str_of(node->rack))) {
        free(node->rack);
        node->rack = str_dup(broker->rack);
    }
    if (node->port == broker->port && str_equal_text(broker->host, node->host))
        return;
    host = str_dup(broker->host);
    if (host == NULL)
        return;
    free(node->host);
    node->host = host;
    node->port = (uint16_t)broker->port;
    for (int use = 0; use < CHANNEL_USE_COUNT; use++)
        if (node->channels[use] != NULL)
            channel_move(node->channels[use], host, node->port);
}

struct node *cluster_learn_node(struct cluster *cluster, int32_t id, struct str host, int32_t port)
{
    if (cluster_node(cluster, id) == NULL) {
        const struct metadata_response_broker broker = {.node_id = id, .host = host, .port = port};

        pthread_mutex_lock(&cluster->lock);
        apply_broker(cluster, &broker);
        pthread_mutex_unlock(&cluster->lock);
        cluster_refresh(cluster);
    }
    return cluster_node(cluster, id);
}

static void apply_partition_metadata(struct topic *topic, const struct metadata_response_partition *from)
{
    struct leader *leader;

    if (from->partition_index < 0 || from->partition_index >= topic->partition_count)
        return;
    leader = &topic->leaders[from->partition_index];
    if (from->leader_epoch >= 0 && from->leader_epoch < leader->epoch)
        return; /* older than the epoch that another broker reported */
    *leader =
        (struct leader){.node_id = from->leader_id, .epoch = from->leader_epoch, .error = from->error_code};
    if (from->error_code == KAFKA_LEADER_NOT_AVAILABLE)
        leader->node_id = -1;
}

/* Returns 0 without client.rack, because racks are not used then. */
static uint64_t sum_racks(struct cluster *cluster, const struct topic *topic)
{
    uint64_t sum = 0;
    uint32_t count;

    if (cluster->config->text[OPTION_CLIENT_RACK][0] == '\0')
        return 0;
    for (int32_t partition = 0; partition < topic->partition_count; partition++) {
        const int32_t *brokers = replicas_of(&topic->replicas, partition, &count);

        for (uint32_t i = 0; i < count; i++) {
            const struct node *node = cluster_node(cluster, brokers[i]);

            if (node != NULL && node->rack != NULL)
                sum += str_hash(str_of(node->rack)) * (2 * (uint64_t)partition + 1);
        }
    }
    return sum;
}

/* Forgets a deleted topic.  Consumers still request its metadata, which must not create it again. */
static void forget_deleted_topic(struct topic *topic)
{
    topic->known = false;
    topic->may_create = false;
    topic->partition_count = 0;
    topic->racks = 0;
}

/* Returns a cached leader for which the response has a lower epoch, or NULL. */
static const struct leader *find_newer_leader(const struct topic *topic,
                                              const struct metadata_response_topic *from)
{
    for (int32_t i = 0; i < from->partitions_count; i++) {
        int32_t partition = from->partitions[i].partition_index, epoch = from->partitions[i].leader_epoch;

        if (partition >= 0 && partition < topic->partition_count && epoch >= 0 &&
            epoch < topic->leaders[partition].epoch)
            return &topic->leaders[partition];
    }
    return NULL;
}

/* Lower epochs come from a broker that lags, or from a cluster that was restored from an older copy.  If they
 * persist, the cached leader decides, unless it has left the cluster. */
static bool was_topic_restored(struct cluster *cluster, struct topic *topic,
                               const struct metadata_response_topic *from, const struct channel *source)
{
    const struct leader *newer = find_newer_leader(topic, from);
    int64_t now_us = reactor_now_us(cluster->env.reactor);
    struct node *node;

    if (newer == NULL) {
        topic->behind_since_us = 0;
        return false;
    }
    if (topic->behind_since_us == 0)
        topic->behind_since_us = now_us;
    if (now_us - topic->behind_since_us < BEHIND_US)
        return false;
    node = cluster_node(cluster, newer->node_id);
    if (node != NULL && node->listed_in == cluster->response_count &&
        node->channels[CHANNEL_CONTROL] != source) {
        cluster->ask_next = node;
        return false;
    }
    topic->behind_since_us = 0;
    return true;
}

static void apply_topic_metadata(struct cluster *cluster, const struct metadata_response_topic *from,
                                 const struct channel *source)
{
    struct topic *topic = hashmap_get(cluster->topics, from->name);
    struct leader *leaders;
    bool was_missing;

    if (topic == NULL)
        return;
    was_missing = topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    topic->response_count++;
    if (from->error_code != topic->error && from->error_code != 0 &&
        error_action(from->error_code) != ERROR_RETRY)
        events_emit(
            cluster->events,
            (struct pst_event){
                .type = PST_EVENT_REFUSED, .code = from->error_code, .topic = topic->name, .partition = -1},
            "topic %s: %s", topic->name, pst_err_text(from->error_code));
    topic->error = from->error_code;
    if (from->error_code != 0) {
        /* requires two responses in a row, because one broker may not know the topic yet */
        if (topic->known && was_missing && from->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            forget_deleted_topic(topic);
        return;
    }
    if (!uuid_equal(&topic->id, &from->topic_id)) /* the topic was recreated, so its epochs start again */
        topic->partition_count = 0;
    if (was_topic_restored(cluster, topic, from, source))
        topic->partition_count = 0;
    topic->id = from->topic_id;
    topic->internal = from->is_internal;
    if (from->partitions_count > topic->partition_count) {
        leaders = realloc(topic->leaders, (size_t)from->partitions_count * sizeof *leaders);
        if (leaders == NULL)
            return;
        for (int32_t i = topic->partition_count; i < from->partitions_count; i++)
            leaders[i] = (struct leader){.node_id = -1, .epoch = -1, .error = KAFKA_LEADER_NOT_AVAILABLE};
        topic->leaders = leaders;
        topic->partition_count = from->partitions_count;
    }
    for (int32_t i = 0; i < from->partitions_count; i++)
        apply_partition_metadata(topic, &from->partitions[i]);
    replicas_read(&topic->replicas, from, topic->partition_count);
    topic->racks = sum_racks(cluster, topic);
    topic->known = topic->partition_count > 0;
}

static bool is_at(const char *host, uint16_t port, const char *address)
{
    char *text = address_text(host, port);
    bool same = text != NULL && strcmp(text, address) == 0;

    free(text);
    return same;
}

/* The caller holds `lock`. */
static void clear_last_error(struct cluster *cluster)
{
    cluster->last_error[0] = '\0';
    cluster->last_error_code = PST_ERR_NONE;
    free(cluster->unreachable);
    cluster->unreachable = NULL;
}

/* The caller holds `lock`.  Returns true if a needed broker is unreachable at its advertised address. */
static bool cluster_lacks_broker(const struct cluster *cluster)
{
    return cluster->unreachable != NULL &&
           reactor_now_us(cluster->env.reactor) < cluster->unreachable_until_us;
}

/* Returns true if the response still lists the unreachable broker.  Such a response says nothing about
 * that broker's health. */
static bool names_unreachable(const struct cluster *cluster, const struct metadata_response *response)
{
    for (int32_t i = 0; cluster_lacks_broker(cluster) && i < response->brokers_count; i++) {
        const struct node *node = cluster_node(cluster, response->brokers[i].node_id);

        if (node != NULL && is_at(node->host, node->port, cluster->unreachable))
            return true;
    }
    return false;
}

static void apply_metadata_response(struct cluster *cluster, const struct metadata_response *response,
                                    const struct channel *source)
{
    pthread_mutex_lock(&cluster->lock);
    for (int32_t i = 0; i < response->brokers_count; i++)
        apply_broker(cluster, &response->brokers[i]);
    for (int32_t i = 0; i < response->topics_count; i++)
        apply_topic_metadata(cluster, &response->topics[i], source);
    cluster->controller_id = response->controller_id;
    if (response->cluster_id.at != NULL && cluster->cluster_id == NULL)
        cluster->cluster_id = str_dup(response->cluster_id);
    cluster->response_count++;
    if (!names_unreachable(cluster, response))
        clear_last_error(cluster);
    pthread_cond_broadcast(&cluster->changed);
    pthread_mutex_unlock(&cluster->lock);
}

/* Returns true if the topic, a needed partition or a leader is missing or forbidden, and that may change. */
static bool is_lacking(const struct topic *topic)
{
    if (topic->response_count == 0 || topic->behind_since_us != 0 ||
        (topic->error != 0 && topic->error != KAFKA_INVALID_TOPIC_EXCEPTION))
        return true;
    if (topic->known && topic->partition_count < topic->sought_count)
        return true;
    for (int32_t i = 0; i < topic->partition_count; i++)
        if (topic->leaders[i].node_id < 0)
            return true;
    return false;
}

/* Returns the time until the next poll for a missing topic or leader: an eighth of the time for which it
 * has been missing.  A new leader is then found quickly, and a topic that never returns costs almost
 * nothing.  Returns INT64_MAX if nothing is missing. */
static int64_t missing_poll_interval_us(struct cluster *cluster)
{
    int64_t now_us = reactor_now_us(cluster->env.reactor), newest_us = 0, pause_us;
    int64_t shortest_us = cluster->config->number[OPTION_RETRY] * 1000;
    size_t cursor = 0;
    struct str name;
    void *value;

    pthread_mutex_lock(&cluster->lock);
    while (hashmap_next(cluster->topics, &cursor, &name, &value)) {
        struct topic *topic = value;

        if (!is_lacking(topic))
            topic->lacking_since_us = 0;
        else if (topic->lacking_since_us == 0)
            topic->lacking_since_us = now_us;
        if (topic->lacking_since_us > newest_us)
            newest_us = topic->lacking_since_us;
    }
    pthread_mutex_unlock(&cluster->lock);
    if (newest_us == 0)
        return INT64_MAX;
    pause_us = (now_us - newest_us) / 8;
    if (pause_us > POLL_INTERVAL_MS_MAX * 1000)
        pause_us = POLL_INTERVAL_MS_MAX * 1000;
    return pause_us > shortest_us ? pause_us : shortest_us;
}

static void mark_due_topics(struct cluster *cluster, int64_t now_us)
{
    bool all = now_us >= cluster->all_at_us;
    size_t cursor = 0;
    struct str name;
    void *value;

    if (!all && now_us < cluster->poll_at_us)
        return;
    pthread_mutex_lock(&cluster->lock);
    while (hashmap_next(cluster->topics, &cursor, &name, &value)) {
        struct topic *topic = value;

        topic->is_due |= all || topic->lacking_since_us != 0;
    }
    pthread_mutex_unlock(&cluster->lock);
    cluster->poll_at_us = INT64_MAX;
    if (all)
        cluster->all_at_us = INT64_MAX;
}

static void schedule_next(struct cluster *cluster, bool failed)
{
    int64_t now_us = reactor_now_us(cluster->env.reactor);

    cluster->refreshing = false;
    if (failed) { /* the retry covers all topics */
        atomic_store(&cluster->urgent, false);
        atomic_store(&cluster->wants_all, false);
        cluster->all_at_us = now_us + config_backoff_us(cluster->config, cluster->failures++);
        cluster->poll_at_us = INT64_MAX;
    } else {
        int64_t poll_us = missing_poll_interval_us(cluster);

        cluster->failures = 0;
        cluster->all_at_us =
            min_i64(cluster->all_at_us, now_us + cluster->config->number[OPTION_METADATA_AGE] * 1000);
        cluster->poll_at_us =
            poll_us == INT64_MAX ? INT64_MAX : min_i64(cluster->poll_at_us, now_us + poll_us);
    }
    arm_metadata_refresh(cluster);
}

static void metadata_refresh_done(struct exchange *exchange, const struct exchange_result *result)
{
    struct cluster *cluster = CONTAINER_OF(exchange, struct metadata_refresh, exchange)->cluster;
    struct arena *arena = arena_new(METADATA_ARENA_BYTES);
    struct wire_reader reader = result->reader;
    struct metadata_response response;
    bool failed = true;

    if (result->code == PST_ERR_NONE && arena != NULL) {
        failed =
            message_decode(&metadata_response_schema, result->version, &reader, arena, &response) != PST_OK;
        if (failed) /* reports it, and gives another broker the next turn */
            channel_break(result->channel, LINK_ERR_TRANSPORT, "its Metadata response cannot be decoded");
        else
            apply_metadata_response(cluster, &response, result->channel);
    }
    arena_free(arena);
    if (result->code == PST_ERR_CLOSED && cluster->env.reactor->stop)
        return;
    schedule_next(cluster, failed);
    if (!failed)
        LIST_FOR_EACH (link, &cluster->listeners) {
            struct cluster_listener *listener = CONTAINER_OF(link, struct cluster_listener, link);

            listener->changed(listener);
        }
}

static void metadata_refresh_release(struct exchange *exchange)
{
    free(CONTAINER_OF(exchange, struct metadata_refresh, exchange));
}

static void send_metadata_request(struct cluster *cluster)
{
    int64_t now_us = reactor_now_us(cluster->env.reactor);
    struct metadata_refresh *refresh = calloc(1, sizeof *refresh);
    struct node *node = cluster->ask_next != NULL ? cluster->ask_next : cluster_any_node(cluster);
    struct channel *channel = cluster_channel(cluster, node, CHANNEL_CONTROL);

    cluster->ask_next = NULL;
    cluster->last_request_us = now_us;
    if (refresh == NULL || channel == NULL) {
        free(refresh);
        schedule_next(cluster, true);
        return;
    }
    reactor_disarm(cluster->env.reactor, &cluster->refresh);
    refresh->cluster = cluster;
    mark_due_topics(cluster, now_us);
    refresh->exchange =
        (struct exchange){.api_key = API_METADATA,
                          .version_min = 1,
                          .version_max = 12,
                          .deadline_us = now_us + cluster->config->number[OPTION_REQUEST_TIMEOUT] * 1000,
                          .encode = encode_metadata_refresh,
                          .done = metadata_refresh_done,
                          .release = metadata_refresh_release};
    cluster->refreshing = true;
    channel_submit(channel, &refresh->exchange);
}

static void refresh_due(struct timer *timer)
{
    struct cluster *cluster = CONTAINER_OF(timer, struct cluster, refresh);

    if (!cluster->refreshing)
        send_metadata_request(cluster);
}

/* ---- lifecycle ---- */

/* Returns true if the address came from the brokers and is not in bootstrap.servers. */
static bool is_advertised(const struct cluster *cluster, const char *address)
{
    for (size_t i = 0; i < cluster->bootstrap_count; i++)
        if (is_at(cluster->nodes[i]->host, cluster->nodes[i]->port, address))
            return false;
    return true;
}

static void on_connection_error(struct channel_env *env, const char *address, int64_t failing_until_us,
                                pst_err_t code, const char *text)
{
    struct cluster *cluster = CONTAINER_OF(env, struct cluster, env);
    bool advertised = failing_until_us > 0 && is_advertised(cluster, address);
    /* the backoff of the requests that need the broker */
    int64_t pauses_us = 2 * cluster->config->number[OPTION_RETRY_MAX] * 1000;

    pthread_mutex_lock(&cluster->lock);
    if (advertised || !cluster_lacks_broker(cluster)) { /* otherwise keep the persistent error */
        clear_last_error(cluster);
        if (advertised)
            snprintf(cluster->last_error, sizeof cluster->last_error, "%.180s" ADVERTISED_HINT, text);
        else
            snprintf(cluster->last_error, sizeof cluster->last_error, "%s", text);
        cluster->last_error_code = error_is_refusal(code) ? code : PST_ERR_TRANSPORT;
        cluster->unreachable = advertised ? strdup(address) : NULL;
        cluster->unreachable_until_us = failing_until_us + pauses_us + SLACK_US;
    }
    pthread_cond_broadcast(&cluster->changed);
    pthread_mutex_unlock(&cluster->lock);
    events_emit(
        cluster->events,
        (struct pst_event){.type = error_is_refusal(code) ? PST_EVENT_REFUSED : PST_EVENT_DISCONNECTED,
                           .code = code,
                           .address = address},
        "%s%s", text, advertised ? ADVERTISED_HINT : "");
    if (error_is_refusal(code))
        LIST_FOR_EACH (link, &cluster->listeners) {
            struct cluster_listener *listener = CONTAINER_OF(link, struct cluster_listener, link);

            listener->refused(listener, code, text);
        }
    cluster_refresh(cluster);
}

static void note_up(struct channel_env *env, const char *address)
{
    struct cluster *cluster = CONTAINER_OF(env, struct cluster, env);

    events_emit(cluster->events, (struct pst_event){.type = PST_EVENT_CONNECTED, .address = address},
                "%s: connected", address);
    hand_over_bootstrap_requests(cluster);
    if (cluster->unreachable == NULL || strcmp(cluster->unreachable, address) != 0)
        return;
    pthread_mutex_lock(&cluster->lock);
    clear_last_error(cluster);
    pthread_mutex_unlock(&cluster->lock);
}

pst_err_t cluster_last_error(struct cluster *cluster, struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;

    pthread_mutex_lock(&cluster->lock);
    if (cluster->unreachable == NULL || cluster_lacks_broker(cluster))
        code = cluster->last_error_code;
    if (code != PST_ERR_NONE)
        error_set(error, code, "%s", cluster->last_error);
    pthread_mutex_unlock(&cluster->lock);
    return code;
}

pst_err_t cluster_refusal(struct cluster *cluster, struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;

    pthread_mutex_lock(&cluster->lock);
    if (cluster->unreachable == NULL && error_is_refusal(cluster->last_error_code))
        code = error_set(error, cluster->last_error_code, "%s", cluster->last_error);
    pthread_mutex_unlock(&cluster->lock);
    return code;
}

pst_err_t cluster_cache_open(struct cluster *cluster, struct pst_error *error)
{
    pthread_mutex_init(&cluster->lock, NULL);
    monotonic_cond_init(&cluster->changed);
    list_init(&cluster->listeners);
    timer_init(&cluster->refresh, refresh_due);
    timer_init(&cluster->slow_bootstrap, on_slow_bootstrap);
    cluster->wake.deliver = deliver_cluster_wake;
    cluster->controller_id = -1;
    /* The first request waits for no backoff. Timers subtract the present time, which must not overflow. */
    cluster->last_request_us = INT64_MIN / 2;
    cluster->all_at_us = cluster->poll_at_us = INT64_MAX;
    cluster->env.on_error = on_connection_error;
    cluster->env.on_up = note_up;
    cluster->topics = hashmap_new();
    if (cluster->topics == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    return add_bootstrap_nodes(cluster, error);
}

void cluster_cache_close(struct cluster *cluster)
{
    size_t cursor = 0;
    struct str name;
    void *value;

    for (size_t i = 0; i < cluster->node_count; i++)
        node_free(cluster->nodes[i]);
    free(cluster->nodes);
    if (cluster->topics != NULL)
        while (hashmap_next(cluster->topics, &cursor, &name, &value))
            cluster_topic_free(value);
    hashmap_free(cluster->topics);
    free(cluster->cluster_id);
    free(cluster->unreachable);
    pthread_cond_destroy(&cluster->changed);
    pthread_mutex_destroy(&cluster->lock);
}
