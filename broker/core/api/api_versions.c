/* ApiVersions: reports the dispatch table to clients. */
#include "broker/core/api/dispatch.h"
#include "broker/core/api/sasl.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/handlers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/api_versions.h"

#include <ctype.h>

/* [a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])? */
static bool is_software_name(struct str name)
{
    if (name.length == 0 || !isalnum((unsigned char)name.at[0]) ||
        !isalnum((unsigned char)name.at[name.length - 1]))
        return false;
    for (size_t i = 0; i < name.length; i++) {
        if (!isalnum((unsigned char)name.at[i]) && name.at[i] != '-' && name.at[i] != '.')
            return false;
    }
    return true;
}

/* From version 5 on, a client may name the cluster and the node that it expects at this address (KIP-1242).
 * It must name both or neither. */
static enum kafka_error check_versions_request(const struct call *call)
{
    const struct api_versions_request *request = call->request;
    bool names_cluster = !str_is_null(request->cluster_id);

    if (call->version >= 3 && (!is_software_name(request->client_software_name) ||
                               !is_software_name(request->client_software_version)))
        return KAFKA_INVALID_REQUEST;
    if (names_cluster != (request->node_id != -1))
        return KAFKA_INVALID_REQUEST;
    if (names_cluster && (request->node_id != call->env->node_id ||
                          !str_equal_text(request->cluster_id, metadata_cluster_id(call->env->metadata))))
        return KAFKA_REBOOTSTRAP_REQUIRED;
    return KAFKA_NONE;
}

/* Returns false if no version of the API can be served in this cluster. */
static bool fill_version_range(const struct call *call, const struct api_row *row,
                               struct api_versions_response_api_version *ret)
{
    *ret = (struct api_versions_response_api_version){
        .api_key = row->key, .min_version = row->version_min, .max_version = row->version_max};
    if (in_cluster(call->env->peers) && (row->flags & (API_FORWARDED | API_CHECKED)) != 0)
        forward_limit_versions(call->env->peers, row->key, &ret->min_version, &ret->max_version);
    return dispatch_is_served(row, call->env) && ret->min_version <= ret->max_version;
}

static void respond_versions(struct call *call, enum kafka_error error, const struct api_row *rows,
                             unsigned count)
{
    CALL_RESPONSE(api_versions_response, response);

    response.error_code = error;
    response.api_keys = arena_array(call->arena, count, sizeof *response.api_keys);
    if (response.api_keys == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (unsigned i = 0; i < count; i++) {
        if (fill_version_range(call, &rows[i], &response.api_keys[response.api_keys_count]))
            response.api_keys_count++;
    }
    api_fill_features(call, &response);
    call_respond(call, &response);
}

void api_handle_api_versions(struct call *call)
{
    const struct api_versions_request *request = call->request;
    enum kafka_error error = check_versions_request(call);
    const struct api_row *rows;
    unsigned count;

    if (error != KAFKA_NONE) {
        respond_versions(call, error, NULL, 0);
        return;
    }
    rows = dispatch_rows(&count);
    sasl_session_note_versions(call->session);
    session_note_text(&call->session->software, request->client_software_name);
    session_note_text(&call->session->software_version, request->client_software_version);
    respond_versions(call, KAFKA_NONE, rows, count);
}

void api_respond_unsupported_api_versions(struct call *call)
{
    call->version = 0; /* the only version that every client can parse (KIP-511) */
    respond_versions(call, KAFKA_UNSUPPORTED_VERSION, dispatch_find(API_API_VERSIONS), 1);
}
