#include "protocol/access/acl_rules.h"

#include "protocol/access/acl_index.h"
#include "protocol/access/redrive_group.h"

#include <stdlib.h>

#define EVERY_OPERATION UINT32_MAX

struct acl_rules {
    struct acl_index index; /* has counts_all set if the rules are open */
    struct str super_users;
};

struct acl_rules *acl_rules_new(struct str super_users, bool open)
{
    struct acl_rules *rules = malloc(sizeof *rules);

    if (rules == NULL)
        return NULL;
    acl_index_init(&rules->index, open);
    rules->super_users = super_users;
    return rules;
}

struct acl_rules *acl_rules_copy(const struct acl_rules *rules)
{
    struct acl_rules *copy = malloc(sizeof *copy);

    if (copy == NULL)
        return NULL;
    acl_index_copy(&copy->index, &rules->index);
    copy->super_users = rules->super_users;
    return copy;
}

void acl_rules_free(struct acl_rules *rules)
{
    if (rules != NULL)
        acl_index_drop(&rules->index);
    free(rules);
}

enum pst_status acl_rules_add(struct acl_rules *rules, const struct acl *acl)
{
    return acl_index_add(&rules->index, acl);
}

enum pst_status acl_rules_remove(struct acl_rules *rules, const struct acl *acl)
{
    return acl_index_remove(&rules->index, acl);
}

/* ---- deciding for one resource ---- */

static bool is_super_user(const struct acl_rules *rules, const struct principal *principal)
{
    struct str type = principal->type;
    struct str left = rules->super_users;
    struct str user;

    while (str_next_part(&left, ';', &user)) {
        if (user.length == type.length + 1 + principal->name.length &&
            memcmp(user.at, type.at, type.length) == 0 && user.at[type.length] == ':' &&
            memcmp(user.at + type.length + 1, principal->name.at, principal->name.length) == 0)
            return true;
    }
    return false;
}

/* Whether every principal may use the resource because no ACL covers it. */
static bool is_open(const struct acl_rules *rules, enum acl_resource resource, struct str name)
{
    return rules->index.counts_all && !acl_index_covers(&rules->index, resource, name);
}

/* Returns the operations that an ALLOW for `operations` permits, including implied ones. */
static uint32_t all_allowed(uint32_t operations)
{
    const uint32_t describing =
        ACL_BIT(ACL_READ) | ACL_BIT(ACL_WRITE) | ACL_BIT(ACL_DELETE) | ACL_BIT(ACL_ALTER);

    if ((operations & ACL_BIT(ACL_ALL)) != 0)
        return EVERY_OPERATION;
    if ((operations & describing) != 0)
        operations |= ACL_BIT(ACL_DESCRIBE);
    if ((operations & ACL_BIT(ACL_ALTER_CONFIGS)) != 0)
        operations |= ACL_BIT(ACL_DESCRIBE_CONFIGS);
    return operations;
}

/* Returns the operations that a DENY for `operations` forbids. */
static uint32_t all_denied(uint32_t operations)
{
    return (operations & ACL_BIT(ACL_ALL)) != 0 ? EVERY_OPERATION : operations;
}

/* The operations of the ACLs that apply to a principal and cover a resource. */
struct covering_operations {
    uint32_t allowed;
    uint32_t allowed_by_name; /* not by "*" */
    uint32_t denied;
};

static struct covering_operations find_covering(const struct acl_rules *rules,
                                                const struct principal *principal, enum acl_resource resource,
                                                struct str name)
{
    struct covering_operations found = {0};
    const struct acl_grantee **grantees;
    const struct acl_grant *grant;
    unsigned count;

    if (is_super_user(rules, principal))
        return (struct covering_operations){
            .allowed = EVERY_OPERATION, .allowed_by_name = EVERY_OPERATION, .denied = 0};
    grantees = acl_index_find(&rules->index, principal, resource, &count);
    for (unsigned i = 0; i < count; i++) {
        for (unsigned cursor = 0; (grant = acl_next_covering(grantees[i], name, &cursor)) != NULL;) {
            found.allowed |= grant->allowed;
            found.allowed_by_name |= str_equal_text(grant->name, ACL_EVERY_NAME) ? 0u : grant->allowed;
            found.denied |= grant->denied;
        }
    }
    free(grantees);
    return found;
}

static uint32_t allowed_and_not_denied(struct covering_operations found)
{
    return all_allowed(found.allowed) & ~all_denied(found.denied);
}

