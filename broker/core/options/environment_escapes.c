/* Kafka's images paste each variable into a properties file, from which Java removes one level of
 * backslashes. Penstock 0.9.0 and earlier took the values literally. So a value stays as it is if its setting
 * can work with it, and only otherwise are its backslashes escapes. */
#include "broker/core/options/environment_internal.h"

#include "broker/core/names/kerberos_rules.h"
#include "broker/core/names/principal_rules.h"
#include "common/auth/jaas.h"
#include "common/text/properties.h"
#include "common/text/regex.h"
#include "common/text/severity.h"

#include <ctype.h>
#include <unistd.h>

#define REASON_BYTES       256

#define PATH_KEYS          ".dir,.dirs,.location,.paths"
#define FREE_TEXT_KEYS     ".rack,.audience,.issuer,.claim.name,.service.name,.url,.tags"

#define KERBEROS_RULES_KEY ".to.local.rules"

#define LETTERS            "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define REGEX_CLASSES      "dDpPsSwW"

static bool key_ends_with_any(const char *key, const char *endings)
{
    struct str ending;

    for (struct str rest = str_items(str_of(endings)); str_next_item(&rest, &ending);)
        if (strlen(key) >= ending.length && str_equal_text(ending, key + strlen(key) - ending.length))
            return true;
    return false;
}

static bool is_penstock_option(const char *key)
{
    const struct option_row *row = options_find_base(key);

    return row != NULL &&
           (text_starts_with(row->key, "penstock.") || text_starts_with(row->key, "schema.registry."));
}

/* If a data directory has a backslash in its name, another reading would start the broker without its data.
 */
static bool names_existing_path(struct environment *environment, const char *key, const char *value)
{
    struct str item;

    if (!key_ends_with_any(key, PATH_KEYS))
        return false;
    for (struct str rest = str_items(str_of(value)); str_next_item(&rest, &item);) {
        const char *path = environment_text(environment, "%.*s", STR_FORMAT(item));

        if (strchr(path, '\\') != NULL && access(path, F_OK) == 0)
            return true;
    }
    return false;
}

static bool is_valid_jaas(struct environment *environment, const char *text)
{
    struct jaas_module module;
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES);
    status = jaas_parse(str_of(text), environment->arena, &module, &reason);
    buf_free(&reason);
    if (status == PST_NOMEM)
        environment_note_status(environment, status);
    return status == PST_OK;
}

/* Asks the parser of the setting, which holds mapping rules or a provider's pattern. */
static bool are_valid_rules(struct environment *environment, const char *key, const char *text)
{
    struct principal_rules *certificate_rules = NULL;
    struct kerberos_rules *kerberos_rules = NULL;
    struct regex *pattern = NULL;
    char error[REGEX_ERROR_BYTES];
    enum pst_status status;
    struct buf reason;

    buf_init(&reason, REASON_BYTES);
    if (text_ends_with(key, KERBEROS_RULES_KEY))
        status = kerberos_rules_new(text, &kerberos_rules, &reason);
    else if (text_ends_with(key, ".rules"))
        status = principal_rules_new(text, &certificate_rules, &reason);
    else
        status = regex_new(str_of(text), &pattern, error);
    kerberos_rules_free(kerberos_rules);
    principal_rules_free(certificate_rules);
    regex_free(pattern);
    buf_free(&reason);
    if (status == PST_NOMEM)
        environment_note_status(environment, status);
    return status == PST_OK;
}

/* YAML keeps the line break after a backslash, or folds it into a space. An escaped comma ends no item. */
static bool has_continued_line(const char *value)
{
    for (const char *at = value; (at = strchr(at, '\\')) != NULL && at[1] != '\0'; at += 2) {
        const char *item_end = at;

        while (item_end > value && item_end[-1] == ' ')
            item_end--;
        if (at[1] == '\n' || at[1] == '\r' ||
            (at[1] == ' ' && item_end > value + 1 && strchr(",;", item_end[-1]) != NULL &&
             item_end[-2] != '\\'))
            return true;
    }
    return false;
}

/* Returns the text after the next run of exactly `count` backslashes, or NULL. */
static const char *find_backslashes(const char *text, size_t count)
{
    while ((text = strchr(text, '\\')) != NULL) {
        size_t found = strspn(text, "\\");

        text += found;
        if (found == count)
            return text;
    }
    return NULL;
}

/* Whether one of `characters` follows a run of exactly `count` backslashes. */
static bool has_backslashes_before(const char *value, size_t count, const char *characters)
{
    while ((value = find_backslashes(value, count)) != NULL && *value != '\0')
        if (strchr(characters, *value) != NULL)
            return true;
    return false;
}

/* In (\\.|[^,])* and beside [^,\\], the dot stands for any character that a name has escaped. */
static bool skips_escaped_character(const char *rules)
{
    return strstr(rules, "\\\\.|[") != NULL || strstr(rules, "]|\\\\.") != NULL ||
           strstr(rules, "\\\\]") != NULL || strstr(rules, "[^\\\\,") != NULL;
}

/* A distinguished name doubles the backslash of CORP\svc. In .*\\svc, the wildcard takes the first one.
 * A capital after a small letter begins a word of its own, as in .*\\bCN. */
static bool is_word_after_wildcard(const char *rules, const char *after)
{
    const char *end = after - 2;

    if (strspn(after, LETTERS) < 2 || (islower((unsigned char)after[0]) && isupper((unsigned char)after[1])))
        return false;
    while (end > rules && strchr(")?", end[-1]) != NULL)
        end--;
    return end - rules >= 2 && end[-2] == '.' && strchr("*+", end[-1]) != NULL;
}

