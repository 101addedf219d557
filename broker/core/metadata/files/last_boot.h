/* The files "last-boot" and "boot-id", which name the mounts of the log directories and the boot of the
 * machine. server/startup/power_loss.h explains them. Any thread; the functions block. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_LAST_BOOT_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_LAST_BOOT_H

#include "common/buf.h"

#define LAST_BOOT_FILE      "last-boot"
#define BOOT_ID_FILE        "boot-id"
#define LAST_BOOT_BYTES_MAX (4 << 20)

enum boot_match {
    BOOT_UNKNOWN, /* the file is missing, as after a run of an earlier release */
    BOOT_SAME,
    BOOT_OTHER
};

/* Appends the first line of "boot-id" for the present boot. */
void last_boot_append_boot(struct buf *out);
/* Appends a directory's line of "last-boot". A directory that cannot be found has none. */
void last_boot_append_dir(struct buf *out, const char *path);

/* Compares "boot-id" in home_path with the present boot. With BOOT_SAME, it appends the rest of the file to
 * `rest`, which may be NULL. */
enum boot_match last_boot_compare(const char *home_path, struct buf *rest);

struct last_boot {
    enum boot_match match; /* BOOT_SAME: the directories have all that the broker has written */
    unsigned dir_count;    /* the directories that "last-boot" names */
    unsigned other_count;  /* those that were not asked about */
    unsigned copy_count; /* of these, those that are gone or have another inode, and not just another mount */
    int64_t loss_ms;     /* the time that it notes for a power loss, or 0 */
};

/* The verdict on a power loss, for the broker and for penstock recover. `dirs` has the present lines of some
 * directories, and `rest` is as for last_boot_compare. Returns false, with BOOT_OTHER, without a readable
 * "last-boot". */
bool last_boot_judge(const char *home_path, const struct buf *dirs, struct buf *rest, struct last_boot *ret);

#endif
