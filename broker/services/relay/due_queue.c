#include "broker/services/relay/due_queue.h"

#include "broker/services/relay/scratch_file.h"
#include "common/array.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RUN_BYTES    (DUE_RUN_ENTRIES * sizeof(struct due_entry))
#define READ_ENTRIES 8 /* of a run, per read */
#define RUN_MASK     ((1u << 30) - 1)
#define NO_RUN       UINT32_MAX

struct due_heap {
    struct due_entry *at;
    size_t count;
    size_t room;
};

/* The run with index i is at i * RUN_BYTES in the file. */
struct due_run {
    uint32_t next; /* the entry after the one in `heads`; for an unused run, the next unused one */
    struct due_entry read[READ_ENTRIES];
};

struct due_queue {
    const struct file_ops *files;
    char *path;
    int fd; /* -1: there is no run */
    struct due_heap fresh;
    struct due_heap heads;
    struct due_run *runs;
    uint32_t run_count;
    uint32_t unused_run;
};

/* ---- heaps ---- */

static bool is_due_before(const struct due_entry *a, const struct due_entry *b)
{
    return a->due_ms != b->due_ms ? a->due_ms < b->due_ms : a->first_offset < b->first_offset;
}

static bool reserve_due_entry(struct due_heap *heap)
{
    return ARRAY_RESERVE(heap->at, heap->room, heap->count + 1);
}

static void push_due_entry(struct due_heap *heap, struct due_entry entry)
{
    size_t at = heap->count++;

    for (; at > 0 && is_due_before(&entry, &heap->at[(at - 1) / 2]); at = (at - 1) / 2)
        heap->at[at] = heap->at[(at - 1) / 2];
    heap->at[at] = entry;
}

static void replace_first_due(struct due_heap *heap, struct due_entry entry)
{
    size_t at = 0;

    for (size_t child = 1; child < heap->count; at = child, child = 2 * child + 1) {
        if (child + 1 < heap->count && is_due_before(&heap->at[child + 1], &heap->at[child]))
            child++;
        if (!is_due_before(&heap->at[child], &entry))
            break;
        heap->at[at] = heap->at[child];
    }
    heap->at[at] = entry;
}

static void drop_first_due(struct due_heap *heap)
{
    heap->count--;
    replace_first_due(heap, heap->at[heap->count]);
}

/* ---- runs ---- */

static void close_due_runs(struct due_queue *queue)
{
    scratch_file_close(queue->files, queue->fd);
    free(queue->runs);
    queue->fd = -1;
    queue->runs = NULL;
    queue->run_count = 0;
    queue->unused_run = NO_RUN;
}

static bool reserve_due_run(struct due_queue *queue)
{
    uint32_t count = queue->run_count + queue->run_count / 4 + 1;
    struct due_run *grown;

    if (queue->fd < 0)
        queue->fd = scratch_file_open(queue->files, queue->path);
    if (queue->fd < 0)
        return false;
    if (queue->unused_run != NO_RUN)
        return true;
    grown = reallocarray(queue->runs, count, sizeof *grown);
    if (grown == NULL)
        return false;
    for (uint32_t i = queue->run_count; i < count; i++)
        grown[i].next = i + 1 < count ? i + 1 : NO_RUN;
    queue->unused_run = queue->run_count;
    queue->runs = grown;
    queue->run_count = count;
    return true;
}

/* Merges two sorted lists of `width` indexes each, which lie one after the other. */
static void merge_due_indexes(const struct due_entry *entries, const uint16_t *from, unsigned width,
                              uint16_t *to)
{
    unsigned left = 0, right = width;

    while (left < width && right < 2 * width) {
        bool takes_right = is_due_before(&entries[from[right]], &entries[from[left]]);

        *to++ = from[takes_right ? right : left];
        right += takes_right;
        left += !takes_right;
    }
    while (left < width)
        *to++ = from[left++];
    while (right < 2 * width)
        *to++ = from[right++];
}

/* With qsort, this would be the largest part of loading a partition. */
static void sort_due_run(const struct due_entry *entries, struct due_entry *ret)
{
    uint16_t indexes[2][DUE_RUN_ENTRIES];
    unsigned side = 0;

    for (uint16_t i = 0; i < DUE_RUN_ENTRIES; i++)
        indexes[0][i] = i;
    for (unsigned width = 1; width < DUE_RUN_ENTRIES; width *= 2, side ^= 1) {
        for (unsigned i = 0; i < DUE_RUN_ENTRIES; i += 2 * width)
            merge_due_indexes(entries, &indexes[side][i], width, &indexes[side ^ 1][i]);
    }
    for (unsigned i = 0; i < DUE_RUN_ENTRIES; i++)
        ret[i] = entries[indexes[side][i]];
}

