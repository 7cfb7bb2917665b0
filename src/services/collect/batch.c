#include "services/collect/batch.h"

#include "base/container_of.h"

/* A transaction costs a sync and six requests, so a larger batch is faster. These keep the agent small. */
enum { BYTES_ENOUGH = 3 << 20, RECORDS_ENOUGH = 32 << 10, BYTES_MAX = 1 << 30 };
enum { RECORD_FRAMING = 32 }; /* bytes, about: lengths, and the names of headers */

static struct batch_span add_bytes(struct agent_batch *b, struct kstr bytes) {
    struct batch_span span = {(uint32_t)b->bytes.len, bytes.len};
    if (bytes.len > 0) strbuf_add(&b->bytes, bytes.s, (size_t)bytes.len);
    return span;
}

static bool has_label(const struct agent_batch *b, const struct collect_record *record) {
    if (b->labels.n == 0 || !strbuf_ok(&b->bytes)) return false;

    const struct batch_label *last = &b->labels.at[b->labels.n - 1];
    const char *key_end = agent_batch_bytes(b, last->key) + last->key.len;
    struct kstr log = {key_end - last->log_len, last->log_len};
    struct kstr path = {agent_batch_bytes(b, last->path), last->path.len};
    return last->stream == record->stream && kstr_equal(log, record->log) && kstr_equal(path, record->path);
}

static void add_label(struct agent_batch *b, const struct collect_record *record) {
    struct batch_label label = {.key = add_bytes(b, kstr_of(b->host)), .stream = record->stream};
    label.key.len += add_bytes(b, KSTR(":")).len;
    label.log_len = record->log.len > 0 ? add_bytes(b, record->log).len : 0;
    label.key.len += label.log_len;
    label.path = add_bytes(b, record->path);
    label.wire_bytes = RECORD_FRAMING + label.key.len + (int32_t)strlen(b->host) + label.path.len;
    vec_push(&b->labels, label);
}

static void add_record(struct collect_batch *sink, const struct collect_record *record) {
    struct agent_batch *b = container_of(sink, struct agent_batch, sink);
    if (!has_label(b, record)) add_label(b, record);

    vec_push(&b->entries,
             (struct batch_entry){.value = add_bytes(b, record->value),
                                  .timestamp = record->timestamp < 0 ? b->now_ms : record->timestamp,
                                  .label = b->labels.n - 1,
                                  .part = record->part,
                                  .is_last_part = record->is_last_part});
    b->wire_bytes += agent_batch_wire_bytes(b, &b->entries.at[b->entries.n - 1]);
    sink->is_full = b->bytes.len >= BYTES_ENOUGH || b->entries.n >= RECORDS_ENOUGH ||
                    b->wire_bytes >= b->wire_enough || !strbuf_ok(&b->bytes);
}

void agent_batch_init(struct agent_batch *b, const char *host) {
    *b = (struct agent_batch){.sink.add = add_record, .host = host, .wire_enough = INT64_MAX};
    strbuf_init(&b->bytes, BYTES_MAX);
}

void agent_batch_clear(struct agent_batch *b) {
    /* A very long line must not make the agent large for good. */
    if (b->bytes.len > 2 * (size_t)BYTES_ENOUGH) strbuf_free(&b->bytes);
    strbuf_reset(&b->bytes);
    b->labels.n = b->entries.n = 0;
    b->wire_bytes = 0;
    b->sink.is_full = false;
}

void agent_batch_free(struct agent_batch *b) {
    strbuf_free(&b->bytes);
    vec_free(&b->labels);
    vec_free(&b->entries);
}
