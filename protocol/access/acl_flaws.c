#include "protocol/access/acl_flaws.h"

#include "common/os/peer_address.h"
#include "common/subnet.h"
#include "protocol/access/topic_name.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#define READ_AND_MANAGE (ACL_BIT(ACL_READ) | MANAGE)
#define MANAGE                                                                                               \
    (ACL_BIT(ACL_DELETE) | ACL_BIT(ACL_DESCRIBE) | ACL_BIT(ACL_DESCRIBE_CONFIGS) | ACL_BIT(ACL_ALTER_CONFIGS))
#define NEVER_CHECKED "brokers never check for this operation on "

/* Kafka's codes that this broker stores but does not authorize. */
enum { DELEGATION_TOKEN_RESOURCE = 6, USER_RESOURCE = 7, CREATE_TOKENS = 13, DESCRIBE_TOKENS = 14 };

static const struct {
    unsigned operations;
    const char *flaw;
} checked_operations[] = {
    [ACL_TOPIC] = {READ_AND_MANAGE | ACL_BIT(ACL_WRITE) | ACL_BIT(ACL_CREATE) | ACL_BIT(ACL_ALTER),
                   NEVER_CHECKED "a topic, only for read, write, create, delete, alter, describe, "
                                 "describe-configs and alter-configs"},
    [ACL_GROUP] = {READ_AND_MANAGE, NEVER_CHECKED
                   "a group, only for read, delete, describe, describe-configs and alter-configs"},
    [ACL_CLUSTER] = {MANAGE | ACL_BIT(ACL_CREATE) | ACL_BIT(ACL_ALTER) | ACL_BIT(ACL_CLUSTER_ACTION) |
                         ACL_BIT(ACL_IDEMPOTENT_WRITE),
                     NEVER_CHECKED "the cluster, only for create, delete, alter, describe, cluster-action, "
                                   "describe-configs, alter-configs and idempotent-write"},
    [ACL_TXN_ID] = {ACL_BIT(ACL_WRITE) | ACL_BIT(ACL_DESCRIBE) | ACL_BIT(ACL_TWO_PHASE_COMMIT),
                    NEVER_CHECKED "a transactional id, only for write, describe and two-phase-commit"},
    [DELEGATION_TOKEN_RESOURCE] = {ACL_BIT(ACL_DESCRIBE),
                                   NEVER_CHECKED "a delegation token, only for describe"},
    [USER_RESOURCE] = {ACL_BIT(CREATE_TOKENS) | ACL_BIT(DESCRIBE_TOKENS),
                       NEVER_CHECKED "a user, only for create-tokens and describe-tokens"},
};

static bool has_any_character(struct str text, const char *characters)
{
    for (size_t i = 0; i < text.length; i++)
        if (strchr(characters, text.at[i]) != NULL)
            return true;
    return false;
}

static bool is_empty_or_padded(struct str text)
{
    return text.length == 0 || isspace((unsigned char)text.at[0]) ||
           isspace((unsigned char)text.at[text.length - 1]);
}

/* Kafka's plug-ins can have other types of principals. Where there are none, an allow for one does
 * no harm. */
static bool allows_other_type(const struct acl *acl)
{
    struct str name = acl->principal;

    return acl->permission == ACL_ALLOW && has_any_character(name, ":") &&
           (name.length < 4 || strncasecmp(name.at, "User", 4) != 0);
}

/* Here and below, `accepts_odd` passes the names that a user or a group can really have, such as "Lee, Ann".
 */
static const char *acl_principal_flaw(struct str name, bool accepts_odd)
{
    if (!str_take_prefix(&name, "User:") || (name.length >= 5 && strncasecmp(name.at, "User:", 5) == 0))
        return "it would match no user: write User:NAME, with a capital U";
    if (accepts_odd ? name.length == 0 : is_empty_or_padded(name))
        return "the user's name is empty, or begins or ends with a space";
    if (has_any_character(name, "=")) /* a certificate's subject has commas, and may have a star */
        return NULL;
    if (!accepts_odd && has_any_character(name, ",;"))
        return "the users would count as one name: give each its own ACL, or in a file write a list such as "
               "[alice, bob]";
    if (name.length > 1 && str_ends_with(name, "*"))
        return "users' names have no wildcards: use \"*\" alone for all users";
    return NULL;
}

/* The ACLs of topics also guard the schema registry's subjects, which may be paths such
 * as shop/money.proto. */
static bool can_name_topic_or_subject(const struct acl *acl)
{
    if (has_any_character(acl->name, "/"))
        return !has_any_character(acl->name, " ;");
    return topic_name_is_valid(acl->name) ||
           (acl->pattern == ACL_PREFIXED && str_has_prefix(STR_LITERAL(".."), acl->name));
}

static const char *acl_resource_flaw(const struct acl *acl, bool accepts_odd)
{
    bool may_be_odd = accepts_odd && acl->resource != ACL_TOPIC;

    if (acl->resource == ACL_CLUSTER)
        return str_equal(acl->name, ACL_CLUSTER_NAME) ? NULL : "the cluster's name is always kafka-cluster";
    if (acl->resource > ACL_TXN_ID ||
        (acl->pattern == ACL_LITERAL && str_equal_text(acl->name, ACL_EVERY_NAME)))
        return NULL;
    if (!may_be_odd && is_empty_or_padded(acl->name))
        return "a name is empty, or begins or ends with a space";
    if (acl->resource == ACL_TOPIC ? has_any_character(acl->name, "*") : str_ends_with(acl->name, "*"))
        return "names have no wildcards: use \"*\" alone, or a prefix without a star (--prefix, or prefix: "
               "true)";
    if (!may_be_odd && has_any_character(acl->name, ","))
        return "the names would count as one: give them separately, or in a file write a list such as [a, b]";
    return acl->resource != ACL_TOPIC || can_name_topic_or_subject(acl) ? NULL : TOPIC_NAME_RULE;
}

