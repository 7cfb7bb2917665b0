#include "services/registry/call.h"

#include <stdlib.h>

#include "base/err.h"
#include "data/subjects/records.h"
#include "data/subjects/subject.h"
#include "data/subjects/tagging.h"
#include "services/host/users.h"

enum {
    BODY_MAX = 3 * SCHEMA_TEXT_MAX, /* quotes and line breaks are escaped in it */
    VALUES_MAX = 100000,            /* in the body, outside its schema */
    TEXT_MAX = 64 << 20,            /* the most bytes of a schema in another format */
};

/* ---- content types ---- */

/* Where Accept leaves a choice, the first is taken. */
static const char types[][40] = {"application/vnd.schemaregistry.v1+json",
                                 "application/vnd.schemaregistry+json", "application/json"};
enum { TYPES = sizeof types / sizeof *types };

static bool is_type(const char *text, const char *type) {
    size_t n = strcspn(text, " \t;,");
    return n == strlen(type) && !strncasecmp(text, type, n);
}

static double weight_of(const char *range) {
    for (const char *p = range; *(p += strcspn(p, ";,")) == ';';) {
        p += 1 + strspn(p + 1, " \t");
        if ((*p | 32) == 'q' && p[1] == '=') return strtod(p + 2, NULL);
    }
    return 1;
}

const char *call_answer_type(const struct web_request *q) {
    const char *best = NULL;
    double best_rank = 0;
    if (!q->accept || !*q->accept) return types[0];
    for (int i = 0; i < TYPES; i++) {
        double exact = -1, any = 0;
        for (const char *p = q->accept; *(p += strspn(p, " \t,")); p += strcspn(p, ",")) {
            if (is_type(p, types[i]))
                exact = weight_of(p);
            else if (!strncmp(p, "*/", 2) || is_type(p, "application/*") || is_type(p, "*"))
                any = weight_of(p);
        }
        double rank = exact < 0 ? any : exact * 1.0001; /* at equal weights, a type that is named wins */
        if (rank <= best_rank) continue;
        best_rank = rank;
        best = types[i];
    }
    return best;
}

static bool takes_body(const struct web_request *q) {
    if (!q->content_type || (q->method != WEB_POST && q->method != WEB_PUT)) return true;
    for (int i = 0; i < TYPES; i++)
        if (is_type(q->content_type, types[i])) return true;
    return is_type(q->content_type, "application/octet-stream");
}

bool call_negotiate(struct web_request *q) {
    const char *type = call_answer_type(q);
    if (!takes_body(q))
        web_refuse(q, 415, 0, "HTTP 415 Unsupported Media Type");
    else if (!type)
        web_refuse(q, 406, 0, "HTTP 406 Not Acceptable");
    q->type = type ? type : types[0];
    return q->status == 200;
}

void call_put_refusal(struct json *j, const struct registry_answer *refusal) {
    json_open(j, '{');
    json_int(j, "error_code", refusal->code);
    json_text(j, "message", refusal->message);
    json_close(j, '}');
}

void call_run(struct web_request *q, void (*answer)(struct ask *k, struct web_request *q)) {
    struct ask k;
    if (!call_negotiate(q)) return;
    if (ask_begin(&k, q)) answer(&k, q);
    const struct registry_answer *refusal = ask_refusal(&k);
    if (refusal) { /* not by web_refuse, which would cut the list of conflicts */
        q->status = registry_status(refusal->code);
        strbuf_reset(&q->json.out);
        q->json.comma = false;
        call_put_refusal(&q->json, refusal);
    }
    ask_end(&k);
    /* now, not when the answer has left: a crowd of serializers would need a login to the cluster for each */
    web_user_return(q->users, q->user, q->service, q->admin.client);
    q->admin.client = NULL;
}

/* ---- the request ---- */

const char *call_text(const struct web_request *q, const char *name, const char *standard) {
    struct kstr value = target_value(&q->target, name);
    return value.len < 0 ? standard : value.s;
}

