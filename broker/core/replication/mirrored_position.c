#include "broker/core/replication/mirrored_position.h"

#include "broker/core/metadata/configs/mirrored_topics.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdio.h>

static bool are_both_mirrored(const struct metadata_image *image, struct str filtered,
                              const struct metadata_topic *source)
{
    return topic_mirror_setting(image, filtered).stage != MIRROR_STAGE_NONE &&
           topic_mirror_setting(image, metadata_topic_name(source)).stage != MIRROR_STAGE_NONE;
}

/* The records from the cut on are new, whatever the other cluster had at those offsets. */
static int64_t mirrored_filter_start(const struct metadata_image *image, struct str filtered,
                                     const struct metadata_topic *source, int32_t index)
{
    int64_t cut = mirror_noted_offset(image, MIRROR_CUT_PREFIX, &source->id, index), start;
    char name[EXTRA_KEY_BYTES_MAX];

    snprintf(name, sizeof name, FILTER_START_FORMAT, STR_FORMAT(metadata_topic_name(source)), index);
    if (!str_parse_i64(filter_start_note(image, filtered, name), &start) || start < 0 ||
        !are_both_mirrored(image, filtered, source))
        return 0;
    return cut >= 0 ? min_i64(start, cut) : start;
}

/* Clears *is_settled if the relay has not yet noted where the last change of the filter took effect. */
static int64_t own_filter_start(const struct metadata_image *image, const struct uuid *filtered,
                                struct copy_source source, bool *is_settled)
{
    struct filter_change change;
    struct position_note note;

    if (!filter_change_read(image, filtered, &source, &change))
        return 0;
    if (position_note_read(image, filtered, &source, &note) && note.change_number == change.number)
        return note.examined.offset + 1;
    *is_settled &= change.end_offset == 0;
    return change.end_offset >= 0 ? change.end_offset : FILTER_START_AT_CUT;
}

struct str filter_starts_list(const struct metadata_image *image, struct str topic, struct arena *arena)
{
    const struct metadata_topic *filtered = metadata_topic_find(image, topic);
    const struct metadata_topic *source =
        metadata_topic_find(image, extra_config_text(image, EXTRA_TOPIC_COPY_OF, topic));
    bool is_settled = true;
    const char *list = NULL;
    struct buf text;

    if (filtered == NULL || source == NULL)
        return STR_LITERAL("");
    buf_init(&text, INT16_MAX - 1); /* the longest string of a response */
    for (int32_t i = 0; i < source->partition_count; i++)
        buf_printf(
            &text, "%s%" PRId64, i == 0 ? "" : ",",
            max_i64(own_filter_start(image, &filtered->id, (struct copy_source){source->id, i}, &is_settled),
                    mirrored_filter_start(image, topic, source, i)));
    if (text.status == PST_OK)
        list = arena_printf(arena, "%s%.*s", is_settled ? "" : "?", STR_FORMAT(buf_view(&text)));
    buf_free(&text);
    return str_of(list);
}

enum pst_status mirrored_position_read(const struct metadata_image *image, struct partition *filtered,
                                       const struct copy_source *source, struct mirrored_position *ret)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &source->topic_id);
    const struct metadata_topic *own = metadata_topic_find(image, partition_topic(filtered));
    int64_t cut = mirror_noted_offset(image, MIRROR_CUT_PREFIX, &source->topic_id, source->partition);
    struct copy_source theirs = *source;
    struct newest_copies newest;
    struct log_offsets offsets;
    struct copy_position last;
    enum pst_status status;

    *ret = (struct mirrored_position){.offset = -1};
    if (topic == NULL || own == NULL || !are_both_mirrored(image, partition_topic(filtered), topic))
        return PST_OK;
    if (!partition_offsets(filtered, &offsets))
        return PST_OFFLINE;
    theirs.topic_id = topic_mirror_setting(image, metadata_topic_name(topic)).topic_id;
    status = copy_position_find_newest(filtered, source, &theirs.topic_id, topic->partition_count, &newest);
    if (status == PST_OK)
        status = copy_position_read(filtered, &theirs, INT32_MAX, &last);
    if (status != PST_OK)
        return status;
    ret->offset = max_i64(
        last.offset, mirrored_filter_start(image, partition_topic(filtered), topic, source->partition) - 1);
    /* The copies of one source partition may have been deleted before the mirror had them. A third cluster's
     * copy does not tell its source partition, so its offset counts only if there is one. */
    if (newest.of_other_topics <= newest.of_source)
        ret->is_unknown = newest.of_source < 0 && newest.of_other_partitions >= 0 && offsets.start > 0;
    else if (own->partition_count < topic->partition_count)
        ret->is_unknown = true;
    else if (cut >= 0)
        ret->offset = max_i64(ret->offset, newest.offset_in_other_topic);
    if (cut >= 0 && (ret->is_unknown || ret->offset >= cut))
        ret->offset = cut - 1;
    return PST_OK;
}
