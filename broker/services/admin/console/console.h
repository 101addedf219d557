/* Serves the console's page and scripts. They contain no broker data; that comes from the JSON API. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_CONSOLE_CONSOLE_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_CONSOLE_CONSOLE_H

#include <stddef.h>

struct http_call;

/* The build generates these from the files in broker/services/admin/console. */
struct console_file {
    const char *name;
    const char *etag;            /* changes with the content */
    const unsigned char *packed; /* gzipped */
    size_t packed_length;
};

extern const struct console_file console_files[];
extern const unsigned console_file_count;

void handle_get_console(struct http_call *call);
void handle_get_console_file(struct http_call *call);

#endif
