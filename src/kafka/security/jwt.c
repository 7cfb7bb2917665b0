#include "kafka/security/jwt.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/json/json.h"
#include "base/json/member.h"
#include "base/json/value.h"
#include "base/base64.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/split.h"

enum { PARTS = 3 };
#define BLANKS " \t\n\v\f\r"
#define SECONDS_MAX 1e12 /* more is a time in milliseconds: such a token would never expire */

/* ---- members ---- */

/* NULL: it is missing, or null, which counts as the same. */
static const struct jvalue *member(const struct jvalue *object, const char *name) {
    const struct jvalue *v = jvalue_get(object, name);
    return jvalue_is(v, J_NULL) ? NULL : v;
}

/* Are those of the members that it has strings? The names end with NULL. */
static bool are_texts(const struct jvalue *object, const char *const *names) {
    for (; *names; names++)
        if (member(object, *names) && !jvalue_text_at(object, *names)) return false;
    return true;
}

static int refuse(struct strbuf *why, const char *text) {
    strbuf_adds(why, text);
    return OE_INVALID;
}

/* ---- signatures ---- */

/* A token's parts, decoded, and what is signed. */
struct parts {
    struct strbuf decoded[PARTS];
    size_t signed_n;
    const struct jvalue *header, *claims;
    struct arena arena; /* holds the header and the claims */
};

static void parts_free(struct parts *p) {
    for (int i = 0; i < PARTS; i++) strbuf_free(&p->decoded[i]);
    arena_free(&p->arena);
}

/* NULL: the text is not a JSON object. */
static const struct jvalue *parse_object(const struct strbuf *text, struct arena *arena) {
    struct jvalue_rules rules = {.unique_names = true, .c_types = true};
    struct jvalue *v = arena_alloc(arena, sizeof *v);
    if (!v || jvalue_parse_with(strbuf_str(text), text->len, rules, arena, v, NULL)) return NULL;
    return v->kind == J_OBJECT ? v : NULL;
}

static bool split(const char *token, size_t n, struct parts *p) {
    *p = (struct parts){0};
    arena_init(&p->arena, SIZE_MAX);
    for (int i = 0; i < PARTS; i++) strbuf_init(&p->decoded[i], n + 4);
    const char *at = token, *end = token + n;
    for (int i = 0; i < PARTS; i++) {
        const char *dot = i < PARTS - 1 ? memchr(at, '.', (size_t)(end - at)) : end;
        if (!dot || jose_decode(at, (size_t)(dot - at), &p->decoded[i])) return false;
        if (i == 1) p->signed_n = (size_t)(dot - token);
        at = dot + 1;
    }
    p->header = parse_object(&p->decoded[0], &p->arena);
    p->claims = parse_object(&p->decoded[1], &p->arena);
    return p->header && p->claims;
}

/* A header can make extensions mandatory (crit). Only b64 is supported, and only with its default. */
static bool is_understood(const struct jvalue *header) {
    const struct jvalue *critical = member(header, "crit");
    const char *content = jvalue_text_at(header, "cty");
    bool nested = content && (!strcasecmp(content, "jwt") || !strcasecmp(content, "application/jwt"));
    if (nested || jvalue_is(member(header, "b64"), J_FALSE) || (critical && !jvalue_is(critical, J_ARRAY)))
        return false;

    for (size_t i = 0; i < jvalue_count(critical); i++) {
        const char *name = jvalue_text(jvalue_item(critical, i));
        if (!name || strcmp(name, "b64") != 0) return false;
    }
    return true;
}

static int check_signature(const struct jwt_rules *r, const struct parts *p, const char *token,
                           const struct jwks *keys, struct strbuf *why) {
    static const char *const texts[] = {"kid", "x5t", "x5t#S256", "cty", NULL};
    if (!are_texts(p->header, texts) || !is_understood(p->header))
        return refuse(why, "its header is malformed, or asks for an extension (crit, b64, cty)");

    struct jwks_hints hints = {.algorithm = jvalue_text_at(p->header, "alg"),
                               .id = jvalue_text_at(p->header, "kid"),
                               .sha1 = jvalue_text_at(p->header, "x5t"),
                               .sha256 = jvalue_text_at(p->header, "x5t#S256")};
    if (r->is_strimzis && hints.algorithm && str_begins_with(hints.algorithm, "HS"))
        return refuse(why, "it is signed with a shared secret, which Strimzi's options do not allow");
    return jwks_verify(keys, &hints, token, p->signed_n, &p->decoded[2], why);
}

/* ---- claims ---- */

