/* See quorum_world.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "quorum_world.h"

#include "base/assert.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "kafka/features/version.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/snapshot.h"
#include "node/cluster/log/format.h"
#include "node/cluster/log/node_internal.h"
#include "node/cluster/raft/convert.h"
#include "node/storage/directory/logdir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { STEPS_MAX = 20000000, WALL = 1700000000 };

enum letter_kind { LETTER_REQUEST, LETTER_RESPONSE };

struct letter {
    struct letter *next;
    int64_t at_ms;
    uint64_t order, ticket;
    enum letter_kind kind;
    int32_t to, from, life; /* life: for a response that of `to`, for a request that of `from` */
    enum raft_api api;
    int16_t version, error; /* error: sent instead of bytes */
    uint8_t *bytes;         /* as on the wire, without the header */
    size_t len;
};

static const struct raft_names names = {"cluster", "C"};

static int64_t between(struct world *w, int64_t a, int64_t b) {
    return a + (int64_t)random_below(&w->random, (uint64_t)(b - a));
}

static struct member *member_of(struct world *w, int32_t id) {
    assert_in_range(id, 1, w->n);
    return &w->members[id - 1];
}

/* ---- letters ---- */

static void drop(struct letter *l) {
    free(l->bytes);
    free(l);
}

static void post(struct world *w, struct letter *l) {
    if (w->cut[l->from][l->to] || between(w, 0, 1000) < w->loss) {
        drop(l);
        return;
    }
    l->at_ms = w->now_ms + between(w, 0, 3);
    l->order = ++w->order;
    struct letter **at = &w->letters;
    while (*at && (*at)->at_ms <= l->at_ms) at = &(*at)->next;
    l->next = *at;
    *at = l;
}

static struct letter *letter(enum letter_kind kind, int32_t from, int32_t to) {
    struct letter *l = xcalloc(1, sizeof *l);
    l->kind = kind;
    l->from = from;
    l->to = to;
    return l;
}

/* The network returns an error instead of the peer. */
static void respond_error(struct world *w, int32_t from, int32_t to, uint64_t ticket, enum raft_api api,
                          int16_t error) {
    struct letter *l = letter(LETTER_RESPONSE, from, to);
    l->life = member_of(w, to)->life;
    l->ticket = ticket;
    l->api = api;
    l->error = error;
    post(w, l);
}

static void encode(struct letter *l, const struct message *m, const void *x) {
    struct writer out;
    writer_init(&out, 64 << 20);
    assert_non_null(x);
    assert_int_equal(m->encode(x, &out, l->version), 0);
    l->bytes = writer_detach(&out, &l->len);
    writer_free(&out);
}

static void *decode(const struct letter *l, const struct message *m, struct arena *a) {
    struct reader in = reader_of(l->bytes, l->len);
    void *x = arena_alloc(a, m->shape->size);
    assert_int_equal(m->decode(x, &in, l->version, a), 0);
    assert_int_equal(reader_left(&in), 0);
    return x;
}

/* The nodes have different releases, and some speak older versions. Versions with directory ids are needed
 * once directories matter. */
static int16_t version_for(struct world *w, const struct raft_request *q) {
    const struct api *api = api_find(raft_api_key(q->api));
    int16_t first = q->api == RAFT_FETCH ? 13 : q->pre_vote ? 2 : api->first;
    return w->dynamic || first > api->stable ? api->stable : (int16_t)between(w, first, api->stable + 1);
}

static void on_send(void *ctx, uint64_t ticket, const struct raft_peer *to, const struct raft_request *q) {
    struct member *m = ctx;
    struct world *w = m->world;
    int32_t peer = atoi(to->host + 1);
    struct arena a;
    struct letter *l = letter(LETTER_REQUEST, m->id, peer);
    arena_init(&a, 1 << 20);
    l->life = m->life;
    l->ticket = ticket;
    l->api = q->api;
    l->version = version_for(w, q);
    encode(l, api_find(raft_api_key(q->api))->request, raft_request_out(q, &names, &a));
    arena_free(&a);
    post(w, l);
}

