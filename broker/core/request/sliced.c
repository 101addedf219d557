#include "broker/core/request/sliced.h"

#include "common/os/work_step.h"

#define FIRST_SIZE   16u
#define LARGEST_SIZE 1024u /* cheap items say nothing about those that follow */
/* target time of a slice, which other requests wait for; a shorter slice would spend much of its time on
 * the commit */
#define LONG_US      200000

static void serve_next(struct call *call);

/* Delays the response until all partitions exist, except those whose deleted predecessor is still in use.
 * Other requests are served while they are created. */
static void end_when_created(struct call *call)
{
    struct sliced *sliced = call->state;

    if (call->env->creation->ended < sliced->awaited)
        call_on_control(call, end_when_created);
    else
        sliced->end(call, sliced);
}

static void slice_done(struct metadata_op *op)
{
    struct sliced *sliced = CONTAINER_OF(op, struct sliced, op);
    struct call *call = sliced->call;
    int64_t taken_us = clock_monotonic_us(call->env->clock) - sliced->begun_us;

    if (!sliced->changed(call, sliced, sliced->from, sliced->to)) {
        call_fail(call, "out of memory");
        return;
    }
    if (call->env->creation->begun != sliced->begun)
        sliced->awaited = call->env->creation->begun;
    if (sliced->to == sliced->count) {
        end_when_created(call);
        return;
    }
    if (taken_us < LONG_US && sliced->size < LARGEST_SIZE)
        sliced->size *= 2;
    else if (taken_us > 2 * LONG_US && sliced->size > 1)
        sliced->size /= 2;
    call_on_control(call, serve_next);
}

static void serve_next(struct call *call)
{
    struct sliced *sliced = call->state;
    uint32_t left;

    sliced->from = sliced->to;
    left = sliced->count - sliced->from;
    sliced->to += left < sliced->size ? left : sliced->size;
    sliced->begun_us = clock_monotonic_us(call->env->clock);
    sliced->begun = call->env->creation->begun;
    sliced->op.done = slice_done;
    if (!sliced->change(call, sliced, sliced->from, sliced->to))
        slice_done(&sliced->op);
}

static void check_done(struct metadata_op *op)
{
    serve_next(CONTAINER_OF(op, struct sliced, op)->call);
}

void sliced_begin(struct call *call, struct sliced *sliced)
{
    sliced->call = call;
    sliced->from = 0;
    sliced->to = 0;
    sliced->size = FIRST_SIZE;
    call->state = sliced;
    sliced->op.done = check_done;
    if (sliced->check != NULL)
        sliced->check(call, sliced);
    else
        serve_next(call);
}

/* Requests that have built more than this go on one at a time, so that their memory does not add up. */
#define LARGE_STEPPED_BYTES (256u << 10)

static struct list large_stepped = {.next = &large_stepped,
                                    .previous = &large_stepped}; /* the first runs; control thread */

static void serve_step(struct call *call);

/* Returns true if the request has become large, and has to wait for the others. */
static bool join_large_stepped(struct stepped *stepped)
{
    if (stepped->is_large ||
        arena_used_bytes(stepped->call->arena) - stepped->arena_bytes <= LARGE_STEPPED_BYTES)
        return false;
    stepped->is_large = true;
    list_push_back(&large_stepped, &stepped->link);
    return large_stepped.next != &stepped->link;
}

/* Moves the user's waiting requests behind all others, so that users take turns. */
static void end_large_stepped_turn(struct str user)
{
    struct list own;

    list_init(&own);
    LIST_FOR_EACH (link, &large_stepped) {
        if (str_equal(CONTAINER_OF(link, struct stepped, link)->call->principal->name, user)) {
            list_remove(link);
            list_push_back(&own, link);
        }
    }
    LIST_FOR_EACH (link, &own) {
        list_remove(link);
        list_push_back(&large_stepped, link);
    }
}

static void leave_large_stepped(struct stepped *stepped)
{
    if (!stepped->is_large)
        return;
    list_remove(&stepped->link);
    end_large_stepped_turn(stepped->call->principal->name);
    if (!list_is_empty(&large_stepped))
        call_on_control(CONTAINER_OF(large_stepped.next, struct stepped, link)->call, serve_step);
}

static void serve_step(struct call *call)
{
    struct stepped *stepped = call->state;
    int64_t until_us = clock_monotonic_us(call->env->clock) + WORK_STEP_US;

    while (stepped->next < stepped->count) {
        if (stepped->may_grow && join_large_stepped(stepped))
            return;
        if (!stepped->visit(call, stepped, stepped->next++)) {
            leave_large_stepped(stepped);
            call_fail(call, "out of memory");
            return;
        }
        if (stepped->next < stepped->count && clock_monotonic_us(call->env->clock) >= until_us) {
            call_on_control(call, serve_step);
            return;
        }
    }
    leave_large_stepped(stepped);
    stepped->end(call, stepped);
}

void stepped_begin(struct call *call, struct stepped *stepped)
{
    call->state = stepped;
    stepped->call = call;
    stepped->arena_bytes = arena_used_bytes(call->arena);
    serve_step(call);
}
