#include "services/rest/serde.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/log.h"
#include "data/subjects/subject.h"
#include "services/http/lenient.h"

static const char names[][11] = {"AVRO", "JSONSCHEMA", "PROTOBUF", "BINARY", "JSON", "STRING"};

const char *web_format_name(enum web_format f) { return names[f]; }

int web_format_parse(struct kstr name) {
    for (int f = 0; f <= FORMAT_STRING; f++)
        if (lenient_is_name(name, names[f])) return f;
    return FORMAT_NONE;
}

/* The arguments may point into *why. */
__attribute__((format(printf, 3, 4))) static int refuse(struct schema_problem *why, enum serde_code code,
                                                        const char *format, ...) {
    struct schema_problem next;
    va_list args;
    va_start(args, format);
    vsnprintf(next.text, sizeof next.text, format, args);
    va_end(args);
    *why = next;
    return (int)code;
}

/* ---- which schema ---- */

static int code_of(int registry_code) {
    if (registry_code == REGISTRY_DENIED) return SERDE_DENIED;
    if (registry_code == REGISTRY_BAD_SCHEMA || registry_code == REGISTRY_TOO_LARGE) return SERDE_BAD_SCHEMA;
    return !registry_code                          ? 0
           : registry_status(registry_code) >= 500 ? SERDE_UNAVAILABLE
                                                   : SERDE_NOT_REGISTERED;
}

static const char *topic_subject(struct web_request *q, struct kstr topic, bool is_key) {
    return arena_printf(&q->admin.arena, "%.*s-%s", topic.len, topic.s, is_key ? "key" : "value");
}

static int find_message(const struct schema *s, const char *name, struct message_indexes *at,
                        struct schema_problem *why) {
    if (schema_find_message(s, name, at)) return 0;
    return refuse(why, SERDE_BAD_REQUEST, "the schema has no Protobuf message with the full name %s", name);
}

/* For the strategies that need the record's name. */
static int name_subject(struct web_request *q, struct kstr topic, const struct schema_selector *selector,
                        const char **subject, struct schema_problem *why) {
    struct web_schema found = {0};
    struct schema *parsed = NULL;
    struct message_indexes message;
    struct strbuf name;
    int code = 0;
    if (selector->id) {
        code = code_of(web_schema_by_id(q, selector->id, NULL, &found, why));
    } else if (selector->text.len < 0) {
        code = refuse(why, SERDE_BAD_REQUEST, "this subject_name_strategy needs schema or schema_id");
    } else {
        struct schema_source source = {(enum schema_type)selector->format, selector->text.s,
                                       (size_t)selector->text.len};
        if (schema_parse(&source, &parsed, why)) code = SERDE_BAD_SCHEMA;
    }
    strbuf_init(&name, SUBJECT_MAX);
    if (selector->strategy == BY_TOPIC_AND_RECORD) strbuf_addf(&name, "%.*s-", topic.len, topic.s);
    if (!code) code = find_message(parsed ?: found.parsed, selector->message, &message, why);
    if (!code && (!schema_name(parsed ?: found.parsed, &message, &name) || !strbuf_ok(&name)))
        code = refuse(why, SERDE_BAD_REQUEST, "the schema has no name that could be its subject");
    *subject = arena_strndup(&q->admin.arena, strbuf_str(&name), name.len);
    strbuf_free(&name);
    schema_release(parsed);
    web_schema_release(&found);
    return code;
}

