#include "broker/core/acl/acl_audit.h"

#include "broker/core/security/audit.h"
#include "common/os/logged_causes.h"
#include "common/os/logger.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/api.h"

#include <stdio.h>

#define SITES 64u

/* ---- rate limits ---- */

/* Principals are hashed to separate rate limits, so a client that keeps trying new names does not hide
 * other clients' denials. */
static struct logger_site sites[SITES];

static uint64_t principal_hash(const struct principal *principal)
{
    return str_hash(principal->name) ^ str_hash(principal->type) * 3;
}

static uint64_t cause_id(const struct acl_action *action)
{
    return (principal_hash(action->principal) ^ str_hash(action->principal->host) * 5 ^
            str_hash(action->name) * 7) +
           ((uint64_t)action->operation << 8 | (uint64_t)action->resource);
}

bool acl_audit_is_due(const struct acl_action *action, uint64_t generation, int64_t now_s,
                      unsigned *ret_repeated)
{
    return logged_cause_is_due(cause_id(action), generation, now_s, ret_repeated);
}

/* ---- log lines ---- */

struct shown_entry {
    char text[4 * sizeof(struct audit_text)];
};

/* Formats an ACL as "DENY WRITE on TOPIC PREFIXED pay for User:* from *". */
static const char *show_entry(const struct acl *acl, struct shown_entry *ret)
{
    struct audit_text name, principal, host;

    snprintf(ret->text, sizeof ret->text, "%s %s on %s %s %s for %s from %s",
             acl_code_name(ACL_FIELD_PERMISSION, acl->permission),
             acl_code_name(ACL_FIELD_OPERATION, acl->operation),
             acl_code_name(ACL_FIELD_RESOURCE, acl->resource), acl_code_name(ACL_FIELD_PATTERN, acl->pattern),
             audit_escape(acl->name, &name), audit_escape(acl->principal, &principal),
             audit_escape(acl->host, &host));
    return ret->text;
}

static const char *api_name(int16_t key)
{
    const struct api *api = api_find(key);

    return api != NULL ? api->name : key == -1 ? "HTTP" : "unknown";
}

void acl_audit_denial(const struct acl_action *action, const struct acl_verdict *verdict, unsigned repeated)
{
    struct audit_text type, user, name;
    struct shown_entry entry;
    const char *rule = "no entry allows it";

    if (verdict == NULL)
        rule = "there are no rules";
    else if (verdict->reason == ACL_BY_ENTRY)
        rule = show_entry(&verdict->entry, &entry);
    if (LOGGER_INFO > atomic_load_explicit(&logger_level, memory_order_relaxed))
        return;
    logger_event(&sites[principal_hash(action->principal) % SITES], LOGGER_INFO, "acl.refused",
                 "principal=\"%s:%s\" host=%.*s operation=%s resource=%s name=\"%s\" api=%s rule=\"%s\" "
                 "repeated=%u",
                 audit_escape(action->principal->type, &type), audit_escape(action->principal->name, &user),
                 STR_FORMAT(action->principal->host), acl_code_name(ACL_FIELD_OPERATION, action->operation),
                 acl_code_name(ACL_FIELD_RESOURCE, action->resource),
                 str_is_null(action->name) ? "any" : audit_escape(action->name, &name),
                 api_name(action->api_key), rule, repeated);
}

void acl_audit_entry(const struct principal *principal, bool created, const struct acl *acl)
{
    const char *flaw = created && acl->permission == ACL_DENY ? acl_warning(acl) : NULL;
    struct audit_text reason;
    struct shown_entry entry;

    audit_change(principal, created ? "acl.created" : "acl.deleted", "entry=\"%s\"", show_entry(acl, &entry));
    if (flaw != NULL)
        LOG_WARN("acl.flawed", "entry=\"%s\" reason=\"%s\" effect=\"this deny probably closes nothing\"",
                 show_entry(acl, &entry), audit_escape(str_of(flaw), &reason));
}
