/* A voter neither votes nor stands on a metadata log that it cannot vouch for.
 *
 * The sweeps take their cases from the directory: every file and folder in it, each kind of damage, and each
 * way to stop. A failure names its case; CASE=n plays only that one, and VERBOSE=1 shows the nodes' logs.
 * SEEDS=n plays all of them n times, with damage at other places. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "quorum_world.h"

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/record/batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FOLDER "/data/__cluster_metadata-0"
#define FIRST_SEGMENT FOLDER "/00000000000000000000.log"
#define PROMISES "/data/.ottla-quorum"
#define STATE FOLDER "/quorum-state"
#define ACCEPT "/data/accept-metadata-loss"

enum damage { FLIP, FLIP_DIGIT, FLIP_EPOCH, FLIP_OFFSET, ZERO, SHORTEN, EMPTY, REMOVE, OLDER, DAMAGES };
static const char *const damage_names[] = {"a bit",           "a digit", "the last epoch",
                                           "the last offset", "zeros",   "shortened",
                                           "emptied",         "removed", "older"};

enum ending { WHILE_RUNNING, STOP, KILL, POWER_CUT, ENDINGS };
static const char *const ending_names[] = {"while it runs", "after a stop", "after a kill",
                                           "after a power cut"};

/* ---- files ---- */

struct copy {
    char *path;
    uint8_t *bytes; /* NULL: a folder */
    size_t n;
};

struct copies {
    VEC_OF(struct copy);
    struct member *member;
    const char *dir;
};

static void copy_entry(void *to, const char *name, bool is_dir) {
    struct copies *all = to;
    struct copy c = {.path = xasprintf("%s/%s", all->dir, name)};
    if (!is_dir) assert_int_equal(fs_read_all(all->member->o.fs, c.path, 1 << 24, &c.bytes, &c.n), 0);
    vec_push(all, c);
}

static int by_path(const void *a, const void *b) {
    return strcmp(((const struct copy *)a)->path, ((const struct copy *)b)->path);
}

static struct copies copy_directory(struct member *m) {
    struct copies all = {.member = m, .dir = "/data"};
    assert_int_equal(fs_list(m->o.fs, all.dir, copy_entry, &all), 0);
    all.dir = FOLDER;
    assert_int_equal(fs_list(m->o.fs, all.dir, copy_entry, &all), 0);
    qsort(all.at, (size_t)all.n, sizeof *all.at, by_path);
    return all;
}

static void free_copies(struct copies *all) {
    vec_each (c, all) {
        free(c->path);
        free(c->bytes);
    }
    vec_free(all);
}

/* In place, as a disk would. */
static void overwrite(struct member *m, const char *path, const void *bytes, size_t n) {
    struct file *f;
    assert_int_equal(fs_open(m->o.fs, path, FS_WRITE | FS_CREATE, &f), 0);
    if (n) assert_int_equal(file_pwrite(f, bytes, n, 0), 0);
    assert_int_equal(file_truncate(f, (int64_t)n), 0);
    assert_int_equal(file_datasync(f), 0);
    file_unref(f);
}

static bool exists(struct member *m, const char *path) {
    struct fs_stat st;
    return !fs_stat(m->o.fs, path, &st);
}

/* ---- damage ---- */

static size_t last_batch(const uint8_t *bytes, size_t n) {
    size_t at = 0;
    while (at + (size_t)batch_peek(bytes + at, n - at) < n) at += (size_t)batch_peek(bytes + at, n - at);
    return at;
}

static bool flip_digit(struct world *w, struct member *m, const struct copy *c) {
    if (memchr(c->bytes, 0, c->n)) return false;

    size_t first = random_below(&w->random, c->n);
    for (size_t i = 0; i < c->n; i++) {
        size_t at = (first + i) % c->n;
        if (c->bytes[at] < '0' || c->bytes[at] > '7') continue;
        sim_disk_flip(m->disk, c->path, at, (int)random_below(&w->random, 3));
        return true;
    }
    return false;
}

