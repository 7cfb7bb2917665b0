#include "services/connect/runtime/sink_reader.h"

#include <inttypes.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/consumer/assignor.h"
#include "kafka/wire/kerr.h"

enum {
    POLL_MS = 300,
    IDLE_MS = 5000, /* without records, after which a task saves on requests and wake-ups */
    IDLE_POLL_MS = 1000,
    IDLE_LAG_MS = 10000,
    POLL_RECORDS = 100000,
    POLL_BYTES_MAX = 512 << 20,
    PARTITIONS_BYTES_MAX = 64 << 20,
    REFRESH_MS = 2000,
    REFRESH_MS_LEAST = 100,
    LAG_MS = 2000,
    AWAY_MS = 250, /* between two polls: a topic may have been deleted, created and filled meanwhile */
};

/* ---- the member ---- */

/* The member's steps may outlive the reader, so the last of the two frees this. */
struct rebalance_hold {
    _Atomic int64_t until_ms;
    atomic_int holders;
};

static bool may_rebalance(void *owner, struct member *member, struct admin *admin) {
    const struct rebalance_hold *hold = owner;
    return clock_mono_ms() >= hold->until_ms;
}

static void release_hold(void *owner) {
    struct rebalance_hold *hold = owner;
    if (atomic_fetch_sub(&hold->holders, 1) == 1) free(hold);
}

static int read_subscription(struct connect_run *run, struct member_options *options,
                             struct connect_error *error) {
    const struct connect_config *common = &run->connector->common;
    const char **names;
    int n = connect_config_list(common, "topics", &run->admin.arena, &names);
    struct kstr *topics = n < 0 ? NULL : arena_calloc(&run->admin.arena, (size_t)n + 1, sizeof *topics);
    if (!topics) return connect_fail(error, OE_INVALID, "topics: the list is too long");

    for (int i = 0; i < n; i++) topics[i] = kstr_of(names[i]);
    options->topics = topics;
    options->topics_n = topic_names_sort(topics, n);
    options->excluded = run->worker->policy->secret_topics;
    options->excluded_n = CONNECT_SECRET_TOPICS;

    const char *pattern = connect_config_text(common, "topics.regex");
    char why[REGEX_WHY] = "it is too long";
    if (!n && regex_compile(pattern, strlen(pattern), &options->pattern, why))
        return connect_fail(error, OE_INVALID, "topics.regex: %s", why);
    return 0;
}

static int32_t read_refresh_ms(const struct connect_config *common) {
    if (!connect_config_text(common, "consumer.override.metadata.max.age.ms")) return REFRESH_MS;

    int64_t ms = connect_config_number(common, "consumer.override.metadata.max.age.ms");
    if (ms < REFRESH_MS_LEAST) return REFRESH_MS_LEAST;
    return ms < INT32_MAX ? (int32_t)ms : INT32_MAX;
}

int connect_sink_reader_open(struct connect_sink_reader *reader, struct connect_run *run,
                             struct connect_error *error) {
    struct connect_worker *worker = run->worker;
    const struct connect_task *task = &run->offered.task;
    const struct connect_config *common = &run->connector->common;
    *reader = (struct connect_sink_reader){
        .run = run,
        .group = xasprintf(CONNECT_SINK_GROUP, task->connector),
        .client_id =
            xasprintf("connector-consumer-%s-%d", task->connector, task->number > 0 ? task->number : 0),
        .login = connect_cluster_login(&worker->cluster),
        .busy_ms = clock_mono_ms(),
        .hold = xcalloc(1, sizeof *reader->hold),
        .reset = connect_config_choice(common, "consumer.override.auto.offset.reset") ? OFFSET_LATEST
                                                                                      : OFFSET_EARLIEST,
        .reads_committed = !connect_config_choice(common, "consumer.override.isolation.level")};
    reader->hold->holders = 1;
    consumer_init(&reader->consumer, reader->group, PARTITIONS_BYTES_MAX, NULL);
    reader->consumer.stop_fd = run->stop_ends[0];
    arena_init(&reader->memory, POLL_BYTES_MAX);

    struct member_options options = {.workers = worker->host->workers,
                                     .waiting = worker->host->waiting,
                                     .login = reader->login,
                                     .group = reader->group,
                                     .client_id = reader->client_id,
                                     .protocol_type = "consumer",
                                     .log_area = "connect",
                                     .session_ms = worker->settings.session_ms,
                                     .refresh_ms = read_refresh_ms(common),
                                     .revoke = may_rebalance,
                                     .ended = release_hold,
                                     .owner = reader->hold};
    if (run->connector->sink->owns_topics) options.only_assignor = ASSIGNOR_WHOLE_TOPICS;
    int err = read_subscription(run, &options, error);
    if (err) return err;

    reader->hold->holders++;
    reader->consumer.member = member_begin(&options);
    if (reader->consumer.member) return 0;
    reader->hold->holders--;
    return connect_fail(error, OE_INVALID, "topics: the list is too long");
}

