/* A fake cluster node on a free port of 127.0.0.1, whose responses the test supplies. Any failure aborts
 * the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_FAKE_NODE_H
#define PENSTOCK_TESTS_SUPPORT_FAKE_NODE_H

#include "protocol/frame.h"

#include "msg/api_versions.h"

#include <pthread.h>
#include <stdatomic.h>

struct fake_node {
    /* Set these before starting. The node handles ApiVersions itself and reports these APIs. */
    const struct api_versions_response_api_version *apis;
    int32_t api_count;
    /* Appends the response body for any other request, or returns false to send no response. Runs on the
     * node's thread. */
    bool (*reply)(struct fake_node *node, const struct request_header *header, struct wire_reader *body,
                  struct buf *out);

    uint16_t port;             /* set by fake_node_start */
    _Atomic int request_count; /* requests received, except ApiVersions */
    _Atomic int accepted;      /* connections */

    /* private */
    int listening;
    pthread_t thread;
    _Atomic bool stopped;
};

void fake_node_start(struct fake_node *node);
/* Closes the node's connections and accepts no more. May be called twice. */
void fake_node_stop(struct fake_node *node);

#endif
