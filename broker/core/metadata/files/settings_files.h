/* A single node with TLS notes the files of its -c arguments beside its metadata.  penstock cluster promote
 * runs after the node has stopped, and could not otherwise know from which settings the cluster's files must
 * be made. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_SETTINGS_FILES_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_SETTINGS_FILES_H

#include "common/buf.h"

/* Replaces the note with `paths`, which has one absolute path on each line.  Without paths, or if they cannot
 * be written, removes the note.  Blocks. */
void settings_files_save(const char *dir, const struct buf *paths);
/* Returns the malloc'ed lines, or NULL if there is no readable note.  Blocks. */
char *settings_files_load(const char *dir);

#endif
