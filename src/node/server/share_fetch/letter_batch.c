/* The log is read even if letters have no content, because only the log knows which offsets are records.
 *
 * Small letters share an uncompressed batch. A large one comes alone, compressed as its record was, so that
 * whatever fitted the source fits a topic with slightly more room. */
#include "node/server/share_fetch/letter_batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/fs/file.h"
#include "kafka/record/compress.h"
#include "kafka/record/record.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/storage/log.h"
#include "node/storage/repair/damage.h"

#define FAILURE_PREFIX "__dlq.errors."
#define OMITTED_HEADER "ottla.dlq.omitted"

enum {
    PLAIN_MAX = 128 << 20,
    SHARED_BATCH_BYTES = 256 << 10,
    RECORD_OVERHEAD = 32, /* the most bytes of a record beside its key, value and headers */
};

static const char too_large[] = "The record is too large for the dead-letter topic.";

/* ---- reading ---- */

/* Moves forward through the source log, and holds one batch of it. */
struct cursor {
    struct replica *replica;
    struct codec *codec;
    int64_t now_ms;
    bool is_compacted;
    uint8_t *batch; /* owned; NULL: none */
    struct record_iter records;
    struct record record; /* the first one that was not passed; offset INT64_MAX after the last */
    int error;            /* the batch's records cannot be decoded */
};

static void close_batch(struct cursor *c) {
    if (c->batch) record_iter_end(&c->records);
    free(c->batch);
    c->batch = NULL;
}

/* With the log's lock held. An empty slice: the log has nothing from the offset on. */
static int find_batch(struct cursor *c, int64_t offset, struct log_slice *slice) {
    struct log *log = c->replica->log;
    if (!replica_leads(c->replica)) return OE_NOT_LEADER;
    if (replica_open(c->replica, c->now_ms)) return OE_IO;
    c->is_compacted = log_config(log)->cleanup_compact;

    if (remote_has(log, offset)) {
        int result = remote_read(c->replica, offset, 1, log_high_watermark(log), true, NULL, slice);
        if (result != OE_RANGE) return !result && slice->file ? 0 : OE_AGAIN;
        offset = log_local_start_offset(log);
    }

    if (offset < log_start_offset(log) || offset >= log_end_offset(log)) return OE_RANGE;
    return log_read_verified(log, offset, 1, log_end_offset(log), true, NULL, slice);
}

static int find_verified_batch(struct cursor *c, int64_t offset, struct log_slice *slice) {
    struct log *log = c->replica->log;

    /* A read across a gap needs more than one segment. */
    for (int64_t verified = -1;; verified = slice->offset) {
        log_lock(log);
        int err = find_batch(c, offset, slice);
        log_unlock(log);
        if (err != OE_UNVERIFIED || slice->offset <= verified) return err;

        err = log_verify_slice(log, slice->offset, 1);
        if (err) return err;
    }
}

/* Opens the batch that has the offset, or else the next one. */
static int open_batch(struct cursor *c, int64_t offset) {
    struct log_slice slice = {0};
    close_batch(c);
    int err = find_verified_batch(c, offset, &slice);
    if (err) return err;
    if (!slice.file) return OE_NOTFOUND;

    uint8_t *bytes = malloc(slice.len);
    int64_t got = bytes ? file_pread(slice.file, bytes, slice.len, slice.position) : OE_NOMEM;
    file_unref(slice.file);

    int64_t size = got > 0 ? batch_peek(bytes, (size_t)got) : 0;
    if (size <= 0 || size > got || batch_check(bytes, (size_t)size)) {
        free(bytes);
        return got < 0 ? (int)got : OE_CORRUPT;
    }

    c->batch = bytes;
    c->record.offset = -1;
    c->error = record_iter_start(&c->records, c->codec, bytes, (size_t)size, PLAIN_MAX);
    return 0;
}

/* Moves c->record to the offset. OE_NOTFOUND: it is a gap. OE_RANGE: it is outside the log. OE_UNSUPPORTED:
 * its batch is intact, but cannot be decoded. */