static int find_in_subject(struct web_request *q, const char *subject, const struct schema_selector *selector,
                           struct web_schema *out, struct schema_problem *why) {
    if (selector->text.len >= 0) {
        struct registry_draft d = {.schema = {.type = schema_type_name((enum schema_type)selector->format),
                                              .text = selector->text.s,
                                              .len = (size_t)selector->text.len}};
        return code_of(web_schema_register(q, subject, &d, out, why));
    }
    if (!selector->id) {
        int refusal = web_schema_by_version(q, subject,
                                            selector->version ? selector->version : VERSION_LATEST, out, why);
        return selector->is_optional && refusal != REGISTRY_TIMED_OUT ? 0 : code_of(refusal);
    }
    int code = code_of(web_schema_by_id(q, selector->id, subject, out, why));
    if (code) return code;
    const struct registry_version *v = registry_id_in_subject(out->snapshot, subject, selector->id);
    if (!v) { /* a peer may have just added it */
        struct registry_draft d = {.schema = *out->version->schema};
        struct web_schema fresh;
        int refusal = web_schema_look_up(q, subject, &d, &fresh, why);
        web_schema_release(out);
        *out = fresh;
        if (refusal && code_of(refusal) != SERDE_NOT_REGISTERED) return code_of(refusal);
        v = fresh.version;
    }
    if (!v || v->id != selector->id)
        return refuse(why, SERDE_NOT_REGISTERED, "schema %d is not a version of the subject %s", selector->id,
                      subject);
    out->version = v;
    return 0;
}

int web_schema_for(struct web_request *q, struct kstr topic, bool is_key,
                   const struct schema_selector *selector, struct web_choice *choice,
                   struct schema_problem *why) {
    struct web_schema *out = &choice->schema;
    const char *subject = selector->subject ? selector->subject : topic_subject(q, topic, is_key);
    int code = 0;
    *out = (struct web_schema){0};
    if (selector->text.len >= 0 && !web_format_has_schema(selector->format))
        return refuse(why, SERDE_BAD_REQUEST, "a schema needs the type AVRO, JSONSCHEMA or PROTOBUF");
    if (!selector->subject && selector->strategy != BY_TOPIC)
        code = name_subject(q, topic, selector, &subject, why);
    if (!code && !(subject && (subject = subject_qualify(&q->admin.arena, subject, NULL))))
        code = refuse(why, SERDE_UNAVAILABLE, "there is no memory");
    if (!code) code = find_in_subject(q, subject, selector, out, why);
    if (out->parsed && !code && selector->format != FORMAT_NONE && (int)out->parsed->type != selector->format)
        code = refuse(why, SERDE_BAD_SCHEMA, "schema %d has the type %s, not %s", out->version->id,
                      names[out->parsed->type], names[selector->format]);
    if (out->parsed && !code) code = find_message(out->parsed, selector->message, &choice->message, why);
    if (code) web_schema_release(out);
    return code;
}

/* ---- to bytes ---- */

/* Confluent's proxy drops the fields that an Avro record lacks. *why is the error of the strict attempt,
 * which names such a field. */
static int encode_known_fields(struct web_request *q, const struct web_schema *s, struct schema_data data,
                               struct strbuf *out, struct schema_problem *why) {
    struct schema_problem strict = *why;
    data.skips_unknown = true;
    strbuf_reset(out);
    int err = schema_codec_encode(s->parsed, s->version->id, &data, out, why);
    if (err) return err;

    web_warn(q, "fields that the Avro schema lacks were dropped; register a schema that has them");
    LOG_LIMITED(LOG_WARN, "web", "a record from %s has lost the fields that schema %d lacks: %s", q->client,
                s->version->id, strict.text);
    return 0;
}

static int encode_by_schema(struct web_request *q, const struct web_choice *choice, struct kstr source,
                            uint32_t offset, struct strbuf *out, struct schema_problem *why) {
    const struct web_schema *s = &choice->schema;
    struct strbuf json;
    strbuf_init(&json, WEB_DATA_MAX);
    jvalue_print_source(source, offset, &json);
    if (json.len) lenient_replace_surrogates(json.s, json.len);

    struct schema_data data = {&choice->message, (const uint8_t *)strbuf_str(&json), json.len};
    int err = schema_codec_encode(s->parsed, s->version->id, &data, out, why);
    if (err && q->is_lenient && s->parsed->type == SCHEMA_AVRO)
        err = encode_known_fields(q, s, data, out, why);
    strbuf_free(&json);
    if (!err) return 0;
    return refuse(why, SERDE_BAD_REQUEST, "the data does not fit schema %d: %s", s->version->id, why->text);
}

