#include "client/consumer/consumer.h"

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "client/consumer/assignor.h"
#include "kafka/wire/kerr.h"

enum {
    FETCH_BYTES = 8 << 20,
    FETCH_WAIT_MS = 500,
    IDLE_FETCH_WAIT_MS = 2000,
    ROUND_MS = 100, /* how soon a poll notices a new assignment, or looks for a leader again */
    SOCKETS_MAX = 256,
};

void consumer_init(struct consumer *c, const char *group, size_t list_bytes, _Atomic int64_t *meter) {
    *c = (struct consumer){.group = group, .fetch_bytes = FETCH_BYTES, .stop_fd = -1, .generation = -1};
    arena_init(&c->positions.memory, list_bytes);
    c->positions.memory.meter = meter;
}

void consumer_leave(struct consumer *c, struct admin *a) {
    if (c->member) member_leave(c->member, a);
    positions_assign(&c->positions, NULL, 0, false);
    free(c->member_id);

    c->member = NULL;
    c->member_id = NULL;
    c->generation = -1;
    c->serial = 0;
}

void consumer_close(struct consumer *c) {
    fetcher_free(&c->fetcher);
    arena_free(&c->positions.memory);
    free(c->member_id);
}

/* ---- its group ---- */

/* false: the assignment is malformed, or too large. */
static bool adopt_assignment(struct consumer *c, const struct member_view *view, struct arena *arena) {
    struct consumer_protocol_assignment assignment;
    if (!view->id || !assignment_decode(arena, view->assignment, &assignment)) return false;

    size_t room = 1;
    for (int32_t t = 0; t < assignment.assigned_partitions_n; t++)
        room += (size_t)assignment.assigned_partitions[t].partitions_n;
    struct position *list = arena_calloc(arena, room, sizeof *list);
    if (!list) return false;

    int32_t n = 0;
    for (int32_t t = 0; t < assignment.assigned_partitions_n; t++) {
        const typeof(*assignment.assigned_partitions) *topic = &assignment.assigned_partitions[t];
        for (int32_t i = 0; i < topic->partitions_n; i++)
            list[n++] = (struct position){topic->topic, topic->partitions[i]};
    }
    if (!positions_assign(&c->positions, list, n, view->is_continued)) return false;

    free(c->member_id);
    c->member_id = xstrdup(view->generation < 0 ? "" : view->id);
    c->generation = view->generation;
    c->serial = view->serial;
    return true;
}

void consumer_follow_member(struct consumer *c, struct arena *arena) {
    struct member_view view = {.serial = c->serial, .is_stable = true};
    if (c->member) member_look(c->member, c->serial, arena, &view);
    if (view.serial != c->serial && !adopt_assignment(c, &view, arena))
        view.error = KERR_INCONSISTENT_GROUP_PROTOCOL;

    c->may_read = view.is_stable && view.serial == c->serial;
    c->error = view.error;
}

struct committer consumer_committer(const struct consumer *c) {
    return (struct committer){c->group, c->member_id ? c->member_id : "", c->generation, c->stores_positions};
}

/* ---- polling ---- */

struct sleeper {
    struct waiter waiter;
    struct mutex lock;
    struct cond woken;
    bool is_woken;
};

static void wake_sleeper(struct waiter *waiter, bool at_end) {
    struct sleeper *sleeper = container_of(waiter, struct sleeper, waiter);
    mutex_lock(&sleeper->lock);
    sleeper->is_woken = true;
    cond_signal(&sleeper->woken);
    mutex_unlock(&sleeper->lock);
}

/* Blocks until the wait is over. false: the waiting is closed. */
static bool sleep_in(struct waiting *waiting, const struct wait *wait) {
    struct sleeper sleeper = {.waiter.due = wake_sleeper};
    mutex_init(&sleeper.lock);
    cond_init(&sleeper.woken);

    bool is_open = waiting_add(waiting, &sleeper.waiter, wait);
    mutex_lock(&sleeper.lock);
    while (is_open && !sleeper.is_woken) cond_wait(&sleeper.woken, &sleeper.lock);
    mutex_unlock(&sleeper.lock);

    cond_destroy(&sleeper.woken);
    mutex_destroy(&sleeper.lock);
    return is_open;
}

void consumer_begin_poll(struct consumer *c, struct fetcher_poll *poll) {
    poll->fetcher = &c->fetcher;
    poll->positions = &c->positions;
    poll->group = c->group;
    fetcher_begin_poll(&c->fetcher);
}

void consumer_set_idle(struct consumer *c, bool is_idle) {
    c->is_idle = is_idle;
    if (c->member) member_set_idle(c->member, is_idle);
}

/* Reads the answers that have come. Returns whether the poll has a result. */
static bool receive_records(struct consumer *c, struct fetcher_poll *poll) {
    fetcher_look_up(poll, true);
    fetcher_receive(poll);

    bool has_read = false;
    for (int32_t i = 0; i < c->positions.n; i++)
        has_read |= c->positions.v[i].taken != c->positions.v[i].offset;
    positions_settle(&c->positions, true);
    return has_read || poll->is_full || poll->error;
}

int16_t consumer_poll(struct consumer *c, struct fetcher_poll *poll, struct waiting *waiting,
                      int timeout_ms) {
    int64_t until_ms = clock_mono_ms() + timeout_ms;
    uint64_t serial = c->serial;
    poll->reports_out_of_range = true;
    consumer_begin_poll(c, poll);

    for (;;) {
        consumer_follow_member(c, &poll->admin->arena);
        if (c->serial != serial) return KERR_REBALANCE_IN_PROGRESS;
        if (c->error) return c->error;

        int sockets[SOCKETS_MAX + 1];
        struct wait wait = {.fds = sockets};
        if (c->may_read) {
            if (receive_records(c, poll)) return poll->error;
            fetcher_send(poll, c->fetch_bytes, true, c->is_idle ? IDLE_FETCH_WAIT_MS : FETCH_WAIT_MS);
            wait.fds_n = fetcher_sockets(&c->fetcher, sockets, SOCKETS_MAX);
        }

        bool sleeps_long = c->is_idle && c->may_read && c->stop_fd >= 0;
        if (sleeps_long) sockets[wait.fds_n++] = c->stop_fd;

        int64_t left_ms = until_ms - clock_mono_ms();
        wait.ms = left_ms < ROUND_MS || sleeps_long ? left_ms : ROUND_MS;
        if (left_ms <= 0 || !sleep_in(waiting, &wait)) return 0;
        if (sleeps_long && connect_wait(c->stop_fd, false, 0) != OE_TIMEOUT) return 0;
    }
}
