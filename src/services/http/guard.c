#include "services/http/guard.h"

#include <string.h>

#include "base/io/socket.h"

const struct web_header guard_headers[] = {
    {"Content-Security-Policy",
     "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-store"},
    {0}};

/* "[::1]:8080" -> "::1", "localhost:8080" -> "localhost" */
static bool name_of(const char *host, char *name, size_t size) {
    bool bracketed = *host == '[';
    size_t n = strcspn(host + bracketed, bracketed ? "]" : ":");
    if (!n || n >= size) return false;
    memcpy(name, host + bracketed, n);
    name[n] = 0;
    return true;
}

static bool is_own(const struct guard *g, const char *host) {
    enum { NAME = 256 };
    char name[NAME];
    uint8_t bytes[16];
    if (!name_of(host, name, sizeof name)) return false;
    /* an address cannot be made to mean another machine */
    if (socket_address_bytes(name, bytes) || !strcasecmp(name, "localhost")) return true;
    for (int i = 0; i < g->n; i++)
        if (!strcasecmp(g->names[i], name)) return true;
    return false;
}

/* Is the URL, or the origin, one of this host's? */
static bool is_from(const char *url, const char *host) {
    const char *at = strstr(url, "://");
    size_t n = strlen(host);
    return at && !strncasecmp(at + 3, host, n) && (!at[3 + n] || at[3 + n] == '/');
}

static bool is_own_page(const struct guard_request *r, const char *url) {
    return is_from(url, r->host) || (r->public_host && is_from(url, r->public_host));
}

static bool is_equal(const char *header, const char *value) { return header && !strcmp(header, value); }

/* "none": the user has typed the address. */
static bool is_foreign(const struct guard_request *r) {
    if (r->origin && !is_own_page(r, r->origin)) return true;
    return r->fetch_site && !is_equal(r->fetch_site, "same-origin") && !is_equal(r->fetch_site, "none");
}

/* Over plain HTTP to another machine, a browser says nothing about a GET but Referer, and a page can suppress
 * that. Only a script of our own origin can add X-Requested-With. */
static bool may_be_foreign(const struct guard_request *r) {
    bool is_browser = r->user_agent && !strncmp(r->user_agent, "Mozilla/", strlen("Mozilla/")) && r->language;
    if (r->origin || r->fetch_site) return is_foreign(r);
    return r->referer ? !is_own_page(r, r->referer) : is_browser && !r->requested_with;
}

const char *guard_refuses_host(const struct guard *g, const char *host) {
    if (!host) return "the header Host is missing";
    return is_own(g, host) ? NULL
                           : "this server is not known by that host name; `ottla web --name NAME` adds one";
}

const char *guard_refuses_page(const struct guard_request *r, enum web_method method, bool consumes) {
    if (method != WEB_GET)
        return is_foreign(r) ? "a page from another site may not change anything here" : NULL;
    if (consumes) return may_be_foreign(r) ? "a page from another site may not consume records" : NULL;

    bool follows_link = is_equal(r->fetch_destination, "document");
    return is_foreign(r) && !follows_link ? "a page from another site may only link to this server" : NULL;
}

void guard_write_headers(const struct web_request *q, struct strbuf *out) {
    for (const struct web_header *h = guard_headers; h->name; h++)
        strbuf_addf(out, "%s: %s\r\n", h->name, h->value);
    for (int i = 0; i < WEB_HEADERS && q->headers[i].name; i++)
        strbuf_addf(out, "%s: %s\r\n", q->headers[i].name, q->headers[i].value);
}
