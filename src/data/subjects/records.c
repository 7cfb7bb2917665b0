#include "data/subjects/records.h"

#include <float.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/charset.h"
#include "base/err.h"
#include "data/subjects/contract.h"
#include "data/subjects/subject.h"

enum { RECORD_MAX = 128 << 20 };

/* ---- writing ---- */

void records_json_init(struct json *j) {
    *j = (struct json){.escapes = ESCAPES_JACKSON_BYTES};
    strbuf_init(&j->out, RECORD_MAX);
}

void records_begin(struct record_writer *w, const char *keytype) {
    records_json_init(&w->key);
    records_json_init(&w->value);
    json_open(&w->key, '{');
    json_open(&w->value, '{');
    json_text(&w->key, "keytype", keytype);
}

void records_begin_of_subject(struct record_writer *w, const char *keytype, const char *subject) {
    records_begin(w, keytype);
    if (*subject) {
        json_text(&w->key, "subject", subject);
        json_text(&w->value, "subject", subject);
    }
    json_int(&w->key, "magic", 0);
}

/* NULL: no memory. */
static const char *close_and_keep(struct json *j, struct arena *memory) {
    json_close(j, '}');
    return strbuf_ok(&j->out) ? arena_strndup(memory, j->out.s, j->out.len) : NULL;
}

void records_put(struct registry_answer *a, struct record_writer *w, bool is_tombstone) {
    struct registry_record *r = a->code ? NULL : arena_calloc(&a->arena, 1, sizeof *r);
    if (r) r->key = close_and_keep(&w->key, &a->arena);
    if (r && !is_tombstone) r->value = close_and_keep(&w->value, &a->arena);
    strbuf_free(&w->key.out);
    strbuf_free(&w->value.out);

    if (r && r->key && (r->value || is_tombstone)) {
        *(a->last_record ? &a->last_record->next : &a->records) = r;
        a->last_record = r;
    } else if (!a->code) {
        registry_refuse_memory(a);
    }
}

void records_write_schema(struct json *j, const struct registry_schema *s) {
    json_text(j, "schemaType", s->type);

    if (s->reference_count) {
        json_open_member(j, "references", '[');
        for (const struct registry_reference *r = s->references; r < s->references + s->reference_count;
             r++) {
            json_open(j, '{');
            json_text(j, "name", r->name);
            json_text(j, "subject", r->subject);
            json_int(j, "version", r->version);
            json_close(j, '}');
        }
        json_close(j, ']');
    }

    if (s->metadata) json_raw(j, "metadata", s->metadata);
    if (s->rule_set) json_raw(j, "ruleSet", s->rule_set);
    json_str(j, "schema", (struct kstr){s->text, (int32_t)s->len});
}

void records_write_version(struct json *j, const struct registry_version *v) {
    json_text(j, "subject", v->subject);
    json_int(j, "version", v->version);
    json_int(j, "id", v->id);

    /* A record has its guid only if that cannot be computed: the original encrypts sensitive metadata. */
    uint8_t computed[GUID_BYTES];
    if (records_guid(v->schema, computed) && memcmp(computed, v->schema->guid, GUID_BYTES) != 0)
        json_base64(j, "md5", v->schema->guid, GUID_BYTES);

    records_write_schema(j, v->schema);
    json_bool(j, "deleted", v->deleted);
}

static void put_version(struct registry_answer *a, const struct registry_version *v, bool is_tombstone) {
    struct record_writer w;
    records_begin(&w, "SCHEMA");
    json_text(&w.key, "subject", v->subject);
    json_int(&w.key, "version", v->version);
    json_int(&w.key, "magic", 1);

    if (!is_tombstone) records_write_version(&w.value, v);
    records_put(a, &w, is_tombstone);
}

void records_put_version(struct registry_answer *a, const struct registry_version *v) {
    /* The writer would escape such bytes, and they would be read back as other characters. */
    if (!a->code && !charset_is_utf8(v->schema->text, v->schema->len))
        registry_refuse(a, REGISTRY_STORE_FAILED, "The schema's canonical text is not UTF-8");
    put_version(a, v, false);
}

void records_drop_version(struct registry_answer *a, const struct registry_version *v) {
    put_version(a, v, true);
}

void records_drop_setting(struct registry_answer *a, const char *keytype, const char *subject) {
    struct record_writer w;
    records_begin_of_subject(&w, keytype, subject);
    records_put(a, &w, true);
}