/* A folder gets all of its older files back, and loses the newer ones. */
static bool put_older_back(struct member *m, const struct copy *now, struct copies *older) {
    if (!now->bytes) {
        sim_disk_remove(m->disk, now->path);
        assert_int_equal(fs_mkdir(m->o.fs, now->path), 0);
    }

    bool found = false;
    vec_each (c, older) {
        bool is_part =
            now->bytes ? !strcmp(c->path, now->path) : !strncmp(c->path, FOLDER "/", sizeof FOLDER);
        if (is_part) overwrite(m, c->path, c->bytes, c->n);
        found |= is_part;
    }
    return found;
}

/* False: this file cannot be damaged like that. */
static bool do_damage(struct world *w, struct member *m, struct copy *c, enum damage damage,
                      struct copies *older) {
    if (damage == OLDER) return put_older_back(m, c, older);
    if (damage == REMOVE || (damage == EMPTY && !c->bytes)) {
        sim_disk_remove(m->disk, c->path);
        return damage == REMOVE || !fs_mkdir(m->o.fs, c->path);
    }
    if (!c->n) return false;

    size_t at = random_below(&w->random, c->n);
    int bit = (int)random_below(&w->random, 8);
    bool is_segment = !strcmp(c->path + strlen(c->path) - 4, ".log");
    switch (damage) {
    case FLIP: sim_disk_flip(m->disk, c->path, at, bit); return true;
    case FLIP_DIGIT: return flip_digit(w, m, c);
    case FLIP_EPOCH:
    case FLIP_OFFSET:
        if (!is_segment) return false;
        at = last_batch(c->bytes, c->n) + (damage == FLIP_EPOCH ? 15 : 7);
        sim_disk_flip(m->disk, c->path, at, bit % 3);
        return true;
    case ZERO:
        at -= at % 512;
        memset(c->bytes + at, 0, c->n - at < 512 ? c->n - at : 512);
        overwrite(m, c->path, c->bytes, c->n);
        return true;
    case SHORTEN: /* whole batches leave no trace */
        overwrite(m, c->path, c->bytes, is_segment && bit % 2 ? last_batch(c->bytes, c->n) : at);
        return true;
    default: overwrite(m, c->path, "", 0); return true;
    }
}

/* ---- stories ---- */

static struct member *member(struct world *w, int32_t id) { return &w->members[id - 1]; }

static struct kraft_status status_of(struct world *w, int32_t id) {
    struct kraft_status s;
    kraft_look(member(w, id)->k, &s);
    return s;
}

static void append_some(struct world *w, int32_t n) {
    assert_true(kworld_leader(w) > 0);
    for (int32_t i = 0; i < n; i++) assert_int_equal(kworld_append(w, kworld_leader(w)), 0);
    kworld_run(w, 300);
}

static void end_member(struct world *w, int32_t id, enum ending ending) {
    if (ending == KILL)
        kworld_kill(w, id);
    else if (ending == POWER_CUT)
        kworld_crash(w, id, -1);
    else
        kworld_stop(w, id);
}

static void await_leader(struct world *w) {
    for (int i = 0; i < 60 && !kworld_leader(w); i++) kworld_run(w, 500);
    assert_true(kworld_leader(w) > 0);
}

/* Whoever leads must have every topic that was acknowledged. */
static void check_leader_has_all(struct world *w) {
    int32_t leader = kworld_leader(w);
    for (int32_t n = 0; leader && n < w->appends_n; n++)
        if (w->appends[n] == 2 && !kworld_has(w, leader, n))
            fail_msg("node %d leads without topic %d", leader, n);
}

static void check_healed(struct world *w) {
    await_leader(w);
    kworld_run(w, 3000);
    await_leader(w);
    append_some(w, 2);
    kworld_run(w, 1000);
    kworld_check(w);
    for (int32_t id = 1; id <= w->n; id++)
        if (member(w, id)->k) assert_false(status_of(w, id).abstains);
}

