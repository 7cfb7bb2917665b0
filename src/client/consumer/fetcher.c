#include "client/consumer/fetcher.h"

#include <stdlib.h>

#include "api/fetch.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/fetch/divergence.h"
#include "client/fetch/fetch.h"
#include "kafka/record/hole.h"
#include "kafka/wire/kerr.h"

enum {
    BY_NAME = 12, /* the last version of Fetch with the names of topics */
    PARTITION_BYTES = 1 << 20,
    RETRY_MS = 200,
    NEAR_IDLE_MS = 10000, /* a follower that is cut off from its leader looks like an idle partition */
};

/* The connection to a leader, or to a follower in this rack. */
struct source {
    struct uplink link;
    struct source *next;
    int32_t node;
    struct client_address address; /* port 0: it must be looked up */
    uint64_t epoch;                /* the positions' epoch when its fetch was sent */
    bool is_fresh;                 /* this poll has sent that fetch */
    bool is_awaited;               /* and the broker answers it at once */
    bool is_dry;                   /* this poll has got all that the leader had */
};

void fetcher_free(struct fetcher *f) {
    while (f->sources) {
        struct source *s = f->sources;
        f->sources = s->next;
        uplink_close(&s->link);
        free(s);
    }
}

void fetcher_begin_poll(struct fetcher *f) {
    struct source *first = f->sources, **end = &f->sources;
    f->turn++;
    for (; *end; end = &(*end)->next) (*end)->is_fresh = (*end)->is_awaited = (*end)->is_dry = false;

    /* The leaders take turns at being first, like the partitions. */
    if (!first || !first->next) return;
    f->sources = first->next;
    *end = first;
    first->next = NULL;
}

int fetcher_sockets(const struct fetcher *f, int *fds, int max) {
    int n = 0;
    for (const struct source *s = f->sources; s && n < max; s = s->next)
        if (uplink_is_busy(&s->link)) fds[n++] = s->link.connection.stream.fd;
    return n;
}

/* ---- leaders ---- */

static struct source *find_source(const struct fetcher *f, int32_t node) {
    struct source *s = f->sources;
    while (s && s->node != node) s = s->next;
    return s;
}

static bool knows_address(const struct fetcher *f, int32_t node) {
    const struct source *s = find_source(f, node);
    return s && s->address.port;
}

static bool reads_follower(const struct position *at) {
    return at->near.until_ms && at->leader >= 0 && at->read.is_checked && at->near.node != at->leader;
}

static int32_t source_of(const struct position *at) {
    return reads_follower(at) ? at->near.node : at->leader;
}

static void set_address(struct fetcher *f, const struct metadata_response_metadata_response_broker *broker) {
    if (broker->host.len <= 0 || broker->host.len >= CLIENT_HOST_MAX) return;

    struct source *s = find_source(f, broker->node_id);
    if (!s) {
        s = xcalloc(1, sizeof *s);
        s->node = broker->node_id;
        s->next = f->sources;
        f->sources = s;
    }
    s->address = (struct client_address){.port = broker->port};
    memcpy(s->address.host, broker->host.s, (size_t)broker->host.len);
}

static int16_t look_up_leaders(struct fetcher_poll *poll) {
    struct positions *all = poll->positions;
    struct metadata_response r;
    int16_t code = positions_ask_leaders(poll->admin, all->v, all->n, &r);
    if (code) return code;

    for (int32_t i = 0; i < all->n; i++) {
        int32_t leader = all->v[i].leader;
        for (int32_t k = 0; k < r.brokers_n && !knows_address(poll->fetcher, leader); k++)
            if (r.brokers[k].node_id == leader) set_address(poll->fetcher, &r.brokers[k]);
    }
    for (int32_t k = 0; k < r.brokers_n && near_rack().len > 0; k++)
        if (kstr_equal(r.brokers[k].rack, near_rack()) && !knows_address(poll->fetcher, r.brokers[k].node_id))
            set_address(poll->fetcher, &r.brokers[k]);
    return 0;
}

bool fetcher_look_up(struct fetcher_poll *poll, bool may_ask) {
    struct positions *all = poll->positions;
    bool lacks_leader = false, lacks_offset = false;
    for (int32_t i = 0; i < all->n; i++) {
        if (!knows_address(poll->fetcher, all->v[i].leader)) all->v[i].leader = -1;
        lacks_leader |= all->v[i].leader < 0;
        lacks_offset |= all->v[i].offset < 0;
    }
    if (!lacks_leader && !lacks_offset) return true;
    if (!may_ask || clock_mono_ms() < poll->look_up_ms) return false;

    int16_t code = lacks_leader ? look_up_leaders(poll) : 0;
    if (lacks_offset && !code) code = positions_resolve(all, poll->admin, poll->group, poll->reset);
    if (code && !client_retriable(code)) poll->error = code;

    /* A leader may have partitions now that it has not been asked for. */
    for (struct source *s = poll->fetcher->sources; s; s = s->next) s->is_dry = false;
    poll->look_up_ms = clock_mono_ms() + RETRY_MS;
    return false;
}

