/* The key index of a log: in which ranges of offsets may a key be?
 *
 * A log has no index until somebody asks for a key. From then on each segment gets a file (key_file.h), made
 * in the background by key_index_step, until nobody has asked for a while. The index only ever rules
 * offsets out: what it does not cover, or cannot vouch for, is reported as a range to be read. So it needs no
 * sync and no recovery, and its files may be deleted at any time. Errors of its files never take a directory
 * offline.
 *
 * A leader does not read its own records again: validation hashes their keys as it passes them, and the
 * hashes wait in memory until they fill a piece of the file. Searches see those too.
 *
 * All functions take the log's lock themselves, briefly, and block on the disk. */
#ifndef OTTLA_NODE_STORAGE_KEY_INDEX_H
#define OTTLA_NODE_STORAGE_KEY_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/vec.h"

struct codec;
struct log;

/* For the hashes that wait, shared by the logs of a node; bytes. Beyond it, records are read again. */
struct key_memory {
    _Atomic int64_t used;
    int64_t most;
};

struct key_range {
    int64_t from, to; /* offsets; `to` is not in it */
    int32_t bytes;    /* the approximate size of its batches */
    bool indexed;     /* false: nothing is known of it */
};

struct key_search {
    const void *key;
    size_t key_len;
    bool newest_first;
    int segments; /* to look at, at most */
    /* In: the offsets to search. Out: those that were searched, which begin at the end that comes first. */
    int64_t from, to;
    /* out */
    /* Ascending; the key is nowhere else. The caller frees them, after errors too. */
    VEC(struct key_range) ranges;
    int64_t clean_offset; /* below it the log has been compacted; -1: nowhere */
};

/* 0; OE_AGAIN: the log was truncated or deleted meanwhile; or the error of log_open. */
int key_index_search(struct log *l, struct key_search *s);

/* Somebody has asked for a key at now_ms (wall clock): the log is to have an index. True: a step is due at
 * once. */
bool key_index_want(struct log *l, int64_t now_ms);
/* Was it asked for, or were index files found when the log was opened? Takes no lock. */
bool key_index_exists(const struct log *l);

struct key_step {
    int64_t now_ms;            /* wall clock */
    int64_t keep_ms;           /* the index is deleted when nobody has asked for so long */
    struct key_memory *memory; /* borrowed until key_index_leave, or the log's end */
    struct codec *codec;
};
/* Does a bounded part of what is due: reads or writes one piece. True: there may be more. One thread at a
 * time. */
bool key_index_step(struct log *l, const struct key_step *step);
/* No more steps follow: gives back the memory. */
void key_index_leave(struct log *l);

#endif
