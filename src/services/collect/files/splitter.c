/* bytes -> lines -> pieces of text, each of one stream -> records
 *
 * A record that is one piece goes to the batch without a copy. Others are joined in their stream's buffer. A
 * part is sent only when the piece after it is in sight, so that a record always has a last part. */
#include "services/collect/files/splitter.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/mem.h"

enum { JOINED_MAX = 1 << 30, JSON_MEMORY = 64 << 20, JSON_INLINE = 2048 };

struct piece {
    int64_t start, end; /* byte range of its line in the file */
    struct kstr text, time;
    int stream;
    bool is_wrapped; /* by a container's runtime */
    bool is_partial; /* the stream's next piece belongs to the same line */
    bool is_cut;     /* by us, because the line is too long; the rest is there */
};

/* The record that a stream is joining. */
struct pending {
    bool exists;
    bool is_mid_line;
    bool is_wrapped;
    int64_t start, end; /* byte range of its lines in the file */
    int64_t timestamp;
};

struct run {
    struct splitter *splitter;
    struct split *split;
    struct pending pending[STREAMS];
    struct arena arena; /* for one line of Docker's */
};

int splitter_init(struct splitter *s, enum files_format format, const char *multiline, struct strbuf *error) {
    *s = (struct splitter){.format = format};
    for (int i = 0; i < STREAMS; i++) strbuf_init(&s->joined[i], JOINED_MAX);
    strbuf_init(&s->converted, JOINED_MAX);
    if (!multiline) return 0;

    const char *why = "";
    s->multiline = re2_compile(multiline, strlen(multiline), &why);
    if (s->multiline) return 0;
    strbuf_addf(error, "'%s' is not a regular expression: %s", multiline, why);
    return OE_INVALID;
}

void splitter_free(struct splitter *s) {
    re2_free(s->multiline);
    strbuf_free(&s->converted);
    for (int i = 0; i < STREAMS; i++) strbuf_free(&s->joined[i]);
}

/* ---- records that span files ---- */

struct carry *carry_create(const struct strbuf *text, int64_t timestamp, bool is_mid_line) {
    ASSERT(strbuf_ok(text));
    struct carry *carry = xmalloc(sizeof *carry + text->len);
    *carry = (struct carry){timestamp, is_mid_line, text->len};
    memcpy(carry->text, strbuf_str(text), text->len);
    return carry;
}

static void resume_carry(struct run *run, int stream) {
    const struct carry *carry = run->split->marks[stream].carry;
    if (!carry) return;

    strbuf_reset(&run->splitter->joined[stream]);
    strbuf_add(&run->splitter->joined[stream], carry->text, carry->len);
    run->pending[stream] = (struct pending){.exists = true,
                                            .is_mid_line = carry->is_mid_line,
                                            .is_wrapped = true,
                                            .start = run->split->position,
                                            .end = -1,
                                            .timestamp = carry->timestamp};
}

static void drop_pending(struct run *run, int stream) {
    struct stream_mark *mark = &run->split->marks[stream];
    run->pending[stream].exists = false;
    if (!mark->carry) return;

    free(mark->carry);
    mark->carry = NULL;
}

/* Hands the stream's record to the next file. false: that cannot take it. */
static bool try_carry_over(struct run *run, int stream) {
    const struct pending *pending = &run->pending[stream];
    if (!pending->is_wrapped || !run->split->next_marks) return false;

    struct stream_mark *mark = &run->split->marks[stream], *next = &run->split->next_marks[stream];
    if (next->carry || next->lead || next->parts) return false;

    next->carry = carry_create(&run->splitter->joined[stream], pending->timestamp, pending->is_mid_line);
    next->parts = mark->parts;
    mark->parts = 0;
    drop_pending(run, stream);
    return true;
}

/* ---- records ---- */

static void send_value(struct run *run, int stream, struct kstr value, bool is_complete) {
    static const char *const names[STREAMS] = {"stdout", "stderr"};
    struct split *split = run->split;
    struct stream_mark *mark = &split->marks[stream];
    struct collect_record *record = &split->record;

    record->value = value;
    record->timestamp = run->pending[stream].timestamp;
    record->stream = run->pending[stream].is_wrapped ? names[stream] : NULL;
    record->part = is_complete && mark->parts == 0 ? 0 : (int32_t)(mark->parts % INT32_MAX + 1);
    record->is_last_part = is_complete && record->part > 0;
    split->batch->add(split->batch, record);

    mark->parts = is_complete ? 0 : record->part;
    split->records++;
    drop_pending(run, stream);
}

static void send_joined(struct run *run, int stream, bool is_complete) {
    struct strbuf *joined = &run->splitter->joined[stream];
    ASSERT(strbuf_ok(joined));
    send_value(run, stream, (struct kstr){strbuf_str(joined), (int32_t)joined->len}, is_complete);
}

