/* A call borrows a session, which is one of libcurl's multi handles with the connections that it keeps. So no
 * two threads share anything of libcurl's.
 *
 * The program has libcurl without the libraries for what it never uses (gen/curl_absent.py): other schemes,
 * HTTP/2, cookies, Kerberos. Do not turn one of these on without linking its library. */
#include "base/io/net/http_client.h"

#include <curl/curl.h>
#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/charset.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/io/waiting.h"
#include "base/mem.h"

enum {
    RESPONSE_MAX = 1 << 20,
    HEADERS_MAX = 256 << 10, /* bytes of a response's headers, with those of interim responses */
    REDIRECTS_MAX = 5,
    IDLE_SESSIONS_MAX = 8,
    CANCEL_CHECK_MS = 250,
    TRANSFER_BUFFER = 256 << 10, /* bytes, for a source or `into` */
    SOCKETS_MAX = 8,             /* per call: a name lookup, and an attempt for each address family */
    CONNECTION_SECONDS = 300,    /* an older one is not used again, so that certificates are rechecked */
};

struct session {
    struct session *next;
    CURLM *multi;
    struct pollfd sockets[SOCKETS_MAX]; /* what libcurl waits for */
    int sockets_n;
};

struct http_client {
    http_proxy_rule *proxy_rule;
    struct http_tls *tls;
    struct http_guard *guard;

    struct mutex lock; /* guards the fields below */
    struct session *idle;
    int idle_n;
};

struct http_call {
    struct http_client *client;
    struct http_response *response;
    char *url, *host; /* the URL without a login */
    int port, connect_ms;
    int64_t deadline_ms; /* monotonic */
    const char *refusal; /* why it has not begun, or NULL */

    const char *addresses[HTTP_ADDRESSES];
    int addresses_n; /* what the guard has returned */

    struct session *session;
    CURL *easy;
    CURLU *parsed_url;
    struct curl_slist *headers, *resolved;
    char curl_error[CURL_ERROR_SIZE];
    int wait_fds[SOCKETS_MAX];

    size_t header_bytes;
    const char *length_header, *kept_header;
    struct strbuf *kept_value;
    int64_t announced_len; /* by that header; -1: it has not come */

    struct http_source *source;
    size_t source_at, source_len;
    char *into;
    size_t into_max;
    struct strbuf *header_lines;
    const atomic_bool *is_cancelled;
    int stall_ms;
    int64_t moved, moved_ms; /* bytes in both directions, and since when it has been so many */
};

bool url_is_https(const char *url) { return !strncasecmp(url, "https://", 8); }

bool url_is_file(const char *url) { return !strncasecmp(url, "file:", 5); }

char *url_without_login(const char *url) {
    const char *slashes = strstr(url, "://");
    const char *host = slashes ? slashes + 3 : url;
    const char *at = memrchr(host, '@', strcspn(host, "/?#"));
    return xasprintf("%.*s%s", (int)(host - url), url, at ? at + 1 : host);
}

void url_add_encoded(struct strbuf *out, const char *text, size_t len, const char *kept) {
    for (size_t i = 0; i < len; i++) {
        char c = text[i];
        bool is_plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (is_plain || (c && (strchr("-._~", c) || strchr(kept, c))))
            strbuf_add(out, &c, 1);
        else
            strbuf_addf(out, "%%%02X", (unsigned char)c);
    }
}

char *http_no_proxy(const char *host, bool is_https) { return xstrdup(""); }

void http_response_free(struct http_response *response) {
    if (response->body.s) explicit_bzero(response->body.s, response->body.len);
    strbuf_free(&response->body);
}

/* ---- libcurl's memory, which holds copies of passwords and tokens ---- */

static void wipe_and_free(void *p) {
    if (p) explicit_bzero(p, malloc_usable_size(p));
    free(p);
}

static void *wipe_and_realloc(void *p, size_t n) {
    void *moved = malloc(n);
    if (!moved || !p) return moved;

    size_t had = malloc_usable_size(p);
    memcpy(moved, p, had < n ? had : n);
    wipe_and_free(p);
    return moved;
}

