#include "node/storage/figures.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "node/storage/log_internal.h"
#include "node/storage/producers/open_txns.h"

enum { BASE_DIGITS = 20 };

struct log_listing {
    int64_t bytes, segments;
    int64_t first_base, last_base; /* 0 without segments */
};

/* ---- the listing ---- */

struct lister {
    const struct log *log;
    struct log_listing found;
    int err;
};

static void add_segment(void *to, const char *name, bool is_dir) {
    struct lister *lister = to;
    struct log_listing *found = &lister->found;
    if (strspn(name, "0123456789") != BASE_DIGITS || strcmp(name + BASE_DIGITS, ".log") != 0) return;

    char path[LOG_PATH];
    struct fs_stat st;
    if (!lister->err)
        lister->err = fs_stat(log_fs(lister->log), log_entry_path(lister->log, name, path), &st);
    if (lister->err) return;

    int64_t base = strtoll(name, NULL, 10);
    if (!found->segments || base < found->first_base) found->first_base = base;
    if (base > found->last_base) found->last_base = base;
    found->segments++;
    found->bytes += st.size;
}

bool log_needs_listing(const struct log *l) {
    return !l->open && l->on_disk && !l->listing && log_has_turn(l) && !log_is_offline(l);
}

void log_list_files(struct log *l) {
    ASSERT(log_is_locked(l) && log_needs_listing(l));
    char path[LOG_PATH];
    struct lister lister = {.log = l};
    log_path(l, path);
    if (fs_list(log_fs(l), path, add_segment, &lister) || lister.err) return;

    l->listing = xmalloc(sizeof *l->listing);
    *l->listing = lister.found;
    log_knows_end(l); /* so that log_figures need not read the topic id */
}

void log_forget_listing(struct log *l) {
    free(l->listing);
    l->listing = NULL;
}

/* ---- the figures ---- */

static int64_t oldest_txn_written_ms(const struct producers *all) {
    if (!all->ongoing.n) return 0;
    const struct producer *producer = producers_find(all, all->ongoing.at[0].producer_id);
    return producer && producer->last_timestamp > 0 ? producer->last_timestamp : 0;
}

/* For a log that this process has never opened. After a crash the log start may have moved unnoticed. */
static void add_listed_offsets(const struct log *l, struct log_figures *figures) {
    const struct log_listing *listing = l->listing;
    if (l->unverified || l->lacks_files) return;

    /* Kafka's checkpoint has the start only if it differs from the first segment's base. */
    bool starts_with_segment = listing->first_base > l->start && !l->config->remote_storage;
    figures->start = starts_with_segment ? listing->first_base : l->start;
    if (figures->end < 0 && !listing->bytes && listing->last_base >= l->start)
        figures->end = listing->last_base;
}

struct log_figures log_figures(struct log *l) {
    ASSERT(log_is_locked(l));
    struct log_figures figures = {-1, -1, -1, -1, -1, -1};
    if (log_is_offline(l)) return figures;

    if (l->open || !l->on_disk) {
        figures.bytes = l->size;
        figures.segments = log_segment_count(l);
    } else if (l->listing) {
        figures.bytes = l->listing->bytes;
        figures.segments = l->listing->segments;
    }

    if (l->open || log_knows_end(l)) figures.end = l->end;
    if (log_knows_offsets(l))
        figures.start = log_start_offset(l);
    else if (l->listing)
        add_listed_offsets(l, &figures);

    if (l->open || !log_may_have_open_txns(l)) {
        figures.unstable = l->high_watermark - log_last_stable_offset(l);
        figures.txn_written_ms = l->open ? oldest_txn_written_ms(&l->open->producers) : 0;
    }
    return figures;
}
