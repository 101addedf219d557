#include "broker/services/admin/console/console.h"

#include "broker/core/options/options.h"
#include "broker/services/http/http_call.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *ending;
    const char *type;
} types[] = {
    {".html", "text/html; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},
    {".js", "text/javascript; charset=utf-8"},
    {".svg", "image/svg+xml"},
};

/* Returns the content type, or NULL if the file is not meant for browsers. */
static const char *type_of(struct str name)
{
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        size_t length = strlen(types[i].ending);

        if (name.length > length && memcmp(name.at + name.length - length, types[i].ending, length) == 0)
            return types[i].type;
    }
    return NULL;
}

static const struct console_file *find_file(struct str name)
{
    for (unsigned i = 0; i < console_file_count; i++) {
        if (str_equal(name, str_of(console_files[i].name)))
            return &console_files[i];
    }
    return NULL;
}

/* `name` is one of the embedded files, so a client cannot request anything else from the directory. */
static void send_from_directory(struct http_call *call, const char *directory, const char *name)
{
    char path[4096];
    char piece[4096];
    size_t length;
    FILE *file;

    snprintf(path, sizeof path, "%s/%s", directory, name);
    file = fopen(path, "rbe");
    if (file == NULL) {
        http_problem(call, 404, NULL, NULL, "%s (penstock.http.console.dir): %s", path, strerror(errno));
        return;
    }
    while ((length = fread(piece, 1, sizeof piece, file)) > 0)
        buf_append(&call->response_body, piece, length);
    fclose(file);
    http_respond(call, 200, type_of(str_of(name)));
}

static void send_console_file(struct http_call *call, struct str name)
{
    const struct console_file *file = find_file(name);
    const char *directory = call->options->http_console_dir;

    if (file == NULL || type_of(name) == NULL) {
        http_problem(call, 404, NULL, NULL, "the console has no such file");
        return;
    }
    if (directory[0] != '\0') {
        send_from_directory(call, directory, file->name);
        return;
    }
    http_header(call, "ETag", file->etag);
    http_header(call, "Cache-Control", "no-cache"); /* browsers cache the file and revalidate it by ETag */
    http_header(call, "Vary", "Accept-Encoding");
    if (str_equal(call->if_none_match, str_of(file->etag))) {
        http_respond(call, 304, type_of(name));
        return;
    }
    buf_append(&call->response_body, file->packed, file->packed_length);
    http_respond_gzipped(call, 200, type_of(name));
}

void handle_get_console(struct http_call *call)
{
    send_console_file(call, STR_LITERAL("index.html"));
}

void handle_get_console_file(struct http_call *call)
{
    send_console_file(call, call->values[0]);
}
