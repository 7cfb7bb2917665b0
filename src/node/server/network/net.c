/* The life of a network loop: its timers, its letters, and the end of a burst, at which woken fetches are
 * looked at again. connection.c handles the sockets themselves. Whatever may
 * wait on a loop (memory, idle connections, turns) has its timer here. */
#include "node/server/network/net.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/cache_line.h"
#include "base/container_of.h"
#include "base/io/fs/file.h"
#include "base/io/process/process.h"
#include "base/io/sharded_lock.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "kafka/record/compress.h"
#include "node/server/network/connection.h"
#include "node/server/network/dispatch.h"
#include "node/server/network/measure.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/principal.h"
#include "node/server/node.h"
#include "node/server/observe/clients/complaints.h"

enum {
    OUT_LIMIT = 512 << 20,
    KEEP_OUT = 1 << 20,
    NET_STACK = 1 << 20,
    RETRY_MS = 10,
    RETRY_AT_ONCE = 16,
    SETTLED_AT_ONCE = 256,
    PRESSURE_MS = 1000,
    MANY_HANDSHAKES = 100,
    CALM_MS = 1000
};

struct request *net_request_new(struct net *n) {
    struct request *r = n->free_requests;
    if (r) {
        n->free_requests = r->next;
        n->free_count--;
    } else
        r = xmalloc(sizeof *r);
    memset(r, 0, offsetof(struct request, arena));
    r->net = n;
    r->node = n->node;
    arena_init_with(&r->arena, r->memory, sizeof r->memory, SIZE_MAX);
    r->arena.meter = &n->memory.used;
    return r;
}

void net_request_free(struct net *n, struct request *r) {
    if (r->arena.used || r->owned) net_retry_soon(n);
    arena_reset(&r->arena);
    image_unref(r->image);
    r->image = NULL;
    identity_unref(r->who);
    request_memory_add(&n->node->network->request_memory, -(int64_t)r->owned_n);
    free(r->owned);
    if (r->encoded) dispatch_drop_encoded(r);
    if (n->free_count >= POOLED_REQUESTS) {
        free(r);
        return;
    }
    r->next = n->free_requests;
    n->free_requests = r;
    n->free_count++;
}

/* ---- bursts ---- */

static void burst_init(struct burst *b, struct net *n) {
    *b = (struct burst){.net = n, .codec = codec_create()};
    writer_init(&b->out, OUT_LIMIT);
}

static void burst_free(struct burst *b) {
    writer_free(&b->out);
    codec_destroy(b->codec);
    access_cache_free(b->allowed);
}

void burst_out_reset(struct burst *b) {
    for (int i = 0; i < b->out.splices_n; i++) file_unref(b->out.splices[i].file);
    if (b->out.end - b->out.buf > KEEP_OUT) {
        writer_free(&b->out);
        writer_init(&b->out, OUT_LIMIT);
    } else
        writer_reset(&b->out);
}

static bool deliver_settled(struct net *n) {
    if (!n->settling && atomic_load_explicit(&n->settled, memory_order_relaxed))
        n->settling = atomic_exchange(&n->settled, NULL);
    struct mail *m = n->settling;
    if (!m) return false;
    n->settling = m->next;
    m->deliver(m);
    return true;
}

static void on_settled(struct mail *m) { /* the end of the iteration delivers them */
    struct net *n = container_of(m, struct net, settled_mail);
    atomic_store(&n->settled_posted, false);
}

static void deliver_soon(struct net *n) {
    if (!atomic_exchange(&n->settled_posted, true)) loop_post(n->loop, &n->settled_mail);
}

void net_settled(struct net *n, struct mail *m) {
    m->next = atomic_load_explicit(&n->settled, memory_order_relaxed);
    while (!atomic_compare_exchange_weak(&n->settled, &m->next, m))
        ;
    if (!loop_is_current(n->loop)) deliver_soon(n); /* otherwise its burst ends soon */
}

void net_burst_end(struct net *n) {
    struct burst *b = burst_here();
    int left = SETTLED_AT_ONCE;
    while (left-- && deliver_settled(n)) continue;
    b->checks_until = 0;
    if (left < 0) deliver_soon(n); /* the loop's other connections have their turn first */
}

