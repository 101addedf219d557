#include "protocol/ops/broker_comparison.h"

#include "common/minmax.h"
#include "common/text/disk_limit.h"
#include "protocol/api.h"
#include "protocol/mirror_setting.h"

#include "msg/describe_configs.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define COMPARED_KEYS_MAX  6u
#define COMPARED_NAMES_MAX 500u /* in one query */
#define RESPONSE_BYTES_MAX (64u << 20)
#define TOPIC_RESOURCE     2
#define BROKER_RESOURCE    4
#define NO_LIMIT           INT64_MAX
#define POLICY_KEY         "cleanup.policy"
#define AUTHORIZER_KEY     "authorizer.class.name"
#define ALLOW_KEY          "allow.everyone.if.no.acl.found"
#define OFFSETS_KEY        "offsets.retention.minutes"
#define OFFSETS_TOPIC      "__consumer_offsets"

enum cleanup_action { CLEANUP_DELETE, CLEANUP_COMPACT, CLEANUP_ACTION_COUNT };

static const char *const cleanup_words[CLEANUP_ACTION_COUNT] = {"delete", "compact"};

/* A smaller value keeps less.  A limit applies only if the topic's policy has its action. */
static const struct {
    const char *key;
    const char *broker_key;
    enum cleanup_action action;
} cleanup_limits[] = {
    {"retention.ms", "log.retention.ms", CLEANUP_DELETE},
    {"retention.bytes", "log.retention.bytes", CLEANUP_DELETE},
    {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", CLEANUP_COMPACT},
    {"delete.retention.ms", "log.cleaner.delete.retention.ms", CLEANUP_COMPACT},
};
#define LIMIT_COUNT (sizeof cleanup_limits / sizeof cleanup_limits[0])

/* One DescribeConfigs request. */
struct settings_query {
    int32_t broker;
    bool is_about_broker; /* otherwise the names are topics */
    const char *const *names;
    size_t count;
    struct str *keys;
    size_t key_count;
};

/* The response for one name. */
struct described_settings {
    enum kafka_error error;
    bool is_listed[COMPARED_KEYS_MAX];     /* in the order of the query's keys */
    const char *values[COMPARED_KEYS_MAX]; /* NULL if missing or hidden */
};

/* What one broker does with one topic. */
struct topic_cleanup {
    enum { TOPIC_UNREADABLE, TOPIC_ABSENT, TOPIC_READ } state;
    bool does[CLEANUP_ACTION_COUNT];
    int64_t limits[LIMIT_COUNT];
    bool is_copy; /* of another cluster's topic */
};

/* Who may use a resource that has no ACL. */
enum default_access {
    ACCESS_NO_AUTHORIZER, /* everyone, and ACLs do not count either */
    ACCESS_ALLOWED,
    ACCESS_DENIED,
    ACCESS_NOT_SET,    /* denied, by Kafka's default */
    ACCESS_HIDDEN,     /* ALLOW_KEY is set, but Kafka does not show its value */
    ACCESS_UNREADABLE, /* the broker has refused the user, so it does have an authorizer */
};

struct compared_broker {
    bool is_asked;
    bool has_responded;
    enum default_access access;
    const char *authorizer;  /* NULL unless the broker has one and has named it */
    int64_t offsets_minutes; /* -1 if unknown */
    const char *disk_limit;  /* NULL if the broker has not named one */
    struct topic_cleanup *topics;
    bool is_asked_about_copies;
    enum kafka_error copies_error; /* of mirror_status_request */
};

struct broker_comparison {
    struct compared_cluster *cluster;
    struct compared_broker *brokers; /* in the order of the cluster's */
    size_t acl_topic;                /* the topic whose ACLs were looked up last, or ANY_TOPIC */
    bool has_acls;
};

/* The places of the keys in the two queries.  That for topics begins with the limits. */
enum { AT_POLICY = LIMIT_COUNT, AT_MIRROR, TOPIC_KEY_COUNT };
enum { AT_AUTHORIZER, AT_ALLOW, AT_OFFSETS, AT_DISK_LIMIT, BROKER_KEY_COUNT };
_Static_assert(TOPIC_KEY_COUNT <= COMPARED_KEYS_MAX, "raise COMPARED_KEYS_MAX");

struct broker_comparison *broker_comparison_new(struct compared_cluster *cluster)
{
    struct broker_comparison *comparison = arena_alloc(cluster->arena, sizeof *comparison);
    struct compared_broker *brokers = arena_array(cluster->arena, cluster->broker_count, sizeof *brokers);

    if (comparison == NULL || brokers == NULL)
        return NULL;
    *comparison = (struct broker_comparison){.cluster = cluster, .brokers = brokers, .acl_topic = ANY_TOPIC};
    return comparison;
}

/* ---- asking a broker ---- */

static bool described_settings_add(struct described_settings *to, struct arena *arena,
                                   const struct settings_query *query, struct str key, struct str value)
{
    for (size_t i = 0; i < query->key_count; i++) {
        if (!str_equal(query->keys[i], key))
            continue;
        to->is_listed[i] = true;
        to->values[i] = str_is_null(value) ? NULL : arena_str_dup(arena, value);
        return str_is_null(value) || to->values[i] != NULL;
    }
    return true;
}

static struct topic_cleanup read_topic_cleanup(const struct described_settings *settings)
{
    const char *policy = settings->values[AT_POLICY];
    struct topic_cleanup cleanup = {.state = policy != NULL ? TOPIC_READ : TOPIC_UNREADABLE};
    struct mirror_setting mirror;

    if (settings->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) /* it has just been created or deleted */
        return (struct topic_cleanup){.state = TOPIC_ABSENT};
    mirror_setting_parse(str_of(settings->values[AT_MIRROR]), &mirror);
    cleanup.is_copy = mirror_stage_is_copy(mirror.stage);
    for (size_t i = 0; policy != NULL && i < CLEANUP_ACTION_COUNT; i++)
        cleanup.does[i] = str_list_has(str_of(policy), str_of(cleanup_words[i]));
    for (size_t i = 0; i < LIMIT_COUNT; i++) {
        const char *limit = settings->values[i];

        if (limit == NULL || !str_parse_i64(str_of(limit), &cleanup.limits[i]))
            cleanup.state = TOPIC_UNREADABLE;
        else if (cleanup.limits[i] < 0 || !cleanup.does[cleanup_limits[i].action])
            cleanup.limits[i] = NO_LIMIT;
    }
    return cleanup;
}

/* The results need not be in the query's order. */
static bool take_described_resource(struct compared_cluster *cluster, const struct settings_query *query,
                                    const struct describe_configs_response_result *result,
                                    struct described_settings *ret)
{
    size_t at = 0;

    while (at < query->count && !str_equal_text(result->resource_name, query->names[at]))
        at++;
    if (at == query->count)
        return false;
    ret[at].error = result->error_code;
    cluster->was_refused |= ret[at].error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                            ret[at].error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < result->configs_count; i++)
        if (!described_settings_add(&ret[at], cluster->arena, query, result->configs[i].name,
                                    result->configs[i].value))
            return false;
    return true;
}

