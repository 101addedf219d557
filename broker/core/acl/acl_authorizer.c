#include "broker/core/acl/acl_authorizer.h"

#include "broker/core/acl/acl_audit.h"
#include "broker/core/acl/acl_cache.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/metadata/configs/schemas_topic.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "protocol/health_report.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#define SCRATCH_BYTES (1u << 20)

/* ---- reading the current rules ---- */

/* The reader increments the count and then checks that the version is still current. Only then is the
 * control thread certain to see the count before it frees the rules. */
static struct acl_version *pin_rules(struct acl_authorizer *authorizer)
{
    for (;;) {
        unsigned current = atomic_load(&authorizer->current);
        struct acl_version *version = &authorizer->versions[current];

        atomic_fetch_add(&version->readers, 1);
        if (atomic_load(&authorizer->current) == current)
            return version;
        atomic_fetch_sub(&version->readers, 1);
    }
}

static void unpin_rules(struct acl_version *version)
{
    atomic_fetch_sub(&version->readers, 1);
}

static struct acl_authorizer *authorizer_of(const struct authorizer *base)
{
    /* readers update counters and the cache */
    return CONTAINER_OF((uintptr_t)base, struct acl_authorizer, base);
}

/* ---- deciding ---- */

struct principal principal_monitor = {
    .type = {"Broker", 6}, .name = {"penstock-metrics", 16}, .host = {"", 0}, .references = 0};

uint32_t acl_authorizer_ask(const struct authorizer *base, enum acl_question question,
                            const struct principal *principal, enum acl_resource resource, struct str name)
{
    static uint32_t (*const answers[])(const struct acl_rules *, const struct principal *, enum acl_resource,
                                       struct str) = {acl_rules_allowed, acl_rules_granted, acl_rules_denied,
                                                      acl_rules_allowed_on_shared};
    struct acl_authorizer *authorizer = authorizer_of(base);
    struct acl_cache_key key = {atomic_load(&authorizer->generation), principal,
                                (uint16_t)((unsigned)question << 4 | resource), name};
    struct hash128 hash = acl_cache_hash(authorizer->cache, &key);
    struct acl_version *version;
    uint16_t operations;

    if (str_is_null(name)) /* the request omitted an optional name */
        return 0;
    if (principal == &principal_monitor)
        return question == ACL_DENIED ? 0 : ACL_BIT(ACL_DESCRIBE);
    if (!acl_cache_get(authorizer->cache, &hash, &operations)) {
        version = pin_rules(authorizer);
        operations = version->rules == NULL
                         ? 0
                         : (uint16_t)answers[question](version->rules, principal, resource, name);
        unpin_rules(version);
        acl_cache_put(authorizer->cache, &hash, operations);
    }
    return operations;
}

/* The built-in registry's topic has the schemas of all topics, so a wildcard must not lead around a deny. */
static bool is_shared_resource(const struct authorizer *base, enum acl_resource resource, struct str name)
{
    const struct acl_authorizer *authorizer = authorizer_of(base);

    return resource == ACL_TOPIC && str_equal(name, STR_LITERAL(SCHEMAS_TOPIC)) &&
           authorizer->has_marked_schemas && OPTION_NOW(authorizer->options, registry_enable);
}

static uint32_t operations_on(const struct authorizer *base, const struct principal *principal,
                              enum acl_resource resource, struct str name)
{
    return acl_authorizer_ask(base,
                              is_shared_resource(base, resource, name) ? ACL_ALLOWED_ON_SHARED : ACL_ALLOWED,
                              principal, resource, name);
}

static bool allows(const struct authorizer *base, const struct principal *principal,
                   enum acl_operation operation, enum acl_resource resource, struct str name)
{
    return (operations_on(base, principal, resource, name) & ACL_BIT(operation)) != 0;
}

static bool allows_any(const struct authorizer *base, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource)
{
    struct acl_authorizer *authorizer = authorizer_of(base);
    struct acl_cache_key key = {atomic_load(&authorizer->generation), principal,
                                (uint16_t)((unsigned)operation << 8 | resource), str_null()};
    struct hash128 hash = acl_cache_hash(authorizer->cache, &key);
    struct acl_version *version;
    uint16_t allowed;

    if (!acl_cache_get(authorizer->cache, &hash, &allowed)) {
        version = pin_rules(authorizer);
        allowed =
            version->rules != NULL && acl_rules_allow_any(version->rules, principal, operation, resource);
        unpin_rules(version);
        acl_cache_put(authorizer->cache, &hash, allowed);
    }
    return allowed != 0;
}

