/* Every HTTP request that ottla makes, by libcurl. A client keeps its connections between requests, and may
 * be used by several threads at once. It costs nothing before its first request. Not for loops, because it
 * blocks, and not for simulations. */
#ifndef OTTLA_BASE_IO_NET_HTTP_CLIENT_H
#define OTTLA_BASE_IO_NET_HTTP_CLIENT_H

#include <stdatomic.h>
#include <stdbool.h>

#include "base/strbuf.h"

struct http_call;
struct http_client;
struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct wait;

enum { HTTP_HEADERS = 24, HTTP_ADDRESSES = 8, HTTP_RETRY_AFTER_MAX_MS = 60000 };

/* Chooses the way to a host, as a text that the caller frees: a proxy's URL, or "" for none. NULL leaves it
 * to the environment (http_proxy, https_proxy, all_proxy, no_proxy), which never applies to loopback. */
typedef char *http_proxy_rule(const char *host, bool is_https);
http_proxy_rule http_no_proxy;

/* Embedded in what knows the keys and whom to trust (kafka/security/https.h). */
struct http_tls {
    /* Sets up the context of one new connection, with the check of the host's name. Any thread. */
    bool (*configure)(const struct http_tls *tls, struct ssl_ctx_st *context, const char *host);
    void (*free)(struct http_tls *tls);
};

/* A proxy that speaks plain HTTP. Requests to https:// pass through it in a tunnel. */
struct http_proxy {
    char *host; /* NULL: there is none */
    int port;
    const char *user, *password; /* user NULL: no login */
};

/* Embedded in what limits a client whose URLs come from users. */
struct http_guard {
    /* Before each request: the numeric addresses at which the URL's host may be reached. Returns how many
     * there are, or the request's error with a line in *why. All texts stay valid until the next call. */
    int (*resolve)(struct http_guard *guard, const char *host, int port,
                   const char *addresses[HTTP_ADDRESSES], const char **why);
    const atomic_bool *is_cancelled; /* once it is set, requests end with OE_CLOSED within 250 ms */
    /* With a proxy, `resolve` is asked about the proxy, and the guard's owner must check the URL's host. */
    struct http_proxy proxy;
};

/* Embedded in what has a body that is not in memory. */
struct http_source {
    /* Copies len bytes of it from `at` on, perhaps more than once. false ends the request. */
    bool (*read)(struct http_source *source, size_t at, void *to, size_t len);
};

struct http_request {
    const char *url;    /* http://… or https://…; any other is an error */
    const char *method; /* NULL: POST with a body, GET without */
    struct http_header {
        const char *name, *value; /* without a value it is not sent */
    } headers[HTTP_HEADERS];
    const char *body; /* NULL: none. It must live until the request has ended. */
    size_t body_len;
    struct http_source *source; /* in the place of `body`, for a PUT of body_len bytes. Or NULL. */

    int timeout_ms;      /* for all of it */
    int connect_ms;      /* for connecting, and for a host that takes no more bytes; 0: timeout_ms */
    size_t response_max; /* bytes of the response's body; 0: 1 MiB */
    bool trusts_anybody; /* the server's certificate is not checked: for what has a signature of its own */
    /* A header that may give the body's length in the place of Content-Length. The response is then complete
     * after so many bytes, while the server waits for http_call_acknowledge. Or NULL. */
    const char *length_header;
    /* A header of the response whose value is appended to *kept_value. Or NULL. Both outlive the request. */
    const char *kept_header;
    struct strbuf *kept_value;

    /* For transfers of any size. Each may be 0 or NULL; what they point to outlives the request. */
    int stall_ms;                    /* it fails when no byte has moved for so long */
    const atomic_bool *is_cancelled; /* as that of a guard */
    struct strbuf *header_lines;     /* gets all of the response's, as they came */
    void *into;                      /* takes the body of a 2xx response; a longer one fills it, and fails */
    size_t into_max;
};

/* After an error it has what came before that. */
struct http_response {
    int status; /* 0: none has come. Interim responses (1xx) are skipped. */
    struct strbuf body;
    size_t into_len; /* bytes that went to the request's `into` */
    char content_type[64];
    int retry_after_ms;    /* what a 429 or 503 asks for, up to HTTP_RETRY_AFTER_MAX_MS; or 0 */
    int64_t asked_pause_s; /* Retry-After with any status, and without a limit; or 0 */
    bool was_sent;         /* false: the server cannot have seen the request */
};
/* Wipes the body, which may hold a secret. */
void http_response_free(struct http_response *response);

/* proxy_rule NULL: the environment decides. */
struct http_client *http_client_create(http_proxy_rule *proxy_rule);
/* Takes over tls. At most once, and before the first request to https://, which fails without it. */
void http_client_set_tls(struct http_client *client, struct http_tls *tls);
/* Before the first request. The client then connects only to the guard's addresses, and ignores its proxy
 * rule. It is for one thread, and borrows the guard. */
void http_client_set_guard(struct http_client *client, struct http_guard *guard);
/* After all of its requests have ended. NULL is allowed. */
void http_client_free(struct http_client *client);

bool url_is_https(const char *url);
bool url_is_file(const char *url);
/* Where a request to it goes. The caller frees the host. NULL: it is no valid http:// or https:// URL. */
char *url_host(const char *url, int *port);
/* Appends the text with %XX for all but letters, digits, "-._~" and the characters of `kept`. */
void url_add_encoded(struct strbuf *out, const char *text, size_t len, const char *kept);
/* For messages: without "name:password@" before the host. The caller frees it. */
char *url_without_login(const char *url);

/* Follows no redirect. Returns 0 for a complete response of any status. Otherwise there is one line in *error
 * that begins with the URL: OE_NOTFOUND if nothing listens there, the guard's error, or else OE_CLOSED. The
 * caller frees *response in either case. */
int http_send(struct http_client *client, const struct http_request *request, struct http_response *response,
              struct strbuf *error);
/* The same for a document, so any status but 200 is an error. It also reads a file: URL. It follows up to
 * five redirects, but none from https to http. The request's method, headers and body are not used, so no
 * credentials reach another host. */
int http_fetch(struct http_client *client, const struct http_request *request, struct http_response *response,
               struct strbuf *error);

/* ---- http_send in steps, for those who wait without a thread; one thread at a time ---- */

/* *response must live as long as the call. */
struct http_call *http_call_begin(struct http_client *client, const struct http_request *request,
                                  struct http_response *response);
/* Blocks only to connect and to send. OE_AGAIN: call it again after *wait, which is valid until then.
 * Otherwise the call is over, with the results of http_send. */
int http_call_step(struct http_call *call, struct wait *wait, struct strbuf *error);
/* Sends one byte to a server that has answered with the length_header, and otherwise nothing. */
void http_call_acknowledge(struct http_call *call, char byte);
/* At any time: a call that is not over is cancelled. NULL is allowed. */
void http_call_end(struct http_call *call);

#endif
