#include "services/sql/wire/channel.h"

#include "base/bytes.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/secret.h"

enum {
    PIECE = 64 << 10,     /* read at once. Memory grows with what arrives, not with what a header claims */
    KEPT = 1 << 20,       /* a larger buffer is freed when it is empty */
    LENGTH_MAX = 1 << 30, /* the largest length of any message, as in PostgreSQL */
    LENGTH_BYTES = 4,
    WAIT_MS = 60 * 60 * 1000, /* at a time */
};

void sql_channel_init(struct sql_channel *channel, int fd) {
    *channel = (struct sql_channel){.stream = {fd}};
    strbuf_init(&channel->in, LENGTH_MAX);
    strbuf_init(&channel->out, LENGTH_MAX);
}

void sql_channel_free(struct sql_channel *channel) {
    wipe_strbuf(&channel->in);
    strbuf_free(&channel->out);
}

static bool is_late(const struct sql_channel *channel) {
    return channel->deadline_ms && clock_mono_ms() >= channel->deadline_ms;
}

/* It may return 0 before the socket is ready. */
static int wait_for_socket(const struct sql_channel *channel, bool to_write, int64_t deadline_ms) {
    int64_t left_ms = deadline_ms ? deadline_ms - clock_mono_ms() : WAIT_MS;
    if (left_ms <= 0) return OE_TIMEOUT;

    int err = connect_wait(channel->stream.fd, to_write, left_ms < WAIT_MS ? (int)left_ms : WAIT_MS);
    return err == OE_CLOSED ? err : 0;
}

/* ---- reading ---- */

static size_t count_unread(const struct sql_channel *channel) { return channel->in.len - channel->in_at; }

struct kstr sql_channel_unread(const struct sql_channel *channel) {
    return (struct kstr){strbuf_str(&channel->in) + channel->in_at, (int32_t)count_unread(channel)};
}

static void drop_taken(struct sql_channel *channel) {
    struct strbuf *in = &channel->in;
    if (!channel->in_at) return;

    in->len = count_unread(channel);
    memmove(in->s, in->s + channel->in_at, in->len);
    channel->in_at = 0;
    if (!in->len && in->cap > KEPT) strbuf_free(in);
}

/* When the peer counts as stalled, if nothing more comes from now on. 0: never. */
static int64_t stall_deadline(const struct sql_channel *channel) {
    return channel->stall_ms && channel->expects_message ? clock_mono_ms() + channel->stall_ms : 0;
}

/* *stalled_ms: 0 at the first wait since bytes have come. */
static int wait_for_bytes(struct sql_channel *channel, int64_t *stalled_ms) {
    if (!*stalled_ms) *stalled_ms = stall_deadline(channel);
    if (!*stalled_ms || (channel->deadline_ms && channel->deadline_ms <= *stalled_ms))
        return wait_for_socket(channel, false, channel->deadline_ms);

    int err = wait_for_socket(channel, false, *stalled_ms);
    channel->has_stalled = err == OE_TIMEOUT;
    return err;
}

/* Until n bytes are unread. */
static int fill(struct sql_channel *channel, size_t n) {
    int64_t stalled_ms = 0;
    while (count_unread(channel) < n) {
        if (is_late(channel)) return OE_TIMEOUT;

        drop_taken(channel);
        char *room = strbuf_reserve(&channel->in, PIECE);
        if (!room) return OE_NOMEM;

        ssize_t got = stream_recv(&channel->stream, room, PIECE);
        if (got > 0) {
            channel->in.len += (size_t)got;
            stalled_ms = 0;
            continue;
        }
        int err = got == OE_AGAIN ? wait_for_bytes(channel, &stalled_ms) : OE_CLOSED;
        if (err) return err;
    }
    return 0;
}

static int take(struct sql_channel *channel, size_t n, struct kstr *bytes) {
    int err = fill(channel, n);
    if (err) return err;

    *bytes = (struct kstr){sql_channel_unread(channel).s, (int32_t)n};
    channel->in_at += n;
    return 0;
}