/* Sends what the stream has joined, if the piece does not belong to it or does not fit. */
static void make_room(struct run *run, const struct piece *piece) {
    struct strbuf *joined = &run->splitter->joined[piece->stream];

    if (!run->pending[piece->stream].is_mid_line) {
        if (re2_occurs(run->splitter->multiline, piece->text.s, (size_t)piece->text.len)) {
            send_joined(run, piece->stream, true);
            return;
        }
        strbuf_add(joined, "\n", 1);
    }

    /* One byte is kept free for the next LF. */
    size_t most = (size_t)run->split->value_max - (run->splitter->multiline != NULL);
    if (joined->len + (size_t)piece->text.len > most) send_joined(run, piece->stream, false);
}

static void add_piece(struct run *run, const struct piece *piece) {
    struct pending *pending = &run->pending[piece->stream];
    struct strbuf *joined = &run->splitter->joined[piece->stream];
    if (pending->exists) make_room(run, piece);

    bool is_complete = !piece->is_partial && !run->splitter->multiline;
    if (!pending->exists) {
        *pending = (struct pending){.is_wrapped = piece->is_wrapped, .start = piece->start, .timestamp = -1};
        if (piece->is_wrapped) pending->timestamp = container_time_ms(&run->splitter->clock, piece->time);
        if (is_complete || piece->is_cut) {
            send_value(run, piece->stream, piece->text, is_complete);
            return;
        }
        strbuf_reset(joined);
    }

    strbuf_add(joined, piece->text.s, (size_t)piece->text.len);
    pending->exists = true;
    pending->is_mid_line = piece->is_partial;
    pending->end = piece->end;
    if (is_complete || piece->is_cut) send_joined(run, piece->stream, is_complete);
}

/* ---- lines ---- */

/* find_line for UTF-16 and UTF-32. */
static bool find_wide_line(const struct run *run, size_t at, struct piece *piece) {
    const struct split *split = run->split;
    const char *line = split->bytes + at;
    size_t unit = encoding_unit(split->charset), left = split->n - at;

    /* Two bytes may become three. */
    size_t most = ((size_t)split->value_max - 1) / 3 * 2 / unit * unit, sight = most + 2 * unit;
    const char *lf = encoding_find(split->charset, line, left < sight ? left : sight, '\n');
    size_t len = lf ? (size_t)(lf - line) : left, taken = lf ? len + unit : len;
    if (!lf && left < sight && !(split->is_at_end && split->is_final)) return false;
    if (lf && len > 0 && encoding_find(split->charset, lf - unit, unit, '\r')) len -= unit;

    *piece = (struct piece){.start = split->position + (int64_t)at};
    if (len > most) {
        len = taken = encoding_cut(split->charset, line, most);
        piece->is_partial = piece->is_cut = true;
    }
    piece->end = piece->start + (int64_t)taken;

    /* logback and log4j2 begin every line with a byte order mark. */
    struct kstr text =
        encoding_convert(split->charset, (struct kstr){line, (int32_t)len}, &run->splitter->converted);
    int32_t mark = (int32_t)charset_utf8_mark(text.s, (size_t)text.len);
    piece->text = (struct kstr){text.s + mark, text.len - mark};
    return true;
}

/* Finds the line at this index of the bytes. false: it is not finished yet. */
static bool find_line(const struct run *run, size_t at, struct piece *piece) {
    const struct split *split = run->split;
    if (split->charset != CHARSET_UTF8) return find_wide_line(run, at, piece);

    const char *line = split->bytes + at;
    size_t left = split->n - at, most = (size_t)split->value_max;

    /* A container's line must be parsed whole, and is longer than its text. */
    if (run->splitter->format != FILES_LINES) most = split_bytes_max(split->value_max) / 2;

    /* Two more bytes tell whether a line of the greatest length ends there, with CRLF. */
    const char *lf = memchr(line, '\n', left < most + 2 ? left : most + 2);
    size_t len = lf ? (size_t)(lf - line) : left, taken = len + (lf != NULL);
    if (!lf && left < most + 2 && !(split->is_at_end && split->is_final)) return false;
    if (lf && len > 0 && line[len - 1] == '\r') len--;

    *piece = (struct piece){.start = split->position + (int64_t)at};
    if (len > most) {
        len = taken = most;
        piece->is_partial = piece->is_cut = true;
    }
    piece->end = piece->start + (int64_t)taken;
    piece->text = (struct kstr){line, (int32_t)len};

    if (piece->start == 0 && len >= 3 && !memcmp(line, "\xef\xbb\xbf", 3))
        piece->text = (struct kstr){line + 3, (int32_t)len - 3};
    return true;
}

