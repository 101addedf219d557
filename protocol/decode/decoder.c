#include "protocol/decode/decoder.h"

#include "common/json/emit.h"
#include "common/json/json_scan.h"
#include "protocol/decode/msgpack.h"
#include "protocol/decode/protobuf/proto_wire.h"

#include <stdio.h>

#define KEPT_BYTES_MAX      (1u << 20)
#define FIELDS_BYTES_MAX    (32u << 20) /* for the fields of a Protobuf message */
#define USUAL_SCHEMA_ID_MAX (UINT32_C(1) << 24)
#define WINDOW_MS_MAX       (UINT64_C(1) << 42) /* in the year 2109 */

static const struct {
    const char *name;
    const char *title;
    size_t bytes; /* 0: any */
} decode_formats[] = {
    [DECODE_AUTO] = {"auto"},
    [DECODE_RAW] = {"raw"},
    [DECODE_AVRO] = {"avro", "Avro"},
    [DECODE_PROTOBUF] = {"protobuf", "Protobuf"},
    [DECODE_JSON] = {"json", "JSON"},
    [DECODE_MSGPACK] = {"msgpack", "MessagePack"},
    [DECODE_INT16] = {"int16", "an int16", 2},
    [DECODE_INT32] = {"int32", "an int32", 4},
    [DECODE_INT64] = {"int64", "an int64", 8},
    [DECODE_UINT32] = {"uint32", "a uint32", 4},
    [DECODE_UINT64] = {"uint64", "a uint64", 8},
    [DECODE_FLOAT] = {"float", "a float", 4},
    [DECODE_DOUBLE] = {"double", "a double", 8},
    [DECODE_UUID] = {"uuid", "a UUID", 16},
    [DECODE_INTERNAL] = {"internal", "a record of this internal topic"},
};

/* A key or value that names a schema. */
struct schema_frame {
    const uint8_t *id; /* in the record: 0 and 4 bytes, or 1 and a GUID */
    bool is_in_header;
    struct str indexes; /* in a header, what follows the id */
    struct str payload;
};

bool decode_format_parse(struct str name, enum decode_format *ret)
{
    for (enum decode_format format = DECODE_AUTO; format < DECODE_INTERNAL; format++) {
        if (str_equal_text(name, decode_formats[format].name)) {
            *ret = format;
            return true;
        }
    }
    return false;
}

const char *decode_format_name(enum decode_format format)
{
    return decode_formats[format].name;
}

void decoder_init(struct decoder *decoder, struct schema_cache *cache, const char *no_registry)
{
    *decoder = (struct decoder){.cache = cache, .no_registry = no_registry};
    buf_init(&decoder->json[RECORD_KEY], DECODE_BYTES_MAX);
    buf_init(&decoder->json[RECORD_VALUE], DECODE_BYTES_MAX);
    buf_init(&decoder->scratch, FIELDS_BYTES_MAX);
}

void decoder_set_account(struct decoder *decoder, struct buf_account *account)
{
    buf_set_account(&decoder->json[RECORD_KEY], account);
    buf_set_account(&decoder->json[RECORD_VALUE], account);
    buf_set_account(&decoder->scratch, account);
}

static void empty_decoder_slots(struct decoder *decoder)
{
    for (unsigned i = 0; i < DECODER_SLOTS; i++) {
        schema_unref(decoder->slots[i].schema);
        decoder->slots[i] = (struct decoder_slot){0};
    }
}

void decoder_free(struct decoder *decoder)
{
    empty_decoder_slots(decoder);
    decoder_set_account(decoder, NULL);
}

void subject_of_topic(struct str topic, enum record_part part, char subject[SCHEMA_SUBJECT_BYTES])
{
    snprintf(subject, SCHEMA_SUBJECT_BYTES, "%.*s-%s", STR_FORMAT(topic),
             part == RECORD_KEY ? "key" : "value");
}

void decoder_set_topic(struct decoder *decoder, struct str topic)
{
    struct str subject = str_of(decoder->lookups[RECORD_KEY].query.subject);

    if (subject.length == topic.length + strlen("-key") && str_has_prefix(subject, topic))
        return;
    empty_decoder_slots(decoder);
    decoder->topic = internal_topic_named(topic);
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        subject_of_topic(topic, part, decoder->lookups[part].query.subject);
        decoder->messages[part] = proto_topics_find(decoder->proto_topics, topic, part == RECORD_KEY);
    }
}

