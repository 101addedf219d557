#include "broker/controller/founding.h"

#include "broker/controller/format.h"
#include "broker/controller/survey.h"
#include "common/crc32c.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define FAST_PAUSE_MS      50
#define SLOW_PAUSE_MS      500
#define FAST_US            10000000 /* nodes that start together meet within this time */
#define LINGER_MS          200      /* the others learn of the founding without waiting for the JVM */
#define LOG_FIRST_US       1000000
#define LOG_EVERY_US       30000000
#define SNAPSHOT_BYTES_MAX (1u << 20)

enum founding_step { FOUNDING_WAIT, FOUNDING_JOIN, FOUNDING_FOUND };

struct founding {
    struct controller_addresses controllers;
    struct controller_listeners listeners;
    struct node_state self;
    enum survey_result results[CONTROLLERS_MAX];
    struct node_state states[CONTROLLERS_MAX];
    char reason[512]; /* for the wait */
};

/* Nodes may spell the addresses differently, so only the ids count, in any order. */
static uint32_t quorum_checksum(const char *cluster_id, const struct controller_addresses *controllers)
{
    uint32_t sum = 0;
    char text[CLUSTER_ID_LENGTH_MAX + 16];

    for (unsigned i = 0; i < controllers->count; i++) {
        snprintf(text, sizeof text, "%s %" PRId32, cluster_id, controllers->at[i].id);
        sum += crc32c(0, text, strlen(text));
    }
    return sum;
}

static enum founding_step wait_because(struct founding *founding, unsigned i, const char *format, ...)
    PRINTF_LIKE(3, 4);
static enum founding_step wait_because(struct founding *founding, unsigned i, const char *format, ...)
{
    const struct controller_address *address = &founding->controllers.at[i];
    int length = snprintf(founding->reason, sizeof founding->reason, "%s:%u ", address->host, address->port);
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(founding->reason + length, sizeof founding->reason - (size_t)length, format, arguments);
    va_end(arguments);
    return FOUNDING_WAIT;
}

static bool is_own_state(const struct founding *founding, unsigned i)
{
    return founding->results[i] == SURVEY_NODE &&
           uuid_equal(&founding->states[i].directory, &founding->self.directory);
}

/* A node that is known by its id need not be able to reach its own address. */
static void survey_all_nodes(struct founding *founding)
{
    for (unsigned i = 0; i < founding->controllers.count; i++) {
        founding->results[i] = survey_query(&founding->controllers.at[i], &founding->states[i]);
        if (founding->results[i] == SURVEY_SILENT && founding->controllers.at[i].id == founding->self.id) {
            founding->results[i] = SURVEY_NODE;
            founding->states[i] = founding->self;
        }
    }
}

/* Returns FOUNDING_FOUND if nothing about this node speaks against a new quorum. */
static enum founding_step judge_listed_node(struct founding *founding, unsigned i)
{
    const struct node_state *state = &founding->states[i];
    int32_t listed_id = founding->controllers.at[i].id;

    if (founding->results[i] != SURVEY_NODE)
        return wait_because(founding, i,
                            "does not respond; a new cluster begins when all its controllers run");
    if (state->quorum != founding->self.quorum)
        return wait_because(founding, i,
                            "has another cluster id or another list of controllers; make them equal");
    if (listed_id >= 0 && state->id != listed_id)
        return wait_because(founding, i, "has node.id=%" PRId32 ", not %" PRId32, state->id, listed_id);
    if (state->past == NODE_MEMBER)
        return wait_because(
            founding, i,
            "has partitions or an old metadata log, but no controller runs; start the nodes that "
            "still have their logs, or see penstock cluster recover-quorum --help, or empty log.dirs for a "
            "new cluster");
    for (unsigned k = 0; k < i; k++) {
        if (founding->states[k].id == state->id)
            return wait_because(founding, i, "has node.id=%" PRId32 ", like another listed node", state->id);
        if (founding->states[k].past == NODE_PROMOTED && state->past == NODE_PROMOTED)
            return wait_because(founding, i,
                                "was promoted, like another node; a cluster can begin with only one");
    }
    return FOUNDING_FOUND;
}

/* A promoted node is the founder, or else the one with the lowest id. */
static enum founding_step judge_founder(struct founding *founding)
{
    const struct node_state *states = founding->states;
    unsigned founder = 0;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        if (judge_listed_node(founding, i) == FOUNDING_WAIT)
            return FOUNDING_WAIT;
        if (states[i].past == NODE_PROMOTED ||
            (states[founder].past != NODE_PROMOTED && states[i].id < states[founder].id))
            founder = i;
    }
    return is_own_state(founding, founder) ? FOUNDING_FOUND
                                           : wait_because(founding, founder, "has yet to found the cluster");
}

static enum founding_step judge_survey(struct founding *founding)
{
    bool exists = false;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        /* joining would take the place of that node in the quorum */
        if (founding->controllers.at[i].id == founding->self.id && !is_own_state(founding, i))
            return wait_because(founding, i,
                                "is the address of node %" PRId32 ", but another process responds "
                                "there; give each node its own node.id",
                                founding->self.id);
        exists |= founding->results[i] == SURVEY_CONTROLLER ||
                  (founding->results[i] == SURVEY_NODE && founding->states[i].past == NODE_VOTER &&
                   founding->states[i].quorum == founding->self.quorum);
    }
    return exists ? FOUNDING_JOIN : judge_founder(founding);
}

