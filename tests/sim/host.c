#include "host.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/record.h"

enum { WRITE_TIMEOUT_MS = 5000, MAX_BATCH = 1 << 20 };

bool sim_host_leads(const struct sim_host *h) { return h->leader && !h->leader->dead; }

/* ---- what the runtime asks for ---- */

struct appended {
    struct mail mail; /* first */
    struct coord_batch *batch;
};

static void on_appended(struct mail *m) {
    struct coord_batch *batch = ((struct appended *)m)->batch;
    free(m);
    coord_appended(batch);
}

static int16_t append(void *arg, int32_t partition, struct coord_batch *b) {
    struct sim_node *n = arg;
    struct sim_host *h = n->host;
    if (n->dead || n != h->leader || sim_host_point(h, "append")) return KERR_NOT_LEADER_OR_FOLLOWER;

    b->error = sim_log_append(&h->log, b->leader_epoch, b->bytes, b->n, &b->next, &b->committed);
    if (b->error) sim_note(h->sim, "%s: append fails: %s", h->name, kerr_name(b->error));
    if (!b->error) sim_host_point(h, "appended");
    if (h->hasty) b->committed = true;

    struct appended *done = xmalloc(sizeof *done);
    *done = (struct appended){{.deliver = on_appended}, b};
    loop_post(n->loop, &done->mail);
    return KERR_NONE;
}

static size_t max_batch(void *arg, int32_t partition) { return MAX_BATCH; }

static int read_log(void *arg, int32_t partition, int64_t offset, struct strbuf *to) {
    return sim_log_read(&((struct sim_node *)arg)->host->log, offset, to);
}

static bool is_committed(void *arg, int32_t partition, int32_t leader_epoch, int64_t offset) {
    return offset <= sim_log_committed(&((struct sim_node *)arg)->host->log);
}

static int64_t high_watermark(void *arg, int32_t partition) {
    return sim_log_committed(&((struct sim_node *)arg)->host->log);
}

static void on_commit(void *arg, int64_t offset) {
    struct sim_host *h = arg;
    if (!sim_host_leads(h) || sim_host_point(h, "committed")) return;
    coord_committed(h->leader->coord, 0, offset);
}

/* ---- requests ---- */

bool sim_host_submit(struct sim_host *h, struct coord_op *op) {
    struct sim_node *to = sim_host_leads(h) ? h->leader : NULL;
    for (int i = 0; !to && i < SIM_NODES; i++)
        if (h->nodes[i].coord && !h->nodes[i].dead) to = &h->nodes[i];
    if (to) coord_submit(to->coord, op, 1);
    return to;
}

bool sim_host_answers(struct sim_host *h, const struct coord_op *op) {
    for (int i = 0; i < SIM_NODES; i++)
        if (h->nodes[i].coord == op->coord && h->nodes[i].dead) return false;
    return !h->leader || h->leader->coord != op->coord || !sim_host_point(h, "answer");
}

/* ---- life ---- */

static void boot(struct sim_node *n) {
    struct sim_host *h = n->host;
    struct coord_log_ops ops = {.arg = n,
                                .append = append,
                                .max_batch = max_batch,
                                .read = read_log,
                                .committed = is_committed,
                                .high_watermark = high_watermark};
    n->loop = sim_loop_create(h->sim);
    n->workers = sim_workers_create(h->sim);
    h->seed += 0x1234567;
    n->coord = coord_create(n->loop, n->workers, &h->config, &ops, 1, h->seed);
    coord_metadata(n->coord, h->image, NULL, 0, false);
}

static void start(struct sim_event *e) {
    struct sim_host *h = container_of(e, struct sim_host, start);
    bool moves = h->sim->faults.resign;
    h->leader = &h->nodes[moves ? sim_below(h->sim, SIM_NODES) : 0];
    if (!h->leader->coord) boot(h->leader);
    sim_note(h->sim, "%s: node %d leads in epoch %d", h->name, (int)(h->leader - h->nodes), h->log.epoch);
    coord_elected(h->leader->coord, 0, h->log.epoch);
    sim_log_lead(&h->log);
    if (h->on_start) h->on_start(h->arg);
}

/* Runs what is left of a crashed node to its end, without effect. */
static void bury(struct sim_node *n) {
    n->dead = true;
    do {
        while (sim_loop_deliver(n->loop)) {}
        sim_workers_finish(n->workers);
    } while (sim_loop_deliver(n->loop) || !coord_stop(n->coord));
    while (sim_loop_deliver(n->loop)) {}
    coord_destroy(n->coord);
    sim_loop_destroy(n->loop);
    sim_workers_destroy(n->workers);
    n->coord = NULL;
    n->dead = false;
    if (n->host->leader == n) n->host->leader = NULL;
}

static void on_burial(struct sim_event *e) { bury(container_of(e, struct sim_node, burial)); }