static void on_answer(void *ctx, uint64_t ticket, const struct raft_response *p, uint8_t *records,
                      size_t len) {
    struct member *m = ctx;
    struct world *w = m->world;
    struct arena a;
    assert_true(ticket > 0 && ticket <= w->asked_n);
    struct asked *q = &w->asked[ticket - 1];
    assert_int_equal(q->node, m->id);
    assert_false(q->answered);
    q->answered = true;
    if (q->from == 0) {
        w->answered = p->error;
        free(records);
        return;
    }
    struct krecords bytes = {.p = records, .len = (int32_t)len};
    struct letter *l = letter(LETTER_RESPONSE, m->id, q->from);
    arena_init(&a, 1 << 20);
    l->life = q->life;
    l->ticket = q->ticket;
    l->api = p->api;
    l->version = q->version;
    encode(l, api_find(raft_api_key(p->api))->response,
           raft_response_out(p, q->version, &names, records ? &bytes : NULL, &a));
    arena_free(&a);
    free(records);
    post(w, l);
}

static uint64_t note(struct world *w, const struct asked *a) {
    w->asked = xrealloc(w->asked, (w->asked_n + 1) * sizeof *w->asked);
    w->asked[w->asked_n++] = *a;
    return w->asked_n;
}

static void deliver_request(struct world *w, struct member *m, struct letter *l) {
    struct arena a;
    struct voter_endpoints at;
    struct raft_request q;
    if (!m->k) {
        if (member_of(w, l->from)->life == l->life)
            respond_error(w, l->to, l->from, l->ticket, l->api, KERR_BROKER_NOT_AVAILABLE);
        return;
    }
    arena_init(&a, 1 << 20);
    const struct api *api = api_find(raft_api_key(l->api));
    const void *x = decode(l, api->request, &a);
    if (l->api == RAFT_API_VERSIONS) {
        respond_error(w, l->to, l->from, l->ticket, l->api, 0);
    } else {
        assert_int_equal(raft_request_in(api->key, l->version, x, &names, &a, &at, &q), 0);
        struct asked asked = {m->id, l->from, l->life, l->version, l->api, false, l->ticket};
        kraft_request(m->k, note(w, &asked), &q);
    }
    arena_free(&a);
}

static void deliver_response(struct member *m, struct letter *l) {
    struct arena a;
    struct voter_endpoints at;
    struct raft_response p = {
        .api = l->api, .top_error = l->error, .epoch = -1, .leader = -1, .max_version = KRAFT_VERSION_MAX};
    if (!m->k || l->life != m->life) return;
    arena_init(&a, 64 << 20);
    if (l->bytes) {
        const void *x = decode(l, api_find(raft_api_key(l->api))->response, &a);
        raft_response_in(l->api, l->version, x, &names, &at, &p);
    }
    kraft_response(m->k, l->ticket, &p);
    arena_free(&a);
}

static void deliver(struct world *w, struct letter *l) {
    struct member *m = member_of(w, l->to);
    if (l->kind == LETTER_REQUEST)
        deliver_request(w, m, l);
    else
        deliver_response(m, l);
    drop(l);
}

/* ---- what is published ---- */

static uint64_t digest(const struct image *i) {
    struct record_list l;
    record_list_init(&l);
    image_write(i, &l);
    assert_true(record_list_ok(&l));
    uint64_t sum = (uint64_t)i->epoch + 1;
    for (int32_t n = 0; n < l.n; n++) sum += hash_bytes(l.v[n].data, l.v[n].len, 7); /* in any order */
    record_list_free(&l);
    return sum ? sum : 1;
}

static void on_published(void *ctx, const struct image_delta *d) {
    struct member *m = ctx;
    struct world *w = m->world;
    int64_t offset = d->after->offset;
    uint64_t sum = digest(d->after);
    assert_true(offset > m->seen && offset < OFFSETS_MAX);
    assert_true(offset < kraft_high_watermark(m->k));
    if (w->digests[offset] && w->digests[offset] != sum)
        fail_msg("node %d has another image at %lld", m->id, (long long)offset);
    w->digests[offset] = sum;
    m->seen = offset;
    m->published++;
    if (d->topics_n > m->largest) m->largest = d->topics_n;
}

static void on_failed(void *ctx, int err, const char *why) { ((struct member *)ctx)->failed = true; }
static void on_flush_soon(void *ctx) { ((struct member *)ctx)->flush = true; }
static int64_t on_clock(void *ctx, bool wall) {
    return ((struct member *)ctx)->world->now_ms + (wall ? (int64_t)WALL * 1000 : 0);
}

