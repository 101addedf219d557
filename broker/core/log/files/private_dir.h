/* Keeps the machine's other users out of a data directory, which holds records and password hashes.
 * Any thread that may block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_PRIVATE_DIR_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_PRIVATE_DIR_H

/* Removes the rights of "others" from the directory; its owner and group keep theirs. A directory that
 * belongs to another user, such as a container's volume, or that is shared like /tmp, stays as it is, and
 * this user's partition folders, journal and state files in it lose those rights instead. A file system that
 * has no modes is left alone. */
void make_dir_private(const char *path);

#endif
