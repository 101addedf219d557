#include "broker/services/schemas/rest/schema_run.h"

#include "broker/core/options/options.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/health.h"
#include "broker/core/security/audit.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_quota.h"
#include "broker/services/schemas/rest/schema_access.h"
#include "broker/services/schemas/rest/schema_unsupported.h"
#include "broker/services/schemas/schema_store.h"
#include "broker/services/schemas/schema_topic.h"
#include "common/json/json_scan.h"
#include "common/utf8.h"
#include "protocol/error_codes.h"

#define RETRIES_US        5000000 /* from the start of the request */
#define RETRY_PAUSE_US    50000
#define CONFLICT_PAUSE_US 500
#define SUBJECT_BYTES_MAX 1024u

static const struct api_env *env_of_schema_call(const struct schema_call *call)
{
    return call->http->admin->api;
}

static int64_t schema_call_now_us(const struct schema_call *call)
{
    return clock_monotonic_us(env_of_schema_call(call)->clock);
}

/* With the id 0, any version counts. */
static bool subject_has_needed_version(struct schema_call *call, int32_t id)
{
    const struct version_list *list = schemas_of_subject(call->state, call->subject);

    for (size_t i = 0; i < list->count; i++)
        if ((id == 0 || list->at[i]->id == id) && schema_is_needed(call, list->at[i]))
            return true;
    return false;
}

/* A user without access to the subject gets a version that it needs, and the same refusal in all
 * other cases. */
static bool run_if_permitted(struct schema_call *call, const struct schema_operation *operation)
{
    int32_t number, id;

    if (operation->permission == ACL_NOTHING || schema_may(call, operation->permission, call->subject))
        return operation->run(call);
    if ((operation->flags & BY_NUMBER) != 0)
        return schema_path_number(call, &number) && schema_require_readable(call, call->subject, number) &&
               operation->run(call);
    if ((operation->flags & BY_CONTENT) != 0 && subject_has_needed_version(call, 0) && operation->run(call) &&
        !schema_has_change(call) &&
        schema_json_number(schema_json_member(json_checked(buf_view(call->response)), "id"), &id) && id > 0 &&
        subject_has_needed_version(call, id))
        return true;
    return schema_refuse(call, operation->permission, call->subject);
}

/* Takes over the state, which may be NULL. Returns whether the operation has succeeded. */
static bool run_on_schema_state(struct schema_call *call, const struct schema_operation *operation,
                                struct schema_state *state)
{
    schema_forget_needed(call);
    schema_state_release(call->state);
    call->state = state;
    call->error = SR_OK;
    call->note = (struct schema_note){0};
    call->has_deletion = call->method == HTTP_DELETE;
    buf_reset(call->response);
    schema_records_free(&call->records);
    schema_records_init(&call->records, clock_wall_ms(env_of_schema_call(call)->clock));
    return state != NULL && schema_require_supported(call) && run_if_permitted(call, operation);
}

static void fail_for_schema_store(struct schema_call *call, enum kafka_error error)
{
    const char *name = kafka_error_name(error);

    if (error == KAFKA_MESSAGE_TOO_LARGE || error == KAFKA_RECORD_LIST_TOO_LARGE)
        schema_fail(call, SR_TOO_LARGE,
                    "The change is too large. Raise max.message.bytes of the topic _schemas.");
    else if (error == KAFKA_INVALID_RECORD)
        schema_fail(call, SR_STORE_FAILED,
                    "The leader of _schemas has no built-in registry. Upgrade it, or move the partition.");
    else if (error == KAFKA_KAFKA_STORAGE_ERROR)
        schema_fail(call, SR_STORE_FAILED,
                    "The topic _schemas is damaged, or its disk is full, stalled or offline. Run penstock "
                    "cluster status.");
    else if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        schema_fail(call, SR_STORE_FAILED,
                    "The topic _schemas cannot be created. It needs offsets.topic.replication.factor "
                    "brokers; see the broker's log.");
    else if (error == KAFKA_OFFSET_OUT_OF_RANGE || error == KAFKA_REQUEST_TIMED_OUT)
        schema_fail(call, SR_TIMED_OUT, "The change was not committed in time. Try again.");
    else if (kafka_error_is_retriable(error))
        schema_fail(call, SR_NO_LEADER,
                    "The registry is not available (%s). Try again, or run penstock cluster status.", name);
    else
        schema_fail(call, SR_STORE_FAILED, "The broker cannot use the topic _schemas (%s).", name);
}

