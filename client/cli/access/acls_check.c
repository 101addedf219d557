/* penstock acls check: fetches the ACLs from the broker, and evaluates them with the broker's own
 * authorizer code. */
#include "client/cli/access/acls.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"

#include "common/os/peer_address.h"
#include "protocol/access/acl_rules.h"
#include "protocol/access/topic_name.h"
#include "protocol/error_codes.h"

#include <string.h>
#include <strings.h>

static struct acl rule_of(const struct pst_acl *acl)
{
    return (struct acl){.resource = (int8_t)acl->resource,
                        .pattern = (int8_t)acl->pattern,
                        .operation = (int8_t)acl->operation,
                        .permission = (int8_t)acl->permission,
                        .name = str_of(acl->name),
                        .principal = str_of(acl->principal),
                        .host = str_of(acl->host)};
}

/* The result of the ACLs for one resource name. It does not include the broker's settings that allow more
 * (super.users, allow.everyone.if.no.acl.found), because brokers do not reveal them, as in Kafka. */
struct judgement {
    struct acl_verdict verdict;
    const struct pst_acl *entry; /* the deciding ACL, or NULL */
    bool needs_name;             /* only an ACL that names the schema registry's topic could allow it */
};

/* ---- the built-in registry's topic, which an ACL for * does not always cover ---- */

/* Returns true only if the broker says that the setting lacks this value; a user may not be allowed
 * to ask. */
static bool lacks_setting(const struct cli *cli, struct pst_resource resource, const char *name,
                          const char *wanted)
{
    const struct pst_config_value *value;
    const struct pst_configs *configs;
    bool lacks;

    if (pst_describe_configs(cli->client, &resource, 1, false, false, CLI_TIMEOUT_MS, &configs, NULL) != 0)
        return false;
    value = topic_settings_find(configs->resources, name);
    if (configs->resources->code != 0)
        lacks = configs->resources->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    else
        lacks = value == NULL || value->value == NULL || strcasecmp(value->value, wanted) != 0 ||
                (resource.type == PST_RESOURCE_TOPIC && value->source != PST_SOURCE_TOPIC);
    pst_result_free(configs);
    return lacks;
}

/* Asks what is_owned_schemas_topic does in the broker. In doubt the registry owns the topic, as
 * by default. */
static bool has_built_in_registry(const struct cli *cli)
{
    const struct pst_cluster *cluster;
    char id[16];

    if (lacks_setting(cli, (struct pst_resource){.type = PST_RESOURCE_TOPIC, .name = SCHEMAS_TOPIC},
                      "flush.messages", "1"))
        return false;
    if (pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &cluster, NULL) != 0)
        return true;
    for (size_t i = 0; i < cluster->broker_count; i++) {
        snprintf(id, sizeof id, "%d", cluster->brokers[i].id);
        if (!lacks_setting(cli, (struct pst_resource){.type = PST_RESOURCE_BROKER, .name = id},
                           "penstock.registry.enable", "true")) {
            pst_result_free(cluster);
            return true;
        }
    }
    pst_result_free(cluster);
    return false;
}

/* ---- the check ---- */

static struct judgement judge(const struct cli *cli, const struct acl_rules *rules,
                              const struct principal *principal, int operation, int resource,
                              const char *name, const struct pst_acls *entries)
{
    struct judgement judgement = {.entry = NULL};

    acl_rules_explain(rules, principal, (enum acl_operation)operation, (enum acl_resource)resource,
                      str_of(name), &judgement.verdict);
    if (judgement.verdict.allowed && resource == ACL_TOPIC && strcmp(name, SCHEMAS_TOPIC) == 0 &&
        (acl_rules_allowed_on_shared(rules, principal, ACL_TOPIC, str_of(name)) & ACL_BIT(operation)) == 0 &&
        has_built_in_registry(cli))
        return (struct judgement){.verdict.reason = ACL_NO_ENTRY, .needs_name = true};
    for (size_t i = 0; i < entries->count && judgement.verdict.reason == ACL_BY_ENTRY; i++) {
        struct acl rule = rule_of(&entries->acls[i]);

        if (acl_matches_filter(&rule, &judgement.verdict.entry))
            judgement.entry = &entries->acls[i];
    }
    return judgement;
}

