#include "kafka/security/revocation.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/http_client.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/security/jvm.h"
#include "kafka/security/pem.h"
#include "kafka/security/refresher.h"

enum {
    LIST_MAX = 32 << 20,
    POINTS_MAX = 64, /* each has a thread */
    SENTENCE_MAX = 8 << 10,
    FIRST_WAIT_MS = 5000,
    TIMEOUT_MS = 30000,
    REFRESH_MS = 30000, /* as in Java, and a second more for every 10 kB, so that large lists cost little */
    BYTES_PER_MS = 10,
    FILE_MS = 1000,
};

/* One distribution point. */
struct point {
    struct point *next;
    char *url;
    struct http_client *http;
    int64_t first_by_ms;         /* monotonic: until when a handshake waits for the first list */
    struct refresher *refresher; /* frees the point */
    int users;                   /* with the lock of all points; it is not evicted while it has any */

    struct mutex lock;
    X509_CRL *list; /* NULL: none could be had yet */
};

struct revocation {
    atomic_int refs;
    struct mutex lock;
    struct point *points; /* the most recently used first */
    int n;
};

int revocation_parse(const char *bytes, size_t n, STACK_OF(X509_CRL) * lists) {
    int before = sk_X509_CRL_num(lists);
    const uint8_t *der = (const uint8_t *)bytes;
    X509_CRL *list = d2i_X509_CRL(NULL, &der, (long)n);
    if (list) sk_X509_CRL_push(lists, list);

    struct pem_block block;
    for (bool is_pem = !list; is_pem && !pem_next(&bytes, &block);) {
        der = block.der;
        list = strcmp(block.name, "X509 CRL") != 0 ? NULL : d2i_X509_CRL(NULL, &der, (long)block.n);
        if (list) sk_X509_CRL_push(lists, list);
        OPENSSL_clear_free(block.der, block.n);
    }
    ERR_clear_error();
    return sk_X509_CRL_num(lists) - before;
}

/* ---- one distribution point ---- */

/* NULL with a sentence in *error. A list is signed, so the certificate of an https server is not checked. */
static X509_CRL *fetch_list(const struct point *p, struct http_response *response, struct strbuf *error) {
    struct http_request request = {p->url, .timeout_ms = TIMEOUT_MS, .response_max = LIST_MAX,
                                   .trusts_anybody = true};
    if (http_fetch(p->http, &request, response, error)) return NULL;

    STACK_OF(X509_CRL) *lists = sk_X509_CRL_new_null();
    if (!revocation_parse(strbuf_str(&response->body), response->body.len, lists))
        strbuf_addf(error, "%s is not a revocation list", p->url);
    X509_CRL *list = sk_X509_CRL_shift(lists);
    sk_X509_CRL_pop_free(lists, X509_CRL_free);
    return list;
}

/* An older list would let in again those who were revoked since. One from the future is not believed. */
static bool is_newer(const X509_CRL *list, const X509_CRL *than) {
    const ASN1_TIME *issued = X509_CRL_get0_lastUpdate(list);
    return X509_cmp_current_time(issued) < 0 && ASN1_TIME_compare(issued, X509_CRL_get0_lastUpdate(than)) > 0;
}

static int64_t reload(void *point) { /* the refresher's thread, which alone changes p->list */
    struct point *p = point;
    struct strbuf error;
    struct http_response response;
    strbuf_init(&error, SENTENCE_MAX);

    X509_CRL *list = fetch_list(p, &response, &error);
    size_t size = response.body.len;
    http_response_free(&response);
    if (!list)
        LOG_LIMITED(LOG_WARN, "server", "a revocation list could not be loaded: %s", strbuf_str(&error));
    strbuf_free(&error);
    if (!list) return response.retry_after_ms ?: OE_CLOSED;

    X509_CRL *unused = list;
    if (!p->list || !is_newer(p->list, list)) {
        mutex_lock(&p->lock);
        unused = p->list;
        p->list = list;
        mutex_unlock(&p->lock);
    }
    X509_CRL_free(unused);
    return (url_is_file(p->url) ? FILE_MS : REFRESH_MS) + (int64_t)size / BYTES_PER_MS;
}

static void point_free(void *point) {
    struct point *p = point;
    X509_CRL_free(p->list);
    mutex_destroy(&p->lock);
    http_client_free(p->http);
    free(p->url);
    free(p);
}

static struct point *point_start(const char *url) {
    static const struct refresher_kind kind = {"revocation", reload, point_free};
    struct point *p = xcalloc(1, sizeof *p);
    p->url = xstrdup(url);
    p->http = http_client_create(jvm_proxy_for);
    p->first_by_ms = clock_mono_ms() + FIRST_WAIT_MS;
    mutex_init(&p->lock);

