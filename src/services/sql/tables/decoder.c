/* Every record takes the same way: its value becomes JSON unless it is that, members.h picks the wanted
 * members into slots, and cell.h converts them. A resolution maps one writer's schema to the slots. */
#include "services/sql/tables/decoder.h"

#include "client/schemas/schema_codec.h"
#include "data/formats/framing.h"
#include "data/formats/resolver.h"
#include "services/sql/tables/bytes.h"
#include "services/sql/tables/cell.h"
#include "services/sql/tables/plain_json.h"
#include "services/sql/tables/reader.h"
#include "services/sql/tables/tables.h"

enum {
    JSON_MAX = 256 << 20, /* bytes of one value */
    MEMORY_MAX = 64 << 20,
    RESOLUTIONS_MAX = 64, /* then all are forgotten */
    SCHEMAS_MAX = 1000,
    WRITTEN_FIELDS_MAX = 4 * SQL_FIELDS_MAX,
    SHOWN_BYTES = 60, /* how much of a value a message shows */
};

struct resolution {
    struct schema *schema; /* held; NULL: JSON, whose members have the names of the table's fields */
    struct message_indexes message;
    struct field_set wanted;
    struct sql_picker picker;
    struct sql_cell_form *forms; /* by slot */
    bool is_resolved;            /* the schema is another version of the table's */
    struct schema_resolver resolver;
    struct arena arena;
};

struct sql_decoder {
    struct schema_codec codec; /* first */
    const struct sql_table *table;
    const struct sql_layout *layout;
    const int *columns;
    int columns_n;
    unsigned needs;
    bool wants_value;
    bool wants_payload; /* a field that may lie within an envelope */
    bool checks_times;  /* a wanted field is a time, which reading may round */

    /* The record at hand. */
    const struct record *record;
    int32_t partition;

    /* A slot for each wanted field. */
    int *slots;  /* by wanted column; -1: it is no field */
    int *fields; /* by slot */
    int slots_n;
    struct sql_token *tokens; /* by slot; of the record at hand */

    struct resolution plain, resolutions[RESOLUTIONS_MAX];
    int resolutions_n;
    struct strbuf json;
    struct arena arena;
};

/* ---- resolutions ---- */

static struct sql_cell_form form_of(const struct sql_layout *layout, int field) {
    const struct schema *schema = layout->value.schema;
    return (struct sql_cell_form){layout->columns[field].type.oid, layout->fields[field].kind,
                                  schema && schema->type == SCHEMA_AVRO, layout->fields[field].scale,
                                  layout->columns[field].is_guessed && !layout->columns[field].number_type};
}

static bool begin_resolution(const struct sql_decoder *decoder, struct resolution *resolution) {
    *resolution = (struct resolution){0};
    arena_init(&resolution->arena, MEMORY_MAX);
    resolution->forms = arena_calloc(&resolution->arena, (size_t)decoder->slots_n, sizeof *resolution->forms);
    if (!resolution->forms) return false;

    for (int slot = 0; slot < decoder->slots_n; slot++)
        resolution->forms[slot] = form_of(decoder->layout, decoder->fields[slot]);
    return sql_picker_init(&resolution->picker, decoder->slots_n, &resolution->arena);
}

static void free_resolution(struct resolution *resolution) {
    schema_release(resolution->schema);
    schema_resolver_free(&resolution->resolver);
    vec_free(&resolution->wanted);
    arena_free(&resolution->arena);
}

static const struct schema_field *find_named(const struct schema_field *fields, int n, struct kstr name) {
    for (int i = 0; i < n; i++)
        if (kstr_equal(fields[i].name, name)) return &fields[i];
    return NULL;
}

/* In a topic with several types of records, the others share only names with the table's. */
static void use_written_kind(struct sql_cell_form *form, const struct schema_field *written) {
    form->written = written->kind;
    if (written->kind >= OUTLINE_TIME && written->kind <= OUTLINE_LOCAL_TIMESTAMP)
        form->scale = written->scale;
}

