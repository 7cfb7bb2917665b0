#include "sim/damage.h"

#include <stdio.h>
#include <string.h>

#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/random.h"
#include "kafka/record/batch.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/server/repair/scrubber.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/damage.h"
#include "sim/cluster.h"
#include "sim/settings.h"

enum { PATH = 160, OFFSET_BYTES = 8, ZEROS_MOST = 4096, FINDINGS_MOST = 4 * DAMAGE_SPOTS };

/* ---- choosing a batch ---- */

/* Chooses one of a log's committed batches, each with the same chance; or the last one, which a start
 * reads. */
struct choice {
    struct member *m;
    struct random *random;
    struct damage_spot spot; /* where the chosen batch is */
    int64_t committed;       /* only batches below this offset count */
    bool last;
    uint64_t seen;
    size_t at, size;
    char dir[PATH / 2], path[PATH];
};

/* The size of the committed batch at this position; 0: there is none, or earlier damage hides it. */
static size_t committed_batch(const struct choice *c, const uint8_t *b, size_t n, size_t at, int64_t next) {
    int64_t size = b && n - at >= BATCH_HEADER ? batch_peek(b + at, n - at) : 0;
    if (size <= BATCH_HEADER || (uint64_t)size > n - at || batch_check(b + at, (size_t)size)) return 0;
    return batch_base_offset(b + at) >= next && batch_last_offset(b + at) < c->committed ? (size_t)size : 0;
}

static void look_at_file(void *to, const char *name, bool is_dir) {
    struct choice *c = to;
    char path[PATH];
    size_t len = strlen(name), n = 0;
    if (is_dir || len < 4 || strcmp(name + len - 4, ".log")) return;
    snprintf(path, sizeof path, "%s/%.64s", c->dir, name);

    const uint8_t *b = sim_disk_bytes(c->m->disk, path, &n);
    int64_t next = 0;
    for (size_t at = 0, size; (size = committed_batch(c, b, n, at, next)); at += size) {
        next = batch_last_offset(b + at) + 1;
        c->seen++;
        if (c->last ? next <= c->spot.to : random_below(c->random, c->seen)) continue;
        c->spot.from = batch_base_offset(b + at);
        c->spot.to = next;
        c->at = at;
        c->size = size;
        memcpy(c->path, path, sizeof path);
    }
}

/* Topics other than the first may have only two replicas, of which a power cut must not take the other.
 * Voters that come and go may be as few. */
static void choose_log(struct choice *c) {
    static const int others[] = {WATCH_TRANSACTIONS, WATCH_CLIENT_TOPICS, WATCH_CLIENT_TOPICS + 1};
    const struct cluster *cluster = c->m->cluster;
    struct damage_spot *s = &c->spot;
    uint64_t kind = s->running ? 0 : random_below(c->random, 8);
    if (kind == 7 && !cluster->dynamic_voters) {
        s->topic = WATCH_TOPICS;
        c->committed = cluster->watch.newest + 1;
        return;
    }
    s->topic = kind > 3 && kind < 7 && cluster->flushes ? others[kind - 4] : WATCH_RECORDS;
    s->partition = (int32_t)random_below(c->random, (uint64_t)cluster->partitions);
    if (cluster->linked && kind == 3) s->topic = WATCH_TABLE;
    c->committed = cluster->watch.partitions[s->topic][s->partition].end;

    /* A running source would send the damaged batch, and the mirror would stop there. */
    if (cluster->linked && s->running) {
        const struct linked *l = cluster->linked;
        const struct watch *other = cluster == l->active ? &l->standby->watch : &l->active->watch;
        int64_t copied = other->suspended ? 0 : other->partitions[s->topic][s->partition].end;
        if (copied < c->committed) c->committed = copied;
    }
}

static bool choose_batch(struct choice *c) {
    const struct cluster *cluster = c->m->cluster;
    const struct damage_spot *s = &c->spot;
    if (cluster->watch.suspended) return false; /* nobody knows what is committed */
    if (cluster->members_n < 3 || cluster->damage.spots_n == DAMAGE_SPOTS) return false;
    c->spot = (struct damage_spot){.at = c->m, .running = sim_host_runs(c->m->host)};
    choose_log(c);

    for (int dir = 0; dir < cluster->dirs_n && !c->seen; dir++) {
        snprintf(c->dir, sizeof c->dir, "%s/%s-%d", member_dir(dir),
                 s->topic < WATCH_TOPICS ? watch_topics[s->topic] : "__cluster_metadata", s->partition);
        fs_list(sim_disk_fs(c->m->disk), c->dir, look_at_file, c);
    }
    return c->seen > 0;
}

