/* The bytes pass three buffers:
 *
 *   file or pipe → packed (only with gzip) → encoded → text, in UTF-8 → lines
 *
 * Compression and encoding are recognized by the first bytes. Each step does one read at most, so a line that
 * has arrived never waits for the next. */
#include "cli/records/lines.h"

#include <errno.h>
#include <fcntl.h>
#include <isa-l/igzip_lib.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "cli/cli.h"

enum {
    PIECE = 64 << 10,
    LINE_BYTES_MAX = 1 << 30,
    LOOK_AHEAD_MAX = 64 << 20,
    WITHOUT_LF_MAX = 1 << 20, /* bytes without LF that show a file to have CR as its line end */
    LONGEST_CHARACTER = 4,
};

/* What the lines beyond ASCII have been so far. */
enum evidence { SEEN_ASCII, SEEN_UTF8, SEEN_OTHER };

/* All that starts over with lines_rewind. */
struct decoder {
    struct strbuf packed, encoded, text, converted;
    size_t line_at, searched;   /* in `text`: where the next line begins, and how far it has no end */
    struct inflate_state *gzip; /* NULL: not compressed */
    enum charset charset;
    enum evidence evidence;
    bool knows_packing, knows_charset, has_ended;
    bool ends_at_cr, follows_cr;
};

struct lines_stream {
    struct lines_options options;
    const char *path;
    int fd;             /* -1: not open */
    off_t start;        /* where reading began; -1: it cannot be read again */
    struct strbuf kept; /* the bytes that the lookahead has read from a pipe */
    size_t kept_at;
    bool is_drained; /* read() has reported the end */
    struct decoder decoder;
};

/* ---- messages ---- */

enum read_result lines_fail(struct lines *l, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(l->why, sizeof l->why, format, args);
    va_end(args);
    return READ_FAILED;
}

enum read_result lines_reject(struct lines *l, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(l->why, sizeof l->why, format, args);
    va_end(args);
    return READ_BAD_RECORD;
}

void lines_notice(const struct lines *l, const char *format, ...) {
    char text[LINES_WHY];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!l->is_looking_ahead) cli_fail("note: %s: %s", l->name, text);
}

/* ---- the file's bytes ---- */

static bool is_standard_input(const struct lines_stream *s) { return !strcmp(s->path, "-"); }

static enum read_result open_file(struct lines *l) {
    struct lines_stream *s = l->stream;
    struct stat about;

    s->fd = is_standard_input(s) ? STDIN_FILENO : open(s->path, O_RDONLY | O_CLOEXEC);
    if (s->fd < 0) return lines_fail(l, "cannot open the file: %s", strerror(errno));
    s->start = !fstat(s->fd, &about) && S_ISREG(about.st_mode) ? lseek(s->fd, 0, SEEK_CUR) : -1;
    return READ_OK;
}

/* false: reading is to stop. */
static bool idle_until_readable(const struct lines_stream *s) {
    enum { IDLE_MS = 100 };
    if (!s->options.on_idle || s->start >= 0) return true;

    int ready;
    while (!(ready = poll(&(struct pollfd){s->fd, POLLIN, 0}, 1, IDLE_MS)))
        if (!s->options.on_idle(s->options.ctx)) return false;
    return ready > 0 || errno != EINTR;
}

/* May the lookahead read from its pipe once more? */
static bool wait_for_pipe(struct lines *l) {
    if (l->stream->kept.len >= LOOK_AHEAD_MAX) return false;
    if (l->max_wait_ms < 0) return true;

    int64_t began = clock_mono_ms();
    bool is_ready = poll(&(struct pollfd){l->stream->fd, POLLIN, 0}, 1, l->max_wait_ms) == 1;
    int64_t waited = clock_mono_ms() - began;
    l->max_wait_ms = waited < l->max_wait_ms ? l->max_wait_ms - (int)waited : 0;
    return is_ready;
}

/* Appends at least one byte, if the result is READ_OK. */
static enum read_result read_bytes(struct lines *l, struct strbuf *to) {
    struct lines_stream *s = l->stream;
    if (s->fd < 0 && open_file(l)) return READ_FAILED;
    char *room = strbuf_reserve(to, PIECE);
    if (!room) return lines_fail(l, "there is not enough memory");

    if (s->kept_at < s->kept.len) {
        size_t n = s->kept.len - s->kept_at < PIECE ? s->kept.len - s->kept_at : PIECE;
        strbuf_add(to, s->kept.s + s->kept_at, n);
        s->kept_at += n;
        return READ_OK;
    }
    if (s->is_drained) return READ_END;

