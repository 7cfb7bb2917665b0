/* The registry is asked once for each topic and schema. If it refuses a schema, the task fails whatever
 * errors.tolerance says: that is no bad record, and all that follow would be lost. */
#include "services/connect/converters/registry_codec.h"

#include <stdlib.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/schemas/schema_store.h"
#include "data/formats/avro/types.h"
#include "data/formats/framing.h"
#include "data/subjects/subject.h"
#include "services/connect/data/json.h"

enum {
    KNOWN_MAX = 10000 /* then all are forgotten */,
    KEY_MAX = 64 << 10,
    SCHEMA_MEMORY_MAX = 64 << 20,
    SERVER_ERROR = 500
};

struct known_schema {
    int32_t id;
    struct schema *registered;              /* NULL for writing, if it is the record's own */
    struct schema *own;                     /* for writing by another one; otherwise NULL */
    const struct connect_schema *described; /* for reading; NULL: as JSON without a schema */
    bool has_free_field;
    char key[];
};

struct registry_codec {
    struct connect_task *task;
    struct registry_options options;
    struct mapping mapping;

    struct hashmap known;
    struct strbuf key; /* into `known` */
    struct strbuf bytes, json;
    bool has_twins; /* JSON has had a member twice */
};

/* ---- what is known ---- */

static void forget_all(struct registry_codec *codec) {
    hashmap_each (struct known_schema, known, &codec->known) {
        schema_release(known->registered);
        schema_release(known->own);
    }
    hashmap_free_with_values(&codec->known);
    hashmap_init(&codec->known, clock_entropy());
}

/* Leaves the key in codec->key, for `remember`. */
static const struct known_schema *find_known(struct registry_codec *codec, char direction,
                                             const void *schema_key, size_t len, const char *topic) {
    strbuf_reset(&codec->key);
    strbuf_add(&codec->key, &direction, 1);
    strbuf_add(&codec->key, schema_key, len);
    strbuf_adds(&codec->key, topic);
    return strbuf_ok(&codec->key) ? hashmap_get(&codec->known, codec->key.s, codec->key.len) : NULL;
}

/* Takes over the schemas that it holds. */
static const struct known_schema *remember(struct registry_codec *codec, const struct known_schema *found) {
    if (codec->known.count >= KNOWN_MAX) forget_all(codec);

    struct known_schema *known = xmalloc(sizeof *known + codec->key.len);
    *known = *found;
    memcpy(known->key, codec->key.s, codec->key.len);
    hashmap_put(&codec->known, known->key, codec->key.len, known);
    return known;
}

/* ---- asking the registry ---- */

/* One question with what it needs. While it lasts, the mapping uses its arena. */
struct question {
    struct registry_codec *codec;
    struct schema_store *store;
    struct registry *snapshot;
    struct registry_answer answer;
    struct arena arena, *records_arena;
    const char *subject;
};

static void begin_question(struct question *question, struct registry_codec *codec) {
    *question = (struct question){codec, codec->task->hold_registry(codec->task),
                                  .records_arena = codec->mapping.arena};
    registry_answer_init(&question->answer);
    arena_init(&question->arena, SCHEMA_MEMORY_MAX);
    codec->mapping.arena = &question->arena;
}

static void end_question(struct question *question) {
    question->codec->mapping.arena = question->records_arena;
    registry_release(question->snapshot);
    registry_answer_free(&question->answer);
    arena_free(&question->arena);
    question->codec->task->release_registry(question->codec->task);
}

static int fail_by_answer(const struct question *question) {
    const struct registry_answer *answer = &question->answer;
    struct connect_error *error = question->codec->mapping.error;

    if (registry_status(answer->code) >= SERVER_ERROR)
        return connect_fail(error, OE_AGAIN, "The schema registry cannot be reached: %s", answer->message);
    if (answer->code == REGISTRY_INCOMPATIBLE && answer->conflicts)
        return connect_fail(
            error, OE_INVALID,
            "The records' schema is not compatible (%s) with version %d of the subject %s: %s. Change "
            "the subject's compatibility, and restart the task.",
            answer->level, answer->conflicts->version, question->subject, answer->conflicts->text);
    if (registry_status(answer->code) == REGISTRY_NO_ADDRESS)
        return connect_fail(
            error, OE_INVALID,
            "The subject %s lacks the schema to write with. Register it, or set the converter's "
            "auto.register.schemas to true.",
            question->subject);
    return connect_fail(error, OE_INVALID, "The schema registry refuses the subject %s: %s",
                        question->subject, answer->message);
}