void connect_sink_reader_close(struct connect_sink_reader *reader) {
    consumer_leave(&reader->consumer, &reader->run->admin);
    consumer_close(&reader->consumer);
    release_hold(reader->hold);
    vec_free(&reader->inputs);
    arena_free(&reader->memory);
    vec_free(&reader->leader_epochs);
    free(reader->client_id);
    free(reader->group);
}

/* ---- offsets of its partitions ---- */

/* The first or the last offset of each, in their order and in the asker's arena; -1 where a leader does not
 * answer. NULL: the cluster does not. */
static struct offset_at *ask_offsets(const struct connect_sink_reader *reader, struct admin *admin,
                                     int64_t which, bool committed) {
    const struct positions *all = &reader->consumer.positions;
    struct position *list = arena_calloc(&admin->arena, (size_t)all->n + 1, sizeof *list);
    struct offset_at *asked = arena_calloc(&admin->arena, (size_t)all->n + 1, sizeof *asked);
    if (!list || !asked) return NULL;

    bool lacks_leader = false;
    for (int32_t i = 0; i < all->n; i++) {
        list[i] = all->v[i];
        lacks_leader |= list[i].leader < 0;
    }
    struct metadata_response metadata;
    if (lacks_leader && positions_ask_leaders(admin, list, all->n, &metadata)) return NULL;

    for (int32_t i = 0; i < all->n; i++)
        asked[i] = (struct offset_at){list[i].topic, list[i].partition, list[i].leader, which};
    if (all->n && offsets_ask(admin, asked, all->n, committed)) return NULL;
    for (int32_t i = 0; i < all->n; i++)
        if (asked[i].error) asked[i].offset = -1;
    return asked;
}

/* The records from `offset` on, and before `end`, are gone. how: "were deleted" */
static void report_loss(struct connect_run *run, const struct position *at, int64_t offset, int64_t end,
                        const char *how) {
    connect_run_count_skipped(run, end - offset, false);
    LOG_ERROR("connect",
              "task %d of %s continues without the offsets %" PRId64 " to %" PRId64
              " of %s, partition %d: they %s before it read them",
              run->offered.task.number, run->offered.task.connector, offset, end - 1, at->topic.s,
              at->partition, how);
}