static int skip(struct sql_channel *channel, size_t n) {
    while (n) {
        struct kstr piece;
        int err = take(channel, n < PIECE ? n : PIECE, &piece);
        if (err) return err;
        n -= (size_t)piece.len;
    }
    return 0;
}

static int take_length(struct sql_channel *channel, size_t *body_bytes) {
    struct kstr bytes;
    int err = take(channel, LENGTH_BYTES, &bytes);
    if (err) return err;

    uint32_t length = get_u32(bytes.s);
    if (length < LENGTH_BYTES || length > LENGTH_MAX) return OE_MALFORMED;
    *body_bytes = length - LENGTH_BYTES;
    return 0;
}

static int take_body(struct sql_channel *channel, size_t most, struct kstr *body) {
    size_t n;
    int err = take_length(channel, &n);
    if (err) return err;
    if (n <= most) return take(channel, n, body);

    err = skip(channel, n);
    return err ? err : OE_LIMIT;
}

int sql_channel_receive(struct sql_channel *channel, size_t most, char *kind, struct kstr *body) {
    struct kstr letter;
    int err = take(channel, 1, &letter);
    if (!err) {
        *kind = letter.s[0];
        channel->expects_message = true;
        err = take_body(channel, most, body);
    }
    channel->expects_message = false;
    return err;
}

bool sql_channel_await(struct sql_channel *channel, size_t most, int ms) {
    int64_t kept_ms = channel->deadline_ms;
    channel->deadline_ms = clock_mono_ms() + ms;

    bool is_there = !fill(channel, 1 + LENGTH_BYTES);
    if (is_there) {
        size_t length = get_u32(sql_channel_unread(channel).s + 1);
        is_there = length <= most && !fill(channel, 1 + length);
    }
    channel->deadline_ms = kept_ms;
    return is_there;
}

int sql_channel_receive_startup(struct sql_channel *channel, size_t most, struct kstr *body) {
    size_t n;
    int err = take_length(channel, &n);
    if (err) return err;
    return n <= most ? take(channel, n, body) : OE_MALFORMED;
}

/* ---- writing ---- */

static int send_output(struct sql_channel *channel, int64_t deadline_ms) {
    const struct strbuf *out = &channel->out;
    if (channel->is_broken) return OE_CLOSED;
    if (!strbuf_ok(out)) return OE_NOMEM;

    int err = 0;
    while (channel->out_at < out->len && !err) {
        ssize_t sent =
            stream_send(&channel->stream, out->s + channel->out_at, out->len - channel->out_at, false);
        if (sent > 0)
            channel->out_at += (size_t)sent;
        else
            err = sent == OE_AGAIN ? wait_for_socket(channel, true, deadline_ms) : OE_CLOSED;
    }
    return err;
}

/* Returns err, the result of sending. */
static int empty_output(struct sql_channel *channel, int err) {
    if (channel->out.cap > KEPT) strbuf_free(&channel->out);
    strbuf_reset(&channel->out);
    channel->out_at = 0;
    channel->is_broken = err != 0;
    return err;
}

int sql_channel_flush(struct sql_channel *channel) {
    return empty_output(channel, send_output(channel, channel->deadline_ms));
}

int sql_channel_flush_within(struct sql_channel *channel, int ms) {
    int err = send_output(channel, clock_mono_ms() + ms);
    return err == OE_TIMEOUT ? err : empty_output(channel, err);
}

int sql_channel_start_tls(struct sql_channel *channel, struct tls *tls) {
    channel->stream.tls = tls;

    int err;
    while ((err = tls_handshake(tls)) == OE_AGAIN) {
        err = wait_for_socket(channel, tls_waits_to_write(tls), channel->deadline_ms);
        if (err) break;
    }
    channel->is_broken = err != 0;
    return err;
}
