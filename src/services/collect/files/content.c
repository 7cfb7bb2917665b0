#include "services/collect/files/content.h"

#include <errno.h>
#include <isa-l/igzip_lib.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/foreign_file.h"
#include "base/mem.h"

enum {
    INPUT_BYTES = 64 << 10,
    OUTPUT_BYTES = 64 << 10,
    BUFFER_MAX = 1 << 30,
    LARGE_BYTES = 16 << 20,
    GZIP_FIRST_BYTE = 0x1f,
};

struct gunzip {
    struct inflate_state state;
    int64_t input_at;  /* in the file: the next byte to read */
    int64_t buffer_at; /* in the content: the first byte of the buffer */
    bool has_ended;
    uint8_t input[INPUT_BYTES];
};

/* A gzip may have several members. The input that is left belongs to the next. */
static void begin_member(struct gunzip *g, uint8_t *input, uint32_t n) {
    isal_inflate_init(&g->state);
    g->state.crc_flag = ISAL_GZIP;
    g->state.next_in = input;
    g->state.avail_in = n;
}

static void rewind_gzip(struct content *c) {
    struct gunzip *g = c->gunzip;
    begin_member(g, g->input, 0);
    g->input_at = g->buffer_at = 0;
    g->has_ended = c->is_damaged = false;
    strbuf_reset(&c->buffer);
}

void content_init(struct content *c, int fd, bool is_gzip) {
    *c = (struct content){.fd = fd};
    strbuf_init(&c->buffer, BUFFER_MAX);
    if (!is_gzip) return;

    c->gunzip = xmalloc(sizeof *c->gunzip);
    rewind_gzip(c);
}

void content_free(struct content *c) {
    free(c->gunzip);
    c->gunzip = NULL;
    strbuf_free(&c->buffer);
}

static char *reserve(struct content *c, size_t n) {
    char *room = strbuf_reserve(&c->buffer, n);
    if (room) return room;

    c->buffer.failed = false;
    errno = ENOMEM;
    return NULL;
}

/* Appends what comes next to the buffer, which may be nothing, or finds the end. */
static int inflate_more(struct content *c) {
    struct gunzip *g = c->gunzip;
    struct inflate_state *state = &g->state;

    if (state->avail_in == 0) {
        int64_t got = foreign_read(c->fd, g->input, sizeof g->input, g->input_at);
        if (got < 0) return (int)got;
        g->input_at += got;
        state->next_in = g->input;
        state->avail_in = (uint32_t)got;
    }
    bool has_input = state->avail_in > 0;

    if (state->block_state == ISAL_BLOCK_FINISH) {
        g->has_ended = !has_input || *state->next_in != GZIP_FIRST_BYTE;
        if (g->has_ended) return 0;
        begin_member(g, state->next_in, state->avail_in);
    }

    state->next_out = (uint8_t *)reserve(c, OUTPUT_BYTES);
    state->avail_out = OUTPUT_BYTES;
    if (!state->next_out) return OE_IO;
    bool is_wrong = isal_inflate(state) != ISAL_DECOMP_OK;
    size_t made = OUTPUT_BYTES - state->avail_out;
    c->buffer.len += made;

    bool is_cut_short = !has_input && made == 0 && state->block_state != ISAL_BLOCK_FINISH;
    g->has_ended = c->is_damaged = is_wrong || is_cut_short;
    return 0;
}

static void drop_before(struct content *c, int64_t at) {
    int64_t n = at - c->gunzip->buffer_at, most = (int64_t)c->buffer.len - CONTENT_KEPT;
    if (n > most) n = most;
    if (n <= 0) return;

    c->buffer.len -= (size_t)n;
    memmove(c->buffer.s, c->buffer.s + n, c->buffer.len);
    c->gunzip->buffer_at += n;
}

static int64_t buffer_end(const struct content *c) { return c->gunzip->buffer_at + (int64_t)c->buffer.len; }

static int64_t view_gzip(struct content *c, int64_t at, size_t n, const char **bytes) {
    if (at < c->gunzip->buffer_at) rewind_gzip(c);

    while (!c->gunzip->has_ended && buffer_end(c) < at + (int64_t)n) {
        drop_before(c, at);
        int err = inflate_more(c);
        if (err) return err;
    }

    int64_t there = buffer_end(c) - at;
    if (there <= 0) return 0;
    *bytes = c->buffer.s + (at - c->gunzip->buffer_at);
    return there < (int64_t)n ? there : (int64_t)n;
}

int64_t content_view(struct content *c, int64_t at, size_t n, const char **bytes) {
    *bytes = "";
    if (c->gunzip) return view_gzip(c, at, n, bytes);

    char *room = reserve(c, n);
    if (!room) return OE_IO;
    *bytes = room;
    return foreign_read(c->fd, room, n, at);
}

int64_t content_size(struct content *c) {
    struct foreign_stat st = {0};
    if (!c->gunzip) return foreign_stat_open(c->fd, &st) ? OE_IO : st.size;

    const char *bytes;
    return content_view(c, INT64_MAX - 1, 1, &bytes) < 0 ? OE_IO : buffer_end(c);
}

int64_t content_stated_size(const struct content *c) {
    struct foreign_stat st = {0};
    uint8_t size[4] = {0};
    if (foreign_stat_open(c->fd, &st)) return OE_IO;
    if (st.size >= 4 && foreign_read(c->fd, size, 4, st.size - 4) < 0) return OE_IO;
    return (int64_t)size[3] << 24 | size[2] << 16 | size[1] << 8 | size[0];
}

bool content_is_large_gzip_of(const struct content *c, int64_t size) {
    return c->gunzip && size >= LARGE_BYTES && content_stated_size(c) == (size & UINT32_MAX);
}
