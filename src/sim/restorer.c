/* `--restores`: three brokers and one controller, whose disks come back from snapshots. The restored
 * controller hands leader epochs out again. Records get lost here, so the promises of client_history.h and
 * watch.h do not hold. This one client causes the faults, and has readers that use
 * kafka/record/reader_position.h:
 *
 *  P1. A reader is never told to continue behind a record that has been replaced.
 *  P2. After restarts, kills and clean elections, the verdict is "same". It is "unknown" only if the reader
 *      has forgotten some epochs.
 *  P3. Replicas that are in sync have the same records, so none has joined with a dead history. Their tags do
 *      not contradict each other; a power cut may take one away.
 *  P4. A tag and an offset name one record, on every replica and forever.
 *  P5. After every fault the partition takes writes, and all replicas get in sync.
 *  P6. A broker that has caught up with the controller has its metadata, and none of a dead history. */
#include <stdlib.h>

#include "api/fetch.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "kafka/record/reader_position.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/cluster/log/promises.h"
#include "node/server/node.h"
#include "sim/client.h"
#include "sim/script.h"

enum {
    BROKERS = 3,
    CONTROLLER = BROKERS,
    READERS = 4,
    ROUND_MS = 50,
    ROUNDS_APART = 10, /* on average, between two steps */
    BYTES_MAX = 1 << 20,
    ANSWER_MS = 6000,
    HEAL_MS = 120000,
    REFUSAL_MS = 20000 /* after which a broker that does not follow the controller gets an operator's help */
};

/* A batch has one record, and its timestamp is its number. */
struct entry {
    int64_t number;
    int32_t epoch;
    uint64_t tag;
};

struct entries {
    VEC_OF(struct entry); /* by offset */
};

struct position_reader {
    struct reader_position position;
    struct entries read;
    bool may_have_lost; /* since it was last compared */
};

struct restorer {
    struct sim_client *client;
    struct cluster *cluster;
    struct position_reader readers[READERS];
    VEC(struct entries) seen; /* by offset: each entry that a replica has had there */
    int64_t numbers, deadline_ms;
    int named; /* the member that the present step names */
};

static uint64_t below(struct restorer *r, uint64_t n) { return sim_client_below(r->client, n); }

static void wait_a_little(struct restorer *r, const char *what) {
    if (clock_mono_ms() > r->deadline_ms)
        client_history_broken(&r->cluster->history, "P5: %s after %d s", what, HEAL_MS / 1000);
    sim_client_forget(r->client, 0);
    sim_client_pause(r->client, 200);
}

/* ---- writing and reading ---- */

static void produce_records(struct restorer *r, uint64_t count) {
    while (count) {
        struct batch_options options = BATCH_OPTIONS_NONE;
        struct batch_builder builder;
        uint8_t *bytes;
        size_t size;
        int64_t offset;
        batch_builder_init(&builder, &options, BYTES_MAX);
        int err = batch_builder_add(&builder, ++r->numbers, NULL, 0, NULL, 0);
        if (!err) err = batch_builder_finish(&builder, NULL, &bytes, &size);
        ASSERT(!err);

        struct client_connection *k = sim_client_leader(r->client, 0);
        bool is_acknowledged = k && !sim_client_produce(r->client, k, 0, bytes, size, &offset);
        batch_builder_free(&builder);
        count -= is_acknowledged;
        r->cluster->history.acknowledged += is_acknowledged;
        if (!is_acknowledged) wait_a_little(r, "no write is acknowledged");
    }
}