/* Only the first call does anything. */
static void start_curl(void) {
    if (curl_global_init_mem(CURL_GLOBAL_DEFAULT, malloc, wipe_and_free, wipe_and_realloc, strdup, calloc))
        abort();
}

/* ---- sessions ---- */

static int on_socket_change(CURL *easy, curl_socket_t fd, int what, void *arg, void *unused) {
    struct session *s = arg;
    int i = 0;
    while (i < s->sockets_n && s->sockets[i].fd != fd) i++;

    if (what == CURL_POLL_REMOVE) {
        if (i < s->sockets_n) s->sockets[i] = s->sockets[--s->sockets_n];
    } else if (i < SOCKETS_MAX) {
        if (i == s->sockets_n) s->sockets_n++;
        s->sockets[i] = (struct pollfd){.fd = fd};
        if (what & CURL_POLL_IN) s->sockets[i].events |= POLLIN;
        if (what & CURL_POLL_OUT) s->sockets[i].events |= POLLOUT;
    }
    return 0;
}

static void session_free(struct session *s) {
    curl_multi_cleanup(s->multi);
    free(s);
}

static struct session *borrow_session(struct http_client *client) {
    mutex_lock(&client->lock);
    struct session *s = client->idle;
    if (s) {
        client->idle = s->next;
        client->idle_n--;
    }
    mutex_unlock(&client->lock);
    if (s) return s;

    start_curl();
    s = xcalloc(1, sizeof *s);
    s->multi = curl_multi_init();
    if (!s->multi) abort();
    curl_multi_setopt(s->multi, CURLMOPT_SOCKETFUNCTION, on_socket_change);
    curl_multi_setopt(s->multi, CURLMOPT_SOCKETDATA, s);
    return s;
}

static void return_session(struct http_client *client, struct session *s) {
    mutex_lock(&client->lock);
    bool is_kept = client->idle_n < IDLE_SESSIONS_MAX;
    if (is_kept) {
        s->next = client->idle;
        client->idle = s;
        client->idle_n++;
    }
    mutex_unlock(&client->lock);

    if (!is_kept) session_free(s);
}

/* Milliseconds until libcurl has something to do without a socket, or until that monotonic time. */
static int session_timeout_ms(const struct session *s, int64_t until_ms) {
    int64_t left_ms = until_ms - clock_mono_ms();
    long due_ms = -1;
    curl_multi_timeout(s->multi, &due_ms);

    if (due_ms >= 0 && due_ms < left_ms) return (int)due_ms;
    return left_ms > 0 ? (int)left_ms : 0;
}

/* Waits for the sockets, and lets libcurl do what is due. Returns whether any of them was ready. */
static bool session_run(struct session *s, int timeout_ms) {
    struct pollfd sockets[SOCKETS_MAX]; /* a copy, because libcurl changes the list meanwhile */
    int n = s->sockets_n, running;
    memcpy(sockets, s->sockets, sizeof sockets);
    bool any_ready = poll(sockets, (nfds_t)n, timeout_ms) > 0;

    for (int i = 0; any_ready && i < n; i++)
        if (sockets[i].revents) curl_multi_socket_action(s->multi, sockets[i].fd, 0, &running);
    curl_multi_socket_action(s->multi, CURL_SOCKET_TIMEOUT, 0, &running);
    return any_ready;
}

static bool session_waits_to_write(const struct session *s) {
    for (int i = 0; i < s->sockets_n; i++)
        if (s->sockets[i].events & POLLOUT) return true;
    return false;
}

struct http_client *http_client_create(http_proxy_rule *proxy_rule) {
    struct http_client *client = xcalloc(1, sizeof *client);
    client->proxy_rule = proxy_rule;
    mutex_init(&client->lock);
    return client;
}

void http_client_set_tls(struct http_client *client, struct http_tls *tls) { client->tls = tls; }