static struct world *begin(uint64_t seed, int32_t n, int32_t voters, bool dynamic, bool snapshots) {
    struct world *w = kworld_create(seed, n, voters, dynamic);
    for (int32_t id = 1; id <= n; id++) {
        struct kraft_options *o = &member(w, id)->o;
        if (snapshots) o->snapshot_bytes = o->segment_bytes = o->retention_bytes = 1500;
        kworld_start(w, id);
    }
    await_leader(w);
    for (int i = 0; i < (snapshots ? 4 : 1); i++) append_some(w, 15);
    return w;
}

static void name_all_as_bootstrap_servers(struct world *w) {
    static const struct raft_peer all[] = {{-2, "n1", 1}, {-3, "n2", 1}, {-4, "n3", 1}};
    for (int32_t id = 1; id <= w->n; id++) {
        member(w, id)->o.bootstrap = all;
        member(w, id)->o.bootstrap_n = 3;
    }
}

/* Three voters, of which only two have the last topics. */
struct trio {
    int32_t victim, intact, behind;
};

static struct trio leave_one_behind(struct world *w, bool victim_leads) {
    int32_t leader = kworld_leader(w), behind = leader % 3 + 1, follower = behind % 3 + 1;
    kworld_stop(w, behind);
    append_some(w, 1);
    return victim_leads ? (struct trio){leader, follower, behind} : (struct trio){follower, leader, behind};
}

/* The two with less come first, and get the time to elect one another. */
static void start_in_worst_order(struct world *w, struct trio t) {
    if (!member(w, t.victim)->k) kworld_start(w, t.victim);
    if (!member(w, t.behind)->k) kworld_start(w, t.behind);
    kworld_run(w, 7000);
    check_leader_has_all(w);
    kworld_start(w, t.intact);
}

/* ---- sweeps ---- */

struct sweep_case {
    uint64_t seed;
    int file;
    enum damage damage;
    enum ending ending;
    bool dynamic, snapshots;
};

enum outcome { PLAYED, NOT_POSSIBLE, NO_SUCH_FILE };

static char playing[512];

/* Ends the member, and damages it before or after that. */
static enum outcome hurt(struct world *w, int32_t id, const struct sweep_case *c, struct copies *older) {
    struct member *m = member(w, id);
    if (c->ending != WHILE_RUNNING) end_member(w, id, c->ending);

    struct copies now = copy_directory(m);
    enum outcome outcome = NO_SUCH_FILE;
    if (c->file < now.n) {
        snprintf(playing, sizeof playing, "CASE=%llu: %s, %s, %s", (unsigned long long)c->seed,
                 now.at[c->file].path, damage_names[c->damage], ending_names[c->ending]);
        outcome = do_damage(w, m, &now.at[c->file], c->damage, older) ? PLAYED : NOT_POSSIBLE;
    }
    free_copies(&now);
    free_copies(older);
    return outcome;
}

static void elect_another(struct world *w) {
    kraft_resign(member(w, kworld_leader(w))->k);
    kworld_run(w, 100);
    await_leader(w);
}

static enum outcome play_voter(const struct sweep_case *c) {
    struct world *w = begin(c->seed, 3, 3, c->dynamic, c->snapshots);
    struct copies older[3];
    for (int i = 0; i < 3; i++) older[i] = copy_directory(&w->members[i]);
    elect_another(w);
    append_some(w, 3);

    struct trio t = leave_one_behind(w, random_below(&w->random, 2));
    if (random_below(&w->random, 4) == 0) elect_another(w); /* then the last batch begins an epoch */
    struct kraft_status before = status_of(w, t.victim);
    enum outcome outcome = hurt(w, t.victim, c, &older[t.victim - 1]);
    for (int i = 0; i < 3; i++) free_copies(&older[i]);

