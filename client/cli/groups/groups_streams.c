/* penstock groups describe and members: the tasks of a streams group. */
#include "client/cli/core/table.h"
#include "client/cli/groups/groups.h"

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

static bool is_active_task(const struct pst_streams_task *task)
{
    return strcmp(task->role, "active") == 0;
}

bool group_rows_add_tasks(struct group_rows *rows, const struct pst_streams_tasks *tasks)
{
    for (size_t i = 0; tasks != NULL && i < tasks->count; i++) {
        const struct pst_streams_task *task = &tasks->tasks[i];

        for (size_t k = 0; k < task->partition_count; k++) {
            struct group_row *row =
                group_rows_get(rows, task->partitions[k].topic, task->partitions[k].partition);

            if (row == NULL)
                return false;
            if (is_active_task(task))
                row->task = task->id;
        }
    }
    return true;
}

/* Returns -1 unless the lag of every input is known. The broker does not know how far a standby is behind. */
static int64_t sum_task_lag(const struct pst_streams_task *task, struct group_rows *rows)
{
    struct lag_total total = LAG_TOTAL_INIT;

    for (size_t i = 0; i < task->partition_count && is_active_task(task); i++) {
        const struct group_row *row =
            group_rows_get(rows, task->partitions[i].topic, task->partitions[i].partition);

        if (row == NULL)
            return -1;
        lag_total_add(&total, row->offsets);
    }
    return total.unknown == 0 && total.uncommitted == 0 ? total.records : -1;
}

void group_tasks_print(const struct cli *cli, const struct pst_streams_tasks *tasks,
                       const struct pst_group_info *group, struct group_rows *rows)
{
    if (strcmp(group->state, "NotReady") == 0)
        puts("The group cannot work: topics are missing or have the wrong number of partitions.  The "
             "application's log names them.");
    table_begin(cli, "TASK,ROLE,>LAG,~MEMBER,PROCESS");
    for (const struct pst_streams_task *task = tasks->tasks; task < tasks->tasks + tasks->count; task++) {
        table_text(task->id);
        table_text(task->role);
        table_number(sum_task_lag(task, rows));
        table_text(task->member_id);
        table_text(task->process_id);
        table_end_row();
    }
    table_end();
}

static void open_task_json(const struct pst_streams_task *task, struct buf *json)
{
    json_open(json, NULL, '{');
    json_put_text(json, "task", str_of(task->id));
    json_put_text(json, "role", str_of(task->role));
    json_put_text(json, "process", str_of(task->process_id));
}

void row_tasks_put(const struct pst_streams_tasks *tasks, struct group_rows *rows,
                   const struct group_row *row, struct buf *json)
{
    json_put_text(json, "task", str_of(row->task));
    json_open(json, "tasks", '[');
    for (const struct pst_streams_task *task = tasks->tasks; task < tasks->tasks + tasks->count; task++) {
        for (size_t i = 0; i < task->partition_count; i++) {
            if (task->partitions[i].partition != row->partition ||
                strcmp(task->partitions[i].topic, row->topic) != 0)
                continue;
            open_task_json(task, json);
            json_put_text(json, "member", str_of(task->member_id));
            json_put_known(json, "lag", sum_task_lag(task, rows));
            json_close(json, '}');
        }
    }
    json_close(json, ']');
}

void member_tasks_add(const struct pst_streams_tasks *tasks, const char *member_id)
{
    const char *separator = "  tasks ";

    json_open(table_json(), "tasks", '[');
    for (const struct pst_streams_task *task = tasks->tasks; task < tasks->tasks + tasks->count; task++) {
        if (strcmp(task->member_id, member_id) != 0)
            continue;
        table_append("%s%s", separator, task->id);
        if (!is_active_task(task))
            table_append("(%s)", task->role);
        separator = ",";
        open_task_json(task, table_json());
        json_close(table_json(), '}');
    }
    json_close(table_json(), ']');
}