void http_client_set_guard(struct http_client *client, struct http_guard *guard) {
    client->guard = guard;
    client->proxy_rule = http_no_proxy;
}

void http_client_free(struct http_client *client) {
    if (!client) return;

    while (client->idle) session_free(borrow_session(client));
    if (client->tls) client->tls->free(client->tls);
    mutex_destroy(&client->lock);
    free(client);
}

/* ---- libcurl's callbacks during a call ---- */

static bool is_guards_address(const struct http_call *call, const struct sockaddr *address) {
    struct socket_peer peer;
    uint8_t tried[16], allowed[16];
    socket_peer_unpack(address, &peer);
    size_t len = socket_address_bytes(peer.host, tried);

    for (int i = 0; len && i < call->addresses_n; i++)
        if (socket_address_bytes(call->addresses[i], allowed) == len && !memcmp(tried, allowed, len))
            return true;
    return false;
}

static curl_socket_t open_socket(void *arg, curlsocktype purpose, struct curl_sockaddr *address) {
    const struct http_call *call = arg;
    if (call->client->guard && !is_guards_address(call, &address->addr)) return CURL_SOCKET_BAD;

    int fd = socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
    if (fd < 0) return CURL_SOCKET_BAD;

    /* Without this, a kept connection to a host that has vanished would cost a request's whole time. */
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &call->connect_ms, sizeof call->connect_ms);
    return fd;
}

static CURLcode on_new_tls_context(CURL *easy, void *context, void *arg) {
    const struct http_call *call = arg;
    const struct http_tls *tls = call->client->tls;
    return tls->configure(tls, context, call->host) ? CURLE_OK : CURLE_SSL_CONNECT_ERROR;
}

/* The line has its line end, but no NUL. */
static void keep_header(const struct http_call *call, const char *line, size_t n) {
    size_t at = strlen(call->kept_header);
    if (n <= at || line[at] != ':' || strncasecmp(line, call->kept_header, at) != 0) return;

    for (at++; at < n && line[at] == ' '; at++) {}
    while (n > at && (line[n - 1] == '\r' || line[n - 1] == '\n')) n--;
    strbuf_add(call->kept_value, line + at, n - at);
}

static size_t on_header(char *line, size_t one, size_t n, void *arg) {
    struct http_call *call = arg;
    size_t name_len = call->length_header ? strlen(call->length_header) : 0;

    if (name_len && n > name_len && line[name_len] == ':' &&
        !strncasecmp(line, call->length_header, name_len)) {
        char *value = xstrndup(line + name_len + 1, n - name_len - 1);
        call->announced_len = strtoll(value, NULL, 10);
        free(value);
    }

    if (call->kept_header) keep_header(call, line, n);
    if (call->header_lines) strbuf_add(call->header_lines, line, n);

    call->header_bytes += n;
    return call->header_bytes <= HEADERS_MAX ? n : 0;
}

static long number_of(const struct http_call *call, CURLINFO what) {
    long value = 0;
    curl_easy_getinfo(call->easy, what, &value);
    return value;
}

static size_t on_body(char *bytes, size_t one, size_t n, void *arg) {
    const struct http_call *call = arg;
    struct http_response *response = call->response;

    if (call->into && number_of(call, CURLINFO_RESPONSE_CODE) / 100 == 2) {
        size_t room = call->into_max - response->into_len, taken = n < room ? n : room;
        memcpy(call->into + response->into_len, bytes, taken);
        response->into_len += taken;
        return taken;
    }
    strbuf_add(&response->body, bytes, n);
    return strbuf_ok(&response->body) ? n : 0;
}

static size_t on_source_read(char *to, size_t one, size_t n, void *arg) {
    struct http_call *call = arg;
    if (n > call->source_len - call->source_at) n = call->source_len - call->source_at;
    if (n && !call->source->read(call->source, call->source_at, to, n)) return CURL_READFUNC_ABORT;

    call->source_at += n;
    return n;
}

