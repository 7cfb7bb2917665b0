#include "kafka/security/jwks_source.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/security/jaas.h"
#include "kafka/security/jwks.h"
#include "kafka/security/refresher.h"
#include "kafka/security/tls_context.h"
#include "kafka/security/web.h"

enum {
    ANSWER_MAX = 1 << 20,
    SENTENCE_MAX = 8 << 10,
    TIMEOUT_MS = 10000,
    REQUEST_EVERY_MS = 60000, /* unknown keys cause at most one reload a minute, whoever sends the tokens */
    FILE_MS = 1000,
    REFRESH_LEAST_MS = 100,
};

struct jwks_source {
    atomic_int refs;
    char *url;
    struct tls_cell tls;
    int64_t refresh_ms;
    struct refresher *refresher; /* frees the source */

    struct mutex lock; /* of what follows */
    struct jwks *keys;
    int64_t next_request_ms; /* monotonic */
};

static const char *option_of(const void *from, const char *name) {
    return from ? jaas_option(from, NULL, name) : NULL;
}

static int open_tls(struct jwks_source *s, const struct jaas *jaas, struct strbuf *error) {
    struct tls_settings settings;
    struct tls_context context = {0};
    tls_settings_of_https(&settings, option_of, jaas);
    int err =
        strncasecmp(s->url, "https:", 6) != 0 ? 0 : tls_context_open(&settings, TLS_CLIENT, &context, error);
    tls_settings_free(&settings);
    tls_cell_init(&s->tls, &context);
    return err;
}

/* Otherwise the only sign would be that tokens are refused. It is said once for each change. */
static void warn_of_missing_keys(const struct jwks_source *s, const struct jwks *keys) {
    size_t usable = jwks_usable(keys), unusable = jwks_unusable(keys);
    if (s->keys && usable == jwks_usable(s->keys) && unusable == jwks_unusable(s->keys)) return;

    if (unusable)
        LOG_WARN(
            "server",
            "%s: %zu of %zu keys cannot be used: a key needs kty RSA (2048 bits or more), EC, OKP or oct, "
            "the members of that type, and an x5c only if that is its own certificate",
            s->url, unusable, usable + unusable);
    else if (!usable)
        LOG_WARN("server", "%s has no key for signatures, so every token is refused", s->url);
}

static int load_keys(struct jwks_source *s, struct strbuf *error) {
    struct web_question q = {.url = s->url, .tls = &s->tls, .timeout_ms = TIMEOUT_MS, .as_java = true};
    struct strbuf text, why;
    struct jwks *keys = NULL;
    strbuf_init(&text, ANSWER_MAX);
    strbuf_init(&why, SENTENCE_MAX);

    int err = web_fetch(&q, &text, error);
    if (!err && jwks_parse(strbuf_str(&text), text.len, &keys, &why)) {
        strbuf_addf(error, "%s %s", s->url, strbuf_str(&why));
        err = OE_MALFORMED;
    }
    if (text.s) explicit_bzero(text.s, text.len); /* it may have shared secrets */
    strbuf_free(&text);
    strbuf_free(&why);
    if (err) return err;

    warn_of_missing_keys(s, keys);
    if (jwks_has_secret(keys) && !web_is_file(s->url))
        LOG_WARN("server",
                 "%s has a shared secret (kty oct): whoever can read it there can log in as any user",
                 s->url);
    mutex_lock(&s->lock);
    struct jwks *before = s->keys;
    s->keys = keys;
    mutex_unlock(&s->lock);
    jwks_unref(before);
    return 0;
}

static int64_t reload(void *source) { /* the refresher's thread */
    struct jwks_source *s = source;
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int err = load_keys(s, &error);
    if (err)
        LOG_LIMITED(LOG_WARN, "server",
                    "the keys of sasl.oauthbearer.jwks.endpoint.url could not be reloaded, and stay as they "
                    "were: %s",
                    strbuf_str(&error));
    strbuf_free(&error);
    return err ? err : s->refresh_ms;
}

static void source_free(void *source) {
    struct jwks_source *s = source;
    jwks_unref(s->keys);
    tls_cell_free(&s->tls);
    mutex_destroy(&s->lock);
    free(s->url);
    free(s);
}

static int start_reloading(struct jwks_source *s, struct strbuf *error) {
    static const struct refresher_kind kind = {"jwks", reload, source_free};
    if (web_is_file(s->url)) {
        s->refresh_ms = FILE_MS;
        if (load_keys(s, error)) return OE_INVALID;
    } else if (strncasecmp(s->url, "https://", 8) != 0 && strncasecmp(s->url, "http://", 7) != 0) {
        strbuf_addf(error, "%s does not begin with https://, http:// or file:", s->url);
        return OE_INVALID;
    }

    s->refresher = refresher_start(&kind, s);
    if (!s->refresher) strbuf_addf(error, "no thread could be started to load %s", s->url);
    return s->refresher ? 0 : OE_INVALID;
}

int jwks_source_open(const char *url, int64_t refresh_ms, const struct jaas *jaas, struct jwks_source **out,
                     struct strbuf *error) {
    struct jwks_source *s = xcalloc(1, sizeof *s);
    atomic_init(&s->refs, 1);
    s->url = xstrdup(url);
    s->refresh_ms = refresh_ms < REFRESH_LEAST_MS ? REFRESH_LEAST_MS : refresh_ms;
    mutex_init(&s->lock);

    int err = open_tls(s, jaas, error);
    if (!err) err = start_reloading(s, error);
    if (err) source_free(s);
    *out = err ? NULL : s;
    return err;
}

struct jwks_source *jwks_source_ref(struct jwks_source *s) {
    atomic_fetch_add(&s->refs, 1);
    return s;
}

void jwks_source_unref(struct jwks_source *s) {
    if (s && atomic_fetch_sub(&s->refs, 1) == 1) refresher_stop(s->refresher);
}

struct jwks *jwks_source_keys(struct jwks_source *s) {
    mutex_lock(&s->lock);
    struct jwks *keys = jwks_ref(s->keys);
    mutex_unlock(&s->lock);
    return keys;
}

bool jwks_source_request(struct jwks_source *s) {
    int64_t now = clock_mono_ms();
    mutex_lock(&s->lock);
    bool pending = refresher_is_pending(s->refresher);
    if (!pending && now >= s->next_request_ms) {
        /* Without keys nobody gets in, and a file costs little: neither has to wait a minute. */
        s->next_request_ms = now + (s->keys && !web_is_file(s->url) ? REQUEST_EVERY_MS : FILE_MS);
        refresher_request(s->refresher);
        pending = true;
    }
    mutex_unlock(&s->lock);
    return pending;
}

void jwks_source_wait(struct jwks_source *s, int64_t asked_ms) {
    refresher_wait(s->refresher, (int)(asked_ms + TIMEOUT_MS - clock_mono_ms()));
}
