#include "kafka/security/web.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/charset.h"
#include "base/err.h"
#include "base/host_port.h"
#include "base/io/clock.h"
#include "base/io/connect.h"
#include "base/io/file.h"
#include "base/io/stream.h"
#include "base/mem.h"
#include "kafka/security/jvm.h"
#include "kafka/security/tls_context.h"

enum { HOST_MAX = 256, PIECE = 16 << 10, ANSWER_MAX = 1 << 20, HTTP = 80, HTTPS = 443, REDIRECTS_MAX = 5 };

struct target {
    char host[HOST_MAX];
    int port;
    bool tls;
    const char *named; /* host and port as they stand in the address */
    size_t named_n;
    const char *path;
    bool by_proxy; /* without a tunnel: the request must name the whole URL */
};

/* What is in the middle of an answer. */
struct asking {
    const struct web_question *q;
    struct stream stream;
    int64_t deadline_ms;
    struct strbuf *error;
    char **moved_to; /* gets the Location of a redirect; NULL: a redirect is an error */
};

static int refuse(struct strbuf *error, const char *url, const char *what) {
    strbuf_addf(error, "%s %s", url, what);
    return OE_CLOSED;
}

static bool read_url(const char *url, struct target *t) {
    struct host_port p;
    t->tls = !strncasecmp(url, "https://", 8);
    if (!t->tls && strncasecmp(url, "http://", 7) != 0) return false;
    t->named = url + (t->tls ? 8 : 7);
    t->named_n = strcspn(t->named, "/?#");
    t->path = t->named + t->named_n;
    bool whole = host_port_parse(t->named, t->named_n, &p);
    size_t n = whole ? p.host_len : t->named_n;
    if (!n || n >= sizeof t->host) return false;
    memcpy(t->host, whole ? p.host : t->named, n);
    t->host[n] = 0;
    t->port = whole ? p.port : t->tls ? HTTPS : HTTP;
    return t->port > 0 && t->port < 65536;
}

static int wait_for(const struct asking *a, bool to_write) {
    int64_t left = a->deadline_ms - clock_mono_ms();
    return left <= 0 ? OE_TIMEOUT : connect_wait(a->stream.fd, to_write, (int)left);
}

static int shake_hands(struct asking *a, const struct target *t) {
    a->stream.tls = a->q->tls ? tls_cell_connect(a->q->tls, a->stream.fd, t->host) : NULL;
    if (!a->stream.tls) return refuse(a->error, a->q->url, "cannot be contacted: TLS is not available");
    for (int err; (err = tls_handshake(a->stream.tls));) {
        if (err == OE_AGAIN) err = wait_for(a, tls_waits_to_write(a->stream.tls));
        if (!err) continue;
        strbuf_addf(a->error, "%s: TLS: %s", a->q->url,
                    *tls_why(a->stream.tls) ? tls_why(a->stream.tls) : oerr_text(err));
        return OE_CLOSED;
    }
    return 0;
}

static int send_all(struct asking *a, const struct strbuf *out) {
    int err = strbuf_ok(out) ? 0 : OE_LIMIT;
    for (size_t at = 0; !err && at < out->len;) {
        ssize_t n = stream_send(&a->stream, out->s + at, out->len - at, false);
        if (n > 0)
            at += (size_t)n;
        else
            err = n == OE_AGAIN ? wait_for(a, true) : OE_CLOSED;
    }
    return err ? refuse(a->error, a->q->url, "does not accept the request") : 0;
}

static int say(struct asking *a, const struct target *t) {
    const struct web_question *q = a->q;
    const char *body = q->form ? q->form : q->json;
    struct strbuf out;
    strbuf_init(&out, q->most ?: ANSWER_MAX);
    strbuf_addf(&out, "%s ", q->method ?: body ? "POST" : "GET");
    if (t->by_proxy) strbuf_addf(&out, "http://%.*s", (int)t->named_n, t->named);
    strbuf_addf(&out, "%s%s HTTP/1.1\r\nHost: %.*s\r\nConnection: close\r\nAccept: application/json%s\r\n",
                *t->path == '/' ? "" : "/", t->path, (int)t->named_n, t->named, a->moved_to ? ", */*" : "");
    if (q->authorization) strbuf_addf(&out, "Authorization: %s\r\n", q->authorization);
    if (body)
        strbuf_addf(&out, "Content-Type: application/%s\r\nContent-Length: %zu\r\n",
                    q->form ? "x-www-form-urlencoded" : "json", strlen(body));
    strbuf_addf(&out, "\r\n%s", body ? body : "");
    int err = send_all(a, &out);
    if (out.s) explicit_bzero(out.s, out.len);
    strbuf_free(&out);
    return err;
}

