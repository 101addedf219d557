#include "broker/services/relay/note_writer.h"

#include <stdlib.h>

#define NOTES_PER_WRITE  500
#define NOTE_ARENA_BYTES (2u << 20)

struct waiting_note {
    struct list link;
    char key[EXTRA_KEY_BYTES_MAX];
    char value[POSITION_NOTE_BYTES];
};

struct note_writer {
    struct metadata *metadata;
    struct workers *control;
    pthread_mutex_t lock; /* guards the next three fields */
    struct list waiting;
    struct hashmap *by_key;
    bool is_busy; /* the control thread uses the remaining fields */
    struct list written;
    struct arena *arena;
    struct worker_job job;
    struct metadata_op op;
};

static void free_waiting_notes(struct list *notes)
{
    LIST_FOR_EACH (link, notes)
        free(CONTAINER_OF(link, struct waiting_note, link));
    list_init(notes);
}

static void end_position_write(struct metadata_op *op)
{
    struct note_writer *writer = CONTAINER_OF(op, struct note_writer, op);

    free_waiting_notes(&writer->written);
    arena_clear(writer->arena);
    writer->job.run(&writer->job);
}

static void write_waiting_notes(struct worker_job *job)
{
    struct note_writer *writer = CONTAINER_OF(job, struct note_writer, job);
    struct metadata_config *configs = NULL;
    unsigned count = 0;

    pthread_mutex_lock(&writer->lock);
    if (!list_is_empty(&writer->waiting))
        configs = arena_array(writer->arena, NOTES_PER_WRITE, sizeof *configs);
    while (configs != NULL && count < NOTES_PER_WRITE && !list_is_empty(&writer->waiting)) {
        struct waiting_note *note = CONTAINER_OF(writer->waiting.next, struct waiting_note, link);

        hashmap_remove(writer->by_key, str_of(note->key));
        list_remove(&note->link);
        list_push_back(&writer->written, &note->link);
        configs[count++] = (struct metadata_config){.name = str_of(note->key), .value = str_of(note->value)};
    }
    writer->is_busy = count > 0;
    pthread_mutex_unlock(&writer->lock);
    if (count == 0)
        return;
    writer->op = (struct metadata_op){.done = end_position_write};
    metadata_store_extra_configs(writer->metadata, configs, count, writer->arena, &writer->op);
}

void note_writer_submit(struct note_writer *writer, const struct uuid *topic_id,
                        const struct copy_source *source, const struct position_note *note)
{
    struct waiting_note *added = calloc(1, sizeof *added), *older;
    struct str key;
    bool was_busy;

    if (added == NULL)
        return;
    key = position_note_build(topic_id, source, note, added->key, added->value).name;
    pthread_mutex_lock(&writer->lock);
    older = hashmap_get(writer->by_key, key);
    if (older != NULL)
        memcpy(older->value, added->value, sizeof older->value);
    if (older == NULL && hashmap_put(writer->by_key, key, added) == PST_OK)
        list_push_back(&writer->waiting, &added->link);
    else
        free(added);
    was_busy = writer->is_busy;
    writer->is_busy = true;
    pthread_mutex_unlock(&writer->lock);
    if (!was_busy)
        workers_submit(writer->control, &writer->job);
}

struct note_writer *note_writer_new(struct metadata *metadata, struct workers *control)
{
    struct note_writer *writer = malloc(sizeof *writer);

    if (writer == NULL)
        return NULL;
    *writer = (struct note_writer){.metadata = metadata,
                                   .control = control,
                                   .by_key = hashmap_new(),
                                   .arena = arena_new(NOTE_ARENA_BYTES),
                                   .job.run = write_waiting_notes};
    pthread_mutex_init(&writer->lock, NULL);
    list_init(&writer->waiting);
    list_init(&writer->written);
    if (writer->by_key != NULL && writer->arena != NULL)
        return writer;
    note_writer_free(writer);
    return NULL;
}

void note_writer_free(struct note_writer *writer)
{
    free_waiting_notes(&writer->waiting);
    free_waiting_notes(&writer->written);
    hashmap_free(writer->by_key);
    arena_free(writer->arena);
    pthread_mutex_destroy(&writer->lock);
    free(writer);
}