/* A time in seconds. 0; OE_NOTFOUND; OE_INVALID. */
static int time_of(const struct jvalue *claims, const char *name, int64_t *ms) {
    const struct jvalue *v = member(claims, name);
    if (!v) return OE_NOTFOUND;
    if (v->kind != J_NUMBER) return OE_INVALID;

    double seconds = strtod(v->text, NULL);
    if (seconds < -SECONDS_MAX || seconds > SECONDS_MAX) return OE_INVALID;
    *ms = (int64_t)(seconds * 1000);
    return 0;
}

static int check_times(const struct jwt_rules *r, const struct jvalue *claims, int64_t now_ms,
                       int64_t *expires_ms, struct strbuf *why) {
    int64_t issued = INT64_MIN, from = INT64_MIN;
    int no_issue = time_of(claims, "iat", &issued), no_from = time_of(claims, "nbf", &from);
    if (time_of(claims, "exp", expires_ms)) return refuse(why, "it has no expiry time (exp)");
    if (no_issue == OE_INVALID || (no_issue ? !r->is_unsigned && !r->is_strimzis : issued < 0))
        return refuse(why, "it has no issue time (iat)");
    if (no_from == OE_INVALID) return refuse(why, "its nbf is not a time");
    if (now_ms - (r->is_strimzis ? 0 : r->skew_ms) >= *expires_ms) return refuse(why, "it has expired");
    if (now_ms + r->skew_ms < from) return refuse(why, "it is not valid yet (nbf)");
    if (r->is_unsigned && now_ms + r->skew_ms < issued) return refuse(why, "it was issued in the future");
    if (*expires_ms < issued || *expires_ms < from || (r->is_unsigned && *expires_ms == issued))
        return refuse(why, "it expires before it is valid");
    return 0;
}

static bool is_one_of(const struct jvalue *v, struct config_list list) {
    for (int32_t i = 0; jvalue_text(v) && i < list.n; i++)
        if (!strcmp(v->text, list.items[i])) return true;
    return false;
}

static int check_audience(const struct jwt_rules *r, const struct jvalue *claims, struct strbuf *why) {
    const struct jvalue *aud = member(claims, "aud");
    bool good = aud ? is_one_of(aud, r->audiences) : !r->audiences.n;
    for (size_t i = 0; i < jvalue_count(aud); i++) {
        const struct jvalue *one = jvalue_item(aud, i);
        if (!jvalue_is(one, J_STRING) && !jvalue_is(one, J_NULL))
            return refuse(why, "its audience (aud) is malformed");
        good |= is_one_of(one, r->audiences);
    }
    if (good) return 0;

    strbuf_addf(why, "its audience (aud) is not %s",
                r->is_strimzis ? "oauth.client.id" : "one of sasl.oauthbearer.expected.audience");
    return OE_INVALID;
}

/* Who has issued the token, and for whom? */
static int check_parties(const struct jwt_rules *r, const struct jvalue *claims, struct strbuf *why) {
    static const char *const texts[] = {"iss", "sub", "jti", NULL};
    if (!are_texts(claims, texts)) return refuse(why, "its iss, sub or jti is not a string");
    if (!r->any_audience && check_audience(r, claims, why)) return OE_INVALID;

    const char *issuer = jvalue_text_at(claims, "iss");
    if (!r->issuer || (issuer && !strcmp(issuer, r->issuer))) return 0;

    strbuf_addf(why, "its issuer (iss) is not %s",
                r->is_strimzis ? "oauth.valid.issuer.uri" : "sasl.oauthbearer.expected.issuer");
    return OE_INVALID;
}

static bool is_blank(const char *s) { return !s[strspn(s, BLANKS)]; }

/* In signed tokens: a list without blanks or duplicates. */
static int check_scopes(const struct jwt_rules *r, const struct jvalue *claims, struct strbuf *why) {
    const struct jvalue *scope = jvalue_get(claims, r->scope_claim);
    if (jvalue_is(scope, J_STRING) && is_blank(scope->text)) return refuse(why, "its scope is empty");
    for (size_t i = 0; i < jvalue_count(scope); i++) {
        const struct jvalue *one = &scope->items[i];
        bool bad = one->kind != J_STRING || is_blank(one->text);
        for (size_t k = 0; k < i && !bad; k++) bad = !jvalue_order(one, &scope->items[k]);
        if (bad) return refuse(why, "its scopes are malformed");
    }
    return 0;
}

