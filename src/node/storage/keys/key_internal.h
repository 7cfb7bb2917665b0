/* Private to storage/: what a log knows of its key index (key_index.h), and what the rest of the log tells
 * it. Everything here needs the log's lock, and a log that has an index (l->keys). */
#ifndef OTTLA_NODE_STORAGE_KEY_INTERNAL_H
#define OTTLA_NODE_STORAGE_KEY_INTERNAL_H

#include "node/storage/keys/key_file.h"
#include "node/storage/keys/key_index.h"
#include "node/storage/log_internal.h"

/* The time of this file is that of the last search. A segment's file has "-<base offset>" after it. */
#define KEYS_FILE ".ottla-keys"

struct key_index {
    int64_t asked_ms, marked_ms; /* wall clock: the last search, and what KEYS_FILE says of it */
    const struct logdir *dir;    /* where the files are; after a move the index begins again */
    bool swept;                  /* files without a segment have been removed */
    /* The work goes from old segments to new ones. */
    int64_t cursor;         /* the segments below this offset are done */
    struct key_chain chain; /* the chain of the segment at the cursor */
    bool chain_known;
    uint32_t changes; /* how often those were reset; a step that began earlier does not count */
    int64_t suspect;  /* a search found a damaged page in the segment with this base; -1: none */
    bool doubted;     /* a search missed something at the cursor: the file may have been changed */
    int64_t redone;   /* the last segment whose small pieces were replaced; -1: none */
    bool urgent;      /* a search had to leave much to be read: do not wait for a whole piece */
    int64_t retry_ms; /* after a failure */
    /* The keys of appended batches, in the order of the log. There may be gaps between drafts. */
    struct key_memory *memory; /* NULL: none are noted */
    struct key_draft *first, *last;
    uint32_t *hashes; /* key hashes of the batch that is being validated */
    int32_t hashes_cap;
};

/* key_index.c */
void key_index_path(const struct log *l, int64_t base, char path[LOG_PATH]);
/* The log is being opened, and has files of an index. It need not have l->keys. */
void key_index_found(struct log *l);
/* The segment is about to be deleted, replaced or truncated. */
void key_index_drop(struct log *l, int64_t base);
/* The segments from the one with this offset on must be looked at again. */
void key_index_revisit(struct key_index *k, int64_t offset);

/* key_notes.c */
/* Room for the hashes of a batch that is not validated yet; NULL: its keys are not noted. */
uint32_t *key_notes_room(struct key_index *k, const uint8_t *batch, size_t len);
/* The batch is about to be queued; n hashes are in that room. */
void key_notes_add(struct log *l, const uint8_t *batch, uint32_t size, int32_t n);
/* Takes the first draft out; the caller frees it. */
struct key_draft *key_notes_take(struct key_index *k);
void key_notes_clear(struct key_index *k);

#endif