/* Fills a zeroed entry for each name.  Returns false without a response, or if memory runs out. */
static bool describe_compared(struct compared_cluster *cluster, const struct settings_query *query,
                              struct described_settings *ret)
{
    struct describe_configs_request_resource resources[COMPARED_NAMES_MAX];
    struct describe_configs_request request = {.resources = resources,
                                               .resources_count = (int32_t)query->count};
    struct describe_configs_response response = {0};
    const struct outgoing_request outgoing = {
        query->broker,   API_DESCRIBE_CONFIGS, 4, &request, &response, arena_new(RESPONSE_BYTES_MAX),
        .version_min = 1};
    bool is_whole;

    for (size_t i = 0; i < query->count; i++)
        resources[i] = (struct describe_configs_request_resource){
            .resource_type = query->is_about_broker ? BROKER_RESOURCE : TOPIC_RESOURCE,
            .resource_name = str_of(query->names[i]),
            .configuration_keys = query->keys,
            .configuration_keys_count = (int32_t)query->key_count};
    is_whole = outgoing.arena != NULL && cluster->sender->send(cluster->sender, &outgoing) == KAFKA_NONE &&
               response.results_count == request.resources_count;
    for (int32_t i = 0; is_whole && i < response.results_count; i++)
        is_whole = take_described_resource(cluster, query, &response.results[i], ret);
    arena_free(outgoing.arena);
    return is_whole;
}