/* false: there is no memory. */
static bool resolve_fields(const struct sql_decoder *decoder, struct resolution *resolution) {
    const struct sql_subject *table = &decoder->layout->value;
    resolution->resolver =
        (struct schema_resolver){resolution->schema, table->schema, resolution->message, table->message};
    if (decoder->slots_n && resolution->schema != table->schema)
        resolution->is_resolved = schema_resolver_init(&resolution->resolver);

    struct schema_outline writer = {0};
    if (!resolution->is_resolved && schema_outline(resolution->schema, &resolution->message,
                                                   WRITTEN_FIELDS_MAX, &resolution->arena, &writer))
        return false;

    for (int slot = 0; slot < decoder->slots_n; slot++) {
        struct kstr name = decoder->layout->fields[decoder->fields[slot]].name;
        field_set_add(&resolution->wanted, name.s, (size_t)name.len);
        sql_picker_add(&resolution->picker, name, slot);

        const struct schema_field *written = find_named(writer.fields, writer.fields_n, name);
        if (written) use_written_kind(&resolution->forms[slot], written);
    }
    return true;
}

static bool is_resolution_of(const struct resolution *resolution, const struct schema *schema,
                             const struct message_indexes *message) {
    return resolution->schema == schema && resolution->message.count == message->count &&
           !memcmp(resolution->message.at, message->at, (size_t)message->count * sizeof *message->at);
}

/* Valid until the next call. NULL: there is no memory. */
static struct resolution *find_resolution(struct sql_decoder *decoder, const struct schema *schema,
                                          const struct message_indexes *message) {
    for (int i = decoder->resolutions_n; i--;)
        if (is_resolution_of(&decoder->resolutions[i], schema, message)) return &decoder->resolutions[i];

    if (decoder->resolutions_n == RESOLUTIONS_MAX)
        while (decoder->resolutions_n) free_resolution(&decoder->resolutions[--decoder->resolutions_n]);

    struct resolution *resolution = &decoder->resolutions[decoder->resolutions_n];
    bool ok = begin_resolution(decoder, resolution);
    resolution->schema = schema_hold((struct schema *)schema);
    resolution->message = *message;
    if (!ok || !resolve_fields(decoder, resolution)) {
        free_resolution(resolution);
        return NULL;
    }
    decoder->resolutions_n++;
    return resolution;
}

/* ---- a decoder's life ---- */

static bool look_up_schema(struct schema_codec *codec, const struct schema_query *query,
                           struct known_schema *out, struct schema_problem *why) {
    const struct registry *registry = ((struct sql_decoder *)codec)->layout->registry;
    const struct registry_version *version = query->guid
                                                 ? registry_by_guid(registry, query->guid, NULL)
                                                 : registry_by_id(registry, query->id, query->subject);
    if (version && registry_parse(registry, version, &out->parsed, why)) out->parsed = NULL;
    out->id = query->id; /* stays 0 if a header has named the schema */
    return true;
}

static bool has_microseconds(uint32_t type) {
    return type == SQL_TIMESTAMPTZ || type == SQL_TIMESTAMP || type == SQL_TIME || type == SQL_INTERVAL;
}

static void add_wanted_column(struct sql_decoder *decoder, int i) {
    const struct sql_layout *layout = decoder->layout;
    int column = decoder->columns[i], own = column - layout->fields_n;

    /* A header may name the schema. */
    if (own == SQL_OWN_KEY) decoder->needs |= SQL_KEEP_KEY | (layout->key.schema ? SQL_KEEP_HEADERS : 0);
    if (own < 0 || own == SQL_OWN_VALUE)
        decoder->needs |= SQL_KEEP_VALUE | (layout->value.schema ? SQL_KEEP_HEADERS : 0);
    if (own == SQL_OWN_HEADERS) decoder->needs |= SQL_KEEP_HEADERS;
    if (own == SQL_OWN_VALUE) decoder->wants_value = true;

    decoder->slots[i] = -1;
    if (own >= 0) return;
    decoder->wants_payload |= !sql_is_envelope_member(layout->fields[column].name);
    decoder->checks_times |= has_microseconds(layout->columns[column].type.oid);

    int slot = 0;
    while (slot < decoder->slots_n && decoder->fields[slot] != column) slot++;
    if (slot == decoder->slots_n) decoder->fields[decoder->slots_n++] = column;
    decoder->slots[i] = slot;
}

