#include "data/subjects/records.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/err.h"
#include "data/subjects/contract.h"
#include "data/subjects/subject.h"

enum { RECORD_MAX = 128 << 20 };

/* ---- JSON ---- */

void records_quote(const char *s, size_t len, struct strbuf *out) {
    json_quote(out, s, len, ESCAPES_JACKSON_BYTES);
}

static void write_value(struct json *j, const json_t *x) {
    const char *key;
    json_t *value;
    size_t i;
    switch (json_typeof(x)) {
    case JSON_OBJECT:
        json_open(j, '{');
        json_object_foreach((json_t *)x, key, value) {
            json_key(j, key);
            write_value(j, value);
        }
        json_close(j, '}');
        break;
    case JSON_ARRAY:
        json_open(j, '[');
        json_array_foreach(x, i, value) { write_value(j, value); }
        json_close(j, ']');
        break;
    case JSON_STRING:
        json_str(j, NULL, (struct kstr){json_string_value(x), (int32_t)json_string_length(x)});
        break;
    case JSON_INTEGER: json_int(j, NULL, json_integer_value(x)); break;
    case JSON_TRUE:
    case JSON_FALSE: json_bool(j, NULL, json_is_true(x)); break;
    default: json_nil(j, NULL);
    }
}

void records_dump(const json_t *x, struct strbuf *out) {
    struct json j = {*out, .escapes = ESCAPES_JACKSON_BYTES};
    write_value(&j, x);
    *out = j.out;
}

const char *records_text(const json_t *x, struct arena *memory) {
    struct strbuf b;
    if (!x) return NULL;
    strbuf_init(&b, RECORD_MAX);
    records_dump(x, &b);
    const char *text = strbuf_ok(&b) ? arena_strndup(memory, b.s, b.len) : NULL;
    strbuf_free(&b);
    return text;
}

/* ---- writing ---- */

void records_put(struct registry_answer *a, json_t *key, json_t *value, bool is_tombstone) {
    struct registry_record *r = a->code ? NULL : arena_calloc(&a->arena, 1, sizeof *r);
    if (r) *r = (struct registry_record){NULL, records_text(key, &a->arena), records_text(value, &a->arena)};
    if (r && r->key && (r->value || is_tombstone)) {
        *(a->last_record ? &a->last_record->next : &a->records) = r;
        a->last_record = r;
    } else if (!a->code) {
        registry_refuse_memory(a);
    }
    json_decref(key);
    json_decref(value);
}

static json_t *version_key(const struct registry_version *v) {
    return json_pack("{sssssisi}", "keytype", "SCHEMA", "subject", v->subject, "version", v->version, "magic",
                     1);
}

static json_t *references_of(const struct registry_schema *s) {
    json_t *list = s->reference_count ? json_array() : NULL;
    for (size_t i = 0; i < s->reference_count; i++) {
        const struct registry_reference *r = &s->references[i];
        json_array_append_new(
            list, json_pack("{sssssi}", "name", r->name, "subject", r->subject, "version", r->version));
    }
    return list;
}

/* A record has its guid only if that cannot be computed: the original encrypts sensitive metadata. */
static json_t *md5_of(const struct registry_schema *s) {
    uint8_t computed[GUID_BYTES];
    struct strbuf b;
    if (!records_guid(s, computed) || !memcmp(computed, s->guid, GUID_BYTES)) return NULL;
    strbuf_init(&b, RECORD_MAX);
    base64_add(&b, s->guid, GUID_BYTES);
    json_t *text = json_string(strbuf_str(&b));
    strbuf_free(&b);
    return text;
}

json_t *records_version(const struct registry_version *v) {
    const struct registry_schema *s = v->schema;
    return json_pack("{sssisiso*ssso*so*so*ss%sb}", "subject", v->subject, "version", v->version, "id", v->id,
                     "md5", md5_of(s), "schemaType", s->type, "references", references_of(s), "metadata",
                     contract_load(s->metadata), "ruleSet", contract_load(s->rule_set), "schema", s->text,
                     s->len, "deleted", v->deleted);
}

void records_put_version(struct registry_answer *a, const struct registry_version *v) {
    records_put(a, version_key(v), records_version(v), false);
}

void records_drop_version(struct registry_answer *a, const struct registry_version *v) {
    records_put(a, version_key(v), NULL, true);
}

void records_put_of_subject(struct registry_answer *a, const char *keytype, const char *subject,
                            json_t *members) {
    const char *name = *subject ? subject : NULL;
    json_t *value = members ? json_pack("{ss*}", "subject", name) : NULL;
    if (members) json_object_update(value, members);
    records_put(a, json_pack("{ssss*si}", "keytype", keytype, "subject", name, "magic", 0), value, !members);
    json_decref(members);
}

/* ".eu" of ":.eu:orders" */
static json_t *context_of(const char *subject) {
    size_t len = subject_context_len(subject);
    return len ? json_stringn(subject + 1, len - 2) : json_string(".");
}

void records_put_context(struct registry_answer *a, const char *subject, bool exists) {
    records_put(a,
                json_pack("{sssssosi}", "keytype", "CONTEXT", "tenant", "default", "context",
                          context_of(subject), "magic", 0),
                exists ? json_pack("{ssso}", "tenant", "default", "context", context_of(subject)) : NULL,
                !exists);
}

void records_put_max_id(struct registry_answer *a, const struct registry *r, const char *subject) {
    int64_t next = registry_next_id(r, subject);
    int id = next > INT32_MAX ? INT32_MAX : (int)(next - 1);
    records_put(a, json_pack("{sssiso}", "keytype", "NOOP", "magic", 0, "context", context_of(subject)),
                json_pack("{si}", "maxId", id), false);
}

