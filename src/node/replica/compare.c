/* See compare.h.
 *
 * Two logs that have diverged stay different, so it is enough to compare their last batches. One batch could
 * be the same by chance, when a producer has sent it again, so a comparison covers about WINDOW_BYTES.
 *
 * A follower begins that far below its high watermark and continues to its end. It cuts only what the leader
 * contradicts or does not have, so it never gives up a committed record. After a cut it compares again, from
 * twice as far back, until a whole round agrees.
 *
 * That is for mirrors. Other followers compare only JOIN_BYTES at their end, because a broker that returns
 * does so for all its partitions, and their batches differ in the epoch if they differ at all. */
#include "node/replica/compare.h"

#include "base/err.h"
#include "base/search.h"
#include "kafka/link/state.h"
#include "kafka/record/hole.h"
#include "kafka/record/likeness.h"
#include "node/replica/replica.h"
#include "node/replica/role.h"
#include "node/storage/producers/eras.h"
#include "node/storage/repair/damage.h"
#include "node/storage/log.h"

enum { WINDOW_BYTES = 64 << 10, JOIN_BYTES = 1 << 10, ROUNDS_THAT_DOUBLE = 30 };

int64_t compare_epochs(const struct log *log, int32_t epoch, int64_t end) {
    int32_t own_epoch = -1;
    int64_t own_end = -1;
    if (epoch >= 0) log_epoch_end(log, epoch, &own_epoch, &own_end);

    int64_t offset = end;
    if (own_end >= 0 && (own_epoch != epoch || own_end < end)) offset = own_end;
    return offset < log_end_offset(log) ? offset : log_end_offset(log);
}

int32_t compare_last_epoch(const struct log *log) {
    return log_epoch_for_offset(log, log_end_offset(log) - 1);
}

static int64_t window_start(const struct log *log, int64_t offset, int64_t bytes, int round) {
    int64_t start = log_local_start_offset(log), end = log_end_offset(log);
    if (start == end) return end;

    /* The window is counted in offsets, by their average size. */
    int64_t bytes_each = log_size(log) / (end - start) + 1;
    int64_t window = (bytes / bytes_each + 1) << (round < ROUNDS_THAT_DOUBLE ? round : ROUNDS_THAT_DOUBLE);

    /* Damaged batches show nothing, so the window lies before them. */
    int n;
    const struct damaged_range *ranges = log_damaged_ranges(log, &n);
    while (n-- > 0)
        if (ranges[n].from < offset && ranges[n].to > offset - window) offset = ranges[n].from;

    return offset - window > start ? offset - window : start;
}

int64_t compare_begin(const struct log *log, int64_t offset, int round) {
    return window_start(log, offset, WINDOW_BYTES, round);
}

/* ---- batches ---- */

/* A caller that has to try again asks its peer first, and that may take longer than verified bytes are
 * trusted. So they are verified on the spot, and only a cold page cache or damage needs the repairer. */
int compare_read_verified(struct log *log, int64_t offset, struct log_slice *slice) {
    int err = log_verify_and_read(log, offset, 1, log_end_offset(log), true, NULL, slice);
    if (err == OE_UNVERIFIED) log_suspect(log, slice->offset);
    return err;
}

/* Reads the header of the first batch that ends above the offset. OE_NOTFOUND: there is none. OE_CORRUPT: it
 * is damaged, or of an older format. `verified`: as log_read_verified. */
static int read_header(struct log *log, int64_t offset, bool verified, uint8_t header[BATCH_HEADER]) {
    int64_t start = log_local_start_offset(log), end = log_end_offset(log);
    if (offset < start) offset = start;
    if (offset >= end) return OE_NOTFOUND;

    struct log_slice slice;
    int err = (verified ? log_read_verified : log_read)(log, offset, 1, end, true, NULL, &slice);
    if (err) return err;
    if (!slice.file) return OE_NOTFOUND;

    int64_t got = slice.len < BATCH_HEADER ? 0 : file_pread(slice.file, header, BATCH_HEADER, slice.position);
    file_unref(slice.file);
    if (got < 0) return (int)got;
    return got == BATCH_HEADER && batch_magic(header) == 2 ? 0 : OE_CORRUPT;
}

/* Does a batch that ends at or below `limit` hold this offset, or a later one? In doubt it does. */
static bool has_batch_within(struct log *log, int64_t offset, int64_t limit) {
    uint8_t own[BATCH_HEADER];
    int err = read_header(log, offset, false, own);
    return err ? err != OE_NOTFOUND : batch_last_offset(own) < limit;
}

