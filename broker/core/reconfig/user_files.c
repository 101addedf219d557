#include "broker/core/reconfig/user_files.h"

#include "broker/core/metadata/credentials.h"
#include "broker/core/options/options.h"
#include "broker/core/reconfig/initial_users.h"
#include "broker/core/security/audit.h"
#include "common/auth/jaas.h"
#include "common/auth/scram.h"
#include "common/os/input_file.h"
#include "common/os/logger.h"
#include "protocol/access/user_names.h"
#include "protocol/error_codes.h"

#include "msg/user_scram_credential_record.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define KEY                "penstock.scram.users.dir"
#define SALT_PREFIX        "users.dir:"
#define ARENA_BYTES        (64u << 20)
#define PASSWORD_BYTES_MAX 4096u
#define CHECK_EVERY_US     2000000
#define WARN_EVERY_US      60000000
#define START_WAIT_US      10000000
#define START_PAUSE_US     10000
#define MECHANISMS         2

struct user_file {
    struct str name;
    char *password; /* from malloc; NULL if the file cannot be used */
    size_t password_length;
};

/* Kafka refuses a request that names a user twice, so each mechanism has its own. */
struct credential_changes {
    struct metadata_altered_credential *at;
    unsigned count;
};

/* Lives in its arena. Owned by the thread of user_files, and then by the control thread. */
struct user_check {
    struct user_files *files;
    struct user_files_env env;
    struct arena *arena;
    struct worker_job job;
    struct metadata_op op;
    struct user_file *users;
    size_t user_count;
    struct metadata_credential *stored;
    size_t stored_count;
    struct credential_changes changes[MECHANISMS];
    unsigned written; /* how many of `changes` are done */
};

static void warn_of_user_file(const struct user_check *check, struct str user, const char *reason)
{
    int64_t now_us = clock_monotonic_us(check->env.clock);
    struct audit_text name;

    if (now_us < check->files->quiet_until_us)
        return;
    check->files->quiet_until_us = now_us + WARN_EVERY_US;
    LOG_WARN("users.file", "path=\"%s/%s\" text=\"the stored passwords stay\" reason=\"%s\"",
             check->env.options->scram_users_dir, audit_escape(user, &name), reason);
}

/* ---- reading ---- */

static void forget_user_password(struct user_file *user)
{
    if (user->password != NULL)
        explicit_bzero(user->password, user->password_length);
    free(user->password);
    user->password = NULL;
    user->password_length = 0;
}

static void read_user_password(const struct user_check *check, const char *path, struct user_file *user)
{
    char *text;
    size_t length;
    const char *fault;
    enum pst_status status = input_text_read(path, file_read_all, PASSWORD_BYTES_MAX, &text, &length, &fault);

    if (status != PST_OK) {
        warn_of_user_file(check, user->name, status == PST_FULL ? "expected a file of at most 4 kB" : fault);
        return;
    }
    while (length > 0 && (text[length - 1] == '\n' || text[length - 1] == '\r'))
        length--;
    user->password = text;
    user->password_length = length;
    if (length == 0) {
        warn_of_user_file(check, user->name, "the file is empty; remove it to delete the user");
        forget_user_password(user);
    }
}

/* Returns false if out of memory. */
static bool add_user_file(struct user_check *check, const char *file)
{
    const char *name = arena_str_dup(check->arena, str_of(file));
    const char *path = arena_printf(check->arena, "%s/%s", check->env.options->scram_users_dir, file);

    if (name == NULL || path == NULL || check->users == NULL)
        return false;
    check->users[check->user_count] = (struct user_file){.name = str_of(name)};
    read_user_password(check, path, &check->users[check->user_count++]);
    return true;
}

/* Leaves out the links that Kubernetes keeps beside a Secret's files, and the backups of editors. */
static int is_user_file(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && entry->d_name[strlen(entry->d_name) - 1] != '~';
}

static bool has_user_file(const struct user_check *check, struct str name)
{
    for (size_t i = 0; i < check->user_count; i++) {
        if (str_equal(check->users[i].name, name))
            return true;
    }
    return false;
}

/* A file wins over an entry of the same name. Returns false if out of memory. */
static bool add_listed_user(struct user_check *check, const struct jaas_option *listed)
{
    if (has_user_file(check, listed->name))
        return true;
    check->users[check->user_count] =
        (struct user_file){listed->name, str_dup(listed->value), listed->value.length};
    return check->users[check->user_count++].password != NULL;
}

