#include "broker/tools/users/offline_credentials.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/metadata/image/image.h"
#include "common/auth/scram.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LOOKUP_ARENA_BYTES (1u << 20)

/* Prevents a second metadata log from being created while another of log.dirs has one. */
static bool can_hold_metadata(const struct log_dir *dir)
{
    return log_dir_meta(dir) == NULL || text_file_find(log_dir_path(dir), METADATA_DIR_NAME) == PST_OK;
}

/* A new directory gets a new cluster id, as at a daemon's first start. */
static enum pst_status adopt_dir(struct log_dir *dir, int32_t node_id, char **ret_text)
{
    const struct meta_properties *meta = log_dir_meta(dir);
    struct uuid random = uuid_random();
    char cluster_id[CLUSTER_ID_LENGTH_MAX + 1];

    uuid_format(&random, cluster_id);
    if (meta != NULL && meta->cluster_id[0] != '\0')
        snprintf(cluster_id, sizeof cluster_id, "%s", meta->cluster_id);
    if (meta != NULL && meta->node_id != NO_NODE_ID)
        node_id = meta->node_id;
    return log_dir_adopt(dir, cluster_id, node_id, ret_text);
}

static void ignore_offline_completion(struct metadata_op *op)
{
    (void)op; /* the local provider completes the operation before the call returns */
}

/* Returns false if out of memory. */
static bool find_stored_mechanisms(struct metadata *metadata, struct str user, unsigned *ret)
{
    struct arena *arena = arena_new(LOOKUP_ARENA_BYTES);
    const struct metadata_image *image;

    if (arena == NULL)
        return false;
    image = metadata_acquire(metadata);
    *ret = 0;
    for (int8_t mechanism = SCRAM_SHA_256; mechanism <= SCRAM_SHA_512; mechanism++)
        if (metadata_credential_find(image, user, mechanism, arena) != NULL)
            *ret |= 1u << mechanism;
    metadata_release(image);
    arena_free(arena);
    return true;
}

static bool is_no_allow_of(void *user, const struct acl *acl)
{
    struct str name = acl->principal;

    return acl->permission != ACL_ALLOW || !str_take_prefix(&name, "User:") ||
           !str_equal(name, *(struct str *)user);
}

/* Only a running broker knows whether the removal of an allow would open its resource to everybody. `kept`
 * has the first user's mechanisms. */
static bool would_leave_allows(struct metadata *metadata, struct metadata_altered_credential *credentials,
                               unsigned count, unsigned kept)
{
    const struct metadata_image *image = metadata_acquire(metadata);
    bool has_allows = kept != 0 && !metadata_acl_each(image, is_no_allow_of, &credentials[0].user);

    metadata_release(image);
    for (unsigned i = 0; i < count; i++)
        if (credentials[i].remove)
            kept &= ~(1u << credentials[i].mechanism);
    return has_allows && kept == 0;
}

static enum pst_status alter_in(const struct log_dir *dir, struct metadata_altered_credential *credentials,
                                unsigned count, unsigned *ret_mechanisms, char **ret_text)
{
    const struct meta_properties *meta = log_dir_meta(dir);
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = log_dir_path(dir),
                                         .cluster_id = meta->cluster_id,
                                         .node_id = meta->node_id,
                                         .default_partitions = 1,
                                         .default_replication_factor = 1};
    struct metadata_op op = {.done = ignore_offline_completion};
    struct metadata *metadata;
    enum pst_status status = metadata_open_standalone(&settings, &metadata, ret_text);

    if (status != PST_OK)
        return status;
    if (ret_mechanisms != NULL && !find_stored_mechanisms(metadata, credentials[0].user, ret_mechanisms))
        status = PST_NOMEM;
    else if (ret_mechanisms != NULL && would_leave_allows(metadata, credentials, count, *ret_mechanisms))
        status = PST_INVALID;
    else
        metadata_alter_credentials(metadata, credentials, count, &op);
    if (status == PST_INVALID)
        *ret_text = strdup(
            "the user has ACLs, which only a running broker can remove; delete the user without --data. To "
            "lock the user out until then, set a new password with penstock users create --data");
    if (op.error != KAFKA_NONE)
        status = metadata_is_offline(metadata) ? PST_IO : PST_NOSPACE;
    metadata_close(metadata);
    return status;
}

enum pst_status offline_alter_credentials(const char *dir, int32_t node_id,
                                          struct metadata_altered_credential *credentials, unsigned count,
                                          unsigned *ret_mechanisms, struct buf *reason)
{
    struct log_dir *opened = NULL;
    char *text = NULL;
    enum pst_status status = log_dir_open(&posix_files, dir, &opened, &text);

    if (status == PST_OK && !can_hold_metadata(opened)) {
        buf_append_text(reason, "the metadata is in another directory of log.dirs, or in metadata.log.dir; "
                                "specify that directory");
        status = PST_INVALID;
    } else {
        if (status == PST_OK)
            status = adopt_dir(opened, node_id, &text);
        if (status == PST_OK)
            status = alter_in(opened, credentials, count, ret_mechanisms, &text);
        if (status != PST_OK)
            buf_append_text(reason, text != NULL ? text : pst_status_text(status));
    }
    free(text);
    log_dir_close(opened);
    return status;
}
