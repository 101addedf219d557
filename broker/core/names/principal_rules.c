#include "broker/core/names/principal_rules.h"

#include "broker/core/names/java_case.h"
#include "broker/core/names/java_regex.h"

#include <stdlib.h>

#define RULES_MAX 100u

struct principal_rule {
    struct java_regex *regex; /* NULL for DEFAULT */
    char letters;             /* L, U or 0 */
};

struct principal_rules {
    struct principal_rule at[RULES_MAX];
    unsigned count;
};

/* ---- parsing ---- */

static void skip_rule_blanks(struct str *text)
{
    while (text->length > 0 && strchr(" \t\n\v\f\r", *text->at) != NULL)
        *text = str_of_bytes(text->at + 1, text->length - 1);
}

/* Takes everything up to the first unescaped slash. */
static bool take_up_to_slash(struct str *text, struct str *ret)
{
    for (size_t i = 0; i < text->length; i++) {
        if (text->at[i] == '/') {
            *ret = str_of_bytes(text->at, i);
            *text = str_of_bytes(text->at + i + 1, text->length - i - 1);
            return true;
        }
        if (text->at[i] == '\\') /* skips the escaped character */
            i++;
    }
    return false;
}

static enum pst_status take_rule(struct str *text, struct principal_rule *ret, struct buf *reason)
{
    struct str pattern, replacement;

    *ret = (struct principal_rule){0};
    if (str_take_prefix(text, "DEFAULT"))
        return PST_OK;
    if (!str_take_prefix(text, "RULE:") || !take_up_to_slash(text, &pattern) ||
        !take_up_to_slash(text, &replacement)) {
        buf_append_text(reason, "expected DEFAULT, or RULE:pattern/replacement/ with an optional L or U");
        return PST_INVALID;
    }
    if (text->length > 0 && (*text->at == 'L' || *text->at == 'U')) {
        ret->letters = *text->at;
        *text = str_of_bytes(text->at + 1, text->length - 1);
    }
    return java_regex_new(pattern, replacement, &ret->regex, reason);
}

/* Skips empty rules, as Kafka does. */
static enum pst_status take_rules(struct principal_rules *rules, struct str text, struct buf *reason)
{
    for (;;) {
        struct str start;
        enum pst_status status;

        skip_rule_blanks(&text);
        if (text.length == 0)
            return PST_OK;
        if (str_take_prefix(&text, ","))
            continue;
        start = text;
        if (rules->count == RULES_MAX) {
            buf_printf(reason, "more than %u rules", RULES_MAX);
            return PST_INVALID;
        }
        status = take_rule(&text, &rules->at[rules->count], reason);
        if (status == PST_OK) {
            rules->count++;
            skip_rule_blanks(&text);
            if (text.length == 0 || *text.at == ',')
                continue;
            buf_append_text(reason, "expected a comma between two rules");
            status = PST_INVALID;
        }
        buf_printf(reason, ": \"%.*s\"", STR_FORMAT(start));
        return status;
    }
}

enum pst_status principal_rules_new(const char *text, struct principal_rules **ret, struct buf *reason)
{
    struct principal_rules *rules = calloc(1, sizeof *rules);
    enum pst_status status;

    if (rules == NULL)
        return PST_NOMEM;
    status = take_rules(rules, str_of(text), reason);
    if (status != PST_OK) {
        principal_rules_free(rules);
        return status;
    }
    *ret = rules;
    return PST_OK;
}

void principal_rules_free(struct principal_rules *rules)
{
    if (rules == NULL)
        return;
    for (unsigned i = 0; i < rules->count; i++)
        java_regex_free(rules->at[i].regex);
    free(rules);
}

/* ---- applying ---- */

static enum pst_status apply_rule(const struct principal_rule *rule, struct str subject, struct buf *to)
{
    enum pst_status status;
    struct buf name;

    if (rule->regex == NULL) {
        buf_append_str(to, subject);
        return to->status;
    }
    buf_init(&name, to->length_max);
    status = java_regex_match(rule->regex, subject);
    if (status == PST_OK)
        status = java_regex_replace(rule->regex, subject, true, &name);
    if (status == PST_OK && rule->letters != 0) {
        status = java_change_case(buf_view(&name), rule->letters == 'U', to);
    } else if (status == PST_OK) {
        buf_append_str(to, buf_view(&name));
        status = to->status;
    }
    buf_free(&name);
    return status;
}

enum pst_status principal_rules_apply(const struct principal_rules *rules, struct str subject, struct buf *to)
{
    for (unsigned i = 0; i < rules->count; i++) {
        enum pst_status status = apply_rule(&rules->at[i], subject, to);

        if (status != PST_NOT_FOUND)
            return status;
    }
    return PST_NOT_FOUND;
}