static void ignore_done(struct kraft_write *write, int err) { free(write); }

/* Does what the controller does: aborts an open transaction, and writes the bootstrap records if the log is
 * empty. */
static void on_role(void *ctx) {
    struct member *m = ctx;
    struct record_list l;
    m->reaches = raft_leader_at(kraft_core(m->k))->n > 0;
    if (!kraft_is_active(m->k)) return;
    record_list_init(&l);
    if (kraft_in_transaction(m->k))
        record_add_abort_transaction(&l, 0, &(struct abort_transaction_record){.reason = KSTR_NULL});
    if (kraft_latest(m->k)->metadata_version == 0) {
        record_add_begin_transaction(&l, 0, &(struct begin_transaction_record){.name = KSTR("Bootstrap")});
        for (int32_t i = 0; i < kraft_bootstrap(m->k)->n; i++)
            record_add_raw(&l, kraft_bootstrap(m->k)->v[i].data, kraft_bootstrap(m->k)->v[i].len);
        record_add_end_transaction(&l, 0, &(struct end_transaction_record){0});
    }
    struct kraft_write *write = xcalloc(1, sizeof *write);
    write->done = ignore_done;
    int err = l.n ? kraft_append(m->k, &l, write) : OE_AGAIN;
    if (err) free(write);
    record_list_free(&l);
}

/* ---- members ---- */

void kworld_start(struct world *w, int32_t id) {
    struct member *m = member_of(w, id);
    char *why = NULL;
    assert_null(m->k);
    m->start_ms = INT64_MAX;
    m->failed = m->flush = false;
    m->o.seed = random_u64(&w->random);
    int err = kraft_open(&m->o, &m->k, &why);
    if (err && !sim_disk_faulted(m->disk))
        fail_msg("node %d cannot start: %s", id, why ? why : oerr_text(err));
    free(why);
    if (err) { /* its disk has failed: try again with a good one */
        sim_disk_fault_at(m->disk, 0, SIM_NONE);
        sim_disk_restart(m->disk);
        m->k = NULL;
        m->start_ms = w->now_ms + 10;
        return;
    }
    m->seen = kraft_image(m->k)->offset;
    m->reaches = raft_leader_at(kraft_core(m->k))->n > 0;
    if (m->seen >= 0 && w->digests[m->seen]) assert_true(w->digests[m->seen] == digest(kraft_image(m->k)));
    if (kraft_is_active(m->k)) on_role(m);
}

static void end(struct world *w, struct member *m) {
    if (!m->k) return;
    kraft_close(m->k);
    m->k = NULL;
    m->failed = false;
    m->life++;
    for (size_t i = 0; i < w->asked_n; i++) { /* its connections end */
        struct asked *q = &w->asked[i];
        if (q->node != m->id || q->answered) continue;
        q->answered = true;
        if (q->from > 0 && member_of(w, q->from)->life == q->life)
            respond_error(w, m->id, q->from, q->ticket, q->api, KERR_BROKER_NOT_AVAILABLE);
    }
}

void kworld_stop(struct world *w, int32_t id) { end(w, member_of(w, id)); }

void kworld_kill(struct world *w, int32_t id) {
    struct member *m = member_of(w, id);
    sim_disk_fault_at(m->disk, 1, SIM_KILL);
    fs_mkdir(m->o.fs, "/killed"); /* meets the fault */
    end(w, m);
    sim_disk_restart(m->disk);
}

void kworld_crash(struct world *w, int32_t id, int64_t again_ms) {
    struct member *m = member_of(w, id);
    sim_disk_cut(m->disk);
    end(w, m);
    sim_disk_fault_at(m->disk, 0, SIM_NONE);
    sim_disk_restart(m->disk);
    m->start_ms = again_ms < 0 ? INT64_MAX : w->now_ms + again_ms;
}

void kworld_part(struct world *w, uint32_t side) {
    for (int32_t a = 1; a <= w->n; a++)
        for (int32_t b = 1; b <= w->n; b++) w->cut[a][b] = (side >> a & 1) != (side >> b & 1);
}

int32_t kworld_leader(const struct world *w) {
    int32_t best = 0, epoch = -1;
    for (int32_t i = 0; i < w->n; i++) {
        const struct member *m = &w->members[i];
        if (!m->k || !kraft_is_active(m->k) || kraft_epoch(m->k) <= epoch) continue;
        best = m->id;
        epoch = kraft_epoch(m->k);
    }
    return best;
}