static bool ask_about_topics(const struct broker_comparison *comparison, int32_t id,
                             struct compared_broker *broker)
{
    struct compared_cluster *cluster = comparison->cluster;
    struct described_settings *found = arena_array(cluster->arena, cluster->topic_count, sizeof *found);
    struct str keys[] = {[AT_POLICY] = STR_LITERAL(POLICY_KEY), [AT_MIRROR] = STR_LITERAL(MIRROR_SETTING)};
    struct settings_query query = {.broker = id, .keys = keys, .key_count = TOPIC_KEY_COUNT};

    for (size_t i = 0; i < LIMIT_COUNT; i++)
        keys[i] = str_of(cleanup_limits[i].key);
    broker->topics = arena_array(cluster->arena, cluster->topic_count, sizeof *broker->topics);
    if (found == NULL || broker->topics == NULL)
        return false;
    for (size_t first = 0; first < cluster->topic_count; first += query.count) {
        query.names = cluster->topics + first;
        query.count = min_size(cluster->topic_count - first, COMPARED_NAMES_MAX);
        if (!describe_compared(cluster, &query, found + first))
            return false;
    }
    for (size_t i = 0; i < cluster->topic_count; i++) {
        if (found[i].error != KAFKA_NONE && found[i].error != KAFKA_TOPIC_AUTHORIZATION_FAILED &&
            found[i].error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            return false;
        broker->topics[i] = read_topic_cleanup(&found[i]);
    }
    return true;
}

static enum default_access read_default_access(const struct described_settings *settings)
{
    const char *allow = settings->values[AT_ALLOW];
    const char *authorizer = settings->values[AT_AUTHORIZER];

    if (settings->error != 0)
        return ACCESS_UNREADABLE;
    if (authorizer == NULL || authorizer[0] == '\0')
        return ACCESS_NO_AUTHORIZER;
    if (!settings->is_listed[AT_ALLOW])
        return ACCESS_NOT_SET;
    if (allow == NULL)
        return ACCESS_HIDDEN;
    return strcmp(allow, "true") == 0 ? ACCESS_ALLOWED : ACCESS_DENIED;
}

static bool ask_about_broker(const struct broker_comparison *comparison, int32_t id,
                             struct compared_broker *broker)
{
    char name[16];
    const char *names[] = {name}, *authorizer, *minutes;
    struct str keys[] = {[AT_AUTHORIZER] = STR_LITERAL(AUTHORIZER_KEY),
                         [AT_ALLOW] = STR_LITERAL(ALLOW_KEY),
                         [AT_OFFSETS] = STR_LITERAL(OFFSETS_KEY),
                         [AT_DISK_LIMIT] = STR_LITERAL(DISK_LIMIT_KEY)};
    const struct settings_query query = {.broker = id,
                                         .is_about_broker = true,
                                         .names = names,
                                         .count = 1,
                                         .keys = keys,
                                         .key_count = BROKER_KEY_COUNT};
    struct described_settings found = {0};

