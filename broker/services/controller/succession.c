#include "broker/services/controller/succession.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/peers.h"
#include "broker/core/security/certificates.h"
#include "broker/services/controller/addresses.h"
#include "broker/services/controller/new_quorum.h"
#include "broker/services/controller/node_query.h"
#include "common/os/clock.h"

#include "msg/describe_quorum.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* It lies beside the log, so that it ends with the identity. */
#define WAS_VOTER_FILE   METADATA_DIR_NAME "/was-voter"
#define PROBE_TIMEOUT_MS 1000
#define ASK_PAUSE_MS     500
#define RETRY_US         2000000 /* after a question that got no answer, while the controller runs */
#define ALIVE_MS         5000    /* a controller that runs fetches twice a second */
#define RIVAL_AWAY_MS    300000  /* for which a machine that has run beside this one keeps its place */
#define LOG_EVERY_US     30000000

/* What the quorum's leader says about this node's id. The times are those of its clock. */
struct quorum_view {
    const struct meta_properties *own;
    enum voter_place place;
    int64_t now_ms;
    int64_t other_fetched_ms; /* the last fetch with this node id and another directory id, or -1 */
};

/* The state of one call of succession_await. */
struct succession_wait {
    struct certificates *certificates;
    struct peers *peers; /* NULL until a controller has responded */
    bool is_replaced;
    int64_t fetched_ms;      /* the last other_fetched_ms that was recent, or 0 */
    int64_t fetched_seen_us; /* when this node first saw that value */
    int64_t rival_seen_us;   /* when the other machine was last seen to run beside this node, or 0 */
};

/* ---- this node's log ---- */

static bool has_been_voter(const struct succession *succession, const struct controller_storage *storage)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/" WAS_VOTER_FILE, storage->dir);
    return uuid_equal(&succession->was_voter, &storage->meta.directory_id) || access(path, F_OK) == 0;
}

/* The log alone does not tell, because it also receives the records that replace this voter. */
static void note_being_voter(struct succession *succession, const struct controller_storage *storage)
{
    if (!has_been_voter(succession, storage) &&
        controller_storage_put(storage, WAS_VOTER_FILE, STR_LITERAL("")) != PST_OK)
        LOG_DEBUG("controller.end", "file=" WAS_VOTER_FILE " reason=\"the file cannot be written\"");
    succession->was_voter = storage->meta.directory_id;
}

/* Returns false, and changes nothing, if the log cannot be read. The same applies if a part of it is lost,
 * because the rest may name a predecessor. */
static bool read_logged_place(struct succession *succession, const struct controller_storage *storage)
{
    struct uuid directory = {0};
    struct raft_log_summary log;
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/" METADATA_DIR_NAME, storage->dir);
    if (raft_log_read(path, NULL, NULL, &log) != PST_OK || controller_storage_lacks_part(storage, &log) ||
        stored_voter_directory(&log.voters, storage->meta.node_id, &directory) != PST_OK)
        return false;
    if (uuid_is_zero(&directory))
        succession->logged = PLACE_VACANT;
    else
        succession->logged = uuid_equal(&directory, &storage->meta.directory_id) ? PLACE_OWN : PLACE_OTHER;
    if (succession->logged == PLACE_OWN)
        note_being_voter(succession, storage);
    return true;
}

/* ---- the quorum's leader ---- */

static void note_other_fetch(struct quorum_view *view,
                             const struct describe_quorum_response_replica_state *replica)
{
    if (replica->replica_id == view->own->node_id &&
        !uuid_equal(&replica->replica_directory_id, &view->own->directory_id) &&
        replica->last_fetch_timestamp > view->other_fetched_ms)
        view->other_fetched_ms = replica->last_fetch_timestamp;
}