/* ---- finding the schema ---- */

/* Schema IDs start at 1 and are positive in Java. */
static inline bool take_schema_id(struct str *bytes, const uint8_t **ret)
{
    size_t length = bytes->length == 0 || (uint8_t)bytes->at[0] > 1 ? SIZE_MAX : bytes->at[0] == 0 ? 5 : 17;

    if (bytes->length < length || (length == 5 && (int32_t)load_be32(bytes->at + 1) <= 0))
        return false;
    *ret = (const uint8_t *)bytes->at;
    *bytes = str_of_bytes(bytes->at + length, bytes->length - length);
    return true;
}

static struct schema_id copy_schema_id(const uint8_t *id)
{
    struct schema_id copy = {0};

    memcpy(copy.bytes, id, id[0] == 0 ? 5 : sizeof copy.bytes);
    return copy;
}

bool schema_id_of_header(struct str value, struct schema_id *ret)
{
    const uint8_t *id;

    if (!take_schema_id(&value, &id))
        return false;
    *ret = copy_schema_id(id);
    return true;
}

static struct str last_header_named(struct str raw_headers, struct str name)
{
    struct str value = str_null();
    struct record_header header;

    while (record_header_next(&raw_headers, &header)) {
        if (str_equal(header.key, name))
            value = header.value;
    }
    return value;
}

/* As in Confluent's deserializers, the last header counts, and the prefix only if there is no header. */
static ALWAYS_INLINE bool read_schema_frame(const struct record *record, enum record_part part,
                                            struct schema_frame *ret)
{
    ret->payload = bytes_of_part(record, part);
    ret->indexes = str_null();
    if (str_is_null(ret->payload))
        return false;
    if (record->raw_headers.length > 0)
        ret->indexes = last_header_named(record->raw_headers, schema_header_name(part));
    ret->is_in_header = !str_is_null(ret->indexes);
    return ret->is_in_header ? take_schema_id(&ret->indexes, &ret->id)
                             : take_schema_id(&ret->payload, &ret->id);
}

bool record_schema_id(const struct record *record, enum record_part part, struct schema_id *ret)
{
    struct schema_frame frame;

    if (!read_schema_frame(record, part, &frame))
        return false;
    *ret = copy_schema_id(frame.id);
    return true;
}

static bool is_likely_frame(const struct schema_frame *frame)
{
    return frame->is_in_header || (frame->id[0] == 0 && load_be32(frame->id + 1) < USUAL_SCHEMA_ID_MAX);
}

bool record_has_likely_schema(const struct record *record, enum record_part part)
{
    struct schema_frame frame;

    return read_schema_frame(record, part, &frame) && is_likely_frame(&frame);
}

static ALWAYS_INLINE bool find_schema_frame(const struct decoder *decoder, const struct record *record,
                                            enum record_part part, struct schema_frame *ret)
{
    enum decode_format format = decoder->formats[part];

    if (format == DECODE_RAW || format > DECODE_JSON ||
        (format == DECODE_AUTO && decoder->topic != INTERNAL_NONE))
        return false;
    return read_schema_frame(record, part, ret);
}

static struct decoder_slot *find_decoder_slot(struct decoder *decoder, enum record_part part,
                                              const uint8_t *id)
{
    for (struct decoder_slot *slot = decoder->slots; slot < decoder->slots + DECODER_SLOTS; slot++) {
        if (slot->schema != NULL && slot->part == part && memcmp(slot->id.bytes, id, 5) == 0 &&
            (id[0] == 0 || memcmp(slot->id.bytes, id, sizeof slot->id.bytes) == 0)) {
            slot->used = ++decoder->uses;
            return slot;
        }
    }
    return NULL;
}

/* Takes over the reference. */
static void fill_decoder_slot(struct decoder *decoder, enum record_part part, struct schema *schema)
{
    const struct schema_id *id = &decoder->lookups[part].query.id;
    struct decoder_slot *slot = find_decoder_slot(decoder, part, id->bytes);

    if (slot == NULL) {
        slot = decoder->slots;
        for (unsigned i = 1; i < DECODER_SLOTS; i++)
            slot = decoder->slots[i].used < slot->used ? &decoder->slots[i] : slot;
    }
    schema_unref(slot->schema);
    *slot = (struct decoder_slot){.id = *id,
                                  .part = part,
                                  .schema = schema,
                                  .used = ++decoder->uses,
                                  .retry_us = schema_cache_now_us(decoder->cache) + SCHEMA_FAILURE_US};
}