static int seek_record(struct cursor *c, int64_t offset) {
    if (!c->batch || batch_last_offset(c->batch) < offset) {
        int err = open_batch(c, offset);
        if (err) return err;
    }

    while (!c->error && c->record.offset < offset) {
        int more = record_iter_next(&c->records, &c->record);
        if (more < 0) c->error = more;
        if (!more) c->record.offset = INT64_MAX;
    }
    if (c->error) return c->error == OE_NOMEM ? OE_NOMEM : OE_UNSUPPORTED;
    return c->record.offset == offset ? 0 : OE_NOTFOUND;
}

/* ---- a letter ---- */

struct build {
    struct letter_batch *out;
    struct cursor cursor;
    struct batch_builder builder;
    struct strbuf headers; /* the current letter's headers, encoded */
    int32_t header_count;
    bool is_full;
};

struct letter {
    const struct share_failure *failure;
    int64_t offset;
    struct record content; /* all zero: it has none */
    const char *omitted;   /* why a copy has none; or NULL */
};

static void add_header(struct build *b, const char *key, struct kstr value) {
    record_encode_header(&b->headers, key, value.s, (size_t)value.len);
    b->header_count++;
}

static void add_number(struct build *b, const char *key, int64_t value) {
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)value);
    add_header(b, key, kstr_of(text));
}

static bool is_failure_header(struct kstr key) {
    struct kstr prefix = KSTR(FAILURE_PREFIX);
    return (key.len >= prefix.len && !memcmp(key.s, prefix.s, (size_t)prefix.len)) ||
           kstr_is(key, OMITTED_HEADER);
}

/* Leaves out the headers of an earlier failure. Otherwise a record would grow each time that it fails. */
static void copy_headers(struct build *b, const struct record *r) {
    const uint8_t *at = r->headers;
    for (int32_t left = r->header_count; left > 0;) {
        const uint8_t *begin = at;
        struct record_header header;
        if (!record_next_header(&at, r->headers + r->headers_len, &left, &header)) break;
        if (is_failure_header((struct kstr){header.key, header.key_len})) continue;

        strbuf_add(&b->headers, begin, (size_t)(at - begin));
        b->header_count++;
    }
}

static void encode_headers(struct build *b, const struct letter *letter) {
    const struct replica *source = b->out->source;
    const char *message = letter->failure->rejected ? "Offset rejected by client."
                                                    : "Offset delivery count exceeded the threshold.";

    strbuf_reset(&b->headers);
    b->header_count = 0;
    copy_headers(b, &letter->content);

    add_header(b, FAILURE_PREFIX "topic", kstr_of(source->topic->name));
    add_number(b, FAILURE_PREFIX "partition", source->index);
    add_number(b, FAILURE_PREFIX "offset", letter->offset);
    add_header(b, FAILURE_PREFIX "group", b->out->group);
    add_number(b, FAILURE_PREFIX "delivery.count", letter->failure->delivery_count);
    add_header(b, FAILURE_PREFIX "message", kstr_of(message));
    if (letter->omitted && b->out->copies) add_header(b, OMITTED_HEADER, kstr_of(letter->omitted));
}

/* ---- the batch ---- */

static void begin_batch(struct build *b, enum compression compression) {
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.compression = compression;
    options.leader_epoch = NO_LEADER_EPOCH;
    batch_builder_init(&b->builder, &options, 2 * (size_t)PLAIN_MAX);
}

static int end_batch(struct build *b) {
    uint8_t *bytes;
    size_t len;
    int err = batch_builder_finish(&b->builder, b->cursor.codec, &bytes, &len);
    if (err) return err;

    struct letters *letters = malloc(sizeof *letters + len);
    if (!letters) return OE_NOMEM;
    *letters = (struct letters){.len = len};
    memcpy(letters->bytes, bytes, len);
    b->out->letters = letters;
    return 0;
}