    bool keeps = l->is_looking_ahead && s->start < 0;
    if (keeps && !(wait_for_pipe(l) && strbuf_reserve(&s->kept, PIECE))) return READ_STOPPED;
    if (!idle_until_readable(s)) return READ_STOPPED;
    ssize_t n = read(s->fd, room, PIECE);
    if (n < 0)
        return errno == EINTR ? READ_STOPPED : lines_fail(l, "cannot read the file: %s", strerror(errno));

    to->len += (size_t)n;
    if (keeps) strbuf_add(&s->kept, room, (size_t)n);
    s->kept_at = s->kept.len;
    s->is_drained = n == 0;
    return n ? READ_OK : READ_END;
}

static void drop_front(struct strbuf *b, size_t n) {
    if (!n) return;
    b->len -= n;
    memmove(b->s, b->s + n, b->len);
}

/* ---- gzip ---- */

static void begin_member(struct inflate_state *z) {
    isal_inflate_init(z);
    z->crc_flag = ISAL_GZIP;
}

/* Appends at least one byte to `encoded`, if the result is READ_OK. `cat a.gz b.gz` has several members. */
static enum read_result inflate_bytes(struct lines *l) {
    struct decoder *d = &l->stream->decoder;
    struct inflate_state *z = d->gzip;

    for (;;) {
        if (z->block_state == ISAL_BLOCK_FINISH && d->packed.len) begin_member(z);
        z->next_in = (uint8_t *)d->packed.s;
        z->avail_in = (uint32_t)d->packed.len;
        z->next_out = strbuf_reserve(&d->encoded, PIECE);
        z->avail_out = PIECE;
        if (!z->next_out) return lines_fail(l, "there is not enough memory");
        if (z->block_state != ISAL_BLOCK_FINISH && isal_inflate(z) != ISAL_DECOMP_OK)
            return lines_fail(l, "its gzip data is damaged");

        drop_front(&d->packed, d->packed.len - z->avail_in);
        d->encoded.len += PIECE - z->avail_out;
        if (z->avail_out < PIECE) return READ_OK;
        if (z->block_state == ISAL_BLOCK_FINISH && d->packed.len) continue;

        enum read_result result = read_bytes(l, &d->packed);
        if (result == READ_END && z->block_state != ISAL_BLOCK_FINISH)
            return lines_fail(l, "its gzip data ends too early");
        if (result) return result;
    }
}

/* ---- what kind of file it is ---- */

/* Are these first bytes enough to decide? One short line must be enough, because somebody may be typing. */
static bool is_sample(const struct decoder *d) {
    const struct strbuf *b = &d->encoded;
    size_t mark;
    if (d->has_ended || b->len >= CHARSET_SAMPLE) return true;
    return b->len && memchr(b->s, '\n', b->len) &&
           charset_detect(b->s, b->len / 2 * 2, &mark) == CHARSET_UTF8;
}

static enum read_result refuse_other_formats(struct lines *l, const struct strbuf *start) {
    static const struct {
        const char *magic, *what;
    } formats[] = {
        {"PK\3\4", "a ZIP file, perhaps a workbook: unpack it, or save the sheet as CSV"},
        {"\xd0\xcf\x11\xe0", "an Excel workbook: save the sheet as CSV"},
        {"\x28\xb5\x2f\xfd", "compressed with zstd: pipe it through `zstd -dc`"},
        {"\x04\x22\x4d\x18", "compressed with lz4: pipe it through `lz4 -dc`"},
        {"\xfd\x37\x7a\x58\x5a", "compressed with xz: pipe it through `xz -dc`"},
        {"BZh91AY&SY", "compressed with bzip2: pipe it through `bzip2 -dc`"},
        {"PAR1\x15", "a Parquet file: convert it to JSON or CSV"},
        {"Obj\1", "an Avro container file: convert it to JSON"},
    };

    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++) {
        size_t n = strlen(formats[i].magic);
        if (start->len >= n && !memcmp(start->s, formats[i].magic, n))
            return lines_fail(l, "it is %s", formats[i].what);
    }
    return READ_OK;
}

/* With gzip, what has been read turns out to be `packed`. */
static void detect_packing(struct decoder *d) {
    d->knows_packing = true;
    if (d->encoded.len < 3 || memcmp(d->encoded.s, "\x1f\x8b\x08", 3) != 0) return;

    struct strbuf empty = d->packed;
    d->packed = d->encoded;
    d->encoded = empty;
    d->has_ended = false;
    d->gzip = xmalloc(sizeof *d->gzip);
    begin_member(d->gzip);
}

