/* Usage: client_sim [STORY]. SEED and SEEDS choose the seeds, and SEEDS=1 prints every host's log. */
#include "world.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "api/create_topics.h"
#include "base/io/sim/sim.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/consumer/uplink.h"
#include "client/fetch/replay.h"

enum { HANG_S = 60, MEMORY_MAX = 64 << 20, VALUE_MAX = 200, LOOK_MS = 200 };

static double seconds_now(void) { return (double)sim_now_ns(sim_running) / 1e9; }

void fail(const char *format, ...) {
    va_list args;
    va_start(args, format);
    fprintf(stderr, "after %.3f s: ", seconds_now());
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    _exit(1);
}

void expect_code(int16_t code, int16_t expected, const char *what) {
    if (code != expected) fail("%s: %s, not %s", what, kerr_name(code), kerr_name(expected));
}

int draw_below(int n) { return (int)(sim_draw(sim_running) % (uint64_t)n); }

/* ---- the cluster ---- */

struct client *world_client_with_timeout(const struct world *w, int timeout_ms) {
    char bootstrap[256] = "";
    for (int i = 0; i < w->cluster.members_n; i++) {
        size_t at = strlen(bootstrap);
        snprintf(bootstrap + at, sizeof bootstrap - at, "%s:%d,", w->cluster.members[i].name, CLUSTER_PORT);
    }

    struct client *client;
    if (client_create(&(struct client_options){bootstrap, "story", timeout_ms, MEMORY_MAX}, &client))
        fail("%s", client_why(client));
    return client;
}

struct client *world_client(const struct world *w) {
    return world_client_with_timeout(w, CALL_MS);
}

static void log_failure(struct admin *a, const char *line) { LOG_INFO("story", "%s", line); }

struct admin world_admin(const struct world *w) {
    struct admin a = {.client = world_client(w), .timeout_ms = CALL_MS, .fail = log_failure};
    arena_init(&a.arena, MEMORY_MAX);
    return a;
}

void world_await_sync(const struct world *w) {
    for (int64_t until = clock_mono_ms() + SETTLE_MS; !cluster_in_sync(&w->cluster); clock_sleep_ms(LOOK_MS))
        if (clock_mono_ms() > until) fail("the nodes do not come back");
}

void world_create_topic(struct world *w, const char *topic) {
    char limit[16];
    snprintf(limit, sizeof limit, "%d", BATCH_LIMIT);
    struct create_topics_request_creatable_topic_config config = {KSTR("max.message.bytes"), kstr_of(limit)};
    struct create_topics_request_creatable_topic wanted = {.name = kstr_of(topic),
                                                           .num_partitions = PARTITIONS,
                                                           .replication_factor =
                                                               (int16_t)w->cluster.members_n,
                                                           .configs = &config,
                                                           .configs_n = 1};
    struct create_topics_request request = {.topics = &wanted, .topics_n = 1, .timeout_ms = CALL_MS};
    struct create_topics_response response;
    struct admin a = world_admin(w);

    if (admin_ask(&a, API_CREATE_TOPICS, &request, &response)) fail("%s", client_why(a.client));
    expect_code(response.topics[0].error_code, 0, "creating a topic");
    for (int i = 0; i < w->cluster.members_n; i++)
        while (!cluster_is_aware(&w->cluster, i, topic)) clock_sleep_ms(LOOK_MS);

    client_destroy(a.client);
    arena_free(&a.arena);
}

/* ---- the ledger ---- */