struct sql_decoder *sql_decoder_create(const struct sql_table *table, const int *columns, int n) {
    struct sql_decoder *decoder = calloc(1, sizeof *decoder);
    if (!decoder) return NULL;
    decoder->table = table;
    decoder->layout = table->layout;
    decoder->columns = columns;
    decoder->columns_n = n;
    decoder->codec = (struct schema_codec){look_up_schema, JSON_PLAIN, JSON_MAX, SCHEMAS_MAX};
    if (table->layout->registry) schema_codec_init(&decoder->codec);
    strbuf_init(&decoder->json, JSON_MAX);

    arena_init(&decoder->arena, MEMORY_MAX);
    decoder->slots = arena_calloc(&decoder->arena, (size_t)n, sizeof *decoder->slots);
    decoder->fields = arena_calloc(&decoder->arena, (size_t)n, sizeof *decoder->fields);
    decoder->tokens = arena_calloc(&decoder->arena, (size_t)n, sizeof *decoder->tokens);
    bool ok = decoder->slots && decoder->fields && decoder->tokens;
    for (int i = 0; i < n && ok; i++) add_wanted_column(decoder, i);

    if (!ok || !begin_resolution(decoder, &decoder->plain)) {
        sql_decoder_destroy(decoder);
        return NULL;
    }
    for (int slot = 0; slot < decoder->slots_n; slot++)
        sql_picker_add(&decoder->plain.picker, table->layout->fields[decoder->fields[slot]].name, slot);
    return decoder;
}

void sql_decoder_destroy(struct sql_decoder *decoder) {
    if (!decoder) return;

    for (int i = 0; i < decoder->resolutions_n; i++) free_resolution(&decoder->resolutions[i]);
    free_resolution(&decoder->plain);
    schema_codec_free(&decoder->codec);
    strbuf_free(&decoder->json);
    arena_free(&decoder->arena);
    free(decoder);
}

unsigned sql_decoder_needs(const struct sql_decoder *decoder) { return decoder->needs; }

/* ---- values with a schema ---- */

/* A record's value, ready for members.h. Both texts are padded. */
struct value {
    struct kstr text;     /* as it was written; null: a tombstone */
    struct kstr resolved; /* with the table's fields, if it has another version of the table's schema */
    const struct resolution *resolution;
    bool is_schema_known; /* although it may not decode the value */
};

static int keep_json(struct kstr json, struct arena *arena, struct kstr *out, struct sql_error *error) {
    *out = (struct kstr){sql_copy_padded(arena, json.s, (size_t)json.len), json.len};
    return out->s ? 0 : sql_fail_memory(error);
}

/* err: that of a function that has decoded into decoder->json. OE_NOTFOUND: the data breaks its schema. */
static int keep_decoded(struct sql_decoder *decoder, int err, const struct schema_problem *why,
                        struct arena *arena, struct kstr *out, struct sql_error *error) {
    struct kstr json = {decoder->json.s, (int32_t)decoder->json.len};
    if (!err) return keep_json(json, arena, out, error);
    if (err == OE_MALFORMED) return OE_NOTFOUND;
    return sql_fail(error, "54000", "a record of topic \"%s\" cannot be decoded: %s",
                    decoder->table->topic->name, why->text);
}

/* Decodes only what the columns need. Leaves *out as it is after an error, which is as of keep_decoded. */
static int decode_data(struct sql_decoder *decoder, const struct schema *schema,
                       const struct schema_data *data, struct arena *arena, struct value *out,
                       struct sql_error *error) {
    static const struct field_set all = {.all = true};
    struct resolution *resolution = find_resolution(decoder, schema, data->message);
    if (!resolution) return sql_fail_memory(error);

    struct value value = {out->text, .resolution = resolution, .is_schema_known = true};
    struct schema_problem why;
    int err = 0;
    if (decoder->wants_value || !resolution->is_resolved) {
        strbuf_reset(&decoder->json);
        err = schema_decode_fields(schema, data, decoder->wants_value ? &all : &resolution->wanted,
                                   &decoder->json, &why);
        err = keep_decoded(decoder, err, &why, arena, &value.text, error);
    }
    if (!err && resolution->is_resolved) {
        strbuf_reset(&decoder->json);
        err = schema_decode_resolved(&resolution->resolver, data, &resolution->wanted, &decoder->json, &why);
        err = keep_decoded(decoder, err, &why, arena, &value.resolved, error);
    }

    if (!err) *out = value;
    return err;
}