    if (outcome == PLAYED && c->ending == WHILE_RUNNING && random_below(&w->random, 2)) {
        kworld_start(w, t.behind); /* it may fetch what is damaged */
        check_healed(w);
    } else if (outcome == PLAYED) {
        end_member(w, t.victim, c->ending);
        end_member(w, t.intact, c->ending);
        kworld_start(w, t.victim);
        assert_true(kraft_epoch(member(w, t.victim)->k) >= before.epoch);
        start_in_worst_order(w, t);
        check_healed(w);

        kworld_stop(w, t.intact); /* the damaged one is of use again */
        check_healed(w);
    }
    kworld_free(w);
    return outcome;
}

static enum outcome play_observer(const struct sweep_case *c) {
    struct world *w = begin(c->seed, 2, 1, c->dynamic, c->snapshots);
    struct copies older = copy_directory(member(w, 2));
    kworld_stop(w, 1);
    kworld_start(w, 1);
    kworld_run(w, 3000);
    append_some(w, 3);

    enum outcome outcome = hurt(w, 2, c, &older);
    if (outcome == PLAYED) {
        kworld_stop(w, 2);
        kworld_start(w, 2);
        check_healed(w);
    }
    kworld_free(w);
    return outcome;
}

/* NULL if it has started; otherwise its reason, to be free()d. */
static char *try_start(struct world *w, int32_t id) {
    struct member *m = member(w, id);
    char *why = NULL;
    if (kraft_open(&m->o, &m->k, &why)) return why;
    m->seen = kraft_image(m->k)->offset;
    return NULL;
}

static enum outcome play_only_voter(const struct sweep_case *c) {
    struct world *w = begin(c->seed, 1, 1, c->dynamic, c->snapshots);
    struct copies older = copy_directory(member(w, 1));
    kworld_stop(w, 1);
    kworld_start(w, 1);
    append_some(w, 3);
    if (c->ending == POWER_CUT) assert_int_equal(fs_sync_file(member(w, 1)->o.fs, PROMISES), 0); /* in time */

    enum outcome outcome = hurt(w, 1, c, &older);
    if (outcome == PLAYED) {
        kworld_stop(w, 1);
        char *why = try_start(w, 1);
        if (why) {
            /* Only its records are irreplaceable, and a second try is no way around the refusal. */
            assert_non_null(strstr(why, "Restore that directory from a backup"));
            if (!strstr(playing, ".log,") && !strstr(playing, ".checkpoint,") && !strstr(playing, "-0,"))
                fail_msg("%s", why);
            free(why);
            assert_non_null(why = try_start(w, 1));
        } else {
            check_healed(w);
        }
        free(why);
    }
    kworld_free(w);
    return outcome;
}

static uint64_t number(const char *name, uint64_t otherwise) {
    const char *text = getenv(name);
    return text && *text ? strtoull(text, NULL, 10) : otherwise;
}

/* The kinds of quorum and of log take turns, and all four meet each case within four seeds. */
static void sweep(enum outcome (*play)(const struct sweep_case *c)) {
    enum { FILES_MOST = 100, CASES = FILES_MOST * DAMAGES * ENDINGS };
    uint64_t only = number("CASE", UINT64_MAX), first = only == UINT64_MAX ? 0 : only / CASES;
    int played = 0;

    for (uint64_t round = first; round < first + number("SEEDS", 1); round++)
        for (int kind = 0; kind < DAMAGES * ENDINGS; kind++)
            for (int file = 0; file < FILES_MOST; file++) {
                uint64_t variant = round + (uint64_t)(kind + kind / ENDINGS);
                struct sweep_case c = {.seed = round * CASES + (uint64_t)(kind * FILES_MOST + file),
                                       .file = file,
                                       .damage = (enum damage)(kind / ENDINGS),
                                       .ending = (enum ending)(kind % ENDINGS),
                                       .dynamic = variant % 2,
                                       .snapshots = variant / 2 % 2};
                if (only != UINT64_MAX && c.seed != only) continue;

                enum outcome outcome = play(&c);
                if (outcome == NO_SUCH_FILE) break;
                played += outcome == PLAYED;
            }
    assert_true(played > 150 || only != UINT64_MAX);
    playing[0] = 0;
}

