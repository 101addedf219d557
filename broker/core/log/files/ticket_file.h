/* The name of a ticket (../ticket.h), which is an empty file in a partition's folder:
 *
 *     .journal-<base offset of the segment, 20 digits>-<id, 22 characters>.deleted
 *
 * Every release and Apache Kafka remove files with that suffix when they open a log. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_TICKET_FILE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_TICKET_FILE_H

#include "common/os/folder.h"
#include "common/uuid.h"

#include <stdint.h>

struct ticket_name {
    struct uuid id; /* random, so that no producer can forge a range inside a record */
    int64_t base_offset;
};

/* Returns `to`. */
const char *ticket_path_to(char to[static PATH_BYTES], const char *folder, const struct ticket_name *ticket);
/* Returns false if the file with this name is no ticket. */
bool ticket_name_parse(const char *name, struct ticket_name *ret);

#endif
