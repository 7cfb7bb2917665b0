/* Private to storage/: the format of a partition's checksum file (checksums.h). No I/O.
 *
 * The file is a list of entries, and a later one overrides earlier ones. So a change is a small append. It
 * counts only with its COMMIT, so whatever a crash leaves of the file is a state that the log once had.
 *
 *   entry     CRC-32C of the rest 4 | length of what follows 4 | kind 1 | fields, big-endian
 *
 *   HEADER    lineage 8 | sequence 4                                     the first entry, and only that
 *   SEGMENT   base 8 | size 4 | state 1 | reach 8 | largest timestamp 8 | its offset 4 |
 *             time index 8 | transaction index 8 | covered bytes 4 | their end 4 | ranges of 28 bytes
 *   ABORTS    base 8 | transaction index 8
 *   FORGET    from 8 | to 8                                              segments with such bases
 *   EPOCHS    epoch 4 | offset 8, for each                               the whole list
 *   OFFSETS   log start 8 | clean point 8 | recovery point 8 | flags 1 | unchecked end 8, if any
 *   COMMIT    first tag 8 | tag 8, for each epoch                        ends each write
 *   SUCCESSOR to 8 | CRC-32C of its file 4 | the fields of a SEGMENT     until a FORGET touches [base, to)
 *
 * An index is its size 4 and its CRC-32C 4. The *sequence* counts the COMMITs that were ever written.
 *
 * A COMMIT has fields only if its write has EPOCHS with tags (kafka/record/log_history.h). They are no entry
 * of their own, because format 4 takes an unknown entry for damage, but ignores the fields of a COMMIT. The
 * EPOCHS that it writes then have no tags, so none is ever out of date. */
#ifndef OTTLA_NODE_STORAGE_CHECKSUM_FILE_H
#define OTTLA_NODE_STORAGE_CHECKSUM_FILE_H

#include "base/strbuf.h"
#include "node/storage/checksums/offset_sums.h"
#include "node/storage/epochs.h"

/* The length and the CRC-32C of an index. */
struct index_sum {
    uint32_t size, crc;
};
#define SUM_NOT_KNOWN ((struct index_sum){UINT32_MAX, 0})
static inline bool index_sum_is_known(struct index_sum sum) { return sum.size != UINT32_MAX; }

/* What proves one segment and its indexes. The offset index needs no proof: it only says where to look, and
 * the batch's header confirms it. */
struct segment_sums {
    struct offset_sums offsets;
    int64_t reach; /* its batches reach this offset, even if gaps are usual; 0: not known */
    struct index_sum times, aborts;
};

enum segment_state {
    SEGMENT_ACTIVE,  /* its file may have grown since */
    SEGMENT_CLOSED,  /* its file has exactly this size */
    SEGMENT_REPAIRED /* its file may have any size */
};

struct segment_record {
    int64_t base;
    uint32_t size;
    enum segment_state state;
    int64_t max_timestamp; /* these two as in struct segment */
    int32_t max_timestamp_offset;
    struct segment_sums sums;
};

/* A cleaned segment that is about to replace those with bases in [segment.base, to), or has just done so. */
struct successor_record {
    struct segment_record segment;
    int64_t to;   /* 0: there is none */
    uint32_t crc; /* distinguishes its file from an old one of the same size */
};

struct offsets_record {
    int64_t start, clean_point, recovery_point;
    /* Batches that the records do not cover may leave offsets out. If false, each follows the one before. */
    bool gaps_ahead;
    int64_t unchecked_end; /* this and the next are as in struct log */
    bool may_lack_markers;
};

/* What a file says. */
struct checksum_file {
    uint64_t lineage; /* manifest.h; 0: there is no header */
    uint32_t sequence;
    size_t size;                         /* bytes, up to the last COMMIT */
    bool damaged;                        /* it has a bad entry that no torn write explains */
    bool is_given_up;                    /* a full disk has cost it; set by checksums_read */
    VEC(struct segment_record) segments; /* ascending */
    struct successor_record successor;
    struct epochs epochs;
    struct offsets_record offsets;
};

/* These add an entry to the bytes that are about to be written. */
void checksum_file_add_header(struct strbuf *out, uint64_t lineage, uint32_t sequence);
void checksum_file_add_segment(struct strbuf *out, const struct segment_record *segment);
void checksum_file_add_successor(struct strbuf *out, const struct successor_record *successor);
void checksum_file_add_aborts(struct strbuf *out, int64_t base, struct index_sum aborts);
void checksum_file_add_forget(struct strbuf *out, int64_t from, int64_t to);
void checksum_file_add_epochs(struct strbuf *out, const struct epochs *epochs);
void checksum_file_add_offsets(struct strbuf *out, const struct offsets_record *offsets);
/* epochs: those that this write has; NULL: it has none. */
void checksum_file_add_commit(struct strbuf *out, const struct epochs *epochs);

/* Takes any bytes. The caller calls checksum_file_free. */
void checksum_file_parse(struct checksum_file *file, const uint8_t *bytes, size_t n);
/* Drops the records with bases in [from, to), and a successor of any such segment. */
void checksum_file_forget(struct checksum_file *file, int64_t from, int64_t to);
/* The successor becomes the record at its base. The other records stay. */
void checksum_file_promote_successor(struct checksum_file *file);
void checksum_file_free(struct checksum_file *file);

#endif
