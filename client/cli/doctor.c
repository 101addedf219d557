/* penstock doctor: connects step by step as a client would, and reports the step that fails. */
#include "client/cli/cluster/broker_health.h"
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include "client/cli/core/port.h"
#include "client/cli/core/registry_choice.h"
#include "client/cli/core/registry_settings.h"
#include "common/array_length.h"
#include "common/auth/tls_texts.h"
#include "common/str.h"
#include "protocol/error_codes.h"
#include "protocol/link/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char usage[] =
    "usage: penstock doctor [TOPIC]...\n"
    "\n"
    "Connects step by step as a client would, and reports the first step that fails and what to change:\n"
    "\n"
    "  settings      the settings are consistent, and their files exist\n"
    "  name, port    the host name resolves, and the port is open\n"
    "  protocol      client and broker agree on TLS and SASL\n"
    "  certificate   the broker's certificate is valid for this host, and its CA is trusted\n"
    "  login         the broker accepts the password, the token or the Kerberos ticket\n"
    "  versions      client and broker have API versions in common\n"
    "  advertised    the brokers are reachable at their advertised addresses\n"
    "  disk          no log directory is full, stalled or has failed (shown only if one is)\n"
    "  partitions    no partition is offline or damaged (shown only if one is)\n"
    "  node, store   the other problems and warnings of a broker, such as a certificate near its end\n"
    "  permission    the user can see a topic, or each TOPIC that is named\n"
    "  registry      which schema registry the commands use, and whether it accepts the user\n"
    "\n"
    "It prints one line per step, or with -q only failures, and exits with 1 if a step failed.\n";

static const char examples[] = "  penstock doctor\n"
                               "  penstock doctor -b 127.0.0.1:9092 orders\n";

#define STEP_TEXT_BYTES 1024
#define MISSING_TOPIC   "penstock-doctor-looks-for-nothing"

struct doctor {
    struct cli cli;
    struct addrinfo *found; /* addresses of the current broker */
    struct addrinfo *open;  /* the first of them that accepts a connection */
    bool is_near;           /* the bootstrap broker is on a loopback address */
    bool failed;
};

/* ---- a line for each step ---- */

enum step_outcome { STEP_OK, STEP_WARNING, STEP_FAILED };

static void print_doctor_step(struct doctor *doctor, enum step_outcome outcome, const char *step,
                              const char *text)
{
    static const char *const words[] = {[STEP_OK] = "ok", [STEP_WARNING] = "WARN", [STEP_FAILED] = "FAILED"};
    bool good = outcome != STEP_FAILED;

    doctor->failed |= !good;
    if (good && doctor->cli.quiet)
        return;
    if (doctor->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "step", str_of(step));
        json_put_bool(json, "ok", good);
        if (outcome == STEP_WARNING)
            json_put_bool(json, "warning", true);
        json_put_text(json, "text", str_of(text));
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%-7s%-12s %s\n", words[outcome], step, text);
    }
    fflush(stdout); /* the next step may be slow */
}

PRINTF_LIKE(4, 5)
static void report_step(struct doctor *doctor, bool good, const char *step, const char *format, ...)
{
    char text[STEP_TEXT_BYTES];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    print_doctor_step(doctor, good ? STEP_OK : STEP_FAILED, step, text);
}

static const char *setting(const struct doctor *doctor, const char *key)
{
    return pst_config_get(doctor->cli.config, key);
}

static bool encrypts(const struct doctor *doctor)
{
    return strstr(setting(doctor, "security.protocol"), "SSL") != NULL;
}

static bool client_uses_sasl(const struct doctor *doctor)
{
    return text_starts_with(setting(doctor, "security.protocol"), "SASL_");
}

/* ---- name and port ---- */

static void address_of(const struct addrinfo *address, char text[INET6_ADDRSTRLEN])
{
    text[0] = '\0';
    getnameinfo(address->ai_addr, address->ai_addrlen, text, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST);
}

static bool is_loopback_address(const struct addrinfo *address)
{
    if (address->ai_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)address->ai_addr)->sin6_addr);
    return ntohl(((const struct sockaddr_in *)address->ai_addr)->sin_addr.s_addr) >> 24 == 127;
}

