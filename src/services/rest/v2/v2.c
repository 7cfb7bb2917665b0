#include "services/rest/v2/v2.h"

#include <strings.h>

#include "base/match.h"
#include "services/http/lenient.h"

static const char types[][44] = {
    "application/vnd.kafka.avro.v2+json", "application/vnd.kafka.jsonschema.v2+json",
    "application/vnd.kafka.protobuf.v2+json", "application/vnd.kafka.binary.v2+json",
    "application/vnd.kafka.json.v2+json"};

const char *v2_media_type(enum web_format f) { return types[f]; }

/* Is the type in the header's list? Parameters, such as a charset or a weight, are ignored. */
static bool lists(const char *header, const char *type) {
    size_t n = strlen(type);
    for (const char *p = header; p && *(p += strspn(p, ", \t")); p += strcspn(p, ","))
        if (strcspn(p, ",; \t") == n && !strncasecmp(p, type, n)) return true;
    return false;
}

static int first_format(const char *header) {
    for (int f = 0; f <= FORMAT_JSON; f++)
        if (lists(header, types[f])) return f;
    return FORMAT_NONE;
}

int v2_body_format(const struct web_request *q) { return first_format(q->content_type); }

bool v2_accepts(const struct web_request *q, enum web_format f) {
    if (first_format(q->accept) == FORMAT_NONE) return f == FORMAT_BINARY;
    for (int other = 0; web_format_has_schema((int)f) && web_format_has_schema(other); other++)
        if (lists(q->accept, types[other])) return true; /* a record's schema knows its own type */
    return lists(q->accept, types[f]);
}

bool v2_begin(struct web_request *q) {
    static const char general[][32] = {V2_TYPE, "application/json", "application/*", "*/*"};
    bool is_accepted = !q->accept || !*q->accept || first_format(q->accept) != FORMAT_NONE;
    for (size_t i = 0; i < sizeof general / sizeof *general; i++) is_accepted |= lists(q->accept, general[i]);
    if (!is_accepted)
        web_refuse(q, 406, 0, "the header Accept must allow " V2_TYPE);
    else if (q->body.len && q->content_type && !lists(q->content_type, V2_TYPE) &&
             v2_body_format(q) == FORMAT_NONE)
        web_refuse(q, 415, 0, "the header Content-Type must be " V2_TYPE ", or name a format, as in %s",
                   types[FORMAT_JSON]);
    else
        q->type = V2_TYPE;
    return q->status == 200;
}

/* ---- bodies ---- */

bool v2_object(struct web_request *q, const struct jvalue *object, const char *members) {
    if (!jvalue_is(object, J_OBJECT)) {
        web_refuse(q, 400, 0, "expected an object with the fields: %s", members);
        return false;
    }

    for (size_t i = 0; i < object->len; i++) {
        const char *name = jvalue_member_at(object, i)->name.text;
        if (words_have(members, kstr_of(name))) continue;
        web_refuse(q, 422, 0, "Unrecognized field: %.200s (known: %s)", name, members);
        return false;
    }
    return true;
}

const struct jvalue *v2_body(struct web_request *q, const char *members, bool may_be_absent) {
    static const struct jvalue empty = {J_OBJECT};
    bool is_absent = !q->body.s[strspn(q->body.s, " \t\r\n")] || kstr_is(q->body, "null");
    if (is_absent && !may_be_absent) {
        web_refuse(q, 422, 0, "the request needs a body with the fields: %s", members);
        return NULL;
    }
    if (is_absent) return &empty;

    const struct jvalue *body = web_records_body(q);
    return body && v2_object(q, body, members) ? body : NULL;
}

bool v2_number(struct web_request *q, const struct jvalue *object, const char *name, int64_t min, int64_t max,
               int64_t *v) {
    const struct jvalue *x = jvalue_get(object, name);
    int64_t n;
    if (lenient_is_absent(x)) return true;
    bool is_number = lenient_integer(x, &n);
    if (is_number && n >= min && n <= max) {
        *v = n;
        return true;
    }
    web_refuse(q, is_number ? 422 : 400, 0, "%s must be a whole number from %lld to %lld", name,
               (long long)min, (long long)max);
    return false;
}

bool v2_missing(struct web_request *q, const char *name) {
    web_refuse(q, 422, 0, "%s is missing or empty", name);
    return false;
}

const struct metadata_response_metadata_response_partition *v2_partition(struct web_request *q,
                                                                         const struct metadata_response *r) {
    int64_t n;
    bool is_number = !number_parse(q->args[1], INT32_MIN, INT32_MAX, &n);
    for (int32_t i = 0; is_number && i < r->topics[0].partitions_n; i++)
        if (r->topics[0].partitions[i].partition_index == n) return &r->topics[0].partitions[i];
    web_refuse(q, 404, is_number ? 40402 : 0, "%s has no partition %s", q->args[0].s, q->args[1].s);
    return NULL;
}