/* The log is one segment, so one answer has all its committed records, and their history. */
static bool read_replica(struct restorer *r, int member, struct arena *arena, struct log_history *history,
                         struct entries *log) {
    struct fetch_request_fetch_partition partition;
    fetch_request_fetch_partition_init(&partition);
    partition.partition_max_bytes = BYTES_MAX;
    partition.wants_history = HISTORY_ALWAYS;
    struct fetch_request request;
    fetch_request_init(&request);
    request.topics = &(struct fetch_request_fetch_topic){
        .topic = KSTR(CLUSTER_TOPIC), .partitions = &partition, .partitions_n = 1};
    request.topics_n = 1;

    struct fetch_response response;
    struct client_connection *k = sim_client_connect(r->client, member);
    if (!k || sim_client_call(r->client, k, API_FETCH, 12, &request, &response, arena, ANSWER_MS) ||
        response.responses_n != 1)
        return false;
    const struct fetch_response_partition_data *answer = response.responses->partitions;
    if (answer->error_code || !log_history_parse(history, answer->history)) return false;

    log->n = 0;
    for (int64_t at = 0; at < answer->records.len; at += batch_size(answer->records.p + at)) {
        const uint8_t *batch = answer->records.p + at;
        int32_t epoch = batch_leader_epoch(batch);
        vec_push(log, (struct entry){batch_max_timestamp(batch), epoch, log_history_tag_of(history, epoch)});
    }
    return log->n == history->end;
}

/* ---- the judge ---- */

static void check_tags(struct restorer *r, const struct entries *log) {
    for (int offset = 0; offset < log->n; offset++) {
        if (offset == r->seen.n) vec_push(&r->seen, (struct entries){0});
        struct entry entry = log->at[offset];
        bool is_new = entry.tag != NO_TAG;
        vec_each (earlier, &r->seen.at[offset]) {
            if (earlier->tag != entry.tag) continue;
            if (earlier->number != entry.number)
                client_history_broken(&r->cluster->history,
                                      "P4: the tag of epoch %d names two records at offset %d", entry.epoch,
                                      offset);
            is_new = false;
        }
        if (is_new) vec_push(&r->seen.at[offset], entry);
    }
}

static void compare_replicas(struct restorer *r, const struct entries *first, const struct entries *log,
                             int member) {
    for (int offset = 0; offset < first->n && offset < log->n; offset++)
        if (first->at[offset].number != log->at[offset].number ||
            tags_contradict(first->at[offset].tag, log->at[offset].tag))
            client_history_broken(&r->cluster->history,
                                  "P3: brokers 1 and %d are in sync, and differ at offset %d", member + 1,
                                  offset);
}

static void check_reader(struct restorer *r, struct position_reader *reader,
                         const struct log_history *history, const struct entries *log) {
    struct client_history *h = &r->cluster->history;
    struct position_check check = reader_position_compare(&reader->position, history);
    bool has_forgotten = reader->position.epochs_n && reader->position.epochs[0].offset > 0;
    if (check.verdict != POSITION_SAME &&
        (!reader->may_have_lost || (check.verdict == POSITION_UNKNOWN && !has_forgotten)))
        client_history_broken(h, "P2: a reader at offset %d gets the verdict %d for offset %lld",
                              reader->read.n, check.verdict, (long long)check.offset);

    /* Tags alone would be more than the manual promises: docs/reference/reliability.md says that a power
     * cut can take one. Then ottla's readers compare the last record (client/fetch/divergence.c). */
    int last = reader->read.n - 1;
    bool is_unproven = check.verdict == POSITION_SAME && !check.is_proven && last >= 0 && last < log->n;
    if (reader->may_have_lost && is_unproven && log->at[last].number != reader->read.at[last].number)
        check.verdict = POSITION_UNKNOWN;

    reader->may_have_lost = false;
    reader->read.n = check.verdict == POSITION_UNKNOWN ? 0 : (int)check.offset;
    reader_position_move(&reader->position, reader->read.n);
    h->forks += check.verdict != POSITION_SAME;
    for (int offset = 0; offset < reader->read.n; offset++)
        if (offset >= log->n || log->at[offset].number != reader->read.at[offset].number)
            client_history_broken(
                h, "P1: a reader continues at offset %d, but the record at offset %d was replaced",
                reader->read.n, offset);

    for (int end = log->n - (int)below(r, 3); reader->read.n < end; h->read++) {
        struct entry entry = log->at[reader->read.n];
        reader_position_enter(&reader->position,
                              (struct epoch_start){reader->read.n, entry.epoch, entry.tag});
        vec_push(&reader->read, entry);
        reader_position_move(&reader->position, reader->read.n);
    }
}

