/* A change holds the other value: the former one, or, while offsets are turned back, the later one. */
#include "node/coordinator/group/uncommitted.h"

#include <string.h>

#include "base/assert.h"
#include "kafka/wire/reader.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/own.h"

enum change_of { CHANGE_OFFSET, CHANGE_RECORD, CHANGE_KIND };

struct change {
    struct change *next;          /* the shard's next change, in order of `at` */
    struct change *older, *newer; /* neighbours in the group's `changes` that it belongs to */
    struct group *group;
    int64_t at;
    enum change_of of;
};

struct offset_change {
    struct change c;
    bool there; /* whether there is another value */
    struct committed value;
    struct kstr topic;
    char text[];
};

struct record_change {
    struct change c;
    int16_t type;
    struct kstr second;  /* the part of the record's key after the group id; may be null */
    struct kbytes value; /* null: there was no such record */
    char text[];
};

/* What the group was, owned. */
struct kind_change {
    struct change c;
    enum group_kind type;
    struct classic *classic;
    struct modern *modern;
};

static struct changes *list_of(struct change *c) {
    return c->of == CHANGE_OFFSET ? &c->group->offsets.changes : &c->group->changes;
}

static void note(struct group_shard *s, struct change *c, struct group *g, int64_t at, enum change_of of) {
    ASSERT(at >= s->committed &&
           (!s->last_change || s->last_change->at <= at)); /* forgotten from the front */
    *c = (struct change){.group = g, .at = at, .of = of};
    struct changes *l = list_of(c);
    c->older = l->newest;
    *(c->older ? &c->older->newer : &l->oldest) = c;
    l->newest = c;
    *(s->last_change ? &s->last_change->next : &s->changes) = c;
    s->last_change = c;
}

/* ---- offsets ---- */

static void take_value(struct offset_change *c) {
    const struct committed *now = offsets_get(&c->c.group->offsets, c->topic, c->value.partition);
    c->there = now;
    if (!now) return;
    c->value = *now;
    c->value.metadata = kstr_own(now->metadata);
}

void uncommitted_note(struct group_shard *s, struct group *g, int64_t at, struct kstr topic,
                      int32_t partition) {
    if (at < s->committed) return;
    struct offset_change *c = xmalloc(sizeof *c + (size_t)topic.len);
    note(s, &c->c, g, at, CHANGE_OFFSET);
    c->topic = (struct kstr){.s = c->text, .len = topic.len};
    if (topic.len) memcpy(c->text, topic.s, (size_t)topic.len);
    c->value = (struct committed){.partition = partition, .metadata = KSTR_NULL};
    take_value(c);
}

static void swap(struct change *change) {
    struct offset_change *c = (struct offset_change *)change;
    struct committed other = c->value;
    bool there = c->there;
    c->value.metadata = KSTR_NULL;
    take_value(c);
    if (there)
        offsets_put(&c->c.group->offsets, c->topic, &other);
    else
        offsets_remove(&c->c.group->offsets, c->topic, other.partition);
    kstr_disown(&other.metadata);
}

void uncommitted_turn_back(struct group *g) {
    for (struct change *c = g->offsets.changes.newest; c; c = c->older) swap(c);
}

void uncommitted_turn_forth(struct group *g) {
    for (struct change *c = g->offsets.changes.oldest; c; c = c->newer) swap(c);
}

/* ---- groups ---- */

/* Calls `each` with the record that the group has of this key, or a null value. It works in memory of its
 * own, because the shard's scratch may hold the records of a step that are being replayed. */
