#include "broker/core/net/loop_internal.h"

#include "broker/core/net/epoll_base.h"
#include "common/bug.h"
#include "common/os/assertions.h"
#include "common/os/mail_batch.h"
#include "common/os/sharded.h"
#include "common/os/thread.h"
#include "common/os/time_slice.h"
#include "common/os/turn.h"

#include <stdio.h>
#include <stdlib.h>

static _Thread_local struct loop *current_loop;

static void on_mail(evutil_socket_t fd, short what, void *arg)
{
    struct loop *loop = arg;

    (void)fd;
    (void)what;
    mailbox_deliver(loop->box);
}

static void arm_timer(struct loop *loop)
{
    const struct heap_node *first = heap_first(&loop->timers);
    struct timeval delay;
    int64_t delay_us;

    loop->armed_us = first == NULL ? 0 : first->key;
    if (first == NULL) {
        event_del(&loop->timer_event);
        return;
    }
    delay_us = first->key - clock_monotonic_us(loop->clock);
    if (delay_us < 0)
        delay_us = 0;
    delay.tv_sec = delay_us / 1000000;
    delay.tv_usec = delay_us % 1000000;
    event_add(&loop->timer_event, &delay);
}

static void on_loop_timer(evutil_socket_t fd, short what, void *arg)
{
    struct loop *loop = arg;
    int64_t now_us = clock_monotonic_us(loop->clock);

    (void)fd;
    (void)what;
    for (;;) {
        struct heap_node *first = heap_first(&loop->timers);
        struct loop_timer *timer;

        if (first == NULL || first->key > now_us)
            break;
        timer = CONTAINER_OF(first, struct loop_timer, node);
        heap_remove(&loop->timers, first);
        timer->expired(timer);
    }
    arm_timer(loop);
}

enum pst_status loop_new(unsigned index, const struct clock *clock, struct loop **ret)
{
    struct loop *loop = calloc(1, sizeof *loop);
    enum pst_status status = PST_NOMEM;

    if (loop == NULL)
        return PST_NOMEM;
    loop->index = index;
    loop->clock = clock;
    loop->coalescing_fd = -1;
    pthread_mutex_init(&loop->sockets_lock, NULL);
    list_init(&loop->sockets);
    loop_conns_init(loop);
    loop->read_buffer = aligned_alloc(LOOP_READ_ALIGNMENT, LOOP_READ_BYTES);
    loop->base = epoll_base_new();
    if (loop->read_buffer == NULL || loop->base == NULL)
        goto fail;
    status = mailbox_new_with_fd(&loop->box);
    if (status != PST_OK)
        goto fail;
    event_assign(&loop->box_event, loop->base, mailbox_fd(loop->box), EV_READ | EV_ET | EV_PERSIST, on_mail,
                 loop);
    event_assign(&loop->timer_event, loop->base, -1, 0, on_loop_timer, loop);
    if (event_add(&loop->box_event, NULL) != 0 || !loop_coalescing_init(loop)) {
        status = PST_IO;
        goto fail;
    }
    *ret = loop;
    return PST_OK;

fail:
    loop_free(loop);
    return status;
}

/* Runs one turn: the events, then the work that they deferred. Sets *more if work is left, so that the
 * next turn does not block. */
static void run_turn(struct loop *loop, bool *more)
{
    turn_begin();
    event_base_loop(loop->base, EVLOOP_ONCE | (*more ? EVLOOP_NONBLOCK : 0));
    if (loop->turn_end != NULL)
        loop->turn_end(loop->turn_end_arg);
    *more = loop_conns_turn_end(loop);
    turn_finish();
}

static void *loop_main(void *arg)
{
    struct loop *loop = arg;
    bool more = false;

    current_loop = loop;
    if (loop->index != LOOP_ACCEPTOR)
        sharded_set_loop(loop->index);
    THREAD_OWNS(loop);
    time_slice_set_short(true);
    while (!loop->stopping)
        run_turn(loop, &more);
    loop_conns_close_all(loop);
    THREAD_OWNS(NULL);
    return NULL;
}