/* Only a super user is known to pass without a look at each resource. A shared one has rules of its own. */
static bool allows_all(const struct authorizer *base, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource)
{
    struct acl_version *version = pin_rules(authorizer_of(base));
    struct acl_verdict verdict = {.reason = ACL_NO_ENTRY};

    if (version->rules != NULL)
        acl_rules_explain(version->rules, principal, operation, resource, STR_LITERAL("*"), &verdict);
    unpin_rules(version);
    return verdict.allowed && verdict.reason == ACL_SUPER_USER &&
           allows(base, principal, operation, resource, STR_LITERAL(SCHEMAS_TOPIC));
}

static void explain_decision(const struct authorizer *base, const struct acl_rules *rules,
                             const struct acl_action *action, struct acl_verdict *ret)
{
    acl_rules_explain(rules, action->principal, action->operation, action->resource, action->name, ret);
    if (ret->allowed && is_shared_resource(base, action->resource, action->name) &&
        !allows(base, action->principal, action->operation, action->resource, action->name))
        *ret = (struct acl_verdict){.reason = ACL_NO_ENTRY};
}

static void audit(const struct authorizer *base, int16_t api_key, const struct principal *principal,
                  enum acl_operation operation, enum acl_resource resource, struct str name)
{
    struct acl_action action = {api_key, principal, operation, resource, name};
    struct acl_version *version;
    struct acl_verdict verdict;
    unsigned repeated;

    if (!acl_audit_is_due(&action, atomic_load(&authorizer_of(base)->generation),
                          clock_monotonic_us(&real_clock) / 1000000, &repeated))
        return;
    version = pin_rules(authorizer_of(base));
    if (version->rules != NULL)
        explain_decision(base, version->rules, &action, &verdict);
    acl_audit_denial(&action, version->rules == NULL ? NULL : &verdict, repeated);
    unpin_rules(version);
}

static bool keep_acl_string(struct arena *arena, struct str *text)
{
    text->at = arena_str_dup(arena, *text);
    return text->at != NULL;
}

bool acl_authorizer_explain(const struct authorizer *base, const struct principal *principal,
                            enum acl_operation operation, enum acl_resource resource, struct str name,
                            struct arena *arena, struct acl_verdict *ret)
{
    struct acl_version *version = pin_rules(authorizer_of(base));
    bool explained = version->rules != NULL;

    if (explained)
        explain_decision(base, version->rules, &(struct acl_action){-1, principal, operation, resource, name},
                         ret);
    if (explained && ret->reason == ACL_BY_ENTRY)
        explained = keep_acl_string(arena, &ret->entry.name) &&
                    keep_acl_string(arena, &ret->entry.principal) && keep_acl_string(arena, &ret->entry.host);
    unpin_rules(version);
    return explained;
}

/* ---- following the metadata.  Thread: control ---- */

/* Takes ownership of `rules`, which may be NULL. Waits, for a few microseconds at most, for threads that
 * still read the previous version. */
static void publish_rules(struct acl_authorizer *authorizer, struct acl_rules *rules)
{
    unsigned next = 1 - atomic_load(&authorizer->current);
    struct acl_version *version = &authorizer->versions[next];

    while (atomic_load(&version->readers) > 0)
        sched_yield();
    acl_rules_free(version->rules);
    version->rules = rules;
    atomic_store(&authorizer->current, next);
    atomic_fetch_add(&authorizer->generation, 1);
}

static struct acl_rules *rules_without_entries(const struct acl_authorizer *authorizer)
{
    return acl_rules_new(str_of(authorizer->options->super_users),
                         authorizer->options->allow_everyone_if_no_acl_found);
}

static bool add_rule(void *arg, const struct acl *acl)
{
    return acl_rules_add(arg, acl) == PST_OK;
}

/* Returns NULL if out of memory. */
static struct acl_rules *rules_of_image(const struct acl_authorizer *authorizer,
                                        const struct metadata_image *image)
{
    struct acl_rules *rules = rules_without_entries(authorizer);

    if (rules != NULL && metadata_acl_each(image, add_rule, rules))
        return rules;
    acl_rules_free(rules);
    return NULL;
}

static bool changes_entries(const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->record_count; i++) {
        if (metadata_is_acl(&delta->records[i]))
            return true;
    }
    return false;
}

