#include "client/cli/cluster/node_label.h"

#include "client/cli/core/cli.h"
#include "common/http/http_client.h"
#include "common/json/json_scan.h"
#include "common/os/file_ops.h"

#include <stdlib.h>

#define ACCOUNT_DIR      "/var/run/secrets/kubernetes.io/serviceaccount"
#define TOKEN_BYTES_MAX  65536u
#define REASON_BYTES_MAX 4096u
#define TIMEOUT_MS       20000

struct node_request {
    const char *node;
    struct arena *arena;
    struct http_url url;
    struct http_client_request http;
    struct buf body;
    struct buf reason; /* why a step has returned false */
};

static bool find_api_server(struct node_request *request)
{
    const char *host = getenv("KUBERNETES_SERVICE_HOST");
    const char *port = getenv("KUBERNETES_SERVICE_PORT");

    if (host != NULL && port != NULL &&
        http_url_format(&request->url,
                        strchr(host, ':') != NULL ? "https://[%s]:%s/api/v1/nodes/%s"
                                                  : "https://%s:%s/api/v1/nodes/%s",
                        host, port, request->node))
        return true;
    buf_append_text(&request->reason,
                    "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT name no API server; "
                    "run this command in a pod");
    return false;
}

static bool read_service_account(struct node_request *request)
{
    const struct tls_settings settings = {.trust.location = ACCOUNT_DIR "/ca.crt"};
    size_t length;
    char *token;
    enum pst_status status = file_read_all(ACCOUNT_DIR "/token", TOKEN_BYTES_MAX, &token, &length);

    if (status != PST_OK) {
        buf_printf(&request->reason, ACCOUNT_DIR "/token: %s; mount the token of the pod's service account",
                   pst_status_text(status));
        return false;
    }
    request->http.headers =
        arena_printf(request->arena, "Authorization: Bearer %.*s\r\n", (int)strcspn(token, "\r\n"), token);
    free(token);
    return request->http.headers != NULL &&
           tls_context_new(&settings, &request->http.tls, &request->reason) == PST_OK;
}

static bool fetch_kubernetes_node(struct node_request *request)
{
    struct http_client_response response;

    if (http_client_send(&request->http, &response, &request->body, &request->reason) != PST_OK)
        return false;
    if (response.code != 200)
        buf_printf(&request->reason,
                   "the API server has responded with status %d; check the node's name, and that the pod's "
                   "service account may get nodes",
                   response.code);
    return response.code == 200;
}

static bool write_node_label(struct node_request *request, const char *label, const char *path)
{
    const char *const members[] = {"metadata", "labels", label};
    struct str value = json_checked(buf_view(&request->body));
    enum pst_status status;

    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        json_find_members(value, &members[i], 1, &value);
    value = json_unquote(value, request->arena);
    if (value.length == 0) {
        buf_printf(&request->reason, "it has no such label; run kubectl label node %s %s=VALUE",
                   request->node, label);
        return false;
    }
    status = file_replace(&posix_files, path, value);
    if (status != PST_OK)
        buf_printf(&request->reason, "cannot write %s: %s", path, pst_status_text(status));
    return status == PST_OK;
}

int node_label_save(void *arg)
{
    const struct cli *cli = arg;
    struct node_request request = {.node = cli->argv[1], .arena = arena_new(HTTP_RESPONSE_BYTES_MAX)};
    bool is_saved;

    request.http = (struct http_client_request){
        .url = &request.url, .body = str_null(), .timeout_ms = TIMEOUT_MS, .is_direct = true};
    buf_init(&request.body, HTTP_RESPONSE_BYTES_MAX);
    buf_init(&request.reason, REASON_BYTES_MAX);
    is_saved = request.arena != NULL && find_api_server(&request) && read_service_account(&request) &&
               fetch_kubernetes_node(&request) && write_node_label(&request, cli->argv[2], cli->argv[3]);
    if (!is_saved)
        cli_error(cli, "node %s: %.*s", request.node, STR_FORMAT(buf_view(&request.reason)));
    tls_context_unref(request.http.tls);
    buf_free(&request.body);
    buf_free(&request.reason);
    arena_free(request.arena);
    return is_saved ? CLI_OK : CLI_FAILED;
}