static void print_judgement(const struct acls *acls, const char *name, const struct judgement *judgement)
{
    const char *label = judgement->verdict.allowed ? "allowed" : "denied";

    if (acls->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "name", str_of(name));
        json_put_bool(json, "allowed", judgement->verdict.allowed);
        if (judgement->entry == NULL) {
            json_put_null(json, "entry");
        } else {
            json_open(json, "entry", '{');
            acl_put_json(json, judgement->entry);
            json_close(json, '}');
        }
        json_line_end(stdout);
        return;
    }
    if (acls->cli.argc > 5)
        cli_printf(stdout, "%s: ", name);
    fputs(label, stdout);
    if (judgement->entry != NULL) {
        fputs(" by the entry: ", stdout);
        acl_args_print(judgement->entry, stdout);
        putchar('\n');
    } else if (judgement->needs_name) {
        puts(": * does not cover the schema registry's topic for a user who has a deny on a topic; "
             "allow " SCHEMAS_TOPIC " by name");
    } else {
        puts(": no entry allows it");
    }
}

/* Returns NULL if memory runs out. */
static struct acl_rules *rules_of_entries(const struct pst_acls *entries)
{
    struct acl_rules *rules = acl_rules_new(str_of(""), false);

    for (size_t i = 0; i < entries->count && rules != NULL; i++) {
        struct acl rule = rule_of(&entries->acls[i]);

        if (acl_rules_add(rules, &rule) == PST_NOMEM) {
            acl_rules_free(rules);
            rules = NULL;
        }
    }
    return rules;
}

static int judge_all(const struct acls *acls, const struct acl_args *words, const struct pst_acls *entries)
{
    const char *colon = strchr(words->principal, ':');
    struct principal *principal =
        principal_new(str_of_bytes(words->principal, (size_t)(colon - words->principal)), str_of(colon + 1),
                      str_of(words->host_count > 0 ? words->hosts[0] : ""));
    struct acl_rules *rules = rules_of_entries(entries);
    int operation = __builtin_ctz(words->operations);
    int code = principal == NULL || rules == NULL ? CLI_FAILED : CLI_OK;

    for (int i = 0; i < words->name_count && principal != NULL && rules != NULL; i++) {
        struct judgement judgement =
            judge(&acls->cli, rules, principal, operation, words->resource, words->names[i], entries);

        print_judgement(acls, words->names[i], &judgement);
        if (!judgement.verdict.allowed)
            code = CLI_FAILED;
    }
    if (code != CLI_OK)
        cli_hint(&acls->cli,
                 "the broker's super.users have access regardless, and allow.everyone.if.no.acl.found=true "
                 "opens resources without ACLs to all users");
    acl_rules_free(rules);
    principal_unref(principal);
    return code;
}

int acls_check(void *arg)
{
    struct acls *acls = arg;
    struct pst_acl filter = PST_ACL_FILTER_INIT;
    const struct pst_acls *entries;
    struct acl_args words;
    struct pst_error error;
    int code = acl_args_read(acls, true, &words);

    if (code == CLI_OK && (__builtin_popcount(words.operations) != 1 ||
                           words.operations == 1u << PST_ACL_ALL || words.host_count > 1))
        code = cli_usage(&acls->cli, "check takes one operation and at most one host");
    if (code == CLI_OK && words.host_count == 1 && strcmp(words.hosts[0], "*") != 0 &&
        !peer_host_normalize(words.hosts[0], (char[PEER_HOST_BYTES]){0}))
        code = cli_usage(&acls->cli,
                         "--host %s: expected one address such as 10.0.0.1, not a host name or a subnet",
                         words.hosts[0]);
    if (code == CLI_OK && words.is_queue)
        code = cli_usage(&acls->cli, "check a queue's topics and its group one by one");
    if (code == CLI_OK && !cli_connect(&acls->cli))
        code = CLI_FAILED;
    if (code == CLI_OK &&
        pst_describe_acls(acls->cli.client, &filter, CLI_TIMEOUT_MS, &entries, &error) != 0) {
        acls_report_error(acls, "check", &error);
        code = CLI_FAILED;
    } else if (code == CLI_OK) {
        code = judge_all(acls, &words, entries);
        pst_result_free(entries);
    }
    acl_args_free(&words);
    return code;
}