/* Brokers compare addresses as text. */
static const char *acl_host_flaw(struct str host)
{
    char text[PEER_HOST_BYTES], normal[PEER_HOST_BYTES];
    struct subnet subnet;

    if (str_equal_text(host, ACL_EVERYWHERE) || subnet_parse(host, &subnet))
        return NULL;
    snprintf(text, sizeof text, "%.*s", STR_FORMAT(host));
    text[strcspn(text, "%")] = '\0'; /* an IPv6 scope */
    if (!peer_host_normalize(text, normal))
        return "the host must be an address such as 10.0.0.1 or a subnet such as 10.0.0.0/8, not a host name";
    return strcmp(text, normal) == 0
               ? NULL
               : "the host must be written in full and in lower case, as in 0:0:0:0:0:0:0:1";
}

static const char *find_naming_flaw(const struct acl *acl, bool accepts_odd)
{
    const char *flaw = allows_other_type(acl) ? NULL : acl_principal_flaw(acl->principal, accepts_odd);

    if (flaw == NULL)
        flaw = acl_resource_flaw(acl, accepts_odd);
    return flaw != NULL ? flaw : acl_host_flaw(acl->host);
}

static const char *find_acl_flaw(const struct acl *acl, bool accepts_odd)
{
    bool is_known = acl->resource >= ACL_TOPIC && acl->resource <= USER_RESOURCE &&
                    acl->operation > ACL_ALL && acl->operation <= ACL_OPERATION_MAX;

    if (is_known && (checked_operations[acl->resource].operations & ACL_BIT(acl->operation)) == 0)
        return checked_operations[acl->resource].flaw;
    return find_naming_flaw(acl, accepts_odd);
}

const char *acl_naming_flaw(const struct acl *acl)
{
    return find_naming_flaw(acl, false);
}

const char *acl_flaw(const struct acl *acl)
{
    return find_acl_flaw(acl, false);
}

const char *acl_deny_flaw(const struct acl *acl)
{
    return acl->permission == ACL_DENY ? find_acl_flaw(acl, true) : NULL;
}

/* ---- names that are probably not meant ---- */

/* Returns whether `text` begins with one of the spaces and marks that a copy from a web page or a document
 * brings along. */
static bool starts_invisible(struct str text)
{
    static const char *const ranges[][2] = {{"\u00a0", "\u00a0"}, {"\u00ad", "\u00ad"}, {"\u2000", "\u200f"},
                                            {"\u2028", "\u202f"}, {"\u205f", "\u2060"}, {"\u3000", "\u3000"},
                                            {"\ufeff", "\ufeff"}};

    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        size_t length = strlen(ranges[i][0]);

        if (text.length >= length && memcmp(text.at, ranges[i][0], length) >= 0 &&
            memcmp(text.at, ranges[i][1], length) <= 0)
            return true;
    }
    return false;
}

/* Persian and Indic names have joiners between their letters, and Japanese names have a wide space.  `before`
 * is the byte that precedes `text`. */
static bool is_part_of_spelling(unsigned char before, struct str text)
{
    return (str_take_prefix(&text, "\u200c") || str_take_prefix(&text, "\u200d") ||
            str_take_prefix(&text, "\u3000")) &&
           before >= 0x80 && text.length > 0 && (unsigned char)text.at[0] >= 0x80;
}

/* "$Default", "HOST$" and "MSSQL$MAIN" are usual names, so a variable without braces counts only in capitals,
 * and only at the start of a word. */
static bool starts_with_variable(unsigned char before, struct str text)
{
    return str_starts_with(text, "${") || str_starts_with(text, "$(") || str_starts_with(text, "{{") ||
           (!isalnum(before) && text.length > 2 && text.at[0] == '$' && isupper((unsigned char)text.at[1]) &&
            isupper((unsigned char)text.at[2]));
}

const char *acl_name_doubt(struct str name)
{
    for (size_t i = 0; i < name.length; i++) {
        struct str rest = str_of_bytes(name.at + i, name.length - i);
        unsigned char before = i == 0 ? 0 : (unsigned char)name.at[i - 1];

        if (starts_invisible(rest) && !is_part_of_spelling(before, rest))
            return "a name has a no-break space or another invisible character, so it differs from the name "
                   "that you see; type the name again";
        if (str_starts_with(rest, "\u201c") || str_starts_with(rest, "\u2018"))
            return "a name has typographic quotes, which count as part of the name; remove them";
        if (starts_with_variable(before, rest))
            return "a name has a variable, which is not replaced; write the variable's value instead";
    }
    return NULL;
}

const char *acl_doubt(const struct acl *acl)
{
    const char *doubt = acl_name_doubt(acl->principal);

    return doubt != NULL ? doubt : acl_name_doubt(acl->name);
}

const char *acl_warning(const struct acl *acl)
{
    const char *flaw = acl_flaw(acl);

    return flaw != NULL ? flaw : acl_doubt(acl);
}
