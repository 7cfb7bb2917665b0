#include "security/web.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/host_port.h"
#include "io/clock.h"
#include "io/connect.h"
#include "io/stream.h"
#include "security/tls_context.h"

enum { HOST_MAX = 256, PIECE = 16 << 10, ANSWER_MAX = 1 << 20, HTTP = 80, HTTPS = 443 };

struct target {
    char host[HOST_MAX];
    int port;
    bool tls;
    const char *named; /* host and port as they stand in the address */
    size_t named_n;
    const char *path;
};

/* What is in the middle of an answer. */
struct asking {
    const struct web_question *q;
    struct stream stream;
    int64_t deadline_ms;
    struct strbuf *error;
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
    strbuf_addf(&out, "%s %s%s HTTP/1.1\r\nHost: %.*s\r\nConnection: close\r\nAccept: application/json\r\n",
                q->method
                    ?: body ? "POST"
                            : "GET",
                *t->path == '/' ? "" : "/", t->path, (int)t->named_n, t->named);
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

/* Until the server ends the connection, as it was asked to. */
static int hear(struct asking *a, struct strbuf *in) {
    for (;;) {
        char *room = strbuf_reserve(in, PIECE);
        if (!room) return refuse(a->error, a->q->url, "sends too large an answer");
        ssize_t n = stream_recv(&a->stream, room, PIECE);
        if (n == 0 || n == OE_CLOSED) break;
        int err = n > 0 ? 0 : n == OE_AGAIN ? wait_for(a, false) : (int)n;
        if (err) return refuse(a->error, a->q->url, "does not answer in time");
        if (n > 0) in->len += (size_t)n;
    }
    strbuf_add(in, "", 0);
    return 0;
}

const char *web_header_value(const char *head, const char *name) {
    for (const char *line = strstr(head, "\r\n"); line; line = strstr(line + 2, "\r\n")) {
        if (strncasecmp(line + 2, name, strlen(name)) != 0) continue;
        line += 2 + strlen(name);
        return line + strspn(line, " \t");
    }
    return NULL;
}

/* Chunks, each preceded by its size in hexadecimal digits; the last one is empty. */
static bool join_pieces(const char *at, const char *end, struct strbuf *out) {
    for (;;) {
        char *digits_end;
        unsigned long n = strtoul(at, &digits_end, 16);
        const char *line_end = strstr(digits_end, "\r\n");
        if (digits_end == at || !line_end) return false;
        if (!n) return true;
        at = line_end + 2;
        if (n > (size_t)(end - at) || end - at - n < 2) return false;
        strbuf_add(out, at, n);
        at += n + 2;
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

/* OE_NOTFOUND: nothing listens there. */
static int call(struct asking *a, struct target *t) {
    const struct web_question *q = a->q;
    const char *why = "";
    a->stream.fd = -1;
    a->deadline_ms = clock_mono_ms() + q->timeout_ms;
    if (!read_url(q->url, t)) return refuse(a->error, q->url, "is not a valid URL");
    int fd = a->stream.fd = connect_to(t->host, t->port, q->connect_ms ? q->connect_ms : q->timeout_ms, &why);
    if (fd >= 0) return t->tls ? shake_hands(a, t) : 0;
    refuse(a->error, q->url, *why ? why : "cannot be reached");
    return fd == OE_CLOSED ? OE_NOTFOUND : OE_CLOSED; /* a name that is not found says nothing of the port */
}

int web_ask(const struct web_question *q, struct strbuf *out, struct strbuf *error) {
    struct target t;
    struct strbuf in;
    struct asking a = {.q = q, .error = error};
    strbuf_init(&in, q->most ?: ANSWER_MAX);
    int err = call(&a, &t);
    if (!err) err = say(&a, &t);
    if (!err) err = hear(&a, &in);
    if (!err) err = read_answer(&a, &in, out);
    hang_up(&a);
    if (in.s) explicit_bzero(in.s, in.len);
    strbuf_free(&in);
    return err ? OE_CLOSED : 0;
}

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