/* connections.max.idle.ms: the list is in order of activity, so only its oldest need be looked at. */
static void on_idle_timer(struct timer *t) {
    struct net *n = container_of(t, struct net, idle_timer);
    int64_t limit =
                n->node->network->connections_max_idle_ms > 0 ? n->node->network->connections_max_idle_ms : 1,
            now = loop_now(n->loop);
    for (struct connection *c; (c = n->oldest) && c->active_ms + limit <= now;) {
        if (connection_is_idle(c)) {
            if (n->measures) counter_add(&n->measures->connections_idle, 1);
            connection_close(c, "idle for connections.max.idle.ms");
            continue;
        }
        c->active_ms = now; /* it waits for us; to the end of the list, which is in order again */
        if (c == n->newest) break;
        n->oldest = c->newer;
        n->oldest->older = NULL;
        c->older = n->newest;
        c->newer = NULL;
        n->newest->newer = c;
        n->newest = c;
    }
    if (n->oldest) loop_timer_set(n->loop, t, n->oldest->active_ms + limit + 1);
}

static void retry_at(struct net *n, int64_t when) { loop_timer_set(n->loop, &n->retry_timer, when); }

/* Continues some of the waiting connections, the oldest first: each may take all the memory that there is. */
static void on_retry_timer(struct timer *t) {
    struct net *n = container_of(t, struct net, retry_timer);
    for (int i = 0; n->retry && i < RETRY_AT_ONCE; i++) {
        struct connection *c = n->retry;
        net_retry_forget(n, c);
        connection_retry(c);
    }
    if (n->retry) retry_at(n, loop_now(n->loop) + RETRY_MS);
}

/* Connections that hold memory that others wait for, and do nothing with it. */
static void on_pressure_timer(struct timer *t) {
    struct net *n = container_of(t, struct net, pressure_timer);
    int64_t now = loop_now(n->loop);
    if (net_memory_state(n) != MEMORY_FREE)
        for (struct connection *c = n->oldest, *next; c && c->active_ms + STALLED_MS <= now; c = next) {
            next = c->newer;
            if (connection_is_stalled(c))
                connection_close(
                    c, "it is holding an incomplete request or an unread answer while memory is short");
        }
    if (n->held_bytes) loop_timer_set(n->loop, t, now + PRESSURE_MS);
}

static void on_turn_timer(struct timer *t) {
    struct net *n = container_of(t, struct net, turn_timer);
    if (n->turn) connection_turn_over(n->turn);
}

static void give_memory_back(struct job *j) { /* on a handshake worker */
    process_give_memory_back();
    free(j);
}

static void on_calm_timer(struct timer *t) {
    struct net *n = container_of(t, struct net, calm_timer);
    struct job *j = xcalloc(1, sizeof *j);
    n->handshakes = 0;
    j->work = give_memory_back;
    workers_submit(n->node->network->handshake_workers, j);
}

void net_count_handshake(struct net *n) {
    if (++n->handshakes >= MANY_HANDSHAKES)
        loop_timer_set(n->loop, &n->calm_timer, loop_now(n->loop) + CALM_MS);
}

enum memory_state net_memory_state(struct net *n) {
    struct network *all = n->node->network;
    int64_t unreported = memory_share_report(&n->memory, &all->request_memory, all->nets_n);
    return request_memory_state_with(&all->request_memory, unreported);
}

void net_hold(struct net *n, int64_t bytes) {
    atomic_fetch_add_explicit(&n->memory.used, bytes, memory_order_relaxed);
    n->held_bytes += bytes;
    ASSERT(n->held_bytes >= 0);
    if (bytes < 0)
        net_retry_soon(n);
    else if (n->held_bytes && !heap_has(&n->pressure_timer.node))
        loop_timer_set(n->loop, &n->pressure_timer, loop_now(n->loop) + PRESSURE_MS);
}

void net_retry_later(struct net *n, struct connection *c) {
    ASSERT(!c->retry_listed);
    c->retry_listed = true;
    c->next_retry = NULL;
    c->in_retries = n->retry_last;
    *n->retry_last = c;
    n->retry_last = &c->next_retry;
    if (!heap_has(&n->retry_timer.node)) retry_at(n, loop_now(n->loop) + RETRY_MS);
}

