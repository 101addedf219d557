#include "broker/core/metadata/configs/extra_user.h"

#include "broker/core/metadata/configs/config_check.h"
#include "broker/core/metadata/image/image_entries.h"
#include "common/auth/scram.h"
#include "common/url.h"

#define NOTE_BYTES_MAX (3 * (EXTRA_VALUE_BYTES_MAX + EXTRA_USER_BYTES_MAX) + 32)
#define PASSWORD_FIELD "scram"

/* Of the visible ASCII characters, only $, % and the comma are escaped. */
static void put_note_field(struct buf *to, struct str text)
{
    url_escape(to, text, "!\"#&'()*+/:;<=>?@[\\]^`{|}");
}

bool extra_user_has_password(const struct metadata_image *image, const struct principal *principal)
{
    return str_equal_text(principal->type, "User") &&
           (image_find_credential(image, principal->name, SCRAM_SHA_256) != NULL ||
            image_find_credential(image, principal->name, SCRAM_SHA_512) != NULL);
}

struct str extra_user_format(struct arena *arena, struct str value, const struct principal *principal,
                             bool was_checked, bool has_password)
{
    const char *copy = NULL;
    struct buf note;

    if (principal->host.length + principal->type.length + 1 + principal->name.length > EXTRA_USER_BYTES_MAX)
        return str_null();
    buf_init(&note, NOTE_BYTES_MAX);
    put_note_field(&note, value);
    buf_append_text(&note, was_checked ? ",checked," : ",unchecked,");
    put_note_field(&note, principal->host);
    buf_append_text(&note, ",");
    put_note_field(&note, principal->type);
    buf_append_text(&note, ":");
    put_note_field(&note, principal->name);
    buf_append_text(&note, has_password ? "," PASSWORD_FIELD : "");
    if (note.status == PST_OK)
        copy = arena_str_dup(arena, buf_view(&note));
    buf_free(&note);
    return str_of(copy);
}

/* Removes the next field from the note and decodes it. Returns a null string if there is none, or if it is
 * malformed or too long. */
static struct str take_note_field(struct str *note, char *to, size_t room)
{
    struct str field;
    size_t length = 0;

    if (!str_next_item(note, &field))
        return str_null();
    while (field.length > 0) {
        if (length == room || !url_take_byte(&field, &to[length++]))
            return str_null();
    }
    return str_of_bytes(to, length);
}

bool extra_user_parse(struct str note, struct str value, struct extra_user *ret)
{
    struct str host, name;

    if (str_is_null(note) || !str_equal(take_note_field(&note, ret->text, sizeof ret->text), value))
        return false;
    ret->was_checked = str_equal_text(take_note_field(&note, ret->text, sizeof ret->text), "checked");
    host = take_note_field(&note, ret->text, sizeof ret->text);
    name = take_note_field(&note, ret->text + host.length, sizeof ret->text - host.length);
    ret->had_password = str_equal_text(note, PASSWORD_FIELD);
    ret->full_name = name;
    ret->principal.host = host;
    atomic_init(&ret->principal.references, 0);
    ret->principal.name = name;
    return !str_is_null(host) && str_take_until(&ret->principal.name, ':', &ret->principal.type);
}

struct str extra_user_encoded_name(struct str note)
{
    const char *comma;

    if (str_ends_with(note, "," PASSWORD_FIELD))
        note.length -= strlen("," PASSWORD_FIELD);
    comma = note.length == 0 ? NULL : memrchr(note.at, ',', note.length);
    return comma == NULL ? str_null() : str_of_bytes(comma + 1, (size_t)(note.at + note.length - comma - 1));
}