const char *web_header_value(const char *head, const char *name) {
    for (const char *line = strstr(head, "\r\n"); line; line = strstr(line + 2, "\r\n")) {
        if (strncasecmp(line + 2, name, strlen(name)) != 0) continue;
        line += 2 + strlen(name);
        return line + strspn(line, " \t");
    }
    return NULL;
}

/* Chunks, each preceded by its size in hexadecimal digits; the last one is empty. out may be NULL. */
static bool join_pieces(const char *at, const char *end, struct strbuf *out) {
    for (;;) {
        char *digits_end;
        unsigned long n = strtoul(at, &digits_end, 16);
        const char *line_end = strstr(digits_end, "\r\n");
        if (digits_end == at || !line_end) return false;
        if (!n) return true;
        at = line_end + 2;
        if (n > (size_t)(end - at) || end - at - n < 2) return false;
        if (out) strbuf_add(out, at, n);
        at += n + 2;
    }
}

/* Is the answer whole by its own word? Some servers keep the connection open although they were asked not
 * to. */
static bool is_complete(struct strbuf *in, bool head_only) {
    char *head_end = strstr(in->s, "\r\n\r\n");
    if (!head_end || head_only) return head_end != NULL;
    const char *body = head_end + 4, *end = in->s + in->len;

    *head_end = 0;
    const char *length = web_header_value(in->s, "content-length:");
    bool chunked = web_header_value(in->s, "transfer-encoding:") != NULL;
    *head_end = '\r';
    if (chunked) return join_pieces(body, end, NULL);
    return length && strtoull(length, NULL, 10) <= (size_t)(end - body);
}

/* Reads until the answer is complete, or the server ends the connection. */
static int hear(struct asking *a, bool head_only, struct strbuf *in) {
    for (;;) {
        char *room = strbuf_reserve(in, PIECE);
        if (!room) return refuse(a->error, a->q->url, "sends too large an answer");
        ssize_t n = stream_recv(&a->stream, room, PIECE);
        if (n > 0) in->len += (size_t)n;
        strbuf_add(in, "", 0); /* the NUL */
        if (n == 0 || n == OE_CLOSED || (n > 0 && is_complete(in, head_only))) return 0;

        int err = n == OE_AGAIN ? wait_for(a, false) : n < 0;
        if (err || clock_mono_ms() > a->deadline_ms)
            return refuse(a->error, a->q->url, "does not answer in time");
    }
}

static int read_answer(const struct asking *a, struct strbuf *in, struct strbuf *out) {
    char *body = strstr(strbuf_str(in), "\r\n\r\n");
    if (strncmp(strbuf_str(in), "HTTP/1.", 7) != 0 || !body)
        return refuse(a->error, a->q->url, "does not answer with HTTP");
    *body = 0;
    body += 4;
    size_t n = (size_t)(in->s + in->len - body);
    const char *status = in->s + strcspn(in->s, " "), *length = web_header_value(in->s, "content-length:"),
               *coding = web_header_value(in->s, "transfer-encoding:");
    if (a->q->status) *a->q->status = (int)strtol(status, NULL, 10);

    const char *location = web_header_value(in->s, "location:");
    if (a->moved_to && location && !strncmp(status, " 30", 3)) {
        *a->moved_to = xstrndup(location, strcspn(location, " \r\n"));
        return 0;
    }
    if (!a->q->status && strncmp(status, " 200", 4) != 0) {
        strbuf_addf(a->error, "%s answers%.*s", a->q->url, (int)strcspn(status, "\r\n"), status);
        return OE_CLOSED;
    }
    if (coding && !strncasecmp(coding, "chunked", 7))
        return join_pieces(body, in->s + in->len, out)
                   ? 0
                   : refuse(a->error, a->q->url, "sends an incomplete answer");
    if (length && strtoull(length, NULL, 10) > n)
        return refuse(a->error, a->q->url, "sends an incomplete answer");
    strbuf_add(out, body, length ? strtoull(length, NULL, 10) : n);
    return 0;
}

static void hang_up(struct asking *a) {
    stream_end(&a->stream);
    if (a->stream.fd >= 0) socket_close(a->stream.fd);
    a->stream.fd = -1;
}