/* libcurl begins again if a kept connection turns out to be closed. */
static int on_source_seek(void *arg, curl_off_t at, int origin) {
    struct http_call *call = arg;
    if (origin != SEEK_SET || at < 0 || (size_t)at > call->source_len) return CURL_SEEKFUNC_FAIL;

    call->source_at = (size_t)at;
    return CURL_SEEKFUNC_OK;
}

/* ---- beginning a call ---- */

/* Sets the call's parsed_url, host and port. */
static bool parse_url(struct http_call *call, const char *url) {
    if (!url_is_https(url) && strncasecmp(url, "http://", 7) != 0) return false;

    /* "." and ".." stay in the path, where they may be names. */
    char *host, *port;
    call->parsed_url = curl_url();
    if (curl_url_set(call->parsed_url, CURLUPART_URL, url, CURLU_PATH_AS_IS) ||
        curl_url_get(call->parsed_url, CURLUPART_HOST, &host, 0))
        return false;

    bool is_ipv6 = *host == '[';
    call->host = is_ipv6 ? xstrndup(host + 1, strlen(host) - 2) : xstrdup(host);
    curl_free(host);

    if (curl_url_get(call->parsed_url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT)) return false;
    call->port = (int)strtol(port, NULL, 10);
    curl_free(port);
    return true;
}

char *url_host(const char *url, int *port) {
    struct http_call call = {0};
    start_curl();
    bool is_valid = parse_url(&call, url);
    curl_url_cleanup(call.parsed_url);
    *port = call.port;
    if (is_valid) return call.host;

    free(call.host);
    return NULL;
}

/* Gives libcurl the guard's addresses, so that it does not look the name up again. NULL, or why not. */
static const char *ask_guard(struct http_call *call, struct http_guard *guard) {
    const char *why = "is not allowed";
    const char *host = guard->proxy.host ?: call->host;
    int port = guard->proxy.host ? guard->proxy.port : call->port;
    call->addresses_n = guard->resolve(guard, host, port, call->addresses, &why);
    if (call->addresses_n <= 0) return why;
    if (connect_is_numeric(host)) return NULL;

    struct strbuf entry;
    strbuf_init(&entry, SIZE_MAX);
    strbuf_addf(&entry, "%s:%d:", host, port);
    for (int i = 0; i < call->addresses_n; i++) {
        if (i) strbuf_adds(&entry, ",");
        strbuf_addf(&entry, strchr(call->addresses[i], ':') ? "[%s]" : "%s", call->addresses[i]);
    }

    call->resolved = strbuf_ok(&entry) ? curl_slist_append(NULL, entry.s) : NULL;
    if (!call->resolved) abort();
    curl_easy_setopt(call->easy, CURLOPT_RESOLVE, call->resolved);
    strbuf_free(&entry);
    return NULL;
}

/* A name without a value keeps libcurl from sending its own header of that name. */
static void add_header(struct http_call *call, const char *name, const char *value) {
    char *line =
        value ? xasprintf("%s: %.*s", name, (int)strcspn(value, "\r\n"), value) : xasprintf("%s:", name);
    call->headers = curl_slist_append(call->headers, line);
    if (!call->headers) abort();
    wipe_and_free(line);
}

static void set_source(struct http_call *call) {
    CURL *easy = call->easy;
    curl_easy_setopt(easy, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)call->source_len);
    curl_easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, (long)TRANSFER_BUFFER);
    curl_easy_setopt(easy, CURLOPT_READFUNCTION, on_source_read);
    curl_easy_setopt(easy, CURLOPT_READDATA, call);
    curl_easy_setopt(easy, CURLOPT_SEEKFUNCTION, on_source_seek);
    curl_easy_setopt(easy, CURLOPT_SEEKDATA, call);
}

