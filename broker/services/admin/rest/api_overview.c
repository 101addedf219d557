#include "broker/services/admin/rest/api_overview.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/group_snapshot.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/listeners.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/core/request/health.h"
#include "broker/core/request/peer_calls.h"
#include "broker/core/security/authorizer.h"
#include "broker/core/server/network/socket_server.h"
#include "broker/core/service/store_health.h"
#include "broker/services/admin/access/api_listeners.h"
#include "broker/services/admin/access/api_session.h"
#include "broker/services/admin/rest/api_cluster.h"
#include "broker/services/admin/stats/disks.h"
#include "broker/services/admin/stats/health_checks.h"
#include "broker/services/admin/stats/lag_series.h"
#include "broker/services/admin/stats/series.h"
#include "broker/services/admin/stats/topic_facts.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "common/array_length.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/ops/transactions/holder.h"

#include "msg/list_groups.h"

#define LAG_OF_GROUP "lag:" /* prefix of a series name; the group id follows */

/* Totals over the topics that the user may describe. */
struct topic_sums {
    const struct http_call *call;
    const struct metadata_image *image;
    int64_t topics;
    int64_t queues;
    int64_t partitions;
    int64_t offline;
    int64_t bytes;
};

static bool add_topic(void *arg, const struct metadata_topic *topic)
{
    struct topic_sums *sums = arg;
    struct topic_facts facts;

    if (!api_may(sums->call, ACL_DESCRIBE, ACL_TOPIC, metadata_topic_name(topic)))
        return true;
    facts = topic_facts(sums->call->admin->api->partition_table, topic);
    sums->topics += !topic->internal;
    sums->partitions += topic->internal ? 0 : topic->partition_count;
    sums->queues += !str_is_null(queue_listed_by_topic(sums->image, metadata_topic_name(topic)));
    sums->offline += facts.offline;
    sums->bytes += facts.bytes;
    return true;
}

/* ---- health ---- */

static void put_holder_details(struct http_call *call, const struct cluster_health *health,
                               enum health_check check)
{
    struct http_sender sender = http_sender_of(call, PEER_CALL_MS);
    struct txn_holder holders[HOLDERS_OF_HEALTH_MAX];
    int32_t leaders[HOLDERS_OF_HEALTH_MAX];
    size_t count = holders_of_health(&sender.base, call->arena, health, check, holders, leaders);

    for (size_t i = 0; i < count; i++) {
        struct buf text;

        buf_init(&text, HOLDER_TEXT_BYTES_MAX);
        buf_append_text(&text, "records are held by ");
        holder_describe(&holders[i], "", &text);
        json_open(&call->response_body, NULL, '{');
        json_put_number(&call->response_body, "broker", leaders[i]);
        json_put_text(&call->response_body, "text", buf_view(&text));
        holder_put(&holders[i], &call->response_body);
        json_close(&call->response_body, '}');
        buf_free(&text);
    }
}

static void put_finding_details(struct http_call *call, const struct cluster_health *health,
                                enum health_check check)
{
    json_open(&call->response_body, "details", '[');
    if (check == CHECK_TXN_OPEN || check == CHECK_TXN_HANGING)
        put_holder_details(call, health, check);
    for (size_t i = 0; i < health->broker_count && check != CHECK_PASSED; i++) {
        const struct judged_broker *broker = &health->brokers[i];
        struct str detail = broker_health_detail(broker->health, check);

        if (check == CHECK_BROKER_DOWN && broker->presence == BROKER_IS_DOWN)
            detail = STR_LITERAL("it is down");
        if (check == CHECK_BROKER_SILENT && broker->presence == BROKER_IS_SILENT)
            detail = STR_LITERAL("it does not respond");
        if (str_is_null(detail))
            continue;
        json_open(&call->response_body, NULL, '{');
        json_put_number(&call->response_body, "broker", broker->id);
        json_put_text(&call->response_body, "text", detail);
        json_close(&call->response_body, '}');
    }
    json_close(&call->response_body, ']');
}

