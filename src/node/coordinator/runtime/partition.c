/* The partitions that a coordinator runs: opened and closed as this node wins and loses their leadership
 * (coord.c), loaded by load.c, written by write.c. A partition whose load is still running is closed by a
 * flag, and freed when the worker has come back. */
#include "node/coordinator/runtime/partition.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

enum { FIRST_RETRY_MS = 10 };

static void reserve(struct coord *c, int32_t index) {
    if (index < c->cap) return;
    int32_t cap = c->cap ? c->cap : 64;
    while (cap <= index) cap *= 2;
    c->partitions = xrealloc(c->partitions, (size_t)cap * sizeof *c->partitions);
    memset(c->partitions + c->cap, 0, (size_t)(cap - c->cap) * sizeof *c->partitions);
    c->cap = cap;
}

void coord_partition_set_state(struct coord_partition *p, enum coord_state state) {
    coord_measure_state(p->coord->config->measures, (int)p->state, (int)state);
    p->coord->active += (state == COORD_ACTIVE) - (p->state == COORD_ACTIVE);
    p->state = state;
}

void coord_partition_create_shard(struct coord_partition *p) {
    struct coord *c = p->coord;
    if (p->shard) c->kind->destroy(p->shard);
    /* Another seed for each life, so that member ids are not given out again. */
    c->seed += 0x9e3779b97f4a7c15ull;
    p->life = c->seed;
    p->shard = c->kind->create(&(struct coord_place){
        .config = c->config->shard,
        .env = c->config->env,
        .partition = p->index,
        .leader_epoch = p->leader_epoch,
        .seed = c->seed,
    });
}

/* ---- while it writes ---- */

void coord_partition_begin_write(struct coord_partition *p) {
    ASSERT(!p->writes && p->state == COORD_ACTIVE);
    p->writes = true;
    p->coord->writing++;
}

void coord_partition_end_write(struct coord_partition *p) {
    struct coord *c = p->coord;
    int32_t index = p->index;
    struct mail *held = p->held, **last_held = p->last_held;

    ASSERT(p->writes);
    p->writes = false;
    p->held = NULL;
    c->writing--;
    coord_partition_set_due(p);

    /* A letter may close the partition, open it again, or begin the next write. */
    while (held && !(p && p->writes)) {
        struct mail *m = held;
        held = m->next;
        m->deliver(m);
        p = c->partitions[index];
    }
    if (!held) return;

    /* The rest continues to wait, ahead of what the last letter has added. */
    if (!p->held) p->last_held = last_held;
    *last_held = p->held;
    p->held = held;
}

bool coord_partition_hold(struct coord_partition *p, struct mail *m) {
    if (!p || !p->writes) return false;

    if (!p->held) p->last_held = &p->held;
    m->next = NULL;
    *p->last_held = m;
    p->last_held = &m->next;
    return true;
}

/* ---- life ---- */

void coord_partition_open(struct coord *c, int32_t index, int32_t leader_epoch) {
    reserve(c, index);
    struct coord_partition *p = c->partitions[index];
    if (p && p->resigned) { /* others may have led meanwhile: what was loaded is stale */
        p->again = leader_epoch;
        return;
    }
    if (p && p->state != COORD_FAILED) { /* it still leads, so the log has only what was written here */
        if (p->state == COORD_LOADING) p->again = leader_epoch; /* should it find that it does not lead yet */
        if (p->leader_epoch >= leader_epoch) return;
        p->leader_epoch = leader_epoch;
        if (p->state == COORD_ACTIVE && c->kind->set_epoch) c->kind->set_epoch(p->shard, leader_epoch);
        return;
    }
    if (p) coord_partition_close(p);
    p = c->partitions[index] = xcalloc(1, sizeof *p);
    *p = (struct coord_partition){
        .coord = c,
        .index = index,
        .leader_epoch = leader_epoch,
        .again = -1,
        .unsettled = -1,
        .ask_at = INT64_MAX,
        .retry_at = INT64_MAX,
        .retry_ms = FIRST_RETRY_MS,
    };
    coord_partition_create_shard(p);
    coord_measure_state(c->config->measures, -1, COORD_LOADING);
    coord_load_start(p);
}

void coord_partition_close(struct coord_partition *p) {
    struct coord *c = p->coord;
    if (p->writes) return; /* the node stops, and will try again */
    if (p->state == COORD_LOADING && p->retry_at == INT64_MAX) {
        p->resigned = true;
        p->again = -1;
        return;
    }
    p->retry_at = INT64_MAX;
    if (p->state == COORD_ACTIVE) {
        coord_fail_waits(p, KERR_NOT_COORDINATOR);
        c->kind->unload(p->shard, coord_now(c));
        if (c->kind->count(p->shard)) LOG_INFO("coord", "%s-%d: unloaded", c->kind->topic, p->index);
    }
    coord_partition_set_state(p, COORD_FAILED);
    ASSERT(!p->waiting && !p->held);
    coord_release_reads(p);
    coord_partition_set_due(p);
    ASSERT(!heap_has(&p->due));
    coord_measure_state(c->config->measures, COORD_FAILED, -1);
    c->partitions[p->index] = NULL;
    c->kind->destroy(p->shard);
    old_keys_free(&p->old_keys);
    free(p);
}
