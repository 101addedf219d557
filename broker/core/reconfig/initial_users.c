#include "broker/core/reconfig/initial_users.h"

#include "broker/core/metadata/credentials.h"
#include "broker/core/options/cluster_options.h"
#include "common/auth/jaas.h"
#include "common/auth/scram.h"
#include "common/os/logger.h"
#include "common/text/severity.h"
#include "msg/user_scram_credential_record.h"
#include "protocol/access/user_names.h"
#include "protocol/error_codes.h"

#define KEY         "penstock.scram.initial.users"
#define ARENA_BYTES (64u << 20)

enum pst_status scram_users_parse(const char *list, struct arena *arena, struct jaas_module *ret)
{
    const char *text = arena == NULL ? NULL : arena_printf(arena, "users required %s;", list);
    struct buf reason;
    enum pst_status status;

    buf_init(&reason, 0);
    status = text == NULL ? PST_NOMEM : jaas_parse(str_of(text), arena, ret, &reason);
    buf_free(&reason);
    for (size_t i = 0; status == PST_OK && i < ret->option_count; i++)
        if (ret->options[i].value.length == 0)
            status = PST_INVALID;
    return status;
}

static enum pst_status check_user_list(const struct broker_options *options, const char *key,
                                       const char *list, struct buf *reason)
{
    struct arena *arena = arena_new(ARENA_BYTES);
    struct jaas_module users;
    enum pst_status status = scram_users_parse(list, arena, &users);

    if (status != PST_OK)
        status = options_refuse(options, key, reason,
                                "expected NAME=\"PASSWORD\" for each user, separated by spaces");
    for (size_t i = 0; status == PST_OK && i < users.option_count; i++) {
        const char *flaw = scram_user_flaw(users.options[i].name);

        if (flaw != NULL) /* the name is not shown, because it may be a piece of an unquoted password */
            status = options_refuse(options, key, reason, "user number %zu: %s", i + 1, flaw);
    }
    arena_free(arena);
    return status;
}

enum pst_status initial_users_check(const struct broker_options *options, struct buf *reason)
{
    enum pst_status status = check_user_list(options, KEY, options->scram_initial_users, reason);

    return status == PST_OK ? check_user_list(options, "penstock.scram.users", options->scram_users, reason)
                            : status;
}

static bool has_password(const struct metadata_image *image, const struct jaas_option *user,
                         struct arena *arena)
{
    bool found = false;

    for (enum scram_mechanism mechanism = SCRAM_SHA_256; mechanism <= SCRAM_SHA_512; mechanism++) {
        const struct user_scram_credential_record *stored =
            metadata_credential_find(image, user->name, (int8_t)mechanism, arena);

        if (stored == NULL)
            continue;
        if (!metadata_credential_matches(stored, user->value))
            return false;
        found = true;
    }
    return found;
}

static void ignore_completion(struct metadata_op *op)
{
    (void)op; /* a standalone broker completes the operation before the call returns */
}

static enum pst_status add_users(struct metadata *metadata, const struct jaas_module *users,
                                 struct arena *arena)
{
    unsigned count = (unsigned)users->option_count * 2;
    struct metadata_altered_credential *credentials = arena_array(arena, count, sizeof *credentials);
    struct metadata_op op = {.done = ignore_completion};

    if (credentials == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < count; i++) {
        const struct jaas_option *user = &users->options[i / 2];

        credentials[i] = (struct metadata_altered_credential){
            .user = user->name, .mechanism = i % 2 == 0 ? SCRAM_SHA_256 : SCRAM_SHA_512};
        if (!metadata_credential_hash(&credentials[i], user->value, STR_LITERAL(""), arena))
            return PST_NOMEM;
    }
    metadata_alter_credentials(metadata, credentials, count, &op);
    for (unsigned i = 0; i < count; i++) {
        if (op.error != KAFKA_NONE || credentials[i].error != KAFKA_NONE)
            return PST_IO;
    }
    LOG_INFO("users.initial", "created=%zu", users->option_count);
    return PST_OK;
}

static enum pst_status add_or_compare(struct metadata *metadata, const struct jaas_module *users,
                                      struct arena *arena)
{
    const struct metadata_image *image = metadata_acquire(metadata);
    struct metadata_credential *existing;
    size_t count = 0;
    bool listed = metadata_credentials(image, arena, &existing, &count);

    for (size_t i = 0; listed && count > 0 && i < users->option_count; i++) {
        if (!has_password(image, &users->options[i], arena))
            LOG_WARN(
                "users.initial",
                "user=\"%.*s\" reason=\"the configured password is not this user's SCRAM password: " KEY
                " applies only while the broker has no SCRAM user\" help=\"change it with penstock users\"",
                STR_FORMAT(users->options[i].name));
    }
    metadata_release(image);
    if (!listed)
        return PST_NOMEM;
    return count == 0 ? add_users(metadata, users, arena) : PST_OK;
}

enum pst_status initial_users_create(const struct broker_options *options, struct metadata *metadata,
                                     struct buf *messages)
{
    struct jaas_module users;
    struct arena *arena;
    enum pst_status status;

    if (options->scram_initial_users[0] == '\0' || options_run_controller(options))
        return PST_OK; /* a controller begins its log with the users */
    if (!metadata_is_standalone(metadata)) {
        LOG_WARN("users.initial", "reason=\"" KEY " has no effect: the controllers store the SCRAM users\"");
        return PST_OK;
    }
    arena = arena_new(ARENA_BYTES);
    status = scram_users_parse(options->scram_initial_users, arena, &users);
    if (status == PST_OK && users.option_count > 0)
        status = add_or_compare(metadata, &users, arena);
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR KEY ": the users cannot be stored: %s\n",
                   pst_status_text(status));
    arena_free(arena);
    return status;
}
