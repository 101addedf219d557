/* AlterReplicaLogDirs: starts moves between log directories, which DescribeLogDirs then shows. Thread:
 * control. */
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

void api_handle_alter_replica_log_dirs(struct call *call)
{
    const struct alter_replica_log_dirs_request *request = call->request;
    size_t count = 0;

    CALL_RESPONSE(alter_replica_log_dirs_response, response);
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
