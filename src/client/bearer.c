#include "client/bearer.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/charset.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/thread.h"
#include "base/json/value.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "client/assertion.h"
#include "kafka/security/https.h"
#include "kafka/security/jaas.h"
#include "kafka/security/jvm.h"
#include "kafka/security/jwt.h"
#include "kafka/security/strimzi.h"

enum { TOKEN_MAX = 1 << 20, TIMEOUT_MS = 10000, HOUR = 3600, SAID_MAX = 200 };

struct bearer {
    enum { UNSIGNED, GIVEN, FROM_FILE, BY_SECRET, BY_ASSERTION, BY_BEARER } way;
    char *subject; /* the subject claim of an unsigned token */
    int64_t lifetime_ms;
    char *url;                 /* sasl.oauthbearer.token.endpoint.url */
    char *id, *secret, *scope; /* the client's credentials and scope at the provider; or NULL */
    char *audience;            /* for whom the token is wanted; or NULL */
    bool encodes;              /* id and secret as in an address, which RFC 6749 asks for */
    struct assertion *assertion;
    struct http_client *http; /* for the provider */
    int connect_ms, read_ms;
    bool node;
    int64_t backoff_ms, backoff_max_ms;
    double window, jitter;           /* when a token is renewed, as parts of its life */
    int64_t least_ms, buffer_ms;     /* after it was got, and before its end */
    struct mutex lock;               /* guards the rest; a waiter reuses the new token */
    struct strbuf token, why;        /* or why there is none */
    int64_t renew_ms, expires_ms;    /* since 1970 */
    int64_t pause_ms, not_before_ms; /* after a failure; monotonic */
};

typedef const char *getter(const void *from, const char *name);

static char *copy(const char *s) { return s && *s ? xstrdup(s) : NULL; }

static const char *option(const struct jaas *jaas, const char *name) {
    return jaas ? jaas_option(jaas, NULL, name) : NULL;
}

static const char *either(const char *set, const char *option) { return set ? set : option; }

static int64_t number(const char *text, int64_t fallback) {
    return text ? strtoll(text, NULL, 10) : fallback;
}

static double part(const char *text, double fallback) { return text ? strtod(text, NULL) : fallback; }

/* ---- settings ---- */

static void read_times(struct bearer *b, getter *get, const void *from) {
    b->connect_ms = (int)number(get(from, "sasl.login.connect.timeout.ms"), TIMEOUT_MS);
    b->read_ms = (int)number(get(from, "sasl.login.read.timeout.ms"), TIMEOUT_MS);
    b->backoff_ms = number(get(from, "sasl.login.retry.backoff.ms"), 100);
    b->backoff_max_ms = number(get(from, "sasl.login.retry.backoff.max.ms"), 10000);
    b->window = part(get(from, "sasl.login.refresh.window.factor"), 0.8);
    b->jitter = part(get(from, "sasl.login.refresh.window.jitter"), 0.05);
    b->least_ms = number(get(from, "sasl.login.refresh.min.period.seconds"), 60) * 1000;
    b->buffer_ms = number(get(from, "sasl.login.refresh.buffer.seconds"), 300) * 1000;
}

static bool names(const char *class, const char *name) {
    const char *dot = class ? strrchr(class, '.') : NULL;
    return class && !strcmp(dot ? dot + 1 : class, name);
}

/* A file where the address is one; else what the retriever's class says, and what there is to show. */
static int choose(struct bearer *b, getter *get, const void *from, struct strbuf *error) {
    const char *class = get(from, "sasl.oauthbearer.jwt.retriever.class");
    bool for_tests =
        names(get(from, "sasl.login.callback.handler.class"), "OAuthBearerUnsecuredLoginCallbackHandler");
    b->way = get(from, BEARER_GIVEN) || b->token.len ? GIVEN : UNSIGNED;
    if (b->way == GIVEN) return 0;
    if (b->subject && (!b->url || for_tests)) return 0;
    if (!b->url) {
        strbuf_adds(error, "OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url: a provider's address, or "
                           "file:… with a token");
        return OE_INVALID;
    }
    b->way = FROM_FILE;
    if (url_is_file(b->url)) return 0;
    bool grants = names(class, "JwtBearerJwtRetriever");
    int err = assertion_read(&b->assertion, get, from, grants, error);
    b->way = grants ? BY_BEARER : b->assertion ? BY_ASSERTION : BY_SECRET;
    if (err || b->assertion || (b->id && b->secret)) return err;
    strbuf_adds(error,
                "OAUTHBEARER needs sasl.oauthbearer.client.credentials.client.id and .client.secret for "
                "sasl.oauthbearer.token.endpoint.url, or sasl.oauthbearer.assertion.…");
    return OE_INVALID;
}