static void set_message(struct http_call *call, const struct http_request *request) {
    CURL *easy = call->easy;
    curl_easy_setopt(easy, CURLOPT_CURLU, call->parsed_url);
    curl_easy_setopt(easy, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
    if (request->method && !strcmp(request->method, "HEAD")) curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
    if (request->body) {
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, request->body);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body_len);
    }
    if (call->source) set_source(call);
    if (call->into_max > TRANSFER_BUFFER) curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, (long)TRANSFER_BUFFER);

    /* Web firewalls refuse requests without one. A header of that name in the request replaces it. */
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "ottla/" OTTLA_VERSION);
    for (int i = 0; i < HTTP_HEADERS && request->headers[i].name; i++)
        add_header(call, request->headers[i].name, request->headers[i].value);
    add_header(call, "Expect", NULL);

    /* In HTTP/1.0 nothing follows a body of unknown length, so the acknowledgement is the last word. */
    long version = request->length_header ? CURL_HTTP_VERSION_1_0 : CURL_HTTP_VERSION_1_1;
    if (request->length_header) add_header(call, "Connection", "keep-alive");
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, version);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, call->headers);

    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, call);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, call);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, call->curl_error);
}

static void set_proxy(CURL *easy, const struct http_proxy *proxy) {
    char *url =
        xasprintf(strchr(proxy->host, ':') ? "http://[%s]:%d" : "http://%s:%d", proxy->host, proxy->port);
    curl_easy_setopt(easy, CURLOPT_PROXY, url);
    curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
    free(url);
    if (!proxy->user) return;

    curl_easy_setopt(easy, CURLOPT_PROXYUSERNAME, proxy->user);
    curl_easy_setopt(easy, CURLOPT_PROXYPASSWORD, proxy->password);
}

static void set_connection(struct http_call *call) {
    CURL *easy = call->easy;
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)call->connect_ms);
    curl_easy_setopt(easy, CURLOPT_MAXLIFETIME_CONN, (long)CONNECTION_SECONDS);
    curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(easy, CURLOPT_OPENSOCKETDATA, call);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); /* a name lookup that hangs is left to its thread */
#endif

    const struct http_guard *guard = call->client->guard;
    if (guard && guard->proxy.host) {
        set_proxy(easy, &guard->proxy);
        return;
    }

    http_proxy_rule *rule = call->client->proxy_rule;
    char *proxy = rule ? rule(call->host, url_is_https(call->url)) : NULL;
    if (!proxy && connect_is_loopback(call->host)) proxy = xstrdup("");
    if (proxy) {
        curl_easy_setopt(easy, CURLOPT_PROXY, proxy);
        curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
    }
    curl_easy_setopt(easy, CURLOPT_SOCKS5_AUTH, (long)CURLAUTH_BASIC);
    free(proxy);
}

/* libcurl trusts no authority and checks no name: the client's http_tls does both. */
static bool set_tls(struct http_call *call, bool trusts_anybody) {
    CURL *easy = call->easy;
    curl_easy_setopt(easy, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(easy, CURLOPT_SSL_ENABLE_ALPN, 0L);
    curl_easy_setopt(easy, CURLOPT_SSL_SESSIONID_CACHE, 0L); /* a resumed session is not checked again */
    if (trusts_anybody) return !curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);

    return call->client->tls && !curl_easy_setopt(easy, CURLOPT_SSL_CTX_FUNCTION, on_new_tls_context) &&
           !curl_easy_setopt(easy, CURLOPT_SSL_CTX_DATA, call);
}

/* NULL, or why the request cannot be made. */
static const char *start_transfer(struct http_call *call, const struct http_request *request) {
    if (simulated()) return "cannot be reached from a simulation";

    call->session = borrow_session(call->client);
    call->easy = curl_easy_init();
    if (!call->easy) abort();

    if (!parse_url(call, request->url)) return "is not a valid URL";
    const char *refusal = call->client->guard ? ask_guard(call, call->client->guard) : NULL;
    if (refusal) return refusal;

    if (url_is_https(call->url) && !set_tls(call, request->trusts_anybody))
        return "cannot be contacted: TLS is not available";
    set_message(call, request);
    set_connection(call);

    if (curl_multi_add_handle(call->session->multi, call->easy)) abort();
    return NULL;
}