/* Resolves the host and connects to the first address that accepts. If `step` is NULL, reports the steps
 * "name" and "port". Otherwise reports only a failure, under `step`. */
static bool find_port(struct doctor *doctor, const char *step, const char *host, unsigned port,
                      const char *advice)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char service[8], address[INET6_ADDRSTRLEN] = "";
    int code, error = 0;

    if (doctor->found != NULL)
        freeaddrinfo(doctor->found);
    doctor->found = doctor->open = NULL;
    snprintf(service, sizeof service, "%u", port);
    code = getaddrinfo(host, service, &hints, &doctor->found);
    if (code != 0) {
        report_step(doctor, false, step == NULL ? "name" : step, "%s: %s: %s", host, gai_strerror(code),
                    advice != NULL ? advice
                                   : "check the spelling, or try another name of the host or its IP address");
        return false;
    }
    for (struct addrinfo *at = doctor->found; at != NULL && doctor->open == NULL; at = at->ai_next) {
        int fd = port_connect(at);

        address_of(at, address);
        if (fd >= 0) {
            close(fd);
            doctor->open = at;
        } else {
            error = errno;
        }
    }
    if (step == NULL)
        report_step(doctor, true, "name", "%s is %s", host, address);
    if (doctor->open != NULL) {
        if (step == NULL)
            report_step(doctor, true, "port", "%s port %u accepts connections", address, port);
        return true;
    }
    if (advice == NULL)
        advice = error == ECONNREFUSED ? "is the broker running, and is this port in its listeners setting?"
                                       : "is it the right address, and does a firewall let it through?";
    report_step(doctor, false, step == NULL ? "port" : step, "%s port %u: %s: %s", host, port,
                strerror(error), advice);
    return false;
}

/* Finds the first of bootstrap.servers that accepts a connection. */
static bool reach_any(struct doctor *doctor)
{
    const char *at = setting(doctor, "bootstrap.servers");
    struct address address;
    bool reached = false;

    while (!reached && address_next(&at, &address)) {
        char *host = str_dup(address.host);

        reached = host != NULL && find_port(doctor, NULL, host, address.port, NULL);
        free(host);
    }
    if (reached)
        doctor->is_near = is_loopback_address(doctor->open);
    return reached;
}

/* ---- security protocol ---- */

static const char *protocol_name(bool encrypted, bool sasl)
{
    return encrypted ? sasl ? "SASL_SSL" : "SSL" : sasl ? "SASL_PLAINTEXT" : "PLAINTEXT";
}

static bool check_protocol(struct doctor *doctor)
{
    const char *ours = setting(doctor, "security.protocol"), *mechanism = setting(doctor, "sasl.mechanism");
    bool encrypted = encrypts(doctor), sasl;
    struct port_traits port;
    const char *theirs;

    port_probe(doctor->open, encrypted, mechanism, &port);
    if (!port.speaks) {
        encrypted = !encrypted;
        port_probe(doctor->open, encrypted, mechanism, &port);
    }
    if (!port.speaks) {
        report_step(doctor, false, "protocol",
                    "the port does not respond to Kafka requests, with or without TLS; does it belong to "
                    "another program?");
        return false;
    }
    sasl = port.sasl == PORT_SASL_UNKNOWN ? client_uses_sasl(doctor) : port.sasl == PORT_WITH_SASL;
    theirs = protocol_name(encrypted, sasl);
    if (strcmp(theirs, ours) != 0) {
        report_step(doctor, false, "protocol",
                    "this port is %s, with%s SASL: set security.protocol=%s, not %s%s%s",
                    encrypted ? "encrypted" : "not encrypted", sasl ? "" : "out", theirs, ours,
                    port.mechanisms[0] != '\0' ? ", and sasl.mechanism to one of " : "", port.mechanisms);
        return false;
    }
    if (port.sasl == PORT_WITH_SASL && !port.takes_mechanism) {
        report_step(doctor, false, "protocol",
                    "the broker does not offer sasl.mechanism=%s: set it to one of %s", mechanism,
                    port.mechanisms);
        return false;
    }
    report_step(doctor, true, "protocol", "the port also uses %s%s%s", ours, sasl ? ", and " : "",
                sasl ? mechanism : "");
    return true;
}

