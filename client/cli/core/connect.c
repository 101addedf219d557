/* Connects to the brokers, and reports connection errors while a command waits. */
#include "client/cli/core/cli.h"
#include "common/os/monotonic_cond.h"

#include "common/str.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Library calls retry silently until they time out. The watcher thread tells the user why. */
struct cli_watcher {
    const struct cli *cli;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t change;
    bool ended; /* guarded by `lock` */
};

#define WATCH_US       200000
#define ERROR_DELAY_US 1000000 /* a restarting broker is back within this time */

/* Returns whether the client or the broker rejected the other, so that retrying cannot help. */
static bool is_refusal(pst_err_t code)
{
    return code == PST_ERR_TLS || code == PST_ERR_AUTHENTICATION;
}

/* The caller holds `lock`, which is released during the wait. Returns false once the watcher is stopped. */
static bool wait_a_little(struct cli_watcher *watcher)
{
    monotonic_cond_wait_for(&watcher->change, &watcher->lock, WATCH_US);
    return !watcher->ended;
}

/* The watcher thread. Reports once that the brokers are unreachable, and once that they are back. */
static void *watch(void *arg)
{
    struct cli_watcher *watcher = arg;
    int64_t since_us = 0; /* when the error began; 0 if there is none */
    bool reported = false;

    pthread_mutex_lock(&watcher->lock);
    while (wait_a_little(watcher)) {
        struct pst_error client_error;
        pst_err_t code = pst_client_trouble(watcher->cli->client, &client_error);

        if (is_refusal(code))
            continue; /* the waiting call returns and reports this error */
        if (code == PST_ERR_NONE) {
            if (reported)
                cli_error(watcher->cli, "the broker is back");
            reported = false;
            since_us = 0;
        } else if (since_us == 0) {
            since_us = cli_now_us();
        } else if (!reported && cli_now_us() - since_us >= ERROR_DELAY_US) {
            cli_error(watcher->cli, "%s; retrying", client_error.text);
            reported = true;
        }
    }
    pthread_mutex_unlock(&watcher->lock);
    return NULL;
}

/* Ignores failure, because commands also work without a watcher. */
static void start_watcher(struct cli *cli)
{
    struct cli_watcher *watcher = calloc(1, sizeof *watcher);

    if (watcher == NULL)
        return;
    watcher->cli = cli;
    pthread_mutex_init(&watcher->lock, NULL);
    monotonic_cond_init(&watcher->change);
    if (pthread_create(&watcher->thread, NULL, watch, watcher) == 0)
        cli->watcher = watcher;
    else
        free(watcher);
}

static void stop_watcher(struct cli *cli)
{
    struct cli_watcher *watcher = cli->watcher;

    if (watcher == NULL)
        return;
    pthread_mutex_lock(&watcher->lock);
    watcher->ended = true;
    pthread_cond_signal(&watcher->change);
    pthread_mutex_unlock(&watcher->lock);
    pthread_join(watcher->thread, NULL);
    pthread_cond_destroy(&watcher->change);
    pthread_mutex_destroy(&watcher->lock);
    free(watcher);
    cli->watcher = NULL;
}

/* Returns the timeout for the first response: the smaller of request.timeout.ms and max.block.ms, if the
 * user set either. */
static int64_t connect_ms(const struct cli *cli)
{
    static const char *const keys[] = {"request.timeout.ms", "max.block.ms"};
    int64_t least = INT64_MAX, ms;

    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        if (cli_has_setting(cli, keys[i]) &&
            str_parse_i64(str_of(pst_config_get(cli->config, keys[i])), &ms) && ms < least)
            least = ms;
    return least == INT64_MAX ? CLI_CONNECT_MS : least;
}

bool cli_connect(struct cli *cli)
{
    const struct pst_api_versions *versions;
    struct pst_error error, client_error;

    if (pst_client_new(cli->config, &cli->client, &error) != 0) {
        cli_error(cli, "%s", error.text);
        return false;
    }
    if (!cli->quiet)
        start_watcher(cli);
    if (pst_api_versions(cli->client, -1, connect_ms(cli), &versions, &error) == 0) {
        pst_result_free(versions);
        return true;
    }
    stop_watcher(cli);
    if (pst_client_trouble(cli->client, &client_error) != 0)
        error = client_error;
    cli_error(cli, "%s", error.text);
    if (is_refusal(error.code))
        fputs("For details, run penstock doctor with the same settings.\n", stderr);
    else
        fprintf(stderr,
                "No broker responds at %s.  Is it running?  Choose another with -b HOST:PORT or "
                "PENSTOCK_BROKER, or run penstock doctor.\n",
                pst_config_get(cli->config, "bootstrap.servers"));
    return false;
}

void cli_disconnect(struct cli *cli)
{
    stop_watcher(cli);
    pst_client_free(cli->client);
    cli->client = NULL;
}

bool cli_auto_creates_topics(const struct cli *cli)
{
    const struct pst_cluster *cluster;
    const struct pst_configs *configs;
    struct pst_resource resource = {.type = PST_RESOURCE_BROKER};
    char name[16];
    bool makes = true;

    if (strcmp(pst_config_get(cli->config, "allow.auto.create.topics"), "false") == 0)
        return false;
    if (pst_describe_cluster(cli->client, CLI_CONNECT_MS, &cluster, NULL) != 0)
        return true;
    snprintf(name, sizeof name, "%d", cluster->controller);
    pst_result_free(cluster);
    resource.name = name;
    if (pst_describe_configs(cli->client, &resource, 1, false, false, CLI_CONNECT_MS, &configs, NULL) != 0)
        return true;
    for (size_t i = 0; configs->count > 0 && i < configs->resources[0].value_count; i++) {
        const struct pst_config_value *value = &configs->resources[0].values[i];

        if (strcmp(value->name, "auto.create.topics.enable") == 0 && value->value != NULL)
            makes = strcmp(value->value, "false") != 0;
    }
    pst_result_free(configs);
    return makes;
}
