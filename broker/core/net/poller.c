#include "broker/core/net/poller.h"

#include <stddef.h>
#include <unistd.h>

bool poller_open(struct poller *poller)
{
    poller->next = poller->count = 0;
    poller->fd = epoll_create1(EPOLL_CLOEXEC);
    return poller->fd >= 0;
}

void poller_close(struct poller *poller)
{
    if (poller->fd >= 0)
        close(poller->fd);
    poller->fd = -1;
}

/* The source's memory may be gone by the time that its event is due. */
static void remove_poll_source(struct poller *poller, const struct poll_source *source)
{
    epoll_ctl(poller->fd, EPOLL_CTL_DEL, source->fd, NULL);
    for (int i = poller->next; i < poller->count; i++)
        if (poller->events[i].data.ptr == source)
            poller->events[i].data.ptr = NULL;
}

bool poller_want(struct poller *poller, struct poll_source *source, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = source};

    if (events == source->wanted)
        return true;
    if (events == 0) /* otherwise epoll would still report a hang-up */
        remove_poll_source(poller, source);
    else if (epoll_ctl(poller->fd, source->wanted == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, source->fd, &event) !=
             0)
        return false;
    source->wanted = events;
    return true;
}

bool poller_run(struct poller *poller, int timeout_ms)
{
    poller->count = epoll_wait(poller->fd, poller->events, POLLER_EVENTS_MAX, timeout_ms);
    for (poller->next = 0; poller->next < poller->count;) {
        struct epoll_event event = poller->events[poller->next++];
        struct poll_source *source = event.data.ptr;
        uint32_t events = (event.events & (EPOLLERR | EPOLLHUP)) != 0 ? EPOLLIN | EPOLLOUT : event.events;

        if (source != NULL && (events & source->wanted) != 0)
            source->on_ready(source, events & source->wanted);
    }
    return poller->count > 0;
}
