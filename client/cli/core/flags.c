#include "client/cli/core/flags.h"

#include "client/cli/core/cli.h"
#include "common/text/units.h"

#include <stdlib.h>
#include <string.h>

#define HELP_COLUMNS 100
#define LABEL_BYTES  64

const struct cli_flag *cli_flag_find(const struct cli_flag *flags, size_t count, char letter, struct str name)
{
    for (size_t i = 0; i < count; i++)
        if (letter != '\0' ? flags[i].letter == letter
                           : flags[i].name != NULL && str_equal_text(name, flags[i].name))
            return &flags[i];
    return NULL;
}

bool cli_flag_applies(const struct cli_flag *flag, const char *verb)
{
    return flag->verbs == NULL || str_list_has(str_of(flag->verbs), str_of(verb));
}

static bool take_flag_duration(const struct cli *cli, const struct cli_flag *flag, const char *value,
                               int64_t *ret_ms)
{
    char low[UNITS_TEXT_BYTES], high[UNITS_TEXT_BYTES];

    if (!units_parse_duration(str_of(value), ret_ms))
        cli_error(cli, "--%s %s: expected " UNITS_DURATION_FORMS, flag->name, value);
    else if (*ret_ms < flag->target.min || *ret_ms > flag->target.max)
        cli_error(cli, "--%s %s: expected a duration from %s to %s", flag->name, value,
                  units_format_duration(flag->target.min, low),
                  units_format_duration(flag->target.max, high));
    else
        return true;
    return false;
}

static bool take_flag_size(const struct cli *cli, const struct cli_flag *flag, const char *value,
                           int64_t *ret_bytes)
{
    if (!units_parse_size(str_of(value), ret_bytes))
        cli_error(cli, "--%s %s: expected " UNITS_SIZE_FORMS, flag->name, value);
    else if (*ret_bytes < flag->target.min || *ret_bytes > flag->target.max)
        cli_error(cli, "--%s %s: expected a size from %lld to %lld bytes", flag->name, value,
                  (long long)flag->target.min, (long long)flag->target.max);
    else
        return true;
    return false;
}

bool cli_flag_apply(const struct cli *cli, const struct cli_flag *flag, const char *value, void *arg)
{
    const struct cli_target *target = &flag->target;
    void *field = (char *)arg + target->offset;
    char name[LABEL_BYTES];

    switch (target->type) {
    case CLI_TO_SWITCH:
        *(bool *)field = true;
        return true;
    case CLI_TO_TEXT:
        *(const char **)field = value;
        return true;
    case CLI_TO_NUMBER:
        snprintf(name, sizeof name, "--%s", flag->name);
        return cli_number(cli, name, value, target->min, target->max, field);
    case CLI_TO_DURATION:
        return take_flag_duration(cli, flag, value, field);
    case CLI_TO_SIZE:
        return take_flag_size(cli, flag, value, field);
    case CLI_TO_SETTING:
        return cli_set(cli, target->key, target->fixed != NULL ? target->fixed : value);
    case CLI_TO_CALL:
        return target->call(arg, value);
    }
    return false;
}

bool cli_list_append(const struct cli *cli, char **list, const char *items)
{
    char *joined;

    if (asprintf(&joined, "%s%s%s", *list == NULL ? "" : *list, *list == NULL ? "" : ",", items) < 0) {
        cli_error(cli, "out of memory");
        return false;
    }
    free(*list);
    *list = joined;
    return true;
}

/* Formats "  -p, --partitions N" and returns its length. */
static int format_label(const struct cli_flag *flag, char label[LABEL_BYTES])
{
    const char letter[] = {'-', flag->letter, ',', '\0'};

    return snprintf(label, LABEL_BYTES, "  %3s --%s%s%s", flag->letter != '\0' ? letter : "", flag->name,
                    flag->value != NULL ? " " : "", flag->value != NULL ? flag->value : "");
}

/* A line never starts with a dash, because the completion scripts would take it for a flag. */
static void print_wrapped(const char *text, int indent, int column, FILE *out)
{
    while (*text != '\0') {
        int length = (int)strcspn(text, " ");

        while (text[length] == ' ' && text[length + 1] == '-')
            length += 1 + (int)strcspn(text + length + 1, " ");
        if (column > indent && column + 1 + length > HELP_COLUMNS)
            column = fprintf(out, "\n%*s", indent, "") - 1;
        column += fprintf(out, " %.*s", length, text);
        text += length;
        text += strspn(text, " ");
    }
    fputc('\n', out);
}

void cli_flags_print(const struct cli_flag *flags, size_t count, FILE *out)
{
    char label[LABEL_BYTES];
    int indent = 0;

    for (size_t i = 0; i < count; i++) {
        int width = format_label(&flags[i], label) + 2;

        if (flags[i].help != NULL && width > indent)
            indent = width;
    }
    for (size_t i = 0; i < count; i++) {
        int column;

        if (flags[i].help == NULL)
            continue;
        format_label(&flags[i], label);
        column = fprintf(out, "%-*s", indent, label);
        if (flags[i].verbs != NULL)
            column += fprintf(out, " %s:", flags[i].verbs);
        print_wrapped(flags[i].help, indent, column, out);
    }
}
