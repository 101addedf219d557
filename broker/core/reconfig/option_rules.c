#include "broker/core/reconfig/option_rules.h"

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/options/controller_options.h"
#include "broker/core/options/listener_rules.h"
#include "broker/core/peers/peers.h"
#include "broker/core/reconfig/initial_users.h"
#include "broker/core/reconfig/user_files.h"
#include "broker/core/sasl/logins.h"
#include "broker/core/security/certificates.h"
#include "broker/core/security/node_certificate.h"
#include "common/array_length.h"
#include "common/text/severity.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define REASON_BYTES_MAX 65536

/* ---- constraints between two options ---- */

#define MIN_DEFAULT_MAX(prefix, name)                                                                        \
    {prefix "min." name, prefix "max." name, 1, false}, {prefix "min." name, prefix name, 1, false},         \
    {                                                                                                        \
        prefix name, prefix "max." name, 1, false                                                            \
    }

static const struct option_order orders[] = {
    {"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", 1, false},
    {"log.cleaner.threads", "log.cleaner.dedupe.buffer.size", 1048576, false},
    {"group.min.session.timeout.ms", "group.max.session.timeout.ms", 1, false},
    MIN_DEFAULT_MAX("group.consumer.", "session.timeout.ms"),
    MIN_DEFAULT_MAX("group.consumer.", "heartbeat.interval.ms"),
    MIN_DEFAULT_MAX("group.consumer.", "assignment.interval.ms"),
    {"group.consumer.heartbeat.interval.ms", "group.consumer.session.timeout.ms", 1, true},
    MIN_DEFAULT_MAX("group.share.", "session.timeout.ms"),
    MIN_DEFAULT_MAX("group.share.", "heartbeat.interval.ms"),
    MIN_DEFAULT_MAX("group.share.", "assignment.interval.ms"),
    MIN_DEFAULT_MAX("group.share.", "record.lock.duration.ms"),
    MIN_DEFAULT_MAX("group.share.", "delivery.count.limit"),
    MIN_DEFAULT_MAX("group.share.", "partition.max.record.locks"),
    {"group.share.heartbeat.interval.ms", "group.share.session.timeout.ms", 1, true},
    MIN_DEFAULT_MAX("group.streams.", "session.timeout.ms"),
    MIN_DEFAULT_MAX("group.streams.", "heartbeat.interval.ms"),
    MIN_DEFAULT_MAX("group.streams.", "assignment.interval.ms"),
    {"group.streams.heartbeat.interval.ms", "group.streams.session.timeout.ms", 1, true},
    {"group.streams.num.standby.replicas", "group.streams.max.standby.replicas", 1, false},
};

#define ORDER_COUNT ARRAY_LENGTH(orders)

static bool holds(const struct option_order *order, const struct broker_options *options)
{
    int64_t lesser = options_number(options, options_find(order->lesser)) * order->factor;
    int64_t greater = options_number(options, options_find(order->greater));

    return order->apart ? lesser < greater : lesser <= greater;
}

static bool has_same_number(const char *key, const struct broker_options *a, const struct broker_options *b)
{
    return options_number(a, options_find(key)) == options_number(b, options_find(key));
}

const struct option_order *options_find_contradiction(const struct broker_options *options,
                                                      const struct broker_options *file)
{
    for (size_t i = 0; i < ORDER_COUNT; i++) {
        if (!holds(&orders[i], options) && !(has_same_number(orders[i].lesser, options, file) &&
                                             has_same_number(orders[i].greater, options, file)))
            return &orders[i];
    }
    return NULL;
}

void option_order_explain(const struct option_order *order, const struct broker_options *options,
                          struct buf *out)
{
    int64_t lesser = options_number(options, options_find(order->lesser));
    int64_t greater = options_number(options, options_find(order->greater));

    if (order->factor != 1)
        buf_printf(out, "%s (%" PRId64 ") must be at least %" PRId64 " for each of %s (%" PRId64 ")",
                   order->greater, greater, order->factor, order->lesser, lesser);
    else
        buf_printf(out, "%s (%" PRId64 ") must %s %s (%" PRId64 ")", order->lesser, lesser,
                   order->apart ? "be below" : "not be above", order->greater, greater);
}

/* ---- listeners ---- */

static enum pst_status check_listeners(const struct broker_options *options, struct buf *reason)
{
    struct listener_addresses listeners;
    struct listener_addresses advertised;
    enum pst_status status = listeners_check(options, &listeners, &advertised, reason);