static void response_init(struct http_response *response, const struct http_request *request) {
    *response = (struct http_response){0};
    strbuf_init(&response->body, request->response_max ?: RESPONSE_MAX);
}

struct http_call *http_call_begin(struct http_client *client, const struct http_request *request,
                                  struct http_response *response) {
    struct http_call *call = xmalloc(sizeof *call);
    *call = (struct http_call){.client = client,
                               .response = response,
                               .url = url_without_login(request->url),
                               .connect_ms = request->connect_ms ?: request->timeout_ms,
                               .deadline_ms = clock_mono_ms() + request->timeout_ms,
                               .length_header = request->length_header,
                               .kept_header = request->kept_header,
                               .kept_value = request->kept_value,
                               .announced_len = -1,
                               .source = request->source,
                               .source_len = request->body_len,
                               .into = request->into,
                               .into_max = request->into_max,
                               .header_lines = request->header_lines,
                               .is_cancelled =
                                   client->guard ? client->guard->is_cancelled : request->is_cancelled,
                               .stall_ms = request->stall_ms,
                               .moved_ms = clock_mono_ms()};
    response_init(response, request);
    call->refusal = start_transfer(call, request);
    return call;
}

/* ---- the result ---- */

static void fill_response(const struct http_call *call) {
    struct http_response *response = call->response;
    long status = number_of(call, CURLINFO_RESPONSE_CODE);
    response->status = status >= 200 ? (int)status : 0;
    response->was_sent = number_of(call, CURLINFO_REQUEST_SIZE) > 0;

    char *type = NULL;
    curl_easy_getinfo(call->easy, CURLINFO_CONTENT_TYPE, &type);
    snprintf(response->content_type, sizeof response->content_type, "%s", type ?: "");

    curl_off_t seconds = 0;
    curl_easy_getinfo(call->easy, CURLINFO_RETRY_AFTER, &seconds);
    response->asked_pause_s = seconds > 0 ? seconds : 0;

    if (status != 429 && status != 503) seconds = 0;
    if (seconds > HTTP_RETRY_AFTER_MAX_MS / 1000) seconds = HTTP_RETRY_AFTER_MAX_MS / 1000;
    response->retry_after_ms = seconds > 0 ? (int)seconds * 1000 : 0;
}

/* libcurl's text names the host that was tried, which may be a proxy, but not the system's reason. */
static void explain_no_connection(const struct http_call *call, struct strbuf *error) {
    int reason = (int)number_of(call, CURLINFO_OS_ERRNO);
    const char *duration = strstr(call->curl_error, " after ");

    if (reason && duration)
        strbuf_addf(error, ": %.*s: %s", (int)(duration - call->curl_error), call->curl_error,
                    strerror(reason));
    else
        strbuf_adds(error, " cannot be reached");
}

/* Appends what follows the URL in a line about the failure. */
static void explain_failure(const struct http_call *call, CURLcode code, struct strbuf *error) {
    /* libcurl's own text may quote the answer, which is not for whoever has chosen a guarded client's URL. */
    bool may_quote = !call->client->guard || code == CURLE_SSL_CONNECT_ERROR;
    const char *text = may_quote && *call->curl_error ? call->curl_error : curl_easy_strerror(code);
    long proxy_status = number_of(call, CURLINFO_HTTP_CONNECTCODE);
    if (proxy_status >= 300) {
        strbuf_addf(error, ": the proxy answers %ld", proxy_status);
        return;
    }

    switch (code) {
    case CURLE_COULDNT_CONNECT: explain_no_connection(call, error); break;
    case CURLE_COULDNT_RESOLVE_PROXY: /* libcurl's text may show the proxy's password */
        strbuf_adds(error, ": its proxy is not found");
        break;
    case CURLE_OPERATION_TIMEDOUT: strbuf_adds(error, " does not answer in time"); break;
    case CURLE_WRITE_ERROR: strbuf_adds(error, " sends too large an answer"); break;
    case CURLE_PARTIAL_FILE: strbuf_adds(error, " sends an incomplete answer"); break;
    case CURLE_GOT_NOTHING:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_WEIRD_SERVER_REPLY: strbuf_adds(error, " does not answer with HTTP"); break;
    case CURLE_PEER_FAILED_VERIFICATION: {
        long result = number_of(call, CURLINFO_SSL_VERIFYRESULT);
        strbuf_addf(error, ": TLS: its certificate is not accepted: %s",
                    result > X509_V_ERR_UNSPECIFIED ? X509_verify_cert_error_string(result) : text);
        break;
    }
    case CURLE_SSL_CONNECT_ERROR: strbuf_addf(error, ": TLS: %s", text); break;
    default: strbuf_addf(error, ": %s", text);
    }
}