int16_t ledger_write(struct ledger *ledger, struct producer *p, int n, int too_large, int retry_ms) {
    struct arena arena;
    arena_init(&arena, MEMORY_MAX);
    struct producer_record *records = arena_calloc(&arena, (size_t)n, sizeof *records);
    for (int i = 0; i < n; i++) {
        int number = ledger->entries.n + i;
        int size = i == too_large ? BATCH_LIMIT : (int)sizeof number + draw_below(VALUE_MAX);
        uint8_t *value = memcpy(arena_calloc(&arena, (size_t)size, 1), &number, sizeof number);
        records[i] = (struct producer_record){.key = KBYTES_NULL,
                                              .value = {value, size},
                                              .partition = draw_below(PARTITIONS),
                                              .timestamp = clock_wall_ms()};
    }

    int16_t code = producer_write(
        p, &(struct producer_write){kstr_of(ledger->topic), records, n, &arena, CALL_MS, retry_ms});
    LOG_INFO("story", "%s: %d records from %d on: %s", ledger->topic, n, ledger->entries.n, kerr_name(code));

    for (int i = 0; i < n; i++) {
        struct entry entry = {records[i].error ? FATE_UNKNOWN : FATE_STORED, records[i].offset, -1};
        if (i == too_large && !records[i].error)
            fail("record %d is too large, but accepted", ledger->entries.n);
        if (i == too_large) entry.fate = FATE_ABSENT;
        vec_push(&ledger->entries, entry);
    }
    arena_free(&arena);
    return code;
}

void ledger_end_transaction(struct ledger *ledger, int first, enum fate fate) {
    for (int i = first; i < ledger->entries.n; i++) {
        ledger->entries.at[i].fate = fate;
        ledger->entries.at[i].transaction = first;
    }
}

/* ---- reading ---- */

static void note_record(void *ctx, const struct record *record) {
    struct reading_partition *partition = ctx;
    struct seen seen = {.offset = record->offset};
    memcpy(&seen.number, record->value, sizeof seen.number);
    vec_push(&partition->records, seen);
}

static void note_restart(void *ctx, int64_t offset) {
    struct reading_partition *partition = ctx;
    partition->records.n = 0;
    partition->next = offset;
}

static bool note_progress(void *ctx, const struct admin_fetch *fetch) {
    struct reading_partition *partition = ctx;
    partition->next = fetch->next;
    return true;
}

void reading_advance(struct reading *reading, struct admin *a) {
    struct kstr topic = kstr_of(reading->topic);
    struct metadata_response metadata;
    arena_reset(&a->arena);
    if (ask_topics(a, &topic, 1, &metadata)) return;

    for (int32_t i = 0; i < metadata.topics[0].partitions_n; i++) {
        int32_t index = metadata.topics[0].partitions[i].partition_index;
        struct replay replay = {.fetch = {.topic = topic,
                                          .partition = index,
                                          .leader = metadata.topics[0].partitions[i].leader_id,
                                          .from = reading->partitions[index].next,
                                          .each = note_record,
                                          .ctx = &reading->partitions[index]},
                                .restart = note_restart,
                                .fetched = note_progress};
        replay_to_end(a, &replay);
    }
}

/* Returns the offset of each record by its number; -1: not read. The caller frees that. */
static int64_t *find_offsets(struct reading *reading, const struct ledger *ledger) {
    int64_t *offsets = xcalloc((size_t)ledger->entries.n + 1, sizeof *offsets);
    for (int i = 0; i < ledger->entries.n; i++) offsets[i] = -1;

    for (int i = 0; i < PARTITIONS; i++) {
        int last = -1;
        vec_each (seen, &reading->partitions[i].records) {
            if (offsets[seen->number] >= 0) fail("%s: record %d is there twice", ledger->topic, seen->number);
            offsets[seen->number] = seen->offset;

            if (ledger->entries.at[seen->number].fate != FATE_STORED) continue;
            if (seen->number < last) fail("%s: record %d comes after %d", ledger->topic, seen->number, last);
            last = seen->number;
        }
    }
    return offsets;
}

/* Returns the number of a stored record that has not been read, or -1. Fails if anything else is wrong. */
static int compare_with_ledger(struct reading *reading, const struct ledger *ledger) {
    int64_t *offsets = find_offsets(reading, ledger);
    int missing = -1;

    for (int i = 0; i < ledger->entries.n; i++) {
        const struct entry *entry = &ledger->entries.at[i];
        if (offsets[i] < 0) {
            bool has_part = entry->transaction >= 0 && offsets[entry->transaction] >= 0;
            if (entry->fate == FATE_STORED || has_part) missing = i;
            continue;
        }

        if (entry->fate == FATE_ABSENT) fail("%s: record %d was aborted or rejected", ledger->topic, i);
        if (entry->offset >= 0 && entry->offset != offsets[i])
            fail("%s: record %d has moved", ledger->topic, i);
        if (entry->transaction >= 0 && offsets[entry->transaction] < 0) missing = entry->transaction;
    }
    free(offsets);
    return missing;
}

