#include "broker/services/queue/queue_service.h"

#include "broker/services/http/context.h"
#include "broker/services/http/http_call.h"
#include "broker/services/http/http_service.h"
#include "broker/services/queue/api_acknowledge.h"
#include "broker/services/queue/api_dead_letters.h"
#include "broker/services/queue/api_queues.h"
#include "broker/services/queue/api_receive.h"
#include "broker/services/queue/api_scheduled.h"
#include "broker/services/queue/api_send.h"
#include "broker/services/queue/api_show_jobs.h"
#include "broker/services/queue/http_queues.h"

static const struct http_route routes[] = {
    {HTTP_GET, "/api/v1/queues", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_queues, "find, limit, after",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/queues/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_get_queue, "", HTTP_NO_RECORDS},
    {HTTP_PUT, "/api/v1/queues/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_put_queue, "must_exist",
     HTTP_NO_RECORDS},
    {HTTP_DELETE, "/api/v1/queues/{}", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_delete_queue, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/cancel", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_cancel_jobs, "",
     HTTP_WRITES_RECORDS},
    {HTTP_GET, "/api/v1/queues/{}/jobs", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_get_jobs,
     "id, offset, limit, after", HTTP_READS_RECORDS},
    {HTTP_GET, "/api/v1/queues/{}/dead-letters", HTTP_ON_SEARCHER, HTTP_FOR_USERS,
     handle_get_queue_dead_letters, "limit, after, where, reason", HTTP_READS_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/redrive", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_redrive_queue, "",
     HTTP_WRITES_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/discard", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_discard_dead_letters,
     "", HTTP_WRITES_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/purge", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_purge_queue, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/pause", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_pause_queue, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/resume", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_resume_queue, "",
     HTTP_NO_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/scheduled", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_get_scheduled,
     "id, partition, offset, from, limit", HTTP_READS_RECORDS},
    {HTTP_POST, "/api/v1/topics/{}/scheduled/cancel", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_cancel_scheduled,
     "", HTTP_WRITES_RECORDS},
    {HTTP_POST, "/api/v1/topics/{}/scheduled/reschedule", HTTP_ON_WORKER, HTTP_FOR_USERS, handle_reschedule,
     "", HTTP_WRITES_RECORDS},
    {HTTP_GET, "/api/v1/topics/{}/dead-letters", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_get_dead_letters,
     "topic, share_group, progress_group, limit, after, where, reason", HTTP_READS_RECORDS},
    {HTTP_POST, "/api/v1/topics/{}/redrive", HTTP_ON_SEARCHER, HTTP_FOR_USERS, handle_post_redrive, "",
     HTTP_WRITES_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/jobs", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_send_jobs, "",
     HTTP_WRITES_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/receive", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_receive_from_queue, "",
     HTTP_READS_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/accept", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_accept_jobs, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/release", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_release_jobs, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/reject", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_reject_jobs, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/queues/{}/extend", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_extend_jobs, "",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/receive", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_receive_jobs, "name",
     HTTP_READS_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/accept", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_accept_jobs, "name",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/release", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_release_jobs, "name",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/reject", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_reject_jobs, "name",
     HTTP_NO_RECORDS},
    {HTTP_POST, "/api/v1/groups/{}/extend", HTTP_ON_QUEUE, HTTP_FOR_USERS, handle_extend_jobs, "name",
     HTTP_NO_RECORDS},
};

static const struct http_route *queue_routes(unsigned *ret_count)
{
    *ret_count = sizeof routes / sizeof routes[0];
    return routes;
}

static enum pst_status create_queue_service(const struct service_host *host, void **state)
{
    struct http_server *server = http_server_of(host->api);
    struct admin *admin = admin_of(host->api);

    if (server == NULL)
        return PST_OK;
    *state = admin->queues = http_queues_new(server, admin);
    return *state == NULL ? PST_NOMEM : PST_OK;
}

static void stop_queue_service(void *state)
{
    http_queues_stop(state);
}

static void flush_queue_service(void *state)
{
    http_queues_flush(state);
}

static void free_queue_service(void *state)
{
    http_queues_free(state);
}

const struct service queue_service = {
    .start[SERVICE_CREATE] = create_queue_service,
    .stop[SERVICE_STOP] = stop_queue_service,
    .stop[SERVICE_FLUSH] = flush_queue_service,
    .stop[SERVICE_FREE] = free_queue_service,
    .routes = queue_routes,
};
