#include "broker/core/metadata/quorum_state.h"

#include "broker/core/metadata/quorum.h"

struct quorum_state quorum_state_of(struct metadata *md)
{
    struct observer_progress progress;
    int64_t lag;

    if (metadata_is_standalone(md))
        return (struct quorum_state){0};
    progress = observer_get_progress(quorum_metadata_of(md)->observer);
    lag = progress.high_watermark - 1 - metadata_seen_offset(md);
    return (struct quorum_state){.silence_us = progress.silence_us, .lag_records = lag > 0 ? lag : 0};
}

const char *quorum_failure(struct metadata *md)
{
    return !metadata_is_standalone(md) && metadata_is_offline(md) ? quorum_metadata_of(md)->text : NULL;
}

void quorum_want_fence(struct metadata *md, bool wanted)
{
    lifecycle_want_fence(quorum_metadata_of(md)->lifecycle, wanted);
}

void quorum_set_behind(struct metadata *md, bool is_behind)
{
    atomic_store(&quorum_metadata_of(md)->is_behind, is_behind);
}

bool quorum_is_behind(struct metadata *md)
{
    return !metadata_is_standalone(md) && atomic_load(&quorum_metadata_of(md)->is_behind);
}
