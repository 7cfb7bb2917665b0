#include "web/serde.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/err.h"
#include "base/mem.h"
#include "formats/framing.h"
#include "registry/subject.h"
#include "wire/json_typed.h"

enum { DATA_MAX = 64 << 20, KNOWN_MAX = 256 };

static const char names[][11] = {"AVRO", "JSONSCHEMA", "PROTOBUF", "BINARY", "JSON", "STRING"};

const char *web_format_name(enum web_format f) { return names[f]; }

int web_format_parse(struct kstr name) {
    for (int f = 0; f <= FORMAT_STRING; f++)
        if ((size_t)name.len == strlen(names[f]) && !strncasecmp(name.s, names[f], (size_t)name.len))
            return f;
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

/* For the strategies that need the record's name. */
static int name_subject(struct web_request *q, struct kstr topic, const struct schema_wish *wish,
                        const char **subject, struct schema_problem *why) {
    struct web_schema found = {0};
    struct schema *parsed = NULL;
    struct strbuf name;
    int code = 0;
    if (wish->id) {
        code = code_of(web_schema_by_id(q, wish->id, NULL, &found, why));
    } else if (wish->text.len < 0) {
        code = refuse(why, SERDE_BAD_REQUEST, "this subject_name_strategy needs schema or schema_id");
    } else {
        struct schema_source source = {(enum schema_type)wish->format, wish->text.s, (size_t)wish->text.len};
        if (schema_parse(&source, &parsed, why)) code = SERDE_BAD_SCHEMA;
    }
    strbuf_init(&name, SUBJECT_MAX);
    if (wish->strategy == BY_TOPIC_AND_RECORD) strbuf_addf(&name, "%.*s-", topic.len, topic.s);
    if (!code && (!schema_name(parsed ? parsed : found.parsed, NULL, &name) || !strbuf_ok(&name)))
        code = refuse(why, SERDE_BAD_REQUEST, "the schema has no name that could be its subject");
    *subject = arena_strndup(&q->admin.arena, strbuf_str(&name), name.len);
    strbuf_free(&name);
    schema_release(parsed);
    web_schema_release(&found);
    return code;
}

static int find_in_subject(struct web_request *q, const char *subject, const struct schema_wish *wish,
                           struct web_schema *out, struct schema_problem *why) {
    if (wish->text.len >= 0) {
        struct registry_draft d = {.schema = {.type = schema_type_name((enum schema_type)wish->format),
                                              .text = wish->text.s,
                                              .len = (size_t)wish->text.len}};
        return code_of(web_schema_register(q, subject, &d, out, why));
    }
    if (!wish->id) {
        int refusal =
            web_schema_by_version(q, subject, wish->version ? wish->version : VERSION_LATEST, out, why);
        return wish->is_optional && refusal != REGISTRY_TIMED_OUT ? 0 : code_of(refusal);
    }
    int code = code_of(web_schema_by_id(q, wish->id, subject, out, why));
    if (code) return code;
    const struct registry_version *v = registry_id_in_subject(out->snapshot, subject, wish->id);
    if (!v) { /* another door may have just added it */
        struct registry_draft d = {.schema = *out->version->schema};
        struct web_schema fresh;
        int refusal = web_schema_look_up(q, subject, &d, &fresh, why);
        web_schema_release(out);
        *out = fresh;
        if (refusal && code_of(refusal) != SERDE_NOT_REGISTERED) return code_of(refusal);
        v = fresh.version;
    }
    if (!v || v->id != wish->id)
        return refuse(why, SERDE_NOT_REGISTERED, "schema %d is not a version of the subject %s", wish->id,
                      subject);
    out->version = v;
    return 0;
}

int web_schema_for(struct web_request *q, struct kstr topic, bool is_key, const struct schema_wish *wish,
                   struct web_schema *out, struct schema_problem *why) {
    const char *subject = wish->subject ? wish->subject : topic_subject(q, topic, is_key);
    int code = 0;
    *out = (struct web_schema){0};
    if (wish->text.len >= 0 && !web_format_has_schema(wish->format))
        return refuse(why, SERDE_BAD_REQUEST, "a schema needs the type AVRO, JSONSCHEMA or PROTOBUF");
    if (!wish->subject && wish->strategy != BY_TOPIC) code = name_subject(q, topic, wish, &subject, why);
    if (!code && !(subject && (subject = subject_qualify(&q->admin.arena, subject, NULL))))
        code = refuse(why, SERDE_UNAVAILABLE, "there is no memory");
    if (!code) code = find_in_subject(q, subject, wish, out, why);
    if (out->parsed && !code && wish->format != FORMAT_NONE && (int)out->parsed->type != wish->format)
        code = refuse(why, SERDE_BAD_SCHEMA, "schema %d has the type %s, not %s", out->version->id,
                      names[out->parsed->type], names[wish->format]);
    if (code) web_schema_release(out);
    return code;
}

/* ---- to bytes ---- */

int web_encode(struct web_request *q, enum web_format f, const struct web_schema *s, const json_t *data,
               struct kstr typed, struct kbytes *out, struct schema_problem *why) {
    struct strbuf b;
    int code = 0;
    strbuf_init(&b, DATA_MAX);
    if (f == FORMAT_BINARY) {
        if (!json_is_string(data) || base64_decode(json_string_value(data), json_string_length(data), &b))
            code = refuse(why, SERDE_BAD_REQUEST, "the data of type BINARY must be base64");
    } else if (f == FORMAT_STRING) {
        if (json_is_string(data))
            strbuf_add(&b, json_string_value(data), json_string_length(data));
        else
            code = refuse(why, SERDE_BAD_REQUEST, "the data of type STRING must be a string");
    } else if (typed.len < 0) {
        code = refuse(why, SERDE_BAD_REQUEST, "write the names of the request's fields without escapes");
    } else if (f == FORMAT_JSON) {
        json_typed_add(&b, typed);
    } else {
        framing_write(s->parsed, s->version->id, NULL, &b);
        if (schema_encode(s->parsed, &(struct schema_data){NULL, (const uint8_t *)typed.s, (size_t)typed.len},
                          &b, why))
            code =
                refuse(why, SERDE_BAD_DATA, "the data does not fit schema %d: %s", s->version->id, why->text);
    }
    /* not NULL, which would be null */
    const uint8_t *bytes = b.len && !code ? arena_memdup(&q->admin.arena, b.s, b.len) : (const uint8_t *)"";
    if (!code && (!bytes || !strbuf_ok(&b))) code = refuse(why, SERDE_BAD_REQUEST, "the data is too large");
    *out = code ? KBYTES_NULL : (struct kbytes){bytes, (int32_t)b.len};
    strbuf_free(&b);
    return code;
}

/* ---- from bytes ---- */

/* An id under a subject: contexts have ids of their own. */
struct known {
    struct schema *parsed; /* NULL: there is none, for the reason in `why` */
    struct schema_problem why;
    char key[];
};

void web_decoder_free(struct web_decoder *d) {
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&d->known, &i));) {
        schema_release(((struct known *)e->value)->parsed);
        free(e->value);
    }
    hashmap_free(&d->known);
    *d = (struct web_decoder){0};
}