/* Another node's metadata may be from before the restore.
 * NULL: the node does not run, or does not know the partition. */
static const struct partition *partition_at(const struct restorer *r, int member) {
    const struct node *node = r->cluster->members[member].node;
    if (!node || !node->image) return NULL;
    return image_partition(node->image, CLUSTER_TOPIC, sizeof CLUSTER_TOPIC - 1, 0);
}

static bool is_in_sync(const struct restorer *r) {
    const struct partition *p = partition_at(r, CONTROLLER);
    return p && p->isr_n == BROKERS;
}

/* Each change of a partition adds to its epoch, so one that a broker has missed or added shows forever. */
static bool has_controllers_metadata(const struct restorer *r, int broker) {
    const struct partition *own = partition_at(r, broker), *controllers = partition_at(r, CONTROLLER);
    return own && controllers && own->partition_epoch == controllers->partition_epoch;
}

/* A replica that serves the newest record has joined its leader, whatever a restored ISR says. */
static void judge_logs(struct restorer *r) {
    struct entries logs[BROKERS] = {0};
    struct log_history history;
    struct arena arena;
    arena_init(&arena, 64 * BYTES_MAX);
    produce_records(r, 1);

    for (int i = 0; i < BROKERS; i++) {
        while (!read_replica(r, i, &arena, &history, &logs[i]) || !logs[i].n ||
               logs[i].at[logs[i].n - 1].number != r->numbers)
            wait_a_little(r, "a replica lacks the last record");
        check_tags(r, &logs[i]);
        compare_replicas(r, &logs[0], &logs[i], i);
    }

    while (!is_in_sync(r)) wait_a_little(r, "the replicas are not in sync");
    for (int i = 0; i < BROKERS; i++)
        while (!has_controllers_metadata(r, i)) wait_a_little(r, "a broker has other metadata (P6)");

    /* The first reader is always there. The others sleep through more and more faults. */
    for (uint64_t i = 0; i < READERS; i++)
        if (!below(r, 1 + i * i)) check_reader(r, &r->readers[i], &history, &logs[BROKERS - 1]);
    for (int i = 0; i < BROKERS; i++) vec_free(&logs[i]);
    arena_free(&arena);
}

/* ---- faults ---- */

static void start_members(struct restorer *r, unsigned which) {
    for (int i = CONTROLLER; i >= 0; i--)
        if (which >> i & 1 && !sim_host_runs(r->cluster->members[i].host))
            member_start(&r->cluster->members[i]);
}

/* True: it has lost power. */
static bool end_member(struct restorer *r, struct member *m, bool may_lose_power) {
    uint64_t how = below(r, may_lose_power ? 3 : 2);
    LOG_INFO("sim", "%s %s", m->name, (const char *[]){"is stopped", "is killed", "loses power"}[how]);
    if (how == 0) member_stop(m);
    if (how == 1) sim_host_kill(m->host);
    if (how == 2) member_cut(m);
    m->node = NULL;
    return how == 2;
}

static void restart_one(struct restorer *r) {
    int member = r->named;
    end_member(r, &r->cluster->members[member], member == CONTROLLER);
    if (member != CONTROLLER) produce_records(r, below(r, 3));
}

/* The nodes are running, so each snapshot has what a power cut would leave. */
static void take_snapshots(struct restorer *r) {
    LOG_INFO("sim", "all disks get a snapshot");
    for (int i = 0; i <= CONTROLLER; i++) sim_disk_remember(r->cluster->members[i].disk, MEMBER_DATA);
}