/* Takes the end of the heap's array. Those are leaves, so the rest stays a heap and keeps the earliest
 * entries. */
static bool write_due_run(struct due_queue *queue)
{
    struct due_entry *sorted = malloc(RUN_BYTES);
    bool is_written = sorted != NULL && reserve_due_entry(&queue->heads) && reserve_due_run(queue);
    uint32_t index = queue->unused_run;

    if (is_written) {
        sort_due_run(queue->fresh.at + queue->fresh.count - DUE_RUN_ENTRIES, sorted);
        for (unsigned i = 0; i < DUE_RUN_ENTRIES; i++)
            sorted[i].run = index & RUN_MASK;
        is_written =
            file_write_all(queue->files, queue->fd, sorted, RUN_BYTES, (off_t)(index * RUN_BYTES)) == PST_OK;
    }
    if (is_written) {
        struct due_run *run = &queue->runs[index];

        queue->unused_run = run->next;
        run->next = 1;
        memcpy(run->read, sorted, sizeof run->read);
        push_due_entry(&queue->heads, sorted[0]);
        queue->fresh.count -= DUE_RUN_ENTRIES;
    }
    free(sorted);
    return is_written;
}

static enum pst_status advance_due_run(struct due_queue *queue)
{
    uint32_t index = queue->heads.at[0].run;
    struct due_run *run = &queue->runs[index];

    if (run->next == DUE_RUN_ENTRIES) {
        run->next = queue->unused_run;
        queue->unused_run = index;
        drop_first_due(&queue->heads);
        if (queue->heads.count == 0)
            close_due_runs(queue);
        return PST_OK;
    }
    if (run->next % READ_ENTRIES == 0 &&
        pread(queue->fd, run->read, sizeof run->read,
              (off_t)(index * RUN_BYTES + run->next * sizeof(struct due_entry))) != (ssize_t)sizeof run->read)
        return PST_IO;
    /* The file is never synced, so a failed writeback shows only here, as zeros or as an older run. */
    if (is_due_before(&run->read[run->next % READ_ENTRIES], &queue->heads.at[0]))
        return PST_IO;
    replace_first_due(&queue->heads, run->read[run->next++ % READ_ENTRIES]);
    return PST_OK;
}

/* ---- the queue ---- */

struct due_queue *due_queue_new(const struct file_ops *files, const char *dir)
{
    struct due_queue *queue = malloc(sizeof *queue);

    if (queue == NULL)
        return NULL;
    *queue = (struct due_queue){.files = files, .fd = -1, .unused_run = NO_RUN};
    if (asprintf(&queue->path, "%s/due-queue.tmp", dir) >= 0)
        return queue;
    free(queue);
    return NULL;
}

void due_queue_free(struct due_queue *queue)
{
    if (queue == NULL)
        return;
    close_due_runs(queue);
    free(queue->fresh.at);
    free(queue->heads.at);
    free(queue->path);
    free(queue);
}

enum pst_status due_queue_add(struct due_queue *queue, const struct due_entry *entry)
{
    while (queue->fresh.count >= 2 * DUE_RUN_ENTRIES && queue->fresh.count % DUE_RUN_ENTRIES == 0 &&
           write_due_run(queue))
        ;
    if (!reserve_due_entry(&queue->fresh))
        return PST_NOMEM;
    push_due_entry(&queue->fresh, *entry);
    return PST_OK;
}

static bool is_first_in_run(const struct due_queue *queue)
{
    return queue->heads.count > 0 &&
           (queue->fresh.count == 0 || is_due_before(queue->heads.at, queue->fresh.at));
}

const struct due_entry *due_queue_first(const struct due_queue *queue)
{
    return is_first_in_run(queue) ? queue->heads.at : queue->fresh.count > 0 ? queue->fresh.at : NULL;
}

enum pst_status due_queue_pop(struct due_queue *queue)
{
    if (is_first_in_run(queue))
        return advance_due_run(queue);
    drop_first_due(&queue->fresh);
    return PST_OK;
}
