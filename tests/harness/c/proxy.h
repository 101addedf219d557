/* A frame-aware proxy between a client and a broker. For each request and response, the test's hook can
 * pass, drop or change the frame, or reset the connection. Any failure exits with a message.
 * Thread: the proxy has its own, which also runs the hook; any other thread may call these functions. */
#ifndef PENSTOCK_TESTS_SUPPORT_PROXY_H
#define PENSTOCK_TESTS_SUPPORT_PROXY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A complete request or response, without its length prefix. */
struct proxy_frame {
    bool is_response;
    int16_t api_key;
    int16_t api_version; /* for a response, the version of its request */
    int32_t correlation_id;
    uint8_t *bytes; /* the hook may edit these, or free them and substitute malloc'ed bytes */
    size_t length;
};

enum proxy_verdict {
    PROXY_PASS,
    PROXY_LOSE,      /* drop the frame and keep the connection */
    PROXY_BREAK,     /* drop the frame and reset both connections */
    PROXY_PASS_HALF, /* forward half of the frame, then reset both connections */
};

typedef enum proxy_verdict (*proxy_hook)(struct proxy_frame *frame, void *arg);

struct proxy;

/* Listens on a free port of 127.0.0.1. Every connection is reset until proxy_aim sets a target. */
struct proxy *proxy_new(void);
void proxy_free(struct proxy *proxy);
uint16_t proxy_port(const struct proxy *proxy);
/* Sets the broker's port. With 0, every new connection is reset. */
void proxy_aim(struct proxy *proxy, uint16_t port);
/* A NULL hook passes every frame. The previous hook does not run after this returns. */
void proxy_set_hook(struct proxy *proxy, proxy_hook hook, void *arg);
/* Resets every connection. */
void proxy_break_all(struct proxy *proxy);

#endif
