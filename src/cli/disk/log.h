/* Private to the log verb: reads the files of a log directory one after another, and trusts nothing in
 * them. */
#ifndef OTTLA_CLI_DISK_LOG_H
#define OTTLA_CLI_DISK_LOG_H

#include "base/io/fs/file.h"
#include "base/json/json.h"
#include "base/vec.h"
#include "cli/command.h"
#include "kafka/record/batch.h"
#include "kafka/record/record.h"
#include "kafka/wire/message.h"

enum log_kind {
    LOG_SEGMENT,        /* .log */
    LOG_KRAFT_SNAPSHOT, /* .checkpoint: batches, as in a segment */
    LOG_OFFSET_INDEX,
    LOG_TIME_INDEX,
    LOG_TXN_INDEX,
    LOG_PRODUCERS,       /* .snapshot */
    LOG_CHECKPOINT_TEXT, /* <x>-offset-checkpoint, leader-epoch-checkpoint */
    LOG_TEXT,            /* meta.properties, partition.metadata, quorum-state */
    LOG_UNKNOWN,
};

enum {
    INDEX_ENTRY = 8,       /* relative offset 4, position 4 */
    TIME_INDEX_ENTRY = 12, /* timestamp 8, relative offset 4 */
    TXN_INDEX_ENTRY = 34,  /* version 2, producer id 8, first offset 8, last offset 8, last stable offset 8 */
    SNAPSHOT_HEADER = 10,  /* version 2, CRC-32C 4 (of what follows), entries 4 */
    SNAPSHOT_ENTRY = 46,
    SNAPSHOT_EARLIER = 24,
    LOG_SMALL_MAX = 1 << 28, /* files that must be read whole may not be larger, in bytes */
    LOG_PLAIN_MAX = 1 << 30, /* the same for a batch's decompressed records */
};

const char *log_base_name(const char *path);
enum log_kind log_kind_of(const char *path);
/* The offset in the file name of a segment, or -1. */
int64_t log_name_offset(const char *path);

/* Reads the batches of a file one after another. */
struct log_batches {
    struct file *file;
    int64_t size;     /* the file's size in bytes when it was opened */
    int64_t at;       /* where the current batch begins; after an end or an error, where that happened */
    int64_t next;     /* where the next one begins */
    uint8_t *buffer;  /* bytes of the file from buffer_at */
    size_t cap, have; /* the buffer's capacity, and the bytes in it */
    int64_t buffer_at;
};

/* 0, or an exit status after one line. */
int log_batches_open(struct log_batches *b, const char *path);
/* Returns 1 with a batch, which is valid until the next call and may have a wrong CRC; 0 at the end;
 * OE_SHORT: the file ends inside a batch; OE_CORRUPT: no batch can begin here; OE_IO; OE_NOMEM. */
int log_batches_next(struct log_batches *b, const uint8_t **batch, size_t *n);
/* Is everything from `at` to the end of the file zero? That is reserved space. */
bool log_batches_zeros(struct log_batches *b);
void log_batches_close(struct log_batches *b);

/* Reads the whole file, which the caller must free. 0, or an exit status after one line. */
int log_read_small(const char *path, uint8_t **bytes, size_t *n);
/* The number of entries of `size` bytes, without the zeros of reserved space at the end of an index. */
size_t log_index_entries(const uint8_t *bytes, size_t n, size_t size);

/* Which leader epoch began at which offset, ascending in both. */
struct log_epoch {
    int64_t offset;
    int32_t epoch;
};
struct log_epochs {
    VEC_OF(struct log_epoch);
    const char *file; /* the name of the file that they are from */
    bool is_complete; /* only after a clean stop; otherwise the newest epochs may be missing */
};
/* Reads a line of leader-epoch-checkpoint. false: it is not an entry. */
bool log_epoch_parse(struct kstr line, struct log_epoch *entry);
/* The list beside a segment; it is empty if there is none that can be read. Free it with vec_free. */
struct log_epochs log_epochs_read(const char *segment);
/* The epoch that a batch with this last offset must have; its own `epoch` if the list cannot tell. */
int32_t log_epochs_expect(const struct log_epochs *list, int64_t offset, int32_t epoch);

/* How to decode records, which depends on the topic. */
enum log_decode { DECODE_NONE, DECODE_METADATA, DECODE_OFFSETS, DECODE_TRANSACTIONS, DECODE_SHARE };
/* Finds that by the name of the directory in the path. */
enum log_decode log_decode_of(const char *path);
/* Appends the decoded record as JSON members, `"key":{…},"value":{…}` or `"payload":{…}`. false: it cannot be
 * decoded, and nothing is appended. */
bool log_decode_record(enum log_decode how, const struct record *r, struct strbuf *out);
enum { LOG_HIDDEN_MAX = 256 };
/* The value of a link's ConfigRecord has the login to its source. If `r` is such a record, its value becomes
 * one in `room` that says "(hidden)" there. It goes by the bytes, so it works whatever a file is called. */
void log_hide_secrets(struct record *r, uint8_t room[LOG_HIDDEN_MAX]);
/* Appends a record's value from the metadata log as {"type":…,"version":…,"data":{…}}. 0, or an error with
 * nothing appended. */
int log_decode_metadata(const uint8_t *bytes, int32_t len, struct strbuf *out);
/* Appends a key as {"type":…,"data":{…}} and sets *type, or a value of that type as {"version":…,"data":{…}}.
 * quoted: the type or version is a string. `how` must be a coordinator's topic. 0, or an error with nothing
 * appended: OE_SHORT (no bytes, or too few for the number), OE_NOTFOUND (unknown type), OE_UNSUPPORTED
 * (version), or the decoder's error. */
int log_decode_part(enum log_decode how, enum message_kind kind, int16_t *type, const uint8_t *bytes,
                    int32_t n, bool quoted, struct strbuf *out);
/* Writes both as the members "key" and "value". After an error, what was written is incomplete. */
int log_decode_keyed(enum log_decode how, const struct record *r, bool quoted, int16_t *type, struct json *j);
/* Appends the JSON of a coordinator's record as Kafka's tools print it: a transaction's status has its
 * name. */
void log_decode_add_named(const char *json, struct strbuf *out);
/* Like log_decode_record, for a control batch: appends the name of its type and the value. */
bool log_decode_control(const struct record *r, struct strbuf *out, const char **type);

/* The state of `ottla log verify`. */
struct verify;
/* Reports a problem of a file. Only the first ones of each file are shown. */
void log_problem(struct verify *v, const char *path, int64_t byte, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void log_next_file(struct verify *v); /* later problems are in another file */
struct log_compared {
    int64_t partitions, batches; /* that both have */
    int64_t shorter;             /* partitions that end earlier in one of them */
};
/* Compares partitions with the same name in two log directories, or two directories of partitions. Adds to
 * *sum. 0, or an exit status after one line. */
int log_compare(struct verify *v, struct codec *codec, const char *path, const char *other,
                struct log_compared *sum);

int log_dump(struct cli *c);
int log_verify(struct cli *c);
int log_scrub(struct cli *c); /* asks running nodes, and reads no file itself */

#endif