/* A position before the first record goes to that record, whatever auto.offset.reset says: it loses least. */
static int reset_lost_positions(struct connect_sink_reader *reader, struct connect_error *error) {
    struct connect_run *run = reader->run;
    struct positions *all = &reader->consumer.positions;
    const struct offset_at *firsts = ask_offsets(reader, &run->admin, OFFSET_EARLIEST, false);
    const struct offset_at *ends = firsts ? ask_offsets(reader, &run->admin, OFFSET_LATEST, false) : NULL;
    if (!ends) return connect_run_fail_cluster(run, KERR_NETWORK_EXCEPTION, "read", "the topics", error);

    for (int32_t i = 0; i < all->n; i++) {
        struct position *position = &all->v[i];
        int64_t first = firsts[i].offset, end = ends[i].offset;
        /* A fetch that fails forgets its leader. Other positions are right, whatever a former leader says. */
        if (position->leader >= 0 || position->offset < 0 || first < 0 || end < 0) continue;
        if (position->offset >= first && position->offset <= end) continue;

        /* Only the sink knows which records it has, so a new attempt leaves the choice to it. */
        if (position->offset > end && run->connector->sink->owns_topics)
            return connect_fail(error, OE_AGAIN, "Partition %d of %s ends before offset %" PRId64,
                                position->partition, position->topic.s, position->offset);

        int64_t next = position->offset < first || reader->reset == OFFSET_EARLIEST ? first : end;
        if (position->offset < first)
            report_loss(run, position, position->offset, first, "were deleted");
        else
            LOG_WARN("connect",
                     "task %d of %s: partition %d of %s has the offsets %" PRId64 " to %" PRId64
                     ", and not %" PRId64 "; continuing at %" PRId64,
                     run->offered.task.number, run->offered.task.connector, position->partition,
                     position->topic.s, first, end, position->offset, next);
        positions_seek(all, position, next);
    }
    return 0;
}

/* An offset of a deleted topic would skip the first records of its successor. So the poll's records are given
 * back, and the attempt ends, since the sink may hold old offsets, too. */
static int check_same_topics(struct connect_sink_reader *reader, struct connect_error *error) {
    const struct positions *all = &reader->consumer.positions;

    for (int32_t i = 0; i < all->n; i++) {
        if (!all->v[i].is_recreated) continue;

        connect_sink_reader_settle(reader, false);
        return connect_fail(error, OE_AGAIN, "The topic %s has been deleted and created again%s",
                            all->v[i].topic.s,
                            reader->run->connector->sink->owns_topics ? "" : ", and is read from its start");
    }
    return 0;
}

/* It commits, because an old offset may have been committed after the new topic was created. */
int connect_sink_reader_restart_topics(struct connect_sink_reader *reader, struct connect_error *error) {
    struct positions *all = &reader->consumer.positions;

    for (int32_t i = 0; i < all->n; i++) {
        struct position *position = &all->v[i];
        if (!position->is_recreated) continue;

        const struct sink_position start = {position->topic.s, position->partition, 0, KSTR("")};
        int err = connect_sink_reader_commit(reader, &start, 1, error);
        if (err) return err;

        positions_seek(all, position, 0);
        position->committed = 0;
        position->is_recreated = false;
    }
    return 0;
}

void connect_sink_reader_look_up(struct connect_sink_reader *reader) {
    struct fetcher_poll poll = {.admin = &reader->run->admin, .reset = reader->reset};

    consumer_follow_member(&reader->consumer, &poll.admin->arena);
    consumer_begin_poll(&reader->consumer, &poll);
    if (reader->consumer.may_read) fetcher_look_up(&poll, true);
}

/* It has a client of its own, because the sink may be in the middle of a put. */
void connect_sink_reader_measure_lag(struct connect_sink_reader *reader) {
    if (clock_mono_ms() - reader->measured_ms < (reader->consumer.is_idle ? IDLE_LAG_MS : LAG_MS)) return;

    struct connect_run *run = reader->run;
    const struct positions *all = &reader->consumer.positions;
    struct admin admin;
    connect_cluster_borrow(&run->worker->cluster, &admin);
    const struct offset_at *ends = NULL;
    if (reader->consumer.may_read) ends = ask_offsets(reader, &admin, OFFSET_LATEST, reader->reads_committed);

    int64_t lag = ends ? reader->inputs.n - reader->done : -1;
    for (int32_t i = 0; lag >= 0 && i < all->n; i++) {
        if (ends[i].offset < 0 || all->v[i].offset < 0)
            lag = -1;
        else if (ends[i].offset > all->v[i].offset)
            lag += ends[i].offset - all->v[i].offset;
    }
    run->lag = lag;
    connect_cluster_return(&run->worker->cluster, &admin);
    reader->measured_ms = clock_mono_ms();
}

