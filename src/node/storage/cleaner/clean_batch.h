/* Private to storage/: what remains of a batch when its log is cleaned (Cleaner.cleanInto,
 * MemoryRecords.filterTo). */
#ifndef OTTLA_NODE_STORAGE_CLEAN_BATCH_H
#define OTTLA_NODE_STORAGE_CLEAN_BATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/strbuf.h"
#include "base/vec.h"
#include "node/storage/cleaner/clean_txns.h"
#include "node/storage/cleaner/cleaner.h"
#include "node/storage/cleaner/offset_map.h"

/* The last data of an active producer; -1: it has none, only a marker of this epoch. */
struct last_record {
    int64_t producer_id, offset;
    int16_t epoch;
};

struct clean_filter {
    const struct offset_map *map;
    struct clean_txns *txns;
    const struct last_record *last; /* ascending by producer id */
    size_t last_count;
    int64_t first_dirty; /* this log has not been cleaned from there on */
    int64_t round_end;   /* the batch that ends here is always kept */
    int64_t now_ms, delete_retention_ms;
    int64_t keep_from;  /* tombstones and markers stay from this offset on, whatever their horizon */
    int64_t purged_end; /* out: the offset after the last one that was removed for its horizon; 0: none was */
    bool keep_old_tombstones; /* those with magic 0 and 1, which have no horizon */
    struct codec *codec;
    struct clean_stats *stats;
    /* the aborted transactions whose markers are kept */
    VEC(struct txn_end) aborts;
};

/* Appends what remains of the batch (whole, checked) to out. 0, OE_CORRUPT, OE_LIMIT, OE_NOMEM,
 * OE_UNSUPPORTED. */
int clean_batch(struct clean_filter *f, const uint8_t *batch, size_t n, struct strbuf *out);

#endif