struct raft_key kworld_key(const struct world *w, int32_t id) {
    return (struct raft_key){id, w->members[id - 1].o.directory_id};
}

void kworld_ask(struct world *w, int32_t id, const struct raft_request *q) {
    w->answered = -2;
    kraft_request(member_of(w, id)->k, note(w, &(struct asked){.node = id}), q);
}

/* ---- time ---- */

/* Does one thing that is due now. False: nothing is. */
static bool act(struct world *w) {
    struct letter *l = w->letters;
    for (int32_t i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];
        if (m->failed) kworld_crash(w, m->id, between(w, 10, 3000));
        if (!m->k && m->start_ms <= w->now_ms) {
            kworld_start(w, m->id);
            return true;
        }
    }
    if (l && l->at_ms <= w->now_ms) {
        w->letters = l->next;
        deliver(w, l);
        return true;
    }
    for (int32_t i = 0; i < w->n; i++) { /* the round has ended */
        struct member *m = &w->members[i];
        if (!m->k || (!m->flush && kraft_due_ms(m->k) > w->now_ms)) continue;
        if (m->flush)
            kraft_flush(m->k);
        else
            kraft_tick(m->k);
        m->flush = false;
        return true;
    }
    return false;
}

static int64_t next_ms(const struct world *w) {
    int64_t next = w->letters ? w->letters->at_ms : INT64_MAX;
    for (int32_t i = 0; i < w->n; i++) {
        int64_t due = w->members[i].k ? kraft_due_ms(w->members[i].k) : w->members[i].start_ms;
        if (due < next) next = due;
    }
    return next;
}

void kworld_run(struct world *w, int64_t ms) {
    int64_t until = w->now_ms + ms;
    for (int32_t i = 0; w->now_ms < until;) {
        while (act(w)) assert_true(++i < STEPS_MAX);
        int64_t next = next_ms(w);
        w->now_ms = next < until ? next : until;
        for (int32_t k = 0; k < w->n; k++) sim_disk_set_time(w->members[k].disk, w->now_ms);
    }
}

/* ---- appends ---- */

struct topic_append {
    struct kraft_write write;
    struct world *world;
    int32_t n;
};

static void on_done(struct kraft_write *write, int err) {
    struct topic_append *a = (struct topic_append *)write;
    assert_true(err == 0 || err == OE_CLOSED || err == OE_OFFLINE);
    assert_int_equal(a->world->appends[a->n], 1);
    a->world->appends[a->n] = err ? 3 : 2;
    free(a);
}

static void topic_name(int32_t n, char name[24]) { snprintf(name, 24, "topic-%d", n); }

int kworld_append(struct world *w, int32_t id) {
    struct member *m = member_of(w, id);
    struct topic_append *a = xcalloc(1, sizeof *a);
    struct record_list l;
    char name[24];
    assert_true(w->appends_n < APPENDS_MAX);
    *a = (struct topic_append){.write.done = on_done, .world = w, .n = w->appends_n++};
    topic_name(a->n, name);
    record_list_init(&l);
    struct topic_record t = {
        kstr_of(name),
        {{1, [13] = (uint8_t)(a->n >> 16), [14] = (uint8_t)(a->n >> 8), [15] = (uint8_t)a->n}}};
    record_add_topic(&l, 0, &t);
    w->appends[a->n] = 1;
    int err = kraft_append(m->k, &l, &a->write);
    if (err) {
        w->appends[a->n] = 0;
        free(a);
    }
    record_list_free(&l);
    return err;
}

bool kworld_has(const struct world *w, int32_t id, int32_t append) {
    char name[24];
    topic_name(append, name);
    return image_topic_by_name(kraft_image(w->members[id - 1].k), name, strlen(name)) != NULL;
}

void kworld_check(struct world *w) {
    int32_t leader = kworld_leader(w);
    assert_true(leader > 0);
    const struct kraft *k = w->members[leader - 1].k;
    for (int32_t i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];
        if (!m->k) continue;
        assert_int_equal(kraft_leader(m->k), leader);
        assert_int_equal(kraft_end_offset(m->k), kraft_end_offset(k));
        assert_int_equal(kraft_image(m->k)->offset, kraft_image(k)->offset);
        assert_true(digest(kraft_image(m->k)) == digest(kraft_image(k)));
        for (int32_t n = 0; n < w->appends_n; n++)
            if (w->appends[n] == 2) assert_true(kworld_has(w, m->id, n));
    }
    for (int32_t n = 0; n < w->appends_n; n++) assert_int_not_equal(w->appends[n], 1);
}