/* Returns the operations on a redrive's group that the ACLs of its topics allow. */
static uint32_t allowed_by_redriven_topics(const struct acl_rules *rules, const struct principal *principal,
                                           struct str group, struct str *ret_dead_letter_topic)
{
    uint32_t on_letters, on_topic;
    struct str topic;

    if (!redrive_group_parse(group, ret_dead_letter_topic, &topic))
        return 0;
    on_letters = allowed_and_not_denied(find_covering(rules, principal, ACL_TOPIC, *ret_dead_letter_topic));
    on_topic = allowed_and_not_denied(find_covering(rules, principal, ACL_TOPIC, topic));
    if ((on_topic & ACL_BIT(ACL_WRITE)) != 0)
        return on_letters & (ACL_BIT(ACL_READ) | ACL_BIT(ACL_DELETE) | ACL_BIT(ACL_DESCRIBE));
    return on_letters & on_topic & ACL_BIT(ACL_DESCRIBE);
}

uint32_t acl_rules_allowed(const struct acl_rules *rules, const struct principal *principal,
                           enum acl_resource resource, struct str name)
{
    struct covering_operations found = find_covering(rules, principal, resource, name);
    struct str topic;

    if ((found.allowed | found.denied) == 0 && is_open(rules, resource, name))
        return EVERY_OPERATION;
    if (resource == ACL_GROUP)
        found.allowed |= allowed_by_redriven_topics(rules, principal, name, &topic);
    return allowed_and_not_denied(found);
}

uint32_t acl_rules_granted(const struct acl_rules *rules, const struct principal *principal,
                           enum acl_resource resource, struct str name)
{
    return all_allowed(find_covering(rules, principal, resource, name).allowed);
}

uint32_t acl_rules_denied(const struct acl_rules *rules, const struct principal *principal,
                          enum acl_resource resource, struct str name)
{
    return all_denied(find_covering(rules, principal, resource, name).denied);
}

/* ---- deciding for a shared resource ---- */

static bool add_denied_operations(void *denied, void *grant)
{
    *(uint32_t *)denied |= ((const struct acl_grant *)grant)->denied;
    return true;
}

static uint32_t denied_anywhere(const struct acl_rules *rules, const struct principal *principal,
                                enum acl_resource resource)
{
    unsigned count;
    const struct acl_grantee **grantees = acl_index_find(&rules->index, principal, resource, &count);
    uint32_t denied = 0;

    for (unsigned i = 0; i < count; i++) {
        persistent_map_each(&grantees[i]->literals, add_denied_operations, &denied);
        persistent_map_each(&grantees[i]->prefixes, add_denied_operations, &denied);
    }
    free(grantees);
    return all_denied(denied);
}

uint32_t acl_rules_allowed_on_shared(const struct acl_rules *rules, const struct principal *principal,
                                     enum acl_resource resource, struct str name)
{
    uint32_t kept = ACL_BIT(ACL_DESCRIBE) | ACL_BIT(ACL_DESCRIBE_CONFIGS) |
                    all_allowed(find_covering(rules, principal, resource, name).allowed_by_name);
    uint32_t closed = is_open(rules, resource, name) && acl_index_has_any(&rules->index, resource)
                          ? EVERY_OPERATION
                          : denied_anywhere(rules, principal, resource);

    if (closed == 0)
        kept = EVERY_OPERATION;
    else if ((closed & (ACL_BIT(ACL_READ) | ACL_BIT(ACL_DESCRIBE))) == 0)
        kept |= ACL_BIT(ACL_READ);
    return acl_rules_allowed(rules, principal, resource, name) & kept;
}

/* ---- explaining a decision ---- */

/* Returns which of a grant's `operations` permits or forbids the requested one. */
static int8_t deciding_operation(uint32_t operations, enum acl_operation requested)
{
    int8_t operation = ACL_READ;

    if ((operations & ACL_BIT(requested)) != 0)
        return (int8_t)requested;
    if ((operations & ACL_BIT(ACL_ALL)) != 0)
        return ACL_ALL;
    while ((all_allowed(operations & ACL_BIT(operation)) & ACL_BIT(requested)) == 0)
        operation++;
    return operation;
}

static void set_deciding_acl(const struct acl_grantee *grantee, const struct acl_grant *grant,
                             enum acl_permission permission, enum acl_operation requested,
                             struct acl_verdict *ret)
{
    ret->allowed = permission == ACL_ALLOW;
    ret->reason = ACL_BY_ENTRY;
    ret->entry.pattern = grant->pattern;
    ret->entry.permission = (int8_t)permission;
    ret->entry.operation =
        deciding_operation(permission == ACL_ALLOW ? grant->allowed : grant->denied, requested);
    ret->entry.name = grant->name;
    ret->entry.principal = grantee->principal;
    ret->entry.host = grantee->host;
}