enum pst_status loop_start(struct loop *loop)
{
    char name[16];

    if (!thread_start(&loop->thread, loop_main, loop))
        return PST_IO;
    loop->started = true;
    snprintf(name, sizeof name, "loop-%u", loop->index % 1000);
    pthread_setname_np(loop->thread, loop->index == LOOP_ACCEPTOR ? "acceptor" : name);
    return PST_OK;
}

struct loop_counts loop_counts(const struct loop *loop)
{
    struct loop_counts counts = {.frames = loop->frames};
    struct timespec busy;
    clockid_t clock;

    if (pthread_getcpuclockid(loop->thread, &clock) == 0 && clock_gettime(clock, &busy) == 0)
        counts.busy_us = (int64_t)busy.tv_sec * 1000000 + busy.tv_nsec / 1000;
    return counts;
}

struct loop_traffic loop_traffic(const struct loop *loop, unsigned listener)
{
    return (struct loop_traffic){.received_bytes = loop->traffic[listener].received_bytes,
                                 .sent_bytes = loop->traffic[listener].sent_bytes};
}

void loop_deliver_late(struct loop *loop)
{
    BUG_ON(loop->started);
    current_loop = loop;
    while (mailbox_deliver(loop->box) > 0)
        continue;
    current_loop = NULL;
}

static void deliver_nothing(struct mail *mail)
{
    (void)mail;
}

void loop_stop(struct loop *loop)
{
    struct mail wake = {.deliver = deliver_nothing};

    loop->stopping = true;
    if (loop->started) {
        mailbox_post(loop->box, &wake);
        pthread_join(loop->thread, NULL);
        loop->started = false;
    }
    /* `wake` may still be in the mailbox, and it lives on this stack frame. */
    loop_deliver_late(loop);
}

void loop_free(struct loop *loop)
{
    if (loop == NULL)
        return;
    BUG_ON(loop->started);
    if (loop->box != NULL) {
        loop_deliver_late(loop); /* mail that workers posted after the stop */
        event_del(&loop->box_event);
        event_del(&loop->timer_event);
    }
    loop_coalescing_free(loop);
    loop_conns_free(loop);
    mailbox_free(loop->box, NULL);
    heap_free(&loop->timers);
    if (loop->base != NULL)
        event_base_free(loop->base);
    pthread_mutex_destroy(&loop->sockets_lock);
    free(loop->read_buffer);
    free(loop);
}

unsigned loop_index(const struct loop *loop)
{
    return loop->index;
}

bool loop_is_current(const struct loop *loop)
{
    return current_loop == loop;
}

void loop_post(struct loop *loop, struct mail *mail)
{
    mail_batch_post(loop->box, mail);
}

void loop_timer_init(struct loop_timer *timer, void (*expired)(struct loop_timer *timer))
{
    timer->expired = expired;
    timer->due_us = 0;
    timer->node.index = HEAP_NOWHERE;
}

/* Each waiting fetch starts a timer, and event_add writes a global variable of libevent. So the event stays
 * as it is if it will fire early enough. */
void loop_timer_start(struct loop *loop, struct loop_timer *timer, int64_t delay_ms)
{
    int64_t now_us = clock_monotonic_us(loop->clock);

    ASSERT_OWNER(loop);
    heap_remove(&loop->timers, &timer->node);
    timer->due_us = now_us + delay_ms * 1000;
    BUG_ON(heap_add(&loop->timers, &timer->node, timer->due_us) != PST_OK);
    if (heap_first(&loop->timers) == &timer->node &&
        (loop->armed_us <= now_us || loop->armed_us > timer->due_us))
        arm_timer(loop);
}

void loop_timer_stop(struct loop *loop, struct loop_timer *timer)
{
    ASSERT_OWNER(loop);
    heap_remove(&loop->timers, &timer->node); /* the event stays armed and may find nothing to do */
}

void loop_set_turn_end(struct loop *loop, void (*turn_end)(void *arg), void *arg)
{
    loop->turn_end = turn_end;
    loop->turn_end_arg = arg;
}