static bool has_schema_at_hand(struct decoder *decoder, enum record_part part, const uint8_t *id)
{
    struct decoder_lookup *lookup = &decoder->lookups[part];
    const struct decoder_slot *slot = find_decoder_slot(decoder, part, id);
    struct schema *schema;
    int64_t now_us;

    if (slot != NULL && schema_is_usable(slot->schema))
        return true;
    now_us = schema_cache_now_us(decoder->cache);
    if (slot != NULL && now_us < slot->retry_us)
        return true;
    lookup->query.id = copy_schema_id(id);
    schema = schema_cache_find(decoder->cache, &lookup->query);
    if (schema != NULL)
        fill_decoder_slot(decoder, part, schema);
    return schema != NULL || (!decoder->has_no_miss_limit && lookup->misses >= DECODER_MISSES_MAX &&
                              now_us < lookup->misses_until_us);
}

bool decoder_is_ready(struct decoder *decoder, const struct record *record)
{
    struct schema_frame frame;

    for (enum record_part part = RECORD_KEY; decoder->cache != NULL && part <= RECORD_VALUE; part++) {
        struct decoder_lookup *lookup = &decoder->lookups[part];

        lookup->is_due = decoder->formats[part] != DECODE_JSON &&
                         find_schema_frame(decoder, record, part, &frame) &&
                         !has_schema_at_hand(decoder, part, frame.id);
    }
    return !decoder_is_waiting(decoder);
}

static void look_up_in_registry(struct decoder *decoder, enum record_part part)
{
    struct decoder_lookup *lookup = &decoder->lookups[part];
    int64_t began_us = schema_cache_now_us(decoder->cache);
    struct schema *schema = schema_cache_fetch(decoder->cache, &lookup->query);
    int64_t now_us = schema_cache_now_us(decoder->cache);

    /* the other part's failure must not run out meanwhile, or the record would never be ready */
    for (unsigned i = 0; i < DECODER_SLOTS; i++)
        decoder->slots[i].retry_us += now_us - began_us;
    if (now_us >= lookup->misses_until_us) {
        lookup->misses = 0;
        lookup->misses_until_us = now_us + DECODER_MISSES_US;
    }
    if (schema == NULL || !schema_is_usable(schema))
        lookup->misses++;
    lookup->is_due = false;
    if (schema != NULL)
        fill_decoder_slot(decoder, part, schema);
}

void decoder_fetch(struct decoder *decoder)
{
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        if (decoder->lookups[part].is_due)
            look_up_in_registry(decoder, part);
    }
}

/* ---- decoding ---- */

/* One call of decoder_run. */
struct decoding {
    struct decoder *decoder;
    enum record_part part;
    const struct decode_focus *focus;
    struct buf *to;
    struct decoded *result;
};

/* `problem` is NULL if the buffer holds the JSON. */
static void end_decoding(const struct decoding *it, enum decode_format format, const char *problem)
{
    char *text = it->decoder->problems[it->part];
    char id_text[SCHEMA_ID_TEXT_BYTES];

    it->result->format = format;
    if (problem == NULL) {
        it->result->json = buf_view(it->to);
        return;
    }
    it->result->problem = text;
    if (!it->result->has_schema) {
        snprintf(text, sizeof it->decoder->problems[0], "not %s: %s", decode_formats[format].title, problem);
        return;
    }
    schema_id_format(&it->result->schema, id_text);
    snprintf(text, sizeof it->decoder->problems[0], "%sschema %s: %s",
             format == DECODE_AUTO ? "" : "the data does not match ", id_text, problem);
}

/* With `is_guess`, only an object or an array counts. */
static bool take_as_json(const struct decoding *it, struct str bytes, bool is_guess)
{
    bytes = json_without_mark(bytes);
    if (it->focus != NULL && !str_is_null(it->focus->text) && json_kind(bytes) == '{')
        return true; /* the caller has searched this JSON already */
    bytes = json_checked(bytes);
    if (str_is_null(bytes) || (is_guess && bytes.at[0] != '{' && bytes.at[0] != '[') ||
        !decode_is_text(bytes))
        return false;
    it->result->format = DECODE_JSON;
    it->result->json = bytes;
    return true;
}

