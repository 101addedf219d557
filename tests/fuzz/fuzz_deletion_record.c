/* The input is the entries of a deletion record. Those that can be read must encode to the same bytes. */
#include "broker/core/metadata/files/deletion_entry.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = deletion_bytes_open(str_of_bytes(data, size));
    struct deletion_entry entry;
    struct buf sealed, again;

    BUG_ON(reader.status != PST_OK && deletion_entry_next(&reader, &entry));
    buf_init(&sealed, DELETION_RECORD_BYTES_MAX);
    buf_init(&again, DELETION_RECORD_BYTES_MAX);
    buf_append(&sealed, data, size);
    deletion_bytes_seal(&sealed);
    for (reader = deletion_bytes_open(buf_view(&sealed)); deletion_entry_next(&reader, &entry);)
        deletion_entry_put(&again, &entry);
    BUG_ON(again.length > size || (reader.status == PST_OK) != (again.length == size));
    BUG_ON(!str_equal(buf_view(&again), str_of_bytes(sealed.at, again.length)));
    buf_free(&sealed);
    buf_free(&again);
    return 0;
}