/* ---- the world ---- */

static void format(struct member *m, const char *voters, bool voter) {
    static const char *const dirs[] = {"/data"};
    struct format_options o = {.fs = sim_disk_fs(m->disk),
                               .cluster_id = "cluster",
                               .node_id = m->id,
                               .dirs = dirs,
                               .dirs_n = 1,
                               .metadata_dir = "/data",
                               .dynamic_quorum = true,
                               .initial_controllers = voter ? voters : NULL,
                               .controller_listener = "C",
                               .now_ms = (int64_t)WALL * 1000,
                               .random = &m->world->random};
    struct meta_properties p;
    char *why = NULL;
    if (format_run(&o, &why)) fail_msg("%s", why);
    assert_int_equal(meta_properties_read(sim_disk_fs(m->disk), "/data", &p), 0);
    m->o.directory_id = p.directory_id;
}

static void make_member(struct world *w, int32_t id) {
    struct member *m = member_of(w, id);
    char host[16];
    snprintf(host, sizeof host, "n%d", id);
    *m = (struct member){.world = w, .id = id, .start_ms = INT64_MAX};
    m->disk = sim_disk_create(random_u64(&w->random));
    kraft_options_init(&m->o);
    m->o.fs = sim_disk_fs(m->disk);
    m->o.dir = "/data";
    m->o.node_id = id;
    m->o.directory_id = uuid_random(&w->random);
    m->o.controller = true;
    m->o.listener = "C";
    voter_endpoints_add(&m->o.at, "C", host, 1);
    m->o.clock = on_clock;
    m->o.send = on_send;
    m->o.answer = on_answer;
    m->o.published = on_published;
    m->o.role = on_role;
    m->o.failed = on_failed;
    m->o.flush_soon = on_flush_soon;
    m->o.ctx = m;
}

struct world *kworld_create(uint64_t seed, int32_t n, int32_t voters, bool dynamic) {
    struct world *w = xcalloc(1, sizeof *w);
    struct strbuf text;
    char id[UUID_TEXT];
    assert_in_range(n, 1, MEMBERS);
    random_seed(&w->random, seed);
    w->now_ms = 1000;
    w->n = n;
    w->dynamic = dynamic;
    strbuf_init(&text, 4096);
    for (int32_t i = 1; i <= n; i++) make_member(w, i);
    for (int32_t i = 1; i <= voters; i++) {
        strbuf_addf(&text, "%s%d@n%d:1", i > 1 ? "," : "", i, i);
        if (dynamic) strbuf_addf(&text, ":%s", uuid_format(&w->members[i - 1].o.directory_id, id));
    }
    static struct raft_peer bootstrap = {.id = -2, .host = "n1", .port = 1};
    for (int32_t i = 1; i <= n; i++) {
        struct member *m = member_of(w, i);
        m->o.controller = i <= voters || dynamic;
        if (dynamic) {
            format(m, strbuf_str(&text), i <= voters);
            m->o.bootstrap = &bootstrap;
            m->o.bootstrap_n = i == 1 ? 0 : 1;
            continue;
        }
        m->o.voters = strdup(strbuf_str(&text));
        assert_int_equal(fs_mkdir(m->o.fs, "/data"), 0);
        assert_int_equal(fs_sync_dir(m->o.fs, "/"), 0);
    }
    strbuf_free(&text);
    return w;
}

void kworld_free(struct world *w) {
    for (int32_t i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];
        if (m->k) kraft_close(m->k);
        free((char *)(uintptr_t)m->o.voters);
        sim_disk_destroy(m->disk);
    }
    for (struct letter *next, *l = w->letters; l; l = next) {
        next = l->next;
        drop(l);
    }
    free(w->asked);
    free(w);
}

int64_t kraft_log_start_offset(const struct kraft *k) { return k->start; }

void kraft_resign(struct kraft *k) {
    kraft_step(k, &(struct raft_event){.kind = RAFT_ON_RESIGN, .epoch = kraft_epoch(k)});
    kraft_apply(k);
}