static bool may_be_there(const struct damage_spot *s) { return !s->repaired || s->is_stray; }

/* The metadata log is cut at its damage, so two such voters could leave too few that may lead. */
static bool collides(const struct damage *d, const struct damage_spot *s) {
    for (const struct damage_spot *o = d->spots; o < d->spots + d->spots_n; o++) {
        if (o->topic != s->topic || o->partition != s->partition) continue;
        bool overlaps = (may_be_there(o) || o->is_in_copy) && o->from < s->to && s->from < o->to;
        if (s->topic == WATCH_TOPICS ? o->at != s->at : overlaps) return true;
    }
    return false;
}

static void add_spot(const struct choice *c, const char *what) {
    struct damage *d = &c->m->cluster->damage;
    d->spots[d->spots_n++] = c->spot;
    LOG_INFO("sim", "%s: %s in %s, offsets %lld to %lld", c->m->name, what, c->path, (long long)c->spot.from,
             (long long)c->spot.to - 1);
}

/* ---- damaging ---- */

static size_t choose_byte(const struct choice *c) {
    /* Between the gaps of a compacted log, nobody can tell a damaged offset from a right one. */
    size_t first = c->spot.topic < WATCH_TOPICS && watch_is_compacted[c->spot.topic] ? OFFSET_BYTES : 0;
    size_t end = random_below(c->random, 2)   ? BATCH_AT_CRC
                 : random_below(c->random, 2) ? BATCH_HEADER
                                              : c->size;
    if (c->spot.running) {
        first = BATCH_HEADER;
        end = c->size;
    }
    return c->at + first + random_below(c->random, end - first);
}

/* Makes the choice cover the next batches, too, up to so many bytes. Returns where it ends. */
static size_t widen(struct choice *c, const uint8_t *b, size_t n, size_t bytes) {
    size_t end = c->at + c->size;
    for (size_t size; end - c->at < bytes && (size = committed_batch(c, b, n, end, c->spot.to)); end += size)
        c->spot.to = batch_last_offset(b + end) + 1;
    return end;
}

bool damage_bytes(struct member *m, struct random *r) {
    struct choice c = {.m = m, .random = r, .last = !random_below(r, 3)};
    char what[64];
    size_t n;
    if (!choose_batch(&c)) return false;

    const uint8_t *b = sim_disk_bytes(m->disk, c.path, &n);
    bool zeros = !c.spot.running && !random_below(r, 4);
    size_t from = choose_byte(&c), to = zeros ? widen(&c, b, n, random_below(r, ZEROS_MOST)) : from + 1;
    if (collides(&m->cluster->damage, &c.spot)) return false;

    /* Where all nodes may lose power at once, the others have no copies to spare. */
    c.spot.looks_torn = zeros || !committed_batch(&c, b, n, c.at + c.size, c.spot.to);
    if (c.spot.looks_torn && m->cluster->flushes && (m->forgot || m->fault)) return false;

    int flipped = (int)random_below(r, 8);
    for (size_t at = from; at < to; at++)
        for (int bit = 0; bit < 8; bit++)
            if (zeros ? b[at] >> bit & 1 : bit == flipped) sim_disk_flip(m->disk, c.path, at, bit);
    snprintf(what, sizeof what, "%s at byte %zu of the batch at %zu", zeros ? "zeros" : "a flipped bit",
             from - c.at, c.at);
    add_spot(&c, what);
    return true;
}

/* Only a file that has nothing but committed records. The last of them are the ones that are not on the
 * disk. */
bool damage_writeback(struct member *m, struct random *r) {
    struct choice c = {.m = m, .random = r, .last = true};
    size_t n;
    if (!choose_batch(&c) || !c.spot.running) return false;

    const uint8_t *b = sim_disk_bytes(m->disk, c.path, &n);
    c.spot.from = batch_base_offset(b);
    if (c.at + c.size != n || collides(&m->cluster->damage, &c.spot)) return false;
    if (!sim_disk_fail_writeback(m->disk, c.path)) return false;
    add_spot(&c, "a failed background write");
    return true;
}

void damage_note_copy(struct member *m) {
    struct damage *d = &m->cluster->damage;
    for (struct damage_spot *s = d->spots; s < d->spots + d->spots_n; s++)
        if (s->at == m) s->is_in_copy = may_be_there(s);
}

