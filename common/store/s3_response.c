#include "common/store/s3_response.h"

#include "common/array.h"
#include "common/json/json_reader.h"
#include "common/list.h"

#include <expat.h>
#include <stdio.h>
#include <stdlib.h>

#define KEY_BYTES  1025
#define TIME_BYTES 48

/* ---- XML ---- */

struct xml_walk {
    /* Gets each element at its end. Anything but PST_OK ends the walk, and is its result. */
    enum pst_status (*visit)(struct xml_walk *walk, const char *name);
    unsigned depth;  /* of that element; the root's is 0 */
    bool is_leaf;    /* it contains no other element */
    struct buf text; /* of a leaf */
    enum pst_status status;
    XML_Parser parser;
};

static void start_xml_element(void *arg, const char *name, const char **attributes)
{
    struct xml_walk *walk = arg;

    (void)name, (void)attributes;
    walk->depth++;
    walk->is_leaf = true;
    buf_reset(&walk->text);
}

static void add_xml_text(void *arg, const char *text, int length)
{
    buf_append(&((struct xml_walk *)arg)->text, text, (size_t)length);
}

static void end_xml_element(void *arg, const char *name)
{
    struct xml_walk *walk = arg;

    walk->depth--;
    if (walk->status == PST_OK)
        walk->status = walk->visit(walk, name);
    walk->is_leaf = false;
}

/* A DOCTYPE can define entities that expand without limit. */
static void refuse_doctype(void *arg, const char *name, const char *system, const char *public,
                           int has_subset)
{
    (void)name, (void)system, (void)public, (void)has_subset;
    XML_StopParser(((struct xml_walk *)arg)->parser, XML_FALSE);
}

static enum pst_status walk_xml(struct xml_walk *walk, struct str xml)
{
    walk->parser = XML_ParserCreate(NULL);
    if (walk->parser == NULL)
        return PST_NOMEM;
    buf_init(&walk->text, xml.length + 1);
    XML_SetUserData(walk->parser, walk);
    XML_SetElementHandler(walk->parser, start_xml_element, end_xml_element);
    XML_SetCharacterDataHandler(walk->parser, add_xml_text);
    XML_SetStartDoctypeDeclHandler(walk->parser, refuse_doctype);
    if (XML_Parse(walk->parser, xml.at, (int)xml.length, XML_TRUE) != XML_STATUS_OK && walk->status == PST_OK)
        walk->status = XML_GetErrorCode(walk->parser) == XML_ERROR_NO_MEMORY ? PST_NOMEM : PST_INVALID;
    XML_ParserFree(walk->parser);
    buf_free(&walk->text);
    return walk->status;
}

static bool copy_response_text(struct str text, char *to, size_t size)
{
    return text.length < size && snprintf(to, size, "%.*s", STR_FORMAT(text)) >= 0;
}

static enum pst_status copy_xml_text(const struct xml_walk *walk, char *to, size_t size)
{
    if (walk->text.status != PST_OK)
        return walk->text.status;
    return walk->is_leaf && copy_response_text(buf_view(&walk->text), to, size) ? PST_OK : PST_INVALID;
}

struct xml_search {
    struct xml_walk walk;
    const char *name;
    char *to;
    size_t size;
};

/* Returns PST_EOF once it has the text. */
static enum pst_status visit_searched_element(struct xml_walk *walk, const char *name)
{
    const struct xml_search *search = CONTAINER_OF(walk, struct xml_search, walk);

    if (strcmp(name, search->name) != 0)
        return PST_OK;
    return copy_xml_text(walk, search->to, search->size) == PST_OK ? PST_EOF : PST_INVALID;
}

bool s3_xml_text(struct str xml, const char *name, char *to, size_t size)
{
    struct xml_search search = {{.visit = visit_searched_element}, name, to, size};

    to[0] = '\0';
    return walk_xml(&search.walk, xml) == PST_EOF;
}

/* ---- listings ---- */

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

struct listed_entry {
    char key[KEY_BYTES]; /* or a folder's prefix */
    char size[TIME_BYTES];
    char time[TIME_BYTES];
    bool is_archived;
};

struct page_walk {
    struct xml_walk walk;
    struct s3_page *page;
    size_t object_count;
    struct listed_entry entry; /* what the current entry has said so far */
    char truncated[8];
};

static enum pst_status visit_entry_field(const struct xml_walk *walk, const char *name,
                                         struct listed_entry *entry)
{
    char class[TIME_BYTES];