static void with_record(struct group_shard *s, const struct modern *m, int16_t type, struct kstr second,
                        void (*each)(void *arg, struct kbytes value), void *arg) {
    uint64_t first[256];
    struct arena scratch = s->scratch;
    struct shard_result *result = s->result, *r;
    bool out_of_memory = s->out_of_memory;
    arena_init_with(&s->scratch, first, sizeof first, SIZE_MAX);
    r = arena_alloc(&s->scratch, sizeof *r);
    *r = (struct shard_result){0};
    s->result = r;
    s->out_of_memory = false;
    m->kind->record(s, m, type, second);
    ASSERT(r->records_n <= 1 && !s->out_of_memory); /* the log has held it */
    each(arg, r->records_n ? r->records[0].value : KBYTES_NULL);
    arena_free(&s->scratch);
    s->scratch = scratch;
    s->result = result;
    s->out_of_memory = out_of_memory;
}

static void keep_value(void *arg, struct kbytes value) { *(struct kbytes *)arg = kbytes_own(value); }

void uncommitted_note_record(struct group_shard *s, struct group *g, int64_t at, int16_t type,
                             struct kstr second) {
    if (at < s->committed) return;
    size_t len = second.len > 0 ? (size_t)second.len : 0;
    struct record_change *c = xmalloc(sizeof *c + len);
    note(s, &c->c, g, at, CHANGE_RECORD);
    c->type = type;
    c->second = (struct kstr){.s = c->text, .len = second.len};
    if (len) memcpy(c->text, second.s, len);
    with_record(s, g->modern, type, second, keep_value, &c->value);
}

static void free_kind(struct group_shard *s, struct classic *classic, struct modern *modern) {
    ASSERT(!classic || !modern);
    if (classic) classic_free(s, classic);
    if (modern) modern->kind->free(modern);
}

void uncommitted_end_group(struct group_shard *s, struct group *g, int64_t at) {
    if (at >= s->committed) {
        struct kind_change *c = xcalloc(1, sizeof *c);
        note(s, &c->c, g, at, CHANGE_KIND);
        c->type = g->type;
        c->classic = g->classic;
        c->modern = g->modern;
        if (c->classic) classic_stop(s, c->classic);
    } else {
        free_kind(s, g->classic, g->modern);
    }
    g->type = GROUP_KIND_NONE;
    g->classic = NULL;
    g->modern = NULL;
}

/* ---- a committed group ---- */

struct putting {
    struct group_shard *s;
    struct modern *to;
    int16_t type;
    struct kstr second;
};

static void put_record(void *arg, struct kbytes value) {
    const struct putting *p = arg;
    struct reader r = reader_of(value.p, value.len < 0 ? 0 : (size_t)value.len);
    arena_reset(&p->s->decoding);
    int err = p->to->kind->replay(p->s, p->to, p->type, p->second, value.len < 0 ? NULL : &r);
    ASSERT(!err); /* we made it */
}

/* The records of a member, or (null) those of the group itself. */
static void copy_records(struct group_shard *s, const struct group_view *v, struct kstr member) {
    for (int16_t type = 0; (type = modern_shown(v->type, type)) >= 0; type++) {
        struct putting p = {.s = s, .to = v->copy, .type = type, .second = member};
        if (modern_of_member(type) == (member.len >= 0))
            with_record(s, v->modern, type, member, put_record, &p);
    }
}

static void begin_copy(struct group_shard *s, struct group_view *v) {
    v->copy = v->modern->kind->create(s, v->modern->id);
    hashmap_init(&v->changed, s->seed);
    copy_records(s, v, KSTR_NULL);
}

static void take_back(struct group_shard *s, struct group_view *v, const struct record_change *c) {
    struct kstr id = c->second;
    if (!v->copy) begin_copy(s, v);
    if (id.len >= 0 && !hashmap_put(&v->changed, id.s, (size_t)id.len, (void *)(uintptr_t)c))
        copy_records(s, v, id);
    put_record(&(struct putting){.s = s, .to = v->copy, .type = c->type, .second = id}, c->value);
}