/* Removes the ACLs as they were before the delta or, with `add`, adds them as they are after it. */
static enum pst_status apply_records(struct acl_authorizer *authorizer, struct acl_rules *rules,
                                     const struct metadata_delta *delta, bool add)
{
    enum pst_status status = PST_OK;
    struct acl acl;

    for (unsigned i = 0; i < delta->record_count && status == PST_OK; i++) {
        const struct metadata_record_change *change = &delta->records[i];

        if (!metadata_is_acl(change))
            continue;
        status = metadata_acl_read(add ? change->after : change->before, authorizer->scratch, &acl);
        if (status == PST_NOT_FOUND)
            status = PST_OK;
        else if (status == PST_OK)
            status = add ? acl_rules_add(rules, &acl) : acl_rules_remove(rules, &acl);
    }
    return status;
}

/* The live options follow an image too late for the authorizer. */
static bool image_suspends_acls(const struct acl_authorizer *authorizer, const struct metadata_image *image)
{
    char node[24];
    const char *const resources[] = {node, ""};

    snprintf(node, sizeof node, "%lld", (long long)authorizer->options->node_id);
    for (size_t i = 0; i < sizeof resources / sizeof resources[0]; i++) {
        struct str value =
            metadata_config_get(metadata_configs_find(image, METADATA_RESOURCE_BROKER, str_of(resources[i])),
                                STR_LITERAL(ACLS_SUSPENDED_KEY));

        if (!str_is_null(value))
            return !str_is_word(value, "false");
    }
    return authorizer->is_suspended_by_file;
}

void acl_authorizer_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct acl_authorizer *authorizer = arg;
    const struct acl_rules *old = authorizer->versions[atomic_load(&authorizer->current)].rules;
    bool was_suspended = authorizer->is_suspended;
    struct acl_rules *rules;

    authorizer->has_marked_schemas = schemas_topic_is_marked(image);
    authorizer->is_suspended = authorizer->is_standalone && image_suspends_acls(authorizer, image);
    if (authorizer->is_suspended) {
        if (!was_suspended)
            LOG_ERROR("acl.suspended", "text=\"%s\"", ACLS_SUSPENDED_TEXT);
        publish_rules(authorizer, acl_rules_new(str_of(authorizer->options->super_users), false));
        return;
    }
    if (was_suspended)
        delta = NULL;
    if (delta != NULL && !changes_entries(delta))
        return;
    rules = delta == NULL || old == NULL ? rules_of_image(authorizer, image) : acl_rules_copy(old);
    if (delta != NULL && old != NULL && rules != NULL &&
        (apply_records(authorizer, rules, delta, false) != PST_OK ||
         apply_records(authorizer, rules, delta, true) != PST_OK)) {
        acl_rules_free(rules);
        rules = NULL;
    }
    if (rules == NULL)
        LOG_ERROR("acl.memory",
                  "reason=\"out of memory for the ACLs: every request is denied until an ACL changes or the "
                  "broker restarts\" count=%zu",
                  metadata_acl_count(image));
    publish_rules(authorizer, rules);
}

/* ---- lifecycle ---- */

enum pst_status acl_authorizer_new(const struct broker_options *options, struct acl_authorizer **ret)
{
    struct acl_authorizer *authorizer;

    *ret = NULL;
    if (options->authorizer_class_name[0] == '\0')
        return PST_OK;
    authorizer = calloc(1, sizeof *authorizer);
    if (authorizer == NULL)
        return PST_NOMEM;
    authorizer->base = (struct authorizer){.allows = allows,
                                           .operations = operations_on,
                                           .allows_any = allows_any,
                                           .allows_all = allows_all,
                                           .audit = audit};
    authorizer->options = options;
    authorizer->is_suspended_by_file = options->acls_suspended;
    authorizer->cache = acl_cache_new();
    authorizer->scratch = arena_new(SCRATCH_BYTES);
    authorizer->versions[0].rules = rules_without_entries(authorizer);
    if (authorizer->cache == NULL || authorizer->scratch == NULL || authorizer->versions[0].rules == NULL) {
        acl_authorizer_free(authorizer);
        return PST_NOMEM;
    }
    *ret = authorizer;
    return PST_OK;
}

void acl_authorizer_free(struct acl_authorizer *authorizer)
{
    if (authorizer == NULL)
        return;
    acl_rules_free(authorizer->versions[0].rules);
    acl_rules_free(authorizer->versions[1].rules);
    acl_cache_free(authorizer->cache);
    arena_free(authorizer->scratch);
    free(authorizer);
}