/* That broker has a partition now that it has not been asked for. */
static void note_moved(struct fetcher_poll *poll, const struct position *at) {
    struct source *s = find_source(poll->fetcher, source_of(at));
    if (s) s->is_dry = false;
}

static void forget_leader(struct fetcher_poll *poll, struct source *s) {
    struct positions *all = poll->positions;
    uplink_close(&s->link);
    s->is_awaited = false;
    s->address.port = 0;
    for (struct position *at = all->v; at && at < all->v + all->n; at++) {
        if (at->near.until_ms && at->near.node == s->node) {
            near_drop(&at->near);
            note_moved(poll, at);
        }
        if (at->leader != s->node) continue;

        at->leader = -1;
        at->read.is_checked = false; /* it may come back with a restored disk */
    }

    /* After an earlier poll's fetch, the broker has only closed an idle connection: no need to back off. */
    if (s->is_fresh) poll->look_up_ms = clock_mono_ms() + RETRY_MS;
}

/* ---- receiving ---- */

struct partition_reader {
    struct fetcher_poll *poll;
    const struct position *position;
    struct admin_fetch fetch;
};

static void deliver_record(void *ctx, const struct record *record) {
    struct partition_reader *reader = ctx;
    if (reader->poll->add_record(reader->poll, reader->position, record)) return;
    reader->poll->is_full = true;
    reader->fetch.to = record->offset;
}

static void note_batch(void *ctx, const uint8_t *batch) {
    const struct partition_reader *reader = ctx;
    if (reader->poll->add_hole && batch_is_hole(batch))
        reader->poll->add_hole(reader->poll, reader->position, batch_base_offset(batch),
                               batch_last_offset(batch));
}

/* A bare offset beyond the end shows no cut, so it is reset as in Kafka. */
static bool must_stop(const struct fetcher_poll *poll, const struct position *at,
                      const struct position_check *check) {
    if (poll->reports_out_of_range || (check->verdict == POSITION_UNKNOWN && !at->read.epochs_n))
        return false;
    return poll->reset == OFFSET_NONE || (check->verdict == POSITION_UNKNOWN && poll->is_reset_default);
}

static void stop_at_cut(struct fetcher_poll *poll, struct position *at, const struct position_check *check) {
    at->cut_read_to = at->offset;
    positions_seek(poll->positions, at, OFFSET_NONE);
    at->cut = *check;
    at->committed = -1; /* a seek to the same offset must replace the commit */
}

/* Returns 0 if the position has moved or stays on purpose, and otherwise KERR_OFFSET_OUT_OF_RANGE. */
static int16_t handle_cut(struct fetcher_poll *poll, struct position *at,
                          const struct position_check *check) {
    if (poll->may_go_back && !poll->may_go_back(poll, at, check)) {
        poll->is_full = true;
        return 0;
    }

    if (!poll->may_go_back) {
        char text[DIVERGENCE_TEXT_MAX];
        bool is_unrelated = check->verdict == POSITION_UNRELATED || !check->is_proven;
        if (at->is_recreated && is_unrelated) return KERR_OFFSET_OUT_OF_RANGE;
        LOG_LIMITED(LOG_WARN, "consumer", "group %s: %s", poll->group,
                    divergence_describe(text, at->topic, at->partition, at->offset, check));
        if (must_stop(poll, at, check)) {
            stop_at_cut(poll, at, check);
            return 0;
        }
        if (check->verdict == POSITION_UNKNOWN && poll->reset == OFFSET_LATEST)
            LOG_LIMITED(LOG_WARN, "consumer",
                        "group %s skips to the end of %.*s:%d, because it has auto.offset.reset=latest",
                        poll->group, at->topic.len, at->topic.s, at->partition);
        if (check->verdict == POSITION_UNKNOWN || poll->reset == OFFSET_NONE) return KERR_OFFSET_OUT_OF_RANGE;
    }

    divergence_go_back(&at->read, check);
    at->offset = at->taken = check->offset;
    at->committed = -1; /* the same offset names another record now */
    return 0;
}

