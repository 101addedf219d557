#include "broker/services/relay/problems.h"

#include "protocol/error_codes.h"

#include <string.h>

const char relay_cycle_problem[] =
    "the topics form a cycle; remove one penstock.deliver.to or penstock.copy.of";
const char relay_setting_problem[] =
    "a setting of the topic is invalid; set it again (the log event configs.ignored names it)";
const char relay_room_problem[] =
    "the filtered topics read too many source partitions for this broker's memory; remove some of their "
    "links, "
    "create this topic again with as many partitions as its source, or give the broker more memory";
const char relay_store_problem[] = "some records are only in the object store, and cannot be delivered from "
                                   "there; delete them, or use a new delay topic";
const char relay_note_problem[] = "the position at the change of the filter cannot be stored in the "
                                  "metadata; check the disks and the controllers";
const char relay_offline_problem[] = "the partition's log is offline";
const char relay_epoch_problem[] = "the copies are from a later leader epoch of the source than this broker "
                                   "knows; if that lasts, create the filtered topic again";
const char relay_partitions_warning[] =
    "the delay topic and its target have different numbers of partitions, so a key may change its "
    "partition; add partitions to the smaller one";

const char *relay_target_problem(enum kafka_error error)
{
    switch (error) {
    case KAFKA_UNKNOWN_TOPIC_ID:
        return "the target topic does not exist; create it, or change penstock.deliver.to";
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return "the brokers' own user may not write to the target; allow it Write on that topic";
    case KAFKA_POLICY_VIOLATION:
        return "the target is a copy of another cluster's topic: choose another, or run penstock mirror "
               "promote";
    case KAFKA_MESSAGE_TOO_LARGE:
    case KAFKA_RECORD_LIST_TOO_LARGE:
        return "a record is too large for the target; raise its max.message.bytes and segment.bytes";
    case KAFKA_INVALID_RECORD:
        return "the target is compacted and a record has no key; change its cleanup.policy, or cancel the "
               "record. If the target has max.decompressed.message.bytes, raise that";
    case KAFKA_INVALID_TIMESTAMP:
        return "the target refuses this broker's time; set the clocks right";
    case KAFKA_KAFKA_STORAGE_ERROR:
        return "the target's disk is full or has failed";
    case KAFKA_NOT_ENOUGH_REPLICAS:
    case KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KAFKA_REQUEST_TIMED_OUT:
        return "the target has too few in-sync replicas";
    default:
        return "the target's leader is not available";
    }
}

bool relay_problem_is_refusal(const char *problem)
{
    return problem != NULL && (strcmp(problem, relay_target_problem(KAFKA_MESSAGE_TOO_LARGE)) == 0 ||
                               strcmp(problem, relay_target_problem(KAFKA_INVALID_RECORD)) == 0 ||
                               strcmp(problem, relay_target_problem(KAFKA_INVALID_TIMESTAMP)) == 0);
}

const char *relay_source_problem(enum kafka_error error)
{
    switch (error) {
    case KAFKA_UNKNOWN_TOPIC_ID:
        return "the source topic does not exist; create it, or change penstock.copy.of";
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return "the brokers' own user may not read the source; allow it Read on that topic";
    case KAFKA_CORRUPT_MESSAGE:
    case KAFKA_KAFKA_STORAGE_ERROR:
        return "the source's log cannot be read";
    default:
        return "the source's leader is not available";
    }
}

const char *relay_progress_problem(enum kafka_error error)
{
    return error == KAFKA_KAFKA_STORAGE_ERROR   ? "the delay topic's disk is full or has failed"
           : error == KAFKA_NOT_ENOUGH_REPLICAS ? "the delay topic has too few in-sync replicas"
                                                : "the delay topic accepts no writes";
}

const char *relay_read_problem(enum pst_status status)
{
    switch (status) {
    case PST_CORRUPT:
        return "the source's log is damaged; repair it, or delete the records up to the damage";
    case PST_UNSUPPORTED:
        return "a later version of Penstock has written the progress; upgrade this broker";
    case PST_FULL:
        return "a record is too large for this broker's memory; give the broker more memory, or delete the "
               "records up to it";
    case PST_NOMEM:
    case PST_AGAIN:
    case PST_BUSY:
        return "memory or file descriptors are short";
    default:
        return "the source's log cannot be read";
    }
}