void damage_note_going_back(struct member *m) {
    struct damage *d = &m->cluster->damage;
    for (struct damage_spot *s = d->spots; s < d->spots + d->spots_n; s++)
        if (s->at == m && s->is_in_copy) s->repaired = false;
}

void damage_note_harm(struct member *m) {
    struct damage *d = &m->cluster->damage;
    d->spots[d->spots_n++] = (struct damage_spot){.at = m, .topic = -1, .running = sim_host_runs(m->host)};
}

/* ---- what the checks ask ---- */

bool damage_found(struct cluster *c, const struct member *m, int32_t partition) {
    bool excused = false;
    for (const struct damage_spot *s = c->damage.spots; s < c->damage.spots + c->damage.spots_n; s++)
        excused |= s->at == m && s->running && (s->topic < 0 || s->partition == partition);
    c->damage.found += excused;
    return excused;
}

bool damage_remains(const struct member *m, int topic, int32_t partition) {
    const struct damage *d = &m->cluster->damage;
    for (const struct damage_spot *s = d->spots; s < d->spots + d->spots_n; s++)
        if (s->at == m && (topic < 0 ? !s->repaired : may_be_there(s)) &&
            (topic < 0 || s->topic < 0 || (s->topic == topic && s->partition == partition)))
            return true;
    return false;
}

bool damage_looks_torn(const struct member *m) {
    const struct damage *d = &m->cluster->damage;
    for (const struct damage_spot *s = d->spots; s < d->spots + d->spots_n; s++)
        if (s->at == m && s->looks_torn && !s->repaired) return true;
    return false;
}

int64_t damage_offset(const struct cluster *c, int32_t partition) {
    for (int i = c->damage.spots_n - 1; i >= 0; i--) {
        const struct damage_spot *s = &c->damage.spots[i];
        if (!s->topic && s->partition == partition && !s->repaired) return s->from;
    }
    return -1;
}

static void note_if_damaged(void *to, struct log *l) { *(bool *)to |= log_needs_repair(l); }

static bool is_scrubbed_and_whole(struct scrubber *scrubber) {
    bool busy = false;
    for (int i = 0; i < scrubber_directories(scrubber) && !busy; i++) {
        struct scrub_status status;
        struct logdir *dir = scrubber_status(scrubber, i, &status);
        busy = status.running || logdir_is_offline(dir);
        if (!busy) logdir_each(dir, note_if_damaged, &busy);
    }
    return !busy;
}

/* D3. Each segment of a harmed folder is other damage, and docs/reference/reliability.md promises no fewer
 * findings than that. */
static void check_findings(struct member *m, struct scrubber *scrubber) {
    for (int i = 0; i < scrubber_directories(scrubber); i++) {
        struct scrub_status status;
        struct logdir *dir = scrubber_status(scrubber, i, &status);
        if (logdir_damage_found(dir) > FINDINGS_MOST + m->harmed_segments)
            client_history_broken(&m->cluster->history,
                                  "D3: %s has found damage in %s %lld times since its start", m->name,
                                  logdir_path(dir), (long long)logdir_damage_found(dir));
    }
}

static bool has_log(struct scrubber *scrubber, const struct damage_spot *s) {
    if (s->topic < 0 || s->topic == WATCH_TOPICS) return true;

    char name[PATH];
    struct scrub_status status;
    snprintf(name, sizeof name, "%s-%d", watch_topics[s->topic], s->partition);
    for (int i = 0; i < scrubber_directories(scrubber); i++)
        if (logdir_find(scrubber_status(scrubber, i, &status), name)) return true;
    return false;
}

void damage_watch_scrub(struct member *m, int *spots) {
    struct damage *d = &m->cluster->damage;
    struct scrubber *scrubber = m->node->partitions->scrubber;
    check_findings(m, scrubber);
    if (m->scrubs && !*spots && (!m->node->is_broker || m->node->partitions->open)) {
        m->scrubs = false;
        *spots = d->spots_n;
        for (struct damage_spot *s = d->spots; s < d->spots + *spots; s++)
            if (s->at == m) s->is_in_pass = has_log(scrubber, s);
        scrubber_run_now(scrubber);
    }

    /* While a failed write is still in the page cache, this disk does not show it. */
    if (!*spots || m->fault || !is_scrubbed_and_whole(scrubber)) return;
    for (struct damage_spot *s = d->spots; s < d->spots + *spots; s++) {
        if (s->at != m || !may_be_there(s)) continue;
        s->repaired = true;
        s->is_stray = !s->is_in_pass || !has_log(scrubber, s);
    }
    *spots = 0;
}