/* The usual case: an id in front of the data. OE_NOTFOUND: it is another. */
static int decode_framed(struct sql_decoder *decoder, const struct record *record, struct arena *arena,
                         struct value *out, struct sql_error *error) {
    const char *topic = decoder->table->topic->name;
    size_t len = (size_t)record->value_len;
    int32_t id;
    if (!framing_id(record->value, len, &id) || sql_has_schema_header(record)) return OE_NOTFOUND;

    const struct schema *schema = schema_codec_find(&decoder->codec, &(struct record_part){topic}, id);
    if (!schema) return OE_NOTFOUND;
    out->is_schema_known = true;
    if (schema->type == SCHEMA_JSON) {
        out->text = (struct kstr){out->text.s + FRAMING_ID_BYTES, out->text.len - FRAMING_ID_BYTES};
        return 0;
    }

    struct message_indexes message;
    struct schema_data data;
    struct schema_problem why;
    if (framing_read(schema, record->value, len, &message, &data, &why)) return OE_NOTFOUND;
    return decode_data(decoder, schema, &data, arena, out, error);
}

/* Where the codec has found a value's data: apart from a prefix in a header, after a whole prefix, or after
 * an id that Protobuf's message indexes do not follow. */
static struct schema_data find_data(const struct record *record, const struct decoded *decoded) {
    struct schema_data data = {&decoded->message, record->value, (size_t)record->value_len}, framed;
    if (!decoded->schema.id) return data;

    struct message_indexes message;
    struct schema_problem why;
    bool is_framed = !framing_read(decoded->schema.parsed, data.bytes, data.len, &message, &framed, &why) &&
                     !schema_check(decoded->schema.parsed, &framed, &why);
    size_t prefix = is_framed ? data.len - framed.len : FRAMING_ID_BYTES;
    return (struct schema_data){data.message, data.bytes + prefix, data.len - prefix};
}

/* Leaves *out as it is if no schema decodes the value. */
static int decode_value(struct sql_decoder *decoder, const struct record *record, struct arena *arena,
                        struct value *out, struct sql_error *error) {
    int err = decode_framed(decoder, record, arena, out, error);
    if (err != OE_NOTFOUND) return err;

    struct decoded decoded;
    schema_codec_decode_record(&decoder->codec, kstr_of(decoder->table->topic->name), record, false,
                               &decoded);
    out->is_schema_known = decoded.schema.parsed != NULL;
    if (decoded.json.len < 0) return 0;

    const struct schema *schema = decoded.schema.parsed;
    if (schema->type == SCHEMA_JSON) return keep_json(decoded.json, arena, &out->text, error);

    struct schema_data data = find_data(record, &decoded);
    err = decode_data(decoder, schema, &data, arena, out, error);
    return err == OE_NOTFOUND ? 0 : err;
}

/* ---- our own columns; false: the arena is full ---- */

/* json: padded. Where the schema says that it is a string, that is shown without its quotes. */
static bool show_json(struct kstr json, const struct sql_subject *subject, struct arena *arena,
                      struct sql_value *out) {
    struct sql_token token;
    struct sql_error error;
    if (subject->is_string && sql_token_read(json.s, (size_t)json.len, &token) &&
        token.kind == SQL_TOKEN_STRING)
        return !sql_cell_read(&token, &(struct sql_cell_form){SQL_TEXT}, arena, out, &error);
    return sql_text_of_bytes(json, arena, &out->text);
}

static bool show_key(struct sql_decoder *decoder, const struct record *record, struct arena *arena,
                     struct sql_value *out) {
    if (decoder->layout->key.schema) {
        struct decoded decoded;
        schema_codec_decode_record(&decoder->codec, kstr_of(decoder->table->topic->name), record, true,
                                   &decoded);
        struct kstr json = decoded.json;
        if (json.len >= 0) {
            json.s = sql_copy_padded(arena, json.s, (size_t)json.len);
            return json.s && show_json(json, &decoder->layout->key, arena, out);
        }
    }
    return sql_text_of_bytes((struct kstr){(const char *)record->key, record->key_len}, arena, &out->text);
}

