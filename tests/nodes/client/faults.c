/* Clients work on three nodes, while connections break, requests and answers are held up, leaders change, and
 * nodes and copiers are killed:
 *
 *   writer ---> input ---> two copiers in a group ---> output      idempotent; then exactly once
 *   transactor ---> transactions ---> follower                     commits, aborts, is fenced; a replay
 *
 * The copiers run the loop of continuous queries (client/consumer/processor.h).
 *
 * In the end `input` and `transactions` must agree with their ledgers, and `output` with `input`. */
#include <stdio.h>

#include "base/container_of.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/consumer/processor.h"
#include "world.h"

enum {
    FAULTS_MS = 40000,
    CALM_MS = 5000, /* before them */
    TRANSACTION_MS = 15000,
    SESSION_MS = 3000,
    POLL_RECORDS = 40,
    FREEZE_ODDS = 50, /* one in so many polls */
    MEMORY_MAX = 64 << 20,
};

enum { WRITER, TRANSACTOR, FOLLOWER, COPIER, OTHER_COPIER, ACTORS };

struct scene {
    struct world *world;
    struct sim_host *hosts[ACTORS];
    struct ledger input, transactions;
    struct reading followed;
    bool is_ending;
    int commits, aborts, fences, copies; /* transactions */
};

/* Tries until the outcome is known. An error means that the producer is of no more use. */
static int16_t end_transaction(struct producer *p, bool commits) {
    for (;; clock_sleep_ms(100)) {
        int16_t code = commits ? producer_commit(p) : producer_abort(p);
        LOG_INFO("story", "%s: %s", commits ? "commit" : "abort", kerr_name(code));
        if (!client_retriable(code)) return code;
    }
}

/* ---- writing ---- */

/* Some writes give up early, and leave the next one a gap in the sequence. */
static void *run_writer(void *arg) {
    struct scene *s = arg;
    struct producer *p = producer_create(world_client(s->world), &(struct producer_options){0});

    for (; !s->is_ending; clock_sleep_ms(draw_below(400))) {
        int n = 1 + draw_below(draw_below(4) ? 10 : 150);
        int too_large = draw_below(5) ? -1 : draw_below(n);
        int16_t code =
            ledger_write(&s->input, p, n, too_large, draw_below(3) ? SETTLE_MS : draw_below(CALL_MS));
        if (too_large < 0 && !client_retriable(code)) expect_code(code, 0, "a write");
    }
    return NULL;
}

static struct producer *create_transactor(struct client *client) {
    return producer_create(client, &(struct producer_options){"transactor", TRANSACTION_MS});
}

/* The producer has an open transaction with records. Returns whether a successor has certainly fenced it. */
static bool fence(struct scene *s, struct client *client, struct producer *old) {
    struct producer *successor = create_transactor(client);
    int16_t code = producer_begin(successor);
    producer_destroy(successor);
    if (code) return false;

    if (draw_below(2) && !ledger_write(&s->transactions, old, 5, -1, CALL_MS))
        fail("a fenced producer writes");
    if (!producer_commit(old)) fail("a fenced producer commits");
    if (!end_transaction(old, false) && !producer_begin(old)) fail("a fenced producer begins again");
    s->fences++;
    return true;
}

/* Returns whether the producer can go on. */
static bool transact(struct scene *s, struct client *client, struct producer *p) {
    int16_t code = producer_begin(p);
    if (code) return client_retriable(code);

    int first = s->transactions.entries.n;
    for (int writes = 1 + draw_below(3); writes > 0 && !code; writes--) {
        code = ledger_write(&s->transactions, p, 1 + draw_below(20), -1, draw_below(3 * CALL_MS));
        clock_sleep_ms(draw_below(200));
    }

    if (!code && !draw_below(8) && fence(s, client, p)) {
        ledger_end_transaction(&s->transactions, first, FATE_ABSENT);
        return false;
    }
    if (code || !draw_below(3)) {
        ledger_end_transaction(&s->transactions, first, FATE_ABSENT);
        s->aborts++;
        return !end_transaction(p, false);
    }

    code = end_transaction(p, true);
    ledger_end_transaction(&s->transactions, first, code ? FATE_UNKNOWN : FATE_STORED);
    s->commits += !code;
    return !code;
}

