/* The JSON body of a request, and its members (request.h). */
#include "base/io/clock.h"
#include "services/http/lenient.h"
#include "services/http/request.h"

static const struct jvalue *parse_body(struct web_request *q, bool numbers_as_strings) {
    if (!web_afford_or_refuse(q, budget_estimate(q->body))) return NULL;

    char why[JVALUE_WHY];
    const struct jvalue *body = lenient_parse(q->body, numbers_as_strings, &q->body_arena, why);
    if (!body)
        web_refuse(q, 400, 400, "the body is not JSON: %s", why);
    else if (body->kind != J_OBJECT)
        web_refuse(q, 400, 400, "the body must be a JSON object");
    else
        q->body_tree = body;
    return q->body_tree;
}

/* Can all its strings and names go into a request to the cluster? false: an error answer is set. */
static bool check_strings(struct web_request *q, const struct jvalue *x) {
    for (uint32_t i = 0; x->kind == J_OBJECT && i < x->len; i++)
        if (!check_strings(q, &x->members[i].name) || !check_strings(q, &x->members[i].value)) return false;
    for (uint32_t i = 0; i < jvalue_count(x); i++)
        if (!check_strings(q, &x->items[i])) return false;
    if (x->kind != J_STRING) return true;

    if (!jvalue_text(x))
        web_refuse(q, 400, 400, "a string in the body has a NUL");
    else if (x->len > INT16_MAX)
        web_refuse(q, 400, 400, "a string in the body has more than %d bytes", INT16_MAX);
    else
        return true;
    return false;
}

const struct jvalue *web_body(struct web_request *q) {
    if (q->body_tree) return q->body_tree;

    const struct jvalue *body = parse_body(q, q->is_lenient);
    return body && check_strings(q, body) ? body : NULL;
}

const struct jvalue *web_records_body(struct web_request *q) {
    return q->body_tree ? q->body_tree : parse_body(q, false);
}

bool web_whole(const struct jvalue *x, int64_t *v) {
    static const double most = 9007199254740992; /* 2^53: every whole number up to here is a double */
    double d = jvalue_real(x);
    if (!jvalue_is(x, J_NUMBER) || !(d >= -most && d <= most) || d != (double)(int64_t)d) return false;
    *v = (int64_t)d;
    return true;
}

bool web_read_time(const struct web_request *q, const struct jvalue *x, int64_t *ms) {
    if (lenient_is_absent(x)) return true;
    if (!q->is_lenient && jvalue_is(x, J_NUMBER)) return web_whole(x, ms);
    return lenient_time(x, clock_wall_ms(), ms);
}

static bool reject_member(struct web_request *q, const char *name, const char *what) {
    web_refuse(q, 400, 400, "%s must be %s", name, what);
    return false;
}

bool web_member_long_text(struct web_request *q, const struct jvalue *object, const char *name,
                          struct kstr *v) {
    const struct jvalue *x = jvalue_get(object, name);
    if (jvalue_is_absent(x)) return true;
    if (q->is_lenient && lenient_text(x, &q->admin.arena, v)) return true;

    if (!jvalue_text(x)) return reject_member(q, name, "a string");
    *v = jvalue_kstr(x);
    return true;
}

bool web_member_text(struct web_request *q, const struct jvalue *object, const char *name, struct kstr *v) {
    if (jvalue_kstr(jvalue_get(object, name)).len > INT16_MAX)
        return reject_member(q, name, "a string of at most 32767 bytes");
    return web_member_long_text(q, object, name, v);
}

bool web_member_int(struct web_request *q, const struct jvalue *object, const char *name, int64_t min,
                    int64_t max, int64_t *v) {
    const struct jvalue *x = jvalue_get(object, name);
    if (jvalue_is_absent(x) || (q->is_lenient && lenient_is_absent(x))) return true;

    int64_t n;
    bool is_integer = q->is_lenient ? lenient_integer(x, &n) : web_whole(x, &n);
    if (!is_integer || n < min || n > max) {
        const char *range =
            arena_printf(&q->admin.arena, "a whole number from %lld to %lld", (long long)min, (long long)max);
        return reject_member(q, name, range);
    }

    *v = n;
    return true;
}

bool web_member_bool(struct web_request *q, const struct jvalue *object, const char *name, bool *v) {
    const struct jvalue *x = jvalue_get(object, name);
    if (jvalue_is_absent(x)) return true;
    if (q->is_lenient && (lenient_is_absent(x) || lenient_boolean(x, v))) return true;

    if (!jvalue_is_bool(x)) return reject_member(q, name, "true or false");
    *v = jvalue_is(x, J_TRUE);
    return true;
}

bool web_member_list(struct web_request *q, const struct jvalue *object, const char *name,
                     const struct jvalue **v) {
    const struct jvalue *x = jvalue_get(object, name);
    if (jvalue_is_absent(x)) return true;
    if (!jvalue_is(x, J_ARRAY)) return reject_member(q, name, "a list");
    *v = x;
    return true;
}
