#include "tests/sim/node/relaying.h"

#include "broker/core/replication/copy_notes.h"

#include <stdio.h>
#include <stdlib.h>

struct relay *node_relay;
static char taken_key[EXTRA_KEY_BYTES_MAX], taken_value[POSITION_NOTE_BYTES];

void relaying_open(void)
{
    node_open();
    taken_key[0] = '\0';
    node_relay = relay_new(&node.env, &node.disk.env, node.disk.env.workers, NULL, NULL);
    assert_int_equal(metadata_subscribe(node.env.metadata, relay_follow, node_relay), PST_OK);
}

void relaying_close(void)
{
    assert_int_equal(node_logged("relay.failed") + node_logged("(null)"), 0);
    relay_stop(node_relay);
    node_stop();
    relay_free(node_relay);
    node_close();
}

struct relay_status relaying_status(const char *topic)
{
    struct uuid id = node_topic_id(topic);
    unsigned count;
    struct relay_status *all = relay_statuses(node_relay, &id, &count);
    struct relay_status status;

    assert_int_equal(count, 1);
    status = all[0];
    free(all);
    return status;
}

const char *relaying_problem(const char *topic, const char *part)
{
    const char *problem = relaying_status(topic).problem;

    if (problem == NULL)
        return "none";
    return strstr(problem, part) != NULL ? part : problem;
}

bool relaying_take_notes(const struct metadata_config *configs, unsigned count, struct metadata_op *op)
{
    if (!extra_key_is_reserved(configs->name))
        return false;
    snprintf(taken_key, sizeof taken_key, "%.*s", STR_FORMAT(configs[count - 1].name));
    snprintf(taken_value, sizeof taken_value, "%.*s", STR_FORMAT(configs[count - 1].value));
    op->done(op);
    return true;
}

bool relaying_has_note(void)
{
    return taken_key[0] != '\0';
}

void relaying_publish_note(void)
{
    node_set_default(taken_key, taken_value);
}
