#include "protocol/link/reactor.h"

#include "common/os/thread.h"

#include "common/bug.h"
#include "common/list.h"
#include "common/os/assertions.h"
#include "common/os/completion.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define EVENTS_PER_TURN 64

static _Thread_local const struct reactor *reactor_here;

bool reactor_is_here(const struct reactor *reactor)
{
    return reactor_here == reactor;
}

static int turn_timeout_ms(const struct reactor *reactor)
{
    const struct heap_node *first = heap_first(&reactor->timers);
    int64_t wait_us;

    if (first == NULL)
        return -1;
    wait_us = first->key - reactor_now_us(reactor);
    if (wait_us <= 0)
        return 0;
    return wait_us / 1000 >= 60000 ? 60000 : (int)((wait_us + 999) / 1000);
}

static void fire_timers(struct reactor *reactor)
{
    int64_t now_us = reactor_now_us(reactor);
    struct heap_node *node;

    while ((node = heap_first(&reactor->timers)) != NULL && node->key <= now_us) {
        struct timer *timer = CONTAINER_OF(node, struct timer, node);

        heap_remove(&reactor->timers, node);
        timer->fire(timer);
    }
}

static void *reactor_main(void *arg)
{
    struct epoll_event events[EVENTS_PER_TURN];
    struct reactor *reactor = arg;

    reactor_here = reactor;
    THREAD_OWNS(reactor);
    pthread_setname_np(pthread_self(), reactor->thread_name);
    while (!reactor->stop) {
        int count = epoll_wait(reactor->epoll_fd, events, EVENTS_PER_TURN, turn_timeout_ms(reactor));
        bool mail = false;

        for (int i = 0; i < count; i++) {
            struct watch *watch = events[i].data.ptr;

            if (watch == NULL)
                mail = true;
            else if (watch->fd >= 0)
                watch->ready(watch, events[i].events);
        }
        if (mail) /* last, because mail may free a channel that has an event above */
            mailbox_deliver(reactor->box);
        fire_timers(reactor);
    }
    THREAD_OWNS(NULL);
    return NULL;
}

enum pst_status reactor_start(struct reactor *reactor)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.ptr = NULL};
    enum pst_status status;

    status = mailbox_new_with_fd(&reactor->box);
    if (status != PST_OK)
        return status;
    reactor->tasks = blocking_tasks_new(reactor->box);
    if (reactor->tasks == NULL)
        return PST_NOMEM;
    reactor->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (reactor->epoll_fd < 0)
        return PST_IO;
    if (epoll_ctl(reactor->epoll_fd, EPOLL_CTL_ADD, mailbox_fd(reactor->box), &event) != 0)
        return PST_IO;
    if (!thread_start_without_signals(&reactor->thread, reactor_main, reactor))
        return PST_IO;
    reactor->running = true;
    return PST_OK;
}

static void stop_now(void *arg)
{
    struct reactor *reactor = arg;

    reactor->stop = true;
}

void reactor_stop(struct reactor *reactor)
{
    if (!reactor->running)
        return;
    reactor_run(reactor, stop_now, reactor);
    pthread_join(reactor->thread, NULL);
    reactor->running = false;
    blocking_tasks_close(reactor->tasks);
    mailbox_deliver(reactor->box);
}

void reactor_close(struct reactor *reactor)
{
    BUG_ON(reactor->running);
    blocking_tasks_close(reactor->tasks);
    blocking_tasks_free(reactor->tasks);
    reactor->tasks = NULL;
    if (reactor->epoll_fd >= 0)
        close(reactor->epoll_fd);
    reactor->epoll_fd = -1;
    mailbox_free(reactor->box, NULL);
    reactor->box = NULL;
    heap_free(&reactor->timers);
}

void reactor_post(struct reactor *reactor, struct mail *mail)
{
    mailbox_post(reactor->box, mail);
}

struct remote_run {
    struct mail mail;
    void (*function)(void *arg);
    void *arg;
    struct completion ended;
};

static void deliver_run(struct mail *mail)
{
    struct remote_run *run = CONTAINER_OF(mail, struct remote_run, mail);

    run->function(run->arg);
    completion_signal(&run->ended);
}

void reactor_run(struct reactor *reactor, void (*function)(void *arg), void *arg)
{
    struct remote_run run = {.mail.deliver = deliver_run, .function = function, .arg = arg};

    if (reactor_is_here(reactor) || !reactor->running) {
        function(arg);
        return;
    }
    completion_init(&run.ended);
    reactor_post(reactor, &run.mail);
    completion_wait(&run.ended);
}

void timer_init(struct timer *timer, void (*fire)(struct timer *timer))
{
    timer->node.index = HEAP_NOWHERE;
    timer->fire = fire;
}

bool timer_is_armed(const struct timer *timer)
{
    return timer->node.index != HEAP_NOWHERE;
}

void reactor_arm(struct reactor *reactor, struct timer *timer, int64_t due_us)
{
    ASSERT_OWNER(reactor);
    heap_remove(&reactor->timers, &timer->node);
    while (heap_add(&reactor->timers, &timer->node, due_us) != PST_OK)
        usleep(1000); /* without its timer a request might never end */
}

void reactor_disarm(struct reactor *reactor, struct timer *timer)
{
    ASSERT_OWNER(reactor);
    heap_remove(&reactor->timers, &timer->node);
}

enum pst_status reactor_watch(struct reactor *reactor, struct watch *watch, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = watch};
    int op = watch->events == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;

    ASSERT_OWNER(reactor);
    if (watch->events == events)
        return PST_OK;
    if (epoll_ctl(reactor->epoll_fd, op, watch->fd, &event) != 0)
        return errno == ENOMEM ? PST_NOMEM : PST_IO;
    watch->events = events;
    return PST_OK;
}

void reactor_unwatch(struct reactor *reactor, struct watch *watch)
{
    ASSERT_OWNER(reactor);
    if (watch->fd >= 0 && watch->events != 0)
        epoll_ctl(reactor->epoll_fd, EPOLL_CTL_DEL, watch->fd, NULL);
    watch->events = 0;
}
