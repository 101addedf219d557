/* Changes SCRAM credentials in a data directory that no broker is using. */
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/loss_list.h"
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/files/last_boot.h"
#include "broker/core/metadata/files/names.h"
#include "broker/tools/data_dir.h"
#include "broker/tools/users/offline_credentials.h"
#include "common/auth/scram.h"
#include "common/os/folder.h"
#include "protocol/error_codes.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#define REASON_BYTES_MAX 4096

static const enum scram_mechanism mechanisms[] = {SCRAM_SHA_256, SCRAM_SHA_512};
#define MECHANISM_COUNT (sizeof mechanisms / sizeof mechanisms[0])

struct secrets {
    uint8_t salt[SCRAM_SALT_BYTES];
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
};

/* The credential points into `secrets`. */
static bool hash_offline(const struct offline_user *user, struct metadata_altered_credential *credential,
                         struct secrets *secrets)
{
    enum scram_mechanism mechanism = (enum scram_mechanism)credential->mechanism;

    scram_make_salt(secrets->salt);
    credential->iterations = user->iterations;
    credential->salt = str_of_bytes((char *)secrets->salt, sizeof secrets->salt);
    credential->salted_password = str_of_bytes((char *)secrets->salted, scram_key_bytes(mechanism));
    return scram_salt_password(mechanism, str_of(user->password), credential->salt, user->iterations,
                               secrets->salted);
}

/* Deleting a user succeeds even if the user has credentials for only one of the two mechanisms. */
static bool check_outcomes(const struct cli *cli, const struct offline_user *user,
                           const struct metadata_altered_credential *credentials, unsigned count)
{
    unsigned missing = 0;

    for (unsigned i = 0; i < count; i++) {
        missing += credentials[i].error == KAFKA_RESOURCE_NOT_FOUND;
        if (credentials[i].error != KAFKA_NONE &&
            (credentials[i].error != KAFKA_RESOURCE_NOT_FOUND || missing == count)) {
            cli_report_code(cli, credentials[i].error, credentials[i].error_text, "%s", user->name);
            return false;
        }
    }
    return true;
}

/* The parents get the usual mode, because only the data directory itself is private. Errors are reported
 * when that directory is opened. */
static void create_parents(const char *data)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s", data);
    for (char *slash = strchr(path, '/'); slash != NULL && slash[strspn(slash, "/")] != '\0';
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(path, 0755);
        *slash = '/';
    }
}

/* A NULL entry matches the first directory. */
static bool find_listed_dir(const char *log_dirs, const char *entry, char ret[PATH_MAX])
{
    for (struct str rest = str_of(log_dirs), dir; str_next_item(&rest, &dir);) {
        snprintf(ret, PATH_MAX, "%.*s", STR_FORMAT(dir));
        if (entry == NULL || text_file_find(ret, entry) == PST_OK)
            return true;
    }
    return false;
}

void offline_find_metadata(const char *log_dirs, char ret[PATH_MAX])
{
    if (!find_listed_dir(log_dirs, METADATA_DIR_NAME, ret) &&
        !find_listed_dir(log_dirs, META_PROPERTIES_FILE, ret) && !find_listed_dir(log_dirs, NULL, ret))
        ret[0] = '\0';
}

/* A broker writes LAST_BOOT_FILE beside its metadata, and LOSS_LIST_FILE into each of log.dirs. Releases up
 * to 0.5.0 wrote no such list, so only a checkpoint or a partition shows that they had a directory in
 * log.dirs. */
bool offline_has_only_metadata(const char *dir)
{
    return text_file_find(dir, METADATA_DIR_NAME) == PST_OK &&
           text_file_find(dir, LAST_BOOT_FILE) == PST_OK &&
           text_file_find(dir, LOSS_LIST_FILE) == PST_NOT_FOUND &&
           text_file_find(dir, CHECKPOINT_RECOVERY_POINT_FILE) == PST_NOT_FOUND &&
           !folder_may_have(dir, data_is_partition);
}

static bool is_new_or_unused(const struct cli *cli, const char *path)
{
    struct data_dir dir = {0};
    bool is_usable = access(path, F_OK) != 0 || data_dir_open(cli, path, DATA_READ, &dir);

    data_dir_close(&dir);
    return is_usable;
}

bool offline_user_alter(const struct cli *cli, const struct offline_user *user)
{
    struct metadata_altered_credential credentials[MECHANISM_COUNT] = {0};
    struct secrets secrets[MECHANISM_COUNT];
    enum pst_status status = PST_OK;
    unsigned count = 0;
    struct ownership ownership;
    struct buf reason;
    mode_t mask;

    if (cli->dry_run)
        return is_new_or_unused(cli, user->data);
    if (!ownership_begin(cli, user->data, &ownership))
        return false;
    for (size_t i = 0; i < MECHANISM_COUNT; i++) {
        if (user->mechanism != 0 && user->mechanism != (int)mechanisms[i])
            continue;
        credentials[count] = (struct metadata_altered_credential){
            .user = str_of(user->name), .mechanism = (int8_t)mechanisms[i], .remove = user->password == NULL};
        if (user->password != NULL && !hash_offline(user, &credentials[count], &secrets[i]))
            status = PST_NOMEM;
        count++;
    }
    buf_init(&reason, REASON_BYTES_MAX);
    create_parents(user->data);
    mask = umask(077); /* the metadata holds hashes from which a password can be guessed */
    if (status == PST_OK)
        status = offline_alter_credentials(user->data, user->node, credentials, count, user->ret_mechanisms,
                                           &reason);
    umask(mask);
    ownership_end(&ownership);
    explicit_bzero(secrets, sizeof secrets);
    if (status == PST_BUSY)
        cli_error(cli,
                  "%s is in use; stop the broker, or change its users with penstock users, without --data",
                  user->data);
    else if (status != PST_OK)
        cli_error(cli, "%s: %.*s", user->data, STR_FORMAT(buf_view(&reason)));
    buf_free(&reason);
    return status == PST_OK && check_outcomes(cli, user, credentials, count);
}
