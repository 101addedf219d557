#include "broker/tools/backup/store_flags.h"

#include "broker/core/options/options.h"
#include "broker/services/tier/store_options.h"
#include "common/os/when.h"
#include "common/text/severity.h"

#include <stdlib.h>

#define MESSAGES_BYTES_MAX (1u << 20)

/* ---- the broker's settings file ---- */

/* The other settings may refer to files and variables that were lost with the broker's machine. */
static bool load_tier_options(const struct cli *cli, struct store_flags *flags)
{
    enum pst_status status;
    struct str rest, line;
    struct buf messages;

    buf_init(&messages, MESSAGES_BYTES_MAX);
    flags->options = calloc(1, sizeof *flags->options);
    status = flags->options == NULL ? PST_NOMEM : options_init(flags->options);
    if (status == PST_OK)
        status = options_load_part(flags->options, flags->file, "penstock.tier.", &messages);
    if (status == PST_NOMEM)
        cli_error(cli, "%s", pst_status_text(status));
    for (rest = buf_view(&messages); str_next_part(&rest, '\n', &line);)
        if (str_take_prefix(&line, SEVERITY_ERROR) ||
            (str_starts_with(line, SEVERITY_WARNING) && !cli->quiet))
            cli_error(cli, "%.*s", STR_FORMAT(line));
    buf_free(&messages);
    return status == PST_OK;
}

/* The error quotes neither value, because a mistaken URL may contain a password. */
static bool take_store_option(const struct cli *cli, const struct store_flags *flags, const char *argument,
                              const char *key, const char *option, const char **value)
{
    if (option[0] == '\0')
        return true;
    if (*value != NULL && strcmp(*value, option) != 0) {
        cli_error(cli, "%s differs from %s in %s; leave out %s or -c", argument, key, flags->file, argument);
        return false;
    }
    *value = option;
    return true;
}

int store_flags_read_file(struct cli *cli, struct store_flags *flags, int url_index)
{
    struct store_settings *to = &flags->settings, from;
    bool has_url;

    if (flags->file == NULL || cli->argc < url_index)
        return CLI_OK;
    if (!load_tier_options(cli, flags))
        return CLI_FAILED;
    from = store_settings_of(flags->options);
    if (from.url[0] == '\0')
        return cli_usage(cli, "%s does not set penstock.tier.url; give the bucket's URL instead of -c",
                         flags->file);
    has_url = cli->argc > url_index && strstr(cli->argv[url_index], "://") != NULL;
    to->url = has_url ? cli->argv[url_index] : NULL;
    if (!take_store_option(cli, flags, "the URL", "penstock.tier.url", from.url, &to->url) ||
        !take_store_option(cli, flags, "--endpoint", "penstock.tier.endpoint", from.endpoint,
                           &to->endpoint) ||
        !take_store_option(cli, flags, "--region", "penstock.tier.region", from.region, &to->region) ||
        !take_store_option(cli, flags, "--ca-file", "penstock.tier.ca.file", from.ca_file, &to->ca_file))
        return CLI_USAGE;
    to->access_key_id = from.access_key_id;
    to->secret_access_key = from.secret_access_key;
    to->asks_instance_metadata |= from.asks_instance_metadata;
    to->timeout_ms = from.timeout_ms;
    if (!has_url) { /* argv has room, because -c came from it */
        char **place = cli->argv + url_index;

        memmove(place + 1, place, (size_t)(cli->argc++ - url_index) * sizeof *place);
        *place = flags->options->tier_url;
    }
    return CLI_OK;
}

void store_flags_free(struct store_flags *flags)
{
    if (flags->options != NULL)
        options_free(flags->options);
    free(flags->options);
}

/* ---- the store ---- */

static void report_store_delay(const void *context, const struct store_error *error)
{
    const struct cli *cli = context;

    if (!cli->quiet)
        cli_error(cli, "%s; the request will be repeated", error->text);
}

int store_flags_open(const struct cli *cli, struct store_flags *flags, const char *url, struct store **ret)
{
    struct store_error error;

    flags->at_ms = BACKUP_LAST_ROUND;
    if (flags->at != NULL && !when_parse(flags->at, &flags->at_ms))
        return cli_usage(cli, "--at takes " WHEN_FORMS);
    /* Undelete opens the store again, with a text of its own that has a fraction. */
    flags->at_lacks_fraction |=
        flags->at != NULL && strchr(flags->at, ':') != NULL && strchr(flags->at, '.') == NULL;
    flags->settings.url = url;
    flags->settings.on_delay = report_store_delay;
    flags->settings.context = cli;
    if (store_open(&flags->settings, ret, &error) == PST_OK)
        return CLI_OK;
    cli_error(cli, "%s; %s", error.text, error.advice);
    return error.status == PST_INVALID ? CLI_USAGE : CLI_FAILED;
}
