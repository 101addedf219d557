/* The objects of a backup below one prefix.
 *
 * Threads: one thread owns a folder. Functions that return a status block, and fill `error` when they fail.
 */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_FOLDER_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_FOLDER_H

#include "broker/services/backup/backup_format.h"
#include "common/store/store.h"

/* The owner sets the first three fields, and zeroes the rest. */
struct backup_folder {
    struct store *store;
    struct store_error *error;
    struct tier_key prefix;
    struct backup_object *objects; /* of the last listing, sorted by kind and then by version */
    size_t count;
    size_t capacity;
};

void backup_folder_free(struct backup_folder *folder);

/* Objects with other names are ignored. */
MUST_CHECK enum pst_status backup_folder_list(struct backup_folder *folder);
/* Both return an element of the listing, or NULL. The first ignores the size. */
const struct backup_object *backup_folder_find(const struct backup_folder *folder,
                                               const struct backup_object *object);
const struct backup_object *backup_folder_newest(const struct backup_folder *folder, enum backup_kind kind);
/* Whether the listing has this object with this size. */
bool backup_folder_has(const struct backup_folder *folder, const struct backup_object *object);
/* Returns PST_CORRUPT if the listing lacks a part of the list. */
MUST_CHECK enum pst_status backup_folder_check_parts(const struct backup_folder *folder,
                                                     const struct copy_list *list);
/* Returns the time for a new object's version: now_ms, or just after that of the newest one of this kind. */
int64_t backup_folder_next_time(const struct backup_folder *folder, enum backup_kind kind, int64_t now_ms);

/* These download and decode an object, and return PST_AGAIN if it is gone. The caller frees *ret after a
 * failure too. */
MUST_CHECK enum pst_status backup_folder_get_snapshot(const struct backup_folder *folder,
                                                      const struct backup_object *object,
                                                      struct stored_snapshot *ret);
MUST_CHECK enum pst_status backup_folder_get_report(const struct backup_folder *folder,
                                                    const struct backup_object *object,
                                                    struct backup_report *ret);
MUST_CHECK enum pst_status backup_folder_get_copy(const struct backup_folder *folder,
                                                  const struct backup_object *object,
                                                  struct stored_copy *ret);
/* Downloads a part to its position in `fd`, or nowhere if that is -1, and checks its CRC. */
MUST_CHECK enum pst_status backup_folder_get_part(const struct backup_folder *folder,
                                                  const struct backup_object *part, int fd);

/* Returns the status of a `content` that has failed, without filling the error. Frees it in any case. */
MUST_CHECK enum pst_status backup_folder_put(const struct backup_folder *folder,
                                             const struct backup_object *object, struct buf *content);
/* Uploads a part from its position in `fd`. */
MUST_CHECK enum pst_status backup_folder_put_part(const struct backup_folder *folder,
                                                  const struct backup_object *part, int fd);
MUST_CHECK enum pst_status backup_folder_delete(const struct backup_folder *folder,
                                                const struct backup_object *object);

#endif