bool call_flag(const struct web_request *q, const char *name) {
    return !strcasecmp(call_text(q, name, ""), "true");
}

struct jvalue call_values(struct ask *k, const char *name) {
    const struct target *t = &k->q->target;
    struct jvalue *values = arena_calloc(&k->q->admin.arena, (size_t)t->query_n, sizeof *values);
    if (!values) registry_refuse_memory(&k->answer);

    uint32_t n = 0;
    for (int i = 0; values && i < t->query_n; i++)
        if (kstr_is(t->query[i].name, name)) values[n++] = jvalue_string(t->query[i].value.s);
    return (struct jvalue){J_ARRAY, n, .items = values};
}

bool call_version(struct ask *k, struct kstr text, int32_t *version) {
    int64_t number = VERSION_LATEST;
    bool ok =
        !strcasecmp(text.s, "latest") || (!number_parse(text, VERSION_LATEST, INT32_MAX, &number) && number);
    *version = (int32_t)number;
    return ok || registry_refuse(&k->answer, REGISTRY_BAD_VERSION,
                                 "The specified version '%.200s' is not a valid version id. Allowed values "
                                 "are between [1, 2^31-1] and the string \"latest\"",
                                 text.s);
}

const struct jvalue *call_body(struct ask *k) {
    struct web_request *q = k->q;
    struct kstr text = q->body.len > BODY_MAX ? KSTR_NULL : q->body;
    int err = text.len < 0 ? OE_LIMIT : web_afford(q, budget_estimate(text));
    const struct jvalue *body;
    if (!err) err = records_load(text.s, (size_t)text.len, VALUES_MAX, &q->body_arena, &body);
    if (!err) return body;

    if (err == OE_NOMEM)
        registry_refuse_memory(&k->answer);
    else if (err == OE_LIMIT)
        registry_refuse(
            &k->answer, REGISTRY_TOO_LARGE,
            "The request is too large: a schema may have %d bytes, and all else in the body %d values",
            SCHEMA_TEXT_MAX, VALUES_MAX);
    else if (!q->body.len || kstr_is(q->body, "null"))
        registry_refuse(&k->answer, REGISTRY_NO_BODY, "The request needs a JSON object as its body");
    else
        registry_refuse(&k->answer, REGISTRY_BAD_REQUEST, "The body is not a JSON object");
    return NULL;
}

bool call_draft(struct ask *k, struct registry_draft *d) {
    const struct jvalue *body = call_body(k);
    if (!body || !registry_draft_read(d, body, &k->q->admin.arena, &k->answer)) return false;
    d->normalize = call_flag(k->q, "normalize");
    return true;
}

void call_pass_on(struct ask *k) {
    strbuf_add(json_begin_value(&k->q->json, NULL), strbuf_str(&k->answer.body.out), k->answer.body.out.len);
}

void call_change(struct ask *k, const struct registry_change *c) {
    if (c->subject && ask_change(k, c)) call_pass_on(k);
}

bool page_read(struct ask *k, struct page *p) {
    if (target_number(&k->q->target, "offset", 0, INT32_MAX, 0, &p->skip) ||
        target_number(&k->q->target, "limit", INT32_MIN, INT32_MAX, -1, &p->room))
        return registry_refuse(&k->answer, REGISTRY_BAD_REQUEST,
                               "offset and limit must be whole numbers, and offset not negative");
    if (p->room <= 0) p->room = INT64_MAX;
    return true;
}

bool page_takes(struct page *p) { return p->skip-- <= 0 && p->room-- > 0; }

bool versions_collect(void *versions, const struct registry_version *v) {
    struct versions *list = versions;
    if (v->deleted && !list->deleted) return true;
    vec_push(list, v);
    return true;
}

/* ---- the answer ---- */

struct kstr call_context_name(const char *context) {
    return *context ? (struct kstr){context + 1, (int32_t)strlen(context) - 2} : KSTR(".");
}