static void put_finding(struct http_call *call, const struct cluster_health *health, enum health_check check,
                        const char *level, const char *link, const char *text)
{
    json_open(&call->response_body, NULL, '{');
    json_put_text(&call->response_body, "check",
                  str_of(check == CHECK_PASSED ? NULL : health_check_name(check)));
    put_finding_details(call, health, check);
    json_put_text(&call->response_body, "level", str_of(level));
    json_put_text(&call->response_body, "text", str_of(text));
    json_put_text(&call->response_body, "link", str_of(link));
    json_close(&call->response_body, '}');
}

/* Returns the console page with the details, or NULL. */
static const char *finding_link(enum health_check check, bool standalone)
{
    if (check == CHECK_DIR_FAILED || check == CHECK_DIR_STALLED || check == CHECK_DISK_FULL ||
        check == CHECK_DISK_LOW || check == CHECK_DISK_FILLING || check == CHECK_RECORDS_LOST ||
        check == CHECK_PARTITION_LOST || check == CHECK_PROGRESS_STOPPED)
        return "#/disk";
    if (check == CHECK_REMOTE_MISSING || check == CHECK_BUCKET_TAKEN || check == CHECK_STORE_FAILING ||
        check == CHECK_UPLOAD_BEHIND || check == CHECK_BACKUP_BEHIND || check == CHECK_STRAY_OBJECTS)
        return "#/disk";
    if (check == CHECK_QUEUE_INCOMPLETE || check == CHECK_QUEUE_BLOCKED || check == CHECK_QUEUE_AT_LIMIT)
        return "#/queues";
    if (check == CHECK_MIRROR_STOPPED || check == CHECK_MIRROR_UNPROTECTED || check == CHECK_MIRROR_WAITING ||
        check == CHECK_MIRROR_BEHIND || check == CHECK_MIRROR_INCOMPLETE)
        return "#/mirror";
    if (check == CHECK_CONNECTIONS_REFUSED || check == CHECK_OPEN_FILES_HIGH)
        return "#/connections";
    if (check == CHECK_DISK_LIMIT_EXCEEDED)
        return "#/disk";
    if (check == CHECK_TXN_OPEN)
        return "#/transactions";
    if (check == CHECK_DELIVERY_BLOCKED)
        return "#/topics";
    if (check == CHECK_DAMAGED || check == CHECK_SET_ASIDE || check == CHECK_CLEANUP_PAUSED ||
        check == CHECK_REQUESTS_FAILING || check == CHECK_NO_INODES || check == CHECK_INODES_LOW ||
        check == CHECK_ACLS_SUSPENDED || check == CHECK_METADATA_UNPROTECTED ||
        check == CHECK_STRAY_FOLDERS || check == CHECK_APPLY_FAILED || check == CHECK_REGISTRY_BROKEN ||
        check == CHECK_ACLS_UNENFORCED || check == CHECK_COMPACTION_FAILED || check == CHECK_REMOVAL_FAILED ||
        check == CHECK_DEFAULT_MISSING || check == CHECK_CERTIFICATE_EXPIRING ||
        check == CHECK_CRL_EXPIRING || check == CHECK_RENEWAL_REFUSED || check == CHECK_TOKEN_KEYS_FAILING ||
        check == CHECK_SETTINGS_UNAPPLIED || check == CHECK_SETTINGS_DIFFER ||
        check == CHECK_METADATA_BEHIND || check == CHECK_COMPACTION_BEHIND || check == CHECK_LOG_BLOCKED)
        return NULL;
    return standalone ? "#/topics" : "#/cluster";
}

