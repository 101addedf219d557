/* penstock groups describe and members: the tasks of a streams group. */
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"
#include "protocol/ops/groups/lag.h"

#include <string.h>

bool group_tasks_read(struct groups *groups, const struct pst_group_info *group)
{
    struct pst_error error;

    pst_result_free(groups->tasks);
    groups->tasks = NULL;
    if (strcmp(group->type, "streams") != 0 ||
        pst_streams_group_tasks(groups->cli.client, group->group_id, CLI_TIMEOUT_MS, &groups->tasks,
                                &error) == 0)
        return true;
    cli_report_error(&groups->cli, "tasks", &error);
    return false;
}

void group_tasks_print(const struct groups *groups, const struct group_state *group)
{
    if (str_equal_text(group->state, "NotReady"))
        puts("The group cannot work: topics are missing or have the wrong number of partitions.  The "
             "application's log names them.");
    table_begin(&groups->cli, "TASK,ROLE,>LAG,~MEMBER,PROCESS");
    for (const struct described_task *task = group->tasks; task < group->tasks + group->task_count; task++) {
        table_text(described_task_id(task, groups->client.arena));
        table_text(described_role_name(task->role));
        table_number(group_task_lag(group, task));
        table_str(group->members[task->member].id);
        table_str(group->members[task->member].process);
        table_end_row();
    }
    table_end();
}

static void open_task_json(const char *id, const char *role, struct str process, struct buf *json)
{
    json_open(json, NULL, '{');
    json_put_text(json, "task", str_of(id));
    json_put_text(json, "role", str_of(role));
    json_put_text(json, "process", process);
}

void row_tasks_put(const struct groups *groups, const struct group_state *group,
                   const struct partition_lag *row, struct buf *json)
{
    const char *active = NULL;

    json_open(json, "tasks", '[');
    for (const struct described_task *task = group->tasks; task < group->tasks + group->task_count; task++) {
        for (int32_t i = 0; task->partition == row->partition && i < task->topic_count; i++) {
            const char *id;

            if (!str_equal(task->topics[i], row->topic))
                continue;
            id = described_task_id(task, groups->client.arena);
            active = task->role == DESCRIBED_ACTIVE ? id : active;
            open_task_json(id, described_role_name(task->role), group->members[task->member].process, json);
            json_put_text(json, "member", group->members[task->member].id);
            json_put_known(json, "lag", group_task_lag(group, task));
            json_close(json, '}');
        }
    }
    json_close(json, ']');
    json_put_text(json, "task", str_of(active));
}

void member_tasks_add(const struct pst_streams_tasks *tasks, const char *member_id)
{
    const char *separator = "  tasks ";

    json_open(table_json(), "tasks", '[');
    for (const struct pst_streams_task *task = tasks->tasks; task < tasks->tasks + tasks->count; task++) {
        if (strcmp(task->member_id, member_id) != 0)
            continue;
        table_append("%s%s", separator, task->id);
        if (strcmp(task->role, "active") != 0)
            table_append("(%s)", task->role);
        separator = ",";
        open_task_json(task->id, task->role, str_of(task->process_id), table_json());
        json_close(table_json(), '}');
    }
    json_close(table_json(), ']');
}
