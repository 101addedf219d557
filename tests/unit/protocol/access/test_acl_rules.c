/* ACL decisions, compared with those of Apache Kafka's StandardAuthorizer and with a linear search. */
#include "protocol/access/acl_rules.h"
#include "tests/harness/c/lines.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <jansson.h>

#define VECTORS "tests/vectors/security/"

/* ---- Kafka's recorded decisions ---- */

static struct str text_at(const json_t *list, size_t index)
{
    const json_t *text = json_array_get(list, index);

    return json_is_null(text) ? str_null() : str_of_bytes(json_string_value(text), json_string_length(text));
}

static int8_t code_at(const json_t *list, size_t index, enum acl_field field)
{
    int code =
        str_equal_text(text_at(list, index), "ANY") ? ACL_ANY : acl_code_of(field, text_at(list, index));

    assert_true(code > 0);
    return (int8_t)code;
}

/* [resource type, pattern, name, principal, host, operation, permission] */
static struct acl acl_of(const json_t *list)
{
    return (struct acl){.resource = code_at(list, 0, ACL_FIELD_RESOURCE),
                        .pattern = code_at(list, 1, ACL_FIELD_PATTERN),
                        .name = text_at(list, 2),
                        .principal = text_at(list, 3),
                        .host = text_at(list, 4),
                        .operation = code_at(list, 5, ACL_FIELD_OPERATION),
                        .permission = code_at(list, 6, ACL_FIELD_PERMISSION)};
}

/* Returns the address in the form of conn_host. */
static struct str host_of(struct str address)
{
    static const char *const hosts[][2] = {
        {"::1", "0:0:0:0:0:0:0:1"}, {"2001:db8::a", "2001:db8:0:0:0:0:0:a"}, {"::ffff:10.0.0.7", "10.0.0.7"}};

    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        if (str_equal_text(address, hosts[i][0]))
            return str_of(hosts[i][1]);
    }
    return address;
}

static struct principal *principal_of(struct str text, struct str address)
{
    const char *colon = memchr(text.at, ':', text.length);
    size_t type_length = (size_t)(colon - text.at);
    struct principal *principal =
        principal_new(str_of_bytes(text.at, type_length),
                      str_of_bytes(colon + 1, text.length - type_length - 1), host_of(address));

    assert_non_null(principal);
    return principal;
}

static struct acl_rules *rules_of(const json_t *set)
{
    const json_t *super_users = json_object_get(set, "super_users");
    struct acl_rules *rules =
        acl_rules_new(str_of(json_string_value(super_users)), json_is_true(json_object_get(set, "open")));
    json_t *entry;
    size_t i;

    assert_non_null(rules);
    json_array_foreach(json_object_get(set, "acls"), i, entry)
    {
        struct acl acl = acl_of(entry);

        assert_int_equal(acl_rules_add(rules, &acl), PST_OK);
        assert_int_equal(acl_rules_add(rules, &acl), PST_EXISTS);
    }
    return rules;
}

/* The decisions were recorded from Kafka 4.3, which compares a subnet as text.  One request depends
 * on that. */
static bool is_allowed_by_subnet(const json_t *set, const json_t *request)
{
    return strcmp(json_string_value(json_object_get(set, "why")), "hosts are compared as text") == 0 &&
           str_equal_text(text_at(request, 0), "User:b");
}

static void decide_as_kafka(char *line, size_t length, void *arg)
{
    json_t *set = json_loadb(line, length, 0, NULL);
    struct acl_rules *rules = rules_of(set);
    json_t *request;
    size_t i;

    json_array_foreach(json_object_get(set, "requests"), i, request)
    {
        struct principal *principal = principal_of(text_at(request, 0), text_at(request, 1));
        enum acl_operation operation = (enum acl_operation)code_at(request, 2, ACL_FIELD_OPERATION);
        enum acl_resource resource = (enum acl_resource)code_at(request, 3, ACL_FIELD_RESOURCE);
        bool allowed = str_equal_text(text_at(request, 5), "ALLOWED") || is_allowed_by_subnet(set, request);
        struct acl_verdict verdict;
        uint32_t operations = acl_rules_allowed(rules, principal, resource, text_at(request, 4));

        acl_rules_explain(rules, principal, operation, resource, text_at(request, 4), &verdict);
        if (((operations & ACL_BIT(operation)) != 0) != allowed || verdict.allowed != allowed)
            fail_msg("%s: request %zu is not %s", json_string_value(json_object_get(set, "why")), i,
                     text_at(request, 5).at);
        principal_unref(principal);
        ++*(unsigned *)arg;
    }
    acl_rules_free(rules);
    json_decref(set);
}