void net_retry_soon(struct net *n) {
    if (n->retry) retry_at(n, loop_now(n->loop));
}

void net_retry_forget(struct net *n, struct connection *c) {
    *c->in_retries = c->next_retry;
    *(c->next_retry ? &c->next_retry->in_retries : &n->retry_last) = c->in_retries;
    c->retry_listed = false;
}

void net_watch_idle(struct net *n) {
    if (n->node->network->connections_max_idle_ms >= 0 && n->oldest && !heap_has(&n->idle_timer.node))
        loop_timer_set(n->loop, &n->idle_timer,
                       loop_now(n->loop) + n->node->network->connections_max_idle_ms);
}

static void on_retire(struct mail *m) {
    struct net *n = container_of(m, struct net, retire);
    atomic_store(&n->retiring, false);
    if (n->index < atomic_load(&n->node->network->nets_used)) return;
    for (struct connection *c = n->oldest, *next; c; c = next) {
        next = c->newer;
        connection_close(c, "num.network.threads was reduced");
    }
}

void net_retire(struct net *n) {
    if (!atomic_exchange(&n->retiring, true)) loop_post(n->loop, &n->retire);
}

void net_close_from(struct net *n, const struct acceptor *a) {
    for (struct connection *c = n->oldest, *next; c; c = next) {
        next = c->newer;
        if (c->acceptor == a) connection_close(c, "its listener has been closed");
    }
}

static void end_of_iteration(void *arg) {
    struct net *n = arg;
    struct network *all = n->node->network;

    net_burst_end(n); /* what timers and mail have set off */
    memory_share_report(&n->memory, &all->request_memory, all->nets_n);
    balance_count(n);
}

struct net *net_create(struct node *node, int index) {
    struct net *n = xcalloc_lines(sizeof *n);
    n->loop = loop_create();
    n->node = node;
    n->index = index;
    snprintf(n->name, sizeof n->name, "net-%d", index);
    n->idle_timer.on_due = on_idle_timer;
    n->retry_timer.on_due = on_retry_timer;
    n->pressure_timer.on_due = on_pressure_timer;
    n->turn_timer.on_due = on_turn_timer;
    n->calm_timer.on_due = on_calm_timer;
    n->retry_last = &n->retry;
    n->retire.deliver = on_retire;
    n->settled_mail.deliver = on_settled;
    burst_init(&n->burst, n);
    loop_at_end(n->loop, end_of_iteration, n);
    loop_put_under_watch(n->loop, node->network->loop_watch, n->name, NET_STACK);
    if (config_serves_metrics(node->config)) n->measures = measures_new(false);
    return n;
}

/* One that is paused closes when its job is done. */
static void close_connections(struct net *n) {
    for (struct connection *c = n->oldest, *next; c; c = next) {
        next = c->newer;
        connection_close(c, NULL);
    }
}

static void *run(void *arg) {
    struct net *n = arg;
    this_thread.own = &n->burst;
    sharded_lock_choose((unsigned)n->index);
    loop_run(n->loop);
    close_connections(n);
    return NULL;
}

void net_start(struct net *n) {
    int err = thread_start(&n->thread, n->name, NET_STACK, run, n);
    ASSERT(err == 0);
}

void net_stop(struct net *n) { loop_stop(n->loop); }
void net_join(struct net *n) { thread_join(&n->thread); }

bool net_settle(struct net *n) {
    this_thread.own = &n->burst;
    bool any = loop_deliver(n->loop);
    close_connections(n);
    net_burst_end(n);
    this_thread.own = NULL;
    return any;
}

void net_destroy(struct net *n) {
    for (int i = 0; i < n->spare_count; i++) free(n->spare[i]);
    for (struct request *r = n->free_requests, *next; r; r = next) {
        next = r->next;
        free(r);
    }
    vec_free(&n->slots);
    vec_free(&n->free_slots);
    burst_free(&n->burst);
    codec_destroy(n->spare_codec);
    measures_free(n->measures);
    complaint_plans_free(n->plans);
    loop_destroy(n->loop);
    free(n);
}