static enum read_result detect_charset(struct lines *l) {
    const struct lines_options *o = &l->stream->options;
    struct decoder *d = &l->stream->decoder;
    size_t mark;
    if (refuse_other_formats(l, &d->encoded)) return READ_FAILED;

    /* A byte order mark counts for more than the option. */
    d->charset = charset_detect(strbuf_str(&d->encoded), d->encoded.len, &mark);
    if (o->has_charset && !mark) d->charset = o->charset;
    if (o->has_charset || mark || d->charset != CHARSET_UTF8) d->evidence = SEEN_UTF8;
    drop_front(&d->encoded, mark);
    d->knows_charset = true;
    return READ_OK;
}

/* ---- text ---- */

/* One step towards more `text`. */
static enum read_result read_text(struct lines *l) {
    struct decoder *d = &l->stream->decoder;
    if (d->encoded.len && d->knows_charset && (d->has_ended || d->encoded.len >= LONGEST_CHARACTER))
        return lines_fail(l, "line %lld is not valid %s", (long long)l->number + 1, charset_name(d->charset));
    if (d->has_ended) return READ_END;

    enum read_result result = d->gzip ? inflate_bytes(l) : read_bytes(l, &d->encoded);
    if (result > READ_END) return result;
    d->has_ended = result == READ_END;

    if (!d->knows_packing && is_sample(d)) detect_packing(d);
    if (!d->knows_charset && is_sample(d) && detect_charset(l)) return READ_FAILED;
    if (!d->knows_charset) return READ_OK;

    drop_front(&d->text, d->line_at);
    d->searched -= d->line_at;
    d->line_at = 0;
    drop_front(&d->encoded, charset_convert(d->charset, d->encoded.s, d->encoded.len, &d->text));
    return strbuf_ok(&d->text) ? READ_OK
                               : lines_fail(l, "line %lld is too long for this command, whose limit is 1 GiB",
                                            (long long)l->number + 1);
}

/* ---- lines ---- */

/* Old Macs, and Excel on newer ones, end lines with CR alone. Elsewhere it may be a part of a value. */
static void detect_cr(struct lines *l) {
    struct decoder *d = &l->stream->decoder;
    const struct strbuf *t = &d->text;
    bool can_tell = d->has_ended || t->len >= WITHOUT_LF_MAX;
    if (l->number || d->ends_at_cr || l->stream->options.is_binary || !can_tell || !t->len) return;

    size_t n = t->len < WITHOUT_LF_MAX ? t->len : WITHOUT_LF_MAX;
    d->ends_at_cr = memchr(t->s, '\r', n) && !memchr(t->s, '\n', t->len) && !memchr(t->s, 0, n);
    if (d->ends_at_cr) d->searched = 0;
}

/* The end of the next line in `text`; NULL: it has not arrived. */
static char *find_line_end(struct decoder *d) {
    if (d->follows_cr && d->line_at < d->text.len) {
        d->searched = d->line_at += d->text.s[d->line_at] == '\n';
        d->follows_cr = false;
    }
    if (d->searched == d->text.len) return NULL;

    char *at = d->text.s + d->searched, *end = d->text.s + d->text.len;
    d->searched = d->text.len;
    if (!d->ends_at_cr) return memchr(at, '\n', (size_t)(end - at));
    while (at < end && *at != '\r' && *at != '\n') at++;
    return at < end ? at : NULL;
}

/* end: the line's LF or CR, or the end of the file. */
static void cut_line(struct lines *l, char *end) {
    struct decoder *d = &l->stream->decoder;
    bool is_last = end == d->text.s + d->text.len;

    l->text = d->text.s + d->line_at;
    l->len = (size_t)(end - l->text);
    l->number++;
    d->searched = d->line_at += l->len + !is_last;
    d->follows_cr = !is_last && *end == '\r';

    bool has_cr = l->len && end[-1] == '\r' && !l->stream->options.is_binary;
    l->ending = is_last ? "" : has_cr ? "\r\n" : d->follows_cr ? "\r" : "\n";
    l->len -= has_cr;
    l->text[l->len] = 0;
}

static bool has_control_bytes(const char *text, size_t n) {
    for (size_t i = 0; i < n; i++)
        if ((uint8_t)text[i] < ' ' && text[i] != '\t') return true;
    return false;
}

