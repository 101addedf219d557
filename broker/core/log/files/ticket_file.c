#include "broker/core/log/files/ticket_file.h"

#include "broker/core/log/files/segment.h"
#include "broker/core/log/files/trash.h"

#include <inttypes.h>

#define TICKET_PREFIX ".journal-"

const char *ticket_path_to(char to[static PATH_BYTES], const char *folder, const struct ticket_name *ticket)
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(&ticket->id, id);
    return path_printf(to, "%s/" TICKET_PREFIX "%020" PRId64 "-%s" DELETED_FILE_SUFFIX, folder,
                       ticket->base_offset, id);
}

bool ticket_name_parse(const char *name, struct ticket_name *ret)
{
    struct str rest = str_of(name);

    return str_take_prefix(&rest, TICKET_PREFIX) &&
           rest.length == SEGMENT_NAME_LENGTH + 1 + UUID_TEXT_LENGTH + strlen(DELETED_FILE_SUFFIX) &&
           strspn(rest.at, "0123456789") == SEGMENT_NAME_LENGTH && rest.at[SEGMENT_NAME_LENGTH] == '-' &&
           text_ends_with(name, DELETED_FILE_SUFFIX) &&
           str_parse_i64(str_of_bytes(rest.at, SEGMENT_NAME_LENGTH), &ret->base_offset) &&
           uuid_parse(str_of_bytes(rest.at + SEGMENT_NAME_LENGTH + 1, UUID_TEXT_LENGTH), &ret->id);
}