void acl_rules_explain(const struct acl_rules *rules, const struct principal *principal,
                       enum acl_operation operation, enum acl_resource resource, struct str name,
                       struct acl_verdict *ret)
{
    const struct acl_grantee **grantees;
    const struct acl_grant *grant;
    struct str topic;
    unsigned count;

    *ret = (struct acl_verdict){.allowed = is_super_user(rules, principal),
                                .reason = ACL_SUPER_USER,
                                .entry.resource = (int8_t)resource};
    if (ret->allowed)
        return;
    ret->reason = ACL_NO_ENTRY;
    grantees = acl_index_find(&rules->index, principal, resource, &count);
    for (unsigned i = 0; i < count; i++) {
        for (unsigned cursor = 0; (grant = acl_next_covering(grantees[i], name, &cursor)) != NULL;) {
            if ((all_denied(grant->denied) & ACL_BIT(operation)) != 0) {
                set_deciding_acl(grantees[i], grant, ACL_DENY, operation, ret);
                free(grantees);
                return;
            }
            if (!ret->allowed && (all_allowed(grant->allowed) & ACL_BIT(operation)) != 0)
                set_deciding_acl(grantees[i], grant, ACL_ALLOW, operation, ret);
        }
    }
    free(grantees);
    if (!ret->allowed)
        ret->allowed = is_open(rules, resource, name);
    if (!ret->allowed && resource == ACL_GROUP &&
        (allowed_by_redriven_topics(rules, principal, name, &topic) & ACL_BIT(operation)) != 0)
        acl_rules_explain(rules, principal, operation, ACL_TOPIC, topic, ret);
}

/* ---- deciding for any resource ---- */

struct any_resource_query {
    const struct acl_grantee **grantees;
    unsigned count;
    uint32_t wanted; /* the operation itself and ACL_ALL: nothing is implied here */
};

static bool is_denied(const struct persistent_map *grants, struct str name, uint32_t wanted)
{
    const struct acl_grant *grant = persistent_map_find(grants, name);

    return grant != NULL && (grant->denied & wanted) != 0;
}

/* Whether a DENY cancels everything that the grant allows. */
static bool is_overruled(const struct any_resource_query *query, const struct acl_grant *grant)
{
    struct str name = grant->name;

    for (unsigned i = 0; i < query->count; i++) {
        const struct acl_grantee *grantee = query->grantees[i];

        if (grant->pattern == ACL_LITERAL && is_denied(&grantee->literals, name, query->wanted))
            return true;
        for (unsigned k = 0; k < grantee->length_count && grantee->lengths[k].length <= name.length; k++) {
            if (is_denied(&grantee->prefixes, str_of_bytes(name.at, grantee->lengths[k].length),
                          query->wanted))
                return true;
        }
    }
    return false;
}

/* Returns true to continue the search. */
static bool gives_nothing(void *arg, void *value)
{
    const struct any_resource_query *query = arg;
    const struct acl_grant *grant = value;

    return (grant->allowed & query->wanted) == 0 || is_overruled(query, grant);
}

static bool gives_any(struct any_resource_query *query)
{
    bool found = false;

    for (unsigned i = 0; i < query->count; i++) {
        const struct acl_grant *grant =
            persistent_map_find(&query->grantees[i]->literals, STR_LITERAL(ACL_EVERY_NAME));

        if (grant != NULL && (grant->denied & query->wanted) != 0)
            return false;
        found |= grant != NULL && (grant->allowed & query->wanted) != 0;
    }
    for (unsigned i = 0; i < query->count && !found; i++)
        found = !persistent_map_each(&query->grantees[i]->literals, gives_nothing, query) ||
                !persistent_map_each(&query->grantees[i]->prefixes, gives_nothing, query);
    return found;
}

bool acl_rules_allow_any(const struct acl_rules *rules, const struct principal *principal,
                         enum acl_operation operation, enum acl_resource resource)
{
    struct any_resource_query query = {.wanted = ACL_BIT(operation) | ACL_BIT(ACL_ALL)};
    bool found;

    /* Kafka first checks a resource with this name, which handles super users and open rules. */
    if ((acl_rules_allowed(rules, principal, resource, STR_LITERAL("hardcode")) & ACL_BIT(operation)) != 0)
        return true;
    query.grantees = acl_index_find(&rules->index, principal, resource, &query.count);
    found = gives_any(&query);
    free(query.grantees);
    return found;
}