/* Returns whether the list is complete. An empty directory may be a volume that is not mounted. */
static bool read_user_files(struct user_check *check)
{
    const char *dir = check->env.options->scram_users_dir;
    struct dirent **entries = NULL;
    struct jaas_module listed = {0};
    int count = dir[0] == '\0' ? 0 : scandir(dir, &entries, is_user_file, alphasort);
    bool is_complete = dir[0] == '\0' || count > 0;

    if (!is_complete)
        warn_of_user_file(check, STR_LITERAL(""), count < 0 ? strerror(errno) : "the directory is empty");
    else if (scram_users_parse(check->env.options->scram_users, check->arena, &listed) == PST_OK)
        check->users = arena_array(check->arena, (size_t)count + listed.option_count, sizeof *check->users);
    is_complete = check->users != NULL;
    for (int i = 0; i < count; i++) {
        is_complete = is_complete && add_user_file(check, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    for (size_t i = 0; i < listed.option_count; i++)
        is_complete = is_complete && add_listed_user(check, &listed.options[i]);
    return is_complete && check->user_count > 0;
}

/* ---- comparing ---- */

static struct str password_of_file(const struct user_file *user)
{
    return user->password == NULL ? STR_LITERAL("") : str_of_bytes(user->password, user->password_length);
}

static uint64_t extend_users_hash(uint64_t hash, struct str text)
{
    const uint64_t both[] = {hash, str_hash(text)};

    return str_hash(str_of_bytes(both, sizeof both));
}

/* Comparing a password takes milliseconds, so it is done only when this hash has changed. */
static uint64_t hash_users(const struct user_check *check, const struct metadata_image *image)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < check->user_count; i++) {
        hash = extend_users_hash(hash, check->users[i].name);
        hash = extend_users_hash(hash, password_of_file(&check->users[i]));
    }
    for (size_t i = 0; i < check->stored_count; i++) {
        const struct user_scram_credential_record *record =
            metadata_credential_find(image, check->stored[i].user, check->stored[i].mechanism, check->arena);

        if (record != NULL)
            hash = extend_users_hash(hash, record->stored_key);
    }
    return hash;
}

static bool is_from_user_file(const struct user_scram_credential_record *record)
{
    return record != NULL && str_starts_with(record->salt, SALT_PREFIX);
}

/* A user who already has a wrong name still follows the file, or a withdrawn password would stay valid. */
static void skip_misnamed_users(struct user_check *check, const struct metadata_image *image)
{
    for (struct user_file *user = check->users; user < check->users + check->user_count; user++) {
        if (scram_user_flaw(user->name) != NULL &&
            metadata_credential_find(image, user->name, SCRAM_SHA_256, check->arena) == NULL &&
            metadata_credential_find(image, user->name, SCRAM_SHA_512, check->arena) == NULL) {
            warn_of_user_file(check, user->name, scram_user_flaw(user->name));
            forget_user_password(user);
        }
    }
}

/* Returns false if out of memory, as do the next two functions. */
static bool plan_new_passwords(const struct user_check *check, const struct metadata_image *image,
                               int8_t mechanism, struct credential_changes *changes)
{
    for (const struct user_file *user = check->users; user < check->users + check->user_count; user++) {
        const struct user_scram_credential_record *record =
            metadata_credential_find(image, user->name, mechanism, check->arena);
        struct str password = password_of_file(user);

        if (password.length == 0 ||
            (is_from_user_file(record) && metadata_credential_matches(record, password)))
            continue;
        changes->at[changes->count] =
            (struct metadata_altered_credential){.user = user->name, .mechanism = mechanism};
        if (!metadata_credential_hash(&changes->at[changes->count++], password, STR_LITERAL(SALT_PREFIX),
                                      check->arena))
            return false;
    }
    return true;
}

static bool plan_user_removals(const struct user_check *check, const struct metadata_image *image,
                               int8_t mechanism, struct credential_changes *changes)
{
    for (size_t i = 0; i < check->stored_count; i++) {
        struct str name = check->stored[i].user;

        if (check->stored[i].mechanism != mechanism || has_user_file(check, name) ||
            !is_from_user_file(metadata_credential_find(image, name, mechanism, check->arena)))
            continue;
        name.at = arena_str_dup(check->arena, name); /* it must outlive the image */
        if (name.at == NULL)
            return false;
        changes->at[changes->count++] =
            (struct metadata_altered_credential){.user = name, .mechanism = mechanism, .remove = true};
    }
    return true;
}

static bool plan_user_changes(struct user_check *check, const struct metadata_image *image)
{
    unsigned count = 0;
    uint64_t hash;

    if (!metadata_credentials(image, check->arena, &check->stored, &check->stored_count))
        return false;
    hash = hash_users(check, image);
    for (unsigned i = 0; i < MECHANISMS && hash != check->files->settled; i++) {
        struct credential_changes *changes = &check->changes[i];
        int8_t mechanism = (int8_t)(SCRAM_SHA_256 + i);

        changes->at = arena_array(check->arena, check->user_count + check->stored_count, sizeof *changes->at);
        if (changes->at == NULL || !plan_new_passwords(check, image, mechanism, changes) ||
            !plan_user_removals(check, image, mechanism, changes))
            return false;
        count += changes->count;
    }
    if (count == 0)
        check->files->settled = hash;
    return true;
}

