/* The clients run on one thread and one epoll, and stand for the processors of other machines: their thread
 * gives way to the broker and to the client that was there, which has a thread of its own. They send few
 * bytes, which a socket always takes, so only connecting waits for a socket to be writable.
 *
 * Each client asks what a real one does: ApiVersions, SaslHandshake, SaslAuthenticate twice, Metadata. The
 * login is written out here, as client/login.c would derive the key from the password for every connection,
 * and 5,000 times that is more work than all that is measured. A client whose connection is reset before it
 * has asked anything connects again, as real ones do: that is what a full backlog (Apache Kafka's is 50) does
 * to a crowd. */
#include "bench/storm.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>

#include "api/keys.h"
#include "api/produce.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "client/connection.h"
#include "client/security.h"

enum { EVENTS = 256, ANSWER_MAX = 8192, TIMEOUT_MS = 300000, IDLE_MS = 5000, KEY = 32, TEXT = 256 };
enum { ATTEMPTS = 10 }; /* for each client, on average */

/* ---- SCRAM-SHA-256 of one user (RFC 5802) ---- */

/* Derived once: it is the same for each connection. */
struct key {
    char salt_and_count[TEXT]; /* as the server says them; "": nothing is derived yet */
    uint8_t client[KEY], stored[KEY];
};

static void hmac(const uint8_t key[KEY], const char *what, size_t n, uint8_t out[KEY]) {
    if (!HMAC(EVP_sha256(), key, KEY, (const uint8_t *)what, n, out, NULL)) fail("HMAC");
}

/* said: "s=SALT,i=COUNT" */
static void derive(struct key *k, const char *password, const char *said) {
    const char *count = strstr(said, ",i=");
    struct strbuf salt;
    uint8_t salted[KEY];
    if (!strcmp(k->salt_and_count, said)) return;
    strbuf_init(&salt, TEXT);
    if (!count || base64_decode(said + 2, (size_t)(count - said - 2), &salt))
        fail("the broker says %s", said);
    PKCS5_PBKDF2_HMAC(password, (int)strlen(password), (const uint8_t *)salt.s, (int)salt.len,
                      (int)strtol(count + 3, NULL, 10), EVP_sha256(), KEY, salted);
    hmac(salted, "Client Key", 10, k->client);
    EVP_Digest(k->client, KEY, k->stored, NULL, EVP_sha256(), NULL);
    strbuf_free(&salt);
    snprintf(k->salt_and_count, TEXT, "%s", said);
}

/* ---- the clients that come back ---- */

enum step { CONNECTING, SHAKING, VERSIONS, MECHANISM, FIRST, LAST, METADATA, SERVED };

struct comer {
    struct stream stream;
    enum step step; /* what has to be answered */
    int number;
    uint8_t in[ANSWER_MAX];
    size_t in_len;
};

struct crowd {
    struct storm *s;
    struct comer *all;
    struct key key;
    int epoll, served;
};

static void ask(struct comer *c, int16_t key, int16_t version, const struct writer *body) {
    struct writer w;
    writer_init(&w, ANSWER_MAX);
    write_i32(&w, 2 + 2 + 4 + 2 + (int32_t)writer_len(body));
    write_i16(&w, key);
    write_i16(&w, version);
    write_i32(&w, 0);
    write_i16(&w, -1); /* no client id */
    write_raw(&w, body->buf, writer_len(body));
    if (stream_send(&c->stream, w.buf, writer_len(&w), false) != (ssize_t)writer_len(&w))
        fail("client %d cannot send", c->number);
    writer_free(&w);
}

static void ask_text(struct comer *c, int16_t key, int16_t version, const char *text) {
    struct writer body;
    writer_init(&body, ANSWER_MAX);
    if (key == API_SASL_HANDSHAKE)
        write_string(&body, kstr_of(text), false, false);
    else
        write_bytes(&body, (struct kbytes){(const uint8_t *)text, (int32_t)strlen(text)}, false, false);
    ask(c, key, version, &body);
    writer_free(&body);
}

static void ask_metadata(struct comer *c) {
    static uint8_t no_topics[4 + 3];
    struct writer body;
    writer_init(&body, ANSWER_MAX);
    write_raw(&body, no_topics, sizeof no_topics);
    ask(c, API_METADATA, 8, &body);
    writer_free(&body);
}