void reading_check(struct reading *reading, struct admin *a, const struct ledger *ledger) {
    int64_t until = clock_mono_ms() + SETTLE_MS;
    int missing;
    do {
        clock_sleep_ms(5 * LOOK_MS); /* for the markers of the last transaction */
        reading_advance(reading, a);
        missing = compare_with_ledger(reading, ledger);
    } while (missing >= 0 && clock_mono_ms() < until);
    if (missing >= 0) fail("%s: record %d is missing", ledger->topic, missing);
}

/* ---- playing ---- */

struct play {
    struct world world;
    const struct story *story;
};

static void *play_story(void *arg) {
    struct play *play = arg;
    struct world *w = &play->world;
    for (int i = 0; i < w->cluster.members_n; i++) member_start(&w->cluster.members[i]);
    world_await_sync(w);

    play->story->play(w);
    fflush(stdout);
    _exit(0);
}

static void drop_line(enum log_level level, const char *area, const char *text) {}

static void print_line(enum log_level level, const char *area, const char *text) {
    char who[64];
    fprintf(stderr, "%11.6f %-24s %s: %s\n", seconds_now(), sim_who(who), area, text);
}

static void add_setting(struct cluster *c, const char *setting) {
    for (struct member *m = c->members; m < c->members + c->members_n; m++)
        snprintf(m->overrides[m->overrides_n++], sizeof *m->overrides, "%s", setting);
}

static _Noreturn void play_seed(const struct story *story, uint64_t seed, bool traces) {
    struct play *play = xcalloc(1, sizeof *play);
    struct world *w = &play->world;
    play->story = story;
    w->seed = seed;
    w->sim = sim_create(&(struct sim_settings){
        .seed = seed, .preempt = 16, .sync_ns = 3000000, .wall_start_ms = 1700000000000});
    log_divert(traces ? print_line : drop_line);

    cluster_init(
        &w->cluster, w->sim,
        &(struct cluster_options){.name = "node", .brokers = story->nodes, .partitions = 1, .dirs = 1});
    if (story->setting) add_setting(&w->cluster, story->setting);
    w->host = sim_host_add(w->sim, "story", NULL);
    sim_host_start(w->host, "main", play_story, play);

    sim_run(w->sim);
    fail("the simulation has stopped: %s", w->cluster.history.broken);
}

/* A killed host cannot free its memory, so each seed has a process. Returns how many have failed. */
static int play_seeds(const struct story *story) {
    const char *seed_text = getenv("SEED"), *seeds_text = getenv("SEEDS");
    uint64_t first = seed_text ? strtoull(seed_text, NULL, 10) : 1;
    uint64_t count = seeds_text ? strtoull(seeds_text, NULL, 10) : (uint64_t)story->seeds;
    int failed = 0;

    for (uint64_t seed = first; seed < first + count; seed++) {
        pid_t child = fork();
        if (child == 0) {
            alarm(HANG_S);
            play_seed(story, seed, seeds_text && count == 1);
        }

        int status;
        if (child > 0 && waitpid(child, &status, 0) == child && status == 0) continue;
        fprintf(stderr, "BROKEN: SEED=%llu SEEDS=1 client_sim %s\n", (unsigned long long)seed, story->name);
        failed++;
    }
    return failed;
}

int main(int argc, char **argv) {
    int played = 0, failed = 0;
    for (const struct story *story = stories; story->name; story++) {
        if (argc > 1 && strcmp(argv[1], story->name) != 0) continue;
        failed += play_seeds(story);
        played++;
    }

    if (!played) fprintf(stderr, "there is no story %s\n", argv[1]);
    return failed || !played;
}