/* ".eu" of ":.eu:orders" */
static struct kstr context_of(const char *subject) {
    size_t len = subject_context_len(subject);
    return len ? (struct kstr){subject + 1, (int32_t)len - 2} : KSTR(".");
}

void records_put_context(struct registry_answer *a, const char *subject, bool exists) {
    struct record_writer w;
    records_begin(&w, "CONTEXT");
    json_text(&w.key, "tenant", "default");
    json_str(&w.key, "context", context_of(subject));
    json_int(&w.key, "magic", 0);

    json_text(&w.value, "tenant", "default");
    json_str(&w.value, "context", context_of(subject));
    records_put(a, &w, !exists);
}

void records_put_max_id(struct registry_answer *a, const struct registry *r, const char *subject) {
    struct record_writer w;
    records_begin(&w, "NOOP");
    json_int(&w.key, "magic", 0);
    json_str(&w.key, "context", context_of(subject));

    int64_t next = registry_next_id(r, subject);
    json_int(&w.value, "maxId", next > INT32_MAX ? INT32_MAX : next - 1);
    records_put(a, &w, false);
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

int records_load(const char *text, size_t len, size_t most, struct arena *memory, const struct jvalue **out) {
    *out = NULL;
    if (len > most && records_count(text, len).values > most) return OE_LIMIT;

    struct jvalue_rules rules = {JVALUE_LOAD_DEPTH_MAX, .c_types = true, .int64_only = true,
                                 .tells_nomem = true};
    struct jvalue *root = arena_alloc(memory, sizeof *root);
    int err = root ? jvalue_parse_with(text, len, rules, memory, root, NULL) : OE_NOMEM;
    if (err == OE_NOMEM) return err;
    if (err || root->kind != J_OBJECT) return OE_MALFORMED;

    *out = root;
    return 0;
}

bool records_read_int(const struct jvalue *x, int32_t *v) {
    if (jvalue_is_absent(x)) return true;
    if ((x->kind != J_NUMBER && x->kind != J_STRING) || !x->len) return false;

    char *end;
    double d = strtod(x->text, &end);
    if (*end) return false;
    if (!(d >= INT32_MIN && d <= INT32_MAX) || d != (int32_t)d) return false;
    *v = (int32_t)d;
    return true;
}

/* A reference that lacks a member is read, and fails when it is resolved. */
static bool read_references(const struct jvalue *list, struct arena *memory, struct registry_schema *s) {
    if (jvalue_is_absent(list)) return true;
    struct registry_reference *all = arena_calloc(memory, jvalue_count(list) + 1, sizeof *all);
    if (!all || !jvalue_is(list, J_ARRAY)) return false;
    for (size_t i = 0; i < jvalue_count(list); i++) {
        const struct jvalue *x = jvalue_item(list, i);
        all[i].name = records_text_at(x, "name") ?: "";
        all[i].subject = records_text_at(x, "subject") ?: "";
        if (!jvalue_is(x, J_OBJECT) || !records_read_int(jvalue_get(x, "version"), &all[i].version))
            return false;
    }
    s->references = all;
    s->reference_count = jvalue_count(list);
    return true;
}

const char *records_read_schema(const struct jvalue *x, struct arena *memory, struct registry_schema *s) {
    const struct jvalue *text = jvalue_get(x, "schema"), *type = jvalue_get(x, "schemaType");
    *s = (struct registry_schema){records_text(type) ?: "AVRO",
                                  text ? contract_scalar_text(text, FLT_DIG, memory) : NULL};
    if (s->text) s->len = text->kind == J_STRING ? text->len : strlen(s->text);

    if (!s->text && !jvalue_is_absent(text)) return "schema";
    if (!records_text(type) && !jvalue_is_absent(type)) return "schemaType";
    if (!read_references(jvalue_get(x, "references"), memory, s)) return "references";
    if (!contract_read(CONTRACT_METADATA, jvalue_get(x, "metadata"), memory, &s->metadata)) return "metadata";
    if (!contract_read(CONTRACT_RULES, jvalue_get(x, "ruleSet"), memory, &s->rule_set)) return "ruleSet";
    return NULL;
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
    contract_digest_input(s->metadata, &b);
    contract_digest_input(s->rule_set, &b);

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
