#include "tests/sim/broker/audit.h"

#include "tests/sim/broker/commits.h"
#include "tests/sim/broker/disk.h"
#include "tests/sim/broker/losses.h"
#include "tests/sim/broker/producers.h"
#include "tests/sim/broker/queue_clients.h"
#include "tests/sim/broker/readers.h"
#include "tests/sim/broker/reminders.h"
#include "tests/sim/broker/scratch.h"
#include "tests/sim/broker/transactions.h"

static void insist_on_each_topic(struct client *client, bool (*action)(struct client *client),
                                 const char *what)
{
    for (client->topic = 0; client->topic < TOPICS; client->topic++)
        insist(client, action, arena_printf(client->arena, "%s %s", what, topic_names[client->topic]));
    client->topic = 0;
}

/* On a full disk, a log that needs a folder or a gap stays offline. */
static bool are_topics_online(struct client *client)
{
    for (unsigned topic = 0; topic < TOPICS; topic++) {
        if (ledger->topics[topic].exists &&
            !fetch_batches(client, topic_names[topic], &(struct fetched){.bytes_max = 1}))
            return false;
    }
    return read_scratch_topic(client);
}

void audit_after_start(void)
{
    struct client client;

    client_init(&client, 0);
    if (disk_was_full_since(NEVER) && !are_topics_online(&client)) {
        trace("make room for a partition that is offline");
        disk_make_room();
        insist(&client, are_topics_online, "read all topics");
    }
    insist(&client, losses_read, "list the losses");
    insist_on_each_topic(&client, read_after_start, "read");
    insist(&client, read_scratch_topic, "read " SCRATCH_TOPIC);
    insist(&client, losses_dismiss, "dismiss the losses");
    arena_free(client.arena);
}

void audit_at_end(void)
{
    struct client client;

    trace("the final checks begin");
    client_init(&client, 0);
    disk_make_room();
    insist_on_each_topic(&client, produce_idempotently, "write to");
    for (client.index = 0; client.index < 2; client.index++)
        insist(&client, transact_and_commit, "commit a transaction");
    drain_queue(&client);
    collect_reminders(&client);
    insist(&client, read_scratch_topic, "read " SCRATCH_TOPIC);
    insist(&client, read_commits, "read the committed offsets");
    insist(&client, commit_offset, "commit an offset");
    insist_on_each_topic(&client, read_at_rest, "see the transactions and the retention end in");
    insist(&client, losses_read, "list the losses");
    arena_free(client.arena);
}
