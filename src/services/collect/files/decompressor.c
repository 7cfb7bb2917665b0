/* A file is a series of frames, usually one. Each format has a row in `codecs` that decodes one frame.
 *
 * Nothing else in ottla needs bzip2 or xz, so their libraries are loaded when such a file turns up. The
 * structs below follow their stable ABIs. */
#include "services/collect/files/decompressor.h"

#include <dlfcn.h>
#include <errno.h>
#include <isa-l/crc.h>
#include <isa-l/igzip_lib.h>
#include <lz4frame.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/fs/foreign_file.h"
#include "base/mem.h"

enum { INPUT_BYTES = 64 << 10, XZ_MEMORY_MAX = 256 << 20, BZIP2_STREAM_END = 4, XZ_STREAM_END = 1 };
enum { ZIP_HEADER_BYTES = 30, ZIP_METHOD = 8, ZIP_SIZE = 18, ZIP_NAME_LEN = 26, ZIP_EXTRA_LEN = 28 };
enum { ZIP_TRAILER_BYTES = 22, ZIP_TRAILER_ENTRIES = 10, ZIP_TRAILER_DIRECTORY = 16, ZIP_DIRECTORY_CRC = 16 };

enum frame_state { FRAME_NONE, FRAME_OPEN, FRAME_ENDED, FRAME_DAMAGED };

struct bzip2_stream {
    uint8_t *in;
    unsigned in_left, in_total[2];
    uint8_t *out;
    unsigned out_left, out_total[2];
    void *internal[4];
};

struct xz_stream {
    uint8_t *in;
    size_t in_left;
    uint64_t in_total;
    uint8_t *out;
    size_t out_left;
    uint64_t internal[16];
};

struct library_calls {
    int (*bzip2_begin)(struct bzip2_stream *stream, int verbosity, int is_small);
    int (*bzip2_step)(struct bzip2_stream *stream);
    int (*bzip2_end)(struct bzip2_stream *stream);
    int (*xz_begin)(struct xz_stream *stream, uint64_t memory_max, uint32_t flags);
    int (*xz_step)(struct xz_stream *stream, int action);
    void (*xz_end)(struct xz_stream *stream);
};

struct decompressor {
    int fd;
    enum name_compression format;
    enum frame_state frame;
    int64_t file_at; /* the next byte to read */
    uint8_t *in, *out;
    size_t in_left, out_left;
    int64_t stored_left; /* bytes of a zip's entry that is not compressed; otherwise -1 */
    uint32_t zip_crc;    /* CRC of the entry's bytes so far */
    struct library_calls calls;
    union {
        struct inflate_state inflate;
        struct bzip2_stream bzip2;
        struct xz_stream xz;
        ZSTD_DCtx *zstd;
        LZ4F_dctx *lz4;
    };
    uint8_t input[INPUT_BYTES];
};

static void advance(struct decompressor *d, size_t taken, size_t made) {
    ASSERT(taken <= d->in_left && made <= d->out_left);
    d->in += taken;
    d->in_left -= taken;
    d->out += made;
    d->out_left -= made;
}

static enum frame_state frame_state_of(bool has_ended, bool is_intact) {
    if (has_ended) return FRAME_ENDED;
    return is_intact ? FRAME_OPEN : FRAME_DAMAGED;
}

/* ---- gzip, zlib and zip ---- */

static bool begin_inflate(struct decompressor *d) {
    isal_inflate_init(&d->inflate);
    if (d->format != NAME_ZIP) d->inflate.crc_flag = d->format == NAME_GZIP ? ISAL_GZIP : ISAL_ZLIB;
    return true;
}

static enum frame_state step_inflate(struct decompressor *d) {
    struct inflate_state *state = &d->inflate;
    state->next_in = d->in;
    state->avail_in = (uint32_t)d->in_left;
    state->next_out = d->out;
    state->avail_out = (uint32_t)d->out_left;

    bool is_intact = isal_inflate(state) == ISAL_DECOMP_OK;
    advance(d, d->in_left - state->avail_in, d->out_left - state->avail_out);
    return frame_state_of(is_intact && state->block_state == ISAL_BLOCK_FINISH, is_intact);
}

static uint32_t zip_short(const uint8_t *at) { return at[0] | (uint32_t)at[1] << 8; }

static uint32_t zip_long(const uint8_t *at) { return zip_short(at) | zip_short(at + 2) << 16; }

static bool skip_zip_header(struct decompressor *d) {
    if (d->in_left < ZIP_HEADER_BYTES || memcmp(d->in, "PK\3\4", 4) != 0) return false;
    size_t len = ZIP_HEADER_BYTES + zip_short(d->in + ZIP_NAME_LEN) + zip_short(d->in + ZIP_EXTRA_LEN);
    if (len > d->in_left) return false;

    if (zip_short(d->in + ZIP_METHOD) == 0) d->stored_left = zip_long(d->in + ZIP_SIZE);
    advance(d, len, 0);
    return true;
}