static int find_known(struct web_request *q, struct web_decoder *d, int32_t id, struct kstr topic,
                      bool is_key, const struct known **out, struct schema_problem *why) {
    char key[300];
    struct web_schema s;
    size_t n = sizeof id + 1 + (size_t)(topic.len < 256 ? topic.len : 256);
    memcpy(key, &id, sizeof id);
    key[sizeof id] = (char)is_key;
    memcpy(key + sizeof id + 1, topic.s, n - sizeof id - 1);
    if ((*out = hashmap_get(&d->known, key, n))) return 0;
    int code = code_of(web_schema_by_id(q, id, topic_subject(q, topic, is_key), &s, why));
    if (code == SERDE_DENIED || code == SERDE_UNAVAILABLE) return code;
    if (d->known.count == KNOWN_MAX) web_decoder_free(d);
    struct known *k = xcalloc(1, sizeof *k + n);
    memcpy(k->key, key, n);
    if (code)
        k->why = *why;
    else
        k->parsed = schema_hold(s.parsed);
    web_schema_release(&s);
    hashmap_put(&d->known, k->key, n, k);
    *out = k;
    return 0;
}

static int decode_by_schema(struct web_request *q, struct web_decoder *d, struct kstr topic, bool is_key,
                            struct kbytes bytes, struct strbuf *out, struct schema_problem *why) {
    const struct known *k;
    struct message_indexes message;
    struct schema_data data;
    struct strbuf text;
    int32_t id;
    if (!framing_id(bytes.p, (size_t)bytes.len, &id))
        return refuse(why, SERDE_BAD_DATA, "it does not begin with the id of a schema");
    int code = find_known(q, d, id, topic, is_key, &k, why);
    if (code) return code;
    if (!k->parsed) return refuse(why, SERDE_BAD_DATA, "%s", k->why.text);
    strbuf_init(&text, DATA_MAX); /* a few bytes can stand for very much JSON */
    if (framing_read(k->parsed, bytes.p, (size_t)bytes.len, &message, &data, why) ||
        schema_decode(k->parsed, &data, JSON_STANDARD, &text, why))
        code = refuse(why, SERDE_BAD_DATA, "it does not fit schema %d: %s", id, why->text);
    else if (!strbuf_ok(&text))
        code = refuse(why, SERDE_BAD_DATA, "it is too large as JSON");
    else
        strbuf_add(out, strbuf_str(&text), text.len);
    strbuf_free(&text);
    return code;
}

static int check_json(struct web_request *q, struct kstr text, struct schema_problem *why) {
    json_error_t error;
    size_t bytes = budget_estimate(text);
    int err = web_afford(q, bytes);
    if (err == OE_LIMIT) return refuse(why, SERDE_BAD_DATA, "it has too many values");
    if (err) return refuse(why, SERDE_UNAVAILABLE, "%s", budget_why(err));
    json_t *parsed = json_loadb(text.s, (size_t)text.len,
                                JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    int code = parsed ? 0 : refuse(why, SERDE_BAD_DATA, "it is not JSON: %s", error.text);
    json_decref(parsed);
    web_give_back(q, bytes);
    return code;
}

int web_decode(struct web_request *q, struct web_decoder *d, enum web_format f, struct kstr topic,
               bool is_key, struct kbytes bytes, struct strbuf *out, struct schema_problem *why) {
    if (web_format_has_schema((int)f)) return decode_by_schema(q, d, topic, is_key, bytes, out, why);
    if (f == FORMAT_JSON) {
        int code = check_json(q, (struct kstr){bytes.len ? (const char *)bytes.p : "", bytes.len}, why);
        if (!code) strbuf_add(out, bytes.p, (size_t)bytes.len); /* as it is: numbers keep their digits */
        return code;
    }
    strbuf_adds(out, "\"");
    base64_add(out, bytes.p, (size_t)bytes.len);
    strbuf_adds(out, "\"");
    return 0;
}
