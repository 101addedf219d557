/* The input is the value of a note, which anybody with access to the controllers can write. */
#include "broker/services/mirror/notes.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str reason = str_of_bytes(data, size);
    struct mirror_note note = mirror_note_parse(&reason);

    BUG_ON(note.complete_ms < 0 || (note.complete_ms > 0 && note.complete_offset < 0));
    BUG_ON(note.stop >= MIRROR_STOP_COUNT || (reason.length > 0 && note.stop == MIRROR_STOP_NONE));
    BUG_ON(reason.length > 0 && !str_has_suffix(str_of_bytes(data, size), reason));
    return 0;
}