static int read_registry(struct question *question) {
    registry_release(question->snapshot);
    question->snapshot = schema_store_read(question->store, &question->answer);
    return question->answer.code ? fail_by_answer(question) : 0;
}

/* `own` is the record's schema; NULL when reading, where the subject is only a hint. */
static int name_subject(struct question *question, const char *topic, const struct schema *own) {
    const struct registry_options *options = &question->codec->options;
    struct strbuf *name = &question->codec->json;
    bool is_named = true;

    strbuf_reset(name);
    if (options->strategy == SUBJECT_BY_TOPIC || !own) {
        strbuf_addf(name, "%s-%s", topic, options->is_for_keys ? "key" : "value");
    } else {
        if (options->strategy == SUBJECT_BY_TOPIC_AND_RECORD) strbuf_addf(name, "%s-", topic);
        is_named = schema_name(own, NULL, name);
    }

    if (!is_named)
        return connect_fail(question->codec->mapping.error, OE_INVALID,
                            "The subject.name.strategy needs a record's name, and this schema has none.");
    question->subject = strbuf_ok(name) ? subject_qualify(&question->arena, strbuf_str(name), NULL) : NULL;
    return question->subject ? 0 : connect_fail_size(question->codec->mapping.error);
}

/* bad: the error if it cannot be used. */
static int parse_version(const struct question *question, const struct registry_version *version, int bad,
                         struct known_schema *out) {
    enum schema_type type = question->codec->options.format->type;
    struct connect_error *error = question->codec->mapping.error;
    struct schema_problem why;

    out->id = version->id;
    if (registry_type(version->schema->type) != type)
        return connect_fail(error, bad, "The schema %d is %s, and this converter is for %s.", version->id,
                            version->schema->type, schema_type_name(type));
    if (registry_parse(question->snapshot, version, &out->registered, &why))
        return connect_fail(error, bad, "The schema %d cannot be used: %s", version->id, why.text);
    return 0;
}

/* ---- writing ---- */

/* Leaves its text in codec->bytes. */
static int make_own_schema(struct registry_codec *codec, const struct connect_schema *schema,
                           struct schema **out) {
    const struct mapping_format *format = codec->options.format;
    struct strbuf *text = &codec->bytes;
    struct schema_problem why;

    strbuf_reset(text);
    int err = format->write_schema(&codec->mapping, schema, text);
    if (!err && !strbuf_ok(text)) err = connect_fail_size(codec->mapping.error);
    if (!err && schema_parse(&(struct schema_source){format->type, text->s, text->len}, out, &why))
        err = connect_fail(
            codec->mapping.error, OE_INVALID,
            "The records' schema is not valid as %s: %s. If that is due to a name, set the converter's "
            "scrub.invalid.names to true.",
            schema_type_name(format->type), why.text);
    return err ? OE_INVALID : 0;
}

static int choose_schema(struct question *question, struct known_schema *out) {
    struct registry_codec *codec = question->codec;
    const struct registry_options *options = &codec->options;
    struct registry_answer *answer = &question->answer;
    const struct registry_draft draft = {
        {schema_type_name(options->format->type), codec->bytes.s, codec->bytes.len}, options->normalizes};

    if (options->registers) {
        if (!schema_store_change(question->store,
                                 &(struct registry_change){CHANGE_REGISTER, question->subject, &draft}, NULL,
                                 answer))
            return fail_by_answer(question);
        out->id = answer->id;
        return 0;
    }

    int err = read_registry(question);
    if (err) return err;

    const struct registry_version *version;
    if (options->fixed_id >= 0)
        version = registry_by_id(question->snapshot, options->fixed_id, question->subject);
    else if (options->uses_latest)
        version = registry_find(question->snapshot, question->subject, VERSION_LATEST, false, answer);
    else
        version = registry_look_up(question->snapshot, question->subject, &draft, false, answer);

    if (!version && answer->code) return fail_by_answer(question);
    if (!version)
        return connect_fail(codec->mapping.error, OE_INVALID, "use.schema.id: there is no schema %d.",
                            options->fixed_id);

    out->id = version->id;
    return options->fixed_id >= 0 || options->uses_latest ? parse_version(question, version, OE_INVALID, out)
                                                          : 0;
}

