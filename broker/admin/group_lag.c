#include "broker/admin/group_lag.h"

#include "broker/admin/record_age.h"
#include "broker/api/api_env.h"
#include "broker/topic/registry.h"

/* A replica here may be far behind its leader, so only the leader's word counts. */
static void measure_place(struct group_place *place, struct leader_offsets *offsets)
{
    struct partition *partition;
    bool is_asked;
    struct log *log;
    unsigned visit;

    place->start = -1;
    place->end = -1;
    is_asked = leader_offsets_want(offsets, place->topic, place->partition, TIME_EARLIEST, &place->start) &&
               leader_offsets_want(offsets, place->topic, place->partition, TIME_LATEST, &place->end);
    place->is_here =
        registry_find(offsets->api->registry, place->topic, place->partition, &partition) == PST_OK;
    if (!place->is_here)
        return;
    log = is_asked ? NULL : partition_enter_any(partition, &visit);
    if (log != NULL) {
        place->start = log_offsets(log).start;
        place->end = log_offsets(log).high_watermark;
        partition_leave(partition, visit);
    }
    partition_unref(partition);
}

void group_places_measure(struct group_places *places, struct leader_offsets *offsets)
{
    for (int32_t i = 0; i < places->count; i++)
        measure_place(&places->at[i], offsets);
}

static int64_t first_unread(const struct group_place *place)
{
    return place->committed > place->start ? place->committed : place->start;
}

int64_t group_place_lag(const struct group_place *place)
{
    if (place->committed < 0 || place->start < 0 || place->end < 0)
        return -1;
    return place->end > first_unread(place) ? place->end - first_unread(place) : 0;
}

void group_places_sum(struct group_places *places)
{
    int64_t most = 0;

    places->lag = -1;
    places->furthest = NULL;
    for (int32_t i = 0; i < places->count; i++) {
        const struct group_place *place = &places->at[i];
        int64_t lag = group_place_lag(place);

        if (lag < 0 || place->is_left)
            continue;
        places->lag = (places->lag < 0 ? 0 : places->lag) + lag;
        if (place->is_here && lag > most) {
            most = lag;
            places->furthest = place;
        }
    }
}

int64_t group_place_age_ms(const struct api_env *api, const struct group_place *place)
{
    int64_t lag = group_place_lag(place);
    struct partition *partition;
    int64_t age_ms;

    if (lag <= 0)
        return lag;
    if (registry_find(api->registry, place->topic, place->partition, &partition) != PST_OK)
        return -1;
    age_ms = record_age_ms(partition, first_unread(place), api->clock);
    partition_unref(partition);
    return age_ms;
}

int64_t group_places_age_ms(const struct api_env *api, const struct group_places *places)
{
    if (places->furthest != NULL)
        return group_place_age_ms(api, places->furthest);
    return places->lag == 0 ? 0 : -1;
}