static void decode_json(const struct decoding *it, struct str bytes)
{
    if (!take_as_json(it, bytes, false))
        end_decoding(it, DECODE_JSON, "it is malformed JSON, or is nested too deeply");
}

static const char *read_proto_message(const struct decoding *it, const struct proto_node *message,
                                      struct str bytes)
{
    const char *problem = proto_to_json(message, bytes, &it->decoder->scratch, it->to);

    buf_reset_to(&it->decoder->scratch, KEPT_BYTES_MAX);
    return problem;
}

static bool put_window_time(struct buf *to, const char *name, const char *at)
{
    uint64_t ms = load_be64(at);

    buf_printf(to, ",\"%s\":", name);
    emit_timestamp(to, (int64_t)ms, 3, true);
    return ms < WINDOW_MS_MAX;
}

/* Kafka Streams appends a window's start to a key, in a changelog with a sequence number of 4 bytes after it.
 * For a session it appends the end and the start. Without `avro`, the key is Protobuf. */
static bool decode_windowed_key(const struct decoding *it, const struct avro_schema *avro,
                                const struct proto_node *message, struct str bytes)
{
    for (size_t suffix = 8; suffix <= 16 && suffix <= bytes.length; suffix += 4) {
        const char *times = bytes.at + bytes.length - suffix;
        struct str key = str_of_bytes(bytes.at, bytes.length - suffix);

        buf_reset(it->to);
        buf_append_text(it->to, "{\"key\":");
        if ((avro != NULL ? avro_to_json(avro, key, NULL, it->to) : read_proto_message(it, message, key)) !=
            NULL)
            continue;
        if (!put_window_time(it->to, "window_start", suffix == 16 ? times + 8 : times) ||
            (suffix == 16 && !put_window_time(it->to, "window_end", times)))
            return false;
        emit_char(it->to, '}');
        return it->to->status == PST_OK;
    }
    return false;
}

static void decode_avro(const struct decoding *it, struct decoder_slot *slot, struct str bytes)
{
    const struct avro_schema *avro = slot->schema->avro;
    const char *problem;

    if (it->focus != NULL && !str_is_null(it->focus->text)) {
        if (slot->focus_text != it->focus->text.at) {
            slot->focus_text = it->focus->text.at;
            slot->is_only_in_strings = avro_is_only_in_strings(avro, it->focus->text);
        }
        if (slot->is_only_in_strings)
            return;
    }
    it->result->type_name = avro_name(avro, bytes);
    problem = avro_to_json(avro, bytes, it->focus == NULL ? NULL : it->focus->fields, it->to);
    if (problem == NULL && (it->focus == NULL || it->focus->fields == NULL)) {
        it->result->avro = avro;
        it->result->avro_bytes = bytes;
    }
    if (it->part == RECORD_KEY && str_equal_text(str_of(problem), DECODE_LEFT_OVER) &&
        decode_windowed_key(it, avro, NULL, bytes))
        problem = NULL;
    end_decoding(it, DECODE_AVRO, problem);
}

/* Without a `message`, the fields are shown by their numbers. */
static void decode_proto_message(const struct decoding *it, const struct proto_node *message,
                                 struct str bytes)
{
    const char *problem = read_proto_message(it, message, bytes);

    if (problem != NULL && message != NULL && it->part == RECORD_KEY &&
        decode_windowed_key(it, NULL, message, bytes))
        problem = NULL;
    it->result->type_name = message == NULL ? str_null() : proto_name(message);
    it->result->is_guess = message == NULL && problem == NULL;
    end_decoding(it, DECODE_PROTOBUF, problem);
}

/* The registry client of KafkaJS writes no message indexes. */
static void decode_protobuf(const struct decoding *it, const struct proto_schema *proto,
                            struct schema_frame frame)
{
    struct str indexes = frame.is_in_header ? frame.indexes : frame.payload;
    const struct proto_node *message =
        proto_take_indexes(proto, frame.is_in_header ? &frame.indexes : &frame.payload);