    if (strcmp(name, "Key") == 0 || strcmp(name, "Prefix") == 0)
        return entry->key[0] != '\0' ? PST_INVALID : copy_xml_text(walk, entry->key, sizeof entry->key);
    if (strcmp(name, "Size") == 0)
        return copy_xml_text(walk, entry->size, sizeof entry->size);
    if (strcmp(name, "LastModified") == 0)
        return copy_xml_text(walk, entry->time, sizeof entry->time);
    /* GLACIER_IR allows downloads at once. */
    if (strcmp(name, "StorageClass") == 0 && copy_xml_text(walk, class, sizeof class) == PST_OK)
        entry->is_archived = strcmp(class, "GLACIER") == 0 || strcasestr(class, "archive") != NULL;
    return PST_OK;
}

static enum pst_status add_page_entry(struct page_walk *it, bool is_folder)
{
    struct s3_page *page = it->page;
    struct s3_page_entry entry = {.is_folder = is_folder, .is_archived = it->entry.is_archived};
    size_t place = is_folder ? page->count : it->object_count++;

    if (it->entry.key[0] == '\0' ||
        (!is_folder && (!str_parse_i64(str_of(it->entry.size), &entry.size_bytes) || entry.size_bytes < 0 ||
                        !parse_time(it->entry.time, &entry.modified_ms))))
        return PST_INVALID;
    if (!ARRAY_RESERVE(page->entries, page->capacity, page->count + 1))
        return PST_NOMEM;
    entry.key = str_of(strdup(it->entry.key));
    memmove(&page->entries[place + 1], &page->entries[place], (page->count++ - place) * sizeof entry);
    page->entries[place] = entry;
    return str_is_null(entry.key) ? PST_NOMEM : PST_OK;
}

static enum pst_status visit_page_element(struct xml_walk *walk, const char *name)
{
    struct page_walk *it = CONTAINER_OF(walk, struct page_walk, walk);
    enum pst_status status = PST_OK;

    if (walk->depth == 0)
        return strcmp(name, "ListBucketResult") == 0 ? PST_OK : PST_INVALID;
    if (walk->depth > 1)
        return walk->depth == 2 ? visit_entry_field(walk, name, &it->entry) : PST_OK;
    if (strcmp(name, "Contents") == 0 || strcmp(name, "CommonPrefixes") == 0)
        status = add_page_entry(it, strcmp(name, "Contents") != 0);
    else if (strcmp(name, "IsTruncated") == 0)
        status = copy_xml_text(walk, it->truncated, sizeof it->truncated);
    else if (strcmp(name, "NextContinuationToken") == 0)
        status = copy_xml_text(walk, it->page->next_token, sizeof it->page->next_token);
    it->entry = (struct listed_entry){0};
    return status;
}

enum pst_status s3_parse_page(struct str xml, struct s3_page *ret)
{
    struct page_walk it = {.walk.visit = visit_page_element, .page = ret};
    enum pst_status status;

    *ret = (struct s3_page){0};
    status = walk_xml(&it.walk, xml);
    if (strcmp(it.truncated, "false") == 0)
        ret->next_token[0] = '\0';
    else if (status == PST_OK && (strcmp(it.truncated, "true") != 0 || ret->next_token[0] == '\0'))
        status = PST_INVALID;
    return status;
}

void s3_page_free(struct s3_page *page)
{
    for (size_t i = 0; i < page->count; i++)
        free((char *)page->entries[i].key.at);
    free(page->entries);
}

/* ---- keys ---- */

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

static bool parse_json_keys(char *text, size_t length, struct s3_keys *keys, char expiration[TIME_BYTES])
{
    struct json_reader reader = {.allows_unknown_fields = true};
    struct str id = STR_LITERAL(""), secret = id, token = id, time = id;

    return JSON_READ_FIELDS(json_reader_open(&reader, text, length), {"AccessKeyId", .text = &id},
                            {"SecretAccessKey", .text = &secret}, {"Token", .text = &token},
                            {"Expiration", .text = &time}) &&
           copy_response_text(id, keys->id, sizeof keys->id) &&
           copy_response_text(secret, keys->secret, sizeof keys->secret) &&
           copy_response_text(token, keys->token, sizeof keys->token) &&
           copy_response_text(time, expiration, TIME_BYTES);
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
        !parse_json_keys(text, length, ret, expiration))
        return false;
    return s3_keys_are_valid(ret) && parse_time(expiration, &ret->expires_ms);
}
