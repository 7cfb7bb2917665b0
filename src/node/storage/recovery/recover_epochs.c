/* Judges a log's leader epochs in a recovery. No CRC covers the epoch of a batch, so three sources are held
 * against each other: Kafka's leader-epoch-checkpoint, the log's checksums, and the headers of the batches.
 * A list that is unreadable or contradicted is taken from the checksums, or rebuilt from all headers. */
#include "base/err.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "node/storage/recovery/recovery.h"

/* ---- the epoch of one batch ---- */

/* Only the next segment can contradict the epoch of a segment's last batch. If it cannot be read, that shows
 * when its turn comes. */
void recovery_find_next_epoch(struct log *l, struct segment *s, struct verify_limits *limits) {
    if (s == log_active(l)) return;

    /* segment_open could make room by closing the files of s, whose indexes are being built. */
    char path[LOG_PATH];
    struct file *next;
    log_file_path(l, s[1].base, ".log", path);
    if (fs_open(log_fs(l), path, FS_READ, &next)) return;

    uint8_t b[BATCH_HEADER];
    int64_t got = file_pread(next, b, sizeof b, 0);
    file_unref(next);
    if (got != sizeof b || batch_magic(b) != 2) return;

    limits->next_epoch = batch_leader_epoch(b);
    limits->has_next_epoch = limits->next_epoch >= 0 && batch_base_offset(b) >= s[1].base;
}

/* Elections go by the last batch's epoch, and no successor vouches for it. A new epoch is not
 * durable without the checksums. So this batch was never durable, or its epoch is damaged. */
bool recovery_doubts_epoch(const struct recovery *c, const struct segment *s, const struct stretch *batch) {
    const struct log *l = c->log;
    bool is_last = batch->position + batch->size == s->size && (s == log_active(l) || !s[1].size);
    if (!is_last || !l->replicated || l->trust != TRUST_FLUSHED || l->writes_were_kept) return false;
    if (!l->recovery_point) return false; /* the journal may have been all that made it durable */
    if (!c->found.checksums.lineage || batch->from < c->written || batch_magic(batch->head) < 2) return false;

    int32_t epoch = batch_leader_epoch(batch->head);
    return epoch > epochs_latest(&c->found.checksums.epochs) && epoch > epochs_latest(&l->open->epochs);
}

/* ---- the list of epochs ---- */

int recovery_rebuild_epochs(struct log *l) {
    struct log_open *o = l->open;
    int64_t behind = o->count ? o->segments[0].base : 0;
    int step = VERIFY_END;
    epochs_clear(&o->epochs);

    for (struct segment *s = o->segments; s < o->segments + o->count && !step; s++) {
        struct verify_limits limits = segment_limits(l, s);
        recovery_find_next_epoch(l, s, &limits);
        step = segment_open(l, s, false);
        if (step) break;

        struct verifier v;
        struct stretch found;
        limits.epochs_end = 0;
        verifier_start(&v, s->files->data, &limits, 0, s->base);
        while ((step = recovery_next_stretch(l, &v, &found)) > VERIFY_END) {
            const uint8_t *b = found.head;
            if (step == VERIFY_BATCH && found.to > l->start && batch_magic(b) >= 2 &&
                batch_leader_epoch(b) > epochs_latest(&o->epochs))
                epochs_assign(&o->epochs, batch_leader_epoch(b), behind);
            behind = found.to;
        }
        verifier_end(&v);
    }

    o->epochs.dirty = true;
    o->epochs.same = 0;
    return step;
}

/* err: of reading Kafka's file. */
static int take_proven_epochs(struct recovery *c, int err) {
    struct log *l = c->log;
    struct epochs *epochs = &l->open->epochs;
    bool contradicted = epochs_correct(epochs, &c->found.checksums.epochs, log_start_offset(l), c->written);
    c->epochs_end = l->writes_were_kept ? c->written : l->recovery_point;
    if (!epochs->n) c->epochs_end = 0;

    /* A crash may come between the writes of the two files. */
    if (err || (contradicted && l->trust == TRUST_ALL))
        LOG_WARN("storage", "%s: leader-epoch-checkpoint is damaged and is rebuilt", l->name);
    return 0;
}

/* A flush writes the list, so an empty one has been lost. */
static bool has_lost_epochs(const struct recovery *c) {
    const struct log *l = c->log;
    const struct epochs *epochs = &l->open->epochs;
    bool has_flushed_records =
        l->open->count && l->recovery_point > l->start && l->recovery_point > l->open->segments[0].base;
    return has_flushed_records && !epochs->n;
}

int recovery_read_epochs(struct recovery *c) {
    struct log *l = c->log;
    char dir[LOG_PATH];
    log_path(l, dir);

    bool noted =
        l->noted || l->trust == TRUST_WRITES || (l->written && l->epochs_noted && !log_knows_offsets(l));
    int err = epochs_read(&l->open->epochs, log_fs(l), dir, noted);
    if (c->found.checksums.lineage && (!err || err == OE_CORRUPT)) return take_proven_epochs(c, err);

    c->epochs_end = l->written && l->epochs_noted ? c->written : l->recovery_point;
    if (!l->open->epochs.n) c->epochs_end = 0; /* the files are gone, or there are no records */
    c->rebuild_epochs = !err && has_lost_epochs(c);
    if (err != OE_CORRUPT) return err;

    LOG_WARN("storage", "%s: leader-epoch-checkpoint is unreadable and is rebuilt", l->name);
    epochs_clear(&l->open->epochs);
    c->rebuild_epochs = true;
    c->epochs_end = 0;
    return 0;
}