    snprintf(name, sizeof name, "%" PRId32, id);
    if (!describe_compared(comparison->cluster, &query, &found))
        return false;
    broker->access = read_default_access(&found);
    authorizer = found.values[AT_AUTHORIZER];
    if (authorizer != NULL && authorizer[0] != '\0')
        broker->authorizer = authorizer;
    broker->disk_limit = found.values[AT_DISK_LIMIT];
    minutes = found.values[AT_OFFSETS];
    if (minutes == NULL || !str_parse_i64(str_of(minutes), &broker->offsets_minutes))
        broker->offsets_minutes = -1;
    return found.error == KAFKA_NONE || found.error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

__attribute__((format(printf, 4, 5))) static void note_difference(struct broker_difference *ret,
                                                                  enum difference_kind kind,
                                                                  const char *setting, const char *format,
                                                                  ...)
{
    va_list arguments;

    ret->kind = kind;
    ret->setting = setting;
    va_start(arguments, format);
    vsnprintf(ret->text, sizeof ret->text, format, arguments);
    va_end(arguments);
}

/* Returns NULL, and says so in *ret, if the broker has not described its settings. */
static struct compared_broker *find_compared_broker(struct broker_comparison *comparison, int32_t id,
                                                    struct broker_difference *ret)
{
    for (size_t i = 0; i < comparison->cluster->broker_count; i++) {
        struct compared_broker *broker = &comparison->brokers[i];

        if (comparison->cluster->brokers[i] != id)
            continue;
        if (!broker->is_asked)
            broker->has_responded =
                ask_about_broker(comparison, id, broker) && ask_about_topics(comparison, id, broker);
        broker->is_asked = true;
        if (broker->has_responded)
            return broker;
    }
    note_difference(ret, DIFFERENCE_SILENT, NULL,
                    "broker %" PRId32 " does not describe its settings; try again when it responds", id);
    return NULL;
}

/* ---- the mirror's copies ---- */

/* Only a broker with the feature penstock.mirroring keeps clients from writing to a copy. Clients cannot read
 * a broker's features, but the same brokers understand the request for the mirror's state. */
static void check_copy_protection(const struct broker_comparison *comparison, const char *topic, int32_t id,
                                  struct compared_broker *broker, struct broker_difference *ret)
{
    if (!broker->is_asked_about_copies) {
        broker->copies_error = comparison->cluster->ask_about_copies(comparison->cluster, id);
        broker->is_asked_about_copies = true;
    }
    if (broker->copies_error == KAFKA_UNSUPPORTED_VERSION)
        note_difference(ret, DIFFERENCE_HARMFUL, MIRROR_SETTING,
                        "broker %" PRId32 " would let clients write to the mirror's copy %s, because it runs "
                        "Apache Kafka or a release without mirroring; upgrade that broker",
                        id, topic);
    else if (broker->copies_error ==
             KAFKA_CLUSTER_AUTHORIZATION_FAILED) /* such a user cannot move replicas */
        note_difference(ret, DIFFERENCE_UNKNOWN, NULL,
                        "whether broker %" PRId32
                        " keeps clients from writing to the mirror's copy %s (DESCRIBE on the cluster)",
                        id, topic);
    else if (broker->copies_error != KAFKA_NONE)
        note_difference(
            ret, DIFFERENCE_SILENT, NULL,
            "broker %" PRId32 " does not say whether it supports mirroring; try again when it responds", id);
}

/* ---- retention and compaction ---- */

static void note_shorter_limit(const char *topic, size_t limit, int32_t from,
                               const struct topic_cleanup *kept, int32_t to,
                               const struct topic_cleanup *other, struct broker_difference *ret)
{
    enum cleanup_action action = cleanup_limits[limit].action;
    const char *key = kept->does[action] ? cleanup_limits[limit].key : POLICY_KEY;
    char values[96];

    if (kept->does[action])
        snprintf(values, sizeof values, "is %" PRId64 " instead of %" PRId64, other->limits[limit],
                 kept->limits[limit] == NO_LIMIT ? -1 : kept->limits[limit]);
    else
        snprintf(values, sizeof values, "includes %s", cleanup_words[action]);
    note_difference(ret, DIFFERENCE_HARMFUL, key,
                    "broker %" PRId32 " would delete records of %s that broker %" PRId32
                    " keeps, because its %s %s; choose one value for all brokers with `penstock cluster "
                    "defaults %s=VALUE --execute`, or set %s on the topic",
                    to, topic, from, key, values,
                    kept->does[action] ? cleanup_limits[limit].broker_key : "log." POLICY_KEY, key);
}

/* Penstock keeps offsets for ever by default, and Kafka for seven days. Then no file lacks a line, and a
 * migration in either direction must not look like a mistake. */
static bool are_default_offset_retentions(const struct compared_broker *source,
                                          const struct compared_broker *target)
{
    return source->offsets_minutes == INT32_MAX && target->offsets_minutes == 7 * 24 * 60;
}

void compare_broker_cleanup(struct broker_comparison *comparison, size_t topic, int32_t from, int32_t to,
                            struct broker_difference *ret)
{
    const struct compared_broker *source = find_compared_broker(comparison, from, ret);
    struct compared_broker *target = source == NULL ? NULL : find_compared_broker(comparison, to, ret);
    const char *name = comparison->cluster->topics[topic];
    const struct topic_cleanup *kept, *other;

