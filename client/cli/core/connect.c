/* Connects to the brokers. */
#include "client/cli/core/cli.h"
#include "client/cli/core/event_log.h"
#include "client/cli/core/topic_settings.h"
#include "common/array_length.h"
#include "common/str.h"
#include "protocol/error_texts.h"

#include <string.h>

bool cli_is_login_failure(const struct pst_error *error)
{
    return error->code == PST_ERR_AUTHENTICATION || strstr(error->text, GSSAPI_FAILURE_TEXT) != NULL;
}

int64_t cli_connect_ms(const struct cli *cli)
{
    static const char *const keys[] = {"request.timeout.ms", "max.block.ms"};
    int64_t least = INT64_MAX, ms;

    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++)
        if (cli_has_setting(cli, keys[i]) &&
            str_parse_i64(str_of(pst_config_get(cli->config, keys[i])), &ms) && ms < least)
            least = ms;
    return least == INT64_MAX ? CLI_CONNECT_MS : least;
}

pst_err_t cli_new_client(struct cli *cli, struct pst_error *error)
{
    cli->events = event_log_new(cli);
    if (cli->events == NULL ||
        (!cli_commits(cli) && pst_config_set(cli->config, "enable.auto.commit", "false", NULL) != 0) ||
        (cli->verbosity > 1 && pst_config_set(cli->config, "debug", "protocol", NULL) != 0)) {
        *error = (struct pst_error){PST_ERR_NO_MEMORY, "out of memory"};
        return error->code;
    }
    if (cli->verbosity > 0)
        cli_error(cli, "bootstrap.servers=%s, from %s", pst_config_get(cli->config, "bootstrap.servers"),
                  cli->address_source);
    pst_config_on_event(cli->config, event_log_write, cli->events);
    return pst_client_new(cli->config, &cli->client, error);
}

void cli_report_no_connection(const struct cli *cli, const struct pst_error *error)
{
    cli_error(cli, "%s", error->text);
    if (error->code == PST_ERR_TLS || cli_is_login_failure(error))
        fputs("For details, run penstock doctor with the same settings.\n", stderr);
    else
        fprintf(stderr,
                "No broker responds at %s.  Is it running?  Choose another with -b HOST:PORT or "
                "PENSTOCK_BROKER, or run penstock doctor.\n",
                pst_config_get(cli->config, "bootstrap.servers"));
}

bool cli_connect(struct cli *cli)
{
    const struct pst_api_versions *versions;
    struct pst_error error, client_error;

    if (cli_new_client(cli, &error) != 0) {
        cli_error(cli, "%s", error.text);
        return false;
    }
    if (pst_api_versions(cli->client, -1, cli_connect_ms(cli), &versions, &error) == 0) {
        pst_result_free(versions);
        return true;
    }
    if (pst_client_trouble(cli->client, &client_error) != 0)
        error = client_error;
    cli_report_no_connection(cli, &error);
    return false;
}

void cli_disconnect(struct cli *cli)
{
    pst_client_free(cli->client);
    event_log_free(cli->events);
    cli->client = NULL;
    cli->events = NULL;
}

bool cli_auto_creates_topics(const struct cli *cli)
{
    char id[16], creates[QUIET_SETTING_BYTES];
    const struct pst_resource broker = {PST_RESOURCE_BROKER, id};
    const struct pst_cluster *cluster;

    if (strcmp(pst_config_get(cli->config, "allow.auto.create.topics"), "false") == 0)
        return false;
    if (pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, NULL) != 0)
        return true;
    snprintf(id, sizeof id, "%d", cluster->controller);
    pst_result_free(cluster);
    return strcmp(setting_fetch_quietly(cli, broker, "auto.create.topics.enable", creates), "false") != 0;
}