static void one_damaged_voter_of_three_loses_nothing(void **state) { sweep(play_voter); }
static void a_damaged_observer_heals(void **state) { sweep(play_observer); }
static void the_only_voter_has_everything_or_refuses(void **state) { sweep(play_only_voter); }

/* ---- directories of Apache Kafka and of earlier versions, which have no promises ---- */

static void damage_last_batch(struct member *m, size_t byte, int bit) {
    size_t n;
    const uint8_t *bytes = sim_disk_bytes(m->disk, FIRST_SEGMENT, &n);
    sim_disk_flip(m->disk, FIRST_SEGMENT, last_batch(bytes, n) + byte, bit);
}

static void lose_folder(struct member *m) { sim_disk_remove(m->disk, FOLDER); }
static void raise_last_epoch(struct member *m) { damage_last_batch(m, 15, 6); }
static void raise_last_offset(struct member *m) { damage_last_batch(m, 7, 6); }
static void lose_state(struct member *m) { sim_disk_remove(m->disk, STATE); }
static void empty_state(struct member *m) { overwrite(m, STATE, "", 0); }

static void an_earlier_version_is_judged_without_promises(void **state) {
    void (*const damages[])(struct member *) = {lose_folder, raise_last_epoch, raise_last_offset, lose_state,
                                                empty_state};
    for (uint64_t i = 0; i < 5 * 12; i++) {
        snprintf(playing, sizeof playing, "story %llu", (unsigned long long)i);
        struct world *w = begin(i, 3, 3, i / 5 % 2, false);
        struct trio t = leave_one_behind(w, i / 10 % 2);
        end_member(w, t.victim, (enum ending)(STOP + i / 20));
        end_member(w, t.intact, (enum ending)(STOP + i / 20));
        for (int32_t id = 1; id <= 3; id++) sim_disk_remove(member(w, id)->disk, PROMISES);

        if (w->dynamic) name_all_as_bootstrap_servers(w); /* nothing else says that there are others */
        damages[i % 5](member(w, t.victim));
        start_in_worst_order(w, t);
        check_healed(w);
        kworld_free(w);
    }
    playing[0] = 0;
}

/* ---- several faults ---- */

static struct world *stopped_with_one_behind(uint64_t seed, bool dynamic, struct trio *t) {
    struct world *w = begin(seed, 3, 3, dynamic, false);
    *t = leave_one_behind(w, false);
    kworld_crash(w, t->victim, -1);
    kworld_crash(w, t->intact, -1);
    return w;
}

static void a_doubt_survives_restarts_and_a_second_fault(void **state) {
    static const char *const second[] = {PROMISES, FOLDER "/.ottla-reached", STATE, FOLDER};
    for (uint64_t i = 0; i < 4; i++) {
        struct trio t;
        struct world *w = stopped_with_one_behind(i, false, &t);
        struct member *m = member(w, t.victim);
        size_t n;
        const uint8_t *bytes = sim_disk_bytes(m->disk, FIRST_SEGMENT, &n);
        uint8_t *kept = xmalloc(n);
        overwrite(m, FIRST_SEGMENT, memcpy(kept, bytes, n), last_batch(bytes, n));
        free(kept);

        kworld_start(w, t.victim);
        kworld_run(w, 100);
        kworld_crash(w, t.victim, -1);
        sim_disk_remove(m->disk, second[i]);
        start_in_worst_order(w, t);
        check_healed(w);
        assert_false(exists(m, FOLDER "/.ottla-reached"));
        kworld_free(w);
    }
}

