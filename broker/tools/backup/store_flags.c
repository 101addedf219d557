#include "broker/tools/backup/store_flags.h"

int store_flags_open(const struct cli *cli, struct store_settings *settings, const char *url,
                     struct store **ret)
{
    struct store_error error;

    settings->url = url;
    if (store_open(settings, ret, &error) == PST_OK)
        return CLI_OK;
    cli_error(cli, "%s; %s", error.text, error.advice);
    return error.status == PST_INVALID ? CLI_USAGE : CLI_FAILED;
}
