#include "broker/services/admin/rest/api_connections.h"

#include "broker/core/net/conn.h"
#include "broker/core/request/session.h"
#include "broker/core/security/audit.h"
#include "broker/core/server/network/socket_server.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/os/completion.h"

#include <inttypes.h>
#include <stdio.h>

/* A connection's id in the API is "LOOP-ID". It locates the connection, and serves as the cursor for
 * paging. */
struct connection_id {
    int64_t loop;
    int64_t id;
};

static bool read_connection_id(struct str text, struct connection_id *ret)
{
    struct str loop;

    return str_take_until(&text, '-', &loop) && str_parse_i64(loop, &ret->loop) &&
           str_parse_i64(text, &ret->id) && ret->loop >= 0 && ret->id >= 0;
}

/* A task that runs on an event loop's thread. The handler waits meanwhile, so the task may use the call. */
struct loop_task {
    struct mail mail;
    struct loop *loop;
    uint64_t after;
    bool (*fn)(struct conn *conn, void *arg);
    void *arg;
    struct completion done;
};

static void run_conn_task(struct mail *mail)
{
    struct loop_task *task = CONTAINER_OF(mail, struct loop_task, mail);

    loop_each_conn(task->loop, task->after, task->fn, task->arg);
    completion_signal(&task->done);
}

static void for_each_loop_conn(struct loop *loop, int64_t after, bool (*fn)(struct conn *conn, void *arg),
                               void *arg)
{
    struct loop_task task = {
        .mail.deliver = run_conn_task, .loop = loop, .after = (uint64_t)after, .fn = fn, .arg = arg};

    completion_init(&task.done);
    loop_post(loop, &task.mail);
    completion_wait(&task.done);
}

/* ---- listing ---- */

struct conn_page {
    struct http_call *call;
    struct api_list list; /* holds only the `find` filter, and no items */
    struct connection_id after;
    unsigned loop;
    int64_t total; /* connections that match the filter */
    int64_t left;  /* free slots on the page */
    char last[48]; /* id of the last connection on the page */
    bool more;
};

static void put_client(struct buf *to, const struct session *session)
{
    bool is_known = session != NULL && session->principal != NULL &&
                    !str_equal_text(session->principal->name, "ANONYMOUS");

    json_put_text(to, "user", is_known ? session->principal->name : str_null());
    json_put_text(to, "client_id", session == NULL ? str_null() : session->client_id);
    json_put_text(to, "software", session == NULL ? str_null() : session->software);
    json_put_text(to, "version", session == NULL ? str_null() : session->software_version);
}

static bool conn_matches_filter(const struct api_list *list, const struct conn *conn)
{
    const struct session *session = conn_data(conn);

    return api_list_wants(list, str_of(conn_peer(conn))) ||
           (session != NULL &&
            (api_list_wants(list, session->client_id) || api_list_wants(list, session->software) ||
             (session->principal != NULL && api_list_wants(list, session->principal->name))));
}

static bool put_conn(struct conn *conn, void *arg)
{
    struct conn_page *page = arg;
    const struct listener_context *listener = conn_listener_data(conn);
    struct buf *to = &page->call->response_body;
    struct conn_stats facts = conn_stats(conn);

    if (facts.internal || !conn_matches_filter(&page->list, conn))
        return true;
    page->total++;
    if (page->loop < page->after.loop ||
        (page->loop == page->after.loop && facts.id <= (uint64_t)page->after.id))
        return true;
    if (page->left == 0) {
        page->more = true;
        return page->list.find.length > 0; /* without a filter, the total needs no counting */
    }
    page->left--;
    snprintf(page->last, sizeof page->last, "%u-%" PRIu64, page->loop, facts.id);
    json_open(to, NULL, '{');
    json_put_text(to, "id", str_of(page->last));
    json_put_text(to, "address", str_of(conn_peer(conn)));
    json_put_text(to, "listener", str_of(page->call->admin->network->listen.at[listener->index].name));
    put_client(to, conn_data(conn));
    json_put_real(to, "age_s", (double)facts.age_ms / 1000);
    json_put_real(to, "idle_s", (double)facts.idle_ms / 1000);
    json_put_number(to, "requests", (int64_t)facts.frames);
    json_put_number(to, "received_bytes", (int64_t)facts.received_bytes);
    json_put_number(to, "sent_bytes", (int64_t)facts.sent_bytes);
    json_put_number(to, "waiting_bytes", (int64_t)facts.waiting_bytes);
    json_close(to, '}');
    return true;
}

void handle_get_connections(struct http_call *call)
{
    struct str after = http_query_find(&call->query, "after");
    struct socket_server *network = call->admin->network;
    unsigned loops = socket_server_loops(network);
    struct conn_page page = {.call = call, .list.find = http_query_find(&call->query, "find")};

    if (!api_require_cluster(call, ACL_DESCRIBE) ||
        !api_number(call, "limit", API_LIMIT, 1, API_LIMIT_MAX, &page.left))
        return;
    if (after.length > 0 && !read_connection_id(after, &page.after)) {
        http_problem(call, 400, NULL, "after", "after: expected the \"next\" value of the previous page");
        return;
    }
    json_open(&call->response_body, NULL, '{');
    json_open(&call->response_body, "connections", '[');
    for (page.loop = 0; page.loop < loops; page.loop++)
        for_each_loop_conn(network->loops[page.loop], 0, put_conn, &page);
    json_close(&call->response_body, ']');
    json_put_number(&call->response_body, "total",
                    page.list.find.length > 0 ? page.total : (int64_t)socket_server_connections(network));
    json_put_text(&call->response_body, "next", page.more ? str_of(page.last) : str_null());
    json_close(&call->response_body, '}');
    api_respond(call);
}

/* ---- closing ---- */

struct conn_end {
    struct http_call *call;
    uint64_t id;
    bool found;
};

static bool close_if_it_is(struct conn *conn, void *arg)
{
    struct conn_end *end = arg;
    struct str address = http_query_find(&end->call->query, "address"); /* ids begin again after a restart */

    end->found = conn_stats(conn).id == end->id && !conn_stats(conn).internal &&
                 (str_is_null(address) || str_equal_text(address, conn_peer(conn)));
    if (end->found) {
        audit_change(end->call->principal, "conn.closed_by_operator", "peer=%s", conn_peer(conn));
        conn_set_close_cause(conn, CONN_CAUSE_OPERATOR);
        conn_close(conn, "an operator closed it");
    }
    return false;
}

void handle_delete_connection(struct http_call *call)
{
    struct socket_server *network = call->admin->network;
    struct connection_id target;

    if (!api_require_cluster(call, ACL_ALTER) || !api_require_audit(call))
        return;
    if (read_connection_id(call->values[0], &target) && target.loop < socket_server_loops(network) &&
        target.id > 0) {
        struct conn_end end = {.call = call, .id = (uint64_t)target.id};

        for_each_loop_conn(network->loops[target.loop], target.id - 1, close_if_it_is, &end);
        if (end.found) {
            http_respond(call, 204, API_JSON);
            return;
        }
    }
    http_problem(call, 404, NULL, NULL, "the connection does not exist, or is already closed");
}
