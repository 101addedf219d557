#include "client/cli/consume/exec_variables.h"

#include "common/base64.h"
#include "common/minmax.h"

#include <ctype.h>
#include <stdlib.h>
#include <unistd.h>

#define PREFIX               "PENSTOCK_RECORD_"
/* Linux allows at least 128 KB for all arguments and variables.  Each also takes a pointer. */
#define VARIABLE_BYTES_MAX   (24u << 10)
#define VARIABLES_BYTES_MAX  (64u << 10)
#define HEADER_VARIABLES_MAX 256

struct variable_writer {
    struct buf *to;
    size_t start; /* of the current variable */
    bool is_complete;
};

static void end_variable(struct variable_writer *writer)
{
    struct buf *to = writer->to;

    buf_put_u8(to, '\0');
    if (to->length - writer->start > VARIABLE_BYTES_MAX || to->length > VARIABLES_BYTES_MAX) {
        to->length = writer->start;
        writer->is_complete = false;
    }
    writer->start = to->length;
}

static void put_number_variable(struct variable_writer *writer, const char *name, int64_t number)
{
    buf_printf(writer->to, PREFIX "%s=%lld", name, (long long)number);
    end_variable(writer);
}

static bool fits_a_variable(const void *bytes, size_t size)
{
    return bytes != NULL && memchr(bytes, '\0', size) == NULL;
}

static void append_variable_base64(struct buf *to, const void *bytes, size_t size)
{
    base64_append(to, str_of_bytes(bytes, min_size(size, VARIABLE_BYTES_MAX)));
}

static void put_key_variables(struct variable_writer *writer, const struct pst_message *record)
{
    if (fits_a_variable(record->key, record->key_bytes)) {
        buf_append_text(writer->to, PREFIX "KEY=");
        buf_append(writer->to, record->key, record->key_bytes);
        end_variable(writer);
    }
    if (record->key != NULL) {
        buf_append_text(writer->to, PREFIX "KEY_BASE64=");
        append_variable_base64(writer->to, record->key, record->key_bytes);
        end_variable(writer);
    }
}

/* Shells differ in which of two variables with one name they keep, so the earlier one is removed. */
static void drop_namesake(struct variable_writer *writer)
{
    struct buf *to = writer->to;
    size_t name_bytes = to->length - writer->start, size;

    for (size_t at = 0; to->status == PST_OK && at < writer->start; at += size) {
        size = strlen((const char *)to->at + at) + 1;
        if (size > name_bytes && memcmp(to->at + at, to->at + writer->start, name_bytes) == 0) {
            memmove(to->at + at, to->at + at + size, to->length - at - size);
            to->length -= size;
            writer->start -= size;
            return;
        }
    }
}

static void put_header_variable(struct variable_writer *writer, const struct pst_header *header)
{
    buf_append_text(writer->to, PREFIX "HEADER_");
    for (size_t i = 0; i < header->key_bytes; i++) {
        unsigned char byte = (unsigned char)header->key[i];

        buf_put_u8(writer->to, byte < 0x80 && isalnum(byte) ? (uint8_t)toupper(byte) : '_');
    }
    buf_put_u8(writer->to, '=');
    drop_namesake(writer);
    if (fits_a_variable(header->value, header->value_bytes)) {
        buf_append(writer->to, header->value, header->value_bytes);
        end_variable(writer);
    } else {
        writer->to->length = writer->start;
    }
}

static void put_header_variables(struct variable_writer *writer, const struct pst_message *record)
{
    struct pst_header header;

    for (size_t i = 0; i < HEADER_VARIABLES_MAX && pst_message_header(record, i, &header); i++)
        put_header_variable(writer, &header);
    writer->is_complete &= record->header_count <= HEADER_VARIABLES_MAX;
    if (record->header_count == 0 || record->header_count > HEADER_VARIABLES_MAX)
        return;
    buf_append_text(writer->to, PREFIX "HEADERS_BASE64=");
    for (size_t i = 0; pst_message_header(record, i, &header); i++) {
        buf_append_text(writer->to, i > 0 ? "," : "");
        append_variable_base64(writer->to, header.key, header.key_bytes);
        buf_append_text(writer->to, header.value != NULL ? ":" : "");
        append_variable_base64(writer->to, header.value, header.value_bytes);
    }
    end_variable(writer);
}

bool exec_variables_write(const struct pst_share_message *message, struct buf *to)
{
    const struct pst_message *record = &message->record;
    struct variable_writer writer = {to, 0, true};

    buf_printf(to, PREFIX "TOPIC=%s", record->topic);
    end_variable(&writer);
    put_number_variable(&writer, "PARTITION", record->partition);
    put_number_variable(&writer, "OFFSET", record->offset);
    put_number_variable(&writer, "TIMESTAMP", record->timestamp_ms);
    if (message->delivery_count > 0)
        put_number_variable(&writer, "ATTEMPT", message->delivery_count);
    if (record->value == NULL)
        put_number_variable(&writer, "TOMBSTONE", 1);
    put_key_variables(&writer, record);
    put_header_variables(&writer, record);
    if (!writer.is_complete)
        buf_append(to, PREFIX "INCOMPLETE=1", sizeof(PREFIX "INCOMPLETE=1"));
    return writer.is_complete;
}

char **exec_variables_join(const struct buf *variables)
{
    char *start = (char *)variables->at, *end = start + variables->length, **joined;
    size_t count = 1;

    for (char **it = environ; *it != NULL; it++)
        count++;
    for (const char *at = start; at < end; at += strlen(at) + 1)
        count++;
    joined = calloc(count, sizeof *joined);
    if (joined == NULL)
        return NULL;
    count = 0;
    for (char **it = environ; *it != NULL; it++)
        if (!text_starts_with(*it, PREFIX))
            joined[count++] = *it;
    for (char *at = start; at < end; at += strlen(at) + 1)
        joined[count++] = at;
    return joined;
}