/* The power is cut at each operation of the start that finds the damage. */
static void a_doubt_is_durable_before_the_log_is_cut(void **state) {
    bool happened = true;
    for (int64_t n = 1; happened; n++) {
        struct trio t;
        struct world *w = stopped_with_one_behind(3, false, &t);
        struct member *m = member(w, t.victim);
        sim_disk_remove(m->disk, PROMISES);
        raise_last_epoch(m);

        sim_disk_fault_at(m->disk, n, SIM_POWER_CUT);
        kworld_start(w, t.victim);
        happened = !m->k;
        kworld_crash(w, t.victim, -1);
        start_in_worst_order(w, t);
        check_healed(w);
        kworld_free(w);
        assert_true(happened || n > 10);
    }
}

static void two_damaged_voters_elect_the_intact_one(void **state) {
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct trio t;
        bool dynamic = seed >= 4; /* then only the promises still name the voters */
        struct world *w = stopped_with_one_behind(seed, dynamic, &t);
        if (dynamic) name_all_as_bootstrap_servers(w);
        lose_folder(member(w, t.victim));
        lose_folder(member(w, t.behind));
        if (!dynamic && seed % 2) sim_disk_remove(member(w, t.victim)->disk, PROMISES);
        if (!dynamic && seed / 2) sim_disk_remove(member(w, t.behind)->disk, PROMISES);
        member(w, t.victim)->o.has_partitions = member(w, t.behind)->o.has_partitions = true;

        start_in_worst_order(w, t);
        await_leader(w);
        assert_int_equal(kworld_leader(w), t.intact);
        check_healed(w);
        kworld_free(w);
    }
}

static void all_may_forget_their_votes(void **state) {
    struct trio t;
    struct world *w = stopped_with_one_behind(5, false, &t);
    for (int32_t id = 1; id <= 3; id++) {
        overwrite(member(w, id), PROMISES, "", 0);
        lose_state(member(w, id));
    }
    start_in_worst_order(w, t);
    check_healed(w);
    kworld_free(w);
}

static void records_that_all_have_lost_are_given_up_only_by_an_operator(void **state) {
    struct trio t;
    struct world *w = stopped_with_one_behind(6, false, &t);
    lose_folder(member(w, t.victim));
    lose_folder(member(w, t.intact));
    start_in_worst_order(w, t);
    kworld_run(w, 30000);
    assert_int_equal(kworld_leader(w), 0);

    for (int32_t id = 1; id <= 3; id++) {
        if (!status_of(w, id).abstains) continue;
        kworld_stop(w, id);
        overwrite(member(w, id), ACCEPT, "", 0);
        kworld_start(w, id);
    }
    w->appends[w->appends_n - 1] = 3; /* the one topic that the third does not have */
    memset(w->digests, 0, sizeof w->digests);
    await_leader(w);
    assert_int_equal(kworld_leader(w), t.behind);
    check_healed(w);
    for (int32_t id = 1; id <= 3; id++) assert_false(exists(member(w, id), ACCEPT));
    kworld_free(w);
}

static void the_only_voter_goes_on_when_its_loss_is_accepted(void **state) {
    struct world *w = begin(7, 1, 1, true, false);
    struct member *m = member(w, 1);
    kworld_stop(w, 1);
    damage_last_batch(m, 70, 0);
    char *why = try_start(w, 1);
    assert_non_null(strstr(why, "touch " ACCEPT));
    free(why);

    overwrite(m, ACCEPT, "", 0);
    w->appends[w->appends_n - 1] = 3;
    memset(w->digests, 0, sizeof w->digests);
    kworld_start(w, 1);
    assert_false(exists(m, ACCEPT));
    kworld_crash(w, 1, 0);
    check_healed(w);
    kworld_free(w);
}

/* ---- voters that the log no longer names, and new disks ---- */