/* A quorum_reader. */
static void read_quorum_view(void *arg, const struct describe_quorum_response_partition_data *quorum)
{
    struct quorum_view *view = arg;

    for (int32_t i = 0; i < quorum->current_voters_count; i++) {
        const struct describe_quorum_response_replica_state *voter = &quorum->current_voters[i];

        if (voter->last_fetch_timestamp > view->now_ms) /* the leader's own entry has the present time */
            view->now_ms = voter->last_fetch_timestamp;
        if (voter->replica_id == view->own->node_id)
            view->place =
                uuid_equal(&voter->replica_directory_id, &view->own->directory_id) ? PLACE_OWN : PLACE_OTHER;
        note_other_fetch(view, voter);
    }
    /* a successor removes the old voter before it adds itself */
    for (int32_t i = 0; i < quorum->observers_count && view->place == PLACE_VACANT; i++)
        note_other_fetch(view, &quorum->observers[i]);
}

/* The broker or the controller reports the settings that fail here. */
static bool open_succession_peers(struct succession_wait *wait, const struct broker_options *options)
{
    struct peers_settings settings = {.clock = &real_clock, .options = options};
    struct buf ignored;

    if (wait->certificates != NULL)
        return wait->peers != NULL;
    buf_init(&ignored, 0);
    if (certificates_new(options, &(struct listener_addresses){0}, &wait->certificates, &ignored) == PST_OK &&
        certificates_add_peers(wait->certificates, options, &ignored) == PST_OK) {
        settings.certificates = wait->certificates;
        if (peers_start(&settings, &wait->peers, &ignored) != PST_OK)
            wait->peers = NULL;
    }
    buf_free(&ignored);
    return wait->peers != NULL;
}

static void close_succession_peers(struct succession_wait *wait)
{
    if (wait->peers != NULL)
        peers_stop(wait->peers);
    peers_free(wait->peers);
    certificates_free(wait->certificates);
}

static bool ask_quorum_leader(struct succession_wait *wait, const struct broker_options *options,
                              struct quorum_view *view)
{
    struct controller_addresses listed;
    struct node_state state;
    struct buf ignored;
    bool is_answered = false;

    buf_init(&ignored, 0); /* options_check has reported any error */
    if (options_controllers(options, &listed, &ignored) != PST_OK)
        listed.count = 0;
    buf_free(&ignored);
    for (unsigned i = 0; i < listed.count && !is_answered; i++)
        is_answered =
            listed.at[i].id != view->own->node_id &&
            query_node(&listed.at[i], PROBE_TIMEOUT_MS, &state) == QUERY_CONTROLLER &&
            open_succession_peers(wait, options) &&
            peers_find_quorum(wait->peers, &listed.at[i], view->own->cluster_id, read_quorum_view, view);
    return is_answered;
}

/* ---- deciding ---- */

/* A node that has lost its disk finds its own former voter, whose last fetch gets older. Only another machine
 * keeps fetching. */
static bool has_living_rival(struct succession_wait *wait, const struct quorum_view *view, bool is_answered)
{
    int64_t now_us = clock_monotonic_us(&real_clock);

    if (is_answered && view->other_fetched_ms >= 0 && view->now_ms - view->other_fetched_ms < ALIVE_MS) {
        if (view->other_fetched_ms != wait->fetched_ms) {
            wait->rival_seen_us = wait->fetched_ms == 0 ? 0 : now_us;
            wait->fetched_ms = view->other_fetched_ms;
            wait->fetched_seen_us = now_us;
        }
        if (now_us - wait->fetched_seen_us < ALIVE_MS * 1000) /* the leader's clock may have been set back */
            return true;
    }
    if (is_answered && view->place != PLACE_OTHER)
        return false;
    return wait->rival_seen_us != 0 && now_us - wait->rival_seen_us < RIVAL_AWAY_MS * INT64_C(1000);
}

/* Returns true if the controller may start. Without a leader, a voter has to start so that one is elected. */
static bool judge_own_place(struct succession *succession, struct succession_wait *wait,
                            const struct controller_storage *storage, const struct broker_options *options)
{
    struct quorum_view view = {.own = &storage->meta, .other_fetched_ms = -1};
    bool is_answered = ask_quorum_leader(wait, options, &view);
    enum voter_place place = is_answered ? view.place : succession->logged;

    if (is_answered && place == PLACE_OWN)
        note_being_voter(succession, storage);
    if (is_answered || !wait->is_replaced)
        wait->is_replaced = place == PLACE_OTHER && has_been_voter(succession, storage);
    /* the log of a replaced voter can end between its removal and the addition of its successor */
    succession->needs_answer = !is_answered && place != PLACE_OWN && has_been_voter(succession, storage);
    succession->may_join = place != PLACE_OWN && !succession->needs_answer;
    return !wait->is_replaced && !has_living_rival(wait, &view, is_answered);
}