/* ---- polling ---- */

struct sink_poll {
    struct fetcher_poll poll;
    struct connect_sink_reader *reader;
    /* Where it has met what cannot be read. */
    struct position *stuck;
    int64_t stuck_offset;
    const char *obstacle;
};

static void note_obstacle(struct sink_poll *poll, const struct position *at, int64_t offset,
                          const char *what) {
    struct positions *all = poll->poll.positions;
    poll->stuck = positions_find(all->v, all->n, at->topic, at->partition);
    poll->stuck_offset = offset > at->taken ? offset : at->taken;
    poll->obstacle = what;
    poll->poll.is_full = true;
}

static void add_damage(struct fetcher_poll *poll, const struct position *at, int64_t offset,
                       int64_t last_offset) {
    note_obstacle(container_of(poll, struct sink_poll, poll), at, offset, "a damaged batch");
}

static void add_hole(struct fetcher_poll *poll, const struct position *at, int64_t offset,
                     int64_t last_offset) {
    struct connect_run *run = container_of(poll, struct sink_poll, poll)->reader->run;
    report_loss(run, at, offset > at->taken ? offset : at->taken, last_offset + 1,
                "were damaged in every replica");
}

/* Copies the bytes to *place, and moves that on. NULL stays NULL. */
static const uint8_t *move_bytes(const uint8_t *bytes, int64_t len, uint8_t **place) {
    if (!bytes || len < 0) return NULL;

    const uint8_t *copy = memcpy(*place, bytes, (size_t)len);
    *place += len;
    return copy;
}

static bool add_record(struct fetcher_poll *fetching, const struct position *at,
                       const struct record *record) {
    struct sink_poll *poll = container_of(fetching, struct sink_poll, poll);
    struct connect_sink_reader *reader = poll->reader;
    bool has_room = (int64_t)reader->memory.used < reader->run->offered.task.batch_bytes;
    if (reader->inputs.n >= POLL_RECORDS || (reader->inputs.n && !has_room)) return false;

    size_t size = record->headers_len + (size_t)(record->key ? record->key_len : 0) +
                  (size_t)(record->value ? record->value_len : 0);
    uint8_t *place = arena_alloc(&reader->memory, size);
    if (!place) {
        if (!reader->inputs.n) note_obstacle(poll, at, record->offset, "a record too large for the memory");
        return false;
    }

    struct connect_input input = {at->topic.s, at->partition, *record,
                                  reader_position_last_epoch(&at->read).epoch};
    input.record.key = move_bytes(record->key, record->key_len, &place);
    input.record.value = move_bytes(record->value, record->value_len, &place);
    input.record.headers = move_bytes(record->headers, (int64_t)record->headers_len, &place);
    vec_push(&reader->inputs, input);
    return true;
}

/* Most tasks of a large cluster are idle most of the time. Records still wake them at once. */
static void note_activity(struct connect_sink_reader *reader, int16_t code) {
    reader->polled_ms = clock_mono_ms();
    bool is_calm = !code && !reader->inputs.n && connect_sink_reader_is_ready(reader);
    if (!is_calm) reader->busy_ms = reader->polled_ms;

    bool has_partitions = reader->consumer.positions.n > 0;
    consumer_set_idle(&reader->consumer,
                      is_calm && (!has_partitions || reader->polled_ms - reader->busy_ms > IDLE_MS));
    if (reader->consumer.is_idle) vec_free(&reader->inputs);
}