    return status == PST_OK ? listener_rules_check(options, &listeners, reason) : status;
}

/* ---- authorization ---- */

#define AUTHORIZER "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

static enum pst_status check_authorizer(const struct broker_options *options, struct buf *reason)
{
    static const char *const names[] = {"", AUTHORIZER, "kafka.security.authorizer.AclAuthorizer",
                                        "kafka.security.auth.SimpleAclAuthorizer"}; /* its former names */

    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        if (strcmp(options->authorizer_class_name, names[i]) == 0)
            return PST_OK;
    }
    return options_refuse(options, "authorizer.class.name", reason,
                          "the only supported authorizer is " AUTHORIZER);
}

static enum pst_status check_super_users(const struct broker_options *options, struct buf *reason)
{
    struct str user;

    for (struct str rest = str_items(str_of(options->super_users)); str_next_part(&rest, ';', &user);) {
        if (user.length > 0 && memchr(user.at, ':', user.length) == NULL)
            return options_refuse(options, "super.users", reason,
                                  "expected TYPE:NAME, as in User:admin, separated by semicolons");
    }
    return PST_OK;
}

/* ---- other addresses, directories, the kernel ---- */

enum pst_status options_http_listener(const char *text, struct listener_addresses *ret, struct buf *reason)
{
    enum pst_status status;
    char *url;

    if (asprintf(&url, "%s%s", strstr(text, "://") == NULL ? "http://" : "", text) < 0)
        return PST_NOMEM;
    status = listeners_parse(url, ret, reason);
    free(url);
    return status;
}

/* Compares the real paths of two directories, or their names if one does not exist yet. */
static bool is_same_directory(struct str a, struct str b)
{
    char *names[] = {str_dup(a), str_dup(b)};
    char *paths[] = {names[0] == NULL ? NULL : realpath(names[0], NULL),
                     names[1] == NULL ? NULL : realpath(names[1], NULL)};
    bool same = paths[0] != NULL && paths[1] != NULL ? strcmp(paths[0], paths[1]) == 0 : str_equal(a, b);

    for (int i = 0; i < 2; i++) {
        free(names[i]);
        free(paths[i]);
    }
    return same;
}

static enum pst_status check_log_dirs(const struct broker_options *options, struct buf *reason)
{
    struct str dir;
    struct str other;
    unsigned count = 0;

    for (struct str rest = str_items(str_of(options->log_dirs)); str_next_item(&rest, &dir); count++) {
        for (struct str others = rest; str_next_item(&others, &other);) {
            if (is_same_directory(dir, other)) {
                buf_printf(reason, "log.dirs: %.*s is named twice", STR_FORMAT(dir));
                return PST_INVALID;
            }
        }
    }
    if (count <= LOG_DIRS_MAX)
        return PST_OK;
    buf_printf(reason, "log.dirs: more than %u directories", LOG_DIRS_MAX);
    return PST_INVALID;
}

enum pst_status options_check_cordoned(const struct broker_options *options, struct str value,
                                       struct buf *reason)
{
    size_t start = reason->length;
    bool all = str_list_has(value, STR_LITERAL("*"));
    struct str dir;

    for (struct str rest = str_items(value); str_next_item(&rest, &dir);) {
        if (all && !str_equal_text(dir, "*")) {
            buf_append_text(reason, "When cordoned.log.dirs is set to *, it must not contain other values");
            return PST_INVALID;
        }
        if (all || dir.length == 0 || str_list_has(str_of(options->log_dirs), dir))
            continue;
        buf_printf(reason, "%s%.*s",
                   reason->length > start ? ", "
                                          : "All entries in cordoned.log.dirs must be present in log.dirs or "
                                            "log.dir. Missing entries : ",
                   STR_FORMAT(dir));
    }
    return reason->length > start ? PST_INVALID : PST_OK;
}

static enum pst_status check_cordoned(const struct broker_options *options, struct buf *reason)
{
    return options_check_cordoned(options, str_of(options->cordoned_log_dirs), reason);
}

static enum pst_status check_cluster_id(const struct broker_options *options, struct buf *reason)
{
    const char *id = options->cluster_id;
    size_t length = strspn(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.+/=");

    if (length <= CLUSTER_ID_LENGTH_MAX && id[length] == '\0')
        return PST_OK;
    return options_refuse(options, "penstock.cluster.id", reason,
                          "a cluster id (CLUSTER_ID) has at most %d letters, digits and characters of -_.+/=",
                          CLUSTER_ID_LENGTH_MAX);
}

/* Only a socket can tell which algorithms the kernel has. */
static enum pst_status check_congestion_control(const struct broker_options *options, struct buf *reason)
{
    const char *name = options->socket_congestion_control;
    int fd = name[0] == '\0' ? -1 : socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool unknown = fd >= 0 &&
                   setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, name, (socklen_t)strlen(name)) != 0 &&
                   errno == ENOENT;