/* One attempt at an operation. The functions that take it return whether they have succeeded. After a
 * failure, either the call has its final error, or `store_error` decides whether another attempt follows. */
struct schema_attempt {
    struct schema_call *call;
    const struct schema_operation *operation;
    struct schema_store *store;
    enum kafka_error store_error;
};

static bool check_store_result(struct schema_attempt *attempt, enum kafka_error error)
{
    attempt->store_error = error;
    return error == KAFKA_NONE;
}

static bool fail_schema_attempt(struct schema_attempt *attempt, enum kafka_error error)
{
    attempt->store_error = error;
    return false;
}

/* ---- changes ---- */

static bool is_valid_new_subject(struct str subject)
{
    const unsigned char *at = (const unsigned char *)subject.at;
    size_t length;

    if (subject.length > SUBJECT_BYTES_MAX || str_starts_with(subject, ":."))
        return false;
    for (size_t i = 0; i < subject.length; i += length) {
        length = utf8_length(at + i, subject.length - i);
        if (length == 0 || !utf8_is_printable(at + i, length))
            return false;
    }
    return true;
}

static bool require_valid_new_subject(struct schema_call *call)
{
    return call->method == HTTP_DELETE || is_valid_new_subject(call->subject) ||
           schema_fail(call, SR_BAD_SUBJECT,
                       "A subject has up to %u bytes of printable UTF-8, and no context (:.NAME:).",
                       SUBJECT_BYTES_MAX);
}

static bool allows_schema_change(struct schema_call *call)
{
    const char *flaw = schema_topic_flaw(env_of_schema_call(call));

    if (!OPTION_NOW(call->http->options, http_write))
        return schema_fail(call, SR_DENIED, "Changes over HTTP are disabled: penstock.http.write is false.");
    if (!require_valid_new_subject(call))
        return false;
    if (acls_may_be_stale(env_of_schema_call(call)))
        return schema_fail(call, SR_NO_LEADER,
                           "This broker has lost contact with the controllers. Use another broker.");
    if (audit_is_blocked())
        return schema_fail(call, SR_STORE_FAILED, "Refused: " AUDIT_BLOCKED_TEXT ".");
    if (schema_topic_is_copy(env_of_schema_call(call)))
        return schema_fail(call, SR_NOT_PERMITTED,
                           "The topic _schemas is a copy of another cluster's topic. Send changes to that "
                           "cluster's registry, or run penstock mirror promote.");
    if (schema_topic_is_foreign(env_of_schema_call(call)))
        return schema_fail(call, SR_NOT_PERMITTED,
                           "The topic _schemas may belong to another schema registry. Send changes to that "
                           "one, or stop it and set flush.messages=1 on the topic.");
    return flaw == NULL || schema_fail(call, SR_STORE_FAILED, "The topic _schemas %s.", flaw);
}

static bool admit_schema_change(struct schema_attempt *attempt)
{
    struct schema_call *call = attempt->call;
    const struct api_env *api = env_of_schema_call(call);
    bool is_owned;

    if (!allows_schema_change(call) ||
        !check_store_result(attempt, schema_topic_find_owner(api, call->arena, &is_owned)))
        return false;
    if (is_owned)
        return schema_fail(call, SR_NOT_PERMITTED,
                           "Another schema registry owns the topic _schemas: its group '%s' has members. "
                           "Send changes to it, or stop it.",
                           api->options->registry_other_group);
    return true;
}

