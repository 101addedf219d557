#include "broker/services/mirror/progress.h"

#include <stdlib.h>

enum pst_status mirror_progress_list(struct mirror *mirror, struct mirror_progress **ret, size_t *ret_count)
{
    size_t count = 0;

    *ret_count = 0;
    pthread_mutex_lock(&mirror->lock);
    LIST_FOR_EACH (link, &mirror->progress)
        count++;
    *ret = calloc(count + 1, sizeof **ret);
    LIST_FOR_EACH (link, &mirror->progress) {
        if (*ret != NULL)
            (*ret)[(*ret_count)++] = CONTAINER_OF(link, struct progress_entry, link)->progress;
    }
    pthread_mutex_unlock(&mirror->lock);
    return *ret == NULL ? PST_NOMEM : PST_OK;
}

bool mirror_progress_find(struct mirror *mirror, const struct uuid *topic_id, int32_t partition,
                          struct mirror_progress *ret)
{
    bool is_found = false;

    pthread_mutex_lock(&mirror->lock);
    LIST_FOR_EACH (link, &mirror->progress) {
        const struct mirror_progress *progress = &CONTAINER_OF(link, struct progress_entry, link)->progress;

        if (progress->partition == partition && uuid_equal(&progress->topic_id, topic_id)) {
            *ret = *progress;
            is_found = true;
        }
    }
    pthread_mutex_unlock(&mirror->lock);
    return is_found;
}

const char *mirror_task_state_name(enum mirror_task_state state)
{
    static const char *const names[] = {
        [MIRROR_TASK_CHECKING] = "checking",   [MIRROR_TASK_COPYING] = "copying",
        [MIRROR_TASK_WAITING] = "waiting",     [MIRROR_TASK_STOPPED] = "stopped",
        [MIRROR_TASK_PROMOTING] = "promoting", [MIRROR_TASK_PROMOTED] = "promoted",
    };

    return names[state];
}

const char *mirror_stop_name(enum mirror_stop stop)
{
    static const char *const names[MIRROR_STOP_COUNT] = {
        [MIRROR_STOP_NONE] = "",
        [MIRROR_STOP_DIVERGED] = "diverged",
        [MIRROR_STOP_DELETED] = "records_deleted",
        [MIRROR_STOP_SOURCE_CHANGED] = "source_changed",
        [MIRROR_STOP_TOO_FAR_BEHIND] = "too_far_behind",
        [MIRROR_STOP_OLD_FORMAT] = "old_format",
    };

    return names[stop];
}