static void log_succession_wait(const struct succession_wait *wait, const struct controller_storage *storage)
{
    int32_t id = storage->meta.node_id;

    if (wait->is_replaced)
        LOG_ERROR(
            "controller.replaced",
            "node=%" PRId32 " dir=%s reason=\"another machine has replaced this one in the quorum, so this "
            "node stays out of the cluster\" help=\"switch this machine off, or give it a new node.id and an "
            "empty data directory; to undo the replacement, stop the other machine and run penstock cluster "
            "remove-voter %" PRId32 " --execute\"",
            id, storage->dir, id);
    else
        LOG_WARN(
            "controller.waits",
            "node=%" PRId32 " reason=\"another machine with this node.id is in the quorum\" help=\"give each "
            "node its own node.id; to replace that machine, stop it, and then restart this node or wait five "
            "minutes\"",
            id);
}

enum pst_status succession_await(struct succession *succession, const struct controller_storage *storage,
                                 const struct broker_options *options, bool broker_runs, int stop_fd)
{
    struct succession_wait wait = {0};
    struct new_quorum_request request;
    enum pst_status status = PST_OK;
    int64_t log_at_us = 0;

    succession->logged = PLACE_VACANT;
    succession->voters_changes = 0;
    succession->may_join = true;
    succession->needs_answer = false;
    if (new_quorum_find(storage->dir, &request) == PST_OK) /* the old quorum's voters no longer count */
        return PST_OK;
    (void)read_logged_place(succession, storage); /* controller_storage_check reports a failure */
    while (status == PST_OK && !judge_own_place(succession, &wait, storage, options)) {
        int64_t now_us = clock_monotonic_us(&real_clock);

        if (now_us >= log_at_us && (wait.is_replaced || wait.rival_seen_us != 0)) {
            log_succession_wait(&wait, storage);
            log_at_us = now_us + LOG_EVERY_US;
        }
        if (wait.is_replaced && broker_runs) { /* the broker would compete for the registration */
            kill(getpid(), SIGTERM);
            broker_runs = false;
        }
        if (poll(&(struct pollfd){.fd = stop_fd, .events = POLLIN}, 1, ASK_PAUSE_MS) > 0)
            status = PST_CLOSED;
    }
    close_succession_peers(&wait);
    return status;
}

/* ---- while the controller runs ---- */

static bool leader_denies_place(const struct controller_storage *storage,
                                const struct broker_options *options)
{
    struct quorum_view view = {.own = &storage->meta, .other_fetched_ms = -1};
    struct succession_wait wait = {0};
    bool is_answered = ask_quorum_leader(&wait, options, &view);

    close_succession_peers(&wait);
    return is_answered && view.place != PLACE_OWN;
}

bool succession_is_outdated(struct succession *succession, const struct controller_storage *storage,
                            const struct broker_options *options)
{
    enum voter_place before = succession->logged;

    if (clock_monotonic_us(&real_clock) < succession->retry_at_us)
        return false;
    if (succession->voters_changes != storage->cursor.voters_changes) {
        if (read_logged_place(succession, storage))
            succession->voters_changes = storage->cursor.voters_changes;
        else
            succession->retry_at_us = clock_monotonic_us(&real_clock) + RETRY_US;
    }
    if (succession->logged == PLACE_OWN) {
        succession->needs_answer = false;
        return false;
    }
    if (succession->logged != before)
        return succession->logged == PLACE_OTHER ? has_been_voter(succession, storage)
                                                 : !succession->may_join;
    if (!succession->needs_answer)
        return false;
    if (leader_denies_place(storage, options))
        return true;
    succession->retry_at_us = clock_monotonic_us(&real_clock) + RETRY_US;
    return false;
}