/* For a client that Kafka's own settings give no token. */
static int read_strimzis(struct bearer *b, const struct jaas *jaas, struct strbuf *error) {
    const char *file = option(jaas, "oauth.access.token.location"),
               *token = option(jaas, "oauth.access.token");
    b->url = file ? xasprintf("file:%s", file) : copy(option(jaas, "oauth.token.endpoint.uri"));
    if (token && !file) strbuf_adds(&b->token, token);
    if (!b->id) b->id = copy(option(jaas, "oauth.client.id"));
    if (!b->secret) b->secret = secret_copy(option(jaas, "oauth.client.secret"));
    if (!b->scope) b->scope = copy(option(jaas, "oauth.scope"));
    b->audience = copy(option(jaas, "oauth.audience"));
    return b->url || token ? strimzi_check_client(jaas, error) : 0;
}

int bearer_read(struct bearer **out, getter *get, const void *from, const struct jaas *jaas, bool node,
                struct strbuf *error) {
    struct bearer *b = *out = xcalloc(1, sizeof *b);
    const char *encodes = get(from, "sasl.oauthbearer.header.urlencode");
    mutex_init(&b->lock);
    strbuf_init(&b->token, TOKEN_MAX);
    strbuf_init(&b->why, TOKEN_MAX);
    b->node = node;
    b->subject = copy(option(jaas, "unsecuredLoginStringClaim_sub"));
    b->lifetime_ms = number(option(jaas, "unsecuredLoginLifetimeSeconds"), HOUR) * 1000;
    b->url = copy(get(from, "sasl.oauthbearer.token.endpoint.url"));
    b->id =
        copy(either(get(from, "sasl.oauthbearer.client.credentials.client.id"), option(jaas, "clientId")));
    b->secret = secret_copy(
        either(get(from, "sasl.oauthbearer.client.credentials.client.secret"), option(jaas, "clientSecret")));
    b->scope = copy(either(get(from, "sasl.oauthbearer.scope"), option(jaas, "scope")));
    b->encodes = encodes && !strcasecmp(encodes, "true");
    read_times(b, get, from);
    b->http = http_client_create(jvm_proxy_for);

    const char *given = get(from, BEARER_GIVEN);
    if (given) strbuf_adds(&b->token, given);
    int err = given || b->url ? 0 : read_strimzis(b, jaas, error);
    if (!err && b->url && url_is_https(b->url)) err = https_enable_for_provider(b->http, jaas, error);
    if (!err) err = choose(b, get, from, error);
    if (!err) return 0;
    bearer_free(b);
    *out = NULL;
    return OE_INVALID;
}

void bearer_free(struct bearer *b) {
    if (!b) return;
    free(b->subject);
    free(b->url);
    free(b->id);
    secret_free(b->secret);
    free(b->scope);
    free(b->audience);
    assertion_free(b->assertion);
    http_client_free(b->http);
    wipe_strbuf(&b->token);
    strbuf_free(&b->why);
    mutex_destroy(&b->lock);
    free(b);
}

void bearer_set_guard(struct bearer *b, struct http_guard *guard) { http_client_set_guard(b->http, guard); }

/* ---- a file ---- */

static int take_file(const char *path, struct strbuf *out, struct strbuf *error) {
    uint8_t *text = NULL;
    size_t n = 0, from = 0;
    while (!strncmp(path, "//", 2)) path++;
    int err = fs_read_all(fs_real(), path, TOKEN_MAX, &text, &n);
    if (err) {
        strbuf_addf(error, "the token in %s cannot be read: %s", path, oerr_text(err));
        return err;
    }
    charset_normalize((char **)&text, &n);
    while (n && isspace(text[n - 1])) n--;
    while (from < n && isspace(text[from])) from++;
    strbuf_add(out, text + from, n - from);
    explicit_bzero(text, n);
    free(text);

    if (from == n) strbuf_addf(error, "%s is empty, and should hold a token", path);
    return from == n ? OE_INVALID : 0;
}

/* ---- a provider ---- */

static void add_encoded(struct strbuf *out, const char *s) {
    for (; s && *s; s++) {
        if (isalnum((unsigned char)*s) || strchr("-_.*", *s))
            strbuf_add(out, s, 1);
        else
            strbuf_addf(out, *s == ' ' ? "+" : "%%%02X", (unsigned char)*s);
    }
}

static void write_basic(const struct bearer *b, struct strbuf *out) {
    struct strbuf pair;
    strbuf_init(&pair, TOKEN_MAX);
    if (b->encodes)
        add_encoded(&pair, b->id);
    else
        strbuf_adds(&pair, b->id);
    strbuf_adds(&pair, ":");
    if (b->encodes)
        add_encoded(&pair, b->secret);
    else
        strbuf_adds(&pair, b->secret);
    strbuf_adds(out, "Basic ");
    base64_add(out, strbuf_str(&pair), pair.len);
    wipe_strbuf(&pair);
}