bool sql_decoder_show_key(struct sql_decoder *decoder, const struct record *record, struct arena *arena,
                          struct kstr *out) {
    struct sql_value key = {0};
    bool ok = show_key(decoder, record, arena, &key);
    *out = key.text;
    return ok;
}

/* If two headers have the same name, jsonb keeps the last, as Kafka's lastHeader does. */
static int show_headers(struct sql_decoder *decoder, const struct record *record, struct arena *arena,
                        struct sql_value *out, struct sql_error *error) {
    out->text = KSTR("{}");
    if (!record->header_count) return 0;

    strbuf_reset(&decoder->json);
    struct json json = {decoder->json};
    struct record_header header;
    const uint8_t *at = record->headers, *end = at + record->headers_len;
    bool ok = true;

    json_open(&json, '{');
    for (int32_t left = record->header_count; ok && record_next_header(&at, end, &left, &header);) {
        struct kstr name, value = KSTR_NULL;
        ok = sql_text_of_bytes((struct kstr){header.key, header.key_len}, arena, &name) &&
             (!header.value ||
              sql_text_of_bytes((struct kstr){header.value, header.value_len}, arena, &value));
        json_key_bytes(&json, name.s, (size_t)name.len);
        json_str(&json, NULL, value);
    }
    json_close(&json, '}');
    decoder->json = json.out;

    struct kstr text = {arena_memdup(arena, json.out.s, json.out.len), (int32_t)json.out.len};
    if (!ok || !strbuf_ok(&json.out) || !text.s) return sql_fail_memory(error);
    return sql_value_read(sql_type_of(SQL_JSONB), SQL_FORMAT_TEXT, text, &(struct sql_context){0}, arena, out,
                          error);
}

/* ---- fields ---- */

/* slot -1: it is about the whole value. */
static void report_odd(const struct sql_decoder *decoder, int slot, enum sql_oddity oddity) {
    if (decoder->partition < 0) return;

    /* The decoders of one scan share its list of columns. */
    struct sql_odd_record odd = {
        decoder->columns,       oddity, decoder->table->topic->name, "", 0, decoder->partition,
        decoder->record->offset};
    if (slot >= 0) {
        const struct sql_column *column = &decoder->layout->columns[decoder->fields[slot]];
        odd.column = column->name;
        odd.type = column->number_type ?: column->type.oid;
    }
    sql_warnings_count(decoder->table->warnings, &odd);
}

static int fail_misfit(const struct sql_decoder *decoder, int slot, struct sql_error *error) {
    const struct record *record = decoder->record;
    const struct sql_table *table = decoder->table;
    const struct sql_column *column = &decoder->layout->columns[decoder->fields[slot]];
    struct kstr name = decoder->layout->fields[decoder->fields[slot]].name;
    const struct sql_token *token = &decoder->tokens[slot];
    bool is_sampled = !decoder->layout->value.schema;

    sql_fail(error, is_sampled ? SQL_STATE_WIDENED : "22000",
             "a value of column \"%s\" of topic \"%s\" does not fit its type %s", column->name,
             table->topic->name, sql_type_label(column->number_type ?: column->type.oid));

    int shown = 0;
    while (shown < token->len && shown < SHOWN_BYTES && (uint8_t)token->text[shown] < 0x80) shown++;
    sql_add_detail(error, "Partition %d has %.*s%s at offset %lld.", decoder->partition, shown, token->text,
                   shown < token->len ? "..." : "", (long long)record->offset);
    if (!is_sampled) return sql_add_hint(error, "The column _value has the whole record.");

    /* The record's other fields may not fit either, and a statement is repeated only a few times. */
    mutex_lock(table->sample_lock);
    if (record->offset >= 0)
        sql_fields_learn(&table->sample->fields, (const char *)record->value, (size_t)record->value_len);
    uint32_t type = sql_fields_widen(&table->sample->fields, name, token) ?: column->type.oid;
    mutex_unlock(table->sample_lock);
    return sql_add_hint(error, "In this session the column is now %s. Run the statement again.",
                        sql_type_label(type));
}