    if (message == NULL && proto_is_well_formed(indexes)) {
        message = proto_first_message(proto);
        if (!frame.is_in_header)
            frame.payload = indexes;
    }
    if (message == NULL)
        end_decoding(it, DECODE_PROTOBUF, "its message indexes name no message");
    else
        decode_proto_message(it, message, frame.payload);
}

/* Returns whether a failure suggests that the bytes only look like a schema ID. */
static bool decode_with_schema(const struct decoding *it, const struct schema_frame *frame)
{
    enum decode_format wanted = it->decoder->formats[it->part];
    struct decoder_slot *slot = find_decoder_slot(it->decoder, it->part, frame->id);
    const struct schema *schema = slot == NULL ? NULL : slot->schema;

    it->result->has_schema = true;
    it->result->may_be_number = !frame->is_in_header && frame->id[0] == 0 && frame->payload.length == 3;
    it->result->schema = slot != NULL ? slot->id : copy_schema_id(frame->id);
    if (wanted == DECODE_JSON || (wanted == DECODE_AUTO && schema != NULL && schema->kind == SCHEMA_JSON)) {
        decode_json(it, frame->payload);
    } else if (schema == NULL || !schema_is_usable(schema)) {
        /* Older registries have no path for GUIDs, and any data that begins with a 1 looks like a GUID. */
        bool blames_url =
            schema != NULL && schema->is_url_wrong && (frame->id[0] == 0 || frame->is_in_header);

        if (wanted != DECODE_AUTO || !take_as_json(it, frame->payload, true))
            end_decoding(it, DECODE_AUTO,
                         schema != NULL ? schema->problem
                         : it->decoder->cache == NULL
                             ? it->decoder->no_registry
                             : "it was not looked up, because too many others were not found");
        it->result->needs_registry = it->result->problem != NULL && it->decoder->cache == NULL;
        it->result->is_registry_problem = it->result->problem != NULL && schema != NULL &&
                                          (schema->kind != SCHEMA_UNKNOWN || blames_url) &&
                                          !schema->is_unsupported;
        return schema == NULL || schema->kind == SCHEMA_UNKNOWN;
    } else if (schema->kind == SCHEMA_AVRO && wanted != DECODE_PROTOBUF) {
        decode_avro(it, slot, frame->payload);
    } else if (schema->kind == SCHEMA_PROTOBUF && wanted != DECODE_AVRO) {
        decode_protobuf(it, schema->proto, *frame);
    } else {
        end_decoding(it, DECODE_AUTO,
                     schema->kind == SCHEMA_AVRO   ? "its format is avro"
                     : schema->kind == SCHEMA_JSON ? "its format is json"
                                                   : "its format is protobuf");
    }
    return frame->payload.length == 3; /* an int64 may begin with the ID of a real schema */
}

static void decode_fixed_size(const struct decoding *it, enum decode_format format, struct str bytes)
{
    if (bytes.length != decode_formats[format].bytes) {
        char problem[64];

        snprintf(problem, sizeof problem, "it has %zu bytes instead of %zu", bytes.length,
                 decode_formats[format].bytes);
        end_decoding(it, format, problem);
        return;
    }
    if (format == DECODE_UUID)
        emit_uuid(it->to, (const uint8_t *)bytes.at);
    else if (format == DECODE_DOUBLE)
        emit_double(it->to, load_be64(bytes.at));
    else if (format == DECODE_FLOAT)
        emit_float(it->to, load_be32(bytes.at));
    else if (format == DECODE_UINT32 || format == DECODE_UINT64)
        emit_unsigned(it->to, format == DECODE_UINT32 ? load_be32(bytes.at) : load_be64(bytes.at));
    else
        emit_signed(it->to, format == DECODE_INT16   ? (int16_t)load_be16(bytes.at)
                            : format == DECODE_INT32 ? (int32_t)load_be32(bytes.at)
                                                     : (int64_t)load_be64(bytes.at));
    end_decoding(it, format, it->to->status == PST_OK ? NULL : "out of memory");
}

/* Keys of 4, 8 or 16 bytes are nearly always numbers or UUIDs, a few of which would pass for messages. */
static bool guess_protobuf(const struct decoding *it, struct str bytes, bool has_fixed_size)
{
    if ((has_fixed_size && it->part == RECORD_KEY) || !proto_is_plausible(bytes) || decode_is_text(bytes))
        return false;
    buf_reset(it->to);
    if (read_proto_message(it, NULL, bytes) != NULL)
        return false;
    *it->result = (struct decoded){.json = buf_view(it->to), .format = DECODE_PROTOBUF, .is_guess = true};
    return true;
}