/* ---- with the client's own settings ---- */

/* Returns advice for the messages of common/auth/tls_reasons.c that contain none. */
static const char *certificate_advice(const char *reason)
{
    static const char *const advice[][2] = {
        {TLS_WRONG_HOST_TEXT, ": use a name that is in the certificate, or give the broker one for this name "
                              "(penstock certs DIRECTORY --host NAME --replace)"},
        {TLS_OURS_EXPIRED_TEXT, ": penstock certs DIRECTORY --client NAME --replace creates a new one"},
        {TLS_EXPIRED_TEXT, ": the broker needs a new one (penstock certs DIRECTORY --replace)"},
        {TLS_UNTRUSTED_TEXT, ": set it to that CA's certificate (ca.pem from penstock certs)"},
        {TLS_CERTIFICATE_WANTED_TEXT, ": penstock certs DIRECTORY --client NAME creates one"},
    };

    for (size_t i = 0; i < ARRAY_LENGTH(advice); i++)
        if (strstr(reason, advice[i][0]) != NULL)
            return advice[i][1];
    return "";
}

/* One request checks the certificate, authentication and API versions. */
static bool greet(struct doctor *doctor)
{
    const struct pst_api_versions *versions;
    const char *user = setting(doctor, "sasl.username");
    struct pst_error error;
    pst_err_t code = pst_api_versions(doctor->cli.client, -1, CLI_CONNECT_MS, &versions, &error);

    if (code == PST_ERR_TLS) {
        report_step(doctor, false, "certificate", "%s%s", error.text, certificate_advice(error.text));
        return false;
    }
    if (encrypts(doctor) && (code == 0 || code == PST_ERR_AUTHENTICATION))
        report_step(doctor, true, "certificate", "it passes the checks that the ssl.* settings require");
    if (code != 0 && cli_is_login_failure(&error)) {
        report_step(doctor, false, "login", "%s", error.text);
        return false;
    }
    if (code != 0) {
        report_step(doctor, false, "versions", "%s", error.text);
        return false;
    }
    if (client_uses_sasl(doctor))
        report_step(doctor, true, "login", "authenticated as %s", user[0] != '\0' ? user : "this user");
    report_step(doctor, true, "versions", "%zu APIs, round trip %.1f ms", versions->count,
                (double)versions->round_trip_us / 1000);
    pst_result_free(versions);
    return true;
}

static void try_advertised(struct doctor *doctor, const struct pst_broker_info *broker)
{
    static const char advice[] = "clients connect to this address, so the broker's advertised.listeners must "
                                 "name one that they can reach";

    if (!find_port(doctor, "advertised", broker->host, (unsigned)broker->port, advice))
        return;
    if (is_loopback_address(doctor->open) && !doctor->is_near)
        report_step(doctor, false, "advertised",
                    "broker %d advertises %s, which resolves to the client's own machine: %s", broker->id,
                    broker->host, advice);
    else
        report_step(doctor, true, "advertised", "broker %d is at %s port %d", broker->id, broker->host,
                    broker->port);
}

static enum step_outcome outcome_of_check(enum health_check check)
{
    return health_check_level(check) < HEALTH_LEVEL_DEGRADED ? STEP_WARNING : STEP_FAILED;
}

static void report_disk_step(void *doctor, const struct judged_broker *broker,
                             const struct describe_log_dirs_response_result *dir, enum health_check check)
{
    char problem[HEALTH_TEXT_BYTES], text[STEP_TEXT_BYTES];

    health_check_describe(check, 1, problem);
    snprintf(text, sizeof text, "broker %d, %.*s: %s", broker->id, STR_FORMAT(dir->log_dir), problem);
    print_doctor_step(doctor, outcome_of_check(check), "disk", text);
}

static void report_detail_step(struct doctor *doctor, const char *step, int32_t broker, struct str check,
                               struct str detail)
{
    char text[STEP_TEXT_BYTES];

