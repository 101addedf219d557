#include "broker/services/admin/rest/api_errors.h"

#include "broker/core/request/failed_requests.h"
#include "broker/core/request/request_errors.h"
#include "broker/services/http/api_read.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

static void put_failure_kind(struct buf *to, int16_t api_key, enum kafka_error error)
{
    json_put_text(to, "request", str_of(api_find(api_key)->name));
    json_put_text(to, "error", str_of(kafka_error_name(error)));
    json_put_text(to, "text", str_of(kafka_error_text(error)));
    json_put_bool(to, "broker_fault", request_error_is_broker_fault(error));
}

static void put_failed_request(struct buf *to, const struct failed_request *failed)
{
    const struct failure_source *source = &failed->source;

    json_open(to, NULL, '{');
    put_failure_kind(to, source->api_key, source->error);
    json_put_text(to, "user", strcmp(source->user, "ANONYMOUS") == 0 ? str_null() : str_of(source->user));
    json_put_text(to, "client_id", source->client_id[0] == '\0' ? str_null() : str_of(source->client_id));
    json_put_text(to, "host", str_of(source->host));
    json_put_number(to, "count", (int64_t)failed->count);
    json_put_number(to, "first_ms", failed->first_ms);
    json_put_number(to, "last_ms", failed->last_ms);
    json_close(to, '}');
}

/* The totals also count the responses whose clients the table has forgotten. */
static void put_failure_totals(struct buf *to)
{
    json_open(to, "totals", '[');
    for (int16_t key = 0; key < (int)REQUEST_KEYS; key++) {
        for (enum kafka_error error = -1; error <= REQUEST_ERROR_MAX; error++) {
            uint64_t count = request_errors_count(key, error);

            if (count == 0)
                continue;
            json_open(to, NULL, '{');
            put_failure_kind(to, key, error);
            json_put_number(to, "count", (int64_t)count);
            json_close(to, '}');
        }
    }
    json_close(to, ']');
}

void handle_get_errors(struct http_call *call)
{
    struct failed_request *failed;
    struct api_list list;
    unsigned count;
    bool fits;

    if (!api_require_cluster(call, ACL_DESCRIBE) || !api_list_begin(call, true, &list))
        return;
    failed = arena_array(call->arena, FAILED_REQUESTS_MAX, sizeof *failed);
    fits = failed != NULL;
    count = fits ? failed_requests_read(failed) : 0;
    for (unsigned i = 0; i < count && fits; i++) {
        const struct failure_source *source = &failed[i].source;
        struct str name = str_of(arena_printf(call->arena, "%s %s %s %s %s", api_find(source->api_key)->name,
                                              kafka_error_name(source->error), source->user,
                                              source->client_id, source->host));

        fits = !str_is_null(name) && (!api_list_wants(&list, name) ||
                                      api_list_add(call, &list, failed[i].last_ms, name, &failed[i]));
    }
    if (!fits) {
        api_no_memory(call);
        return;
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_open(&call->response_body, "errors", '[');
    for (size_t i = 0; i < list.page_count; i++)
        put_failed_request(&call->response_body, list.page[i].item);
    json_close(&call->response_body, ']');
    put_failure_totals(&call->response_body);
    api_list_end(call);
}