    if (target == NULL)
        return;
    ret->kind = DIFFERENCE_NONE;
    kept = &source->topics[topic];
    other = &target->topics[topic];
    if (kept->state == TOPIC_ABSENT && other->state == TOPIC_ABSENT)
        return;
    if (kept->state == TOPIC_ABSENT || other->state == TOPIC_ABSENT) {
        note_difference(ret, DIFFERENCE_SILENT, NULL,
                        "broker %" PRId32
                        " does not know the topic %s, which may be new or deleted; try again",
                        kept->state == TOPIC_ABSENT ? from : to, name);
        return;
    }
    if (kept->state == TOPIC_UNREADABLE || other->state == TOPIC_UNREADABLE) {
        note_difference(ret, DIFFERENCE_UNKNOWN, NULL,
                        "whether the brokers keep the records of %s equally long (DESCRIBE_CONFIGS on the "
                        "topic)",
                        name);
        return;
    }
    for (size_t i = 0; i < LIMIT_COUNT; i++) {
        if (other->limits[i] < kept->limits[i]) {
            note_shorter_limit(name, i, from, kept, to, other, ret);
            return;
        }
    }
    if (strcmp(name, OFFSETS_TOPIC) == 0 && target->offsets_minutes >= 0 &&
        target->offsets_minutes < source->offsets_minutes && !are_default_offset_retentions(source, target))
        note_difference(ret, DIFFERENCE_HARMFUL, OFFSETS_KEY,
                        "broker %" PRId32 " would delete committed offsets that broker %" PRId32
                        " keeps, because its " OFFSETS_KEY " is %" PRId64 " instead of %" PRId64
                        "; put the same value into both files, and restart the broker that you change",
                        to, from, target->offsets_minutes, source->offsets_minutes);
    else if ((kept->is_copy || other->is_copy) && comparison->cluster->ask_about_copies != NULL)
        check_copy_protection(comparison, name, to, target, ret);
}

/* ---- access ---- */

/* Returns false if the ACLs cannot be read.  An internal topic holds the state of groups or transactions,
 * which ACLs on topics do not protect. */
static bool has_topic_acls(struct broker_comparison *comparison, size_t topic)
{
    if (topic == ANY_TOPIC || str_starts_with(str_of(comparison->cluster->topics[topic]), "__"))
        return false;
    if (topic != comparison->acl_topic) {
        comparison->acl_topic = topic;
        comparison->has_acls =
            comparison->cluster->has_acls(comparison->cluster, comparison->cluster->topics[topic]);
    }
    return comparison->has_acls;
}

/* Both brokers have an authorizer.  A hidden value counts as true if the source does not set the option,
 * because then the two files are known to differ. */
static enum difference_kind compare_default_access(enum default_access source, enum default_access target)
{
    if (source == ACCESS_ALLOWED || target == ACCESS_DENIED || target == ACCESS_NOT_SET)
        return DIFFERENCE_NONE;
    if ((source == ACCESS_DENIED && target == ACCESS_ALLOWED) ||
        (source == ACCESS_NOT_SET && target != ACCESS_UNREADABLE))
        return DIFFERENCE_HARMFUL;
    return DIFFERENCE_UNKNOWN;
}

void compare_broker_access(struct broker_comparison *comparison, size_t topic, int32_t from, int32_t to,
                           struct broker_difference *ret)
{
    const struct compared_broker *source = find_compared_broker(comparison, from, ret);
    const struct compared_broker *target = source == NULL ? NULL : find_compared_broker(comparison, to, ret);
    const char *name = topic == ANY_TOPIC ? "the topics" : comparison->cluster->topics[topic];
    enum difference_kind kind;