static int find_for_writing(struct registry_codec *codec, const char *topic,
                            const struct connect_schema *schema, const struct known_schema **out) {
    uintptr_t address = (uintptr_t)schema;
    *out = find_known(codec, 'w', &address, sizeof address, topic);
    if (*out) return 0;
    if (!strbuf_ok(&codec->key)) return connect_fail_size(codec->mapping.error);

    struct question question;
    struct known_schema found = {0};
    begin_question(&question, codec);
    int err = make_own_schema(codec, schema, &found.own);
    if (!err) err = name_subject(&question, topic, found.own);
    if (!err) err = choose_schema(&question, &found);
    end_question(&question);

    if (!found.registered) {
        schema_release(found.own);
        found.own = NULL;
    }
    if (!err) *out = remember(codec, &found);
    return err;
}

/* codec->bytes has the value by its own schema. Gives it to the registered one, by the names of its
 * fields. */
static int encode_again(struct registry_codec *codec, const struct known_schema *known) {
    struct strbuf *bytes = &codec->bytes, *json = &codec->json;
    struct schema_problem why;

    strbuf_reset(json);
    struct schema_data data = {NULL, (const uint8_t *)bytes->s, bytes->len};
    int err = schema_decode(known->own, &data, JSON_PLAIN, json, &why);

    strbuf_reset(bytes);
    data = (struct schema_data){NULL, (const uint8_t *)json->s, json->len, .plain = true};
    if (!err) err = schema_encode(known->registered, &data, bytes, &why);
    return err ? connect_fail(codec->mapping.error, OE_MALFORMED, "The record does not fit the schema %d: %s",
                              known->id, why.text)
               : 0;
}

int registry_codec_write(void *instance, const char *topic, const struct connect_data *data,
                         struct arena *arena, struct kbytes *out, struct connect_error *error) {
    struct registry_codec *codec = instance;
    struct connect_data whole = *data;
    const struct known_schema *known;

    *out = KBYTES_NULL;
    if (whole.value.type == CONNECT_NULL) return 0;
    if (!whole.schema && whole.value.type > CONNECT_BYTES)
        return connect_fail(error, OE_MALFORMED,
                            "The value has no schema to register. JsonConverter writes it without one.");
    if (!whole.schema) whole.schema = connect_schema_plain(whole.value.type, false);

    codec->mapping.arena = arena;
    codec->mapping.error = error;
    int err = find_for_writing(codec, topic, whole.schema, &known);
    if (err) return err;

    struct strbuf *bytes = &codec->bytes;
    strbuf_reset(bytes);
    err = codec->options.format->write_value(&codec->mapping, &whole, bytes);
    if (!err && strbuf_ok(bytes) && known->registered) err = encode_again(codec, known);
    if (err) return err;

    /* For Protobuf, one more 0 stands for the file's first message. */
    size_t prefix = FRAMING_ID_BYTES + (codec->options.format->type == SCHEMA_PROTOBUF);
    uint8_t *framed = strbuf_ok(bytes) ? arena_alloc(arena, prefix + bytes->len) : NULL;
    if (!framed) return connect_fail_size(error);

    memset(framed, 0, prefix);
    put_i32(framed + 1, known->id);
    memcpy(framed + prefix, strbuf_str(bytes), bytes->len);
    *out = (struct kbytes){framed, (int32_t)(prefix + bytes->len)};
    return 0;
}

/* ---- reading ---- */

static int look_up_id(struct question *question, int32_t id, struct known_schema *out) {
    question->snapshot = schema_store_peek(question->store);
    const struct registry_version *version =
        question->snapshot ? registry_by_id(question->snapshot, id, question->subject) : NULL;

    if (!version) {
        int err = read_registry(question);
        if (err) return err;
        version = registry_by_id(question->snapshot, id, question->subject);
    }

    if (version) return parse_version(question, version, OE_MALFORMED, out);
    return connect_fail(question->codec->mapping.error, OE_MALFORMED,
                        "The cluster's registry has no schema with the id %d. Check whether the record was "
                        "written with another registry.",
                        id);
}

/* Which schema, and which message of it. */
struct schema_key {
    int32_t id;
    struct message_indexes message;
};