/* For a value that does not fit its guessed column as it is. OE_MALFORMED: it cannot be converted. */
static int convert_to_guess(const struct sql_decoder *decoder, int slot, struct arena *arena,
                            struct sql_value *cell, struct sql_error *error) {
    const struct sql_column *column = &decoder->layout->columns[decoder->fields[slot]];
    const struct sql_token *token = &decoder->tokens[slot];
    if (decoder->partition >= 0 && sql_guess_is_too_narrow(column->is_untyped ? 0 : column->type.oid, token))
        return fail_misfit(decoder, slot, error);

    struct sql_token number;
    if (sql_token_unquote_number(token, &number)) token = &number;
    int err = sql_cell_read(token, &(struct sql_cell_form){column->type.oid}, arena, cell, error);
    if (!err) report_odd(decoder, slot, SQL_ODD_CONVERTED);
    return err;
}

static int read_misfit(const struct sql_decoder *decoder, int slot, struct arena *arena,
                       struct sql_value *cell, struct sql_error *error) {
    if (decoder->layout->value.schema) return fail_misfit(decoder, slot, error);
    if (!decoder->layout->is_declared) {
        int err = convert_to_guess(decoder, slot, arena, cell, error);
        if (err != OE_MALFORMED) return err;
    }

    *cell = SQL_NULL;
    report_odd(decoder, slot, SQL_ODD_MISFIT);
    return 0;
}

static bool has_replaced_characters(const struct sql_token *token, uint32_t type,
                                    const struct sql_value *cell) {
    if (type != SQL_TEXT && type != SQL_JSONB && type != SQL_VARCHAR && type != SQL_JSON) return false;

    /* U+FFFD begins with this byte, which few texts have. */
    return memchr(cell->text.s, 0xEF, (size_t)cell->text.len) && sql_token_loses_characters(token);
}

/* For a mixed column that is read as text, and that the statement also uses as a number. */
static int check_as_number(const struct sql_decoder *decoder, int slot, uint32_t type,
                           struct sql_error *error) {
    const struct sql_token *token = &decoder->tokens[slot];
    if (decoder->partition >= 0 && sql_guess_is_too_narrow(type, token))
        return fail_misfit(decoder, slot, error);

    struct sql_token number;
    if (token->kind != SQL_TOKEN_NULL && !sql_token_is_number(token))
        report_odd(decoder, slot,
                   sql_token_unquote_number(token, &number) ? SQL_ODD_CONVERTED : SQL_ODD_MISFIT);
    return 0;
}

static int read_field(const struct sql_decoder *decoder, int slot, const struct sql_cell_form *form,
                      struct arena *arena, struct sql_value *cell, struct sql_error *error) {
    const struct sql_layout *layout = decoder->layout;
    const struct sql_token *token = &decoder->tokens[slot];
    bool is_rounded = false;

    int err = layout->is_declared ? sql_cell_convert(token, layout->columns[decoder->fields[slot]].type,
                                                     arena, cell, &is_rounded, error)
                                  : sql_cell_read(token, form, arena, cell, error);
    if (err == OE_MALFORMED) return read_misfit(decoder, slot, arena, cell, error);
    if (err) return err;

    if (is_rounded)
        report_odd(decoder, slot, SQL_ODD_ROUNDED);
    else if (decoder->checks_times && has_microseconds(form->type) && sql_cell_has_nanoseconds(token, form))
        report_odd(decoder, slot, SQL_ODD_NANOSECONDS);
    if (token->is_irregular && has_replaced_characters(token, form->type, cell))
        report_odd(decoder, slot, SQL_ODD_CHARACTER);

    if (form->is_guessed || form->type != SQL_TEXT) return 0;
    const struct sql_column *column = &layout->columns[decoder->fields[slot]];
    return column->number_type && column->is_also_number
               ? check_as_number(decoder, slot, column->number_type, error)
               : 0;
}

/* ---- rows ---- */

/* For a value that is no JSON object. If it names a schema that is not at hand, it may well have fields. */
static int check_schema_known(const struct sql_decoder *decoder, const struct value *value,
                              const struct record *record, int32_t partition, struct sql_error *error) {
    const struct sql_layout *layout = decoder->layout;
    if (value->is_schema_known || !record->value || !(layout->value.schema || layout->hides_value_schema))
        return 0;

    int32_t id = 0;
    bool is_in_header = sql_has_schema_header(record);
    if (!is_in_header && (!framing_id(record->value, (size_t)record->value_len, &id) || id <= 0)) return 0;
    if (layout->registry_error) {
        *error = *layout->registry_error;
        return OE_INVALID;
    }

    sql_fail(error, "22000",
             "a record of topic \"%s\" has a schema that is missing from the registry, or cannot be used",
             decoder->table->topic->name);
    if (is_in_header)
        sql_add_detail(error, "The record in partition %d at offset %lld names the schema in a header.",
                       partition, (long long)record->offset);
    else
        sql_add_detail(error, "Partition %d has the schema id %d at offset %lld.", partition, id,
                       (long long)record->offset);
    return sql_add_hint(error, "The column _value has the whole record.");
}

