#include "base/io/sim/sim_node.h"

#include <stdlib.h>
#include <string.h>

#include "base/hashmap.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/vec.h"

enum { SECTOR = 512 };

/* ---- names ---- */

static uint32_t hash_name(const char *s) { return (uint32_t)hash_bytes(s, strlen(s), 0); }

int node_names_find(const struct names *n, const char *s) {
    uint32_t hash = hash_name(s);
    for (int i = 0; i < n->n; i++)
        if (n->at[i].hash == hash && !strcmp(n->at[i].s, s)) return i;
    return -1;
}

static void node_names_remove(struct names *n, const char *s) {
    int i = node_names_find(n, s);
    if (i < 0) return;
    free(n->at[i].s);
    vec_swap_remove(n, i);
}

void node_names_set(struct names *n, const char *s, struct node *node) {
    node_names_remove(n, s);
    vec_push(n, (struct name){xstrdup(s), hash_name(s), node});
}

static void apply(struct names *n, const struct change *c) {
    if (c->from) node_names_remove(n, c->from);
    if (c->to) node_names_set(n, c->to, c->node);
}

void node_drop_changes(struct node *dir) {
    for (int i = 0; i < dir->changes.n; i++) {
        free(dir->changes.at[i].from);
        free(dir->changes.at[i].to);
    }
    dir->changes.n = 0;
}

void node_names_free(struct names *n) {
    for (int i = 0; i < n->n; i++) free(n->at[i].s);
    vec_free(n);
}

void node_change(struct node *dir, const char *from, const char *to, struct node *node) {
    struct change c = {from ? xstrdup(from) : NULL, to ? xstrdup(to) : NULL, node};
    vec_push(&dir->changes, c);
    apply(&dir->names, &c);
}

void node_sync_names(struct node *dir) {
    for (int i = 0; i < dir->changes.n; i++) apply(&dir->durable_names, &dir->changes.at[i]);
    node_drop_changes(dir);
}

void node_dirty(struct node *n, size_t from, size_t to) {
    bool none = n->dirty_from == n->dirty_to;
    n->dirty_from = none || from < n->dirty_from ? from : n->dirty_from;
    n->dirty_to = none || to > n->dirty_to ? to : n->dirty_to;
    n->writes++;
}

void node_resize(struct node *n, size_t size) {
    if (size > n->cap) {
        n->cap = size > 2 * n->cap ? size : 2 * n->cap;
        n->now = xrealloc(n->now, n->cap);
    }
    if (size > n->size) memset(n->now + n->size, 0, size - n->size);
    if (size > n->size) node_dirty(n, n->size, size);
    n->writes++;
    n->size = size;
}

void node_set_durable(struct node *n, const uint8_t *bytes, size_t from, size_t to, size_t size) {
    if (size > n->durable_cap) {
        n->durable_cap = size > 2 * n->durable_cap ? size : 2 * n->durable_cap;
        n->durable = xrealloc(n->durable, n->durable_cap);
    }
    if (size > n->durable_size) memset(n->durable + n->durable_size, 0, size - n->durable_size);
    if (to > size) to = size;
    if (to > from) memcpy(n->durable + from, bytes, to - from);
    n->durable_size = size;
}

void node_sync_bytes(struct node *n) {
    size_t from = n->dirty_from;
    node_set_durable(n, from < n->dirty_to ? n->now + from : NULL, from, n->dirty_to, n->size);
    n->dirty_from = n->dirty_to = 0;
}

