#include "client/cli/mirror/only_here.h"

#include "client/cli/core/name_list.h"
#include "common/hashmap.h"
#include "protocol/error_codes.h"

#define GROUP_REQUEST_MS 5000

static void warn_of_topics_only_here(const struct cli *cli, const struct describe_log_dirs_response *response)
{
    struct name_list topics = {0};

    for (int32_t i = 0; i < response->mirror_own_topics_count; i++)
        name_list_add(&topics, response->mirror_own_topics[i]);
    if (!response->knows_source_topics)
        cli_error(cli,
                  "warning: it is not known which topics only this cluster has; see penstock topics list");
    else if (topics.count > 0)
        cli_error(cli,
                  "warning: the source does not show these topics, which stay here with their records: %.*s; "
                  "delete those that you have deleted at the source",
                  STR_FORMAT(buf_view(&topics.text)));
    buf_free(&topics.text);
}

/* The brokers report the source's offsets only for copies, so an offset in another topic that both sides have
 * tells nothing. */
static bool shows_missing_offset(const struct mirror_view *view, const char *name)
{
    const struct describe_log_dirs_response *response = &mirror_view_planner(view)->response;
    const struct viewed_topic *topic = mirror_view_find(view, str_of(name));

    for (int32_t i = 0; i < response->mirror_own_topics_count; i++)
        if (str_equal_text(response->mirror_own_topics[i], name))
            return true;
    return topic != NULL && topic->is_chosen;
}

/* Returns false if the group's offsets cannot be read. */
static bool add_group_only_here(const struct cli *cli, const struct mirror_view *view,
                                const struct pst_group_listing *group, struct name_list *names)
{
    const struct pst_group_offsets *commits = NULL;
    const struct pst_share_offsets *starts = NULL;
    bool is_named = false;
    pst_err_t code =
        strcmp(group->type, "share") == 0
            ? pst_share_group_offsets(cli->client, group->group_id, GROUP_REQUEST_MS, &starts, NULL)
            : pst_group_offsets(cli->client, group->group_id, NULL, 0, GROUP_REQUEST_MS, &commits, NULL);

    for (size_t i = 0; commits != NULL && i < commits->count; i++)
        is_named |= shows_missing_offset(view, commits->offsets[i].topic);
    for (size_t i = 0; starts != NULL && i < starts->count; i++)
        is_named |= shows_missing_offset(view, starts->offsets[i].topic);
    if (is_named)
        name_list_add(names, str_of(group->group_id));
    pst_result_free(commits);
    pst_result_free(starts);
    return code == 0 || code == KAFKA_GROUP_ID_NOT_FOUND;
}

/* Returns false if a broker has not read the source's groups since its start, or if memory runs out. */
static bool collect_source_groups(const struct mirror_view *view, struct hashmap *ids)
{
    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        if (view->brokers[i].problem != NULL || response->mirror_groups_age_ms < 0)
            return false;
        for (int32_t k = 0; k < response->mirror_groups_count; k++)
            if (hashmap_put(ids, response->mirror_groups[k].group_id, ids) != PST_OK)
                return false;
    }
    return true;
}

static void warn_of_groups_only_here(const struct cli *cli, const struct mirror_view *view)
{
    struct hashmap *theirs = hashmap_new();
    const struct pst_group_list *ours = NULL;
    struct name_list groups = {0};
    bool is_known = theirs != NULL && collect_source_groups(view, theirs) &&
                    pst_list_groups(cli->client, GROUP_REQUEST_MS, &ours, NULL) == 0;

    for (size_t i = 0; is_known && i < ours->count; i++)
        if (hashmap_get(theirs, str_of(ours->groups[i].group_id)) == NULL)
            is_known = add_group_only_here(cli, view, &ours->groups[i], &groups);
    if (groups.count > 0)
        cli_error(cli,
                  "warning: the source shows no offsets of these groups, which go on at the offsets that "
                  "they have here: %.*s; delete those that you have deleted at the source",
                  STR_FORMAT(buf_view(&groups.text)));
    if (!is_known)
        cli_error(cli,
                  "warning: it is not known which groups only this cluster has; see penstock groups list");
    buf_free(&groups.text);
    pst_result_free(ours);
    hashmap_free(theirs);
}

void only_here_warn(const struct cli *cli, const struct mirror_view *view)
{
    warn_of_topics_only_here(cli, &mirror_view_planner(view)->response);
    warn_of_groups_only_here(cli, view);
}