/* false: the value is no JSON object, and all fields are null. */
static inline bool pick_fields(struct sql_decoder *decoder, const struct value *value, struct kstr text) {
    for (int slot = 0; slot < decoder->slots_n; slot++) decoder->tokens[slot] = (struct sql_token){0};

    if (text.s && sql_members_pick(text.s, (size_t)text.len, &value->resolution->picker, decoder->tokens))
        return true;
    memset(decoder->tokens, 0, (size_t)decoder->slots_n * sizeof *decoder->tokens);
    return false;
}

/* Fills the slots. A repaired or unwrapped text stays here, because _value shows a record as it was sent. */
static int find_fields(struct sql_decoder *decoder, const struct value *value, struct arena *arena,
                       struct sql_error *error) {
    struct kstr text = value->resolved.s ? value->resolved : value->text;
    bool is_object = pick_fields(decoder, value, text);
    if (!text.s) return 0;

    if (!is_object) {
        if (check_schema_known(decoder, value, decoder->record, decoder->partition, error)) return OE_INVALID;
        int err = sql_json_repair(&text, arena);
        if (err == OE_LIMIT) return sql_fail_memory(error);
        if (err || !pick_fields(decoder, value, text)) {
            report_odd(decoder, -1, SQL_ODD_UNREADABLE);
            return 0;
        }
    }

    bool may_be_envelope = decoder->layout->has_envelopes || sql_begins_like_envelope(text.s);
    if (!may_be_envelope || !decoder->wants_payload || value->is_schema_known) return 0;

    int err = sql_envelope_unwrap(&text, arena);
    if (!err) pick_fields(decoder, value, text);
    return err == OE_LIMIT ? sql_fail_memory(error) : 0;
}

int sql_decoder_add_row(struct sql_decoder *decoder, const struct record *record, int32_t partition,
                        struct sql_rows *rows, struct sql_error *error) {
    const struct sql_layout *layout = decoder->layout;
    struct value value = {{(const char *)record->value, record->value_len}, .resolution = &decoder->plain};
    if (layout->value.schema && record->value && decoder->needs & SQL_KEEP_VALUE &&
        decode_value(decoder, record, rows->arena, &value, error))
        return OE_INVALID;

    decoder->record = record;
    decoder->partition = partition;
    if (decoder->slots_n && find_fields(decoder, &value, rows->arena, error)) return OE_INVALID;

    for (int i = 0; i < decoder->columns_n; i++) {
        struct sql_value *cell = &rows->columns[i][rows->n];
        int slot = decoder->slots[i], err = 0;
        bool ok = true;

        cell->is_null = false;
        switch (decoder->columns[i] - layout->fields_n) {
        case SQL_OWN_PARTITION: cell->integer = partition; break;
        case SQL_OWN_OFFSET:
            *cell = (struct sql_value){.integer = record->offset, .is_null = record->offset < 0};
            break;
        case SQL_OWN_TIMESTAMP: cell->integer = sql_time_of_record(record->timestamp); break;
        case SQL_OWN_HEADERS: err = show_headers(decoder, record, rows->arena, cell, error); break;
        case SQL_OWN_KEY:
            cell->is_null = !record->key;
            ok = cell->is_null || show_key(decoder, record, rows->arena, cell);
            break;
        case SQL_OWN_VALUE:
            cell->is_null = !record->value;
            ok = cell->is_null || show_json(value.text, &layout->value, rows->arena, cell);
            break;
        default: err = read_field(decoder, slot, &value.resolution->forms[slot], rows->arena, cell, error);
        }

        if (err || !ok) return err ?: sql_fail_memory(error);
    }
    rows->n++;
    return 0;
}
