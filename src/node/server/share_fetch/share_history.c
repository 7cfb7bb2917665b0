#include "node/server/share_fetch/share_history.h"

#include "base/arena.h"
#include "base/io/fs/file.h"
#include "base/log.h"
#include "base/number.h"
#include "base/prefix.h"
#include "kafka/link/state.h"
#include "kafka/wire/kerr.h"
#include "node/coordinator/share/state.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/error_map.h"
#include "node/server/network/net.h"
#include "node/server/share_fetch/share_read.h"
#include "node/server/share_fetch/shares.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum { ARENA_MAX = 64 << 20 };

/* The functions before the public ones need the log's lock. */

static int16_t check_leader(const struct shared_partition *p) {
    if (!replica_leads(p->replica)) return replica_refusal(p->replica);
    return p->replica->leader_epoch == p->leader_epoch ? KERR_NONE : KERR_NOT_LEADER_OR_FOLLOWER;
}

static void set_mark(struct share_log_mark *mark, const struct log_history *history, int64_t end) {
    /* An administrator may have set the group's offset beyond the end of the log. */
    struct reader_position position = reader_position_in(history, end < history->end ? end : history->end);
    mark->end = position.offset;
    mark->epoch = reader_position_last_epoch(&position).epoch;
    reader_position_format(&position, mark->text);
}

/* A replica that has copied a compacted log lets an epoch begin where the gap before it does. */
static bool is_gap(struct log *log, int64_t from, int64_t to, struct arena *arena) {
    struct log_slice slice = {0};
    struct share_batches batches = {0};
    bool is_read = !log_read(log, from, 1, log_end_offset(log), true, NULL, &slice) && slice.file &&
                   !share_batches_read(&slice, from, arena, &batches);
    file_unref(slice.file);
    return is_read && batches.n && batches.v[0].base >= to;
}

/* Whatever a later epoch has written below the start offset is newer than the reset. */
static int64_t find_fork_since_reset(struct log *log, const struct log_history *history,
                                     struct kstr epoch_text, int64_t start, struct arena *arena) {
    int64_t epoch;
    if (epoch_text.len <= 0 || number_parse(epoch_text, 0, INT32_MAX, &epoch)) return -1;

    for (int32_t i = 0; i < history->epochs_n; i++) {
        struct epoch_start later = log_history_at(history, i);
        if (later.epoch <= epoch) continue;
        return later.offset < start && !is_gap(log, later.offset, start, arena) ? later.offset : -1;
    }
    return -1;
}

static int64_t find_fork(struct log *log, const struct log_history *history, struct kstr text,
                         int64_t delivered_to, struct arena *arena) {
    struct reader_position position;
    if (!reader_position_parse(&position, text))
        return find_fork_since_reset(log, history, kstr_after(text, SHARE_RESET_IN_EPOCH), delivered_to,
                                     arena);

    reader_position_move(&position, delivered_to);
    struct position_check check = reader_position_compare(&position, history);
    if (check.verdict == POSITION_SAME) return -1;
    if (check.verdict != POSITION_UNRELATED && is_gap(log, check.offset, delivered_to, arena)) return -1;

    int64_t fork = check.verdict == POSITION_FORKED ? check.offset : history->start;
    return fork < delivered_to ? fork : -1;
}

/* The offset below which the stored state skips records. Negative: it names none. */
static int64_t stored_end(const struct share_state_response *stored) {
    struct reader_position begun;
    if (stored->batches_n) return stored->batches[stored->batches_n - 1].last + 1;
    if (stored->start_offset < 0 && reader_position_parse(&begun, stored->log_position)) return begun.offset;
    return stored->start_offset;
}

bool share_history_is_reset(const struct share_state_response *stored) {
    return kstr_begins_with(stored->log_position, SHARE_RESET_IN_EPOCH);
}

int16_t share_history_check(struct shared_partition *p, const struct share_state_response *stored,
                            struct share_log_mark *mark, int64_t *fork) {
    int64_t delivered_to = stored_end(stored);
    *fork = -1;
    *mark = (struct share_log_mark){0};
    if (delivered_to < 0) return 0;

    struct log *log = p->replica->log;
    struct log_history history;
    struct arena arena;
    arena_init(&arena, ARENA_MAX);
    log_lock(log);
    int16_t error = check_leader(p);
    if (!error) error = kerr_of_storage(replica_open(p->replica, loop_wall(p->home->loop)));
    if (!error) error = kerr_of_storage(log_get_history(log, -1, &arena, &history));
    if (!error && p->replica->mirror != MIRROR_REWINDING) { /* then the link moves the group */
        if (delivered_to) *fork = find_fork(log, &history, stored->log_position, delivered_to, &arena);
        set_mark(mark, &history, *fork < 0 ? delivered_to : *fork);
    }
    log_unlock(log);
    arena_free(&arena);

    if (*fork >= 0 && share_history_is_reset(stored))
        LOG_WARN(
            "share",
            "group %.*s, partition %d of %s: the group was reset to offset %lld, but the log ended at "
            "offset %lld when a leader took over. Either the reset went beyond the log's end, or the log "
            "has lost records since. The group continues at offset %lld",
            (int)p->group.len, p->group.s, p->index, p->replica->topic->name, (long long)delivered_to,
            (long long)*fork, (long long)*fork);
    else if (*fork >= 0)
        LOG_WARN("share",
                 "group %.*s, partition %d of %s: the log was truncated, and has lost records that the group "
                 "got at offsets %lld to %lld. The group continues at offset %lld",
                 (int)p->group.len, p->group.s, p->index, p->replica->topic->name, (long long)*fork,
                 (long long)delivered_to - 1, (long long)*fork);
    return error;
}

struct share_log_mark share_history_mark_at(struct shared_partition *p, int64_t offset) {
    struct share_log_mark mark = {0};
    struct log_history history;
    struct arena arena;
    arena_init(&arena, ARENA_MAX);
    if (p->replica->mirror != MIRROR_REWINDING && !log_get_history(p->replica->log, -1, &arena, &history))
        set_mark(&mark, &history, offset);
    arena_free(&arena);
    return mark;
}

bool share_history_pass(struct shared_partition *p, int64_t last_offset, bool on_loop) {
    shared_lock(p);
    struct share_log_mark mark = p->mark;
    shared_unlock(p);
    if (last_offset < mark.end) return true;

    /* A disk that hangs holds the log's lock, and loops must still get the share partition's. */
    struct log *log = p->replica->log;
    if (!on_loop)
        log_lock(log);
    else if (!log_try_lock_to_read(log))
        return false;

    bool is_known = !check_leader(p) && log_is_open(log);
    if (is_known && mark.end && log_epoch_for_offset(log, last_offset) == mark.epoch) {
        mark.end = last_offset + 1;
    } else if (is_known) {
        struct log_history history;
        struct arena arena;
        arena_init(&arena, ARENA_MAX);
        if (!log_get_history(log, -1, &arena, &history)) set_mark(&mark, &history, last_offset + 1);
        arena_free(&arena);
    }
    log_unlock(log);

    shared_lock(p);
    if (last_offset < mark.end && p->mark.end < mark.end) p->mark = mark;
    shared_unlock(p);
    return true;
}