/* A line that does not have the format stays as it is. */
static void unwrap_line(struct run *run, struct piece *piece) {
    struct container_line line;
    if (run->splitter->format == FILES_DOCKER) {
        arena_reset(&run->arena);
        piece->is_wrapped = container_parse_docker(piece->text, &run->arena, &line);
    } else {
        piece->is_wrapped = container_parse_cri(piece->text, &line);
    }
    if (!piece->is_wrapped) return;

    piece->text = line.text;
    piece->time = line.time;
    piece->stream = line.is_stderr;
    piece->is_partial = line.is_partial;
}

/* The bytes at this index that belong to no line: padding that a killed writer has left, or the rest of
 * a code unit in which a release without UTF-16 has stopped. */
static size_t count_filler(const struct split *split, size_t at) {
    if (at > 0 && split->bytes[at]) return 0;

    size_t unit = encoding_unit(split->charset), left = split->n - at;
    size_t into_unit = ((size_t)split->position + at) % unit;
    if (into_unit) return unit - into_unit < left ? unit - into_unit : left;

    size_t nuls = encoding_count_nuls(split->bytes + at, left);
    if (nuls < PADDING_MIN) return 0;

    /* The next call must still see that the rest is padding. */
    if (nuls == left && !(split->is_at_end && split->is_final)) nuls -= PADDING_MIN;
    return nuls - nuls % unit;
}

/* Returns the position after the last line that it has taken. */
static int64_t take_lines(struct run *run) {
    struct split *split = run->split;
    struct piece piece = {.end = split->position};

    for (size_t at = 0; at < split->n; at = (size_t)(piece.end - split->position)) {
        size_t filler = count_filler(split, at);
        piece.end += (int64_t)filler;
        if (filler) continue;

        split->is_stopped = split->batch->is_full;
        if (split->is_stopped || !find_line(run, at, &piece)) break;
        if (run->splitter->format != FILES_LINES && !piece.is_cut) unwrap_line(run, &piece);

        /* An unfinished line was sent, and its writer has added only its end. */
        const struct stream_mark *mark = &split->marks[piece.stream];
        bool is_late_end = at == 0 && split->follows_fragment && piece.text.len == 0 && !piece.is_wrapped;
        if (is_late_end && mark->parts == 0) continue;

        if ((int64_t)at >= mark->lead) add_piece(run, &piece);
    }
    return piece.end;
}

/* ---- what is left ---- */

/* At the end of the file: sends the stream's record if no more of it is expected. */
static void settle_at_end(struct run *run, int stream) {
    struct split *split = run->split;
    struct stream_mark *mark = &split->marks[stream];
    const struct pending *pending = &run->pending[stream];

    if (try_carry_over(run, stream)) return;
    if (split->awaits_next && pending->is_mid_line) return;

    if (mark->held_end != pending->end) {
        mark->held_end = pending->end;
        mark->held_ms = split->written_ms;
    }

    int64_t due_ms = mark->held_ms + MULTILINE_QUIET_MS;
    bool is_quiet = !pending->is_mid_line && split->now_ms >= due_ms;
    if (split->is_final || split->is_superseded || is_quiet)
        send_joined(run, stream, true);
    else if (!pending->is_mid_line && (!split->due_ms || due_ms < split->due_ms))
        split->due_ms = due_ms;
}

static void settle_stream(struct run *run, int stream) {
    const struct split *split = run->split;
    const struct pending *pending = &run->pending[stream];
    if (!pending->exists || split->is_stopped) return;

    if (split->is_at_end)
        settle_at_end(run, stream);
    else if (split->is_largest && pending->start == split->position)
        send_joined(run, stream, !pending->is_mid_line);
}

/* The file's position is that of the stream that is further behind. */
static void advance_marks(struct run *run, int64_t taken_end) {
    struct split *split = run->split;
    int64_t next[STREAMS];

    for (int i = 0; i < STREAMS; i++) {
        int64_t before = split->position + split->marks[i].lead;
        next[i] = run->pending[i].exists ? run->pending[i].start : taken_end;
        if (next[i] < before) next[i] = before;
    }

    split->position = next[0] < next[1] ? next[0] : next[1];
    for (int i = 0; i < STREAMS; i++) split->marks[i].lead = next[i] - split->position;
}

void splitter_run(struct splitter *s, struct split *split) {
    _Alignas(8) char memory[JSON_INLINE];
    struct run run = {.splitter = s, .split = split};
    arena_init_with(&run.arena, memory, sizeof memory, JSON_MEMORY);

    for (int i = 0; i < STREAMS; i++) resume_carry(&run, i);
    int64_t taken_end = take_lines(&run);
    int older = run.pending[1].start < run.pending[0].start;
    settle_stream(&run, older);
    settle_stream(&run, !older);
    advance_marks(&run, taken_end);
    arena_free(&run.arena);
}