/* Returns 0 or Kafka's error code. *may_read: the answer's records follow what was read. */
static int16_t check_position(struct fetcher_poll *poll, struct position *at,
                              const struct fetch_response_partition_data *data, bool *may_read) {
    struct leader leader = leader_unknown(at->topic, at->topic_id, at->partition);
    leader.node = at->leader;
    leader.epoch = at->leader_epoch;

    struct position_check check;
    int16_t code = divergence_check(poll->admin, &leader, &at->read, data, &check);
    *may_read = !code && check.verdict == POSITION_SAME && at->read.is_checked;
    if (*may_read && !poll->may_go_back) at->is_recreated = false; /* nobody else is waiting for it */
    if (code || check.verdict == POSITION_SAME) return code;

    /* Records that the client has yet to get come first. The next poll finds the cut again. */
    poll->is_full |= at->taken != at->offset;
    return poll->is_full ? 0 : handle_cut(poll, at, &check);
}

static bool may_pass_gap(struct fetcher_poll *poll, struct position *at) {
    bool has_missed = false;
    if (tombstone_watch_judge(&at->watch, poll->admin, at->topic, &has_missed)) {
        at->leader = -1;
        poll->look_up_ms = clock_mono_ms() + RETRY_MS;
        return false;
    }

    if (has_missed) poll->missed_tombstones(poll, at);
    poll->is_full |= has_missed;
    return !has_missed;
}

/* Returns whether the partition has more. */
static bool read_partition(struct fetcher_poll *poll, struct position *at,
                           const struct fetch_response_partition_data *data) {
    bool may_read;
    int16_t code = check_position(poll, at, data, &may_read);
    if (code == KERR_OFFSET_OUT_OF_RANGE && !poll->reports_out_of_range) {
        if (at->taken == at->offset) { /* else in the next poll */
            at->offset = at->taken = poll->reset;
            at->read = reader_position_at(poll->reset, -1);
            at->is_recreated = false;
        }
        return at->taken < 0;
    }
    if (code) {
        at->leader = -1;
        at->read.is_checked = false;
        poll->look_up_ms = clock_mono_ms() + RETRY_MS;
        if (!client_retriable(code)) poll->error = code;
        return false;
    }
    if (!may_read) return true;

    struct partition_reader reader = {poll, at};
    struct admin_fetch *fetch = &reader.fetch;
    *fetch = (struct admin_fetch){
        .from = at->taken, .to = INT64_MAX, .each = deliver_record, .ctx = &reader, .passes_holes = true};
    fetch->each_batch = note_batch;
    fetch->position = &at->read;
    if (poll->missed_tombstones) fetch->watch = &at->watch;
    admin_fetch_read(fetch, data);

    int64_t next = fetch->next < fetch->to ? fetch->next : fetch->to;
    if (fetch->unreadable && !poll->is_full) poll->add_damage(poll, at, fetch->damaged_offset, next - 1);
    bool has_moved = next > at->taken;
    if (has_moved) at->taken = next;
    if (fetch->doubts_gap) return may_pass_gap(poll, at);
    if (!has_moved) return false;
    return next < (poll->read_committed ? data->last_stable_offset : data->high_watermark);
}

/* The leader has named a follower instead of sending records. */
static void follow_redirect(struct fetcher_poll *poll, struct position *at,
                            const struct fetch_response_partition_data *data) {
    int64_t end = poll->read_committed ? data->last_stable_offset : data->high_watermark;
    bool has_withheld = at->near_stalled_at == at->taken + 1 && end > at->taken;

    near_adopt(&at->near, data->preferred_read_replica);
    at->near_moved_ms = clock_mono_ms();
    if (has_withheld || !reads_follower(at)) {
        near_drop(&at->near);
    } else if (!knows_address(poll->fetcher, at->near.node)) {
        near_drop(&at->near);
        at->leader = -1; /* so that the addresses are known next time */
    }
    note_moved(poll, at);
}

/* Returns whether the partition has more. */
static bool read_from_follower(struct fetcher_poll *poll, struct position *at,
                               const struct fetch_response_partition_data *data) {
    int64_t taken = at->taken, now_ms = clock_mono_ms();
    bool has_more = near_is_plain(data) && read_partition(poll, at, data);
    if (at->taken != taken) at->near_moved_ms = now_ms;

    if (!near_is_plain(data)) {
        near_drop(&at->near);
    } else if (now_ms - at->near_moved_ms > NEAR_IDLE_MS) {
        at->near_stalled_at = at->taken + 1;
        at->near.until_ms = 0;
    } else if (now_ms > at->near.until_ms) {
        at->near.until_ms = 0;
    }
    if (!reads_follower(at)) note_moved(poll, at);
    return has_more;
}

/* Returns whether its source has more. */
static bool take_partition(struct fetcher_poll *poll, struct position *at,
                           const struct fetch_response_partition_data *data) {
    if (reads_follower(at)) return read_from_follower(poll, at, data);
    if (data->error_code || data->preferred_read_replica < 0) {
        at->near.until_ms = 0; /* a follower of the past must not take over when the position is checked */
        return read_partition(poll, at, data);
    }

    follow_redirect(poll, at, data);
    return true;
}