/* OE_LIMIT: the letter belongs in the next batch. */
static int add_letter(struct build *b, const struct letter *letter) {
    const struct record *r = &letter->content;
    size_t key_len = r->key ? (size_t)r->key_len : 0, value_len = r->value ? (size_t)r->value_len : 0;
    encode_headers(b, letter);
    if (!strbuf_ok(&b->headers)) return OE_NOMEM;

    size_t size = BATCH_HEADER + b->builder.buf.len + RECORD_OVERHEAD + key_len + value_len + b->headers.len;
    b->is_full = size > SHARED_BATCH_BYTES || size > b->out->max_bytes;
    if (b->is_full && b->out->count) return OE_LIMIT;
    if (b->is_full && b->cursor.batch && size <= b->out->max_decompressed_bytes) {
        batch_builder_free(&b->builder);
        begin_batch(b, batch_compression(b->cursor.batch));
    }

    int err = batch_builder_add_raw(&b->builder, b->out->count, b->cursor.now_ms, r->key, key_len, r->value,
                                    value_len, b->header_count, b->headers.s, b->headers.len);
    if (err) return err;

    b->out->last_offset = letter->offset;
    b->is_full |= ++b->out->count == b->out->max_count;
    return 0;
}

/* Why a record that has this error from seek_record will never be read; NULL: it may be, later. */
static const char *why_unreadable(const struct build *b, int err) {
    switch (err) {
    case OE_RANGE:
    case OE_NOTFOUND: return "The record was deleted before it could be copied.";
    case OE_UNSUPPORTED: return "The record's batch cannot be decoded.";
    case OE_CORRUPT: return b->out->waits_for_repair ? NULL : "The record is damaged.";
    default: return NULL;
    }
}

/* 0: the offset has a letter now, or needs none. */
static int cover_offset(struct build *b, const struct share_failure *failure, int64_t offset) {
    struct letter letter = {.failure = failure, .offset = offset};
    int err = seek_record(&b->cursor, offset);

    /* Clients acknowledge gaps as such, so a rejected offset was a record. Others may have been, too, if the
     * cleaner has had time to remove them: then a needless letter is better than a lost one. */
    bool may_be_removed = b->cursor.is_compacted && (failure->rejected || b->out->is_late);
    bool is_gap = err == OE_NOTFOUND && !may_be_removed;
    bool is_marker = !err && batch_magic(b->cursor.batch) >= 2 && batch_is_control(b->cursor.batch);
    if (is_gap || is_marker) return 0;

    if (err) {
        letter.omitted = why_unreadable(b, err);
        if (!letter.omitted) return err;
    } else if (offset == b->out->oversized_offset) {
        letter.omitted = too_large;
    } else if (b->out->copies) {
        letter.content = b->cursor.record;
    }
    return add_letter(b, &letter);
}

static int cover_failures(struct build *b) {
    for (int i = 0; i < b->out->failures_n; i++) {
        const struct share_failure *failure = &b->out->failures[i];
        for (int64_t offset = failure->first; offset <= failure->last && !b->is_full; offset++) {
            int err = cover_offset(b, failure, offset);
            if (err) return b->out->offsets && err != OE_NOMEM ? 0 : err; /* the next batch begins here */
            b->out->offsets++;
        }
    }
    return 0;
}

static int build_once(struct letter_batch *batch, int64_t now_ms) {
    struct build b = {.out = batch,
                      .cursor = {.replica = batch->source, .codec = codec_create(), .now_ms = now_ms}};
    strbuf_init(&b.headers, 2 * (size_t)PLAIN_MAX);
    begin_batch(&b, COMPRESSION_NONE);

    int err = cover_failures(&b);
    if (!err && batch->count) err = end_batch(&b);
    ASSERT(err || batch->offsets > 0);

    batch_builder_free(&b.builder);
    strbuf_free(&b.headers);
    close_batch(&b.cursor);
    codec_destroy(b.cursor.codec);
    return err;
}

int letter_batch_build(struct letter_batch *batch, int64_t now_ms) {
    struct letter_batch fresh = *batch;
    int err = build_once(batch, now_ms);
    if (err || !batch->letters || batch->letters->len <= batch->max_bytes) return err;

    ASSERT(batch->count == 1); /* a letter that might not fit comes alone */
    fresh.oversized_offset = batch->last_offset;
    free(batch->letters);
    *batch = fresh;
    return build_once(batch, now_ms);
}