/* A survey takes time. If a second one finds the same directories, all were without a log at one moment. */
static enum founding_step decide_founding(struct founding *founding)
{
    struct node_state first[CONTROLLERS_MAX];
    enum founding_step step;

    survey_all_nodes(founding);
    step = judge_survey(founding);
    if (step != FOUNDING_FOUND)
        return step;
    memcpy(first, founding->states, sizeof first);
    survey_all_nodes(founding);
    step = judge_survey(founding);
    for (unsigned i = 0; i < founding->controllers.count && step == FOUNDING_FOUND; i++) {
        if (!uuid_equal(&first[i].directory, &founding->states[i].directory))
            step = wait_because(founding, i, "has just been emptied");
    }
    return step;
}

/* A promoted node begins as the only voter: any other first leader would begin the log without its metadata.
 */
static enum pst_status found_quorum(const struct founding *founding, struct controller_storage *storage)
{
    struct first_voter voters[CONTROLLERS_MAX];
    unsigned count = 0;
    struct buf snapshot;
    enum pst_status status;

    for (unsigned i = 0; i < founding->controllers.count; i++) {
        if (founding->self.past != NODE_PROMOTED || is_own_state(founding, i))
            voters[count++] = (struct first_voter){founding->states[i].id, founding->states[i].directory,
                                                   &founding->controllers.at[i]};
    }
    buf_init(&snapshot, SNAPSHOT_BYTES_MAX);
    status = format_voters(voters, count, founding->listeners.bound.at[0].name, &snapshot);
    if (status == PST_OK)
        status = controller_storage_found(storage, buf_view(&snapshot));
    if (status == PST_OK)
        LOG_INFO("controller.founded", "cluster=%s voters=%u", storage->meta.cluster_id, count);
    buf_free(&snapshot);
    return status;
}

static bool founding_is_stopped(int stop_fd, int pause_ms)
{
    return poll(&(struct pollfd){.fd = stop_fd, .events = POLLIN}, 1, pause_ms) > 0;
}

/* Returns FOUNDING_WAIT if the daemon stops. */
static enum founding_step await_founding_step(struct founding *founding, int stop_fd)
{
    int64_t began_us = clock_monotonic_us(&real_clock);
    int64_t log_at_us = began_us + LOG_FIRST_US;
    char logged[sizeof founding->reason] = "";
    enum founding_step step;

    while ((step = decide_founding(founding)) == FOUNDING_WAIT) {
        int64_t now_us = clock_monotonic_us(&real_clock);

        if (now_us >= log_at_us || (logged[0] != '\0' && strcmp(logged, founding->reason) != 0)) {
            memcpy(logged, founding->reason, sizeof logged);
            LOG_WARN("controller.waits", "reason=\"%s\"", founding->reason);
            log_at_us = now_us + LOG_EVERY_US;
        }
        if (founding_is_stopped(stop_fd, now_us < began_us + FAST_US ? FAST_PAUSE_MS : SLOW_PAUSE_MS))
            break;
    }
    return step;
}

static enum pst_status found_or_join(struct founding *founding, struct controller_storage *storage,
                                     int listen_fd, int stop_fd)
{
    struct survey_responder *responder = survey_responder_start(listen_fd, &founding->self);
    enum founding_step step;
    enum pst_status status;

    if (responder == NULL)
        return PST_NOMEM;
    step = await_founding_step(founding, stop_fd);
    status = step == FOUNDING_WAIT   ? PST_CLOSED
             : step == FOUNDING_JOIN ? PST_OK
                                     : found_quorum(founding, storage);
    if (step == FOUNDING_JOIN)
        LOG_INFO("controller.joins", "cluster=%s", storage->meta.cluster_id);
    if (step == FOUNDING_FOUND && status == PST_OK) {
        survey_responder_set_past(responder, NODE_VOTER);
        (void)founding_is_stopped(stop_fd, LINGER_MS);
    }
    survey_responder_stop(responder);
    return status;
}

enum pst_status founding_await(struct controller_storage *storage, const struct broker_options *options,
                               int listen_fd, int stop_fd)
{
    struct founding *founding = calloc(1, sizeof *founding);
    struct buf ignored;
    enum pst_status status;

    if (founding == NULL)
        return PST_NOMEM;
    buf_init(&ignored, 0); /* options_check has reported any error */
    status = options_controllers(options, &founding->controllers, &ignored);
    if (status == PST_OK)
        status = options_controller_listeners(options, &founding->listeners, &ignored);
    founding->self = (struct node_state){quorum_checksum(storage->meta.cluster_id, &founding->controllers),
                                         storage->meta.node_id, storage->meta.directory_id, storage->past};
    if (status == PST_OK)
        status = found_or_join(founding, storage, listen_fd, stop_fd);
    buf_free(&ignored);
    free(founding);
    return status;
}
