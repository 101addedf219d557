#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"

#include "common/array_length.h"
#include "common/os/clock.h"
#include "common/str.h"
#include "common/text/setting_mistakes.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/access/user_names.h"
#include "protocol/error_codes.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

void cli_error(const struct cli *cli, const char *format, ...)
{
    va_list arguments;

    flockfile(stderr);
    fprintf(stderr, "penstock %s: ", cli->command);
    va_start(arguments, format);
    cli_vprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    funlockfile(stderr);
}

void cli_hint(const struct cli *cli, const char *text)
{
    if (!cli->quiet && !cli->json && isatty(STDERR_FILENO) == 1)
        cli_error(cli, "%s", text);
}

bool cli_confirm(const struct cli *cli, const char *prompt)
{
    char reply[16];

    if (cli->dry_run || isatty(STDIN_FILENO) != 1 || isatty(STDERR_FILENO) != 1)
        return true;
    cli_printf(stderr, "penstock %s: %s [y/N] ", cli->command, prompt);
    if (fgets(reply, sizeof reply, stdin) != NULL && (reply[0] == 'y' || reply[0] == 'Y'))
        return true;
    cli_error(cli, "nothing was changed");
    return false;
}

bool cli_executes(const struct cli *cli, bool execute)
{
    if (!execute && !cli->quiet && !cli->json)
        puts(cli->dry_run ? "Nothing was changed.  Use --execute without --dry-run to carry out this plan."
                          : "Nothing was changed.  Add --execute to carry out this plan.");
    return execute;
}

/* Returns "" if no advice is right in every case. */
static const char *advice_for(pst_err_t code)
{
    switch (code) {
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case PST_ERR_UNKNOWN_PARTITION:
        return "penstock topics describe lists the topics and partitions.\n";
    case KAFKA_TOPIC_ALREADY_EXISTS:
        return "Use --if-not-exists to ignore this error.\n";
    case KAFKA_GROUP_ID_NOT_FOUND:
        return "penstock groups list shows the existing groups.\n";
    case KAFKA_NON_EMPTY_GROUP:
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_GROUP_SUBSCRIBED_TO_TOPIC:
        return "Stop the group's members first; penstock groups members GROUP shows them.\n";
    case PST_ERR_MESSAGE_TOO_LARGE:
        return "Raise the limits with -X max.request.size=BYTES -X buffer.memory=BYTES.\n";
    case KAFKA_MESSAGE_TOO_LARGE:
    case KAFKA_RECORD_LIST_TOO_LARGE:
        return "Raise the topic's limit with: penstock configs set -t TOPIC "
               "max.message.bytes=BYTES\n";
    default:
        return "";
    }
}

void cli_report_code(const struct cli *cli, pst_err_t code, const char *text, const char *format, ...)
{
    va_list arguments;

    flockfile(stderr);
    fprintf(stderr, "penstock %s: ", cli->command);
    va_start(arguments, format);
    cli_vprintf(stderr, format, arguments);
    va_end(arguments);
    cli_printf(stderr, ": %s (%s)\n", text != NULL ? text : pst_err_text(code), pst_err_name(code));
    fputs(advice_for(code), stderr);
    funlockfile(stderr);
}

void cli_report_error(const struct cli *cli, const char *what, const struct pst_error *error)
{
    cli_report_code(cli, error->code, error->text, "%s", what);
}

int cli_usage(const struct cli *cli, const char *format, ...)
{
    va_list arguments;

    fprintf(stderr, "penstock %s: ", cli->command);
    va_start(arguments, format);
    cli_vprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, "\nSee penstock %s --help.\n", cli->command);
    return CLI_USAGE;
}

bool cli_number(const struct cli *cli, const char *name, const char *text, int64_t min, int64_t max,
                int64_t *ret)
{
    int64_t number;

    if (str_parse_i64(str_of(text), &number) && number >= min && number <= max) {
        *ret = number;
        return true;
    }
    cli_error(cli, "%s %s: expected a whole number from %lld to %lld", name, text, (long long)min,
              (long long)max);
    return false;
}

const char *cli_setting_value(const struct cli *cli, const char *key, const char *value,
                              char number[UNITS_TEXT_BYTES])
{
    const char *converted = units_convert_setting(key, value, number);

    if (converted == NULL)
        cli_error(cli, "%s=%s: %s", key, value, setting_unit_mistake(key, value));
    return converted;
}