static void audit_schema_changes(const struct schema_call *call, enum kafka_error error)
{
    struct audit_text subject;

    for (const struct schema_note *note = &call->note; note != NULL; note = note->next)
        if (note->event != NULL)
            audit_change(call->http->principal, note->event, "subject=\"%s\" %s%s%s",
                         audit_escape(note->subject, &subject), note->details,
                         error == KAFKA_NONE ? "" : " unconfirmed=",
                         error == KAFKA_NONE ? "" : kafka_error_name(error));
}

/* After most errors the records may be in the log, and a second deletion could take another version. */
static bool append_schema_change(struct schema_attempt *attempt)
{
    struct schema_call *call = attempt->call;
    enum kafka_error error = schema_log_append(&attempt->store->log, call->state, &call->records);

    if (error == KAFKA_OFFSET_OUT_OF_RANGE)
        return fail_schema_attempt(attempt, error);
    if (error != KAFKA_NOT_ENOUGH_REPLICAS)
        audit_schema_changes(call, error);
    attempt->store->changes += error == KAFKA_NONE;
    if (error == KAFKA_NONE)
        (void)http_quota_write(call->http, (int64_t)record_batch_builder_size(call->records.builder));
    else if (call->has_deletion)
        fail_for_schema_store(call, error);
    else
        attempt->store_error = error;
    return error == KAFKA_NONE;
}