int64_t compare_cut_offset(struct log *log, int64_t offset) {
    int64_t start = log_local_start_offset(log);
    if (offset <= start || has_batch_within(log, offset - 1, offset)) return offset;
    return start + lower_bound(i, offset - start, has_batch_within(log, start + i, offset));
}

/* A hole stands for any records, and replicas compact at their own times. */
static bool is_same_batch(const uint8_t *a, const uint8_t *b) {
    if (batch_is_hole(a) || batch_is_hole(b)) return true;
    return batch_compare(batch_print_of(a), batch_print_of(b)) != BATCH_IS_OTHER;
}

/* Do these batches have the same records at the same offsets, whatever their leader epochs? No CRC covers an
 * epoch, and after a power cut a log may believe a damaged one. */
static bool has_same_records(const uint8_t *a, const uint8_t *b) {
    struct batch_print print = batch_print_of(a);
    print.leader_epoch = batch_leader_epoch(b);
    return batch_compare(print, batch_print_of(b)) == BATCH_IS_SAME;
}

/* A damaged header looks like another history. So a difference counts only if the log has verified its own
 * batch. 0, OE_CORRUPT, an error of the disk, or OE_UNVERIFIED: the repairer is about to verify it. */
static int confirm_own_batch(struct log *log, int64_t offset) {
    struct log_slice slice;
    int64_t start = log_local_start_offset(log);
    int err = compare_read_verified(log, offset < start ? start : offset, &slice);
    if (!err) file_unref(slice.file);
    return err;
}

/* As compare_batches. A batch that differs only in its leader epoch sets *epoch_differs, and counts as agreed
 * if ignores_epochs. */
static int match_batches(struct log *log, const uint8_t *bytes, size_t len, bool ignores_epochs,
                         struct mirror_match *match, bool *epoch_differs) {
    *match = (struct mirror_match){.agreed = -1, .differs = -1, .lost = -1, .next = -1};

    for (size_t at = 0; at < len;) {
        const uint8_t *other = bytes + at;
        int64_t size = batch_peek(other, len - at);
        if (!size || size > (int64_t)(len - at)) break;
        if (size < 0) return OE_MALFORMED;
        if (batch_base_offset(other) < 0 || batch_base_offset(other) > INT64_MAX / 2) return OE_MALFORMED;
        at += (size_t)size;

        match->next = batch_last_offset(other) + 1;
        if (batch_check(other, (size_t)size)) {
            match->damaged = true;
            continue;
        }
        if (match->differs >= 0 || batch_base_offset(other) >= log_end_offset(log)) continue;

        /* Damage is the repair's business, and a batch of an older format has never been a mirror's. */
        uint8_t own[BATCH_HEADER];
        int err = OE_CORRUPT;
        if (batch_magic(other) == 2) err = read_header(log, batch_base_offset(other), false, own);
        if (err == OE_NOTFOUND || (!err && batch_base_offset(own) >= match->next)) continue;

        bool lost = !err && match->lost < 0 && batch_is_hole(other) && batch_count(own);
        if (lost || (!err && !is_same_batch(own, other)))
            err = confirm_own_batch(log, batch_base_offset(other));
        if (err && err != OE_CORRUPT) return err;

        if (!err && lost) match->lost = batch_base_offset(own);
        bool agrees = err || is_same_batch(own, other);
        if (!agrees && has_same_records(own, other)) {
            *epoch_differs = true;
            agrees = ignores_epochs;
        }

        if (agrees)
            match->agreed = match->next;
        else
            match->differs = batch_base_offset(own);
    }
    return 0;
}

int compare_batches(struct log *log, const uint8_t *bytes, size_t len, struct mirror_match *match) {
    bool epoch_differs = false;
    return match_batches(log, bytes, len, false, match, &epoch_differs);
}

enum history compare_history(struct log *log, const uint8_t *bytes, size_t len) {
    int64_t size;

