/* Lets the start of a standalone broker finish a deletion of topics that a crash has interrupted.
 *
 * The metadata forgets a topic before its folders are renamed, and a start keeps an unknown folder as a
 * stray, because an operator may have put it there. So a file in the metadata's home names the topics from
 * before the first step until after the second. Each line is "ID PARTITIONS NAME". If the disk refuses the
 * file, a crash only leaves strays. So it does with a backup, which takes a deleted topic's last records from
 * them.
 *
 * Thread: control. The functions block. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_STARTUP_PENDING_DELETION_H
#define PENSTOCK_BROKER_CORE_SERVER_STARTUP_PENDING_DELETION_H

struct api_env;
struct file_ops;
struct metadata_deleted_topic;

/* Notes those of the topics that have no error. */
void pending_deletion_begin(const struct api_env *api, const struct file_ops *files, const char *home,
                            const struct metadata_deleted_topic *topics, unsigned count);
void pending_deletion_end(const struct file_ops *files, const char *home);
/* Deletes the folders of the noted topics that the metadata has forgotten. Call it before the logs are
 * opened. */
void pending_deletion_resume(const struct api_env *api, const struct file_ops *files, const char *home);

#endif
