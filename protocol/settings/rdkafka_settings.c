#include "protocol/settings/rdkafka_settings.h"

#include <string.h>
#include <strings.h>

#define LONGEST_MS "2147483647"

static const struct {
    const char *name;
    const char *theirs;
    const char *ours;
} values[] = {
    {"auto.offset.reset", "smallest", "earliest"},
    {"auto.offset.reset", "beginning", "earliest"},
    {"auto.offset.reset", "largest", "latest"},
    {"auto.offset.reset", "end", "latest"},
    {"auto.offset.reset", "error", "none"},
    {"connections.max.idle.ms", "0", "-1"},
    {"delivery.timeout.ms", "0", LONGEST_MS},
    {"message.timeout.ms", "0", LONGEST_MS},
    {"topic.metadata.refresh.interval.ms", "-1", LONGEST_MS},
};

/* A setting that affects security, or which records an application sees, does not belong here: it must be
 * refused. */
static const struct {
    const char *name;
    const char *reason;
} ignored[] = {
    {"api.version.fallback.ms", "the client always asks a broker for its versions"},
    {"api.version.request", "the client always asks a broker for its versions"},
    {"api.version.request.timeout.ms", "the client always asks a broker for its versions"},
    {"batch.num.messages", "batch.size limits a batch"},
    {"broker.address.family", "the client tries every address of a name"},
    {"broker.address.ttl", "each connection looks up its address"},
    {"broker.version.fallback", "the client always asks a broker for its versions"},
    {"coordinator.query.interval.ms", "retry.backoff.ms applies"},
    {"enable.metrics.push", "the client sends no metrics"},
    {"fetch.error.backoff.ms", "retry.backoff.ms applies"},
    {"fetch.queue.backoff.ms", "fetch.max.bytes limits the prefetched records"},
    {"internal.termination.signal", "the client uses no signals"},
    {"log.connection.close", "the client reports events instead of logging"},
    {"log.queue", "the client reports events instead of logging"},
    {"log.thread.name", "the client reports events instead of logging"},
    {"log_level", "the client reports events instead of logging"},
    {"message.copy.max.bytes", "the producer copies every record"},
    {"queue.buffering.backpressure.threshold", "buffer.memory limits the queue"},
    {"queue.buffering.max.messages", "buffer.memory limits the queue"},
    {"queued.max.messages.kbytes", "fetch.max.bytes limits the prefetched records"},
    {"queued.min.messages", "fetch.max.bytes limits the prefetched records"},
    {"receive.message.max.bytes", "fetch.max.bytes limits the prefetched records"},
    {"sasl.kerberos.kinit.cmd", "the client runs no command, and reads the keytab itself"},
    {"sasl.kerberos.min.time.before.relogin", "the client replaces a ticket after half of its lifetime"},
    {"sasl.kerberos.ticket.renew.jitter", "the client replaces a ticket after half of its lifetime"},
    {"sasl.kerberos.ticket.renew.window.factor", "the client replaces a ticket after half of its lifetime"},
    {"socket.keepalive.enable", "it is always on"},
    {"socket.max.fails", "a request that times out closes its connection"},
    {"socket.nagle.disable", "it is always on"},
    {"statistics.interval.ms", "functions such as pst_client_stats return statistics"},
    {"sticky.partitioning.linger.ms", "the producer changes the partition after a batch"},
    {"topic.metadata.propagation.max.ms", "max.block.ms limits the wait for a topic"},
    {"topic.metadata.refresh.fast.interval.ms", "retry.backoff.ms applies"},
    {"topic.metadata.refresh.sparse", "it is always on"},
};
_Static_assert(sizeof ignored / sizeof ignored[0] <= RDKAFKA_IGNORED_MAX, "a config has a flag for each");

const char *rdkafka_value(const char *name, const char *value)
{
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        if (strcmp(values[i].name, name) == 0 && strcasecmp(values[i].theirs, value) == 0)
            return values[i].ours;
    return value;
}

int rdkafka_ignored_index(const char *name)
{
    for (size_t i = 0; i < sizeof ignored / sizeof ignored[0]; i++)
        if (strcmp(ignored[i].name, name) == 0)
            return (int)i;
    return -1;
}

const char *rdkafka_ignored_name(int index)
{
    return ignored[index].name;
}

const char *rdkafka_ignored_reason(int index)
{
    return ignored[index].reason;
}
