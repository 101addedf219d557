#include "broker/admin/stats/group_lag.h"

#include "broker/admin/stats/record_age.h"
#include "broker/metadata/image/image.h"
#include "broker/partition/registry.h"
#include "broker/request/env.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static int compare_group_places(const void *a, const void *b)
{
    const struct group_place *left = a, *right = b;
    int order = str_compare(left->topic, right->topic);

    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

bool group_places_add_assigned(struct group_places *places, const struct partition_set *assigned,
                               const struct metadata_image *image, struct arena *arena)
{
    size_t committed = (size_t)places->count, count = committed;
    struct group_place *all;

    if (committed > 1)
        qsort(places->at, committed, sizeof *places->at, compare_group_places);
    if (assigned->count == 0)
        return true;
    all = arena_array(arena, committed + assigned->count, sizeof *all);
    if (all == NULL)
        return false;
    if (committed > 0)
        memcpy(all, places->at, committed * sizeof *all);
    for (size_t i = 0; i < assigned->count; i++) {
        const struct group_place place = {
            .topic = metadata_topic_name(metadata_topic_find_by_id(image, &assigned->items[i].topic_id)),
            .partition = assigned->items[i].partition,
            .offsets.committed = -1};

        if (bsearch(&place, all, committed, sizeof *all, compare_group_places) == NULL)
            all[count++] = place;
    }
    if (count > committed)
        qsort(all, count, sizeof *all, compare_group_places);
    places->at = all;
    places->count = (int32_t)count;
    return true;
}

/* A local follower may be far behind, so the offsets come from the leader if that is another broker. */
static void measure_place(struct group_place *place, struct leader_offsets *offsets)
{
    struct partition *partition;
    bool is_asked;
    struct log *log;
    unsigned visit;

    place->offsets.start = -1;
    place->offsets.end = -1;
    is_asked =
        leader_offsets_want(offsets, place->topic, place->partition, TIME_EARLIEST, &place->offsets.start) &&
        leader_offsets_want(offsets, place->topic, place->partition, TIME_LATEST, &place->offsets.end);
    if (is_asked ||
        registry_find(offsets->api->registry, place->topic, place->partition, &partition) != PST_OK)
        return;
    log = partition_enter_any(partition, &visit);
    if (log != NULL) {
        place->offsets.start = log_offsets(log).start;
        place->offsets.end = log_offsets(log).high_watermark;
        partition_leave(partition, visit);
    }
    partition_unref(partition);
}

void group_places_measure(struct group_places *places, struct leader_offsets *offsets)
{
    for (int32_t i = 0; i < places->count; i++)
        measure_place(&places->at[i], offsets);
}

/* Applications commit the last record's offset + 1, which is the offset of its transaction's marker. */
static bool has_only_markers(const struct api_env *api, const struct group_place *place, int64_t deadline_us)
{
    int64_t lag = consumer_lag(place->offsets);
    struct partition *partition;
    struct next_record next;

    if (lag <= 0 || lag > MARKERS_SKIPPED_MAX || clock_monotonic_us(api->clock) >= deadline_us ||
        registry_find(api->registry, place->topic, place->partition, &partition) != PST_OK)
        return false;
    next = record_find_next(partition, consumer_first_unread(place->offsets), place->offsets.end);
    partition_unref(partition);
    return next.offset == place->offsets.end;
}

static struct consumer_offsets without_markers(const struct group_place *place)
{
    struct consumer_offsets offsets = place->offsets;

    if (place->has_only_markers)
        offsets.committed = offsets.end;
    return offsets;
}

int64_t group_place_lag(const struct group_place *place)
{
    return consumer_lag(without_markers(place));
}

void group_places_sum(const struct api_env *api, struct group_places *places, int64_t deadline_us)
{
    places->total = LAG_TOTAL_INIT;
    places->total.unknown = places->error != KAFKA_NONE;
    for (int32_t i = 0; i < places->count; i++) {
        struct group_place *place = &places->at[i];

        place->has_only_markers = has_only_markers(api, place, deadline_us);
        if (!place->is_left)
            lag_total_add(&places->total, without_markers(place));
    }
}

int64_t group_place_age_ms(const struct api_env *api, const struct group_place *place, int64_t deadline_us)
{
    int64_t lag = group_place_lag(place);
    struct partition *partition;
    struct next_record next;
    int64_t now_ms;

    if (lag <= 0)
        return lag;
    if (clock_monotonic_us(api->clock) >= deadline_us ||
        registry_find(api->registry, place->topic, place->partition, &partition) != PST_OK)
        return -1;
    next = record_find_next(partition, consumer_first_unread(place->offsets), place->offsets.end);
    partition_unref(partition);
    if (next.timestamp_ms < 0)
        return -1;
    now_ms = clock_wall_ms(api->clock);
    return now_ms > next.timestamp_ms ? now_ms - next.timestamp_ms : 0; /* a producer's clock may be ahead */
}

struct group_age group_places_age(const struct api_env *api, const struct group_places *places,
                                  int64_t deadline_us)
{
    struct group_age age = {.oldest_ms = -1, .is_complete = true};

    for (int32_t i = 0; i < places->count; i++) {
        int64_t age_ms;

        if (places->at[i].is_left || group_place_lag(&places->at[i]) <= 0)
            continue;
        age_ms = group_place_age_ms(api, &places->at[i], deadline_us);
        age.is_complete = age.is_complete && age_ms >= 0;
        if (age_ms > age.oldest_ms)
            age.oldest_ms = age_ms;
    }
    if (places->total.records == 0 && places->total.unknown == 0)
        age.oldest_ms = 0;
    return age;
}
