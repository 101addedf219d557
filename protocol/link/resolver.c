#include "protocol/link/resolver.h"

#include "common/list.h"

#include <resolv.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int look_up(const char *host, const char *port, int flags, struct addrinfo **ret)
{
    struct addrinfo hints = {
        .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};

    return getaddrinfo(host, port, &hints, ret);
}

bool resolver_numeric(const char *host, uint16_t port, struct addrinfo **ret)
{
    char text[6];

    snprintf(text, sizeof text, "%u", (unsigned)port);
    return look_up(host, text, AI_NUMERICHOST, ret) == 0;
}

/* glibc takes a global lock when it frees a thread's resolver state. It would do that at the thread's exit,
 * for which a fork does not wait. */
static void free_resolver_state(void)
{
#ifdef __GLIBC__
    if (_res.nscount == 0)
        return;
    res_nclose(&_res);
    _res.nscount = 0;
    _res.options = 0;
#endif
}

static void run_resolution(struct blocking_task *task)
{
    struct resolution *resolution = CONTAINER_OF(task, struct resolution, task);

    resolution->gai_error =
        look_up(resolution->host, resolution->port, AI_ADDRCONFIG, &resolution->addresses);
    if (resolution->gai_error != 0) /* AI_ADDRCONFIG fails on a machine that has only loopback */
        resolution->gai_error = look_up(resolution->host, resolution->port, 0, &resolution->addresses);
    free_resolver_state();
}

static void resolution_done(struct blocking_task *task)
{
    struct resolution *resolution = CONTAINER_OF(task, struct resolution, task);

    resolution->done(resolution);
}

static void resolution_free(struct blocking_task *task)
{
    struct resolution *resolution = CONTAINER_OF(task, struct resolution, task);

    if (resolution->addresses != NULL)
        freeaddrinfo(resolution->addresses);
    free(resolution->host);
    free(resolution);
}

enum pst_status resolver_start(struct blocking_tasks *tasks, const char *host, uint16_t port,
                               void (*done)(struct resolution *), void *user, struct resolution **ret)
{
    struct resolution *resolution = calloc(1, sizeof *resolution);
    enum pst_status status;

    if (resolution == NULL)
        return PST_NOMEM;
    resolution->task = (struct blocking_task){.thread_name = "pst-name",
                                              .delays_fork = true,
                                              .work = run_resolution,
                                              .done = resolution_done,
                                              .release = resolution_free};
    resolution->host = strdup(host);
    if (resolution->host == NULL) {
        resolution_free(&resolution->task);
        return PST_NOMEM;
    }
    snprintf(resolution->port, sizeof resolution->port, "%u", (unsigned)port);
    resolution->done = done;
    resolution->user = user;
    status = blocking_task_start(tasks, &resolution->task);
    if (status == PST_OK)
        *ret = resolution;
    return status;
}

void resolution_cancel(struct resolution *resolution)
{
    if (resolution != NULL)
        blocking_task_cancel(&resolution->task);
}