    for (; (size = batch_peek(bytes, len)) > 0 && (size_t)size <= len; bytes += size, len -= (size_t)size) {
        uint8_t own[BATCH_HEADER];
        if (batch_check(bytes, (size_t)size) || batch_magic(bytes) != 2 ||
            batch_base_offset(bytes) > INT64_MAX / 2)
            break;
        if (read_header(log, batch_base_offset(bytes), true, own)) continue;
        if (batch_base_offset(own) > batch_last_offset(bytes) || batch_is_hole(own) || batch_is_hole(bytes))
            continue;

        if (!is_same_batch(own, bytes)) return HISTORY_OTHER;
        if (batch_crc(own) == batch_crc(bytes) || batch_producer_id(own) != NO_PRODUCER_ID)
            return HISTORY_SAME;
    }
    return HISTORY_UNKNOWN;
}

/* ---- a follower's comparison with its leader ---- */

/* A replica that has a record of the present era got it from a leader with which it had compared its log. */
bool compare_has_mirrored_tail(const struct replica *p, int32_t epoch) {
    return replica_is_mirror(p) || (era_of(epoch) && era_of(compare_last_epoch(p->log)) < era_of(epoch));
}

/* A comparison reads from the leader's disk, and a broker that returns has mostly idle partitions.
 * Their records are all committed. Only an unclean election or a restore takes those back, and proven
 * epochs with tags show that. */
static bool must_compare_to_join(const struct comparison *c, const struct replica *p,
                                 bool leader_proves_epochs) {
    if (p->in_isr) return false;

    bool has_uncommitted = log_high_watermark(p->log) < log_end_offset(p->log);
    bool has_tag = log_find_epoch(p->log, compare_last_epoch(p->log)).tag != NO_TAG;
    return has_uncommitted || c->round > 0 || !leader_proves_epochs || !has_tag;
}

bool comparison_update(struct comparison *c, const struct replica *p, int32_t epoch,
                       bool leader_proves_epochs) {
    const struct log *log = p->log;
    if (c->epoch != epoch) *c = (struct comparison){.epoch = epoch};
    if (c->done) return false;
    if (c->running && c->offset >= log_local_start_offset(log) && c->offset < log_end_offset(log))
        return true;

    bool has_records = log_is_open(log) && log_local_start_offset(log) < log_end_offset(log);
    if (has_records && c->kind == COMPARES_ALL && p->gaps_in_doubt) {
        comparison_begin_all(c, log);
        return true;
    }

    bool mirrored = has_records && compare_has_mirrored_tail(p, epoch);
    c->running = mirrored || (has_records && must_compare_to_join(c, p, leader_proves_epochs));
    c->done = !c->running;
    if (!c->running) return false;

    c->kind = mirrored ? COMPARES_MIRROR : COMPARES_TO_JOIN;
    c->epoch_differs = false;
    c->offset = c->agreed = mirrored ? compare_begin(log, log_high_watermark(log), c->round)
                                     : window_start(log, log_end_offset(log), JOIN_BYTES, c->round);
    return true;
}

/* Equal logs may differ in their earlier epochs, where compaction has left gaps. So the fetch names
 * the log's last epoch, as an ordinary one does. A mirror's last epoch says nothing about the records before
 * it. */
int32_t comparison_last_epoch(const struct comparison *c, const struct log *log) {
    if (c->kind == COMPARES_CUT) return -1;
    return c->kind == COMPARES_MIRROR ? log_epoch_for_offset(log, c->offset - 1) : compare_last_epoch(log);
}

void comparison_begin_all(struct comparison *c, const struct log *log) {
    int64_t start = log_local_start_offset(log);
    *c = (struct comparison){
        .epoch = c->epoch, .kind = COMPARES_ALL, .running = true, .offset = start, .agreed = start};
}

void comparison_begin_cut(struct comparison *c, const struct log *log, int64_t offset) {
    int64_t start = log_local_start_offset(log);
    c->kind = COMPARES_CUT;
    c->running = true;
    c->done = false;
    c->leader_differs = false;
    c->cut_to = offset;
    c->offset = c->agreed = offset > start ? offset : start;
}

/* Does the log have a record from offset `next` on that these batches lack? The batches are complete, and
 * follow that offset in the leader's log. In doubt, the answer is yes. */
static bool has_more_records(struct log *log, int64_t next, const uint8_t *bytes, size_t len) {
    int64_t size;

    for (; (size = batch_peek(bytes, len)) > 0 && (size_t)size <= len; bytes += size, len -= (size_t)size) {
        while (next <= batch_last_offset(bytes)) {
            uint8_t own[BATCH_HEADER];
            int err = read_header(log, next, false, own);
            if (err) return err != OE_NOTFOUND;
            if (batch_base_offset(own) > batch_last_offset(bytes)) break;

            bool is_there = batch_magic(bytes) == 2 && batch_base_offset(own) == batch_base_offset(bytes);
            if (batch_count(own) > (is_there ? batch_count(bytes) : 0)) return true;
            next = batch_last_offset(own) + 1;
        }
    }
    return false;
}