static int need_scopes(const struct jwt_rules *r, const struct jvalue *claims, struct strbuf *why) {
    const struct jvalue *scope = jvalue_get(claims, r->scope_claim);
    for (int32_t i = 0; i < r->scopes.n; i++) {
        struct config_list one = {&r->scopes.items[i], 1};
        bool has = is_one_of(scope, one);
        for (size_t k = 0; k < jvalue_count(scope); k++) has |= is_one_of(jvalue_item(scope, k), one);
        if (has) continue;
        strbuf_addf(why, "it lacks the scope %s", r->scopes.items[i]);
        return OE_RANGE;
    }
    return 0;
}

static int check_unsigned(const struct parts *p, struct strbuf *why) {
    const char *algorithm = jvalue_text_at(p->header, "alg");
    if (algorithm && !strcmp(algorithm, "none") && !p->decoded[2].len) return 0;
    return refuse(why, "it is signed, and this listener accepts only unsigned tokens: "
                       "sasl.oauthbearer.jwks.endpoint.url is not set");
}

static int name_as_kafka(const struct jwt_rules *r, const struct jvalue *claims, char **name,
                         struct strbuf *why) {
    int err = r->is_unsigned ? need_scopes(r, claims, why) : check_scopes(r, claims, why);
    if (err) return err;

    const char *subject = jvalue_text_at(claims, r->subject_claim);
    if (!subject || is_blank(subject)) return refuse(why, "it names no user");
    struct kstr kept = r->is_unsigned ? kstr_of(subject) : kstr_strip(kstr_of(subject), BLANKS);
    *name = xstrndup(kept.s, (size_t)kept.len);
    return 0;
}

/* The name is not trimmed: where users choose their names, "admin " must not become "admin". */
static int name_as_strimzi(const struct jwt_rules *r, const struct jvalue *claims, char **name,
                           struct strbuf *why) {
    const char *type = jvalue_text(jvalue_get(claims, "typ") ?: jvalue_get(claims, "token_type"));
    if (r->needs_bearer_type && (!type || strcmp(type, "Bearer") != 0))
        return refuse(why, "its type (typ) is not Bearer; see oauth.check.access.token.type");

    for (const struct jwt_name *place = r->names; place < r->names + 2 && place->claim; place++) {
        const struct jvalue *claim = jvalue_get(claims, place->claim);
        const char *text = jvalue_is(claim, J_NUMBER) ? claim->text : jvalue_text(claim);
        if (!text || !*text) continue;
        *name = xasprintf("%s%s", place->prefix ?: "", text);
        return 0;
    }
    return refuse(why, "it names no user; see oauth.username.claim");
}

int jwt_check(const char *token, size_t n, const struct jwt_rules *r, const struct jwks *keys, int64_t now_ms,
              struct jwt *out, struct strbuf *why) {
    struct parts p;
    *out = (struct jwt){0};
    int err = split(token, n, &p) ? 0 : refuse(why, "it is not a token (JWT)");
    if (!err) err = r->is_unsigned ? check_unsigned(&p, why) : check_signature(r, &p, token, keys, why);
    if (!err) err = check_times(r, p.claims, now_ms, &out->expires_ms, why);
    if (!err && !r->is_unsigned) err = check_parties(r, p.claims, why);
    if (!err) err = (r->is_strimzis ? name_as_strimzi : name_as_kafka)(r, p.claims, &out->subject, why);
    parts_free(&p);
    return err;
}

const struct jvalue *jwt_read_claims(const char *token, struct arena *arena) {
    const char *payload = token + strcspn(token, ".");
    payload += *payload == '.';
    size_t n = strcspn(payload, ".");

    struct strbuf text;
    strbuf_init(&text, n + 4);
    const struct jvalue *claims = jose_decode(payload, n, &text) ? NULL : parse_object(&text, arena);
    strbuf_free(&text);
    return claims;
}

/* ---- writing ---- */

static void add_part(const char *text, struct strbuf *out) {
    struct strbuf usual;
    strbuf_init(&usual, SIZE_MAX / 2);
    base64_add(&usual, text, strlen(text));
    for (size_t i = 0; i < usual.len && usual.s[i] != '='; i++) {
        char c = usual.s[i];
        strbuf_add(out, c == '+' ? "-" : c == '/' ? "_" : &c, 1);
    }
    strbuf_adds(out, ".");
    strbuf_free(&usual);
}

void jwt_write_unsigned(const char *subject, int64_t now_ms, int64_t lifetime_ms, struct strbuf *out) {
    struct json claims;
    json_init(&claims);
    json_open(&claims, '{');
    json_text(&claims, "sub", subject);
    json_int(&claims, "iat", now_ms / 1000);
    json_int(&claims, "exp", (now_ms + lifetime_ms) / 1000);
    json_close(&claims, '}');

    add_part("{\"alg\":\"none\"}", out);
    add_part(strbuf_str(&claims.out), out);
    strbuf_free(&claims.out);
}