static int finish(const struct http_call *call, CURLcode code, struct strbuf *error) {
    fill_response(call);
    if (code == CURLE_OK && !call->response->status) code = CURLE_GOT_NOTHING;
    if (code == CURLE_OK) return 0;

    strbuf_adds(error, call->url);
    explain_failure(call, code, error);
    return code == CURLE_COULDNT_CONNECT ? OE_NOTFOUND : OE_CLOSED;
}

/* ---- running a call ---- */

static bool has_stalled(struct http_call *call) {
    curl_off_t sent = 0, received = 0;
    curl_easy_getinfo(call->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    curl_easy_getinfo(call->easy, CURLINFO_SIZE_DOWNLOAD_T, &received);

    int64_t moved = sent + received + (int64_t)call->header_bytes, now_ms = clock_mono_ms();
    if (moved != call->moved) call->moved_ms = now_ms;
    call->moved = moved;
    return now_ms - call->moved_ms >= call->stall_ms;
}

/* waits_to_read false: OE_AGAIN when there is nothing to do but that. */
static int run_call(struct http_call *call, int64_t until_ms, bool waits_to_read, struct strbuf *error) {
    struct session *s = call->session;
    if (call->refusal) {
        bool is_guards = call->addresses_n < 0;
        strbuf_addf(error, "%s%s%s", call->url, is_guards ? ": " : " ", call->refusal);
        return is_guards ? call->addresses_n : OE_CLOSED;
    }

    bool is_watched = call->is_cancelled || call->stall_ms;
    for (;;) {
        if (call->is_cancelled && atomic_load(call->is_cancelled))
            return finish(call, CURLE_ABORTED_BY_CALLBACK, error);

        bool blocks = waits_to_read || session_waits_to_write(s);
        int timeout_ms = blocks ? session_timeout_ms(s, until_ms) : 0;
        if (is_watched && timeout_ms > CANCEL_CHECK_MS) timeout_ms = CANCEL_CHECK_MS;
        bool was_ready = session_run(s, timeout_ms);

        int queued;
        const CURLMsg *done = curl_multi_info_read(s->multi, &queued);
        if (call->announced_len >= 0 && (int64_t)call->response->body.len >= call->announced_len)
            return finish(call, CURLE_OK, error);
        if (done && !done->data.result && call->announced_len >= 0)
            return finish(call, CURLE_PARTIAL_FILE, error);
        if (done) return finish(call, done->data.result, error);
        if (call->stall_ms && has_stalled(call)) return finish(call, CURLE_OPERATION_TIMEDOUT, error);

        blocks = waits_to_read || session_waits_to_write(s);
        if (clock_mono_ms() >= (blocks ? until_ms : call->deadline_ms))
            return finish(call, CURLE_OPERATION_TIMEDOUT, error);
        if (!blocks && !was_ready) return OE_AGAIN;
    }
}

int http_call_step(struct http_call *call, struct wait *wait, struct strbuf *error) {
    int64_t until_ms = clock_mono_ms() + call->connect_ms;
    int err = run_call(call, until_ms < call->deadline_ms ? until_ms : call->deadline_ms, false, error);
    if (err != OE_AGAIN) return err;

    const struct session *s = call->session;
    for (int i = 0; i < s->sockets_n; i++) call->wait_fds[i] = s->sockets[i].fd;
    *wait = (struct wait){session_timeout_ms(s, call->deadline_ms), call->wait_fds, s->sockets_n};
    return OE_AGAIN;
}

/* libcurl cannot send while it receives a response, so the byte goes past it. The transfer never completes,
 * so libcurl does not use that connection again. */
void http_call_acknowledge(struct http_call *call, char byte) {
    if (call->announced_len < 0 || call->session->sockets_n != 1) return;
    int fd = call->session->sockets[0].fd;

    const struct curl_tlssessioninfo *tls = NULL;
    if (!url_is_https(call->url))
        socket_send(fd, &byte, 1, false);
    else if (!curl_easy_getinfo(call->easy, CURLINFO_TLS_SSL_PTR, &tls) && tls->internals &&
             SSL_set_wfd(tls->internals, fd))
        SSL_write(tls->internals, &byte, 1);
}

void http_call_end(struct http_call *call) {
    if (!call) return;

    if (call->session) {
        curl_multi_remove_handle(call->session->multi, call->easy);
        curl_easy_cleanup(call->easy);
        return_session(call->client, call->session);
    }
    curl_slist_free_all(call->headers);
    curl_slist_free_all(call->resolved);
    curl_url_cleanup(call->parsed_url);
    free(call->host);
    free(call->url);
    free(call);
}

int http_send(struct http_client *client, const struct http_request *request, struct http_response *response,
              struct strbuf *error) {
    struct http_call *call = http_call_begin(client, request, response);
    int err = run_call(call, call->deadline_ms, true, error);
    http_call_end(call);
    return err;
}

/* ---- documents ---- */

static int read_file(const char *url, struct strbuf *body, struct strbuf *error) {
    const char *path = url + strlen("file:");
    while (!strncmp(path, "//", 2)) path++;

    uint8_t *bytes;
    size_t n;
    int err = fs_read_all(fs_real(), path, body->limit, &bytes, &n);
    if (err) {
        strbuf_addf(error, "%s cannot be read: %s", path, oerr_text(err));
        return OE_CLOSED;
    }

    charset_normalize((char **)&bytes, &n);
    strbuf_add(body, bytes, n);
    wipe_and_free(bytes);
    return 0;
}

/* Redirects are followed here and not by libcurl, because each host has its own proxy and name to check. */
int http_fetch(struct http_client *client, const struct http_request *request, struct http_response *response,
               struct strbuf *error) {
    if (url_is_file(request->url)) {
        response_init(response, request);
        return read_file(request->url, &response->body, error);
    }

    struct http_request get = {.url = request->url,
                               .headers = {{"Accept", "application/json, */*"}},
                               .timeout_ms = request->timeout_ms,
                               .connect_ms = request->connect_ms,
                               .response_max = request->response_max,
                               .trusts_anybody = request->trusts_anybody};
    struct http_call *call = http_call_begin(client, &get, response);
    int64_t deadline_ms = call->deadline_ms;
    int err;

    for (int redirects = 0; !(err = run_call(call, deadline_ms, true, error)); redirects++) {
        if (response->status == 200) break;

        char *location = NULL;
        curl_easy_getinfo(call->easy, CURLINFO_REDIRECT_URL, &location);
        err = OE_CLOSED;
        if (!location)
            strbuf_addf(error, "%s answers %d", call->url, response->status);
        else if (redirects == REDIRECTS_MAX)
            strbuf_addf(error, "%s redirects too often", call->url);
        else if (url_is_https(call->url) && !url_is_https(location))
            strbuf_addf(error, "%s redirects to an address without https", call->url);
        else
            err = 0;
        if (err) break;

        char *url = xstrdup(location);
        http_call_end(call);
        http_response_free(response);
        get.url = url;
        call = http_call_begin(client, &get, response);
        free(url);
    }

    http_call_end(call);
    return err;
}
