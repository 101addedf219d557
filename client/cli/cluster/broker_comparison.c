#include "client/cli/cluster/broker_comparison.h"

#include "client/admin/admin_configs.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/ops/cli_sender.h"
#include "protocol/error_codes.h"
#include "protocol/ops/mirror/status.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#define TOPICS_PER_QUERY 500u
#define NO_LIMIT         INT64_MAX
#define POLICY_KEY       "cleanup.policy"
#define AUTHORIZER_KEY   "authorizer.class.name"
#define ALLOW_KEY        "allow.everyone.if.no.acl.found"
#define OFFSETS_KEY      "offsets.retention.minutes"
#define OFFSETS_TOPIC    "__consumer_offsets"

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
    ACCESS_HIDDEN,     /* ALLOW_KEY is set, but Kafka and earlier releases do not show its value */
    ACCESS_UNREADABLE, /* the broker has refused the user, so it does have an authorizer */
};

struct compared_broker {
    bool is_asked;
    bool has_responded;
    enum default_access access;
    const char *authorizer;  /* NULL unless the broker has one and has named it */
    int64_t offsets_minutes; /* -1 if unknown */
    struct topic_cleanup *topics;
    bool is_asked_about_copies;
    enum kafka_error copies_error; /* of mirror_status_request */
};

struct broker_comparison {
    const struct cli *cli;
    const struct pst_cluster *cluster;
    const struct pst_topics *topics;
    int64_t timeout_ms;
    struct arena *arena;
    struct compared_broker *brokers; /* in the order of the cluster's */
    size_t acl_topic;                /* the topic whose ACLs were looked up last, or ANY_TOPIC */
    bool has_acls;
};

static void *require_memory(const struct cli *cli, void *memory)
{
    if (memory == NULL) {
        cli_error(cli, "out of memory");
        exit(CLI_FAILED);
    }
    return memory;
}

struct broker_comparison *broker_comparison_new(const struct cli *cli, const struct pst_cluster *cluster,
                                                const struct pst_topics *topics, int64_t timeout_ms)
{
    struct arena *arena = require_memory(cli, arena_new(SIZE_MAX / 2));
    struct broker_comparison *comparison = require_memory(cli, arena_alloc(arena, sizeof *comparison));

    *comparison = (struct broker_comparison){
        .cli = cli,
        .cluster = cluster,
        .topics = topics,
        .timeout_ms = timeout_ms,
        .arena = arena,
        .brokers =
            require_memory(cli, arena_array(arena, cluster->broker_count, sizeof *comparison->brokers)),
        .acl_topic = ANY_TOPIC};
    return comparison;
}

void broker_comparison_free(struct broker_comparison *comparison)
{
    arena_free(comparison->arena);
}

/* ---- asking a broker ---- */

/* Returns NULL if the setting is missing or hidden. */
static const char *shown_value(const struct pst_resource_configs *settings, const char *key)
{
    const struct pst_config_value *value = topic_settings_find(settings, key);

    return value == NULL ? NULL : value->value;
}

static struct topic_cleanup read_topic_cleanup(const struct pst_resource_configs *settings)
{
    const char *policy = shown_value(settings, POLICY_KEY);
    struct topic_cleanup cleanup = {.state = policy != NULL ? TOPIC_READ : TOPIC_UNREADABLE};
    struct mirror_setting mirror;

    if (settings->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) /* it has just been created or deleted */
        return (struct topic_cleanup){.state = TOPIC_ABSENT};
    mirror_setting_parse(str_of(shown_value(settings, MIRROR_SETTING)), &mirror);
    cleanup.is_copy = mirror_stage_is_copy(mirror.stage);
    for (size_t i = 0; policy != NULL && i < CLEANUP_ACTION_COUNT; i++)
        cleanup.does[i] = str_list_has(str_of(policy), str_of(cleanup_words[i]));
    for (size_t i = 0; i < LIMIT_COUNT; i++) {
        const char *limit = shown_value(settings, cleanup_limits[i].key);

        if (limit == NULL || !str_parse_i64(str_of(limit), &cleanup.limits[i]))
            cleanup.state = TOPIC_UNREADABLE;
        else if (cleanup.limits[i] < 0 || !cleanup.does[cleanup_limits[i].action])
            cleanup.limits[i] = NO_LIMIT;
    }
    return cleanup;
}

static bool ask_about_topics(const struct broker_comparison *comparison, int32_t id,
                             struct compared_broker *broker)
{
    const struct pst_topics *topics = comparison->topics;
    struct pst_resource resources[TOPICS_PER_QUERY];
    struct str keys[LIMIT_COUNT + 2] = {STR_LITERAL(POLICY_KEY), STR_LITERAL(MIRROR_SETTING)};
    struct config_query query = {
        .resources = resources, .broker = id, .keys = keys, .key_count = LIMIT_COUNT + 2};
    bool has_responded = true;

    for (size_t i = 0; i < LIMIT_COUNT; i++)
        keys[i + 2] = str_of(cleanup_limits[i].key);
    broker->topics = require_memory(comparison->cli,
                                    arena_array(comparison->arena, topics->count, sizeof *broker->topics));
    for (size_t first = 0; first < topics->count && has_responded; first += query.count) {
        const struct pst_configs *configs;

        query.count = topics->count - first < TOPICS_PER_QUERY ? topics->count - first : TOPICS_PER_QUERY;
        for (size_t i = 0; i < query.count; i++)
            resources[i] = (struct pst_resource){PST_RESOURCE_TOPIC, topics->topics[first + i].name};
        if (admin_query_configs(comparison->cli->client, &query, comparison->timeout_ms, &configs, NULL) != 0)
            return false;
        for (size_t i = 0; i < query.count; i++) {
            pst_err_t code = configs->resources[i].code;

            broker->topics[first + i] = read_topic_cleanup(&configs->resources[i]);
            has_responded &= code == 0 || code == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
                             code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        }
        pst_result_free(configs);
    }
    return has_responded;
}