    if (fd >= 0)
        close(fd);
    return unknown
               ? options_refuse(
                     options, "penstock.socket.congestion.control", reason,
                     "the kernel does not have this algorithm; see net.ipv4.tcp_available_congestion_control")
               : PST_OK;
}

/* ---- entry points ---- */

/* Each check appends its message to `reason`, beginning with the option's key. */
static enum pst_status (*const checks[])(const struct broker_options *options, struct buf *reason) = {
    check_listeners,  check_authorizer,         check_super_users,     check_log_dirs,
    check_cordoned,   check_congestion_control, cluster_options_check, controller_options_check,
    check_cluster_id, initial_users_check,      user_files_check,
};

/* Checks the SASL settings by building the mechanisms and freeing them again. */
static enum pst_status check_sasl_mechanisms(const struct broker_options *options,
                                             const struct listener_addresses *listeners, struct buf *messages)
{
    struct logins *logins;
    enum pst_status status = logins_new(options, listeners, &logins, messages);

    if (status == PST_OK)
        logins_free(logins);
    return status;
}

/* The checks and warnings that make sense only after all other checks have passed. */
static enum pst_status check_working(const struct broker_options *options, struct buf *messages)
{
    struct listener_addresses listeners;
    struct listener_addresses advertised;
    struct buf reason;
    enum pst_status status;

    buf_init(&reason, REASON_BYTES_MAX);
    status = listeners_check(options, &listeners, &advertised, &reason);
    buf_free(&reason);
    if (status == PST_OK)
        status = check_sasl_mechanisms(options, &listeners, messages);
    if (status == PST_OK)
        listener_rules_warn(options, &listeners, messages);
    cluster_options_warn(options, messages);
    return status;
}

enum pst_status options_check_certificates(const struct broker_options *options,
                                           const struct listener_addresses *listeners, bool with_peers,
                                           struct buf *messages)
{
    struct certificates *certificates = NULL;
    enum pst_status status = certificates_new(options, listeners, &certificates, messages);

    if (status == PST_OK && with_peers)
        status = certificates_add_peers(certificates, options, messages);
    if (status == PST_OK)
        status = certificates_check_expiry(certificates, messages);
    certificates_free(certificates);
    return status == PST_OK && with_peers ? node_certificates_check(options, messages) : status;
}

static enum pst_status check_keytabs(const struct broker_options *options,
                                     const struct listener_addresses *listeners, struct buf *messages)
{
    struct logins *logins = NULL;
    enum pst_status status = logins_new(options, listeners, &logins, messages);

    if (status == PST_OK)
        status = logins_open_keytabs(logins, messages);
    logins_free(logins);
    return status;
}

enum pst_status options_check_stores(const struct broker_options *options, struct buf *messages)
{
    struct listener_addresses listeners;
    struct listener_addresses advertised;
    enum pst_status status = listeners_check(options, &listeners, &advertised, messages);

    if (status == PST_OK)
        status = options_check_certificates(options, &listeners, options_join_cluster(options), messages);
    if (status == PST_OK)
        status = check_keytabs(options, &listeners, messages);
    if (status == PST_OK && options_join_cluster(options))
        status = peers_check_logins(options, messages);
    return status;
}

enum pst_status options_check(const struct broker_options *options, struct buf *messages)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < ORDER_COUNT; i++) {
        if (holds(&orders[i], options))
            continue;
        status = PST_INVALID;
        buf_append_text(messages, SEVERITY_ERROR);
        option_order_explain(&orders[i], options, messages);
        buf_put_u8(messages, '\n');
    }
    for (size_t i = 0; i < ARRAY_LENGTH(checks); i++) {
        struct buf reason;
        enum pst_status one;

        buf_init(&reason, REASON_BYTES_MAX);
        one = checks[i](options, &reason);
        if (one != PST_OK) {
            status = one == PST_IO && status != PST_INVALID ? PST_IO : PST_INVALID;
            buf_printf(messages, SEVERITY_ERROR "%.*s\n", STR_FORMAT(buf_view(&reason)));
        }
        buf_free(&reason);
    }
    return status == PST_OK ? check_working(options, messages) : status;
}
