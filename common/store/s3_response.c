#include "common/store/s3_response.h"

#include "common/array.h"
#include "common/hex.h"
#include "common/json/json_reader.h"

#include <stdio.h>
#include <stdlib.h>

#define KEY_BYTES  1025
#define TIME_BYTES 48

/* Advances past the next occurrence of `text`. */
static bool skip_past(struct str *rest, const char *text)
{
    const char *found = rest->length == 0 ? NULL : memmem(rest->at, rest->length, text, strlen(text));

    if (found == NULL)
        return false;
    rest->length -= (size_t)(found - rest->at) + strlen(text);
    rest->at = found + strlen(text);
    return true;
}

/* Takes the content of the next element of that name. Returns PST_EOF if there is none, and PST_INVALID if it
 * has no end. */
static enum pst_status next_element(struct str *rest, const char *name, struct str *ret)
{
    char tag[48];

    snprintf(tag, sizeof tag, "<%s", name);
    do {
        if (!skip_past(rest, tag))
            return PST_EOF;
    } while (rest->length > 0 && strchr("> \t\r\n", rest->at[0]) == NULL);
    if (!skip_past(rest, ">"))
        return PST_INVALID;
    ret->at = rest->at;
    snprintf(tag, sizeof tag, "</%s>", name);
    if (!skip_past(rest, tag))
        return PST_INVALID;
    ret->length = (size_t)(rest->at - ret->at) - strlen(tag);
    return PST_OK;
}

/* Takes what follows an ampersand. Returns 0 unless it stands for an ASCII character. */
static char take_xml_entity(struct str *rest)
{
    static const char *const names[] = {"amp;", "lt;", "gt;", "quot;", "apos;"};
    int value = 0;
    int base;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (str_take_prefix(rest, names[i]))
            return "&<>\"'"[i];
    if (!str_take_prefix(rest, "#"))
        return 0;
    base = str_take_prefix(rest, "x") ? 16 : 10;
    for (; !str_take_prefix(rest, ";"); rest->at++, rest->length--) {
        int digit = rest->length > 0 ? hex_digit_value(rest->at[0]) : -1;

        value = value * base + digit;
        if (digit < 0 || digit >= base || value > 127)
            return 0;
    }
    return (char)value;
}

static bool decode_text(struct str rest, char *to, size_t size)
{
    size_t length = 0;

    while (rest.length > 0) {
        char c = *rest.at++;

        rest.length--;
        if (c == '<')
            return false;
        if (c == '&')
            c = take_xml_entity(&rest);
        if (c == '\0' || length + 1 == size)
            return false;
        to[length++] = c;
    }
    to[length] = '\0';
    return true;
}

bool s3_xml_text(struct str xml, const char *name, char *to, size_t size)
{
    struct str content;

    if (next_element(&xml, name, &content) == PST_OK && decode_text(content, to, size))
        return true;
    to[0] = '\0';
    return false;
}

/* Parses Z, +hh, +hhmm or +hh:mm. musl's strptime cannot do that. */
static bool parse_utc_offset(const char *text, long *ret_seconds)
{
    char sign[2], hours[3], minutes[3] = "";
    int length = 0;

    *ret_seconds = 0;
    if (sscanf(text, " %1[+-]%2[0-9]%n", sign, hours, &length) != 2)
        return text[strspn(text, " ")] == 'Z';
    sscanf(text + length + (text[length] == ':'), "%2[0-9]", minutes);
    *ret_seconds = (sign[0] == '-' ? -60 : 60) * (atol(hours) * 60 + atol(minutes));
    return strlen(hours) == 2 && strlen(minutes) != 1 && atol(minutes) < 60;
}

/* Parses 2026-01-01T00:00:00.000Z, to the second. */
static bool parse_time(const char *text, int64_t *ret_ms)
{
    struct tm parts = {0};
    const char *zone = strptime(text, "%Y-%m-%dT%H:%M:%S", &parts);
    long offset_seconds;

    if (zone == NULL || !parse_utc_offset(zone + strspn(zone, ".0123456789"), &offset_seconds))
        return false;
    *ret_ms = ((int64_t)timegm(&parts) - offset_seconds) * 1000;
    return true;
}

static bool parse_size_and_time(struct str xml, struct s3_page_entry *entry)
{
    char text[TIME_BYTES];

    if (!s3_xml_text(xml, "Size", text, sizeof text) || !str_parse_i64(str_of(text), &entry->size_bytes) ||
        entry->size_bytes < 0)
        return false;
    return s3_xml_text(xml, "LastModified", text, sizeof text) && parse_time(text, &entry->modified_ms);
}

/* GLACIER_IR allows downloads at once. */
static bool has_archive_class(struct str xml)
{
    char name[32];

    s3_xml_text(xml, "StorageClass", name, sizeof name);
    return strcmp(name, "GLACIER") == 0 || strcasestr(name, "archive") != NULL;
}