    if (target == NULL)
        return;
    ret->kind = DIFFERENCE_NONE;
    if (source->access == ACCESS_NO_AUTHORIZER)
        return;
    if (target->access == ACCESS_NO_AUTHORIZER) {
        note_difference(
            ret, DIFFERENCE_HARMFUL, AUTHORIZER_KEY,
            "broker %" PRId32 " would open %s to every client, because it lacks the " AUTHORIZER_KEY
            " of broker %" PRId32 "; copy that setting and super.users into its file, and restart it",
            to, name, from);
        return;
    }
    kind = compare_default_access(source->access, target->access);
    if (kind == DIFFERENCE_HARMFUL && !has_topic_acls(comparison, topic))
        note_difference(ret, kind, ALLOW_KEY,
                        "broker %" PRId32
                        " %s open %s to every user where no ACL applies, because it sets " ALLOW_KEY
                        ", and broker %" PRId32 " denies that access; remove the setting from its file, and "
                        "restart it",
                        to, target->access == ACCESS_HIDDEN ? "may" : "would", name, from);
    else if (kind == DIFFERENCE_UNKNOWN)
        note_difference(ret, kind, NULL,
                        "whether brokers %" PRId32 " and %" PRId32 " agree on " ALLOW_KEY " (%s)", from, to,
                        source->access == ACCESS_UNREADABLE || target->access == ACCESS_UNREADABLE
                            ? "DESCRIBE_CONFIGS on the cluster"
                            : "Apache Kafka hides its value");
    else if (source->authorizer != NULL && target->authorizer != NULL &&
             strcmp(source->authorizer, target->authorizer) != 0)
        note_difference(ret, DIFFERENCE_UNKNOWN, NULL,
                        "whether the different authorizers of brokers %" PRId32 " and %" PRId32
                        " allow the same (%s and %s)",
                        from, to, source->authorizer, target->authorizer);
}

/* ---- the whole cluster ---- */

/* Followers adopt their leader's log start, so the lowest limit ends up deciding for all replicas.  A size
 * and a share cannot be compared, and the broker with the size is named. */
static void compare_disk_limits(struct broker_comparison *comparison, int32_t from, int32_t to,
                                struct broker_difference *ret)
{
    const struct compared_broker *source = find_compared_broker(comparison, from, ret);
    const struct compared_broker *target = source == NULL ? NULL : find_compared_broker(comparison, to, ret);
    struct disk_limit kept, other;

    if (target == NULL)
        return;
    ret->kind = DIFFERENCE_NONE;
    (void)disk_limit_parse(str_of(source->disk_limit), &kept);
    (void)disk_limit_parse(str_of(target->disk_limit), &other);
    if (source->access == ACCESS_UNREADABLE || !disk_limit_is_set(other))
        return;
    if (!disk_limit_is_set(kept) || other.percent < kept.percent ||
        (other.bytes > 0 && other.bytes < kept.bytes))
        note_difference(ret, DIFFERENCE_HARMFUL, DISK_LIMIT_KEY,
                        "broker %" PRId32 " may delete records that broker %" PRId32
                        " keeps, because its " DISK_LIMIT_KEY
                        " is %s instead of %s; give all brokers the same value",
                        to, from, target->disk_limit, disk_limit_is_set(kept) ? source->disk_limit : "-1");
}

static void compare_broker_pair(struct broker_comparison *comparison, int32_t from, int32_t to,
                                difference_fn fn, void *arg)
{
    struct broker_difference difference;

    compare_broker_access(comparison, ANY_TOPIC, from, to, &difference);
    if (difference.kind != DIFFERENCE_NONE)
        fn(arg, to, &difference);
    if (difference.kind == DIFFERENCE_SILENT)
        return;
    compare_disk_limits(comparison, from, to, &difference);
    if (difference.kind != DIFFERENCE_NONE)
        fn(arg, to, &difference);
    for (size_t i = 0; i < comparison->cluster->topic_count; i++) {
        compare_broker_cleanup(comparison, i, from, to, &difference);
        /* Both brokers have responded, so silence means only that the topic is new or deleted. */
        if (difference.kind != DIFFERENCE_NONE && difference.kind != DIFFERENCE_SILENT)
            fn(arg, to, &difference);
        if (difference.kind == DIFFERENCE_HARMFUL)
            return;
    }
}

void compare_all_brokers(struct broker_comparison *comparison, const int32_t *brokers, size_t count,
                         difference_fn fn, void *arg)
{
    for (size_t i = 1; i < count; i++) {
        compare_broker_pair(comparison, brokers[0], brokers[i], fn, arg);
        compare_broker_pair(comparison, brokers[i], brokers[0], fn, arg);
    }
}