static int find_for_reading(struct registry_codec *codec, const char *topic, const struct schema_key *key,
                            const struct known_schema **out) {
    size_t len =
        offsetof(struct schema_key, message.at) + (size_t)key->message.count * sizeof *key->message.at;
    *out = find_known(codec, 'r', key, len, topic);
    if (*out) return 0;
    if (!strbuf_ok(&codec->key)) return connect_fail_size(codec->mapping.error);

    struct question question;
    struct known_schema found = {0};
    begin_question(&question, codec);
    int err = name_subject(&question, topic, NULL);
    if (!err) err = look_up_id(&question, key->id, &found);
    struct mapping describing = codec->mapping;
    describing.walk = &(struct mapping_walk){0};
    if (!err)
        found.described = codec->options.format->read_schema(&describing, found.registered, &key->message);
    found.has_free_field = describing.walk->has_free_field;
    end_question(&question);

    if (!err) *out = remember(codec, &found);
    return err;
}

static int read_as_json(struct registry_codec *codec, const struct schema *schema,
                        const struct schema_data *data, struct connect_data *out) {
    const struct mapping *mapping = &codec->mapping;
    struct strbuf *json = &codec->json;
    struct schema_problem why;

    /* Sinks take bytes in JSON to be base64. */
    strbuf_reset(json);
    int err = schema->type == SCHEMA_AVRO ? avro_decode_with_base64(schema, data, json, &why)
                                          : schema_decode(schema, data, JSON_PLAIN, json, &why);
    if (err)
        return connect_fail(mapping->error, OE_MALFORMED, "The data does not fit its schema: %s", why.text);

    struct kstr text;
    out->schema = NULL;
    err = connect_keep_text(json, mapping->arena, &text, mapping->error);
    if (err) return err;

    struct jvalue tree;
    char cause[JVALUE_WHY];
    if (connect_json_parse(text, mapping->arena, &tree, cause, &codec->has_twins))
        return connect_fail(mapping->error, OE_MALFORMED, "It cannot be read as JSON: %s.", cause);
    return connect_json_read_tree(&tree, mapping->arena, &out->value, mapping->error);
}

int registry_codec_read(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                        struct connect_data *out, struct connect_error *error) {
    struct registry_codec *codec = instance;
    const struct mapping_format *format = codec->options.format;
    struct schema_key key;
    struct schema_data data;
    struct schema_problem why;

    *out = (struct connect_data){0};
    if (bytes.len < 0) return 0;
    if (!framing_id(bytes.p, (size_t)bytes.len, &key.id))
        return connect_fail(error, OE_MALFORMED,
                            "Unknown magic byte: the data does not begin with a schema id. Check whether the "
                            "topic needs another converter.");
    if (framing_read(&(struct schema){format->type}, bytes.p, (size_t)bytes.len, &key.message, &data, &why))
        return connect_fail(error, OE_MALFORMED, "It is not Protobuf in the registry's format: %s.",
                            why.text);

    const struct known_schema *known;
    codec->mapping.arena = arena;
    codec->mapping.error = error;
    int err = find_for_reading(codec, topic, &key, &known);
    if (err) return err;

    bool had_twins = codec->has_twins;
    codec->mapping.has_twins = &codec->has_twins;
    out->schema = known->described;
    err = out->schema ? format->read_value(&codec->mapping, known->registered, &data, out) : OE_UNSUPPORTED;

    /* Sinks without columns read such a schema as JSON, which also holds what exceeds Connect's types. */
    if (err == OE_MALFORMED && known->has_free_field) err = OE_UNSUPPORTED;
    if (err == OE_UNSUPPORTED) err = read_as_json(codec, known->registered, &data, out);

    if (codec->has_twins && !had_twins) codec->task->warn(codec->task, CONNECT_JSON_TWINS_WARNING, topic);
    return err;
}

/* ---- the instance ---- */

void *registry_codec_start(struct connect_task *task, const struct registry_options *options) {
    struct registry_codec *codec = xcalloc(1, sizeof *codec);

    *codec = (struct registry_codec){task, *options, {options->mapping, task->schemas, &task->pipeline}};
    hashmap_init(&codec->known, clock_entropy());
    strbuf_init(&codec->key, KEY_MAX);
    strbuf_init(&codec->bytes, CONNECT_TEXT_MAX);
    strbuf_init(&codec->json, CONNECT_TEXT_MAX);
    return codec;
}

void registry_codec_stop(void *instance) {
    struct registry_codec *codec = instance;

    forget_all(codec);
    strbuf_free(&codec->key);
    strbuf_free(&codec->bytes);
    strbuf_free(&codec->json);
    free(codec);
}
