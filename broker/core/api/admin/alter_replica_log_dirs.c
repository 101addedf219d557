/* AlterReplicaLogDirs: starts moves between log directories, which DescribeLogDirs then shows, or dismisses
 * the losses that it shows. Thread: control; a worker dismisses. */
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/security/audit.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/alter_replica_log_dirs.h"

static bool move_topic(struct call *call, struct str path,
                       const struct alter_replica_log_dirs_request_alter_replica_log_dir_topic *topic,
                       struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *result)
{
    struct audit_text dir;

    result->topic_name = topic->name;
    if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partitions_count))
        return false;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        result->partitions[i].partition_index = topic->partitions[i];
        result->partitions[i].error_code =
            dir_moves_begin(call->env->moves, topic->name, topic->partitions[i], path);
        if (result->partitions[i].error_code == KAFKA_NONE)
            audit_change(call->principal, "partition.move.requested",
                         "topic=\"%.*s\" partition=%d dir=\"%s\"", STR_FORMAT(topic->name),
                         topic->partitions[i], audit_escape(path, &dir));
    }
    return true;
}

static void dismiss_losses(struct call *call)
{
    const struct alter_replica_log_dirs_request *request = call->request;
    const struct log_manager *logs = call->env->logs;

    CALL_RESPONSE(alter_replica_log_dirs_response, response);
    if ((size_t)request->dismiss_losses_count > (size_t)LOSSES_MAX * log_manager_dir_count(logs)) {
        call_fail(call, "the request names more losses than the log directories can list");
        return;
    }
    response.dismissed = 0;
    for (unsigned i = 0; i < log_manager_dir_count(logs); i++) {
        struct log_dir *dir = log_manager_dir(logs, i);
        unsigned count;

        if (log_dir_dismiss_losses(dir, request->dismiss_losses, (size_t)request->dismiss_losses_count,
                                   &count) != PST_OK)
            response.is_dismissal_incomplete = true;
        if (count > 0)
            audit_change(call->principal, "log.loss.dismissed", "dir=\"%s\" count=%u", log_dir_path(dir),
                         count);
        response.dismissed += (int32_t)count;
    }
    call_respond(call, &response);
}

void api_handle_alter_replica_log_dirs(struct call *call)
{
    const struct alter_replica_log_dirs_request *request = call->request;
    size_t count = 0;

    CALL_RESPONSE(alter_replica_log_dirs_response, response);
    if (request->dirs_count == 0 && request->dismiss_losses_count > 0) {
        call_on_worker(call, dismiss_losses);
        return;
    }
    for (int32_t i = 0; i < request->dirs_count; i++)
        count += (size_t)request->dirs[i].topics_count;
    response.results = arena_array(call->arena, count, sizeof *response.results);
    if (response.results == NULL)
        goto fail;
    for (int32_t i = 0; i < request->dirs_count; i++) {
        for (int32_t k = 0; k < request->dirs[i].topics_count; k++) {
            if (!move_topic(call, request->dirs[i].path, &request->dirs[i].topics[k],
                            &response.results[response.results_count++]))
                goto fail;
        }
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