    p->refresher = refresher_start(&kind, p);
    if (p->refresher) return p;
    point_free(p);
    return NULL;
}

static bool point_is_awaited(struct point *p) {
    return clock_mono_ms() < p->first_by_ms && refresher_is_pending(p->refresher);
}

static void point_add_list(struct point *p, STACK_OF(X509_CRL) * lists) {
    refresher_wait(p->refresher,
                   (int)(p->first_by_ms > clock_mono_ms() ? p->first_by_ms - clock_mono_ms() : 0));
    mutex_lock(&p->lock);
    if (p->list && sk_X509_CRL_push(lists, p->list)) X509_CRL_up_ref(p->list);
    mutex_unlock(&p->lock);
}

/* ---- all of them ---- */

struct revocation *revocation_create(void) {
    struct revocation *r = xcalloc(1, sizeof *r);
    atomic_init(&r->refs, 1);
    mutex_init(&r->lock);
    return r;
}

struct revocation *revocation_ref(struct revocation *r) {
    atomic_fetch_add(&r->refs, 1);
    return r;
}

void revocation_unref(struct revocation *r) {
    if (!r || atomic_fetch_sub(&r->refs, 1) != 1) return;
    for (struct point *p = r->points, *next; p; p = next) {
        next = p->next;
        refresher_stop(p->refresher);
    }
    mutex_destroy(&r->lock);
    free(r);
}

/* With the lock. Authorities change their addresses over the years, so the least recently used one goes. */
static bool make_room(struct revocation *r) {
    if (r->n < POINTS_MAX) return true;

    struct point **oldest = NULL;
    for (struct point **at = &r->points; *at; at = &(*at)->next)
        if (!(*at)->users) oldest = at;
    if (!oldest) return false;

    struct point *evicted = *oldest;
    *oldest = evicted->next;
    r->n--;
    refresher_stop(evicted->refresher);
    return true;
}

/* Starts the point if it is new. Give it back with release_point. NULL: it cannot be used. */
static struct point *take_point(struct revocation *r, const GENERAL_NAME *name) {
    if (name->type != GEN_URI) return NULL;
    const char *url = (const char *)ASN1_STRING_get0_data(name->d.uniformResourceIdentifier);
    for (const char *c = url; *c; c++)
        if (*c <= ' ' || *c > '~') return NULL;
    if (strncasecmp(url, "http", 4) != 0 && !url_is_file(url)) return NULL; /* ldap */

    mutex_lock(&r->lock);
    struct point **at = &r->points;
    while (*at && strcmp((*at)->url, url) != 0) at = &(*at)->next;
    struct point *p = *at;
    if (p)
        *at = p->next;
    else if (make_room(r) && (p = point_start(url)))
        r->n++;

    if (p) {
        p->users++;
        p->next = r->points;
        r->points = p;
    }
    mutex_unlock(&r->lock);

    if (!p) LOG_LIMITED(LOG_WARN, "server", "the revocation list %s is not loaded: there are too many", url);
    return p;
}

static void release_point(struct revocation *r, struct point *p) {
    mutex_lock(&r->lock);
    p->users--;
    mutex_unlock(&r->lock);
}

/* lists NULL: it does not wait. Returns as revocation_prepare does. */
static bool visit_points(struct revocation *r, const X509 *certificate, STACK_OF(X509_CRL) * lists) {
    bool is_ready = true;
    CRL_DIST_POINTS *named = X509_get_ext_d2i(certificate, NID_crl_distribution_points, NULL, NULL);
    for (int i = 0; i < sk_DIST_POINT_num(named); i++) {
        const DIST_POINT_NAME *point = sk_DIST_POINT_value(named, i)->distpoint;
        const GENERAL_NAMES *names = point && point->type == 0 ? point->name.fullname : NULL;

        for (int k = 0; k < sk_GENERAL_NAME_num(names); k++) {
            struct point *p = take_point(r, sk_GENERAL_NAME_value(names, k));
            if (!p) continue;
            if (lists) point_add_list(p, lists);
            is_ready &= !point_is_awaited(p);
            release_point(r, p);
        }
    }
    CRL_DIST_POINTS_free(named);
    return is_ready;
}

bool revocation_prepare(struct revocation *r, const X509 *certificate) {
    return visit_points(r, certificate, NULL);
}

void revocation_lists_of(struct revocation *r, const X509 *certificate, STACK_OF(X509_CRL) * lists) {
    visit_points(r, certificate, lists);
}