static void put_health(struct http_call *call)
{
    const struct disk_filler *filler = series_filling_disk(call->series).filler;
    struct health_scan scan;
    struct health_report *report = &scan.health.report;
    bool standalone = metadata_is_standalone(call->admin->api->metadata);
    char text[HEALTH_TEXT_BYTES];

    health_scan_all(call->admin->api, &scan);
    if (!standalone && !scan.knows_voters && report->counts[CHECK_NO_CONTROLLER] == 0)
        report->counts[CHECK_CONTROLLER_DOWN] = api_count_silent_controllers(call);
    json_open(&call->response_body, "health", '[');
    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        if (report->counts[check] == 0)
            continue;
        health_report_describe(report, check, text);
        if (check == CHECK_DISK_FILLING && filler != NULL)
            snprintf(text + strlen(text), sizeof text - strlen(text), ". %s", filler->advice);
        put_finding(call, &scan.health, check, health_check_level(check) == HEALTH_LEVEL_BAD ? "bad" : "warn",
                    finding_link(check, standalone), text);
    }
    if (report->is_incomplete)
        put_finding(
            call, &scan.health, CHECK_PASSED, "warn", standalone ? "#/disk" : "#/cluster",
            standalone
                ? "the free space of a log directory or the age of the backup is not known"
                : "the disks or replicas of a broker could not be checked: see `penstock cluster status`");
    if (health_report_level(report) == HEALTH_LEVEL_OK)
        put_finding(call, &scan.health, CHECK_PASSED, "ok", NULL,
                    standalone ? "all is well"
                               : "all brokers are healthy, and every partition is fully replicated");
    json_close(&call->response_body, ']');
    health_scan_free(&scan);
}

/* ---- overview ---- */

/* Counts the groups that the user may see. Returns -1 if ListGroups fails. */
static int64_t count_listed_groups(struct http_call *call)
{
    struct list_groups_request request;
    struct list_groups_response response;

    if (call->health->has_stalled_dir) /* the coordinator's thread may be stuck */
        return -1;
    message_init(&list_groups_request_schema, &request);
    if (local_client_send(call, API_LIST_GROUPS, 4, &request, &response) != PST_OK ||
        response.error_code != 0 || call->lacks_groups)
        return -1;
    return response.groups_count;
}

static void put_rate(struct http_call *call, const char *name, enum series_id id)
{
    json_put_real(&call->response_body, name, series_latest(call->series, id));
}

static void put_first_steps(struct http_call *call)
{
    static const char *const steps[] = {"penstock topics create orders",
                                        "echo hello | penstock produce -t orders",
                                        "penstock consume orders -o beginning -e"};

    json_open(&call->response_body, "first_steps", '[');
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++)
        json_put_text(&call->response_body, NULL, str_of(steps[i]));
    json_close(&call->response_body, ']');
}

/* Writes this broker's advertised listeners. */
static void put_addresses(struct buf *to, const struct metadata_broker *broker)
{
    json_open(to, "addresses", '[');
    for (unsigned i = 0; broker != NULL && i < broker->endpoint_count; i++) {
        const struct metadata_endpoint *endpoint = &broker->endpoints[i];

        json_open(to, NULL, '{');
        json_put_text(to, "listener", endpoint->name);
        json_put_text(to, "host", endpoint->host);
        json_put_number(to, "port", endpoint->port);
        json_put_text(to, "protocol",
                      str_of(listener_protocol_name((enum listener_protocol)endpoint->security_protocol)));
        json_close(to, '}');
    }
    json_close(to, ']');
}

static void put_last_backup(struct buf *to, const struct api_env *env)
{
    struct store_health store;

    store_health_read(env, &store);
    if (!store.has_backup) {
        json_put_null(to, "backup");
        return;
    }
    json_open(to, "backup", '{');
    json_put_known(to, "time_ms", store.backup_round_ms > 0 ? store.backup_round_ms : -1);
    json_put_known(to, "bytes", store.backup_round_ms > 0 ? store.backup_bytes : -1);
    json_put_bool(to, "is_current", store.backup_age_ms == 0);
    json_close(to, '}');
}

