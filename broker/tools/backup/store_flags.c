#include "broker/tools/backup/store_flags.h"

#include "common/os/when.h"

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