static void decisions_are_those_of_kafka(void **state)
{
    unsigned decisions = 0;

    (void)state;
    assert_int_equal(lines_each(VECTORS "authorize.jsonl.gz", decide_as_kafka, &decisions), 278);
    assert_int_equal(decisions, 1631);
}

static void decide_any_as_kafka(char *line, size_t length, void *arg)
{
    json_t *set = json_loadb(line, length, 0, NULL);
    struct acl_rules *rules = rules_of(set);
    const char *who = json_string_value(json_object_get(set, "principal"));
    const char *host = json_string_value(json_object_get(set, "host"));
    struct principal *principal = principal_of(str_of(who), str_of(host));
    bool allowed = strcmp(json_string_value(json_object_get(set, "result")), "ALLOWED") == 0;

    (void)arg;
    if (acl_rules_allow_any(rules, principal, ACL_WRITE, ACL_TOPIC) != allowed)
        fail_msg("%s", line);
    principal_unref(principal);
    acl_rules_free(rules);
    json_decref(set);
}

static void any_resource_is_decided_as_kafka_does(void **state)
{
    (void)state;
    assert_int_equal(lines_each(VECTORS "authorize-any.jsonl", decide_any_as_kafka, NULL), 18);
}

static void filter_as_kafka(char *line, size_t length, void *arg)
{
    json_t *set = json_loadb(line, length, 0, NULL);
    const json_t *acls = json_object_get(set, "acls");
    json_t *wanted;
    size_t i;

    json_array_foreach(json_object_get(set, "filters"), i, wanted)
    {
        struct str type = str_of(json_string_value(json_object_get(set, "type")));
        struct acl filter = {.resource = (int8_t)acl_code_of(ACL_FIELD_RESOURCE, type),
                             .pattern = code_at(wanted, 0, ACL_FIELD_PATTERN),
                             .name = text_at(wanted, 1),
                             .principal = text_at(wanted, 2),
                             .host = text_at(wanted, 3),
                             .operation = code_at(wanted, 4, ACL_FIELD_OPERATION),
                             .permission = code_at(wanted, 5, ACL_FIELD_PERMISSION)};
        json_t *found = json_array();

        for (size_t k = 0; k < json_array_size(acls); k++) {
            struct acl acl = acl_of(json_array_get(acls, k));

            if (acl_matches_filter(&acl, &filter))
                json_array_append_new(found, json_integer((json_int_t)k));
        }
        if (!json_equal(found, json_array_get(wanted, 6)))
            fail_msg("filter %zu of %s", i, line);
        json_decref(found);
        ++*(unsigned *)arg;
    }
    json_decref(set);
}

static void filters_find_what_kafka_finds(void **state)
{
    unsigned filters = 0;

    (void)state;
    assert_int_equal(lines_each(VECTORS "acl-filters.jsonl", filter_as_kafka, &filters), 3);
    assert_int_equal(filters, 240);
}

/* A later version may know more operations. Their ACLs cover resources as all others do. */
static void an_unknown_operation_closes_an_open_resource(void **state)
{
    struct acl_rules *rules = acl_rules_new(str_null(), true);
    struct principal *alice = principal_of(STR_LITERAL("User:alice"), STR_LITERAL("10.0.0.7"));
    struct acl acls[2];

    (void)state;
    for (int i = 0; i < 2; i++) {
        acls[i] = (struct acl){ACL_TOPIC,  ACL_LITERAL,      (int8_t)(ACL_OPERATION_MAX + 1 + i),
                               ACL_ALLOW,  STR_LITERAL("t"), alice->name,
                               alice->host};
        acls[i].principal = STR_LITERAL("User:alice");
        assert_int_equal(acl_rules_add(rules, &acls[i]), PST_OK);
    }
    for (int i = 0; i < 2; i++) {
        assert_int_equal(acl_rules_allowed(rules, alice, ACL_TOPIC, acls[0].name), 0);
        assert_int_equal(acl_rules_remove(rules, &acls[i]), PST_OK);
    }
    assert_int_equal(acl_rules_remove(rules, &acls[0]), PST_NOT_FOUND);
    assert_true(acl_rules_allowed(rules, alice, ACL_TOPIC, acls[0].name) != 0);
    principal_unref(alice);
    acl_rules_free(rules);
}

