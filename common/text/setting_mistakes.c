#include "common/text/setting_mistakes.h"

#include "common/array_length.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/text/properties.h"
#include "common/text/units.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* ---- values ---- */

static bool names_path_or_url(const char *key)
{
    static const char *const endings[] = {".dir",      ".dirs",   ".file", ".files",   ".mirror.source",
                                          ".location", ".keytab", ".url",  ".endpoint"};

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++)
        if (text_ends_with(key, endings[i]))
            return true;
    return false;
}

/* A number such as "#3" is no comment.  A value of several lines, such as PEM text, may have comments of its
 * own. */
static bool has_trailing_comment(struct str value)
{
    if (value.length == 0 || memchr(value.at, '\n', value.length) != NULL)
        return false;
    for (size_t i = 0; i < value.length; i++)
        if (value.at[i] == '#' && (i == 0 || isblank((unsigned char)value.at[i - 1])) &&
            (i + 1 == value.length || !isdigit((unsigned char)value.at[i + 1])))
            return true;
    return false;
}

static bool has_shell_variable(struct str path)
{
    for (size_t i = 1; i < path.length; i++)
        if (path.at[i - 1] == '$' && (isalpha((unsigned char)path.at[i]) || path.at[i] == '_' ||
                                      path.at[i] == '{' || path.at[i] == '('))
            return true;
    return false;
}

/* In an HTTP URL, a $ is right in the password and in the query.  Returns the part between them. */
static struct str without_login_and_query(struct str url)
{
    const char *query = memchr(url.at, '?', url.length);
    const char *end = query != NULL ? query : url.at + url.length;
    const char *login = memrchr(url.at, '@', (size_t)(end - url.at));
    const char *start = login != NULL ? login : url.at;

    return str_of_bytes(start, (size_t)(end - start));
}

static const char *mistake_in_path(struct str path)
{
    if (!str_take_prefix(&path, "file://"))
        str_take_prefix(&path, "file:");
    if (str_starts_with(path, "\"") || str_starts_with(path, "'") || str_ends_with(path, "\"") ||
        str_ends_with(path, "'"))
        return "has quotes, which become part of the value; remove them";
    if (str_starts_with(path, "~"))
        return "has a ~, which is not replaced with your home directory; write the full path";
    if (str_starts_with(path, "http://") || str_starts_with(path, "https://"))
        path = without_login_and_query(path);
    if (has_shell_variable(path))
        return "has a variable, which is not replaced; write the variable's value instead";
    return NULL;
}

/* A directory proves nothing, because the broker creates a missing one under the mistaken name. */
static bool names_existing_file(struct str value)
{
    char path[PATH_MAX];
    struct stat info;

    snprintf(path, sizeof path, "%.*s", STR_FORMAT(value));
    return stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

const char *setting_value_mistake(const char *key, struct str value)
{
    const char *mistake = NULL;
    bool is_path = names_path_or_url(key);
    struct str item;

    value = properties_trim(value);
    if (has_trailing_comment(value))
        mistake = "has a # comment, which becomes part of the value; put the comment on a line of its own";
    for (struct str rest = value; is_path && mistake == NULL && str_next_item(&rest, &item);)
        mistake = mistake_in_path(properties_trim(item));
    return mistake != NULL && is_path && names_existing_file(value) ? NULL : mistake;
}

const char *setting_unit_mistake(const char *key, const char *value)
{
    static const char *const fractions[] = {[UNIT_SECONDS] = "the duration is not a whole number of seconds",
                                            [UNIT_MINUTES] = "the duration is not a whole number of minutes",
                                            [UNIT_HOURS] = "the duration is not a whole number of hours"};
    enum setting_unit unit = units_of_setting(key);
    int64_t ms;

    if (unit == UNIT_BYTES)
        return "expected " UNITS_SIZE_FORMS;
    if (unit >= UNIT_SECONDS && unit <= UNIT_HOURS && units_parse_duration(str_of(value), &ms))
        return fractions[unit];
    return "expected a number, or " UNITS_DURATION_FORMS;
}

/* ---- repeated keys ---- */

struct earlier_setting {
    unsigned line;
    size_t length;
    char value[];
};

struct repeat_search {
    const char *(*name_of)(const char *key);
    const char *prefix;
    struct buf *to;
    struct hashmap *earlier; /* name to struct earlier_setting */
};

static void free_earlier_setting(struct earlier_setting *setting)
{
    if (setting != NULL)
        explicit_bzero(setting->value, setting->length);
    free(setting);
}

static enum pst_status compare_with_earlier(void *arg, const char *key, const char *text, unsigned line)
{
    struct repeat_search *search = arg;
    const char *name = search->name_of(key);
    struct str value = properties_trim(str_of(text));
    struct earlier_setting *earlier, *latest;

    if (name == NULL)
        return PST_OK;
    earlier = hashmap_get(search->earlier, str_of(name));
    if (earlier != NULL && !str_equal(value, str_of_bytes(earlier->value, earlier->length)))
        buf_printf(search->to,
                   "%s:%u: %s is also set in line %u, which therefore has no effect; remove line %u, unless "
                   "you want its value\n",
                   search->prefix, line, name, earlier->line, earlier->line);
    latest = malloc(sizeof *latest + value.length);
    if (latest == NULL)
        return PST_NOMEM;
    latest->line = line;
    latest->length = value.length;
    memcpy(latest->value, value.at, value.length);
    if (hashmap_put(search->earlier, str_of(name), latest) != PST_OK) {
        free_earlier_setting(latest);
        return PST_NOMEM;
    }
    free_earlier_setting(earlier);
    return PST_OK;
}

void setting_put_repeats(struct str text, const char *(*name_of)(const char *key), const char *prefix,
                         struct buf *to)
{
    struct repeat_search search = {name_of, prefix, to, hashmap_new()};
    enum pst_status status;
    struct str name;
    void *setting;

    if (search.earlier == NULL)
        return;
    status = properties_each(text, compare_with_earlier, &search);
    (void)status;
    for (size_t cursor = 0; hashmap_next(search.earlier, &cursor, &name, &setting);)
        free_earlier_setting(setting);
    hashmap_free(search.earlier);
}

unsigned setting_key_distance(const char *a, const char *b)
{
    size_t row[128], a_length = strlen(a), b_length = strlen(b);

    if (a_length >= ARRAY_LENGTH(row) || b_length >= ARRAY_LENGTH(row))
        return UINT_MAX;
    for (size_t k = 0; k <= b_length; k++)
        row[k] = k;
    for (size_t i = 1; i <= a_length; i++) {
        size_t diagonal = row[0];

        row[0] = i;
        for (size_t k = 1; k <= b_length; k++) {
            size_t replaced = diagonal + (a[i - 1] != b[k - 1]);

            diagonal = row[k];
            row[k] = min_size(replaced, min_size(row[k - 1], row[k]) + 1);
        }
    }
    return (unsigned)row[b_length];
}