static void say_first(const struct crowd *w, const struct comer *c, char text[TEXT]) {
    snprintf(text, TEXT, "n=%s,r=client%d", w->s->security->who.user, c->number);
}

/* said: "r=NONCE,s=SALT,i=COUNT" */
static void prove(struct crowd *w, struct comer *c, const char *said) {
    char first[TEXT], all[3 * TEXT];
    const char *salt = strstr(said, ",s=");
    struct strbuf answer;
    uint8_t proof[KEY];
    if (!salt) fail("client %d is told %s", c->number, said);
    derive(&w->key, w->s->security->who.password, salt + 1);
    say_first(w, c, first);
    int from = snprintf(all, sizeof all, "%s,%s,", first, said);
    int n = from + snprintf(all + from, sizeof all - (size_t)from, "c=biws,%.*s", (int)(salt - said), said);
    hmac(w->key.stored, all, (size_t)n, proof);
    for (int i = 0; i < KEY; i++) proof[i] ^= w->key.client[i];
    strbuf_init(&answer, 3 * TEXT);
    strbuf_addf(&answer, "%s,p=", all + from);
    base64_add(&answer, proof, KEY);
    ask_text(c, API_SASL_AUTHENTICATE, 0, strbuf_str(&answer));
    strbuf_free(&answer);
}

/* What the broker's step of the login says, as a text. */
static void read_token(const struct comer *c, const uint8_t *frame, size_t n, char text[TEXT]) {
    struct reader r = reader_of(frame + 4, n - 4);
    int16_t error = read_i16(&r);
    struct kstr why = read_string(&r, false, true);
    struct kbytes token = read_bytes(&r, false, false);
    if (r.err || error) fail("client %d cannot log in: %d %.*s", c->number, error, (int)why.len, why.s);
    snprintf(text, TEXT, "%.*s", (int)token.len, (const char *)token.p);
}

static void answered(struct crowd *w, struct comer *c, const uint8_t *frame, size_t n) {
    char text[TEXT], first[TEXT + 3] = "n,,";
    switch (c->step++) {
    case VERSIONS: ask_text(c, API_SASL_HANDSHAKE, 1, "SCRAM-SHA-256"); return;
    case MECHANISM:
        if (n < 6 || get_i16(frame + 4)) fail("the broker does not take SCRAM-SHA-256");
        say_first(w, c, first + 3);
        ask_text(c, API_SASL_AUTHENTICATE, 0, first);
        return;
    case FIRST:
        read_token(c, frame, n, text);
        prove(w, c, text);
        return;
    case LAST:
        read_token(c, frame, n, text);
        ask_metadata(c);
        return;
    case METADATA: w->served++; return;
    default: fail("client %d gets an answer that it did not ask for", c->number);
    }
}

static void come(struct crowd *w, struct comer *c, int number) {
    const char *why;
    *c = (struct comer){.number = number, .stream.fd = connect_begin("127.0.0.1", w->s->port, &why)};
    struct epoll_event e = {.events = EPOLLOUT, .data.ptr = c};
    if (c->stream.fd < 0) fail("client %d cannot connect: %s", number, why);
    epoll_ctl(w->epoll, EPOLL_CTL_ADD, c->stream.fd, &e);
}

static void come_again(struct crowd *w, struct comer *c) {
    if (++w->s->reconnects > ATTEMPTS * w->s->connections) fail("the broker keeps closing connections");
    stream_end(&c->stream);
    socket_close(c->stream.fd);
    come(w, c, c->number);
}

static void go_on(struct crowd *w, struct comer *c) {
    const char *why;
    if (c->step == CONNECTING) {
        struct epoll_event e = {.events = EPOLLIN, .data.ptr = c};
        if (connect_end(c->stream.fd, &why)) fail("client %d cannot connect: %s", c->number, why);
        epoll_ctl(w->epoll, EPOLL_CTL_MOD, c->stream.fd, &e);
        c->stream.tls = tls_cell_connect(&w->s->security->tls, c->stream.fd, "127.0.0.1");
        c->step = SHAKING;
    }
    if (c->step == SHAKING) {
        int err = tls_handshake(c->stream.tls);
        if (err == OE_AGAIN) return;
        if (err == OE_CLOSED) {
            come_again(w, c);
            return;
        }
        if (err) fail("client %d: TLS: %s (%s)", c->number, oerr_text(err), tls_why(c->stream.tls));
        struct writer nothing;
        writer_init(&nothing, ANSWER_MAX);
        ask(c, API_API_VERSIONS, 0, &nothing);
        c->step = VERSIONS;
    }
    for (ssize_t n; (n = stream_recv(&c->stream, c->in + c->in_len, ANSWER_MAX - c->in_len)) != OE_AGAIN;) {
        if (n <= 0) fail("client %d was closed at step %d", c->number, c->step);
        c->in_len += (size_t)n;
        if (c->in_len < 4 || c->in_len - 4 < get_u32(c->in)) continue;
        c->in_len = 0; /* one answer at a time is on its way */
        answered(w, c, c->in + 4, get_u32(c->in));
    }
}

