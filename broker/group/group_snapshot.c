#include "broker/group/group_snapshot.h"

#include "broker/coordinator/for_each_shard.h"
#include "broker/group/core/group.h"
#include "broker/group/core/table.h"

struct groups_visit {
    void (*fn)(void *arg, const struct group *group);
    void *arg;
};

static void survey_groups_of(void *arg, struct shard *shard)
{
    const struct groups_visit *visit = arg;
    size_t cursor = 0;
    void *value;

    while (hashmap_next(group_table(shard)->groups, &cursor, NULL, &value))
        visit->fn(visit->arg, value);
}

void groups_survey_all(struct coordinator *groups, void (*fn)(void *arg, const struct group *group),
                       void *arg)
{
    struct groups_visit visit = {fn, arg};

    coordinator_visit(groups, survey_groups_of, &visit);
}

struct named_survey {
    const struct str *ids;
    int32_t count;
    void (*fn)(void *arg, int32_t index, const struct group *group);
    void *arg;
};

static void survey_named_of(void *arg, struct shard *shard)
{
    const struct named_survey *survey = arg;

    for (int32_t i = 0; i < survey->count; i++) {
        const struct group *group = hashmap_get(group_table(shard)->groups, survey->ids[i]);

        if (group != NULL)
            survey->fn(survey->arg, i, group);
    }
}

void groups_survey_named(struct coordinator *groups, const struct str *ids, int32_t count,
                         void (*fn)(void *arg, int32_t index, const struct group *group), void *arg)
{
    struct named_survey survey = {ids, count, fn, arg};

    coordinator_visit(groups, survey_named_of, &survey);
}

bool group_has_left(const struct group *group, struct str topic)
{
    return str_equal_text(str_of(group->protocol->state(group)), "Stable") &&
           str_equal_text(group->protocol->protocol_type(group), "consumer") &&
           !group->protocol->is_subscribed(group, topic);
}
