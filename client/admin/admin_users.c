/* Describes, sets and deletes SCRAM credentials. */
#include "client/core/call.h"
#include "client/core/client.h"
#include "client/core/result.h"
#include "common/auth/scram.h"
#include "msg/alter_user_scram_credentials.h"
#include "msg/describe_user_scram_credentials.h"
#include "protocol/api.h"

#include <openssl/crypto.h>
#include <stdlib.h>

const char *pst_scram_name(int mechanism)
{
    return mechanism == PST_SCRAM_SHA_256 || mechanism == PST_SCRAM_SHA_512
               ? scram_mechanism_name((enum scram_mechanism)mechanism)
               : NULL;
}

/* ---- describe ---- */

static int compare_user_names(const void *a, const void *b)
{
    const struct pst_user *left = a, *right = b;

    return strcmp(left->name, right->name);
}

static int compare_password_kinds(const void *a, const void *b)
{
    const struct pst_credential *left = a, *right = b;

    return left->mechanism - right->mechanism;
}

static bool copy_user(struct arena *arena, struct pst_user *to,
                      const struct describe_user_scram_credentials_response_result *from)
{
    size_t count = from->credential_infos_count < 0 ? 0 : (size_t)from->credential_infos_count;
    struct pst_credential *credentials = arena_array(arena, count, sizeof *credentials);

    to->name = arena_str_dup(arena, from->user);
    to->code = from->error_code;
    to->text = from->error_code == 0            ? ""
               : from->error_message.length > 0 ? arena_str_dup(arena, from->error_message)
                                                : pst_err_text(from->error_code);
    if (credentials == NULL || to->name == NULL || to->text == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        credentials[i] = (struct pst_credential){.mechanism = from->credential_infos[i].mechanism,
                                                 .iterations = from->credential_infos[i].iterations};
    qsort(credentials, count, sizeof *credentials, compare_password_kinds);
    to->credentials = credentials;
    to->credential_count = count;
    return true;
}

static pst_err_t copy_users(const struct describe_user_scram_credentials_response *response,
                            const struct pst_users **ret, struct pst_error *error)
{
    size_t count = response->results_count < 0 ? 0 : (size_t)response->results_count;
    struct pst_user *users = NULL;
    struct pst_users *result;
    struct arena *arena;
    bool copied = true;

    if (response->error_code != 0)
        return error_set_message(error, response->error_code, response->error_message);
    result = result_new(sizeof *result, &arena);
    if (result != NULL)
        users = arena_array(arena, count, sizeof *users);
    for (size_t i = 0; i < count && users != NULL && copied; i++)
        copied = copy_user(arena, &users[i], &response->results[i]);
    if (users == NULL || !copied) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    qsort(users, count, sizeof *users, compare_user_names);
    *result = (struct pst_users){users, count};
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_describe_users(struct pst_client *client, const char *const *names, size_t count,
                             int64_t timeout_ms, const struct pst_users **ret, struct pst_error *error)
{
    struct describe_user_scram_credentials_request request;
    struct client_call call = {.api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL || (names == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, names and ret must be given");
    message_init(&describe_user_scram_credentials_request_schema, &request);
    request.users = calloc(count + 1, sizeof *request.users);
    if (request.users == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++) {
        message_init(&describe_user_scram_credentials_request_user_name_schema, &request.users[i]);
        request.users[i].name = str_of(names[i]);
    }
    request.users_count = count == 0 ? -1 : (int32_t)count; /* a null array requests all users */
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    free(request.users);
    if (code != PST_ERR_NONE)
        return code;
    code = copy_users(reply.message, ret, error);
    reply_free(&reply);
    return code;
}

/* ---- change ---- */

#define SALT_AND_HASH_BYTES (SCRAM_SALT_BYTES + SCRAM_KEY_BYTES_MAX)

static pst_err_t check_changes(const struct pst_password_change *changes, size_t count, bool deletes,
                               struct pst_error *error)
{
    for (size_t i = 0; i < count; i++) {
        if (changes[i].user == NULL || changes[i].user[0] == '\0' ||
            pst_scram_name(changes[i].mechanism) == NULL || changes[i].iterations < 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "change %zu needs a user and a mechanism", i);
        if (deletes && changes[i].password != NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "change %zu has a password; to set it, call pst_alter_users", i);
        if (!deletes && changes[i].password == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "change %zu has no password; to delete one, call pst_delete_passwords", i);
        if (!deletes && changes[i].password[0] == '\0')
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "the password of %.100s is empty",
                             changes[i].user);
    }
    return PST_ERR_NONE;
}

/* A request may name each user only once, so a second change for a user goes into the next request. The
 * client's own mechanism comes last, because the broker closes a connection whose password has changed. */
static bool is_for_later(const struct pst_client *client, const struct pst_password_change *changes,
                         const bool *sent, size_t count, size_t index)
{
    const char *own = pst_config_get(client->config, "sasl.mechanism");
    bool is_own = strcmp(pst_scram_name(changes[index].mechanism), own) == 0;

    for (size_t i = 0; i < count; i++)
        if (!sent[i] && strcmp(changes[i].user, changes[index].user) == 0 &&
            (changes[i].mechanism == changes[index].mechanism
                 ? i < index
                 : is_own || (i < index && strcmp(pst_scram_name(changes[i].mechanism), own) != 0)))
            return true;
    return false;
}

static bool add_password(struct alter_user_scram_credentials_request *request, struct arena *arena,
                         const struct pst_password_change *change)
{
    struct alter_user_scram_credentials_request_scram_credential_upsertion *to =
        &request->upsertions[request->upsertions_count++];
    enum scram_mechanism mechanism = (enum scram_mechanism)change->mechanism;
    uint8_t *bytes = arena_alloc(arena, SALT_AND_HASH_BYTES);

    message_init(&alter_user_scram_credentials_request_scram_credential_upsertion_schema, to);
    to->name = str_of(change->user);
    to->mechanism = (int8_t)change->mechanism;
    to->iterations = change->iterations == 0 ? PST_SCRAM_ITERATIONS : change->iterations;
    if (bytes == NULL)
        return false;
    scram_make_salt(bytes);
    to->salt = str_of_bytes(bytes, SCRAM_SALT_BYTES);
    to->salted_password = str_of_bytes(bytes + SCRAM_SALT_BYTES, scram_key_bytes(mechanism));
    return scram_salt_password(mechanism, str_of(change->password), to->salt, to->iterations,
                               bytes + SCRAM_SALT_BYTES);
}

/* Adds all changes that fit into one request.  Returns false if memory runs out. */
static bool fill_changes(const struct pst_client *client,
                         struct alter_user_scram_credentials_request *request, struct arena *arena,
                         const struct pst_password_change *changes, const bool *sent, bool *chosen,
                         size_t count)
{
    message_init(&alter_user_scram_credentials_request_schema, request);
    request->deletions = arena_array(arena, count, sizeof *request->deletions);
    request->upsertions = arena_array(arena, count, sizeof *request->upsertions);
    if (request->deletions == NULL || request->upsertions == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        chosen[i] = !sent[i] && !is_for_later(client, changes, sent, count, i);
        if (!chosen[i])
            continue;
        if (changes[i].password == NULL) {
            struct alter_user_scram_credentials_request_scram_credential_deletion *to =
                &request->deletions[request->deletions_count++];

            message_init(&alter_user_scram_credentials_request_scram_credential_deletion_schema, to);
            to->name = str_of(changes[i].user);
            to->mechanism = (int8_t)changes[i].mechanism;
        } else if (!add_password(request, arena, &changes[i])) {
            return false;
        }
    }
    return true;
}

static void take_user_outcome(struct pst_password_change *change,
                              const struct alter_user_scram_credentials_response *response)
{
    outcome_set(&change->outcome, PST_ERR_BAD_RESPONSE,
                STR_LITERAL("the response does not include this item"));
    for (int32_t i = 0; i < response->results_count; i++)
        if (str_equal_text(response->results[i].user, change->user))
            outcome_set(&change->outcome, response->results[i].error_code,
                        response->results[i].error_message);
}

static void wipe_hashes(const struct alter_user_scram_credentials_request *request)
{
    for (int32_t i = 0; i < request->upsertions_count; i++)
        if (request->upsertions[i].salted_password.at != NULL)
            OPENSSL_cleanse((void *)(uintptr_t)request->upsertions[i].salted_password.at,
                            request->upsertions[i].salted_password.length);
}

/* Sends the changes that fit into one request and marks them as sent.  *ret_count is their number. */
static pst_err_t send_changes(struct pst_client *client, struct pst_password_change *changes, bool *sent,
                              size_t count, int64_t deadline_us, size_t *ret_count, struct pst_error *error)
{
    struct alter_user_scram_credentials_request request = {0};
    struct client_call call = {.target = CALL_CONTROLLER,
                               .api_key = API_ALTER_USER_SCRAM_CREDENTIALS,
                               .request = &request,
                               .deadline_us = deadline_us};
    struct arena *arena = arena_new(SIZE_MAX / 2);
    bool *chosen = arena == NULL ? NULL : arena_array(arena, count, sizeof *chosen);
    pst_err_t code = PST_ERR_NO_MEMORY;
    struct reply reply;

    *ret_count = 0;
    if (chosen == NULL || !fill_changes(client, &request, arena, changes, sent, chosen, count))
        error_set_code(error, code);
    else
        code = call_send(client, &call, &reply, error);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++)
        if (chosen[i]) {
            take_user_outcome(&changes[i], reply.message);
            sent[i] = true;
            ++*ret_count;
        }
    if (code == PST_ERR_NONE)
        reply_free(&reply);
    wipe_hashes(&request);
    arena_free(arena);
    return code;
}

static pst_err_t change_passwords(struct pst_client *client, struct pst_password_change *changes,
                                  size_t count, bool deletes, int64_t timeout_ms, struct pst_error *error)
{
    int64_t deadline_us;
    pst_err_t code;
    bool *sent;

    if (client == NULL || (changes == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and changes must be given");
    code = check_changes(changes, count, deletes, error);
    if (code != PST_ERR_NONE)
        return code;
    sent = calloc(count + 1, sizeof *sent);
    if (sent == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    deadline_us = call_deadline_us(client, timeout_ms);
    for (size_t done = 0, more; done < count && code == PST_ERR_NONE; done += more)
        code = send_changes(client, changes, sent, count, deadline_us, &more, error);
    free(sent);
    return code;
}

pst_err_t pst_alter_users(struct pst_client *client, struct pst_password_change *changes, size_t count,
                          int64_t timeout_ms, struct pst_error *error)
{
    return change_passwords(client, changes, count, false, timeout_ms, error);
}

pst_err_t pst_delete_passwords(struct pst_client *client, struct pst_password_change *changes, size_t count,
                               int64_t timeout_ms, struct pst_error *error)
{
    return change_passwords(client, changes, count, true, timeout_ms, error);
}
