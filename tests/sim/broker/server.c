#include "tests/sim/broker/server.h"

#include "broker/broker.h"
#include "broker/broker_internal.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "tests/sim/broker/admin.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/scheduler.h"

#include <limits.h>
#include <stdio.h>

static const char *const fixed_options[][2] = {
    {"node.id", "1"},
    {"listeners", "PLAINTEXT://127.0.0.1:0"},
    {"penstock.http.listener", ""},
    {"auto.create.topics.enable", "false"},
    {"num.network.threads", "2"},
    {"num.io.threads", "2"},
    {"background.threads", "2"},
    {"offsets.topic.num.partitions", "1"},
    {"transaction.state.log.num.partitions", "1"},
    {"share.coordinator.state.topic.num.partitions", "1"},
    /* A history lasts about a minute, in which all periodic work must happen. */
    {"log.roll.ms", "5000"},
    {"log.retention.check.interval.ms", "1000"},
    {"log.segment.delete.delay.ms", "1000"},
    {"log.cleaner.backoff.ms", "1000"},
    {"log.cleaner.min.cleanable.ratio", "0.1"},
    {"log.flush.offset.checkpoint.interval.ms", "8000"},
    {"share.coordinator.state.topic.prune.interval.ms", "4000"},
    {"share.coordinator.snapshot.update.records.per.snapshot", "10"},
    {"log.index.interval.bytes", "512"},
    {"log.cleaner.dedupe.buffer.size", "1048576"},
    {"log.cleaner.io.buffer.size", "16384"},
};

static struct broker_options options;
static struct broker *broker;
static struct buf messages;
static pthread_t ticker;
static bool is_stopping;

static void set_option(const char *key, const char *value)
{
    if (value != NULL && options_set(&options, key, value, "the history", &messages) != PST_OK)
        finding("no start", "%.*s", STR_FORMAT(buf_view(&messages)));
}

static void *tick_until_stop(void *arg)
{
    while (!is_stopping) {
        int64_t delay_ms = min_i64(broker_tick(broker), 1000);

        if (broker_failure(broker) != NULL)
            finding("broker failed", "%s", broker_failure(broker));
        if (!is_stopping)
            scheduler_wait(&ticker, now_us() + delay_ms * MS);
    }
    return arg;
}

void server_start(void)
{
    char dirs[2 * PATH_MAX];

    buf_init(&messages, 1 << 16);
    BUG_ON(options_init(&options) != PST_OK);
    for (size_t i = 0; i < COUNT_OF(fixed_options); i++)
        set_option(fixed_options[i][0], fixed_options[i][1]);
    if (run->dir_count == 1)
        snprintf(dirs, sizeof dirs, "%s/0", run->root);
    else
        snprintf(dirs, sizeof dirs, "%s/0,%s/1", run->root, run->root);
    set_option("log.dirs", dirs);
    set_option("penstock.log.durable", run->is_durable ? NULL : "false");
    set_option("log.flush.interval.messages", run->syncs_everything && !run->is_durable ? "1" : NULL);
    set_option("log.cleanup.policy", edit_default_policy(&run->chance));
    set_option("penstock.log.append.mode", dice_hit(&run->chance, 8) ? "mmap" : NULL);
    journal_force_file_bytes(INT64_C(16384) << dice_roll(&run->chance, 4));
    if (broker_start(&options, &broker, &messages) != PST_OK)
        finding("no start", "%.*s", STR_FORMAT(buf_view(&messages)));
    pthread_create(&ticker, NULL, tick_until_stop, NULL);
    clients_connect(broker);
}

bool server_truncate(const char *topic, int64_t offset)
{
    return log_truncate(log_manager_find(broker->api.logs, str_of(topic), 0), offset) == PST_OK;
}

void server_stop(void)
{
    is_stopping = true;
    scheduler_wake_all(&ticker);
    pthread_join(ticker, NULL);
    clients_connect(NULL);
    if (broker_stop(broker) != PST_OK && !disk_was_full_since(run->life_began_us))
        finding("unclean stop", "the broker could not close its logs");
    broker = NULL;
    options_free(&options);
    buf_free(&messages);
}
