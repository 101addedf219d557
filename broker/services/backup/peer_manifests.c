#include "broker/services/backup/peer_manifests.h"

#include "common/array.h"

#include <stdlib.h>

void peer_manifests_free(struct peer_manifests *peers)
{
    for (size_t i = 0; i < peers->count; i++)
        bucket_manifest_free(&peers->at[i].manifest);
    free(peers->at);
    *peers = (struct peer_manifests){0};
}

static struct peer_manifest *manifest_of_peer(const struct peer_manifests *peers, int64_t node_id)
{
    for (size_t i = 0; i < peers->count; i++)
        if (peers->at[i].manifest.header.node_id == node_id)
            return &peers->at[i];
    return NULL;
}

static uint64_t registered_run_of(const struct manifest_header *header, int32_t node_id)
{
    for (size_t i = 0; i < header->registered.count; i++)
        if (header->registered.at[i].number == node_id)
            return header->registered.at[i].run;
    return 0;
}

/* A peer that has just started continues its node's head. If the node has two, it is unknown which. */
static const struct manifest_series *series_of_peer(struct peer_manifests *peers,
                                                    const struct manifest_index *index,
                                                    const struct manifest_header *own, struct run_id peer)
{
    const struct manifest_series *found = manifest_index_last_of_run(index, peer.run);
    bool has_published = false;
    unsigned heads = 0;

    if (found != NULL && !found->header.is_empty)
        return found;
    for (size_t i = 0; i < index->series_count; i++) {
        const struct manifest_series *series = &index->series[i];

        if (series->header.node_id != peer.number || series->header.generation != own->generation)
            continue;
        has_published |= !series->header.is_empty;
        if (manifest_series_is_head(series) && heads++ == 0)
            found = series;
    }
    peers->has_old_release |= !has_published;
    return heads == 1 && manifest_of_peer(peers, peer.number) == NULL ? found : NULL;
}

static enum pst_status update_peer_manifest(struct peer_manifests *peers, const struct manifest_index *index,
                                            const struct manifest_series *series, struct store_error *error)
{
    struct peer_manifest *known = manifest_of_peer(peers, series->header.node_id);
    struct peer_manifest peer = {.base = series->first->name};
    enum pst_status status;

    if (known != NULL && run_id_equal(known->manifest.name.id, series->last->name.id))
        return PST_OK;
    if (known == NULL && !ARRAY_RESERVE(peers->at, peers->capacity, peers->count + 1))
        return manifests_lack_memory(error);
    status = manifest_index_get(index, series->last->name.id, &peer.manifest, error);
    if (status != PST_OK) {
        bucket_manifest_free(&peer.manifest);
        return status == PST_NOT_FOUND || status == PST_CORRUPT ? PST_OK : status; /* its next one will do */
    }
    if (known != NULL)
        bucket_manifest_free(&known->manifest);
    *(known != NULL ? known : &peers->at[peers->count++]) = peer;
    return PST_OK;
}

enum pst_status peer_manifests_update(struct peer_manifests *peers, const struct manifest_index *index,
                                      const struct manifest_header *own, struct store_error *error)
{
    enum pst_status status = PST_OK;

    for (size_t i = peers->count; i > 0; i--) {
        struct peer_manifest *peer = &peers->at[i - 1];

        if (registered_run_of(own, peer->manifest.header.node_id) == 0 ||
            manifest_index_find(index, peer->base.id) == NULL) {
            bucket_manifest_free(&peer->manifest);
            *peer = peers->at[--peers->count];
        }
    }
    peers->has_old_release = false;
    for (size_t i = 0; i < own->registered.count && status == PST_OK; i++) {
        const struct manifest_series *series = series_of_peer(peers, index, own, own->registered.at[i]);

        if (series != NULL && series->status == PST_OK)
            status = update_peer_manifest(peers, index, series, error);
    }
    return status;
}

const struct manifest_log *peer_manifests_best(const struct peer_manifests *peers,
                                               const struct manifest_log *like, bool needs_copy,
                                               const struct peer_manifest **ret_peer)
{
    const struct manifest_log *best = NULL;

    *ret_peer = NULL;
    for (size_t i = 0; i < peers->count; i++) {
        const struct manifest_log *log =
            bucket_manifest_find(&peers->at[i].manifest, &like->topic_id, like->partition);

        if (log != NULL && (log->has_copy || !needs_copy) && manifest_log_outranks(log, best)) {
            best = log;
            *ret_peer = &peers->at[i];
        }
    }
    return best;
}

/* ---- heads that no run continues ---- */

/* Whether the head knows this node by a run that this one continues. In a cloned cluster that run may still
 * go on. */
static bool was_peer_of(const struct publisher *publisher, const struct manifest_series *head)
{
    uint64_t run = registered_run_of(&head->header, publisher->last.header.node_id);
    const struct manifest_series *known = manifest_index_last_of_run(&publisher->index, run);

    return run == publisher->run ||
           run_ids_reach(&publisher->ancestors,
                         known != NULL ? known->last->name.id : (struct run_id){run, 0});
}

static bool has_left_cluster(const struct peer_manifests *peers, const struct publisher *publisher,
                             const struct manifest_series *head)
{
    const struct peer_manifest *successor = manifest_of_peer(peers, head->header.node_id);
    uint64_t run = registered_run_of(&publisher->last.header, head->header.node_id);

    if (run == head->base.run || !was_peer_of(publisher, head))
        return false;
    return run == 0 || (successor != NULL && successor->base.id.run == run);
}

static bool reaches_end_of(const struct manifest_log *log, const struct manifest_log *old)
{
    return log != NULL && (log->has_copy || !old->has_copy) &&
           manifest_log_saved_end(log) >= manifest_log_saved_end(old);
}

/* A head with later metadata may be from a run that has registered since this broker's last manifest. */
static bool is_manifest_redundant(const struct peer_manifests *peers, const struct bucket_manifest *own,
                                  const struct bucket_manifest *old)
{
    for (size_t i = 0; i < old->log_count; i++) {
        const struct manifest_log *log = &old->logs[i];
        const struct peer_manifest *peer;

        if (bucket_manifest_has_topic(own, &log->topic_id) &&
            manifest_log_saved_end(log) > log->start_offset &&
            !reaches_end_of(bucket_manifest_find(own, &log->topic_id, log->partition), log) &&
            !reaches_end_of(peer_manifests_best(peers, log, log->has_copy, &peer), log))
            return false;
    }
    return old->metadata_offset < own->metadata_offset;
}

enum pst_status peer_manifests_retire(const struct peer_manifests *peers, struct publisher *publisher,
                                      struct store_error *error)
{
    enum pst_status status = PST_OK;

    if (publisher->last.name.id.run != publisher->run || publisher->last.header.is_standalone ||
        publisher_may_be_clone(publisher))
        return PST_OK;
    for (size_t i = 0; i < publisher->index.series_count && status == PST_OK; i++) {
        const struct manifest_series *head = &publisher->index.series[i];
        struct bucket_manifest old;

        if (!manifest_series_is_head(head) || head->header.kept.count > 0 ||
            !has_left_cluster(peers, publisher, head))
            continue;
        status = manifest_index_get(&publisher->index, head->last->name.id, &old, error);
        if (status == PST_OK && is_manifest_redundant(peers, &publisher->last, &old) &&
            (!run_ids_raise_all(&publisher->ancestors, &old.header.ancestors) ||
             !run_ids_raise(&publisher->ancestors, old.name.id)))
            status = manifests_lack_memory(error);
        bucket_manifest_free(&old);
    }
    return status == PST_NOT_FOUND || status == PST_CORRUPT ? PST_OK : status;
}