/* Asks the proxy for a connection to the target (RFC 9110, 9.3.6). */
static int open_tunnel(struct asking *a, const struct target *t) {
    struct strbuf request, answer;
    char *to = xasprintf(strchr(t->host, ':') ? "[%s]:%d" : "%s:%d", t->host, t->port);
    strbuf_init(&request, ANSWER_MAX);
    strbuf_init(&answer, ANSWER_MAX);
    strbuf_addf(&request, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n\r\n", to, to);

    int err = send_all(a, &request);
    if (!err) err = hear(a, true, &answer);
    const char *status = strbuf_str(&answer) + strcspn(strbuf_str(&answer), " ");
    if (!err && strncmp(status, " 2", 2) != 0) {
        strbuf_addf(a->error, "%s: the proxy answers%.*s", a->q->url, (int)strcspn(status, "\r\n"), status);
        err = OE_CLOSED;
    }

    strbuf_free(&request);
    strbuf_free(&answer);
    free(to);
    return err;
}

/* OE_NOTFOUND: nothing listens there. */
static int call(struct asking *a, struct target *t) {
    const struct web_question *q = a->q;
    a->stream.fd = -1;
    a->deadline_ms = clock_mono_ms() + q->timeout_ms;
    if (!read_url(q->url, t)) return refuse(a->error, q->url, "is not a valid URL");

    struct jvm_proxy proxy;
    const char *why = "";
    bool proxied = q->as_java && jvm_proxy_for(t->host, t->tls, &proxy);
    int fd = a->stream.fd = connect_to(proxied ? proxy.host : t->host, proxied ? proxy.port : t->port,
                                       q->connect_ms ? q->connect_ms : q->timeout_ms, &why);
    if (fd < 0) {
        if (proxied) strbuf_addf(a->error, "the proxy %s:%d for ", proxy.host, proxy.port);
        refuse(a->error, q->url, *why ? why : "cannot be reached");
        return fd == OE_CLOSED ? OE_NOTFOUND
                               : OE_CLOSED; /* a name that is not found says nothing of the port */
    }

    t->by_proxy = proxied && !t->tls;
    if (!t->tls) return 0;
    int err = proxied ? open_tunnel(a, t) : 0;
    return err ? err : shake_hands(a, t);
}

static int ask(struct asking *a, struct strbuf *out) {
    struct target t;
    struct strbuf in;
    strbuf_init(&in, a->q->most ?: ANSWER_MAX);
    int err = call(a, &t);
    if (!err) err = say(a, &t);
    if (!err) err = hear(a, false, &in);
    if (!err) err = read_answer(a, &in, out);
    hang_up(a);
    if (in.s) explicit_bzero(in.s, in.len);
    strbuf_free(&in);
    return err ? OE_CLOSED : 0;
}

int web_ask(const struct web_question *q, struct strbuf *out, struct strbuf *error) {
    return ask(&(struct asking){.q = q, .error = error}, out);
}

/* ---- documents ---- */

bool web_is_file(const char *url) { return !strncasecmp(url, "file:", 5); }

static int read_file(const struct web_question *q, struct strbuf *out, struct strbuf *error) {
    const char *path = q->url + strlen("file:");
    while (!strncmp(path, "//", 2)) path++;

    uint8_t *bytes;
    size_t n;
    int err = fs_read_all(fs_real(), path, q->most ?: ANSWER_MAX, &bytes, &n);
    if (err) {
        strbuf_addf(error, "%s cannot be read: %s", path, oerr_text(err));
        return OE_CLOSED;
    }
    charset_normalize((char **)&bytes, &n);
    strbuf_add(out, bytes, n);
    explicit_bzero(bytes, n);
    free(bytes);
    return 0;
}

/* Where a redirect from this URL leads; the caller frees it. NULL: to another scheme. */
static char *resolve_location(const char *url, const char *location) {
    int scheme_n = (int)strcspn(url, ":") + 1;
    int origin_n = scheme_n + 2 + (int)strcspn(url + scheme_n + 2, "/?#");
    if (location[strcspn(location, ":/?#")] == ':')
        return strncasecmp(url, location, (size_t)scheme_n) != 0 ? NULL : xstrdup(location);
    if (location[0] == '/')
        return xasprintf("%.*s%s", location[1] == '/' ? scheme_n : origin_n, url, location);

    int folder_n = origin_n + (int)strcspn(url + origin_n, "?#");
    while (folder_n > origin_n && url[--folder_n] != '/') continue;
    return xasprintf("%.*s/%s", folder_n, url, location);
}

int web_fetch(const struct web_question *q, struct strbuf *out, struct strbuf *error) {
    if (web_is_file(q->url)) return read_file(q, out, error);

    struct web_question next = *q;
    char *url = xstrdup(q->url);
    for (int redirects = 0; url && redirects <= REDIRECTS_MAX; redirects++) {
        char *location = NULL;
        next.url = url;
        int err = ask(&(struct asking){.q = &next, .error = error, .moved_to = &location}, out);
        if (!location) {
            free(url);
            return err;
        }

        char *moved = resolve_location(url, location);
        free(location);
        free(url);
        url = moved;
    }
    free(url);
    return refuse(error, q->url, "redirects too often, or between http and https");
}

/* ---- requests of the caller's own ---- */

int web_send(const struct web_question *q, const struct strbuf *request, struct stream *to,
             struct strbuf *error) {
    struct target t;
    struct asking a = {.q = q, .error = error};
    int err = call(&a, &t);
    if (!err) err = send_all(&a, request);
    if (err) hang_up(&a);
    *to = a.stream;
    return err;
}
