/* The JSON body of a request, and its members (request.h). */
#include <jansson.h>
#include <string.h>

#include "base/io/clock.h"
#include "services/http/lenient.h"
#include "services/http/request.h"

static json_t *parse_body(struct web_request *q, struct kstr text, size_t flags) {
    if (!web_afford_or_refuse(q, budget_estimate(text))) return NULL;

    json_error_t why;
    q->parsed = lenient_parse(text, flags, &why);
    if (json_is_object(q->parsed)) return q->parsed;

    if (q->parsed)
        web_refuse(q, 400, 400, "the body must be a JSON object");
    else
        web_refuse(q, 400, 400, "the body is not JSON: line %d, column %d: %s", why.line, why.column,
                   why.text);
    return NULL;
}

/* Would a string or a member's name not fit into a request to the cluster? */
static bool has_long_string(json_t *x) {
    const char *name;
    json_t *part;
    size_t i;

    json_object_foreach(x, name, part) {
        if (strlen(name) > INT16_MAX || has_long_string(part)) return true;
    }
    json_array_foreach(x, i, part) {
        if (has_long_string(part)) return true;
    }
    return json_string_length(x) > INT16_MAX;
}

json_t *web_body(struct web_request *q) {
    if (q->parsed) return q->parsed;

    if (!parse_body(q, q->body, 0)) return NULL;
    if (has_long_string(q->parsed)) {
        web_refuse(q, 400, 400, "a string in the body has more than %d bytes", INT16_MAX);
        return NULL;
    }
    if (!q->is_lenient) return q->parsed;

    /* A double cannot keep the digits of "value":9223372036854775807. Now that the body is known to be JSON,
     * it is parsed again with its numbers as strings, which are read as whatever is wanted. */
    struct strbuf quoted;
    strbuf_init(&quoted, INT32_MAX);
    lenient_quote_numbers(q->body, &quoted);

    web_forget_body(q);
    json_t *body = parse_body(q, (struct kstr){strbuf_str(&quoted), (int32_t)quoted.len}, 0);
    strbuf_free(&quoted);
    return body;
}

json_t *web_records_body(struct web_request *q) {
    return q->parsed ? q->parsed : parse_body(q, q->body, JSON_ALLOW_NUL);
}

bool web_whole(const json_t *x, int64_t *v) {
    static const double most = 9007199254740992; /* 2^53: every whole number up to here is a double */
    double d = json_number_value(x);
    if (!json_is_number(x) || !(d >= -most && d <= most) || d != (double)(int64_t)d) return false;
    *v = (int64_t)d;
    return true;
}

bool web_read_time(const struct web_request *q, const json_t *x, int64_t *ms) {
    if (lenient_is_absent(x)) return true;
    if (!q->is_lenient && json_is_number(x)) return web_whole(x, ms);
    return lenient_time(x, clock_wall_ms(), ms);
}

static bool reject_member(struct web_request *q, const char *name, const char *what) {
    web_refuse(q, 400, 400, "%s must be %s", name, what);
    return false;
}

bool web_member_long_text(struct web_request *q, const json_t *object, const char *name, struct kstr *v) {
    const json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x)) return true;
    if (q->is_lenient && lenient_text(x, &q->admin.arena, v)) return true;

    const char *text = json_string_value(x);
    size_t len = json_string_length(x);
    if (!text || len > INT32_MAX || strlen(text) != len) return reject_member(q, name, "a string");

    *v = (struct kstr){text, (int32_t)len};
    return true;
}

bool web_member_text(struct web_request *q, const json_t *object, const char *name, struct kstr *v) {
    if (json_string_length(json_object_get(object, name)) > INT16_MAX)
        return reject_member(q, name, "a string of at most 32767 bytes");
    return web_member_long_text(q, object, name, v);
}

bool web_member_int(struct web_request *q, const json_t *object, const char *name, int64_t min, int64_t max,
                    int64_t *v) {
    const json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x) || (q->is_lenient && lenient_is_absent(x))) return true;

    int64_t n;
    bool is_whole = q->is_lenient ? lenient_integer(x, &n) : web_whole(x, &n);
    if (!is_whole || n < min || n > max) {
        const char *range =
            arena_printf(&q->admin.arena, "a whole number from %lld to %lld", (long long)min, (long long)max);
        return reject_member(q, name, range);
    }

    *v = n;
    return true;
}

bool web_member_bool(struct web_request *q, const json_t *object, const char *name, bool *v) {
    const json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x)) return true;
    if (q->is_lenient && (lenient_is_absent(x) || lenient_boolean(x, v))) return true;

    if (!json_is_boolean(x)) return reject_member(q, name, "true or false");
    *v = json_is_true(x);
    return true;
}

bool web_member_list(struct web_request *q, const json_t *object, const char *name, json_t **v) {
    json_t *x = json_object_get(object, name);
    if (!x || json_is_null(x)) return true;
    if (!json_is_array(x)) return reject_member(q, name, "a list");
    *v = x;
    return true;
}
