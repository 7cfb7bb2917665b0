/* A message is: the length of its texts (4 bytes) | struct connect_message | the texts, each with a NUL. */
#include "services/connect/runtime/channel.h"

#include "base/err.h"
#include "base/io/net/socket.h"

enum {
    HEAD = sizeof(uint32_t) + sizeof(struct connect_message),
    TEXTS_MAX = 16 << 20,
    BUFFER_MAX = 256 << 20,
    READ_BYTES = 2 << 10,
    KEPT = 8 << 10, /* a larger buffer is freed when it is empty */
};

void connect_message_write(struct strbuf *to, const struct connect_message *message, const char *const *texts,
                           int texts_n) {
    uint32_t len = 0;
    for (int i = 0; i < texts_n; i++) len += (uint32_t)strlen(texts[i]) + 1;

    strbuf_add(to, &len, sizeof len);
    strbuf_add(to, message, sizeof *message);
    for (int i = 0; i < texts_n; i++) strbuf_add(to, texts[i], strlen(texts[i]) + 1);
}

void connect_channel_init(struct connect_channel *channel, int fd) {
    *channel = (struct connect_channel){fd};
    strbuf_init(&channel->in, BUFFER_MAX);
    strbuf_init(&channel->out, BUFFER_MAX);
}

void connect_channel_free(struct connect_channel *channel) {
    strbuf_free(&channel->in);
    strbuf_free(&channel->out);
}

static void drop_front(struct strbuf *buffer, size_t n) {
    if (!n) return;

    buffer->len -= n;
    memmove(buffer->s, buffer->s + n, buffer->len + 1);
    if (!buffer->len && buffer->cap > KEPT) strbuf_free(buffer);
}

int connect_channel_flush(struct connect_channel *channel) {
    struct strbuf *out = &channel->out;
    if (!strbuf_ok(out)) return OE_CLOSED;

    while (out->len) {
        ssize_t sent = socket_send(channel->fd, out->s, out->len, false);
        if (sent <= 0) return sent == OE_AGAIN ? OE_AGAIN : OE_CLOSED;
        drop_front(out, (size_t)sent);
    }
    return 0;
}

/* Reads until `in` has so many bytes that are not taken. */
static int fill_input(struct connect_channel *channel, size_t wanted) {
    struct strbuf *in = &channel->in;
    while (in->len - channel->taken < wanted) {
        drop_front(in, channel->taken);
        channel->taken = 0;

        size_t room = wanted - in->len > READ_BYTES ? wanted - in->len : READ_BYTES;
        char *place = strbuf_reserve(in, room);
        ssize_t got = place ? socket_recv(channel->fd, place, room) : 0;
        if (got <= 0) return got == OE_AGAIN ? OE_AGAIN : OE_CLOSED;
        in->len += (size_t)got;
    }
    return 0;
}

int connect_channel_receive(struct connect_channel *channel, struct connect_message *message,
                            struct connect_texts *texts) {
    uint32_t len;
    int err = fill_input(channel, HEAD);
    if (err) return err;
    memcpy(&len, channel->in.s + channel->taken, sizeof len);
    err = len > TEXTS_MAX ? OE_CLOSED : fill_input(channel, HEAD + len);
    if (err) return err;

    const char *start = channel->in.s + channel->taken, *end = start + HEAD + len;
    if (len && end[-1]) return OE_CLOSED;
    memcpy(message, start + sizeof len, sizeof *message);
    channel->taken += HEAD + len;

    texts->n = 0;
    for (const char *text = start + HEAD; text < end; text += strlen(text) + 1) vec_push(texts, text);
    return 0;
}
