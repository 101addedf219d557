#include "broker/core/reconfig/home_copier.h"

#include "broker/core/metadata/image/record.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#define STEP_BYTES_MAX (256u << 10)
#define COPY_RETRY_US  30000000

struct home_work {
    struct extra_entry entry;
    struct str owner;
    struct config_places places;
};

static struct str copier_key_text(const struct copier_key *key)
{
    return str_of_bytes(key->text, key->length);
}

static void set_copier_key(struct copier_key *key, struct str text)
{
    key->length = text.length;
    memcpy(key->text, text.at, text.length);
}

/* `key` is any cluster-wide broker setting. An invalid extra value stays where it is, and the sweep
 * logs it. */
static enum home_step find_home_step(const struct metadata_image *image, struct str key,
                                     struct home_work *ret)
{
    enum home_step step;

    if (!extra_key_parse(key, &ret->entry) || !extra_config_rows[ret->entry.which]->is_in_kafka)
        return HOME_SETTLED;
    ret->owner = extra_entry_owner(image, &ret->entry);
    if (str_is_null(ret->owner))
        return HOME_SETTLED;
    ret->places = extra_config_places(image, ret->entry.which, ret->owner);
    step = config_places_next_step(&ret->places);
    if (step == HOME_WRITE_HOME && !str_is_null(ret->places.extra) &&
        !extra_config_is_valid(ret->entry.which, ret->places.extra))
        return HOME_SETTLED;
    return step;
}

/* ---- finding work ---- */

static void begin_home_search(struct home_copier *copier)
{
    copier->is_searching = true;
    copier->has_failed = false;
    copier->searched.length = 0;
}

static bool continue_home_search(struct home_copier *copier, const struct metadata_image *image)
{
    const struct metadata_configs *all =
        metadata_configs_find(image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));
    struct str last = copier_key_text(&copier->searched);
    struct home_work work;

    for (unsigned i = metadata_config_index(all, last); all != NULL && i < all->count; i++) {
        struct str key = all->configs[i].name;

        if (str_equal(key, last) || find_home_step(image, key, &work) == HOME_SETTLED)
            continue;
        set_copier_key(&copier->searched, key);
        copier->current = copier->searched;
        copier->has_search_work = true;
        return true;
    }
    if (copier->has_search_work && !copier->has_failed)
        LOG_INFO("configs.copied", "text=\"Apache Kafka 4.4 now finds the settings of all dead letters\"");
    copier->is_searching = copier->has_search_work = false;
    return false;
}

static void note_due_key(struct home_copier *copier, const struct metadata_image *image, struct str key)
{
    struct home_work work;

    if (str_is_null(key) || find_home_step(image, key, &work) == HOME_SETTLED)
        return;
    for (unsigned i = 0; i < copier->due_count; i++) {
        if (str_equal(copier_key_text(&copier->due[i]), work.entry.key))
            return;
    }
    if (copier->due_count == COPIER_KEYS_MAX)
        begin_home_search(copier);
    else
        set_copier_key(&copier->due[copier->due_count++], work.entry.key);
}

static void note_due_keys(struct home_copier *copier, const struct metadata_image *image,
                          const struct metadata_delta *delta)
{
    struct config_diff diff = extra_diff_of(image, delta);
    char room[EXTRA_KEY_BYTES_MAX];

    for (struct str key; config_diff_next(&diff, &key);)
        note_due_key(copier, image, key);
    for (unsigned i = 0; i < delta->config_count; i++) {
        const struct metadata_config_resource *changed = &delta->configs[i];

        for (int k = 0; k < EXTRA_CONFIG_COUNT; k++) {
            if (extra_config_rows[k]->is_in_kafka && extra_config_rows[k]->resource == changed->type)
                note_due_key(copier, image, extra_key_of(image, (enum extra_config)k, changed->name, room));
        }
    }
}

/* Stays with one setting until it is settled. */
static enum home_step next_home_step(struct home_copier *copier, const struct metadata_image *image,
                                     struct home_work *ret)
{
    for (;;) {
        enum home_step step = find_home_step(image, copier_key_text(&copier->current), ret);

        if (step != HOME_SETTLED)
            return step;
        copier->current.length = 0;
        if (copier->due_count > 0)
            copier->current = copier->due[--copier->due_count];
        else if (!copier->is_searching || !continue_home_search(copier, image))
            return HOME_SETTLED;
    }
}

/* ---- one step ---- */

/* A setting that the controllers refuse does not hold up the others. */
static void end_home_step(struct metadata_op *op)
{
    struct home_copier *copier = CONTAINER_OF(op, struct home_copier, op);
    struct audit_text key, reason;

    if (op->error != KAFKA_NONE) {
        LOG_WARN(
            "configs.uncopied",
            "key=\"%s\" error=%s reason=\"%s\" effect=\"Apache Kafka's brokers do not see this setting\"",
            audit_escape(copier_key_text(&copier->current), &key), kafka_error_name(op->error),
            audit_escape(str_of(op->error_text != NULL ? op->error_text : ""), &reason));
        copier->current.length = 0;
        copier->has_failed = true;
        workers_submit_after(copier->control, &copier->retry, COPY_RETRY_US);
    }
    arena_free(copier->arena);
    copier->arena = NULL;
    workers_submit_unless_queued(copier->control, &copier->job);
}