/* Judges the text after two backslashes in a pattern. As written, \\w asks for a single backslash before a
 * letter, which a distinguished name never has. A set such as [a-z\\.] merely allows a backslash, and \\.*
 * skips the rest of a name from its first escape on. */
static bool is_doubled_escape(const char *rules, const char *after, bool is_in_set)
{
    if (is_word_after_wildcard(rules, after))
        return false;
    if (strchr(REGEX_CLASSES "/", *after) != NULL)
        return true;
    if (is_in_set)
        return false;
    if (*after == '(')
        return has_backslashes_before(after, 2, ")");
    if (*after == '.')
        return after[1] != '*' && after[1] != '+' && !skips_escaped_character(rules);
    return strchr(LETTERS "-$@_", *after) != NULL;
}

/* A rule's replacement follows this number of slashes, and may need two backslashes, as in CORP\\$1. */
static bool has_doubled_regex_escape(const char *rules, int slashes_before_replacement)
{
    bool is_in_set = false;
    int slashes = 0;

    for (const char *at = rules; *at != '\0'; at++) {
        size_t count = strspn(at, "\\");

        at += count;
        if (*at == '\0')
            break;
        if (count % 2 == 1)
            continue;
        if (text_starts_with(at, "RULE:"))
            slashes = 0;
        if (count == 2 && slashes < slashes_before_replacement && is_doubled_escape(rules, at, is_in_set))
            return true;
        slashes += *at == '/';
        is_in_set = *at == '[' || (is_in_set && *at != ']');
    }
    return false;
}

/* Kafka's escapes would spoil these: a user's name that is built with CORP\$1 or CORP\\$1, and a pattern
 * with \\, before a space, as for the name Doe\, John. */
static bool has_literal_backslash(const char *rules)
{
    for (const char *at = rules; (at = strchr(at, '\\')) != NULL;) {
        bool follows_word = at > rules && isalnum((unsigned char)at[-1]);
        size_t count = strspn(at, "\\");

        at += count;
        if (count <= 2 && follows_word && at[0] == '$' && isdigit((unsigned char)at[1]))
            return true;
        if (count == 2 && text_starts_with(at, ", "))
            return true;
    }
    return false;
}

/* Java would turn \w into w, and the users of that rule would escape their denies. A distinguished name
 * writes a comma as \, and a rule matches that with \\, so only Kafka's images need four backslashes. */
static bool rules_work_as_written(struct environment *environment, const char *key, const char *rules,
                                  const char *unescaped)
{
    if (has_backslashes_before(rules, 1, REGEX_CLASSES))
        return true;
    if (!has_continued_line(rules) && strstr(rules, "RULE\\:") == NULL &&
        !has_backslashes_before(rules, 4, ",") &&
        !has_doubled_regex_escape(rules, text_ends_with(key, KERBEROS_RULES_KEY) ? 2 : 1))
        return true;
    /* Even if one rule never matches, as with CORP\\john, the broker starts and the other rules work. */
    return are_valid_rules(environment, key, rules) &&
           (has_literal_backslash(rules) || !are_valid_rules(environment, key, unescaped));
}

/* Java would turn CORP\ann into CORPann, who is another user. */
static bool super_users_work_as_written(const char *users)
{
    if (strstr(users, "User\\:") != NULL)
        return false;
    return has_backslashes_before(users, 1, LETTERS ",") ||
           (!has_continued_line(users) && !has_backslashes_before(users, 2, ","));
}

/* The other settings, such as listeners, numbers and PEM texts, have no use for a backslash. */
static bool works_as_written(struct environment *environment, const char *key, const char *value,
                             const char *unescaped)
{
    if (text_ends_with(key, "sasl.jaas.config"))
        return is_valid_jaas(environment, value);
    if (text_ends_with(key, ".password") || names_existing_path(environment, key, value))
        return true;
    if (key_ends_with_any(key, ".rules,.pattern"))
        return rules_work_as_written(environment, key, value, unescaped);
    if (strcmp(key, "super.users") == 0)
        return super_users_work_as_written(value);
    return key_ends_with_any(key, PATH_KEYS "," FREE_TEXT_KEYS) && !has_continued_line(value) &&
           strstr(value, "\\://") == NULL;
}

static void warn_of_kept_escapes(struct environment *environment, const struct variable *variable)
{
    const char *value = variable->value;

    /* For Kafka, a rule's \$1 is the first group. As written, it gives all users the name $1. */
    if (strstr(value, "\\\\") == NULL && strstr(value, "\\$1") == NULL &&
        !has_backslashes_before(value, 1, "u=:\r\n"))
        return;
    buf_printf(
        environment->messages,
        SEVERITY_WARNING
        "%s keeps all its backslashes, unlike in Kafka's images. If you wrote it for those, "
        "remove its escapes, such as one of each two backslashes. A value from %s_FILE gets no warning\n",
        variable->name, variable->name);
}

const char *environment_setting_value(struct environment *environment, const char *key,
                                      const struct variable *variable)
{
    char *unescaped;

    if (variable->is_from_file || strchr(variable->value, '\\') == NULL || is_penstock_option(key))
        return variable->value;
    unescaped = arena_alloc(environment->arena, strlen(variable->value) + 1);
    if (unescaped == NULL) {
        environment_note_status(environment, PST_NOMEM);
        return variable->value;
    }
    properties_unescape(str_of(variable->value), unescaped);
    if (works_as_written(environment, key, variable->value, unescaped)) {
        warn_of_kept_escapes(environment, variable);
        return variable->value;
    }
    buf_printf(environment->messages,
               SEVERITY_NOTE "%s: its backslashes are read as escapes, as in Kafka's images\n",
               variable->name);
    return unescaped;
}