/* Leaves the result as it is if no format fits. */
static void guess_format(const struct decoding *it, struct str bytes)
{
    enum decode_format format = bytes.length == 4    ? DECODE_INT32
                                : bytes.length == 8  ? DECODE_INT64
                                : bytes.length == 16 ? DECODE_UUID
                                                     : DECODE_RAW;
    bool may_be_msgpack = bytes.length > 0 && msgpack_is_container((uint8_t)bytes.at[0]);

    if (guess_protobuf(it, bytes, format != DECODE_RAW))
        return;
    if ((format == DECODE_RAW && !may_be_msgpack) || decode_is_text(bytes))
        return;
    if (may_be_msgpack && msgpack_to_json(bytes, it->to) == NULL) {
        *it->result = (struct decoded){.json = buf_view(it->to), .format = DECODE_MSGPACK, .is_guess = true};
    } else if (format != DECODE_RAW) {
        buf_reset(it->to);
        *it->result = (struct decoded){.is_guess = true};
        decode_fixed_size(it, format, bytes);
    }
}

/* Numbers and UUIDs often begin with a zero byte too. But a filter would silently pass over a record that was
 * wrongly taken for a number, so it gets the schema's problem if it needs fields or the registry has failed.
 */
static bool may_be_no_frame(const struct decoding *it, const struct schema_frame *frame)
{
    if (!is_likely_frame(frame))
        return true;
    return it->result->may_be_number && (it->focus == NULL || it->part == RECORD_KEY ||
                                         !(it->focus->needs_fields || it->result->is_registry_problem));
}

/* Apicurio's Confluent-compatible API need not number schemas by these IDs, so a lookup could find a wrong
 * one. */
static bool has_apicurio_id(const struct record *record, enum record_part part)
{
    struct str name =
        part == RECORD_KEY ? STR_LITERAL("apicurio.key.globalId") : STR_LITERAL("apicurio.value.globalId");

    return record->raw_headers.length > 0 && last_header_named(record->raw_headers, name).length == 8 &&
           !decode_is_text(bytes_of_part(record, part));
}

void decoder_run(struct decoder *decoder, const struct record *record, enum record_part part,
                 const struct decode_focus *focus, struct decoded *ret)
{
    const struct decoding it = {decoder, part, focus, &decoder->json[part], ret};
    enum decode_format format = decoder->formats[part];
    struct str bytes = bytes_of_part(record, part);
    struct schema_frame frame;

    *ret = (struct decoded){.format = DECODE_RAW};
    if (str_is_null(bytes) || format == DECODE_RAW)
        return;
    buf_reset_to(it.to, KEPT_BYTES_MAX);
    if (find_schema_frame(decoder, record, part, &frame)) {
        if (decode_with_schema(&it, &frame) && ret->problem != NULL && format == DECODE_AUTO &&
            may_be_no_frame(&it, &frame)) {
            *ret = (struct decoded){.format = DECODE_RAW};
            guess_format(&it, bytes);
        }
    } else if (format == DECODE_AUTO && decoder->topic != INTERNAL_NONE) {
        end_decoding(&it, DECODE_INTERNAL,
                     internal_record_to_json(decoder->topic, record->key,
                                             part == RECORD_KEY ? str_null() : bytes, it.to));
    } else if (format == DECODE_PROTOBUF || (format == DECODE_AUTO && decoder->messages[part] != NULL)) {
        decode_proto_message(&it, decoder->messages[part], bytes);
    } else if (format <= DECODE_AVRO && has_apicurio_id(record, part)) {
        ret->problem = "it has Apicurio's own schema ID; only the serializer's Confluent mode can be decoded";
    } else if (format == DECODE_AUTO) {
        guess_format(&it, bytes);
    } else if (format == DECODE_JSON) {
        decode_json(&it, bytes);
    } else if (format == DECODE_MSGPACK) {
        end_decoding(&it, format, msgpack_to_json(bytes, it.to));
    } else if (format == DECODE_AVRO) {
        end_decoding(&it, format, "it has no schema ID, neither before it nor in a header");
    } else {
        decode_fixed_size(&it, format, bytes);
    }
}