int connect_sink_reader_poll(struct connect_sink_reader *reader, struct connect_error *error) {
    struct connect_run *run = reader->run;
    struct sink_poll poll = {.poll = {.admin = &run->admin,
                                      .login = &reader->login,
                                      .client_id = reader->client_id,
                                      .reset = reader->reset,
                                      .read_committed = reader->reads_committed,
                                      .add_record = add_record,
                                      .add_damage = add_damage,
                                      .add_hole = add_hole},
                             .reader = reader};

    /* A fetch names its topic. The answer about the leaders also has the topic's id. */
    struct positions *all = &reader->consumer.positions;
    if (clock_mono_ms() - reader->polled_ms > AWAY_MS)
        for (int32_t i = 0; i < all->n; i++) all->v[i].leader = -1;

    reader->consumer.fetch_bytes = (int32_t)(run->offered.task.batch_bytes / 2);
    int16_t code = consumer_poll(&reader->consumer, &poll.poll, run->worker->host->waiting,
                                 reader->consumer.is_idle ? IDLE_POLL_MS : POLL_MS);
    note_activity(reader, code);
    if (poll.stuck) positions_seek(all, poll.stuck, poll.stuck_offset);
    if (check_same_topics(reader, error)) return OE_AGAIN;

    if (poll.stuck) {
        const char *advice = run->connector->sink->owns_topics
                                 ? "delete the partition's records up to the end of it, and restart the task"
                                 : "stop the connector and change its offsets";
        return connect_fail(
            error, OE_INVALID, "Partition %d of %s has %s at offset %" PRId64 ". To skip it, %s",
            poll.stuck->partition, poll.stuck->topic.s, poll.obstacle, poll.stuck_offset, advice);
    }
    if (code == KERR_OFFSET_OUT_OF_RANGE) return reset_lost_positions(reader, error);
    if (!code || code == KERR_REBALANCE_IN_PROGRESS) return 0;
    return connect_run_fail_cluster(run, code, "read the topics in the group", reader->group, error);
}

/* The member shows that it is not stable before it looks at the hold, and this does it the other way round.
 * So at least one of the two sees the other. */
bool connect_sink_reader_hold(struct connect_sink_reader *reader) {
    /* The member sends no heartbeats while it is held, so that must end well within its session. */
    reader->hold->until_ms = clock_mono_ms() + reader->run->worker->settings.session_ms / 2;

    struct member_view view;
    member_look(reader->consumer.member, reader->consumer.serial, &reader->memory, &view);
    return view.is_stable && view.serial == reader->consumer.serial;
}

int16_t connect_sink_reader_settle(struct connect_sink_reader *reader, bool commits) {
    struct positions *all = &reader->consumer.positions;
    for (int i = reader->inputs.n - 1; i >= reader->done; i--) {
        const struct connect_input *input = &reader->inputs.at[i];
        struct position *position = positions_find(all->v, all->n, kstr_of(input->topic), input->partition);
        positions_seek(all, position, input->record.offset);
    }
    reader->inputs.n = reader->done = 0;
    arena_reset(&reader->memory);

    int16_t code = 0;
    struct committer committer = consumer_committer(&reader->consumer);
    if (commits) code = positions_commit(all, &reader->run->admin, &committer);
    reader->hold->until_ms = 0;
    return code;
}

bool connect_sink_reader_is_ready(const struct connect_sink_reader *reader) {
    const struct positions *all = &reader->consumer.positions;
    for (int32_t i = 0; i < all->n; i++)
        if (all->v[i].leader < 0 || all->v[i].offset < 0) return false;
    return reader->consumer.may_read;
}

/* ---- for a sink that commits by itself ---- */

/* A partition that begins at its end must do so only once, or a restart would skip what has come since. */
static int16_t commit_ends(struct connect_sink_reader *reader, struct position *list, int32_t n) {
    struct admin *admin = &reader->run->admin;
    struct committer committer = consumer_committer(&reader->consumer);
    const struct offset_at *ends = NULL;

    for (int32_t i = 0; i < n; i++) {
        if (list[i].committed >= 0) continue;
        if (!ends) ends = ask_offsets(reader, admin, OFFSET_LATEST, reader->reads_committed);
        if (!ends || ends[i].offset < 0) return KERR_LEADER_NOT_AVAILABLE;

        list[i].offset = list[i].committed = ends[i].offset;
        int16_t code = positions_commit_list(admin, &committer, &list[i], 1);
        if (code) return code;
    }
    return 0;
}