static void read_answer(struct fetcher_poll *poll, struct source *s) {
    struct positions *all = poll->positions;
    struct fetch_response r;
    struct arena memory;

    arena_init(&memory, poll->admin->arena.limit);
    if (!uplink_receive(&s->link, &r, &memory) || r.error_code) {
        forget_leader(poll, s);
        r.responses_n = 0;
    }

    bool has_more = !s->is_fresh; /* records may have come since an earlier poll's fetch was answered */
    for (int32_t t = 0; t < r.responses_n; t++) {
        for (int32_t i = 0; i < r.responses[t].partitions_n && !poll->is_full; i++) {
            const struct fetch_response_partition_data *data = &r.responses[t].partitions[i];
            struct position *at = positions_find(all->v, all->n, r.responses[t].topic, data->partition_index);
            if (at && source_of(at) == s->node && at->taken >= 0) has_more |= take_partition(poll, at, data);
        }
    }
    s->is_awaited = false;
    s->is_dry = !has_more;
    arena_free(&memory);
}

void fetcher_receive(struct fetcher_poll *poll) {
    for (struct source *s = poll->fetcher->sources; s && !poll->is_full; s = s->next) {
        if (!uplink_is_busy(&s->link)) continue;

        if (s->epoch != poll->positions->epoch) {
            uplink_close(&s->link);
            s->is_awaited = s->is_dry = false;
        } else if (uplink_is_due(&s->link)) {
            read_answer(poll, s);
        }
    }
}

/* ---- sending ---- */

/* It begins with another partition in each poll, so that a busy one does not starve the others. false: the
 * broker has none to read. */
static bool add_partitions(struct fetcher_poll *poll, int32_t broker, struct fetch_request *request) {
    const struct positions *all = poll->positions;
    struct arena *arena = &poll->admin->arena;
    struct fetch_request_fetch_partition *partition =
        arena_calloc(arena, (size_t)all->n + 1, sizeof *partition);
    request->topics = arena_calloc(arena, (size_t)all->n + 1, sizeof *request->topics);
    if (!partition || !request->topics) return false;

    /* A rack counts for the whole request. Replicas compact by themselves, so a reader of deletes stays with
     * one. */
    bool may_redirect = !poll->missed_tombstones;
    struct fetch_request_fetch_topic *topic = NULL;
    for (int32_t i = 0; i < all->n; i++) {
        const struct position *at = &all->v[(poll->fetcher->turn + (uint32_t)i) % (uint32_t)all->n];
        if (source_of(at) != broker || at->taken < 0) continue;
        may_redirect &= at->read.is_checked && near_is_wanted(&at->near);

        if (!topic || topic->topic.s != at->topic.s) {
            topic = &request->topics[request->topics_n++];
            *topic = (struct fetch_request_fetch_topic){.topic = at->topic, .partitions = partition};
        }
        fetch_request_fetch_partition_init(partition);
        partition->partition = at->partition;
        partition->current_leader_epoch = at->leader_epoch;
        ASSERT(at->read.offset == at->taken);
        divergence_aim(partition, &at->read);
        partition->partition_max_bytes = PARTITION_BYTES;
        partition++;
        topic->partitions_n++;
    }

    if (may_redirect) request->rack_id = near_rack();
    return topic != NULL;
}

static void send_fetch(struct fetcher_poll *poll, struct source *s, int32_t max_bytes, int32_t wait_ms) {
    struct fetch_request request;
    fetch_request_init(&request);
    request.min_bytes = 1;
    request.max_bytes = max_bytes;
    request.max_wait_ms = wait_ms;
    request.isolation_level = poll->read_committed;
    if (!add_partitions(poll, s->node, &request)) return;

    s->epoch = poll->positions->epoch;
    s->is_fresh = true;
    s->is_awaited = wait_ms == 0;
    bool is_open = uplink_is_open(&s->link) || uplink_open(&s->link, *poll->login, poll->client_id,
                                                           kstr_of(s->address.host), s->address.port);
    if (!is_open || !uplink_send(&s->link, API_FETCH, BY_NAME, &request, wait_ms)) forget_leader(poll, s);
}

bool fetcher_send(struct fetcher_poll *poll, int32_t max_bytes, bool asks_for_more, int32_t wait_ms) {
    bool awaits = false;
    for (struct source *s = poll->fetcher->sources; s; s = s->next) {
        bool is_wanted = s->is_dry ? wait_ms > 0 : asks_for_more;
        if (is_wanted && !uplink_is_busy(&s->link)) send_fetch(poll, s, max_bytes, s->is_dry ? wait_ms : 0);
        awaits |= s->is_awaited;
    }
    return awaits;
}
