#include "broker/core/share/served_group.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/quota/state_reserve.h"
#include "broker/core/quota/work_accounts.h"
#include "common/minmax.h"
#include "common/os/memory_budget.h"

#include <stdlib.h>

#define SETTINGS_AGE_MS_MAX 1000
#define DROPPED_KEPT_MS     86400000

int partition_key_compare(const void *a, const void *b)
{
    const struct partition_key *left = a;
    const struct partition_key *right = b;
    int order = memcmp(&left->topic_id, &right->topic_id, sizeof left->topic_id);

    return order != 0 ? order : (left->index > right->index) - (left->index < right->index);
}

static void configure_delivery(struct served_group *group, const struct metadata_image *image)
{
    struct delivery_rules *rules = &group->delivery;
    struct str steps = str_items(share_config_backoff(&group->config, image, group->id));
    struct str step;
    int64_t step_ms;

    *rules = (struct delivery_rules){.lock_duration_ms = group->config.lock_duration_ms,
                                     .delivery_count_limit = group->config.delivery_count_limit,
                                     .max_record_locks = group->config.max_record_locks,
                                     .isolation = group->is_queue ? &group->isolation : NULL,
                                     .has_dead_letters = group->config.has_dead_letters,
                                     .retries_for_ever = group->config.retries_for_ever};
    while (rules->backoff_count < BACKOFF_STEPS_MAX && str_next_item(&steps, &step) &&
           str_parse_i64(step, &step_ms))
        rules->backoff_ms[rules->backoff_count++] = (int32_t)step_ms;
}

void served_group_configure(struct served_group *group)
{
    const struct metadata_image *image = shares_image(group->shares);
    struct record_rules *rules = &group->records;
    struct str filter = extra_config_text(image, EXTRA_GROUP_SHARE_FILTER, group->id);
    bool is_ordered = str_equal_text(extra_config_text(image, EXTRA_GROUP_SHARE_ORDER, group->id), "key");
    bool has_expiry = extra_config_number(image, EXTRA_GROUP_SHARE_EXPIRY, group->id) != 0;
    bool was_read_committed = group->config.read_committed;

    group->config = share_config_get(group->id, image, group->shares->settings.options);
    group->configured_ms = shares_time_ms(group->shares);
    group->is_queue = queue_is_in_service(image, group->id);
    group->is_paused = extra_config_number(image, EXTRA_GROUP_QUEUE_PAUSED, group->id) != 0;
    configure_delivery(group, image);
    if (is_ordered == rules->is_ordered && has_expiry == rules->has_expiry &&
        was_read_committed == group->config.read_committed &&
        str_equal(filter, str_of_bytes(rules->filter, rules->filter_length)))
        return;
    group->rules_version++;
    rules->is_ordered = is_ordered;
    rules->has_expiry = has_expiry;
    rules->filter_length = filter.length < sizeof rules->filter ? filter.length : sizeof rules->filter;
    memcpy(rules->filter, filter.at, rules->filter_length);
}

void served_group_refresh(struct served_group *group)
{
    if (shares_time_ms(group->shares) - group->configured_ms >= SETTINGS_AGE_MS_MAX)
        served_group_configure(group);
}

void served_group_charge(struct served_group *group, struct work_account *user, int64_t bytes)
{
    memory_state_add(bytes);
    group->state_bytes += bytes;
    if (user != NULL)
        user->share_state_bytes += bytes;
}

/* Each takes at most seven eighths of what the others leave, so there is always some for the next one. */
static int64_t fair_part_of_room(int64_t room, int64_t held)
{
    return (room + held) / 8 * 7 - held;
}

int64_t served_group_room(const struct served_group *group, const struct work_account *user)
{
    int64_t held = user == NULL ? 0 : user->share_state_bytes;
    int64_t room = fair_part_of_room(memory_state_limit() - memory_state_used(), held);

    if (!is_state_far_past_limit())
        room = max_i64(room, small_user_bytes() - held);
    return fair_part_of_room(room, group->state_bytes);
}

bool is_share_memory_exhausted(const struct work_account *user)
{
    return user != NULL && is_state_far_past_limit() && user->share_state_bytes > small_user_bytes();
}

static void forget_dropped_count(struct share_timer *timer)
{
    served_group_unref(CONTAINER_OF(timer, struct served_group, dropped_timer));
}

void served_group_count_dropped(struct served_group *group, int64_t count)
{
    group->dropped_count += (uint64_t)count;
    if (group->dropped_timer.node.index == HEAP_NOWHERE)
        group->references++;
    if (!share_timer_set(group->shares, &group->dropped_timer,
                         shares_time_ms(group->shares) + DROPPED_KEPT_MS))
        group->references--; /* the caller has another one */
}

void served_group_unref(struct served_group *group)
{
    if (--group->references > 0)
        return;
    hashmap_remove(group->shares->groups, group->id);
    memory_state_add(-group->state_bytes);
    hashmap_free(group->sessions);
    hashmap_free(group->partitions);
    free(group);
}

struct served_group *served_group_get(struct shares *shares, struct str id)
{
    struct served_group *group = hashmap_get(shares->groups, id);

    if (group != NULL) {
        group->references++;
        return group;
    }
    group = calloc(1, sizeof *group + id.length);
    if (group == NULL)
        return NULL;
    group->shares = shares;
    group->references = 1;
    share_timer_init(&group->dropped_timer, forget_dropped_count);
    served_group_charge(group, NULL, (int64_t)(sizeof *group + 2 * id.length));
    group->id = str_of_bytes(memcpy(group->text, id.at, id.length), id.length);
    group->sessions = hashmap_new();
    group->partitions = hashmap_new();
    if (group->sessions == NULL || group->partitions == NULL ||
        hashmap_put(shares->groups, id, group) != PST_OK) {
        served_group_unref(group);
        return NULL;
    }
    served_group_configure(group);
    return group;
}