enum schema_form call_form(const struct registry_version *v, const char *format) {
    enum schema_type type = *format ? registry_type(v->schema->type) : SCHEMA_TYPES;
    if (type == SCHEMA_AVRO && !strcasecmp(format, "resolved")) return FORM_RESOLVED;
    return type == SCHEMA_PROTOBUF && !strcasecmp(format, "serialized") ? FORM_SERIALIZED : FORM_CANONICAL;
}

static bool add_text(struct ask *k, const struct registry_version *v, const char *format, bool quoted) {
    struct strbuf printed, *out = &k->q->json.out;
    enum schema_form form = call_form(v, format);
    struct schema *parsed = form == FORM_CANONICAL ? NULL : ask_parse(k, v);
    strbuf_init(&printed, TEXT_MAX);
    if (parsed) schema_print(parsed, form, &printed);
    if (!strbuf_ok(&printed))
        registry_refuse(&k->answer, REGISTRY_TOO_LARGE, "In that format the schema has more than %d bytes",
                        TEXT_MAX);
    const char *text = parsed ? strbuf_str(&printed) : v->schema->text;
    size_t len = parsed ? printed.len : v->schema->len;
    if (quoted)
        json_quote(out, text, len, ESCAPES_JACKSON_BYTES);
    else
        strbuf_add(out, text, len);
    schema_release(parsed);
    strbuf_free(&printed);
    return !k->answer.code;
}

static void put_references(struct ask *k, const struct registry_version *v, bool qualified) {
    struct json *j = &k->q->json;
    json_open_member(j, "references", '[');
    for (size_t i = 0; i < v->schema->reference_count; i++) {
        const struct registry_reference *r = &v->schema->references[i];
        json_open(j, '{');
        json_text(j, "name", r->name);
        json_text(j, "subject",
                  qualified ? subject_qualify(&k->answer.arena, r->subject, v->subject) : r->subject);
        json_int(j, "version", r->version);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void put_object(struct json *j, const char *key, const char *text) {
    if (text) json_raw(j, key, text);
}

static void put_tags(struct ask *k, const struct registry_version *v) {
    struct jvalue wanted = call_values(k, "findTags");
    struct schema *parsed = ask_parse(k, v);
    if (parsed) tagging_put_found(&k->q->json, parsed, &wanted, &k->answer);
    schema_release(parsed);
}

bool call_put_version(struct ask *k, const struct registry_version *v, unsigned parts) {
    struct web_request *q = k->q;
    struct json *j = &q->json;
    char guid[GUID_TEXT];
    if (parts & WITH_PLACE) {
        json_text(j, "subject", v->subject);
        json_int(j, "version", v->version);
    }
    if (parts & WITH_ID) json_int(j, "id", v->id);
    json_text(j, "guid", guid_format(v->schema->guid, guid));
    json_text(j, "schemaType", v->schema->type);
    if (v->schema->reference_count)
        put_references(k, v, !strcmp(call_text(q, "referenceFormat", ""), "qualified"));
    put_object(j, "metadata", v->schema->metadata);
    put_object(j, "ruleSet", v->schema->rule_set);
    json_begin_value(j, "schema");
    if (!add_text(k, v, parts & WITH_FORMAT ? call_text(q, "format", "") : "", true)) return false;
    if (parts & WITH_TAGS && call_text(q, "findTags", NULL)) put_tags(k, v);
    json_int(j, "ts", v->timestamp);
    json_bool(j, "deleted", v->deleted);
    return !k->answer.code;
}

void call_answer_version(struct ask *k, const struct registry_version *v, unsigned parts) {
    if (!v) return;
    json_open(&k->q->json, '{');
    call_put_version(k, v, parts | WITH_FORMAT);
    json_close(&k->q->json, '}');
}

void call_answer_text(struct ask *k, const struct registry_version *v) {
    if (v) add_text(k, v, call_text(k->q, "format", ""), false);
}
