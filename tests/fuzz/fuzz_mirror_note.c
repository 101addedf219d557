/* The input is the value of a note, which anybody with access to the controllers can write. */
#include "broker/services/mirror/notes.h"
#include "broker/services/mirror/settings.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include "msg/describe_log_dirs.h"

#include <stdio.h>

static void parse_as_setting(struct str text)
{
    struct describe_log_dirs_response_mirror_setting row;
    char key[200];

    snprintf(key, sizeof key, "penstock.config.topic.source.2/%.*s", STR_FORMAT(text));
    if (source_setting_parse(str_of(key), text, &row))
        BUG_ON(!str_has_suffix(str_of(key), row.name) ||
               row.value.length + row.problem.length + 1 != text.length);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str reason = str_of_bytes(data, size);
    struct mirror_note note = mirror_note_parse(&reason);

    BUG_ON(note.complete_ms < 0 || (note.complete_ms > 0 && note.complete_offset < 0));
    BUG_ON(note.stop >= MIRROR_STOP_COUNT || (reason.length > 0 && note.stop == MIRROR_STOP_NONE));
    BUG_ON(reason.length > 0 && !str_has_suffix(str_of_bytes(data, size), reason));
    if (size > 0)
        parse_as_setting(str_of_bytes(data, size));
    return 0;
}