void sim_host_crash(struct sim_host *h, int keep, int32_t down_ms) {
    struct sim *s = h->sim;
    if (!sim_host_leads(h)) return;
    int32_t open = h->log.n - h->log.committed, had = h->log.n;
    h->leader->dead = true;
    h->crashes++;
    sim_log_elect(&h->log, keep);
    sim_note(s, "%s: crashes; of %d batches that were not committed %d are lost", h->name, open,
             had - h->log.n);
    h->leader->burial.run = on_burial;
    sim_at(s, &h->leader->burial, s->now);
    sim_at(s, &h->start, s->now + 1 + sim_below(s, (uint32_t)down_ms + 1));
}

void sim_host_resign(struct sim_host *h, int32_t down_ms) {
    struct sim *s = h->sim;
    if (!sim_host_leads(h) || heap_has(&h->start.node)) return;
    sim_note(s, "%s: resigns", h->name);
    sim_log_elect(&h->log, -1);
    coord_resigned(h->leader->coord, 0);
    h->leader = NULL;
    sim_at(s, &h->start, s->now + 1 + sim_below(s, (uint32_t)down_ms + 1));
}

bool sim_host_point(struct sim_host *h, const char *what) {
    if (h->leader && h->leader->dead) return true;
    if (++h->points != h->crash_at) return false;
    sim_note(h->sim, "%s: point %lld, %s", h->name, (long long)h->points, what);
    sim_host_crash(h, h->keep, h->sim->faults.down_ms);
    return true;
}

static void on_fault(struct sim_event *e) {
    struct sim_host *h = container_of(e, struct sim_host, fault);
    const struct sim_faults *f = &h->sim->faults;
    if (f->resign && sim_chance(h->sim, 300))
        sim_host_resign(h, f->down_ms);
    else
        sim_host_crash(h, -1, f->down_ms);
    sim_host_faults(h);
}

void sim_host_faults(struct sim_host *h) {
    int32_t every = h->sim->faults.crash_every_ms;
    h->fault.run = on_fault;
    if (every) sim_at(h->sim, &h->fault, h->sim->now + 1 + sim_below(h->sim, 2 * (uint32_t)every));
}

void sim_host_begin(struct sim_host *h, struct sim *s, const struct coord_kind *kind, const void *shard,
                    void *env, bool compacted) {
    *h = (struct sim_host){.sim = s, .name = kind->topic, .seed = s->seed, .keep = -1};
    h->config = (struct coord_config){
        .kind = kind, .shard = shard, .env = env, .write_timeout_ms = WRITE_TIMEOUT_MS, .check = true};
    sim_log_begin(&h->log, s, kind->topic, compacted);
    h->log.on_commit = on_commit;
    h->log.arg = h;
    h->image = image_empty();
    for (int i = 0; i < SIM_NODES; i++) h->nodes[i].host = h;
    h->start.run = start;
    sim_at(s, &h->start, s->now);
}

void sim_host_end(struct sim_host *h) {
    sim_cancel(h->sim, &h->start);
    sim_cancel(h->sim, &h->fault);
    for (int i = 0; i < SIM_NODES; i++) {
        sim_cancel(h->sim, &h->nodes[i].burial);
        if (h->nodes[i].coord) bury(&h->nodes[i]);
    }
    image_unref(h->image);
    sim_log_end(&h->log);
}

/* ---- metadata ---- */

struct uuid sim_topic_id(const char *name) {
    struct uuid id = {{[0] = 1}};
    size_t n = strlen(name);
    memcpy(id.b + 8, name, n < 8 ? n : 8);
    return id;
}

static void set_image(struct sim_host *h, const struct record_list *l, struct kstr changed, bool added) {
    struct image_delta *d = delta_begin(h->image);
    for (int32_t i = 0; i < l->n; i++)
        ASSERT(!delta_replay(d, l->v[i].data, l->v[i].len, h->image->offset + 1 + i, 1));
    delta_finish(d, 1000);
    image_unref(h->image);
    h->image = image_ref(d->after);
    delta_free(d);
    for (int i = 0; i < SIM_NODES; i++)
        if (h->nodes[i].coord) coord_metadata(h->nodes[i].coord, h->image, &changed, 1, added);
}

void sim_host_topic(struct sim_host *h, const char *name, int32_t partitions) {
    struct record_list l;
    struct uuid id = sim_topic_id(name), dir = sim_topic_id("dir");
    const struct topic *known = image_topic_by_name(h->image, name, strlen(name));
    int32_t replica = 1;
    record_list_init(&l);
    if (!partitions) record_add_remove_topic(&l, 0, &(struct remove_topic_record){.topic_id = id});
    if (!known) record_add_topic(&l, 0, &(struct topic_record){.name = kstr_of(name), .topic_id = id});
    for (int32_t i = known ? known->partitions_n : 0; i < partitions; i++) {
        struct partition_record p;
        partition_record_init(&p);
        p.partition_id = i;
        p.topic_id = id;
        p.replicas = p.isr = &replica;
        p.replicas_n = p.isr_n = 1;
        p.leader = 1;
        p.directories = &dir;
        p.directories_n = 1;
        record_add_partition(&l, 2, &p);
    }
    set_image(h, &l, kstr_of(name), !known);
    record_list_free(&l);
}