int web_encode(struct web_request *q, enum web_format f, const struct web_choice *choice,
               const struct web_data *data, struct kbytes *out, struct schema_problem *why) {
    struct jvalue name = jvalue_string(data->name);
    const struct jmember *member = jvalue_member(data->object, &name);
    *out = KBYTES_NULL;
    if (!member || member->value.kind == J_NULL) return 0;

    struct strbuf b;
    int code = 0;
    strbuf_init(&b, WEB_DATA_MAX);
    if (f == FORMAT_BINARY) {
        if (!lenient_base64(&member->value, &b))
            code = refuse(why, SERDE_BAD_REQUEST, "the data of type BINARY must be base64");
    } else if (f == FORMAT_STRING) {
        if (member->value.kind == J_STRING)
            strbuf_add(&b, member->value.text, member->value.len);
        else
            code = refuse(why, SERDE_BAD_REQUEST, "the data of type STRING must be a string");
    } else if (f == FORMAT_JSON) {
        jvalue_print_source(data->source, member->offset, &b);
    } else {
        code = encode_by_schema(q, choice, data->source, member->offset, &b, why);
    }

    /* not NULL, which would be null */
    const uint8_t *bytes = b.len && !code ? arena_memdup(&q->admin.arena, b.s, b.len) : (const uint8_t *)"";
    if (!code && (!bytes || !strbuf_ok(&b))) code = refuse(why, SERDE_BAD_REQUEST, "the data is too large");
    if (!code) *out = (struct kbytes){bytes, (int32_t)b.len};
    strbuf_free(&b);
    return code;
}

/* ---- from bytes ---- */

static int decode_by_schema(struct decoding *d, struct kstr topic, const struct record *r, bool is_key,
                            struct strbuf *out, struct schema_problem *why) {
    struct decoded found;
    schema_codec_decode_record(&d->codec, topic, r, is_key, &found);
    if (found.json.len >= 0) {
        strbuf_add(out, found.json.s, (size_t)found.json.len);
        return 0;
    }

    if (found.schema.parsed)
        return refuse(why, SERDE_BAD_DATA, "it does not fit schema %d: %s", found.schema.id, found.why.text);
    if (!found.schema.refusal)
        return refuse(why, SERDE_BAD_DATA, "it does not begin with the id of a schema");
    int code = code_of(found.schema.refusal);
    *why = found.why;
    return code == SERDE_DENIED || code == SERDE_UNAVAILABLE ? code : SERDE_BAD_DATA;
}

static int check_json(struct web_request *q, struct kstr text, struct schema_problem *why) {
    size_t bytes = budget_estimate(text);
    int err = web_afford(q, bytes);
    if (err == OE_LIMIT) return refuse(why, SERDE_BAD_DATA, "it has too many values");
    if (err) return refuse(why, SERDE_UNAVAILABLE, "%s", budget_why(err));

    struct arena arena;
    char fault[JVALUE_WHY];
    arena_init(&arena, q->body_arena.limit);
    bool is_json = lenient_parse(text, false, &arena, fault) != NULL;
    arena_free(&arena);
    web_give_back(q, bytes);
    return is_json ? 0 : refuse(why, SERDE_BAD_DATA, "it is not JSON: %s", fault);
}

int web_decode(struct decoding *d, enum web_format f, struct kstr topic, const struct record *r, bool is_key,
               struct strbuf *out, struct schema_problem *why) {
    struct kbytes bytes =
        is_key ? (struct kbytes){r->key, r->key_len} : (struct kbytes){r->value, r->value_len};
    if (web_format_has_schema((int)f)) return decode_by_schema(d, topic, r, is_key, out, why);
    if (f == FORMAT_JSON) {
        int code = check_json(d->q, (struct kstr){bytes.len ? (const char *)bytes.p : "", bytes.len}, why);
        if (!code) strbuf_add(out, bytes.p, (size_t)bytes.len); /* as it is: numbers keep their digits */
        return code;
    }
    strbuf_adds(out, "\"");
    base64_add(out, bytes.p, (size_t)bytes.len);
    strbuf_adds(out, "\"");
    return 0;
}