static void *run_transactor(void *arg) {
    struct scene *s = arg;
    struct client *client = world_client(s->world);

    while (!s->is_ending) {
        struct producer *p = create_transactor(client);
        while (!s->is_ending && transact(s, client, p)) clock_sleep_ms(draw_below(200));
        producer_destroy(p);
    }
    return NULL;
}

static void *run_follower(void *arg) {
    struct scene *s = arg;
    struct admin a = world_admin(s->world);
    for (; !s->is_ending; clock_sleep_ms(draw_below(1000))) reading_advance(&s->followed, &a);
    return NULL;
}

/* ---- copying: consume, transform, produce ---- */

struct copier {
    struct scene *scene;
    struct sim_host *host;
    struct client_pool pool;
    struct login login;
    struct waiting *waiting;
    struct admin admin;
    struct processor processor;
    struct consumer reader; /* without a member: it reads what the processor has taken */
    struct fetcher_poll poll;
    struct producer_record records[POLL_RECORDS];
    int numbers[POLL_RECORDS], records_n;
};

/* A copy keeps the number, and drops the rest of the value. */
static bool copy_record(struct fetcher_poll *poll, const struct position *at, const struct record *record) {
    struct copier *c = container_of(poll, struct copier, poll);
    if (c->records_n == POLL_RECORDS) return false;

    const uint8_t *number = memcpy(&c->numbers[c->records_n], record->value, sizeof(int));
    c->records[c->records_n++] = (struct producer_record){.key = KBYTES_NULL,
                                                          .value = {number, sizeof(int)},
                                                          .partition = at->partition,
                                                          .timestamp = record->timestamp};
    return true;
}

static void fail_on_damage(struct fetcher_poll *poll, const struct position *at, int64_t offset,
                           int64_t last) {
    fail("the input is damaged");
}

static bool forget_positions(void *owner, int32_t *partitions_n) {
    struct copier *c = owner;
    *partitions_n = PARTITIONS;
    return positions_assign(&c->reader.positions, NULL, 0, false);
}

static bool restore_positions(void *owner, const struct position *owned, int32_t n) {
    struct positions *positions = &((struct copier *)owner)->reader.positions;
    struct position list[PARTITIONS];
    memcpy(list, owned, (size_t)n * sizeof *owned);
    if (!positions_assign(positions, list, n, false)) return false;

    for (int32_t i = 0; i < n; i++) {
        positions_seek(positions, &positions->v[i], owned[i].committed < 0 ? 0 : owned[i].committed);
        positions->v[i].committed = positions->v[i].offset;
    }
    return true;
}

static int16_t write_copies(void *owner, struct producer *p) {
    struct copier *c = owner;
    return producer_write(p, &(struct producer_write){KSTR("output"), c->records, c->records_n,
                                                      &c->admin.arena, CALL_MS, CALL_MS});
}

static bool is_cancelled(void *owner) { return !draw_below(10); }

static bool copy_one_poll(void *owner) {
    struct copier *c = owner;
    arena_reset(&c->admin.arena);
    c->records_n = 0;
    c->poll = (struct fetcher_poll){.admin = &c->admin,
                                    .login = &c->login,
                                    .client_id = "copier",
                                    .reset = OFFSET_EARLIEST,
                                    .read_committed = true,
                                    .add_record = copy_record,
                                    .add_damage = fail_on_damage};
    if (consumer_poll(&c->reader, &c->poll, c->waiting, 500)) return false;
    if (!c->records_n) return true;

    /* Its process freezes until the other copier has taken over, and then tries to store what it has read. */
    if (!draw_below(FREEZE_ODDS)) {
        sim_host_pause(c->host, (int64_t)3 * SESSION_MS * 1000000);
        clock_sleep_ms(1);
    }

    struct producer_offset moved[PARTITIONS];
    int moved_n = 0;
    for (int32_t i = 0; i < c->reader.positions.n; i++) {
        struct position *one = &c->reader.positions.v[i];
        if (!position_has_moved(one)) continue;
        moved[moved_n++] = (struct producer_offset){one->topic, one->partition, one->offset};
        one->committed = one->offset;
    }

    struct producer_transaction transaction = {write_copies, is_cancelled, c};
    int16_t code = processor_commit(&c->processor, &transaction, moved, moved_n);
    LOG_INFO("story", "%d copies in generation %d: %s", c->records_n, c->processor.consumer.generation,
             kerr_name(code));
    c->scene->copies += !code;
    return !code;
}