    snprintf(text, sizeof text, "broker %d: %.*s", broker, STR_FORMAT(detail));
    print_doctor_step(doctor, outcome_of_check(health_check_named(check)), step, text);
}

static void report_detail_steps(struct doctor *doctor, const struct judged_broker *broker)
{
    const struct describe_log_dirs_response *health = broker->health;

    for (int32_t i = 0; health != NULL && i < health->store_problems_count; i++)
        report_detail_step(doctor, "store", broker->id, health->store_problems[i].check,
                           health->store_problems[i].detail);
    for (int32_t i = 0; health != NULL && i < health->node_problems_count; i++)
        report_detail_step(doctor, "node", broker->id, health->node_problems[i].check,
                           health->node_problems[i].detail);
}

static void check_disks_and_partitions(struct doctor *doctor, const struct pst_cluster *cluster)
{
    static const enum health_check shown[] = {CHECK_NO_LEADER, CHECK_DAMAGED, CHECK_BROKER_SILENT};
    struct arena *arena = arena_new(SIZE_MAX / 2);
    const struct pst_topics *topics = NULL;
    struct cluster_health health = {0};
    char text[HEALTH_TEXT_BYTES];

    if (arena == NULL)
        report_step(doctor, false, "disk", "out of memory");
    else
        health_ask_brokers(&health, &doctor->cli, cluster, arena);
    cluster_health_each_disk(&health, report_disk_step, doctor);
    for (size_t i = 0; i < health.broker_count; i++)
        report_detail_steps(doctor, &health.brokers[i]);
    /* The step `permission` reports a failed request. */
    if (pst_describe_topics(doctor->cli.client, NULL, 0, CLI_CONNECT_MS, &topics, NULL) == 0)
        health_add_topics(&health, topics, NULL, NULL);
    for (size_t i = 0; i < ARRAY_LENGTH(shown); i++) {
        health_report_describe(&health.report, shown[i], text);
        if (health.report.counts[shown[i]] > 0)
            report_step(doctor, false, "partitions", "%s (details: penstock cluster status)", text);
    }
    cluster_health_free(&health);
    pst_result_free(topics);
    arena_free(arena);
}

/* Once the brokers are known to be reachable, it also checks their disks and partitions, as far as the user
 * may describe them. */
static bool check_all_advertised(struct doctor *doctor)
{
    const struct pst_cluster *cluster;
    struct pst_error error;

    if (pst_describe_cluster(doctor->cli.client, CLI_CONNECT_MS, &cluster, &error) != 0) {
        report_step(doctor, false, "advertised", "%s", error.text);
        return false;
    }
    for (size_t i = 0; i < cluster->broker_count; i++)
        try_advertised(doctor, &cluster->brokers[i]);
    if (cluster->broker_count == 0)
        report_step(doctor, false, "advertised",
                    "the broker advertises no address for this listener: add it to advertised.listeners");
    if (!doctor->failed)
        check_disks_and_partitions(doctor, cluster);
    pst_result_free(cluster);
    return !doctor->failed;
}

/* ---- permissions ---- */

/* Describes a topic that does not exist. The broker responds with an authorization error if the user may
 * not see the name, and with an unknown topic otherwise. */
static bool may_see_anything(const struct doctor *doctor)
{
    const char *name = MISSING_TOPIC;
    const struct pst_topics *topics;
    bool may = true;

    if (pst_describe_topics(doctor->cli.client, &name, 1, CLI_CONNECT_MS, &topics, NULL) != 0)
        return false;
    may = topics->count == 0 || topics->topics[0].code != KAFKA_TOPIC_AUTHORIZATION_FAILED;
    pst_result_free(topics);
    return may;
}