/* What is left of its log says that it is the only voter. */
static void a_founder_does_not_go_back_to_being_alone(void **state) {
    struct world *w = kworld_create(9, 3, 1, true);
    for (int32_t id = 1; id <= 3; id++) {
        member(w, id)->o.auto_join = true;
        kworld_start(w, id);
    }
    kworld_run(w, 20000);
    append_some(w, 5);
    for (int32_t id = 1; id <= 3; id++) kworld_crash(w, id, -1);

    overwrite(member(w, 1), FIRST_SEGMENT, "", 0);
    kworld_start(w, 1);
    kworld_run(w, 10000);
    assert_int_equal(kworld_leader(w), 0);
    kworld_start(w, 2);
    kworld_start(w, 3);
    check_healed(w);
    kworld_free(w);
}

static void a_configured_voter_on_a_new_disk_elects_no_old_log(void **state) {
    struct trio t;
    struct world *w = stopped_with_one_behind(10, false, &t);
    sim_disk_remove(member(w, t.victim)->disk, "/data");
    assert_int_equal(fs_mkdir(member(w, t.victim)->o.fs, "/data"), 0);
    start_in_worst_order(w, t);
    check_healed(w);
    kworld_free(w);
}

/* ---- no damage ---- */

/* The power is cut in the middle of appends, truncations and snapshots, each disk at another operation. */
static void nobody_abstains_after_a_plain_power_cut(void **state) {
    for (uint64_t seed = 0; seed < 100 * number("SEEDS", 1); seed++) {
        snprintf(playing, sizeof playing, "seed %llu", (unsigned long long)seed);
        struct world *w = begin(seed, 3, 3, seed % 2, seed / 2 % 2);
        int32_t former = kworld_leader(w);
        kworld_part(w, 1U << former);
        for (int i = 0; i < 50; i++) assert_int_equal(kworld_append(w, former), 0);
        kworld_run(w, 6000);
        for (int i = 0; i < 3; i++) append_some(w, 15);

        kworld_part(w, 0);
        for (int32_t id = 1; id <= 3; id++)
            sim_disk_fault_at(member(w, id)->disk, 1 + (int64_t)random_below(&w->random, 60), SIM_POWER_CUT);
        for (int i = 0; i < 30; i++) {
            if (kworld_leader(w)) kworld_append(w, kworld_leader(w));
            kworld_run(w, 40);
            for (int32_t id = 1; id <= 3; id++) member(w, id)->start_ms = INT64_MAX;
        }

        for (int32_t id = 1; id <= 3; id++) {
            kworld_crash(w, id, -1);
            kworld_start(w, id);
            assert_false(raft_abstains(kraft_core(member(w, id)->k)));
        }
        check_healed(w);
        kworld_free(w);
    }
    playing[0] = 0;
}

static int name_case(void **state) {
    if (*playing) print_message("%s\n", playing);
    playing[0] = 0;
    return 0;
}

#define STORY(name) cmocka_unit_test_teardown(name, name_case)

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(one_damaged_voter_of_three_loses_nothing),
        STORY(a_damaged_observer_heals),
        STORY(the_only_voter_has_everything_or_refuses),
        STORY(an_earlier_version_is_judged_without_promises),
        STORY(a_doubt_survives_restarts_and_a_second_fault),
        STORY(a_doubt_is_durable_before_the_log_is_cut),
        STORY(two_damaged_voters_elect_the_intact_one),
        STORY(all_may_forget_their_votes),
        STORY(records_that_all_have_lost_are_given_up_only_by_an_operator),
        STORY(the_only_voter_goes_on_when_its_loss_is_accepted),
        STORY(a_founder_does_not_go_back_to_being_alone),
        STORY(a_configured_voter_on_a_new_disk_elects_no_old_log),
        STORY(nobody_abstains_after_a_plain_power_cut),
    };
    log_set_level(getenv("VERBOSE") ? LOG_DEBUG : LOG_FATAL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