static enum pst_status add_page_entry(struct s3_page *page, struct str xml, bool is_folder)
{
    const char *name = is_folder ? "Prefix" : "Key";
    struct s3_page_entry entry = {.is_folder = is_folder, .is_archived = has_archive_class(xml)};
    struct str rest = xml;
    struct str content;
    char key[KEY_BYTES];

    if (next_element(&rest, name, &content) != PST_OK || !decode_text(content, key, sizeof key))
        return PST_INVALID;
    if (next_element(&rest, name, &content) != PST_EOF || (!is_folder && !parse_size_and_time(xml, &entry)))
        return PST_INVALID;
    if (!ARRAY_RESERVE(page->entries, page->capacity, page->count + 1))
        return PST_NOMEM;
    entry.key = str_of(strdup(key));
    page->entries[page->count++] = entry;
    return str_is_null(entry.key) ? PST_NOMEM : PST_OK;
}

static enum pst_status add_entries(struct s3_page *page, struct str xml, bool are_folders)
{
    enum pst_status status = PST_OK;
    struct str element;

    while (status == PST_OK) {
        status = next_element(&xml, are_folders ? "CommonPrefixes" : "Contents", &element);
        if (status == PST_OK)
            status = add_page_entry(page, element, are_folders);
    }
    return status == PST_EOF ? PST_OK : status;
}

static bool parse_continuation(struct str xml, struct s3_page *page)
{
    char truncated[8];

    s3_xml_text(xml, "IsTruncated", truncated, sizeof truncated);
    if (strcmp(truncated, "true") != 0)
        return strcmp(truncated, "false") == 0;
    s3_xml_text(xml, "NextContinuationToken", page->next_token, sizeof page->next_token);
    return page->next_token[0] != '\0';
}

enum pst_status s3_parse_page(struct str xml, struct s3_page *ret)
{
    enum pst_status status;
    struct str result;

    *ret = (struct s3_page){0};
    if (next_element(&xml, "ListBucketResult", &result) != PST_OK || !parse_continuation(result, ret))
        return PST_INVALID;
    status = add_entries(ret, result, false);
    if (status == PST_OK)
        status = add_entries(ret, result, true);
    return status;
}

void s3_page_free(struct s3_page *page)
{
    for (size_t i = 0; i < page->count; i++)
        free((char *)page->entries[i].key.at);
    free(page->entries);
}

static bool is_one_word(const char *text)
{
    while (*text > ' ' && *text <= '~')
        text++;
    return *text == '\0';
}

bool s3_keys_are_valid(const struct s3_keys *keys)
{
    return keys->id[0] != '\0' && keys->secret[0] != '\0' && is_one_word(keys->id) &&
           is_one_word(keys->token);
}

static void read_json_text(struct json_reader *reader, char *to, size_t size)
{
    struct str text;

    if (json_text(reader, &text) && !str_is_null(text) &&
        (size_t)snprintf(to, size, "%.*s", STR_FORMAT(text)) >= size)
        json_fail(reader, "too long");
}

static bool parse_json_keys(struct json_reader reader, struct s3_keys *keys, char expiration[TIME_BYTES])
{
    struct str name;

    json_enter(&reader, '{');
    while (json_more(&reader, '}') && json_name(&reader, &name)) {
        if (str_equal_text(name, "AccessKeyId"))
            read_json_text(&reader, keys->id, sizeof keys->id);
        else if (str_equal_text(name, "SecretAccessKey"))
            read_json_text(&reader, keys->secret, sizeof keys->secret);
        else if (str_equal_text(name, "Token"))
            read_json_text(&reader, keys->token, sizeof keys->token);
        else if (str_equal_text(name, "Expiration"))
            read_json_text(&reader, expiration, TIME_BYTES);
        else
            json_skip(&reader);
    }
    return json_end(&reader);
}

static bool parse_xml_keys(struct str xml, struct s3_keys *keys, char expiration[TIME_BYTES])
{
    return s3_xml_text(xml, "AccessKeyId", keys->id, sizeof keys->id) &&
           s3_xml_text(xml, "SecretAccessKey", keys->secret, sizeof keys->secret) &&
           s3_xml_text(xml, "SessionToken", keys->token, sizeof keys->token) &&
           s3_xml_text(xml, "Expiration", expiration, TIME_BYTES);
}

bool s3_parse_keys(char *text, size_t length, struct s3_keys *ret)
{
    char expiration[TIME_BYTES] = "";

    *ret = (struct s3_keys){0};
    if (length == 0)
        return false;
    if (!parse_xml_keys(str_of_bytes(text, length), ret, expiration) &&
        !parse_json_keys(json_reader_of(text, length), ret, expiration))
        return false;
    return s3_keys_are_valid(ret) && parse_time(expiration, &ret->expires_ms);
}