/* The write outlives the image. Clears *has_memory if the copy fails. */
static struct str keep_for_step(struct arena *arena, struct str text, bool *has_memory)
{
    const char *copy = str_is_null(text) ? NULL : arena_str_dup(arena, text);

    *has_memory &= copy != NULL || str_is_null(text);
    return copy == NULL ? str_null() : str_of_bytes(copy, text.length);
}

static void take_home_step(struct home_copier *copier, enum home_step step, const struct home_work *work)
{
    const struct config_row *row = extra_config_rows[work->entry.which];
    struct arena *arena = copier->arena;
    struct metadata_config *writes = arena_array(arena, 2, sizeof *writes);
    bool has_memory = writes != NULL;
    char room[EXTRA_KEY_BYTES_MAX];
    struct str owner = keep_for_step(arena, work->owner, &has_memory);
    struct str note =
        keep_for_step(arena, extra_note_key(work->entry.key, EXTRA_NOTE_COPIED, room), &has_memory);
    struct str value = step == HOME_DROP_EXTRA
                           ? str_null()
                           : keep_for_step(arena, config_places_due_home(&work->places), &has_memory);

    if (!has_memory) {
        copier->op.error = KAFKA_UNKNOWN_SERVER_ERROR;
        copier->op.error_text = "out of memory";
        end_home_step(&copier->op);
    } else if (step == HOME_WRITE_HOME) {
        writes[0] = (struct metadata_config){.name = str_of(row->name), .value = value};
        metadata_store_configs(copier->metadata, row->resource, owner, writes, 1, arena, &copier->op);
    } else {
        writes[0] = (struct metadata_config){.name = note, .value = value};
        writes[1] =
            (struct metadata_config){.name = str_of_bytes(note.at, work->entry.key.length), .value = value};
        metadata_store_extra_configs(copier->metadata, writes, step == HOME_DROP_EXTRA ? 2 : 1, arena,
                                     &copier->op);
    }
}

static void run_home_copier(struct worker_job *job)
{
    struct home_copier *copier = CONTAINER_OF(job, struct home_copier, job);
    const struct metadata_image *image;
    struct home_work work;
    enum home_step step;

    if (copier->arena != NULL || !copier->is_chosen)
        return;
    image = metadata_acquire(copier->metadata);
    step = next_home_step(copier, image, &work);
    if (step != HOME_SETTLED) {
        copier->arena = arena_new(STEP_BYTES_MAX);
        copier->op = (struct metadata_op){.done = end_home_step};
        if (copier->arena != NULL)
            take_home_step(copier, step, &work);
        else
            workers_submit_after(copier->control, &copier->retry, COPY_RETRY_US);
    }
    metadata_release(image);
}

static void retry_home_copies(struct worker_job *job)
{
    struct home_copier *copier = CONTAINER_OF(job, struct home_copier, retry);

    begin_home_search(copier);
    run_home_copier(&copier->job);
}

/* ---- following the metadata ---- */

/* Only Penstock's brokers register FEATURE_MOVED_RECORDS. A broker that has just started may have an old
 * image, in which an earlier registration is unfenced. */
static bool is_chosen_copier(const struct home_copier *copier, const struct metadata_image *image)
{
    if (metadata_is_standalone(copier->metadata))
        return true;
    for (unsigned i = 0; i < metadata_broker_count(image); i++) {
        const struct metadata_broker *broker = metadata_broker_at(image, i);

        if (!broker->fenced && !broker->shutting_down &&
            record_broker_has_feature(broker, FEATURE_MOVED_RECORDS))
            return broker->id == copier->node_id && broker->epoch == metadata_broker_epoch(copier->metadata);
    }
    return false;
}

void home_copier_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    struct home_copier *copier = arg;
    bool was_chosen = copier->is_chosen;

    if (delta == NULL) {
        copier->job.run = run_home_copier;
        copier->retry.run = retry_home_copies;
    }
    if (delta == NULL || delta->brokers_changed)
        copier->is_chosen = is_chosen_copier(copier, image);
    if (!copier->is_chosen)
        return;
    if (delta == NULL || !was_chosen ||
        image_has_config_homes(image) != image_has_config_homes(delta->before))
        begin_home_search(copier);
    else if (delta->config_count > 0)
        note_due_keys(copier, image, delta);
    if (copier->is_searching || copier->due_count > 0) /* a subscriber must not submit an operation */
        workers_submit_unless_queued(copier->control, &copier->job);
}