/* After some errors its process ends, and is started again like one that was killed. */
static void run_copier(struct scene *s, int actor, const char *client_id) {
    static const struct processor_ops ops = {forget_positions, restore_positions, copy_one_poll};
    struct copier *c = xcalloc(1, sizeof *c);
    c->scene = s;
    c->host = s->hosts[actor];
    c->waiting = waiting_create();
    c->admin = world_admin(s->world);
    client_pool_init(&c->pool, client_options_of(c->admin.client), 2);
    c->login = (struct login){&c->pool};
    consumer_init(&c->reader, "copiers", MEMORY_MAX, NULL);

    struct processor *p = &c->processor;
    processor_init(p, &c->pool.options, "copiers", TRANSACTION_MS);
    p->ops = &ops;
    p->owner = c;
    p->topic = KSTR("input");
    p->is_indivisible = s->world->seed % 3 == 0; /* as a query with windows */
    p->join_ms = SETTLE_MS;
    p->consumer.member = member_begin(&(struct member_options){.workers = workers_create(1),
                                                               .waiting = c->waiting,
                                                               .login = c->login,
                                                               .group = "copiers",
                                                               .client_id = client_id,
                                                               .protocol_type = "consumer",
                                                               .log_area = "story",
                                                               .topics = &p->topic,
                                                               .topics_n = 1,
                                                               .session_ms = SESSION_MS,
                                                               .refresh_ms = SETTLE_MS});

    while (!processor_run_step(p) || draw_below(8)) clock_sleep_ms(1 + draw_below(100));
}

static void *run_first_copier(void *arg) {
    run_copier(arg, COPIER, "first");
    return NULL;
}

static void *run_second_copier(void *arg) {
    run_copier(arg, OTHER_COPIER, "second");
    return NULL;
}

static const struct {
    const char *name;
    void *(*run)(void *scene);
} actors[ACTORS] = {{"writer", run_writer},
                    {"transactor", run_transactor},
                    {"follower", run_follower},
                    {"copier-1", run_first_copier},
                    {"copier-2", run_second_copier}};

/* ---- faults ---- */

static void restart_copiers(struct scene *s) {
    for (int i = COPIER; i < ACTORS; i++)
        if (!sim_host_runs(s->hosts[i])) sim_host_start(s->hosts[i], "main", actors[i].run, s);
}

static void end_faults(struct scene *s) {
    struct cluster *c = &s->world->cluster;
    sim_net_heal(c->sim);
    for (int i = 0; i < c->members_n; i++)
        if (!sim_host_runs(c->members[i].host)) member_start(&c->members[i]);
}

/* It goes on answering clients with what it knew. */
static void cut_off_from_cluster(struct cluster *c, struct sim_host *node) {
    for (int i = 0; i < c->members_n; i++) {
        if (c->members[i].host == node) continue;
        sim_net_block(node, c->members[i].host, true);
        sim_net_block(c->members[i].host, node, true);
    }
}