bool cli_check_quota_entity(const struct cli *cli, const struct pst_quota_entity *entity)
{
    const char *const parts[][2] = {{"user", entity->user}, {"client-id", entity->client_id}};

    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        struct str name = str_of(parts[i][1]);
        const char *flaw = name.length == 0 ? NULL : quota_name_flaw(str_of(parts[i][0]), name);

        if (flaw != NULL) {
            cli_usage(cli, "'%s': %s", name.at, flaw);
            return false;
        }
        if (acl_name_doubt(name) != NULL)
            cli_error(cli, "warning: %s: %s", name.at, acl_name_doubt(name));
    }
    return true;
}

bool cli_partition_count(const struct cli *cli, const char *topic, int32_t *ret_count)
{
    const struct pst_topics *topics;
    struct pst_error error;
    pst_err_t code;

    if (pst_describe_topics(cli->client, &topic, 1, CLI_TIMEOUT_MS, &topics, &error) != 0) {
        cli_report_error(cli, topic, &error);
        return false;
    }
    code = topics->count == 0 ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : topics->topics[0].code;
    if (code == 0)
        *ret_count = (int32_t)topics->topics[0].partition_count;
    else
        cli_report_code(cli, code, NULL, "%s", topic);
    pst_result_free(topics);
    return code == 0;
}

void cli_print_done(const struct cli *cli, const char *done, const char *kind, const char *name)
{
    if (cli->quiet)
        return;
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, kind, str_of(name));
        json_put_text(json, "outcome", str_of(done));
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s %s\n", done, name);
    }
}

void cli_print_preview(const struct cli *cli, const char *verb, const char *kind, const char *name,
                       int64_t count, const char *unit)
{
    char outcome[64];

    snprintf(outcome, sizeof outcome, "would %s", verb);
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, kind, str_of(name));
        json_put_text(json, "outcome", str_of(outcome));
        if (unit != NULL)
            json_put_known(json, unit, count);
        json_put_bool(json, "dry_run", true);
        json_line_end(stdout);
    } else if (unit == NULL) {
        cli_printf(stdout, "%s %s\n", outcome, name);
    } else if (count < 0) {
        cli_printf(stdout, "%s %s: an unknown number of %s\n", outcome, name, unit);
    } else {
        cli_printf(stdout, "%s %s: %lld %.*s\n", outcome, name, (long long)count,
                   (int)strlen(unit) - (count == 1), unit);
    }
}

void cli_print_change(const struct cli *cli, const char *verb, const char *done, const char *kind,
                      const char *name)
{
    if (cli->dry_run)
        cli_print_preview(cli, verb, kind, name, 0, NULL);
    else
        cli_print_done(cli, done, kind, name);
}

void cli_end(struct cli *cli)
{
    table_end();
    cli_disconnect(cli);
    pst_config_free(cli->config);
    cli_forget_settings(cli);
    cli->config = NULL;
}

int64_t cli_now_us(void)
{
    return clock_monotonic_us(&real_clock);
}

#define PROGRESS_STEP_US 200000
#define PROGRESS_WIDTH   30

void cli_progress_start(struct cli_progress *progress, const struct cli *cli)
{
    progress->shown = !cli->quiet && isatty(STDERR_FILENO) == 1;
    progress->unit = "records";
    progress->started_us = cli_now_us();
    progress->next_us = progress->started_us + PROGRESS_STEP_US;
}

void cli_progress_show(struct cli_progress *progress, uint64_t records, uint64_t bytes, uint64_t part,
                       uint64_t whole)
{
    int64_t now_us = progress->shown ? cli_now_us() : 0;
    double seconds;
    unsigned filled;

    if (!progress->shown || now_us < progress->next_us)
        return;
    progress->next_us = now_us + PROGRESS_STEP_US;
    seconds = (double)(now_us - progress->started_us) / 1e6;
    part = part < whole ? part : whole;
    filled = whole == 0 ? 0 : (unsigned)((double)part / (double)whole * PROGRESS_WIDTH);
    fprintf(stderr, "\r\033[K");
    if (whole > 0)
        fprintf(stderr, "[%.*s%.*s] %3u %%  ", (int)filled, "##############################",
                (int)(PROGRESS_WIDTH - filled), "..............................",
                (unsigned)((double)part / (double)whole * 100));
    fprintf(stderr, "%llu %s  %.0f/s  %.1f MB/s", (unsigned long long)records, progress->unit,
            (double)records / seconds, (double)bytes / 1e6 / seconds);
    fflush(stderr);
}

void cli_progress_end(struct cli_progress *progress)
{
    if (progress->shown)
        fprintf(stderr, "\r\033[K");
}
