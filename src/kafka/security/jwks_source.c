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
#include "kafka/security/https.h"
#include "kafka/security/jvm.h"
#include "kafka/security/jwks.h"
#include "kafka/security/refresher.h"

enum {
    SENTENCE_MAX = 8 << 10,
    TIMEOUT_MS = 10000,
    REQUEST_EVERY_MS = 60000, /* unknown keys cause at most one reload a minute, whoever sends the tokens */
    FILE_MS = 1000,
    REFRESH_LEAST_MS = 100,
};

struct jwks_source {
    atomic_int refs;
    char *url, *shown_url;
    struct http_client *http;
    int64_t refresh_ms, pause_ms, expiry_ms;
    struct refresher *refresher; /* frees the source */

    struct mutex lock; /* guards the fields below */
    struct jwks *keys;
    int64_t loaded_ms, next_request_ms; /* monotonic */
};

/* An http:// address needs TLS only if it redirects, so for it wrong settings are no error yet. */
static int enable_https(struct jwks_source *s, const struct jaas *jaas, struct strbuf *error) {
    if (url_is_https(s->url)) return https_enable_for_provider(s->http, jaas, error);

    struct strbuf ignored;
    strbuf_init(&ignored, SENTENCE_MAX);
    if (!url_is_file(s->url)) https_enable_for_provider(s->http, jaas, &ignored);
    strbuf_free(&ignored);
    return 0;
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
            s->shown_url, unusable, usable + unusable);
    else if (!usable)
        LOG_WARN("server", "%s has no key for signatures, so every token is refused", s->shown_url);
}

/* *retry_after_ms: how long the provider wants to be left alone, or 0. */
static int load_keys(struct jwks_source *s, int *retry_after_ms, struct strbuf *error) {
    struct http_response response;
    struct strbuf why;
    struct jwks *keys = NULL;
    strbuf_init(&why, SENTENCE_MAX);

    int err = http_fetch(s->http, &(struct http_request){s->url, .timeout_ms = TIMEOUT_MS}, &response, error);
    if (!err && jwks_parse(strbuf_str(&response.body), response.body.len, &keys, &why)) {
        strbuf_addf(error, "%s %s", s->shown_url, strbuf_str(&why));
        err = OE_MALFORMED;
    }
    *retry_after_ms = response.retry_after_ms;
    http_response_free(&response);
    strbuf_free(&why);
    if (err) return err;

    warn_of_missing_keys(s, keys);
    if (jwks_has_secret(keys) && !url_is_file(s->url))
        LOG_WARN("server",
                 "%s has a shared secret (kty oct): whoever can read it there can log in as any user",
                 s->shown_url);
    mutex_lock(&s->lock);
    struct jwks *before = s->keys;
    s->keys = keys;
    s->loaded_ms = clock_mono_ms();
    mutex_unlock(&s->lock);
    jwks_unref(before);
    return 0;
}

static int64_t reload(void *source) { /* the refresher's thread */
    struct jwks_source *s = source;
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    int retry_after_ms;
    int err = load_keys(s, &retry_after_ms, &error);
    if (err)
        LOG_LIMITED(LOG_WARN, "server",
                    "the identity provider's keys could not be reloaded, and stay as they were: %s",
                    strbuf_str(&error));
    strbuf_free(&error);
    if (!retry_after_ms) return err ? err : s->refresh_ms;

    /* Tokens with unknown keys must not cause a request before that time either. */
    int64_t retry_ms = clock_mono_ms() + retry_after_ms;
    mutex_lock(&s->lock);
    if (s->next_request_ms < retry_ms) s->next_request_ms = retry_ms;
    mutex_unlock(&s->lock);
    return retry_after_ms;
}

static void source_free(void *source) {
    struct jwks_source *s = source;
    jwks_unref(s->keys);
    http_client_free(s->http);
    mutex_destroy(&s->lock);
    free(s->url);
    free(s->shown_url);
    free(s);
}

static int start_reloading(struct jwks_source *s, struct strbuf *error) {
    static const struct refresher_kind kind = {"jwks", reload, source_free};
    if (url_is_file(s->url)) {
        int unused;
        s->refresh_ms = FILE_MS;
        if (load_keys(s, &unused, error)) return OE_INVALID;
    } else if (!url_is_https(s->url) && strncasecmp(s->url, "http://", 7) != 0) {
        strbuf_addf(error, "%s does not begin with https://, http:// or file:", s->shown_url);
        return OE_INVALID;
    }

    s->refresher = refresher_start(&kind, s);
    if (!s->refresher) strbuf_addf(error, "no thread could be started to load %s", s->shown_url);
    return s->refresher ? 0 : OE_INVALID;
}

int jwks_source_open(const struct jwks_options *options, const struct jaas *jaas, struct jwks_source **out,
                     struct strbuf *error) {
    struct jwks_source *s = xcalloc(1, sizeof *s);
    atomic_init(&s->refs, 1);
    s->url = xstrdup(options->url);
    s->shown_url = url_without_login(options->url);
    s->refresh_ms = options->refresh_ms < REFRESH_LEAST_MS ? REFRESH_LEAST_MS : options->refresh_ms;
    s->pause_ms = options->pause_ms ?: REQUEST_EVERY_MS;
    s->expiry_ms = options->expiry_ms;
    s->http = http_client_create(jvm_proxy_for);
    mutex_init(&s->lock);

    int err = enable_https(s, jaas, error);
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
    bool has_expired = s->expiry_ms && clock_mono_ms() - s->loaded_ms > s->expiry_ms;
    struct jwks *keys = has_expired ? NULL : jwks_ref(s->keys);
    mutex_unlock(&s->lock);
    return keys;
}

bool jwks_source_request(struct jwks_source *s) {
    int64_t now = clock_mono_ms();
    mutex_lock(&s->lock);
    bool pending = refresher_is_pending(s->refresher);
    if (!pending && now >= s->next_request_ms) {
        /* Without keys nobody gets in, and a file costs little: neither has to wait a minute. */
        s->next_request_ms = now + (s->keys && !url_is_file(s->url) ? s->pause_ms : FILE_MS);
        refresher_request(s->refresher);
        pending = true;
    }
    mutex_unlock(&s->lock);
    return pending;
}

void jwks_source_wait(struct jwks_source *s, int64_t asked_ms) {
    refresher_wait(s->refresher, (int)(asked_ms + TIMEOUT_MS - clock_mono_ms()));
}