static void come_back(struct crowd *w) {
    struct epoll_event events[EVENTS];
    int64_t start = clock_mono_ns();
    for (int i = 0; i < w->s->connections; i++) come(w, &w->all[i], i);
    while (w->served < w->s->connections) {
        int n = epoll_wait(w->epoll, events, EVENTS, 1000);
        for (int i = 0; i < n; i++) go_on(w, events[i].data.ptr);
        if (clock_mono_ns() - start > TIMEOUT_MS * INT64_C(1000000))
            fail("%d of %d clients are served after %d s", w->served, w->s->connections, TIMEOUT_MS / 1000);
    }
    w->s->served_s = (double)(clock_mono_ns() - start) / 1e9;
}

/* ---- the one that was there ---- */

struct resident {
    struct storm *s;
    struct client_connection connection;
    atomic_bool stop;
};

static void produce(struct resident *r) {
    struct client_connection *c = &r->connection;
    struct produce_request request;
    struct produce_request_topic_produce_data topic;
    struct produce_request_partition_produce_data partition;
    struct produce_response response;
    struct arena a;
    produce_request_init(&request);
    produce_request_topic_produce_data_init(&topic);
    produce_request_partition_produce_data_init(&partition);
    request.acks = -1;
    request.timeout_ms = TIMEOUT_MS;
    request.topic_data = &topic;
    request.topic_data_n = topic.partition_data_n = 1;
    topic.name = kstr_of(r->s->topic);
    topic.partition_data = &partition;
    partition.records = (struct krecords){.p = r->s->batch, .len = (int32_t)r->s->batch_len};
    arena_init(&a, 1 << 20);
    if (client_exchange(c, API_PRODUCE, 8, &request, &response, &a, clock_mono_ms() + TIMEOUT_MS))
        fail("the resident client: %s", c->why);
    int16_t error = response.responses[0].partition_responses[0].error_code;
    if (error) fail("the resident client: Produce: error %d", error);
    arena_free(&a);
}

static void *stay(void *arg) {
    struct resident *r = arg;
    int64_t start = clock_mono_ns();
    for (int64_t n = 0; !atomic_load(&r->stop); n++) {
        int64_t due = start + (int64_t)((double)n * 1e9 / r->s->rate);
        struct timespec until = {due / 1000000000, due % 1000000000};
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
        produce(r);
        histogram_add(r->s->there, clock_mono_ns() - due);
    }
    return NULL;
}

void storm_run(struct storm *s) {
    struct crowd w = {
        .s = s, .all = xcalloc((size_t)s->connections, sizeof *w.all), .epoll = epoll_create1(0)};
    struct resident r = {.s = s};
    struct client_address to = {"127.0.0.1", s->port};
    struct thread thread;
    client_connection_init(&r.connection, "resident", 1 << 20, s->security);
    if (client_connection_open(&r.connection, &to, clock_mono_ms() + TIMEOUT_MS))
        fail("%s", r.connection.why);
    for (int i = 0; i < 100; i++) produce(&r);
    s->before = process_memory_mib(s->pid, "VmRSS");
    if (thread_start(&thread, "resident", 0, stay, &r)) fail("no thread");
    thread_give_way();
    come_back(&w);
    atomic_store(&r.stop, true);
    thread_join(&thread);
    clock_sleep_ms(IDLE_MS);
    s->after = process_memory_mib(s->pid, "VmRSS");
    for (int i = 0; i < s->connections; i++) {
        stream_end(&w.all[i].stream);
        socket_close(w.all[i].stream.fd);
    }
    client_connection_close(&r.connection);
    free(w.all);
}
