/* Downloads the tail from which a follower restarts its log. */
#include "broker/services/tier/tier_internal.h"

#include "common/os/logger.h"

#include <inttypes.h>

struct tail_search {
    struct tail_request *request;
    bool is_ambiguous; /* a cloned cluster has reached the same offset in the same epoch */
    bool is_named;     /* by a peer's manifest */
};

static void visit_tail_candidate(void *arg, struct str name, const struct store_entry *entry)
{
    struct tail_search *search = arg;
    struct tail_request *request = search->request;
    struct tier_object object;

    if (search->is_named || !tier_object_parse(name, &object) || object.next_offset != request->next_offset ||
        object.last_epoch != request->last_epoch || entry->size_bytes != object.size_bytes)
        return;
    search->is_ambiguous |= request->status == PST_OK && request->object.last_crc != object.last_crc;
    search->is_named = catalog_find_object(&request->partition->remote->objects, &object) != NULL;
    request->object = object;
    request->status = PST_OK;
}

static enum pst_status download_requested_tail(struct tail_request *request, struct store_error *error)
{
    struct tier_task *task = tier_task_of(request->partition);
    struct tier_key key = tier_key_of("%020" PRId64, request->next_offset);
    struct tail_search search = {request};
    enum pst_status status =
        tier_list_names(task->tier, task->remote.prefix, key.text, visit_tail_candidate, &search, error);

    task->tier->wishes |= TIER_WANTS_SURVEY;
    if (status != PST_OK)
        return status;
    if (search.is_ambiguous && !search.is_named)
        return store_fail(error, PST_AGAIN, "wait for the leader's next manifest",
                          "%s has objects of two histories that end at offset %" PRId64, task->remote.prefix,
                          request->next_offset);
    if (request->status != PST_OK)
        return store_fail(error, PST_NOT_FOUND,
                          "give all brokers the same penstock.tier.url; a topic that Apache Kafka tiers must "
                          "stay on its brokers",
                          "%s has no object that ends at offset %" PRId64 " in leader epoch %d",
                          task->remote.prefix, request->next_offset, request->last_epoch);
    key = remote_log_key(&task->remote, &request->object);
    return store_get_bytes(task->tier->env.store, key.text, request->object.log_bytes, STORE_TO_END,
                           &request->tail, error);
}

/* It has the ordering key of the partition's rounds, so none of them sees the log change. */
static void run_tail_request(struct worker_job *job)
{
    struct tail_request *request = CONTAINER_OF(job, struct tail_request, job);
    struct partition *partition = request->partition;
    struct store_error error;

    request->status = download_requested_tail(request, &error);
    if (request->status == PST_OK)
        remote_log_invalidate(partition->remote);
    else if (request->status != PST_CLOSED)
        LOG_WARN("tier.tail.failed", "topic=%s partition=%d reason=\"%s\" help=\"%s\"", partition->topic,
                 partition->index, error.text, error.advice);
    request->done(request);
    partition_unref(partition);
}

void tier_fetch_tail(struct tail_request *request)
{
    struct tier_task *task = tier_task_of(request->partition);

    buf_init(&request->tail, TIER_TAIL_BYTES_MAX);
    request->status = PST_NOT_FOUND;
    request->job = (struct worker_job){.run = run_tail_request, .ordering_key = task->round.ordering_key};
    if (tier_submit_for(task, task->tier->rounds, &request->job))
        return;
    request->status = PST_CLOSED;
    request->done(request);
}