static bool may_read_from(const struct acl_rules *rules, const char *address)
{
    struct principal *alice = principal_of(STR_LITERAL("User:alice"), str_of(address));
    bool allowed = (acl_rules_allowed(rules, alice, ACL_TOPIC, STR_LITERAL("t")) & ACL_BIT(ACL_READ)) != 0;
    struct acl_verdict verdict;

    acl_rules_explain(rules, alice, ACL_READ, ACL_TOPIC, STR_LITERAL("t"), &verdict);
    assert_int_equal(verdict.allowed, allowed);
    assert_int_equal(acl_rules_allow_any(rules, alice, ACL_READ, ACL_TOPIC), allowed);
    principal_unref(alice);
    return allowed;
}

static struct acl read_acl(int8_t permission, const char *host)
{
    return (struct acl){ACL_TOPIC,   ACL_LITERAL,      ACL_READ,
                        permission,  STR_LITERAL("t"), STR_LITERAL("User:alice"),
                        str_of(host)};
}

static void a_subnet_holds_its_addresses_and_no_others(void **state)
{
    static const struct {
        const char *host, *address;
        bool holds;
    } rows[] = {
        {"10.0.0.0/8", "10.255.255.255", true},
        {"10.0.0.0/8", "11.0.0.0", false},
        {"10.1.2.200/25", "10.1.2.128", true},
        {"10.1.2.200/25", "10.1.2.127", false},
        {"010.001.0.0/16", "10.1.9.9", true},
        {"10.0.0.7/32", "10.0.0.7", true},
        {"0.0.0.0/0", "192.0.2.1", true},
        {"0.0.0.0/0", "::1", false},
        {"::/0", "10.0.0.7", false},
        {"2001:db8::/32", "2001:db8::a", true},
        {"[2001:DB8::]/33", "2001:db8:8000:0:0:0:0:1", false},
        {"fe80::/10", "fe80:0:0:0:0:0:0:1%2", true},
        {"::1/128", "::1", true},
        {"10.0.0.0/33", "10.0.0.0", false},
        {"10.0.0/8", "10.0.0.0", false},
        {"10.0.0.0/", "10.0.0.0", false},
        {"/", "10.0.0.0", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct acl_rules *rules = acl_rules_new(str_null(), false);
        struct acl acl = read_acl(ACL_ALLOW, rows[i].host);

        assert_int_equal(acl_rules_add(rules, &acl), PST_OK);
        if (may_read_from(rules, rows[i].address) != rows[i].holds)
            fail_msg("%s in %s", rows[i].address, rows[i].host);
        acl_rules_free(rules);
    }
}

static void a_denied_subnet_wins_until_its_entry_is_removed(void **state)
{
    struct acl acls[] = {read_acl(ACL_DENY, "10.1.0.0/16"),  read_acl(ACL_ALLOW, "10.1.0.0/16"),
                         read_acl(ACL_ALLOW, "10.1.0.9/16"), read_acl(ACL_ALLOW, "10.0.0.0/8"),
                         read_acl(ACL_ALLOW, "10.1.0.7"),    read_acl(ACL_ALLOW, "*")};
    struct acl_rules *before = acl_rules_new(str_null(), false), *after;

    (void)state;
    for (size_t i = 0; i < sizeof acls / sizeof acls[0]; i++)
        assert_int_equal(acl_rules_add(before, &acls[i]), PST_OK);
    after = acl_rules_copy(before);
    assert_int_equal(acl_rules_remove(after, &acls[1]), PST_OK);
    assert_false(may_read_from(after, "10.1.0.7"));
    assert_true(may_read_from(after, "10.2.0.7"));
    assert_int_equal(acl_rules_remove(after, &acls[0]), PST_OK);
    assert_true(may_read_from(after, "10.1.0.7"));
    assert_false(may_read_from(before, "10.1.0.7"));
    acl_rules_free(before);
    acl_rules_free(after);
}

/* ---- a linear search through all ACLs ---- */

#define ENTRIES_MAX 60u
#define VERSIONS    4u
#define ROUNDS      5000u

static unsigned pick(unsigned *seed, size_t below)
{
    return (unsigned)rand_r(seed) % (unsigned)below;
}

static const char *const names[] = {"a", "ab", "abc", "b", "ba", "*", "*a", "hardcode", "h", "abcabcabc"};
static const char *const users[] = {"a", "b", "c", "root"};
static const char *const hosts[] = {"10.0.0.1", "10.0.0.2", "*"};
static const int8_t operations[] = {ACL_ALL,           ACL_READ,     ACL_WRITE,  ACL_ALTER,
                                    ACL_ALTER_CONFIGS, ACL_DESCRIBE, ACL_DELETE, ACL_DESCRIBE_CONFIGS};

struct entries {
    struct acl_rules *rules;
    struct acl at[ENTRIES_MAX];
    unsigned count;
};

static struct acl random_entry(unsigned *seed)
{
    static const char *const principals[] = {"User:a", "User:b", "User:c", "User:*", "Group:a"};

    return (struct acl){.resource = pick(seed, 4) > 0 ? ACL_TOPIC : ACL_GROUP,
                        .pattern = pick(seed, 2) > 0 ? ACL_LITERAL : ACL_PREFIXED,
                        .operation = operations[pick(seed, sizeof operations)],
                        .permission = pick(seed, 4) > 0 ? ACL_ALLOW : ACL_DENY,
                        .name = str_of(names[pick(seed, sizeof names / sizeof names[0])]),
                        .principal = str_of(principals[pick(seed, 5)]),
                        .host = str_of(hosts[pick(seed, 3)])};
}

/* Adds or removes one entry, in the rules and in the list. */
static void change_entries(struct entries *entries, bool grow, unsigned *seed)
{
    struct acl acl = random_entry(seed);
    unsigned at = 0;

    if (!grow && entries->count > 0 && pick(seed, 2) > 0)
        acl = entries->at[pick(seed, entries->count)];
    while (at < entries->count && !acl_matches_filter(&entries->at[at], &acl))
        at++;
    if (grow && at < entries->count) {
        assert_int_equal(acl_rules_add(entries->rules, &acl), PST_EXISTS);
    } else if (grow && entries->count < ENTRIES_MAX) {
        assert_int_equal(acl_rules_add(entries->rules, &acl), PST_OK);
        entries->at[entries->count++] = acl;
    } else if (!grow && at == entries->count) {
        assert_int_equal(acl_rules_remove(entries->rules, &acl), PST_NOT_FOUND);
    } else if (!grow) {
        assert_int_equal(acl_rules_remove(entries->rules, &acl), PST_OK);
        entries->at[at] = entries->at[--entries->count];
    }
}

static bool covers(const struct acl *acl, enum acl_resource resource, struct str name)
{
    if (acl->resource != (int8_t)resource)
        return false;
    if (acl->pattern == ACL_PREFIXED)
        return name.length >= acl->name.length && memcmp(name.at, acl->name.at, acl->name.length) == 0;
    return str_equal(acl->name, name) || str_equal_text(acl->name, "*");
}

static bool is_for(const struct acl *acl, const struct principal *principal)
{
    char text[32];

    snprintf(text, sizeof text, "User:%.*s", STR_FORMAT(principal->name));
    return (str_equal_text(acl->principal, text) || str_equal_text(acl->principal, "User:*")) &&
           (str_equal(acl->host, principal->host) || str_equal_text(acl->host, "*"));
}

static bool permits(const struct acl *acl, enum acl_operation operation)
{
    if (acl->operation == ACL_ALL || acl->operation == (int8_t)operation)
        return true;
    if (operation == ACL_DESCRIBE)
        return acl->operation == ACL_READ || acl->operation == ACL_WRITE || acl->operation == ACL_DELETE ||
               acl->operation == ACL_ALTER;
    return operation == ACL_DESCRIBE_CONFIGS && acl->operation == ACL_ALTER_CONFIGS;
}

static bool forbids(const struct acl *acl, enum acl_operation operation)
{
    return acl->operation == ACL_ALL || acl->operation == (int8_t)operation;
}

static bool search(const struct entries *entries, bool open, const struct principal *principal,
                   enum acl_operation operation, enum acl_resource resource, struct str name)
{
    bool covered = false, allowed = false;

    if (str_equal_text(principal->name, "root"))
        return true;
    for (unsigned i = 0; i < entries->count; i++) {
        const struct acl *acl = &entries->at[i];

        if (!covers(acl, resource, name))
            continue;
        covered = true;
        if (!is_for(acl, principal))
            continue;
        if (acl->permission == ACL_DENY && forbids(acl, operation))
            return false;
        allowed |= acl->permission == ACL_ALLOW && permits(acl, operation);
    }
    return allowed || (open && !covered);
}

/* Whether a DENY cancels everything that `allow` grants, or denies every resource. */
static bool is_overruled(const struct entries *entries, const struct principal *principal,
                         enum acl_operation operation, const struct acl *allow)
{
    bool every_name = allow->pattern == ACL_LITERAL && str_equal_text(allow->name, "*");

    for (unsigned i = 0; i < entries->count; i++) {
        const struct acl *acl = &entries->at[i];

        if (acl->permission != ACL_DENY || !is_for(acl, principal) || !forbids(acl, operation))
            continue;
        if (acl->pattern == ACL_LITERAL && str_equal_text(acl->name, "*") && acl->resource == ACL_TOPIC)
            return true;
        if (!every_name && covers(acl, ACL_TOPIC, allow->name) &&
            (acl->pattern == ACL_PREFIXED || allow->pattern == ACL_LITERAL))
            return true;
    }
    return false;
}

static bool search_any(const struct entries *entries, bool open, const struct principal *principal,
                       enum acl_operation operation)
{
    bool allowed = search(entries, open, principal, operation, ACL_TOPIC, STR_LITERAL("hardcode"));

    for (unsigned i = 0; i < entries->count && !allowed; i++) {
        const struct acl *acl = &entries->at[i];

        allowed = acl->permission == ACL_ALLOW && acl->resource == ACL_TOPIC && is_for(acl, principal) &&
                  forbids(acl, operation) && !is_overruled(entries, principal, operation, acl);
    }
    return allowed;
}

/* Checks that the ACL in the verdict exists and gives that decision. */
static void check_verdict(const struct entries *entries, const struct principal *principal,
                          enum acl_operation operation, struct str name, const struct acl_verdict *verdict)
{
    const struct acl *entry = &verdict->entry;
    unsigned at = 0;

    if (verdict->reason != ACL_BY_ENTRY)
        return;
    while (at < entries->count && !acl_matches_filter(&entries->at[at], entry))
        at++;
    assert_true(at < entries->count);
    assert_true(covers(entry, (enum acl_resource)entry->resource, name) && is_for(entry, principal));
    assert_int_equal(entry->permission, verdict->allowed ? ACL_ALLOW : ACL_DENY);
    assert_true(verdict->allowed ? permits(entry, operation) : forbids(entry, operation));
}

static void compare(const struct entries *entries, bool open, unsigned *seed)
{
    enum acl_operation operation = (enum acl_operation)operations[1 + pick(seed, 7)];
    enum acl_resource resource = pick(seed, 4) > 0 ? ACL_TOPIC : ACL_GROUP;
    struct str name = str_of(names[pick(seed, sizeof names / sizeof names[0])]);
    struct principal *principal =
        principal_new(STR_LITERAL("User"), str_of(users[pick(seed, 4)]), str_of(hosts[pick(seed, 2)]));
    bool expected = search(entries, open, principal, operation, resource, name);
    struct acl_verdict verdict;

    assert_int_equal((acl_rules_allowed(entries->rules, principal, resource, name) & ACL_BIT(operation)) != 0,
                     expected);
    acl_rules_explain(entries->rules, principal, operation, resource, name, &verdict);
    assert_int_equal(verdict.allowed, expected);
    check_verdict(entries, principal, operation, name, &verdict);
    assert_int_equal(acl_rules_allow_any(entries->rules, principal, operation, ACL_TOPIC),
                     search_any(entries, open, principal, operation));
    principal_unref(principal);
}

/* Adds and removes ACLs. Earlier copies of the rules, which other threads may still read, must not change. */
static void rules_decide_as_a_search_does(void **state)
{
    unsigned seed = 848;

    (void)state;
    for (int open = 0; open < 2; open++) {
        struct entries *versions = calloc(VERSIONS, sizeof *versions);

        versions[0].rules = acl_rules_new(STR_LITERAL(" User:x; User:root;"), open > 0);
        for (unsigned round = 0; round < ROUNDS; round++) {
            struct entries *newest = &versions[round % VERSIONS];
            struct entries *next = &versions[(round + 1) % VERSIONS];

            acl_rules_free(next->rules);
            *next = *newest;
            next->rules = acl_rules_copy(newest->rules);
            for (unsigned i = 1 + pick(&seed, 5); i > 0; i--)
                change_entries(next, round / 50 % 2 == 0, &seed);
            for (unsigned i = 0; i < VERSIONS; i++) {
                if (versions[i].rules != NULL)
                    compare(&versions[i], open > 0, &seed);
            }
        }
        for (unsigned i = 0; i < VERSIONS; i++)
            acl_rules_free(versions[i].rules);
        free(versions);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decisions_are_those_of_kafka),
        cmocka_unit_test(any_resource_is_decided_as_kafka_does),
        cmocka_unit_test(filters_find_what_kafka_finds),
        cmocka_unit_test(an_unknown_operation_closes_an_open_resource),
        cmocka_unit_test(a_subnet_holds_its_addresses_and_no_others),
        cmocka_unit_test(a_denied_subnet_wins_until_its_entry_is_removed),
        cmocka_unit_test(rules_decide_as_a_search_does),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