static int write_form(const struct bearer *b, struct strbuf *out, struct strbuf *error) {
    static const char type[] = "urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer",
                      grant[] = "urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer";
    struct strbuf shown;
    strbuf_init(&shown, TOKEN_MAX);
    int err = b->assertion ? assertion_make(b->assertion, &shown, error) : 0;
    if (b->way == BY_BEARER)
        strbuf_addf(out, "grant_type=%s&assertion=", grant);
    else if (b->way == BY_ASSERTION)
        strbuf_addf(out, "grant_type=client_credentials&client_assertion_type=%s&client_assertion=", type);
    else
        strbuf_adds(out, "grant_type=client_credentials");
    add_encoded(out, strbuf_str(&shown));
    if (b->way == BY_ASSERTION && b->id) strbuf_adds(out, "&client_id=");
    if (b->way == BY_ASSERTION) add_encoded(out, b->id);
    if (b->scope) strbuf_adds(out, "&scope=");
    add_encoded(out, b->scope);
    if (b->audience) strbuf_adds(out, "&audience=");
    add_encoded(out, b->audience);
    wipe_strbuf(&shown);
    return err;
}

/* NULL: it is not JSON. */
static const struct jvalue *parse_json(const struct strbuf *text, struct arena *arena) {
    struct jvalue_rules rules = {.c_types = true, .no_nul = true};
    struct jvalue *v = arena_alloc(arena, sizeof *v);
    return v && !jvalue_parse_with(strbuf_str(text), text->len, rules, arena, v, NULL) ? v : NULL;
}

/* 0: it is missing, or no number. */
static double number_of(const struct jvalue *object, const char *name) {
    const struct jvalue *v = jvalue_get(object, name);
    return jvalue_is(v, J_NUMBER) ? strtod(v->text, NULL) : 0;
}

/* The provider says why (RFC 6749, 5.2), and nothing secret. */
static void say_refused(const char *url, int status, const struct jvalue *said, struct strbuf *error) {
    const char *what = jvalue_text(jvalue_get(said, "error")),
               *more = jvalue_text(jvalue_get(said, "error_description"));
    strbuf_addf(error, "%s answers with status %d", url, status);
    if (what) strbuf_addf(error, ": %.*s", SAID_MAX, what);
    if (more) strbuf_addf(error, " (%.*s)", SAID_MAX, more);
}

static int take_answer(const char *url, int status, const struct strbuf *text, struct strbuf *out,
                       struct strbuf *error) {
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    const struct jvalue *root = parse_json(text, &arena);
    const char *token = jvalue_text(jvalue_get(root, "access_token"));
    if (!token || !*token) token = jvalue_text(jvalue_get(root, "id_token"));
    bool good = status == 200 || status == 201;
    if (!good)
        say_refused(url, status, root, error);
    else if (!token || !*token)
        strbuf_addf(error, "%s answers without an access_token", url);
    else
        strbuf_adds(out, token);
    arena_free(&arena);
    return out->len                                                                     ? 0
           : !good && (status < 400 || status >= 500 || status == 408 || status == 429) ? OE_AGAIN
                                                                                        : OE_INVALID;
}

/* OE_AGAIN: it may be different the next time, though not before *retry_after_ms. */
static int ask_provider(struct bearer *b, struct strbuf *out, int *retry_after_ms, struct strbuf *error) {
    struct strbuf basic, form;
    strbuf_init(&basic, 2 * TOKEN_MAX);
    strbuf_init(&form, 4 * TOKEN_MAX);
    if (b->way == BY_SECRET) write_basic(b, &basic);
    int err = write_form(b, &form, error);

    struct http_request request = {.url = b->url,
                                   .headers = {{"Accept", "application/json"},
                                               {"Authorization", basic.s},
                                               {"Content-Type", "application/x-www-form-urlencoded"}},
                                   .body = strbuf_str(&form),
                                   .body_len = form.len,
                                   .connect_ms = b->connect_ms,
                                   .timeout_ms = b->connect_ms + b->read_ms};
    struct http_response response = {0};
    if (!err && http_send(b->http, &request, &response, error)) err = OE_AGAIN;
    if (!err) err = take_answer(b->url, response.status, &response.body, out, error);
    *retry_after_ms = response.retry_after_ms;

    wipe_strbuf(&basic);
    wipe_strbuf(&form);
    http_response_free(&response);
    return err;
}

/* ---- when ---- */