/* ---- reading ---- */

struct records_count records_count(const char *text, size_t len) {
    size_t commas = 0, containers = 0, quotes = 0;
    for (size_t i = 0; i < len; i++) {
        quotes += text[i] == '"';
        if (quotes % 2) {
            i += text[i] == '\\';
        } else {
            commas += text[i] == ',';
            containers += text[i] == '[' || text[i] == '{';
        }
    }
    return (struct records_count){commas + containers, containers, quotes / 2};
}

int records_load(const char *text, size_t len, size_t most, json_t **out) {
    json_error_t why;
    *out = NULL;
    if (!len) return OE_MALFORMED;
    if (len > most && records_count(text, len).values > most) return OE_LIMIT;
    *out = json_loadb(text, len, JSON_ALLOW_NUL, &why);
    if (json_is_object(*out)) return 0;
    /* jansson leaves the error unset in most places where it lacks memory */
    int err =
        !*out && (!*why.text || json_error_code(&why) == json_error_out_of_memory) ? OE_NOMEM : OE_MALFORMED;
    json_decref(*out);
    *out = NULL;
    return err;
}

static bool is_absent(const json_t *x) { return !x || json_is_null(x); }

bool records_read_int(const json_t *x, int32_t *v) {
    char *end = NULL;
    if (is_absent(x)) return true;
    double d = json_string_length(x) ? strtod(json_string_value(x), &end) : json_number_value(x);
    if (end ? *end != 0 : !json_is_number(x)) return false;
    if (!(d >= INT32_MIN && d <= INT32_MAX) || d != (int32_t)d) return false;
    *v = (int32_t)d;
    return true;
}

/* A reference that lacks a member is read, and fails when it is resolved. */
static bool read_references(const json_t *list, struct arena *memory, struct registry_schema *s) {
    if (is_absent(list)) return true;
    struct registry_reference *all = arena_calloc(memory, json_array_size(list) + 1, sizeof *all);
    if (!all || !json_is_array(list)) return false;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *x = json_array_get(list, i);
        all[i].name = json_string_value(json_object_get(x, "name")) ?: "";
        all[i].subject = json_string_value(json_object_get(x, "subject")) ?: "";
        if (!json_is_object(x) || !records_read_int(json_object_get(x, "version"), &all[i].version))
            return false;
    }
    s->references = all;
    s->reference_count = json_array_size(list);
    return true;
}

static bool read_contract(enum contract_part part, const json_t *x, struct arena *memory, const char **text) {
    json_t *read;
    if (!contract_read(part, x, &read)) return false;
    *text = records_text(read, memory);
    bool ok = *text || !read;
    json_decref(read);
    return ok;
}

const char *records_read_schema(const json_t *x, struct arena *memory, struct registry_schema *s) {
    const json_t *text = json_object_get(x, "schema"), *type = json_object_get(x, "schemaType");
    *s = (struct registry_schema){json_string_value(type) ?: "AVRO", json_string_value(text),
                                  json_string_length(text)};
    if (json_is_boolean(text) || json_is_number(text)) { /* Jackson takes any scalar for a string */
        s->text = json_is_real(text) ? arena_printf(memory, "%g", json_real_value(text))
                                     : records_text(text, memory);
        s->len = s->text ? strlen(s->text) : 0;
    }
    if (!s->text && !is_absent(text)) return "schema";
    if (!json_is_string(type) && !is_absent(type)) return "schemaType";
    if (!read_references(json_object_get(x, "references"), memory, s)) return "references";
    if (!read_contract(CONTRACT_METADATA, json_object_get(x, "metadata"), memory, &s->metadata))
        return "metadata";
    return read_contract(CONTRACT_RULES, json_object_get(x, "ruleSet"), memory, &s->rule_set) ? NULL
                                                                                              : "ruleSet";
}

/* ---- equality ---- */

bool records_digest(const struct strbuf *bytes, uint8_t digest[GUID_BYTES]) {
    return strbuf_ok(bytes) && EVP_Digest(strbuf_str(bytes), bytes->len, digest, NULL, EVP_md5(), NULL);
}

bool records_guid(const struct registry_schema *s, uint8_t guid[GUID_BYTES]) {
    struct strbuf b;
    strbuf_init(&b, RECORD_MAX);
    strbuf_add(&b, s->text, s->len);
    for (size_t i = 0; i < s->reference_count; i++) {
        uint8_t version[4];
        put_i32(version, s->references[i].version);
        strbuf_adds(&b, s->references[i].name);
        strbuf_adds(&b, s->references[i].subject);
        strbuf_add(&b, version, sizeof version);
    }
    for (int i = 0; i < 2; i++) {
        json_t *part = contract_load(i ? s->rule_set : s->metadata);
        contract_digest_input(part, &b);
        json_decref(part);
    }
    bool ok = records_digest(&b, guid);
    strbuf_free(&b);
    return ok;
}

bool records_same_references(const struct registry_schema *a, const struct registry_schema *b) {
    if (a->reference_count != b->reference_count) return false;
    for (size_t i = 0; i < a->reference_count; i++) {
        const struct registry_reference *x = &a->references[i], *y = &b->references[i];
        if (x->version != y->version || strcmp(x->name, y->name) != 0 || strcmp(x->subject, y->subject) != 0)
            return false;
    }
    return true;
}

static bool same_text(const char *a, const char *b) { return a && b ? !strcmp(a, b) : a == b; }

bool records_same_schema(const struct registry_schema *a, const struct registry_schema *b) {
    return a->len == b->len && !memcmp(a->text, b->text, a->len) && same_text(a->type, b->type) &&
           records_same_references(a, b) && same_text(a->metadata, b->metadata) &&
           same_text(a->rule_set, b->rule_set);
}