/* The first run has done the slow work, so a second one holds up the other changes only briefly. */
static bool commit_in_turn(struct schema_attempt *attempt)
{
    struct schema_call *call = attempt->call;
    struct schema_state *state;
    enum kafka_error error = schema_store_read(attempt->store, schema_call_now_us(call), &state);

    if (error == KAFKA_NONE && state != call->state)
        run_on_schema_state(call, attempt->operation, schema_state_hold(state));
    schema_state_release(state);
    if (error != KAFKA_NONE)
        return fail_schema_attempt(attempt, error);
    if (!schema_has_change(call))
        return call->error == SR_OK;
    if (uuid_is_zero(&call->state->leader.topic_id)) {
        error = schema_topic_create(env_of_schema_call(call));
        return fail_schema_attempt(attempt, error != KAFKA_NONE ? error : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    return allows_schema_change(call) && append_schema_change(attempt);
}

static bool commit_schema_change(struct schema_attempt *attempt)
{
    struct schema_call *call = attempt->call;
    struct schema_store *store = attempt->store;
    struct schema_state *state = NULL;
    bool is_committed;

    if (!admit_schema_change(attempt))
        return false;
    if (!schema_store_begin_change(store))
        return fail_schema_attempt(attempt, KAFKA_REQUEST_TIMED_OUT);
    (void)http_stream_wait(call->http, schema_store_yield_us(store));
    is_committed = commit_in_turn(attempt);
    schema_store_end_change(store);
    if (attempt->store_error != KAFKA_NONE)
        return false;
    /* Lookups by id at this broker must see the change at once, even an unconfirmed deletion. */
    (void)schema_store_read(store, schema_call_now_us(call), &state);
    schema_state_release(state);
    schema_last_id_await_files(&store->last_id);
    return is_committed;
}

/* ---- attempts ---- */

static bool names_fixed_version(const struct schema_call *call, const struct schema_operation *operation)
{
    int64_t number;

    return (operation->flags & BY_NUMBER) != 0 && str_parse_i64(call->values[1], &number) && number > 0;
}

/* Requests queue for the threads, so their waits for a stalled disk would add up. One that has no time left
 * therefore shares the timeout of another. */
static bool commit_unless_overdue(struct schema_attempt *attempt)
{
    struct schema_call *call = attempt->call;

    if (attempt->store->timed_out_us - call->begun_us > RETRIES_US)
        return fail_schema_attempt(attempt, KAFKA_REQUEST_TIMED_OUT);
    if (commit_schema_change(attempt))
        return true;
    if (attempt->store_error == KAFKA_REQUEST_TIMED_OUT)
        attempt->store->timed_out_us = schema_call_now_us(call);
    return false;
}

static bool attempt_schema_operation(struct schema_attempt *attempt, int64_t since_us)
{
    struct schema_call *call = attempt->call;
    struct schema_state *state;
    bool is_current = check_store_result(attempt, schema_store_read(attempt->store, since_us, &state));

    if (!is_current && !names_fixed_version(call, attempt->operation)) {
        schema_state_release(state);
        return false;
    }
    if (!run_on_schema_state(call, attempt->operation, state))
        return false;
    attempt->store_error = KAFKA_NONE; /* an old state that has the fixed version will do */
    return !schema_has_change(call) || commit_unless_overdue(attempt);
}

static bool pause_for_schema_retry(const struct schema_call *call, enum kafka_error error)
{
    bool is_conflict = error == KAFKA_OFFSET_OUT_OF_RANGE;

    if (!is_conflict && (!kafka_error_is_retriable(error) || error == KAFKA_KAFKA_STORAGE_ERROR))
        return false;
    if (schema_call_now_us(call) - call->begun_us > RETRIES_US || call->http->health->state != HEALTH_SERVING)
        return false;
    return http_stream_wait(call->http, is_conflict ? CONFLICT_PAUSE_US : RETRY_PAUSE_US);
}

static void run_on_current_schemas(struct schema_call *call, const struct schema_operation *operation)
{
    struct schema_attempt attempt = {call, operation, .store = schema_store_of(env_of_schema_call(call))};
    int64_t since_us = call->begun_us;

    while (!attempt_schema_operation(&attempt, since_us) && attempt.store_error != KAFKA_NONE) {
        if (!pause_for_schema_retry(call, attempt.store_error)) {
            fail_for_schema_store(call, attempt.store_error);
            return;
        }
        since_us = schema_call_now_us(call);
    }
}

static bool read_path_subject(struct schema_call *call, const struct schema_operation *operation)
{
    bool has_subject = (operation->flags & OF_SUBJECT) != 0;

    call->subject = has_subject ? schema_plain_subject(call->values[0]) : GLOBAL_SUBJECT;
    if (has_subject && call->subject.length == 0)
        return schema_fail(call, SR_BAD_SUBJECT, "The subject is empty.");
    return true;
}

/* If the state turns out to be old, a batch repeats all its work while other changes wait. So only those who
 * may write to the whole registry can change it by a batch. */
void schema_run_in_batch(struct schema_call *call, const struct schema_operation *operation)
{
    if (read_path_subject(call, operation) && schema_require_supported(call) &&
        run_if_permitted(call, operation) && schema_has_change(call) && require_valid_new_subject(call))
        schema_require(call, ACL_WRITE, GLOBAL_SUBJECT);
}

static void end_schema_run(struct schema_call *call)
{
    schema_records_free(&call->records);
    call->records = (struct schema_records){0};
    schema_forget_needed(call);
    schema_state_release(call->state);
    call->state = NULL;
}

bool schema_run_from_memory(struct schema_call *call, const struct schema_operation *operation)
{
    bool is_found;

    if ((operation->flags & BY_ID) == 0 || schema_flag(call, "fetchMaxId"))
        return false;
    is_found =
        run_on_schema_state(call, operation, schema_store_recent(schema_store_of(env_of_schema_call(call))));
    end_schema_run(call);
    return is_found;
}

void schema_run(struct schema_call *call, const struct schema_operation *operation)
{
    if (!schema_run_from_memory(call, operation) && read_path_subject(call, operation))
        run_on_current_schemas(call, operation);
    if (schema_http_status(call->error) >= 500)
        schema_store_of(env_of_schema_call(call))->failed_requests++;
    end_schema_run(call);
}
