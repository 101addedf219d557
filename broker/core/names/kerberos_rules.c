#include "broker/core/names/kerberos_rules.h"

#include "broker/core/names/java_case.h"
#include "broker/core/names/java_regex.h"

#include <stdlib.h>

struct kerberos_rule {
    bool is_default;
    int64_t part_count;
    struct str format;
    struct java_regex *filter;       /* may be NULL */
    struct java_regex *substitution; /* may be NULL */
    bool is_global;
    bool to_lower;
    bool to_upper;
};

struct kerberos_rules {
    char *text; /* the formats point into it */
    size_t count;
    struct kerberos_rule at[];
};

struct kerberos_name {
    struct str parts[3]; /* $0 is the realm */
    int64_t part_count;  /* without the realm */
};

/* ---- parsing ---- */

static bool has_character(struct str text, char character)
{
    return text.length > 0 && memchr(text.at, character, text.length) != NULL;
}

static bool take_part_number(struct str *text, int64_t *ret)
{
    struct str digits = str_of_bytes(text->at, 0);

    while (digits.length < text->length && text->at[digits.length] >= '0' && text->at[digits.length] <= '9')
        digits.length++;
    *text = str_of_bytes(text->at + digits.length, text->length - digits.length);
    return str_parse_i64(digits, ret);
}

static bool has_valid_format(const struct kerberos_rule *rule)
{
    struct str rest = rule->format, literal;
    int64_t index;

    while (str_take_until(&rest, '$', &literal)) {
        if (!take_part_number(&rest, &index) || index > rule->part_count)
            return false;
    }
    return true;
}

/* Each is null if the rule lacks it. */
struct rule_patterns {
    struct str filter, from, to;
};

static bool split_kerberos_rule(struct str text, struct kerberos_rule *rule, struct rule_patterns *patterns)
{
    if (!str_take_prefix(&text, "RULE:[") || !take_part_number(&text, &rule->part_count) ||
        !str_take_prefix(&text, ":") || !str_take_until(&text, ']', &rule->format))
        return false;
    if (str_take_prefix(&text, "(") && !str_take_until(&text, ')', &patterns->filter))
        return false;
    if (str_take_prefix(&text, "s/")) {
        if (!str_take_until(&text, '/', &patterns->from) || !str_take_until(&text, '/', &patterns->to))
            return false;
        rule->is_global = str_take_prefix(&text, "g");
    }
    str_take_prefix(&text, "/");
    rule->to_lower = str_equal_text(text, "L");
    rule->to_upper = str_equal_text(text, "U");
    return text.length == 0 || rule->to_lower || rule->to_upper;
}

static enum pst_status parse_kerberos_rule(struct str text, struct kerberos_rule *rule, struct buf *reason)
{
    struct rule_patterns patterns = {.filter = str_null(), .from = str_null(), .to = str_null()};
    enum pst_status status = PST_OK;

    rule->is_default = str_equal_text(text, "DEFAULT");
    if (rule->is_default)
        return PST_OK;
    if (!split_kerberos_rule(text, rule, &patterns)) {
        buf_append_text(
            reason,
            "expected DEFAULT, or RULE:[N:FORMAT] with an optional (MATCH), s/FROM/TO/g and /L or /U");
        return PST_INVALID;
    }
    if (!has_valid_format(rule)) {
        buf_append_text(reason, "each $ in [N:FORMAT] needs a number from 0 to N");
        return PST_INVALID;
    }
    if (!str_is_null(patterns.filter))
        status = java_regex_new(patterns.filter, STR_LITERAL(""), &rule->filter, reason);
    if (status == PST_OK && !str_is_null(patterns.from))
        status = java_regex_new_strict(patterns.from, patterns.to, &rule->substitution, reason);
    return status;
}

enum pst_status kerberos_rules_new(const char *text, struct kerberos_rules **ret, struct buf *reason)
{
    struct kerberos_rules *rules;
    enum pst_status status;
    struct str item;
    size_t count = 0;