/* All entries of both; those of `from` only if their key has not changed. */
static struct hashmap joined(const struct hashmap *own, const struct hashmap *from,
                             const struct hashmap *changed) {
    struct hashmap all;
    struct hashmap_entry *e;
    hashmap_init(&all, own->seed);
    for (size_t i = 0; (e = hashmap_next(own, &i));) hashmap_put(&all, e->key, e->key_len, e->value);
    for (size_t i = 0; (e = hashmap_next(from, &i));)
        if (!hashmap_get(changed, e->key, e->key_len)) hashmap_put(&all, e->key, e->key_len, e->value);
    return all;
}

/* Members that have not changed, and their targets, are lent to the copy. */
static void end_copy(struct group_view *v) {
    v->members = v->copy->members;
    v->targets = v->copy->targets;
    v->copy->members = joined(&v->members, &v->modern->members, &v->changed);
    v->copy->targets = joined(&v->targets, &v->modern->targets, &v->changed);
    v->modern = v->copy;
}

static void drop_copy(struct group_view *v) {
    if (!v->copy) return;
    if (v->modern == v->copy) {
        hashmap_free(&v->copy->members);
        hashmap_free(&v->copy->targets);
        v->copy->members = v->members;
        v->copy->targets = v->targets;
    }
    hashmap_free(&v->changed);
    v->copy->kind->free(v->copy);
    v->copy = NULL;
}

static struct group_view view_of(enum group_kind type, const struct classic *c, const struct modern *m) {
    if (!c || !c->unwritten) return (struct group_view){.type = type, .classic = c, .modern = m};
    return (struct group_view){.type = c->replaced ? c->replaced->kind->type : GROUP_KIND_NONE,
                               .modern = c->replaced};
}

struct group_view group_view_open(struct group_shard *s, const struct group *g) {
    struct group_view v = {0};
    if (!g) return v;
    v = view_of(g->type, g->classic, g->modern);
    for (const struct change *c = g->changes.newest; c; c = c->older) {
        const struct kind_change *was = (const struct kind_change *)c;
        const struct record_change *r = (const struct record_change *)c;
        if (c->of == CHANGE_KIND) {
            drop_copy(&v);
            v = view_of(was->type, was->classic, was->modern);
        } else if (v.modern && modern_shows(v.type, r->type)) { /* not of a group before this one */
            take_back(s, &v, r);
        }
    }
    if (v.copy) end_copy(&v);
    return v;
}

void group_view_close(struct group_view *v) { drop_copy(v); }

/* ---- the end of a change ---- */

static void free_change(struct group_shard *s, struct change *c) {
    if (c->of == CHANGE_OFFSET) kstr_disown(&((struct offset_change *)c)->value.metadata);
    if (c->of == CHANGE_RECORD) kbytes_disown(&((struct record_change *)c)->value);
    if (c->of == CHANGE_KIND)
        free_kind(s, ((struct kind_change *)c)->classic, ((struct kind_change *)c)->modern);
    free(c);
}

void uncommitted_forget(struct group_shard *s, int64_t offset) {
    for (struct change *c; (c = s->changes) && c->at < offset;) {
        struct group *g = c->group;
        struct changes *l = list_of(c);
        ASSERT(l->oldest == c && !c->older);
        s->changes = c->next;
        if (!c->next) s->last_change = NULL;
        l->oldest = c->newer;
        *(c->newer ? &c->newer->older : &l->newest) = NULL;
        free_change(s, c);
        group_free_if_nothing(s, g);
    }
    ASSERT(!s->changes == !s->last_change); /* or the next one follows one that is gone */
}

void uncommitted_check(const struct group_shard *s) {
    int64_t at = s->committed;
    for (struct change *c = s->changes; c; c = c->next) {
        ASSERT(c->at >= at); /* or it is forgotten too late, and reads return the old state */
        at = c->at;
        ASSERT(c->older ? c->older->newer == c && c->older->at <= at : list_of(c)->oldest == c);
        ASSERT(c->newer ? c->newer->older == c : list_of(c)->newest == c);
        ASSERT(c->next || s->last_change == c);
    }
}