/* Does the zip's directory list other entries, or another checksum? One that is not found says nothing: it
 * may not be written yet, have a comment after it, or lie beyond 4 GiB. */
static bool zip_directory_differs(const struct decompressor *d) {
    struct foreign_stat stat;
    uint8_t trailer[ZIP_TRAILER_BYTES] = {0}, entry[ZIP_DIRECTORY_CRC + 4] = {0};
    if (foreign_stat_open(d->fd, &stat) || stat.size < ZIP_TRAILER_BYTES) return false;
    if (foreign_read(d->fd, trailer, sizeof trailer, stat.size - ZIP_TRAILER_BYTES) < 0) return false;
    if (memcmp(trailer, "PK\5\6", 4) != 0) return false;

    if (foreign_read(d->fd, entry, sizeof entry, zip_long(trailer + ZIP_TRAILER_DIRECTORY)) < 0) return false;
    if (memcmp(entry, "PK\1\2", 4) != 0) return false;
    return zip_short(trailer + ZIP_TRAILER_ENTRIES) != 1 || zip_long(entry + ZIP_DIRECTORY_CRC) != d->zip_crc;
}

static enum frame_state step_stored(struct decompressor *d) {
    size_t n = d->in_left < d->out_left ? d->in_left : d->out_left;
    if (n > (size_t)d->stored_left) n = (size_t)d->stored_left;
    memcpy(d->out, d->in, n);
    advance(d, n, n);
    d->stored_left -= (int64_t)n;
    return frame_state_of(d->stored_left == 0, true);
}

static enum frame_state step_zip(struct decompressor *d) {
    bool is_at_start = d->file_at == (int64_t)d->in_left;
    if (is_at_start && !skip_zip_header(d)) return FRAME_DAMAGED;

    const uint8_t *made = d->out;
    enum frame_state state = d->stored_left < 0 ? step_inflate(d) : step_stored(d);
    d->zip_crc = crc32_gzip_refl(d->zip_crc, made, (uint64_t)(d->out - made));
    return state == FRAME_ENDED && zip_directory_differs(d) ? FRAME_DAMAGED : state;
}

/* ---- Zstandard and LZ4 ---- */

static bool begin_zstd(struct decompressor *d) {
    d->zstd = ZSTD_createDCtx();
    return d->zstd != NULL;
}

static enum frame_state step_zstd(struct decompressor *d) {
    ZSTD_inBuffer in = {d->in, d->in_left, 0};
    ZSTD_outBuffer out = {d->out, d->out_left, 0};
    size_t result = ZSTD_decompressStream(d->zstd, &out, &in);
    advance(d, in.pos, out.pos);
    return frame_state_of(result == 0, !ZSTD_isError(result));
}

static void end_zstd(struct decompressor *d) { ZSTD_freeDCtx(d->zstd); }

static bool begin_lz4(struct decompressor *d) {
    return !LZ4F_isError(LZ4F_createDecompressionContext(&d->lz4, LZ4F_VERSION));
}

static enum frame_state step_lz4(struct decompressor *d) {
    size_t taken = d->in_left, made = d->out_left;
    size_t result = LZ4F_decompress(d->lz4, d->out, &made, d->in, &taken, NULL);
    advance(d, taken, made);
    return frame_state_of(result == 0, !LZ4F_isError(result));
}

static void end_lz4(struct decompressor *d) { LZ4F_freeDecompressionContext(d->lz4); }

/* ---- bzip2 and xz ---- */

#define LOOK_UP(member, name) (calls->member = (__typeof__(calls->member))dlsym(library, name))

/* false: the format needs a library that is not installed. One that was loaded once stays in memory. */
static bool load_calls(enum name_compression format, struct library_calls *calls) {
    if (!decompressor_needs_library(format)) return true;
    void *library = dlopen(format == NAME_XZ ? "liblzma.so.5" : "libbz2.so.1", RTLD_NOW | RTLD_NODELETE);
    if (!library) return false;

    bool has_all;
    if (format == NAME_XZ)
        has_all = LOOK_UP(xz_begin, "lzma_stream_decoder") && LOOK_UP(xz_step, "lzma_code") &&
                  LOOK_UP(xz_end, "lzma_end");
    else
        has_all = LOOK_UP(bzip2_begin, "BZ2_bzDecompressInit") && LOOK_UP(bzip2_step, "BZ2_bzDecompress") &&
                  LOOK_UP(bzip2_end, "BZ2_bzDecompressEnd");
    dlclose(library);
    return has_all;
}

