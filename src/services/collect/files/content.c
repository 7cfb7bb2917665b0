#include "services/collect/files/content.h"

#include <errno.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/foreign_file.h"

enum { OUTPUT_BYTES = 64 << 10, APPROACH_BYTES = 2 << 20, BUFFER_MAX = 1 << 30, LARGE_BYTES = 16 << 20 };

static void restart_decompressor(struct content *c) {
    decompressor_free(c->decompressor);
    c->decompressor = decompressor_create(c->fd, c->format);
    c->buffer_at = 0;
    c->has_ended = c->is_damaged = false;
    strbuf_reset(&c->buffer);
}

void content_init(struct content *c, int fd, enum name_compression format) {
    *c = (struct content){.fd = fd, .format = format};
    strbuf_init(&c->buffer, BUFFER_MAX);
    if (format != NAME_UNCOMPRESSED) restart_decompressor(c);
}

void content_free(struct content *c) {
    decompressor_free(c->decompressor);
    c->decompressor = NULL;
    strbuf_free(&c->buffer);
}

static char *reserve(struct content *c, size_t n) {
    char *room = strbuf_reserve(&c->buffer, n);
    if (room) return room;

    c->buffer.failed = false;
    errno = ENOMEM;
    return NULL;
}

/* Appends what comes next to the buffer, or finds the end. */
static int decompress_more(struct content *c) {
    char *room = reserve(c, OUTPUT_BYTES);
    int64_t made = room ? decompressor_read(c->decompressor, room, OUTPUT_BYTES) : OE_IO;
    if (made == OE_IO) return OE_IO;

    if (made > 0) c->buffer.len += (size_t)made;
    c->has_ended = made <= 0;
    c->is_damaged = made < 0;
    return 0;
}

static void drop_before(struct content *c, int64_t at) {
    int64_t n = at - c->buffer_at, most = (int64_t)c->buffer.len - CONTENT_KEPT;
    if (n > most) n = most;
    if (n <= 0) return;

    c->buffer.len -= (size_t)n;
    memmove(c->buffer.s, c->buffer.s + n, c->buffer.len);
    c->buffer_at += n;
}

static int64_t buffer_end(const struct content *c) { return c->buffer_at + (int64_t)c->buffer.len; }

static int64_t view_compressed(struct content *c, int64_t at, size_t n, const char **bytes) {
    if (at < c->buffer_at) restart_decompressor(c);

    while (!c->has_ended && buffer_end(c) < at + (int64_t)n) {
        drop_before(c, at);
        int err = decompress_more(c);
        if (err) return err;
    }

    int64_t there = buffer_end(c) - at;
    if (there <= 0) return 0;
    *bytes = c->buffer.s + (at - c->buffer_at);
    return there < (int64_t)n ? there : (int64_t)n;
}

int64_t content_view(struct content *c, int64_t at, size_t n, const char **bytes) {
    *bytes = "";
    if (c->decompressor) return view_compressed(c, at, n, bytes);

    char *room = reserve(c, n);
    if (!room) return OE_IO;
    *bytes = room;
    return foreign_read(c->fd, room, n, at);
}

int content_approach(struct content *c, int64_t position) {
    int64_t limit = buffer_end(c) + APPROACH_BYTES;
    while (c->decompressor && !c->has_ended && buffer_end(c) < position) {
        if (buffer_end(c) >= limit) return 0;
        drop_before(c, position);
        if (decompress_more(c)) return OE_IO;
    }
    return 1;
}

int64_t content_reach(struct content *c, int64_t position) {
    struct foreign_stat st = {0};
    int result;
    while (!(result = content_approach(c, position))) continue;
    if (result < 0 || (!c->decompressor && foreign_stat_open(c->fd, &st))) return OE_IO;

    int64_t end = c->decompressor ? buffer_end(c) : st.size;
    return position < end ? position : end;
}

int64_t content_stated_size(const struct content *c) {
    struct foreign_stat st = {0};
    uint8_t size[4] = {0};
    if (c->format != NAME_GZIP) return 0;
    if (foreign_stat_open(c->fd, &st)) return OE_IO;
    if (st.size >= 4 && foreign_read(c->fd, size, 4, st.size - 4) < 0) return OE_IO;
    return (int64_t)size[3] << 24 | size[2] << 16 | size[1] << 8 | size[0];
}

bool content_is_large_gzip_of(const struct content *c, int64_t size) {
    return c->format == NAME_GZIP && size >= LARGE_BYTES && content_stated_size(c) == (size & UINT32_MAX);
}

int64_t content_trailing_nuls(struct content *c, int64_t size) {
    while (size > 0) {
        const char *bytes;
        int64_t from = size > OUTPUT_BYTES ? size - OUTPUT_BYTES : 0;
        int64_t n = content_view(c, from, (size_t)(size - from), &bytes);
        if (n < 0) return n;

        while (n > 0 && !bytes[n - 1]) n--;
        if (n > 0) return from + n;
        size = from;
    }
    return 0;
}