static void cause_fault(struct scene *s) {
    struct cluster *c = &s->world->cluster;
    struct member *node = &c->members[draw_below(c->members_n)];
    struct sim_host *copier = s->hosts[COPIER + draw_below(2)];
    enum { RESETS, LOST_ANSWERS, LATE_REQUESTS, KILL, STOP, CUT_OFF, KILL_COPIER, PAUSE_COPIER, KINDS };
    int kind = draw_below(KINDS);
    LOG_INFO("story", "fault %d, at %s or %s", kind, node->name, sim_host_name(copier));

    switch (kind) {
    case RESETS:
        for (int i = 0; i < 30; i++, clock_sleep_ms(draw_below(50))) sim_net_reset_one(c->sim);
        break;
    case LOST_ANSWERS:
        for (int i = 0; i < ACTORS; i++) sim_net_block(node->host, s->hosts[i], true);
        break;
    case LATE_REQUESTS:
        for (int i = 0; i < ACTORS; i++) sim_net_block(s->hosts[i], node->host, true);
        break;
    case KILL: sim_host_kill(node->host); break;
    case STOP: node->stop = true; break;
    case CUT_OFF: cut_off_from_cluster(c, node->host); break;
    case KILL_COPIER: sim_host_kill(copier); break;
    default: sim_host_pause(copier, (int64_t)draw_below(2 * SESSION_MS) * 1000000);
    }
}

/* ---- the story ---- */

/* Returns whether all of the input is copied. */
static bool compare_copies(const struct reading *input, const struct reading *output) {
    bool is_complete = true;
    for (int p = 0; p < PARTITIONS; p++) {
        const struct reading_partition *from = &input->partitions[p], *to = &output->partitions[p];
        for (int i = 0; i < to->records.n; i++) {
            if (i >= from->records.n || to->records.at[i].number != from->records.at[i].number)
                fail("output-%d has record %d at offset %lld, and the input has not", p,
                     to->records.at[i].number, (long long)to->records.at[i].offset);
        }
        if (to->records.n < from->records.n) is_complete = false;
    }
    return is_complete;
}

static void check_topics(struct scene *s) {
    struct admin a = world_admin(s->world);
    struct reading input = {"input"}, output = {"output"};
    int64_t until = clock_mono_ms() + SETTLE_MS;

    reading_check(&s->followed, &a, &s->transactions);
    do {
        if (clock_mono_ms() > until) fail("the copiers do not reach the end");
        restart_copiers(s);
        reading_advance(&output, &a);
        reading_check(&input, &a, &s->input);
    } while (!compare_copies(&input, &output));
}

void play_faults(struct world *w) {
    struct scene scene = {w, .input = {"input"}, .transactions = {"transactions"},
                          .followed = {"transactions"}};
    struct scene *s = &scene;
    world_create_topic(w, "input");
    world_create_topic(w, "output");
    world_create_topic(w, "transactions");

    /* Slow enough that a fault often meets a request in flight. */
    sim_net_set(w->sim,
                &(struct sim_net_settings){.delay_ns = 10000000, .loss_per_1000 = 1, .odd_per_1000 = 50});
    for (int i = 0; i < ACTORS; i++) {
        s->hosts[i] = sim_host_add(w->sim, actors[i].name, NULL);
        sim_host_start(s->hosts[i], "main", actors[i].run, s);
    }
    clock_sleep_ms(CALM_MS);

    for (int64_t until = clock_mono_ms() + FAULTS_MS; clock_mono_ms() < until;) {
        cause_fault(s);
        if (!draw_below(3)) cause_fault(s);
        clock_sleep_ms(draw_below(draw_below(3) ? 2 * CALL_MS : 4 * CALL_MS));
        end_faults(s);
        restart_copiers(s);
        clock_sleep_ms(draw_below(CALL_MS));
    }

    s->is_ending = true;
    for (int i = 0; i < w->cluster.members_n; i++)
        if (w->cluster.members[i].stop) member_stop(&w->cluster.members[i]);
    end_faults(s);
    for (int i = 0; i < COPIER; i++)
        if (!sim_host_wait(s->hosts[i], SETTLE_MS)) fail("the %s does not end", actors[i].name);
    world_await_sync(w);

    check_topics(s);
    printf("seed %llu: %d records written; %d commits, %d aborts, %d fences; copied in %d transactions\n",
           (unsigned long long)w->seed, s->input.entries.n, s->commits, s->aborts, s->fences, s->copies);
    if (!s->copies || !(s->commits + s->aborts + s->fences)) fail("nothing has happened");
}
