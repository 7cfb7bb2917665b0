/* What a reader of a compacted partition ends up with in each cluster: the last record of each key. It keeps
 * only digests, and only so many keys. If there are more, it takes those in one slice of the digests' range,
 * and the caller reads the logs once for each slice. Pure; one owner. */
#ifndef OTTLA_CLIENT_COMPARE_KEY_TABLE_H
#define OTTLA_CLIENT_COMPARE_KEY_TABLE_H

#include "base/siphash.h"
#include "client/compare/compare.h"
#include "kafka/record/record.h"

struct key_entry {
    uint64_t key;                    /* a digest; 0: the slot is empty */
    uint64_t records[COMPARE_SIDES]; /* digests; 0: the key is deleted there, or was never written */
    int64_t offset; /* where the key's last record is, in either cluster; -1: it does not count */
};

struct key_table {
    struct siphash_key seed;
    uint64_t first, last; /* the slice */
    struct key_entry *slots;
    size_t count, slots_n, slots_max;
};

/* slots_max: a power of two, at least 16. Three quarters of them are used. */
void key_table_init(struct key_table *table, uint64_t seed, size_t slots_max);
void key_table_free(struct key_table *table);

/* In the order of that side's offsets. Records without a key are left out, as compaction drops them. */
void key_table_add(struct key_table *table, int side, const struct record *record);
/* This record is newer than what is compared, so a cleaner may have removed the key's older ones. */
void key_table_forget(struct key_table *table, const struct record *record);

struct key_tally {
    int64_t equal, different; /* keys; those that are deleted in both clusters are neither */
    int64_t first_offset;     /* where the last record of a differing key is, if there is such a key */
};

/* Adds the slice's keys to *tally, except those whose last records lie before the offset `from`. */
void key_table_tally(const struct key_table *table, int64_t from, struct key_tally *tally);
/* Empties the table for the next slice. False: this one was the last. */
bool key_table_next_slice(struct key_table *table);

#endif