    for (struct str rest = str_of(text); str_next_item(&rest, &item);)
        count++;
    rules = calloc(1, sizeof *rules + count * sizeof rules->at[0]);
    if (rules == NULL)
        return PST_NOMEM;
    rules->text = strdup(text);
    status = rules->text == NULL ? PST_NOMEM : PST_OK;
    for (struct str rest = str_of(rules->text); status == PST_OK && str_next_item(&rest, &item);) {
        status = parse_kerberos_rule(item, &rules->at[rules->count++], reason);
        if (status == PST_INVALID)
            buf_printf(reason, ": \"%.*s\"", STR_FORMAT(item));
    }
    if (status == PST_OK)
        *ret = rules;
    else
        kerberos_rules_free(rules);
    return status;
}

void kerberos_rules_free(struct kerberos_rules *rules)
{
    if (rules == NULL)
        return;
    for (size_t i = 0; i < rules->count; i++) {
        java_regex_free(rules->at[i].filter);
        java_regex_free(rules->at[i].substitution);
    }
    free(rules->text);
    free(rules);
}

/* ---- applying ---- */

static bool is_simple_name(struct str name)
{
    return name.length > 0 && !has_character(name, '/') && !has_character(name, '@');
}

/* A backslash escapes a separator or a control character within a part. */
static bool split_kerberos_name(struct str principal, struct kerberos_name *ret)
{
    struct str local;

    if (has_character(principal, '\\') || !str_take_until(&principal, '@', &local))
        return false;
    ret->parts[0] = principal;
    ret->part_count = str_take_until(&local, '/', &ret->parts[1]) ? 2 : 1;
    ret->parts[ret->part_count] = local;
    return is_simple_name(principal) && !has_character(local, '/');
}

static enum pst_status expand_rule_format(struct str format, const struct kerberos_name *name, struct buf *to)
{
    struct str literal;
    int64_t index;

    while (str_take_until(&format, '$', &literal) && take_part_number(&format, &index)) {
        buf_append_str(to, literal);
        buf_append_str(to, name->parts[index]);
    }
    buf_append_str(to, format);
    return to->status;
}

static enum pst_status append_short_name(const struct kerberos_rule *rule, struct str user, struct buf *to)
{
    if (!is_simple_name(user))
        return PST_INVALID;
    if (rule->to_lower || rule->to_upper)
        return java_change_case(user, rule->to_upper, to);
    buf_append_str(to, user);
    return to->status;
}

static enum pst_status apply_kerberos_rule(const struct kerberos_rule *rule, const struct kerberos_name *name,
                                           struct buf *to)
{
    struct buf expanded, substituted;
    enum pst_status status;

    buf_init(&expanded, to->length_max);
    buf_init(&substituted, to->length_max);
    status = expand_rule_format(rule->format, name, &expanded);
    if (status == PST_OK && rule->filter != NULL)
        status = java_regex_match(rule->filter, buf_view(&expanded));
    if (status == PST_OK && rule->substitution != NULL)
        status = java_regex_replace(rule->substitution, buf_view(&expanded), rule->is_global, &substituted);
    if (status == PST_OK)
        status = append_short_name(rule, buf_view(rule->substitution != NULL ? &substituted : &expanded), to);
    buf_free(&substituted);
    buf_free(&expanded);
    return status;
}

enum pst_status kerberos_rules_apply(const struct kerberos_rules *rules, struct str default_realm,
                                     struct str principal, struct buf *to)
{
    struct kerberos_name name = {.part_count = 0};
    enum pst_status status = PST_NOT_FOUND;

    if (!split_kerberos_name(principal, &name))
        return PST_NOT_FOUND;
    for (size_t i = 0; i < rules->count && status == PST_NOT_FOUND; i++) {
        const struct kerberos_rule *rule = &rules->at[i];

        if (rule->is_default && str_equal(name.parts[0], default_realm))
            status = append_short_name(rule, name.parts[1], to);
        else if (!rule->is_default && rule->part_count == name.part_count)
            status = apply_kerberos_rule(rule, &name, to);
    }
    return status;
}
