#include "broker/services/admin/rest/api_openapi.h"

#include "broker/services/admin/console/console.h"
#include "broker/services/http/api_read.h"

#include <string.h>

void handle_get_openapi(struct http_call *call)
{
    for (unsigned i = 0; i < console_file_count; i++) {
        if (strcmp(console_files[i].name, "openapi.json") == 0) {
            buf_append(&call->response_body, console_files[i].packed, console_files[i].packed_length);
            http_respond_gzipped(call, 200, API_JSON);
            return;
        }
    }
    http_problem(call, 404, NULL, NULL, "this broker was built without openapi.json");
}
