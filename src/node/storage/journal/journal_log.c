/* A log's side of the journal. Its journaled writes form a run without a gap:
 *
 *     recovery point      from                              to = log end
 *           |  not journaled |  synced  |  written  | filling |
 *
 * The run counts only once the recovery point has reached its beginning. Entries that are added from then on
 * say so (JOURNAL_WRITE_IN_ORDER), and a replay ends with the last of those. So it never leaves whole batches
 * behind a torn one, which recovery would take for damage. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "node/storage/journal/journal_internal.h"
#include "node/storage/directory/logdir_internal.h"

/* From this size on, a flush of its own costs the disk less than writing the bytes twice, as long as only a
 * few logs do that at a time. */
enum { LARGE_WRITE = 48 << 10, BYPASSING_LOGS = 8 };

/* The log is durable below `end` once the group is. */
struct promise {
    int64_t group, end;
};

struct log_journal {
    int64_t from, to;
    struct journal_place last; /* where the log's latest entry is */
    int64_t created;           /* the generation of its JOURNAL_CREATE; 0: there was none */
    /* One for each of the last three groups with its entries in order, newest first. At most two groups are
     * not synced. */
    struct promise promises[3];
};

static struct journal_entry entry_of(const struct log *l, enum journal_kind kind) {
    return (struct journal_entry){.kind = kind, .name = l->name, .name_len = (uint8_t)strlen(l->name)};
}

/* ---- writes ---- */

static bool bypasses(struct log *l) {
    struct journal *j = &l->dir->journal;
    struct log_open *o = l->open;
    if (o->queued_bytes < LARGE_WRITE) return false;

    if (!o->bypasses_journal && j->bypassing < BYPASSING_LOGS) {
        o->bypasses_journal = true;
        j->bypassing++;
    }
    return o->bypasses_journal;
}

void journal_end_bypass(struct log *l) {
    if (l->open->bypasses_journal) l->dir->journal.bypassing--;
    l->open->bypasses_journal = false;
}

/* Its files are no more than what a replay creates. */
static bool is_as_created(const struct log *l) {
    return l->open->count == 1 && !log_active(l)->base && !l->cuts && !l->has_gaps;
}

/* The first flush of a log takes six syncs, and a new topic may have thousands of logs. */
static void add_create(struct log *l) {
    struct journal_entry e = entry_of(l, JOURNAL_CREATE);
    e.topic = l->topic_id;
    if (journal_add(&l->dir->journal, &e, NULL, 0, &l->journal->last))
        l->journal->created = l->journal->last.generation;
}

/* Would the write's bytes be enough after a power cut? Not if a name is needed to find them. Nor for an
 * abort: should its marker be damaged, only the transaction index distinguishes it from a commit
 * (lost_markers.h). Nor in a new leader epoch, which a recovery believes only with the checksums (recover.c,
 * row 22). */
static bool bytes_are_enough(const struct log *l) {
    const struct log_open *o = l->open;
    bool names_are_durable = !o->dir_unsynced && !o->syncing_dir;
    bool is_before_first_flush = !l->recovery_point && !o->flushing;
    if (!is_before_first_flush && !checksums_have_durable_epochs(l)) return false;

    return !o->aborts.n && (names_are_durable || (l->journal->created && is_as_created(l)));
}

static void promise(struct log_journal *x) {
    if (x->promises[0].group != x->last.group) memmove(x->promises + 1, x->promises, 2 * sizeof *x->promises);
    x->promises[0] = (struct promise){x->last.group, x->to};
}

void journal_note_write(struct log *l, const struct segment *s) {
    struct journal *j = &l->dir->journal;
    const struct log_open *o = l->open;
    ASSERT(o->queued);
    if (!j->file_limit || l->future || bypasses(l)) return;

    if (!l->journal) {
        l->journal = xcalloc(1, sizeof *l->journal);
        l->journal->to = -1;
    }
    if (!l->end && is_as_created(l)) add_create(l);
    if (!bytes_are_enough(l)) return;

    struct log_journal *x = l->journal;
    if (x->to != l->end) x->from = l->end;
    bool in_order = l->recovery_point >= x->from;

    struct journal_entry e = entry_of(l, in_order ? JOURNAL_WRITE_IN_ORDER : JOURNAL_WRITE);
    e.base = s->base;
    e.position = s->size;
    e.len = o->queued_bytes;
    if (!journal_add(j, &e, o->queue, o->queued, &x->last)) return;

    x->to = o->next_offset;
    if (in_order) promise(x);
}

bool log_is_journaled(const struct log *l) {
    return l->journal && l->journal->promises[0].group && l->journal->promises[0].end == l->end;
}

int64_t journal_durable_end(const struct log *l) {
    int64_t synced = l->dir->journal.synced;
    for (int i = 0; l->journal && i < 3; i++)
        if (l->journal->promises[i].group <= synced) return l->journal->promises[i].end;
    return 0;
}

/* ---- what must not come back ---- */

bool journal_creates(const struct log *l) {
    return l->journal && l->journal->created >= l->dir->journal.oldest;
}

bool journal_holds(const struct log *l) {
    return l->journal && l->journal->last.generation >= l->dir->journal.oldest;
}

static void add_forget(struct log *l, int64_t from, int64_t to) {
    struct journal_entry e = entry_of(l, JOURNAL_FORGET);
    e.from = from;
    e.to = to;
    journal_add(&l->dir->journal, &e, NULL, 0, &l->journal->last);
}

int journal_forget(struct log *l, int64_t from, int64_t to) {
    ASSERT(log_is_locked(l) && from <= to);
    if (!journal_holds(l)) return 0;

    add_forget(l, from, to);
    return logdir_sync_journal(l->dir);
}

int journal_forget_tail(struct log *l, int64_t from) {
    if (!l->journal) return 0;

    l->journal->to = -1;
    memset(l->journal->promises, 0, sizeof l->journal->promises);
    return journal_forget(l, from, INT64_MAX);
}

void journal_forget_log(struct log *l) {
    ASSERT(log_is_locked(l));
    if (journal_holds(l)) add_forget(l, 0, INT64_MAX);
    free(l->journal);
    l->journal = NULL;
}
