#include "broker/services/relay/page_file.h"

#include "broker/services/relay/scratch_file.h"
#include "common/array.h"
#include "common/crc32c.h"

#include <stdio.h>
#include <stdlib.h>

#define FRAMES_KEPT 8
#define NOWHERE     UINT32_MAX

struct page_slot {
    uint32_t frame; /* NOWHERE: the page is not in memory */
    union {
        uint32_t crc;         /* the file is never synced, so only this shows a failed writeback */
        uint32_t next_unused; /* of a dropped page */
    };
};

struct page_frame {
    void *bytes;
    uint32_t number; /* NOWHERE: the frame is free */
    bool is_changed;
    bool is_recent;
};

struct page_file {
    const struct file_ops *files;
    char *path;
    int fd; /* -1: nothing was written */
    struct page_slot *slots;
    size_t slot_room;
    uint32_t slot_count;
    uint32_t unused;
    struct page_frame *frames;
    size_t frame_room;
    uint32_t frame_count;
    uint32_t hand; /* the frame that was last considered for reuse */
};

struct page_file *page_file_new(const struct file_ops *files, const char *dir)
{
    struct page_file *file = malloc(sizeof *file);

    if (file == NULL)
        return NULL;
    *file = (struct page_file){.files = files, .fd = -1, .unused = NOWHERE};
    if (asprintf(&file->path, "%s/waiting-records.tmp", dir) >= 0)
        return file;
    free(file);
    return NULL;
}

void page_file_clear(struct page_file *file)
{
    scratch_file_close(file->files, file->fd);
    for (uint32_t i = 0; i < file->frame_count; i++)
        free(file->frames[i].bytes);
    free(file->frames);
    free(file->slots);
    *file = (struct page_file){.files = file->files, .path = file->path, .fd = -1, .unused = NOWHERE};
}

void page_file_free(struct page_file *file)
{
    if (file == NULL)
        return;
    page_file_clear(file);
    free(file->path);
    free(file);
}

bool page_file_is_on_disk(const struct page_file *file)
{
    return file->fd >= 0;
}

static bool write_page_frame(struct page_file *file, const struct page_frame *frame)
{
    if (file->fd < 0)
        file->fd = scratch_file_open(file->files, file->path);
    if (file->fd < 0)
        return false;
    file->slots[frame->number].crc = crc32c(0, frame->bytes, FILE_PAGE_BYTES);
    return file_write_all(file->files, file->fd, frame->bytes, FILE_PAGE_BYTES,
                          (off_t)frame->number * FILE_PAGE_BYTES) == PST_OK;
}

/* Frees a frame that was not used lately. Returns NULL if its page cannot be written. */
static struct page_frame *reuse_page_frame(struct page_file *file)
{
    struct page_frame *frame = &file->frames[file->hand];

    while (frame->is_recent) {
        frame->is_recent = false;
        file->hand = (file->hand + 1) % file->frame_count;
        frame = &file->frames[file->hand];
    }
    if (frame->is_changed && !write_page_frame(file, frame))
        return NULL;
    if (frame->number != NOWHERE)
        file->slots[frame->number].frame = NOWHERE;
    *frame = (struct page_frame){.bytes = frame->bytes, .number = NOWHERE};
    return frame;
}

/* Returns a free frame, or NULL if out of memory. */
static struct page_frame *take_page_frame(struct page_file *file)
{
    struct page_frame *frame;

    for (uint32_t i = 0; i < file->frame_count && i < FRAMES_KEPT; i++) {
        if (file->frames[i].number == NOWHERE)
            return &file->frames[i];
    }
    frame = file->frame_count < FRAMES_KEPT ? NULL : reuse_page_frame(file);
    if (frame != NULL || !ARRAY_RESERVE(file->frames, file->frame_room, file->frame_count + 1))
        return frame;
    frame = &file->frames[file->frame_count];
    *frame = (struct page_frame){.bytes = malloc(FILE_PAGE_BYTES), .number = NOWHERE};
    if (frame->bytes == NULL)
        return NULL;
    file->frame_count++;
    return frame;
}

enum pst_status page_file_add(struct page_file *file, uint32_t *ret_number)
{
    struct page_frame *frame = take_page_frame(file);

    if (frame == NULL || !ARRAY_RESERVE(file->slots, file->slot_room, file->slot_count + 1))
        return PST_NOMEM;
    if (file->unused == NOWHERE) {
        frame->number = file->slot_count++;
    } else {
        frame->number = file->unused;
        file->unused = file->slots[frame->number].next_unused;
    }
    memset(frame->bytes, 0, FILE_PAGE_BYTES);
    frame->is_changed = frame->is_recent = true;
    file->slots[frame->number].frame = (uint32_t)(frame - file->frames);
    *ret_number = frame->number;
    return PST_OK;
}

static enum pst_status load_file_page(struct page_file *file, uint32_t number)
{
    struct page_frame *frame = take_page_frame(file);

    if (frame == NULL)
        return PST_NOMEM;
    if (file_read_exactly(file->fd, frame->bytes, FILE_PAGE_BYTES, (off_t)number * FILE_PAGE_BYTES) !=
            PST_OK ||
        crc32c(0, frame->bytes, FILE_PAGE_BYTES) != file->slots[number].crc)
        return PST_IO;
    frame->number = number;
    file->slots[number].frame = (uint32_t)(frame - file->frames);
    return PST_OK;
}

enum pst_status page_file_get(struct page_file *file, uint32_t number, bool will_change, void **ret)
{
    enum pst_status status = file->slots[number].frame == NOWHERE ? load_file_page(file, number) : PST_OK;
    struct page_frame *frame;

    if (status != PST_OK)
        return status;
    frame = &file->frames[file->slots[number].frame];
    frame->is_changed |= will_change;
    frame->is_recent = true;
    *ret = frame->bytes;
    return PST_OK;
}

void page_file_drop(struct page_file *file, uint32_t number)
{
    uint32_t index = file->slots[number].frame;

    if (index != NOWHERE)
        file->frames[index] = (struct page_frame){.bytes = file->frames[index].bytes, .number = NOWHERE};
    file->slots[number] = (struct page_slot){.frame = NOWHERE, .next_unused = file->unused};
    file->unused = number;
}
