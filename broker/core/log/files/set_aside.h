/* Folders that are no longer served: renamed partitions, and the records that a replica had to give up.
 *
 * Such records are kept as segment files in the log directory, in a folder named
 * "TOPIC-N.aside-KIND-yyyymmddThhmmssZ-<8 hex>-stray". Apache Kafka refuses to start if a folder's name is
 * not that of a partition, and leaves one that ends in "-stray" unserved. The name holds all that the broker
 * knows about the folder, so the operator may remove it at any time.
 *
 * Threads: any thread. Unless stated otherwise, the functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_SET_ASIDE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_SET_ASIDE_H

#include "broker/core/log/files/log_types.h"
#include "common/os/file_ops.h"

#include <stdbool.h>
#include <stdint.h>

struct log_dir;
struct trash;

/* Like rename(2): returns 0, or -1 with errno. overlayfs cannot rename a directory of its lower layer, so
 * there the files move one by one, which is not atomic. partition.metadata moves last, so that a start
 * after a crash still sees that the rest belongs to the old topic. */
int set_aside_rename(const struct file_ops *files, const char *from, const char *to);

/* The kinds other than SET_ASIDE_COMMITTED are kept for at most this long. */
#define SET_ASIDE_BRIEFLY_MS ((int64_t)24 * 3600 * 1000)

/* Returns the bytes of committed records that are set aside in `dir`, or 0 if there are none. The value
 * falls within seconds of their removal. Never blocks, and takes no lock. */
int64_t set_aside_committed_bytes(struct log_dir *dir);

/* Returns what the last sweep has found. Never waits for the disk. */
struct stray_folders set_aside_strays(struct log_dir *dir);

/* Returns a unique malloc'ed path for a folder with records of the partition at "…/topic-N", or NULL if out
 * of memory. Never blocks. */
char *set_aside_path(const char *partition_path, enum set_aside_kind kind, int64_t now_ms);
/* Returns false if `name` is not the name of such a folder. *ret_time_ms is rounded down to a second. Never
 * blocks. */
bool set_aside_parse_name(const char *name, enum set_aside_kind *ret_kind, int64_t *ret_time_ms);

/* Adds a finished folder to the totals of `dir`, which may be NULL, and tells the operator about it. The
 * records have the offsets [from_offset, end_offset). */
void set_aside_announce(struct log_dir *dir, const char *path, enum set_aside_kind kind, int64_t from_offset,
                        int64_t end_offset);

/* Measures the folders in `dir`, and hands those to the trash that are older than retention_ms (-1: no
 * limit) or than their kind allows, or obsolete if `dir` was just full. One thread at a time for each
 * directory. */
void set_aside_sweep(struct log_dir *dir, struct trash *trash, int64_t retention_ms, int64_t now_ms);
/* Whether the totals are above 0, so that a sweep may have work. Never blocks. */
bool set_aside_any(struct log_dir *dir);

#endif