/* Writes the broker-wide fields, which need DESCRIBE on the cluster. */
static void put_cluster(struct http_call *call, const struct metadata_image *image)
{
    struct disks disks = disks_of(call->admin->api->logs);
    struct disk_forecast forecast = series_disk_forecast(call->series);
    struct buf *to = &call->response_body;

    put_health(call);
    json_put_text(to, "hint", str_of(node_hint(call->admin->api, call->arena)));
    api_put_listeners(call);
    put_addresses(to, metadata_broker_find(image, call->admin->api->node_id));
    put_last_backup(to, call->admin->api);
    json_put_number(to, "connections", socket_server_connections(call->admin->network));
    put_rate(call, "written_bytes_per_s", SERIES_WRITTEN_BYTES);
    put_rate(call, "read_bytes_per_s", SERIES_READ_BYTES);
    put_rate(call, "records_per_s", SERIES_RECORDS);
    put_rate(call, "errors_per_s", SERIES_ERRORS);
    put_rate(call, "broker_errors_per_s", SERIES_BROKER_ERRORS);
    json_open(to, "disk", '{');
    json_put_number(to, "total_bytes", disks.total_bytes);
    json_put_number(to, "free_bytes", disks.free_bytes);
    json_put_real(to, "full_in_days", forecast.full_in_days);
    json_put_real(to, "used_bytes_per_s", forecast.used_bytes_per_s);
    json_put_real(to, "log_bytes_per_s", forecast.log_bytes_per_s);
    json_put_text(to, "filled_by", forecast.filler == NULL ? str_null() : str_of(forecast.filler->name));
    json_close(to, '}');
}

static void put_no_cluster(struct buf *to)
{
    static const char *const hidden[] = {
        "hint",          "connections",  "written_bytes_per_s", "read_bytes_per_s",
        "records_per_s", "errors_per_s", "broker_errors_per_s", "disk",
        "listeners",     "http_is_open", "addresses",           "backup"};

    json_open(to, "health", '[');
    json_close(to, ']');
    for (size_t i = 0; i < ARRAY_LENGTH(hidden); i++)
        json_put_null(to, hidden[i]);
}

void handle_get_overview(struct http_call *call)
{
    const struct api_env *env = call->admin->api;
    const struct metadata_image *image = api_image(call);
    struct str user = call->principal->name;
    struct lag_series *lags = api_may_cluster(call, ACL_DESCRIBE) ? series_lags(call->series) : NULL;
    struct topic_sums sums = {.call = call, .image = image};
    struct buf *to = &call->response_body;

    if (image == NULL)
        return;
    metadata_topic_each(image, add_topic, &sums);
    json_open(to, NULL, '{');
    json_put_text(to, "version", STR_LITERAL(PENSTOCK_VERSION));
    json_put_number(to, "node_id", env->node_id);
    json_put_text(to, "cluster_id", str_of(metadata_cluster_id(env->metadata)));
    json_put_known(to, "started_ms", series_started_ms(call->series));
    json_put_number(to, "now_ms", clock_wall_ms(env->clock));
    json_put_bool(to, "alone", metadata_is_standalone(env->metadata));
    json_put_number(to, "topics", sums.topics);
    json_put_number(to, "queues", sums.queues);
    json_put_number(to, "partitions", sums.partitions);
    json_put_number(to, "offline_partitions", sums.offline);
    json_put_number(to, "bytes", sums.bytes);
    json_put_known(to, "groups", count_listed_groups(call));
    json_put_known(to, "groups_behind", lags == NULL ? -1 : lag_series_count_behind(lags));
    json_put_known(to, "groups_with_missed_records", lags == NULL ? -1 : lag_series_count_missed(lags));
    if (api_may_cluster(call, ACL_DESCRIBE))
        put_cluster(call, image);
    else
        put_no_cluster(to);
    json_put_text(to, "user", str_equal_text(user, "ANONYMOUS") ? str_null() : user);
    api_put_login(call);
    json_put_bool(to, "can_write", OPTION_NOW(env->options, http_write));
    json_put_bool(to, "can_create_topics",
                  api_may_cluster(call, ACL_CREATE) ||
                      authorize_any(env->authorizer, call->principal, ACL_CREATE, ACL_TOPIC));
    json_put_bool(to, "can_see_settings", api_may_cluster(call, ACL_DESCRIBE_CONFIGS));
    json_put_bool(to, "shows_records", OPTION_NOW(env->options, http_records));
    json_put_bool(to, "has_mirror", env->options->mirror_source[0] != '\0');
    json_put_bool(to, "has_registry", OPTION_NOW(env->options, registry_enable));
    json_put_bool(to, "uses_other_registry", call->admin->schemas != NULL);
    if (sums.topics == 0)
        put_first_steps(call);
    json_close(to, '}');
    api_respond(call);
}