static enum default_access read_default_access(const struct pst_resource_configs *settings)
{
    const struct pst_config_value *allow = topic_settings_find(settings, ALLOW_KEY);
    const char *authorizer = shown_value(settings, AUTHORIZER_KEY);

    if (settings->code != 0)
        return ACCESS_UNREADABLE;
    if (authorizer == NULL || authorizer[0] == '\0')
        return ACCESS_NO_AUTHORIZER;
    if (allow == NULL)
        return ACCESS_NOT_SET;
    if (allow->value == NULL)
        return ACCESS_HIDDEN;
    return strcmp(allow->value, "true") == 0 ? ACCESS_ALLOWED : ACCESS_DENIED;
}

static bool ask_about_broker(const struct broker_comparison *comparison, int32_t id,
                             struct compared_broker *broker)
{
    char name[16];
    struct str keys[] = {STR_LITERAL(AUTHORIZER_KEY), STR_LITERAL(ALLOW_KEY), STR_LITERAL(OFFSETS_KEY)};
    const struct pst_resource resource = {PST_RESOURCE_BROKER, name};
    const struct config_query query = {.resources = &resource,
                                       .count = 1,
                                       .broker = id,
                                       .keys = keys,
                                       .key_count = sizeof keys / sizeof *keys};
    const struct pst_configs *configs;
    const char *authorizer, *minutes;
    pst_err_t code;

    snprintf(name, sizeof name, "%" PRId32, id);
    if (admin_query_configs(comparison->cli->client, &query, comparison->timeout_ms, &configs, NULL) != 0)
        return false;
    code = configs->resources->code;
    broker->access = read_default_access(configs->resources);
    authorizer = shown_value(configs->resources, AUTHORIZER_KEY);
    if (authorizer != NULL && authorizer[0] != '\0')
        broker->authorizer =
            require_memory(comparison->cli, arena_str_dup(comparison->arena, str_of(authorizer)));
    minutes = shown_value(configs->resources, OFFSETS_KEY);
    if (minutes == NULL || !str_parse_i64(str_of(minutes), &broker->offsets_minutes))
        broker->offsets_minutes = -1;
    pst_result_free(configs);
    return code == 0 || code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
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

        if (comparison->cluster->brokers[i].id != id)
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
        struct cli_sender sender = cli_sender_of(comparison->cli, comparison->timeout_ms);
        struct mirror_status status = {.sender = &sender.base, .arena = comparison->arena};
        struct describe_log_dirs_response response;

        broker->copies_error = mirror_status_request(&status, id, false, &response);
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

void compare_broker_cleanup(struct broker_comparison *comparison, size_t topic, int32_t from, int32_t to,
                            struct broker_difference *ret)
{
    const struct compared_broker *source = find_compared_broker(comparison, from, ret);
    struct compared_broker *target = source == NULL ? NULL : find_compared_broker(comparison, to, ret);
    const char *name = comparison->topics->topics[topic].name;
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
        target->offsets_minutes < source->offsets_minutes)
        note_difference(ret, DIFFERENCE_HARMFUL, OFFSETS_KEY,
                        "broker %" PRId32 " would delete committed offsets that broker %" PRId32
                        " keeps, because its " OFFSETS_KEY " is %" PRId64 " instead of %" PRId64
                        "; put the same value into both files, and restart the broker that you change",
                        to, from, target->offsets_minutes, source->offsets_minutes);
    else if (kept->is_copy || other->is_copy)
        check_copy_protection(comparison, name, to, target, ret);
}

/* ---- access ---- */

/* Returns false if the ACLs cannot be read.  An internal topic holds the state of groups or transactions,
 * which ACLs on topics do not protect. */
static bool has_topic_acls(struct broker_comparison *comparison, size_t topic)
{
    struct pst_acl filter = PST_ACL_FILTER_INIT;
    const struct pst_acls *acls = NULL;

    if (topic == ANY_TOPIC || str_starts_with(str_of(comparison->topics->topics[topic].name), "__"))
        return false;
    if (topic != comparison->acl_topic) {
        filter.resource = PST_ACL_TOPIC;
        filter.pattern = PST_ACL_MATCH;
        filter.name = comparison->topics->topics[topic].name;
        comparison->acl_topic = topic;
        comparison->has_acls =
            pst_describe_acls(comparison->cli->client, &filter, comparison->timeout_ms, &acls, NULL) == 0 &&
            acls->count > 0;
        pst_result_free(acls);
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
    const char *name = topic == ANY_TOPIC ? "the topics" : comparison->topics->topics[topic].name;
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
                            : "Apache Kafka and earlier releases hide its value");
    else if (source->authorizer != NULL && target->authorizer != NULL &&
             strcmp(source->authorizer, target->authorizer) != 0)
        note_difference(ret, DIFFERENCE_UNKNOWN, NULL,
                        "whether the different authorizers of brokers %" PRId32 " and %" PRId32
                        " allow the same (%s and %s)",
                        from, to, source->authorizer, target->authorizer);
}