/* What a power cut leaves of a file: all of it, nothing since the last sync, or some sectors of each. */
void node_cut_bytes(struct node *n, struct random *random, bool lies) {
    bool same = n->dirty_from == n->dirty_to && n->size == n->durable_size && !n->lost && !lies;
    if (same) return;
    uint64_t mode = random_below(random, 4);
    size_t lo = n->size < n->durable_size ? n->size : n->durable_size;
    size_t hi = n->size < n->durable_size ? n->durable_size : n->size, size = n->size;
    if (mode == 0)
        size = n->durable_size;
    else if (mode > 1)
        size = lo + random_below(random, hi - lo + 1);
    uint8_t *left = xcalloc(1, size + 1);
    for (size_t at = 0; at < size; at += SECTOR) {
        bool fresh = mode == 1 || (mode > 1 && random_below(random, 2));
        const uint8_t *from = fresh ? n->now : n->durable;
        size_t have = fresh ? n->size : n->durable_size, end = size < at + SECTOR ? size : at + SECTOR;
        if (end > have) end = have;
        if (end > at) memcpy(left + at, from + at, end - at);
    }
    free(n->now);
    n->now = left;
    n->size = size;
    n->cap = size + 1;
    n->lost = false;
    n->dirty_from = 0;
    n->dirty_to = size;
    node_sync_bytes(n);
}

void node_cut_names(struct node *n, struct random *random) {
    int keep = (int)random_below(random, (uint64_t)n->changes.n + 1);
    for (int i = 0; i < keep; i++) apply(&n->durable_names, &n->changes.at[i]);
    node_drop_changes(n);
    node_names_free(&n->names);
    for (int i = 0; i < n->durable_names.n; i++)
        node_names_set(&n->names, n->durable_names.at[i].s, n->durable_names.at[i].node);
}

/* ---- as it was ---- */

struct node_past {
    uint8_t *bytes;
    size_t size;
    struct names names;
};

static void forget(struct node *n) {
    if (!n->past) return;
    free(n->past->bytes);
    node_names_free(&n->past->names);
    free(n->past);
    n->past = NULL;
}

void node_remember(struct node *n) {
    forget(n);
    struct node_past *p = n->past = xcalloc(1, sizeof *p);
    p->size = n->durable_size;
    p->bytes = xmalloc(p->size + 1);
    if (p->size) memcpy(p->bytes, n->durable, p->size);
    for (int i = 0; i < n->durable_names.n; i++) {
        const struct name *name = &n->durable_names.at[i];
        node_names_set(&p->names, name->s, name->node);
        node_remember(name->node);
    }
}

void node_go_back(struct node *n) {
    const struct node_past *p = n->past;
    if (!p) return;
    node_resize(n, p->size);
    if (p->size) memcpy(n->now, p->bytes, p->size);
    node_dirty(n, 0, p->size);
    node_sync_bytes(n);
    node_drop_changes(n);
    node_names_free(&n->names);
    node_names_free(&n->durable_names);
    for (int i = 0; i < p->names.n; i++) {
        node_names_set(&n->names, p->names.at[i].s, p->names.at[i].node);
        node_names_set(&n->durable_names, p->names.at[i].s, p->names.at[i].node);
        node_go_back(p->names.at[i].node);
    }
}

struct node *node_past_child(const struct node *dir, const char *name) {
    int i = dir->past ? node_names_find(&dir->past->names, name) : -1;
    return i < 0 ? NULL : dir->past->names.at[i].node;
}

const uint8_t *node_past_bytes(const struct node *n, size_t *size) {
    *size = n->past->size;
    return n->past->bytes;
}

/* ---- files that are gone ---- */

static void reach(const struct names *names) {
    for (int i = 0; i < names->n; i++) names->at[i].node->is_reached = true;
}

/* Directories are few, so all of them count, even those that have no name. */
void nodes_collect(struct node **list, struct node **dead) {
    for (struct node *dir = *list; dir; dir = dir->next) {
        reach(&dir->names);
        reach(&dir->durable_names);
        if (dir->past) reach(&dir->past->names);
        vec_each (change, &dir->changes)
            if (change->node) change->node->is_reached = true;
    }

    for (struct node *n; (n = *list);) {
        if (n->is_dir || n->is_reached || n->open) {
            n->is_reached = false;
            list = &n->next;
            continue;
        }
        *list = n->next;
        forget(n);
        free(n->now);
        free(n->durable);
        *n = (struct node){.next = *dead};
        *dead = n;
    }
}

void node_free(struct node *n) {
    forget(n);
    node_drop_changes(n);
    vec_free(&n->changes);
    node_names_free(&n->names);
    node_names_free(&n->durable_names);
    free(n->now);
    free(n->durable);
    free(n);
}