static void report_topic_step(struct doctor *doctor, const struct pst_topic_info *topic)
{
    const char *user = setting(doctor, "sasl.username");

    if (topic->code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        report_step(
            doctor, false, "permission",
            "topic %s does not exist, or this user may not see it: penstock acls allow %s read topic %s",
            topic->name, user[0] != '\0' ? user : "USER", topic->name);
    else if (topic->code != 0)
        report_step(doctor, false, "permission", "topic %s: %s", topic->name, pst_err_text(topic->code));
    else
        report_step(doctor, true, "permission", "topic %s is visible", topic->name);
}

static void check_permissions(struct doctor *doctor)
{
    const char *const *names = (const char *const *)doctor->cli.argv;
    const char *user = setting(doctor, "sasl.username");
    const struct pst_topics *topics;
    struct pst_error error;

    if (pst_describe_topics(doctor->cli.client, names, (size_t)doctor->cli.argc, CLI_CONNECT_MS, &topics,
                            &error) != 0) {
        report_step(doctor, false, "permission", "%s", error.text);
        return;
    }
    for (size_t i = 0; i < topics->count && doctor->cli.argc > 0; i++)
        report_topic_step(doctor, &topics->topics[i]);
    if (doctor->cli.argc == 0 && topics->count > 0)
        report_step(doctor, true, "permission", "visible topics: %zu", topics->count);
    else if (doctor->cli.argc == 0 && may_see_anything(doctor))
        report_step(doctor, true, "permission", "there is no topic yet: penstock topics create NAME");
    else if (doctor->cli.argc == 0)
        report_step(
            doctor, false, "permission",
            "this user may not see any topic; a super user can grant access with: penstock acls allow "
            "%s read topic NAME",
            user[0] != '\0' ? user : "USER");
    pst_result_free(topics);
}

/* ---- the schema registry ---- */

/* Most clients use no schemas, so only a registry in the settings gets a warning. */
static void check_schema_registry(struct doctor *doctor)
{
    struct registry_settings settings = *cli_registry_settings();
    enum step_outcome failure = str_of(settings.urls).length > 0 ? STEP_WARNING : STEP_OK;
    char text[STEP_TEXT_BYTES];
    struct buf body, reason;
    int status = 0;

    buf_init(&body, STEP_TEXT_BYTES);
    buf_init(&reason, STEP_TEXT_BYTES);
    cli_choose_registry(&doctor->cli, &settings);
    if (settings.urls == NULL)
        buf_append_str(&reason, str_of(cli_registry_refusal()));
    else if (registry_settings_check(&settings, true, &reason) == PST_OK)
        status = schema_registry_send(&settings, "GET", "/schemas/types", str_null(), &body, &reason);
    if (status != 0 && status != 200)
        buf_printf(&reason, "the registry responds with status %d", status);
    snprintf(text, sizeof text, "this client cannot use schemas: %.*s", STR_FORMAT(buf_view(&reason)));
    if (status == 200) /* a URL may hold a password */
        report_step(doctor, true, "registry", "%s accepts this user",
                    strchr(settings.urls, '@') == NULL ? settings.urls : "schema.registry.url");
    else if (reason.length > 0)
        print_doctor_step(doctor, failure, "registry", text);
    buf_free(&body);
    buf_free(&reason);
}

/* ---- the command ---- */

static int examine(struct doctor *doctor)
{
    struct pst_error error;

    if (cli_new_client(&doctor->cli, &error) != 0) {
        report_step(doctor, false, "settings", "%s", error.text);
        return CLI_FAILED;
    }
    report_step(doctor, true, "settings", "security.protocol=%s, address from %s",
                setting(doctor, "security.protocol"), doctor->cli.address_source);
    if (reach_any(doctor) && check_protocol(doctor) && greet(doctor) && check_all_advertised(doctor))
        check_permissions(doctor);
    if (!doctor->failed)
        check_schema_registry(doctor);
    return doctor->failed ? CLI_FAILED : CLI_OK;
}

static const struct cli_syntax syntax = {.command = "doctor", .usage = usage, .examples = examples};

int cli_doctor(int argc, char **argv)
{
    struct doctor doctor = {.found = NULL};
    int code = cli_read(&doctor.cli, &syntax, argc, argv, &doctor);

    if (code == CLI_OK)
        code = examine(&doctor);
    if (doctor.found != NULL)
        freeaddrinfo(doctor.found);
    cli_end(&doctor.cli);
    return code;
}