/* ---- charts ---- */

struct group_visibility {
    const struct http_call *call;
    bool sees_all;
};

static void check_group_topics(void *arg, int32_t index, const struct group *group)
{
    struct group_visibility *visibility = arg;

    (void)index;
    visibility->sees_all = true;
    for (uint32_t i = 0; i < group->offsets.count && visibility->sees_all; i++)
        visibility->sees_all =
            api_may(visibility->call, ACL_DESCRIBE, ACL_TOPIC, group->offsets.topics[i].name);
}

/* A group's series sums all its topics, so the user must be allowed to describe each of them. */
static bool may_see_lag_series(const struct http_call *call, struct str group)
{
    struct group_visibility visibility = {.call = call};

    if (api_may_cluster(call, ACL_DESCRIBE))
        return true;
    group_snapshot_named(call->admin->api->groups, &group, 1, check_group_topics, &visibility);
    return visibility.sees_all;
}

/* Returns the number of values. Returns -1, and ends the call, if the series does not exist or the user is
 * not authorized. */
static int read_named_series(struct http_call *call, struct str name, unsigned steps, double to[SERIES_STEPS])
{
    const struct str lag = STR_LITERAL(LAG_OF_GROUP);
    struct lag_series *lags = series_lags(call->series);
    int id = series_find(name);
    int64_t from_ms;

    if (name.length > lag.length && memcmp(name.at, lag.at, lag.length) == 0) {
        struct str group = str_of_bytes(name.at + lag.length, name.length - lag.length);

        if (!api_require(call, ACL_DESCRIBE, ACL_GROUP, group))
            return -1;
        return lags == NULL || !may_see_lag_series(call, group)
                   ? 0
                   : (int)lag_series_read(lags, group, steps, to);
    }
    if (!api_require_cluster(call, ACL_DESCRIBE))
        return -1;
    if (id >= 0)
        return (int)series_read(call->series, (enum series_id)id, steps, to, &from_ms);
    http_problem(call, 400, NULL, "names", "names: there is no series '%.*s'", STR_FORMAT(name));
    return -1;
}

/* Pads the front with nulls, so that all series have the same length. */
static bool put_series(struct http_call *call, struct str name, unsigned steps)
{
    double values[SERIES_STEPS];
    int count = read_named_series(call, name, steps, values);

    if (count < 0)
        return false;
    json_open_named(&call->response_body, name, '[');
    for (unsigned i = (unsigned)count; i < steps; i++)
        json_put_null(&call->response_body, NULL);
    for (int i = 0; i < count; i++)
        json_put_real(&call->response_body, NULL, values[i]);
    json_close(&call->response_body, ']');
    return true;
}

/* `names` is a comma-separated list, or a single "lag:GROUP", because a group id may contain commas. */
static bool put_all_series(struct http_call *call, struct str names, unsigned steps)
{
    const struct str lag = STR_LITERAL(LAG_OF_GROUP);
    struct str name;

    if (names.length > lag.length && memcmp(names.at, lag.at, lag.length) == 0)
        return put_series(call, names, steps);
    names = str_items(names);
    while (str_next_item(&names, &name)) {
        if (!put_series(call, name, steps))
            return false;
    }
    return true;
}

void handle_get_series(struct http_call *call)
{
    double values[SERIES_STEPS];
    int64_t minutes;
    int64_t from_ms;
    unsigned steps;

    if (!api_number(call, "minutes", 60, 1, 60, &minutes))
        return;
    steps = series_read(call->series, SERIES_CONNECTIONS, (unsigned)minutes * 60 / SERIES_STEP_S, values,
                        &from_ms);
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "series", '{');
    for (unsigned i = 0; i < call->query.count; i++) {
        if (str_equal_text(call->query.at[i].name, "names") &&
            !put_all_series(call, call->query.at[i].value, steps))
            return;
    }
    json_close(&call->response_body, '}');
    json_put_number(&call->response_body, "step_s", SERIES_STEP_S);
    json_put_known(&call->response_body, "from_ms", steps == 0 ? -1 : from_ms);
    json_close(&call->response_body, '}');
    api_respond(call);
}