/* When the token ends, by its own word; what does not say so is used once. */
static void read_times_of(const char *token, int64_t now, int64_t *begins, int64_t *ends) {
    const char *dot = strchr(token, '.'), *end = dot ? strchr(dot + 1, '.') : NULL;
    struct strbuf text;
    strbuf_init(&text, TOKEN_MAX);
    bool good = end && !base64_decode_url(dot + 1, (size_t)(end - dot - 1), &text);

    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    const struct jvalue *claims = good ? parse_json(&text, &arena) : NULL;
    double exp = number_of(claims, "exp"), iat = number_of(claims, "iat");
    *ends = exp > 0 && exp < 1e12 ? (int64_t)(exp * 1000) : now;
    *begins = iat > 0 && iat < 1e12 ? (int64_t)(iat * 1000) : now;
    arena_free(&arena);
    wipe_strbuf(&text);
}

static int64_t renewal(const struct bearer *b, int64_t now, int64_t begins, int64_t ends) {
    double factor = b->window + b->jitter * (double)(clock_entropy() >> 11) / (double)(UINT64_C(1) << 53);
    if (now + b->least_ms + b->buffer_ms > ends) return now + (int64_t)((double)(ends - now) * factor);
    int64_t at = begins + (int64_t)((double)(ends - begins) * factor);
    if (at > ends - b->buffer_ms) return ends - b->buffer_ms;
    return at < now + b->least_ms ? now + b->least_ms : at;
}

static void keep(struct bearer *b, struct strbuf *token) {
    int64_t now = clock_wall_ms(), begins;
    wipe_strbuf(&b->token);
    b->token = *token;
    *token = (struct strbuf){0};
    read_times_of(strbuf_str(&b->token), now, &begins, &b->expires_ms);
    b->renew_ms = renewal(b, now, begins, b->expires_ms);
    b->pause_ms = b->not_before_ms = 0;
}

/* A node's connections try again by themselves, and together no more often than the pause lets them; a
 * command does it here. */
static int renew(struct bearer *b) {
    int64_t give_up_ms = clock_mono_ms() + b->backoff_max_ms;
    if (clock_mono_ms() < b->not_before_ms) return OE_AGAIN;
    for (;;) {
        struct strbuf token;
        strbuf_init(&token, TOKEN_MAX);
        strbuf_reset(&b->why);
        int retry_after_ms;
        int err = ask_provider(b, &token, &retry_after_ms, &b->why);
        if (!err) keep(b, &token);
        wipe_strbuf(&token);
        if (!err) return 0;

        b->pause_ms = b->pause_ms ? b->pause_ms * 2 : b->backoff_ms;
        if (b->pause_ms > b->backoff_max_ms) b->pause_ms = b->backoff_max_ms;
        int64_t wait_ms = b->pause_ms > retry_after_ms ? b->pause_ms : retry_after_ms;
        b->not_before_ms = clock_mono_ms() + wait_ms;
        if (b->node || err != OE_AGAIN || b->not_before_ms > give_up_ms) return err;
        clock_sleep_ms((int)wait_ms);
    }
}

/* One that cannot be renewed is good until its end. */
static int take_kept(struct bearer *b, struct strbuf *out, struct strbuf *error) {
    mutex_lock(&b->lock);
    int err = b->token.len && clock_wall_ms() < b->renew_ms ? 0 : renew(b);
    if (err && b->token.len && clock_wall_ms() < b->expires_ms) {
        LOG_LIMITED(LOG_WARN, "server", "the OAUTHBEARER token could not be renewed yet: %s",
                    strbuf_str(&b->why));
        err = 0;
    }
    if (err)
        strbuf_adds(error, strbuf_str(&b->why));
    else
        strbuf_add(out, strbuf_str(&b->token), b->token.len);
    mutex_unlock(&b->lock);
    return err;
}

int bearer_token(struct bearer *b, struct strbuf *out, struct strbuf *error) {
    if (b->way == GIVEN) {
        mutex_lock(&b->lock);
        strbuf_adds(out, strbuf_str(&b->token));
        mutex_unlock(&b->lock);
        return 0;
    }
    if (b->way == FROM_FILE) return take_file(b->url + 5, out, error);
    if (b->way != UNSIGNED) return take_kept(b, out, error);
    jwt_write_unsigned(b->subject, clock_wall_ms(), b->lifetime_ms, out);
    return 0;
}

bool bearer_is_token(const char *text) {
    size_t n = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~+/=");
    return n && n <= BEARER_MAX && !text[n];
}

void bearer_replace_token(struct bearer *b, const char *token) {
    mutex_lock(&b->lock);
    if (b->token.s) explicit_bzero(b->token.s, b->token.len);
    strbuf_reset(&b->token);
    strbuf_adds(&b->token, token);
    mutex_unlock(&b->lock);
}
