#include "protocol/decode/base/schema_walk.h"

#include "common/hashmap.h"
#include "common/os/thread.h"
#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>

#define BRIEF_BYTES    120u
#define PATH_STEPS_MAX 16u
#define SLOT_COST      640u /* as bytes of a step; this limits the slots to 200,000 */

struct schema_pair {
    enum { PAIR_UNKNOWN, PAIR_COMPATIBLE, PAIR_INCOMPATIBLE, PAIR_REPORTED } state;
    struct schema_pair *earlier; /* in the list of pairs that count as compatible */
};

int schema_brief_length(struct str text)
{
    return (int)utf8_cut_length(text, BRIEF_BYTES);
}

bool schema_walk_begin(struct schema_walk *walk)
{
    walk->arena = arena_new(WALK_BYTES_MAX);
    return walk->arena != NULL || schema_walk_exhaust(walk);
}

void schema_walk_limit(struct schema_walk *walk, int64_t steps)
{
    if (!walk->is_stopped && steps < WALK_STEPS_MAX)
        walk->steps = walk->checked_steps = WALK_STEPS_MAX - steps;
}

bool schema_walk_end(struct schema_walk *walk, bool result)
{
    if (!result && !walk->has_failed)
        schema_walk_fail(walk, "TYPE_MISMATCH", NULL, "the types do not match");
    hashmap_free(walk->cache);
    arena_free(walk->arena);
    return result && !walk->has_failed;
}

static void append_field_path(struct buf *to, const struct field_path *at, unsigned steps)
{
    if (at == NULL || steps == 0) {
        buf_append_text(to, at == NULL ? "" : "..");
        return;
    }
    append_field_path(to, at->parent, steps - 1);
    if (!str_is_null(at->name))
        buf_printf(to, "%s%.*s", at->parent == NULL ? "" : ".", STR_BRIEF(at->name));
    else if (at->index < 0)
        buf_append_text(to, "[*]");
    else
        buf_printf(to, "[%lld]", (long long)at->index);
}

void schema_put_path(struct buf *to, const struct field_path *at)
{
    append_field_path(to, at, PATH_STEPS_MAX);
    buf_append_text(to, at == NULL ? "" : ": ");
}

bool schema_walk_fail(struct schema_walk *walk, const char *code, const struct field_path *at,
                      const char *format, ...)
{
    char sentence[1024];
    va_list arguments;
    struct buf path;

    if (walk->trials > 0 || walk->is_stopped || (walk->has_failed && walk->reasons == NULL))
        return false;
    walk->has_failed = true;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    buf_init(&path, 4096);
    append_field_path(&path, at, PATH_STEPS_MAX);
    if (walk->reasons != NULL)
        schema_add_reason(walk->reasons, code, buf_view(&path), "%s", sentence);
    else if (walk->reason != NULL)
        buf_printf(walk->reason, "%.*s%s%s", STR_FORMAT(buf_view(&path)), at == NULL ? "" : ": ", sentence);
    buf_free(&path);
    return false;
}

bool schema_walk_stop(struct schema_walk *walk, const struct field_path *at, const char *problem,
                      struct str detail)
{
    unsigned trials = walk->trials;

    walk->trials = 0;
    schema_walk_fail(walk, "TOO_COMPLEX", at, "%s%.*s", problem, STR_BRIEF(detail));
    walk->trials = trials;
    walk->is_stopped = true;
    walk->steps = WALK_STEPS_MAX + WALK_CHECK_STEPS; /* every further step fails */
    return false;
}

bool schema_walk_exhaust(struct schema_walk *walk)
{
    return schema_walk_stop(walk, NULL, "it is too large, or nested too deeply, to be checked",
                            STR_LITERAL(""));
}

bool schema_walk_check(struct schema_walk *walk)
{
    int64_t now_us;

    if (walk->steps > WALK_STEPS_MAX)
        return schema_walk_exhaust(walk);
    now_us = thread_cpu_us();
    if (walk->cpu_deadline_us == 0)
        walk->cpu_deadline_us = now_us + WALK_CPU_MS_MAX * INT64_C(1000);
    walk->checked_steps = walk->steps;
    return now_us < walk->cpu_deadline_us || schema_walk_exhaust(walk);
}

bool schema_walk_enter(struct schema_walk *walk, size_t bytes)
{
    if (walk->depth == WALK_DEPTH_MAX || !schema_walk_step(walk, bytes))
        return schema_walk_exhaust(walk);
    walk->depth++;
    return true;
}

bool schema_walk_goes_on(const struct schema_walk *walk, bool result)
{
    if (walk->is_stopped)
        return false;
    return result || (walk->trials == 0 && walk->reasons->count < SCHEMA_REASONS_MAX);
}

void *schema_walk_slot(struct schema_walk *walk, const void *a, const void *b, unsigned variant, size_t bytes)
{
    const uintptr_t words[] = {(uintptr_t)a, (uintptr_t)b, variant};
    struct str key = str_of_bytes(words, sizeof words);
    void *slot;

    if (walk->cache == NULL)
        walk->cache = hashmap_new();
    slot = walk->cache == NULL ? NULL : hashmap_get(walk->cache, key);
    if (slot != NULL)
        return slot;
    if (walk->cache != NULL && schema_walk_step(walk, SLOT_COST))
        slot = arena_alloc_zero(walk->arena, bytes);
    if (slot != NULL && hashmap_put(walk->cache, key, slot) == PST_OK)
        return slot;
    schema_walk_exhaust(walk);
    return NULL;
}

struct schema_pair *schema_pair_begin(struct schema_walk *walk, const void *reader, const void *writer,
                                      unsigned variant, bool *ret_result)
{
    struct schema_pair *pair = schema_walk_slot(walk, reader, writer, variant, sizeof *pair);

    *ret_result = false;
    if (pair == NULL || !schema_walk_enter(walk, 0))
        return NULL;
    /* a pair that has failed only in a trial is compared again, for its reasons */
    if (pair->state != PAIR_UNKNOWN && (pair->state != PAIR_INCOMPATIBLE || walk->trials > 0)) {
        *ret_result = schema_walk_leave(walk, pair->state == PAIR_COMPATIBLE);
        return NULL;
    }
    *pair = (struct schema_pair){PAIR_COMPATIBLE, walk->assumed};
    walk->assumed = pair;
    return pair;
}

bool schema_pair_end(struct schema_walk *walk, struct schema_pair *pair, bool result)
{
    if (!result) {
        /* the pairs that were compared meanwhile may have relied on this one */
        for (; walk->assumed != pair->earlier; walk->assumed = walk->assumed->earlier)
            walk->assumed->state = PAIR_UNKNOWN;
        pair->state = walk->trials > 0 ? PAIR_INCOMPATIBLE : PAIR_REPORTED;
    }
    return schema_walk_leave(walk, result);
}