static bool lacks_user_of_file(const struct user_check *check, const struct metadata_image *image)
{
    for (const struct user_file *user = check->users; user < check->users + check->user_count; user++) {
        if (user->password != NULL && /* this mechanism is written last */
            metadata_credential_find(image, user->name, SCRAM_SHA_512, check->arena) == NULL)
            return true;
    }
    return false;
}

/* ---- writing ---- */

static void end_user_check(struct user_check *check)
{
    struct user_files *files = check->files;

    arena_free(check->arena);
    atomic_store(&files->is_busy, false);
}

static void write_user_changes(struct worker_job *job)
{
    struct user_check *check = CONTAINER_OF(job, struct user_check, job);

    while (check->written < MECHANISMS && check->changes[check->written].count == 0)
        check->written++;
    if (check->written == MECHANISMS)
        end_user_check(check);
    else
        metadata_alter_credentials(check->env.metadata, check->changes[check->written].at,
                                   check->changes[check->written].count, &check->op);
}

/* The next check repeats what has failed. */
static void user_changes_written(struct metadata_op *op)
{
    struct user_check *check = CONTAINER_OF(op, struct user_check, op);
    const struct principal author = {
        .type = STR_LITERAL("Option"),
        .name = str_of(check->env.options->scram_users_dir[0] != '\0' ? KEY : "penstock.scram.users"),
        .host = STR_LITERAL("-")};
    const struct credential_changes *changes = &check->changes[check->written++];

    for (unsigned i = 0; i < changes->count; i++) {
        const struct metadata_altered_credential *change = &changes->at[i];
        enum kafka_error error = op->error != KAFKA_NONE ? op->error : change->error;
        struct audit_text name;

        if (error != KAFKA_NONE)
            warn_of_user_file(check, change->user, kafka_error_text(error));
        else
            audit_change(&author, change->remove ? "user.password.deleted" : "user.password.set",
                         "user=\"%s\" mechanism=%s", audit_escape(change->user, &name),
                         scram_mechanism_name((enum scram_mechanism)change->mechanism));
    }
    write_user_changes(&check->job);
}

static void run_user_check(struct worker_job *job)
{
    struct user_check *check = CONTAINER_OF(job, struct user_check, job);
    const struct metadata_image *image = metadata_acquire(check->env.metadata);
    bool is_writer = metadata_is_first_active(check->env.metadata, image);
    bool is_read = (is_writer || check->files->is_starting) && read_user_files(check);
    bool is_planned;

    if (is_read)
        skip_misnamed_users(check, image);
    is_planned = is_writer && is_read && plan_user_changes(check, image);
    if (is_writer || !is_read || !lacks_user_of_file(check, image))
        check->files->is_starting = false;
    metadata_release(image);
    for (size_t i = 0; i < check->user_count; i++)
        forget_user_password(&check->users[i]);
    if (!is_planned) {
        end_user_check(check);
        return;
    }
    check->job = (struct worker_job){.run = write_user_changes};
    workers_submit(check->env.control, &check->job);
}

static bool has_declared_users(const struct broker_options *options)
{
    return options->scram_users_dir[0] != '\0' || options->scram_users[0] != '\0';
}

void user_files_tick(struct user_files *files, const struct user_files_env *env)
{
    int64_t now_us = clock_monotonic_us(env->clock);
    struct user_check *check;
    struct arena *arena;

    if (!has_declared_users(env->options) || atomic_load(&files->is_busy) || now_us < files->next_check_us ||
        audit_is_blocked())
        return;
    files->next_check_us = now_us + CHECK_EVERY_US;
    arena = arena_new(ARENA_BYTES);
    check = arena == NULL ? NULL : arena_alloc(arena, sizeof *check);
    if (check == NULL || (files->thread == NULL && workers_new("users", 1, &files->thread) != PST_OK)) {
        arena_free(arena);
        return;
    }
    *check = (struct user_check){.files = files,
                                 .env = *env,
                                 .arena = arena,
                                 .job.run = run_user_check,
                                 .op.done = user_changes_written};
    atomic_store(&files->is_busy, true);
    workers_submit(files->thread, &check->job);
}

void user_files_await(struct user_files *files, const struct user_files_env *env)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + START_WAIT_US;

    files->is_starting = has_declared_users(env->options);
    while ((files->is_starting || files->is_busy) && clock_monotonic_us(&real_clock) < deadline_us) {
        files->next_check_us = 0;
        user_files_tick(files, env);
        usleep(START_PAUSE_US);
    }
    files->is_starting = false;
}

void user_files_stop(struct user_files *files)
{
    workers_free(files->thread);
    files->thread = NULL;
}

enum pst_status user_files_check(const struct broker_options *options, struct buf *reason)
{
    DIR *dir;

    if (options->scram_users_dir[0] == '\0')
        return PST_OK;
    dir = opendir(options->scram_users_dir);
    if (dir == NULL) {
        options_refuse(options, KEY, reason, "%s; name a directory with one file for each user",
                       strerror(errno));
        return PST_IO;
    }
    closedir(dir);
    return PST_OK;
}