/* Where to cut if the leader has confirmed nothing from c->agreed on. Its cleaner may have removed those
 * batches, but they may as well be of another history. Either way they are not needed. Only a mirror can have
 * another history among its committed records without a batch that shows it. */
static int64_t unconfirmed_from(const struct comparison *c, const struct replica *p) {
    if (c->kind == COMPARES_MIRROR) return c->agreed;
    if (p->in_isr || p->eligible) return log_end_offset(p->log);

    int64_t committed = log_known_committed(p->log);
    return c->agreed > committed ? c->agreed : committed;
}

/* The first offset from `from` on at which these batches have a later epoch than the log, even if it has a
 * gap there; -1: there is none. Compaction only makes the log's epochs begin earlier. */
static int64_t find_later_epoch(const struct log *log, int64_t from, const uint8_t *bytes, size_t len) {
    int64_t size;

    for (; (size = batch_peek(bytes, len)) > 0 && (size_t)size <= len; bytes += size, len -= (size_t)size) {
        int64_t base = batch_base_offset(bytes);
        if (base < from || batch_magic(bytes) != 2) continue;
        if (batch_leader_epoch(bytes) > log_epoch_for_offset(log, base)) return base;
    }
    return -1;
}

/* Committed records that the leader lacks may only have been cleaned away. They count as confirmed
 * once it has shown that it has no other history up to the high watermark. */
static void excuse_gaps(struct comparison *c, const struct log *log, int64_t differs, int64_t later_epoch) {
    int64_t high_watermark = log_high_watermark(log);
    if (differs >= 0 && differs < high_watermark) c->leader_differs = true;
    if (later_epoch >= 0 && later_epoch < high_watermark) c->leader_differs = true;

    /* It may be no damage: a producer can send the same batch again after an unclean election. */
    if (c->epoch_differs) c->leader_differs = true;

    if (!c->leader_differs && c->offset >= high_watermark && c->agreed < high_watermark)
        c->agreed = high_watermark;
}

int comparison_take(struct comparison *c, const struct replica *p, const uint8_t *bytes, size_t len,
                    int64_t leader_start, int64_t *cut) {
    struct log *log = p->log;
    struct mirror_match match;
    *cut = -1;
    int err = match_batches(log, bytes, len, c->kind == COMPARES_CUT, &match, &c->epoch_differs);
    if (err || match.damaged) return err ? err : OE_MALFORMED;

    if (c->kind == COMPARES_ALL && has_more_records(log, c->offset, bytes, len)) c->leader_lacks = true;

    /* What either log no longer has needs no confirmation. Retention continues during a comparison. */
    if (leader_start > c->agreed) c->agreed = leader_start;
    if (log_local_start_offset(log) > c->agreed) c->agreed = log_local_start_offset(log);
    if (match.agreed > c->agreed) c->agreed = match.agreed;
    if (match.next > c->offset) c->offset = match.next;
    if (c->kind == COMPARES_CUT)
        excuse_gaps(c, log, match.differs, find_later_epoch(log, c->agreed, bytes, len));

    int64_t end = log_end_offset(log), unconfirmed = unconfirmed_from(c, p);
    bool is_over = c->agreed >= end || (c->offset >= end && unconfirmed >= end);
    if (c->round && match.lost >= 0)
        *cut = match.lost; /* the logs may part within the leader's hole */
    else if (match.differs >= 0)
        *cut = match.differs < unconfirmed ? match.differs : unconfirmed;
    else if (is_over && c->kind == COMPARES_CUT && c->epoch_differs)
        *cut = c->cut_to; /* the logs may differ below it too, so another round follows */
    else if (is_over)
        comparison_end(c);
    else if (c->offset >= end)
        *cut = unconfirmed;
    return 0;
}

void comparison_restart(struct comparison *c) {
    c->round = c->running ? c->round + 1 : 0;
    c->running = c->done = c->epoch_differs = false;
}

void comparison_end(struct comparison *c) {
    c->running = false;
    c->done = true;
}