static void remove_metadata(struct member *m) {
    sim_disk_remove(m->disk, MEMBER_DATA "/__cluster_metadata-0");
    sim_disk_remove(m->disk, MEMBER_DATA "/" PROMISES_FILE);
}

static bool follows_controller(const struct member *m) {
    return m->node && m->node->metadata_check == METADATA_CONFIRMED;
}

/* A broker does not follow a controller that is only behind it, and its log says what to remove. */
static void help_refusing_brokers(struct restorer *r) {
    int64_t until_ms = clock_mono_ms() + REFUSAL_MS;
    for (int i = 0; i < BROKERS; i++) {
        struct member *m = &r->cluster->members[i];
        if (!sim_host_runs(m->host)) continue;
        while (!follows_controller(m) && clock_mono_ms() < until_ms) sim_client_pause(r->client, 200);
        if (follows_controller(m)) continue;

        LOG_INFO("sim", "%s loses its metadata, as its log has asked", m->name);
        member_stop(m);
        remove_metadata(m);
        member_start(m);
    }
    r->deadline_ms = clock_mono_ms() + HEAL_MS;
}

/* Some disks go back. Their nodes take new records before the others return with the old ones. */
static void restore_some(struct restorer *r) {
    unsigned restored = 1 + (unsigned)below(r, (1 << BROKERS) - 1);
    if (below(r, 4)) restored |= 1 << CONTROLLER;
    bool has_lost_power[CONTROLLER + 1];
    for (int i = 0; i <= CONTROLLER; i++) has_lost_power[i] = end_member(r, &r->cluster->members[i], true);

    for (int i = 0; i <= CONTROLLER; i++) {
        struct member *m = &r->cluster->members[i];
        if (restored >> i & 1) {
            LOG_INFO("sim", "%s is restored", m->name);
            sim_disk_go_back(m->disk, MEMBER_DATA, true);
        } else if (restored >> CONTROLLER && has_lost_power[i]) {
            remove_metadata(m); /* it may have only a snapshot left, and that has no tag */
        }
    }
    for (int i = 0; i < READERS; i++) r->readers[i].may_have_lost = true;

    start_members(r, restored | 1 << CONTROLLER);
    help_refusing_brokers(r);
    produce_records(r, below(r, 12));
    start_members(r, ~0u);
    help_refusing_brokers(r);
}

static const struct restorer_step {
    struct step_kind kind;
    void (*take)(struct restorer *r);
} steps[] = {
    {{"snapshot", 2}, take_snapshots}, {{"restart", 3}, restart_one}, {{"restore", 3}, restore_some}};

static void write_and_judge(struct restorer *r) {
    r->deadline_ms = clock_mono_ms() + HEAL_MS;
    produce_records(r, below(r, 6));
    judge_logs(r);
}

void sim_restorer(struct sim_client *c) {
    static const char *const configs[] = {"min.insync.replicas=1", "unclean.leader.election.enable=true",
                                          "segment.ms=1000000000000000", NULL};
    struct restorer r = {.client = c, .cluster = c->cluster};
    struct sim_actor actor = {ACTOR_TABLE(steps), .nodes = BROKERS + 1, .one_in = ROUNDS_APART};
    sim_client_init_actor(c, &actor);

    start_members(&r, ~0u);
    sim_client_create(c, CLUSTER_TOPIC, 1, configs);
    write_and_judge(&r);
    clock_sleep_ms((int)below(&r, ROUND_MS * ROUNDS_APART));
    take_snapshots(&r);

    for (; !c->cluster->finishing; clock_sleep_ms(ROUND_MS)) {
        const struct restorer_step *step = sim_actor_poll(&actor, &r.named, &c->random);
        if (!step) continue;

        r.deadline_ms = clock_mono_ms() + HEAL_MS;
        step->take(&r);
        start_members(&r, ~0u);
        write_and_judge(&r);
    }

    for (int i = 0; i < READERS; i++) vec_free(&r.readers[i].read);
    vec_each (entries, &r.seen) vec_free(entries);
    vec_free(&r.seen);
}