static bool begin_bzip2(struct decompressor *d) {
    d->bzip2 = (struct bzip2_stream){0};
    return d->calls.bzip2_begin(&d->bzip2, 0, false) == 0;
}

static enum frame_state step_bzip2(struct decompressor *d) {
    struct bzip2_stream *stream = &d->bzip2;
    stream->in = d->in;
    stream->in_left = (unsigned)d->in_left;
    stream->out = d->out;
    stream->out_left = (unsigned)d->out_left;

    int result = d->calls.bzip2_step(stream);
    advance(d, d->in_left - stream->in_left, d->out_left - stream->out_left);
    return frame_state_of(result == BZIP2_STREAM_END, result == 0);
}

static void end_bzip2(struct decompressor *d) { d->calls.bzip2_end(&d->bzip2); }

static bool begin_xz(struct decompressor *d) {
    d->xz = (struct xz_stream){0};
    return d->calls.xz_begin(&d->xz, XZ_MEMORY_MAX, 0) == 0;
}

static enum frame_state step_xz(struct decompressor *d) {
    struct xz_stream *stream = &d->xz;
    stream->in = d->in;
    stream->in_left = d->in_left;
    stream->out = d->out;
    stream->out_left = d->out_left;

    int result = d->calls.xz_step(stream, 0);
    advance(d, d->in_left - stream->in_left, d->out_left - stream->out_left);
    return frame_state_of(result == XZ_STREAM_END, result == 0);
}

static void end_xz(struct decompressor *d) { d->calls.xz_end(&d->xz); }

/* ---- any format ---- */

static const struct codec {
    bool (*begin)(struct decompressor *d); /* false: out of memory */
    enum frame_state (*step)(struct decompressor *d);
    void (*end)(struct decompressor *d); /* may be NULL */
    const char *first_bytes;             /* with one of which a further frame begins */
} codecs[NAME_OTHER_COMPRESSION] = {
    [NAME_GZIP] = {begin_inflate, step_inflate, NULL, "\x1f"},
    [NAME_ZLIB] = {begin_inflate, step_inflate, NULL, ""},
    [NAME_ZIP] = {begin_inflate, step_zip, NULL, ""},
    [NAME_ZSTD] = {begin_zstd, step_zstd, end_zstd, "\x28\x50"}, /* pzstd puts skippable frames in between */
    [NAME_LZ4] = {begin_lz4, step_lz4, end_lz4, "\x04\x50"},
    [NAME_BZIP2] = {begin_bzip2, step_bzip2, end_bzip2, "B"},
    [NAME_XZ] = {begin_xz, step_xz, end_xz, "\xfd"},
};

const char *decompressor_obstacle(enum name_compression format) {
    if (format == NAME_OTHER_COMPRESSION) return "its compression is not supported; use gzip or zstd";
    if (load_calls(format, &(struct library_calls){0})) return NULL;
    return format == NAME_XZ ? "liblzma is not installed" : "libbz2 is not installed";
}

struct decompressor *decompressor_create(int fd, enum name_compression format) {
    struct decompressor *d = xcalloc(1, sizeof *d);
    bool is_loaded = load_calls(format, &d->calls);
    ASSERT(is_loaded && format < NAME_OTHER_COMPRESSION);

    d->fd = fd;
    d->format = format;
    d->stored_left = -1;
    return d;
}

static void end_frame(struct decompressor *d) {
    if (d->frame != FRAME_NONE && codecs[d->format].end) codecs[d->format].end(d);
    d->frame = FRAME_NONE;
}

void decompressor_free(struct decompressor *d) {
    if (d) end_frame(d);
    free(d);
}

static int fill_input(struct decompressor *d) {
    int64_t got = foreign_read(d->fd, d->input, sizeof d->input, d->file_at);
    if (got < 0) return (int)got;

    d->file_at += got;
    d->in = d->input;
    d->in_left = (size_t)got;
    return 0;
}

int64_t decompressor_read(struct decompressor *d, void *to, uint32_t n) {
    const struct codec *codec = &codecs[d->format];
    d->out = to;
    d->out_left = n;

    while (d->out_left == n) {
        if (d->frame == FRAME_DAMAGED) return OE_MALFORMED;
        if (d->in_left == 0 && fill_input(d)) return OE_IO;
        bool has_input = d->in_left > 0;

        if (d->frame == FRAME_ENDED) {
            if (!has_input || !*d->in || !strchr(codec->first_bytes, *d->in)) return 0;
            end_frame(d);
        }
        if (d->frame == FRAME_NONE && !codec->begin(d)) {
            errno = ENOMEM;
            return OE_IO;
        }

        d->frame = codec->step(d);
        if (d->frame == FRAME_OPEN && !has_input && d->out_left == n) d->frame = FRAME_DAMAGED;
    }
    return (int64_t)(n - d->out_left);
}