/* Where bytes are allowed they stay, but text from Windows is probably not meant to. */
static void notice_other_text(struct lines *l) {
    struct decoder *d = &l->stream->decoder;
    if (d->evidence != SEEN_ASCII || charset_is_ascii(l->text, l->len)) return;

    d->evidence = charset_is_utf8(l->text, l->len) ? SEEN_UTF8 : SEEN_OTHER;
    if (d->evidence == SEEN_OTHER && !has_control_bytes(l->text, l->len))
        lines_notice(
            l, "line %lld is not UTF-8, and is sent unchanged; `ottla produce --encoding` converts text",
            (long long)l->number);
}

/* The first line beyond ASCII decides between UTF-8 and windows-1252. */
static enum read_result make_text(struct lines *l) {
    struct decoder *d = &l->stream->decoder;
    size_t mark = charset_utf8_mark(l->text, l->len); /* joined files have several */
    l->text += mark;
    l->len -= mark;
    if (charset_is_ascii(l->text, l->len)) return READ_OK;

    enum evidence evidence = charset_is_utf8(l->text, l->len) ? SEEN_UTF8 : SEEN_OTHER;
    if (d->evidence != SEEN_ASCII && d->evidence != evidence)
        return lines_fail(
            l, "line %lld is %sUTF-8, unlike the rest; save the whole file as UTF-8, or specify --encoding",
            (long long)l->number, evidence == SEEN_UTF8 ? "" : "not ");
    if (d->evidence == SEEN_ASCII && evidence == SEEN_OTHER)
        lines_notice(l, "line %lld is not UTF-8, so the file is read as windows-1252", (long long)l->number);
    d->evidence = evidence;
    if (evidence == SEEN_UTF8) return READ_OK;

    strbuf_reset(&d->converted);
    charset_convert(CHARSET_CP1252, l->text, l->len, &d->converted);
    if (!strbuf_ok(&d->converted))
        return lines_fail(l, "line %lld is too long for this command, whose limit is 1 GiB",
                          (long long)l->number);
    l->text = d->converted.s;
    l->len = d->converted.len;
    return READ_OK;
}

enum read_result lines_next(struct lines *l) {
    const struct lines_options *o = &l->stream->options;
    struct decoder *d = &l->stream->decoder;
    char *end;

    while (!(end = find_line_end(d))) {
        enum read_result result = read_text(l);
        if (result == READ_END && d->line_at < d->text.len) {
            end = d->text.s + d->text.len;
            break;
        }
        if (result) return result;
        detect_cr(l);
    }

    cut_line(l, end);
    if (o->is_binary) return READ_OK;
    if (o->needs_text) return make_text(l);
    notice_other_text(l);
    return READ_OK;
}

/* ---- beginning and end ---- */

static void decoder_init(struct decoder *d, const struct lines_options *o) {
    *d = (struct decoder){
        .knows_packing = o->is_binary, .knows_charset = o->is_binary, .ends_at_cr = o->ends_at_any_cr};
    strbuf_init(&d->packed, LINE_BYTES_MAX);
    strbuf_init(&d->encoded, LINE_BYTES_MAX);
    strbuf_init(&d->text, LINE_BYTES_MAX);
    strbuf_init(&d->converted, LINE_BYTES_MAX);
}

static void decoder_free(struct decoder *d) {
    strbuf_free(&d->packed);
    strbuf_free(&d->encoded);
    strbuf_free(&d->text);
    strbuf_free(&d->converted);
    free(d->gzip);
}

void lines_open(struct lines *l, const char *path, const struct lines_options *o) {
    struct lines_stream *s = xmalloc(sizeof *s);
    *s = (struct lines_stream){.options = *o, .path = path, .fd = -1, .start = -1};
    strbuf_init(&s->kept, LOOK_AHEAD_MAX + 2 * PIECE);
    decoder_init(&s->decoder, o);
    *l = (struct lines){.name = is_standard_input(s) ? "standard input" : path, .stream = s};
}

void lines_close(struct lines *l) {
    struct lines_stream *s = l->stream;
    if (s->fd >= 0 && !is_standard_input(s)) close(s->fd);
    strbuf_free(&s->kept);
    decoder_free(&s->decoder);
    free(s);
    l->stream = NULL;
}

void lines_look_ahead(struct lines *l) {
    l->is_looking_ahead = true;
    l->max_wait_ms = -1;
    *l->why = 0;
}

void lines_rewind(struct lines *l) {
    struct lines_stream *s = l->stream;
    if (s->start >= 0) {
        lseek(s->fd, s->start, SEEK_SET);
        s->is_drained = false;
    }
    s->kept_at = 0;

    decoder_free(&s->decoder);
    decoder_init(&s->decoder, &s->options);

    struct lines rewound = {.name = l->name, .stream = s};
    memcpy(rewound.why, l->why, sizeof rewound.why);
    *l = rewound;
}