bool connect_sink_reader_has_new_leader(const struct connect_sink_reader *reader) {
    const struct positions *all = &reader->consumer.positions;
    for (int32_t i = 0; i < all->n && i < reader->leader_epochs.n; i++)
        if (all->v[i].leader_epoch != reader->leader_epochs.at[i]) return true;
    return false;
}

int16_t connect_sink_reader_refresh_leaders(struct connect_sink_reader *reader, struct position *positions,
                                            int32_t n) {
    struct metadata_response metadata;
    for (int32_t i = 0; i < n; i++) positions[i].leader = -1;
    return positions_ask_leaders(&reader->run->admin, positions, n, &metadata);
}

/* Every position gets the id that the sink is told. So a poll notices a topic that is created again later. */
static int identify_topics(struct connect_sink_reader *reader, struct sink_position *positions,
                           struct connect_error *error) {
    struct positions *all = &reader->consumer.positions;
    int16_t code = connect_sink_reader_refresh_leaders(reader, all->v, all->n);
    if (code) return connect_run_fail_cluster(reader->run, code, "describe", "the topics", error);
    while (reader->leader_epochs.n < all->n) vec_push(&reader->leader_epochs, INT32_MIN);

    for (int32_t i = 0; i < all->n; i++) {
        struct position *position = &all->v[i];
        if (uuid_is_zero(&position->topic_id))
            return connect_fail(error, OE_AGAIN, "The cluster reports no id for the topic %s",
                                position->topic.s);

        position->is_recreated = false;
        positions[i].topic_id = position->topic_id;
        positions[i].needs_check = reader->leader_epochs.at[i] != position->leader_epoch;
        reader->leader_epochs.at[i] = position->leader_epoch;
    }
    return 0;
}

int connect_sink_reader_rewind(struct connect_sink_reader *reader, struct sink_position **positions, int *n,
                               struct connect_error *error) {
    struct connect_run *run = reader->run;
    struct positions *all = &reader->consumer.positions;
    struct position *list = arena_calloc(&run->admin.arena, (size_t)all->n + 1, sizeof *list);
    *positions = arena_calloc(&run->admin.arena, (size_t)all->n + 1, sizeof **positions);
    *n = all->n;
    if (!list || !*positions) return connect_fail(error, OE_INVALID, "The task has too many partitions");
    if (!all->n) return 0;

    memcpy(list, all->v, (size_t)all->n * sizeof *list);
    int16_t code = positions_ask_committed(&run->admin, reader->group, list, all->n);
    if (!code && reader->reset == OFFSET_LATEST) code = commit_ends(reader, list, all->n);
    if (code)
        return connect_run_fail_cluster(run, code, "read the offsets of the group", reader->group, error);

    for (int32_t i = 0; i < all->n; i++) {
        positions_seek(all, &all->v[i], list[i].committed >= 0 ? list[i].committed : OFFSET_EARLIEST);
        (*positions)[i] =
            (struct sink_position){list[i].topic.s, list[i].partition, list[i].committed, list[i].metadata};
    }
    return run->connector->sink->owns_topics ? identify_topics(reader, *positions, error) : 0;
}

int connect_sink_reader_commit(struct connect_sink_reader *reader, const struct sink_position *positions,
                               int n, struct connect_error *error) {
    struct connect_run *run = reader->run;
    struct positions *all = &reader->consumer.positions;
    struct committer committer = consumer_committer(&reader->consumer);
    struct position *list = xcalloc((size_t)n, sizeof *list);
    int16_t code = 0;

    for (int i = 0; i < n; i++) {
        list[i] = (struct position){.topic = kstr_of(positions[i].topic),
                                    .partition = positions[i].partition,
                                    .offset = positions[i].offset,
                                    .metadata = positions[i].metadata};
        if (!positions_find(all->v, all->n, list[i].topic, list[i].partition))
            code = KERR_REBALANCE_IN_PROGRESS;
    }

    if (!code) code = positions_commit_list(&run->admin, &committer, list, n);
    free(list);
    return code ? connect_run_fail_cluster(run, code, "commit an offset of the group", reader->group, error)
                : 0;
}
