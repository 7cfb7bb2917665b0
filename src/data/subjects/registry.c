/* The state is a few persistent maps, so a snapshot shares everything with the live registry. An
 * entry that was created since the last snapshot has the registry's generation, and is changed in place; an
 * older one is copied first. So replaying a topic copies nothing.
 *
 *   subjects    name               its versions, ascending
 *   ids         context, id        the set of versions with that id, which share one schema
 *   guids       context, guid      the same by guid
 *   referrers   subject, version   the set of versions that refer to it, whether it exists or not
 *   contexts    name               the highest id, and counts
 *   configs, modes   subject       text
 *   associations                   as association.c keeps them
 *
 * One id may have any number of subjects, so the sets are persistent maps, too.
 *
 * Records may come from another registry or be garbage, so replay checks them. Whatever they say:
 *
 *   1. A subject's versions are positive and strictly ascending. A subject without versions has no entry.
 *   2. Each version is in the set of its id and in that of its guid, and no other of its name is.
 *   3. A subject, its context and the registry each count their versions, and those that are not deleted.
 *   4. No id is negative, or above the highest id of its context.
 *   5. No entry has a later generation than a registry that has it. */
#include "data/subjects/registry.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "base/pmap.h"
#include "base/search.h"
#include "base/sort.h"
#include "base/vec.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"
#include "kafka/record/record.h"

enum map { SUBJECTS, IDS, GUIDS, REFERRERS, CONTEXTS, CONFIGS, MODES, ASSOCIATIONS, MAPS };
enum {
    NAME_LIMIT = 2 * SUBJECT_MAX, /* the longest subject name in a record */
    MEMORY_MAX = 1 << 30,         /* for reading one */
    VALUES_MAX = 1 << 20,         /* in its JSON */
};

struct schema_body {
    struct registry_schema schema;
    _Atomic int32_t holders;
    uint64_t serial;
    struct registry_reference references[]; /* then the texts */
};

struct version {
    struct registry_version v;
    _Atomic int32_t holders;
    bool by_subject; /* only a DELETE_SUBJECT record says that it is deleted */
    int32_t number;  /* with `subject`, its key in a set */
    char subject[];
};

/* An entry of any of the maps; each map uses only some of the members. */
struct entry {
    _Atomic int32_t holders;
    uint32_t key_len;
    uint64_t generation;
    struct pmap set;
    struct version **versions;
    uint32_t count, cap, live; /* the number of versions, their capacity, and how many are not deleted */
    int32_t max_id;
    int64_t lost_before; /* lost records whose ids max_id includes */
    bool is_listed;
    char *text;
    char key[]; /* with a NUL after it */
};

struct registry {
    _Atomic int32_t holders;
    uint64_t generation;
    uint64_t references; /* changes when a reference may resolve to something else */
    size_t count, live;  /* the number of all versions, and of those that are not deleted */
    int64_t lost;        /* records */
    int64_t min_id;      /* registry_with_min_id */
    int32_t highest_id;  /* in any context */
    struct pmap maps[MAPS];
    struct parsed_cache *cache;
};

/* A name, and what is looked up under it. */
struct key {
    size_t len;
    char bytes[NAME_LIMIT + GUID_BYTES];
};

/* ---- memory ---- */

static struct schema_body *body_of(const struct registry_version *v) {
    return (struct schema_body *)v->schema;
}

static const void *version_key(const void *value, size_t *len) {
    const struct version *v = value;
    *len = sizeof v->number + strlen(v->subject);
    return &v->number;
}

static void version_hold(void *value) { atomic_fetch_add(&((struct version *)value)->holders, 1); }

static void body_release(struct schema_body *b) {
    if (atomic_fetch_sub(&b->holders, 1) == 1) free(b);
}

static void version_release(void *value) {
    struct version *v = value;
    if (atomic_fetch_sub(&v->holders, 1) != 1) return;
    body_release(body_of(&v->v));
    free(v);
}

static const struct pmap_kind version_kind = {version_key, version_hold, version_release};

static const void *entry_key(const void *value, size_t *len) {
    const struct entry *e = value;
    *len = e->key_len;
    return e->key;
}

static void entry_hold(void *value) { atomic_fetch_add(&((struct entry *)value)->holders, 1); }

static void entry_release(void *value) {
    struct entry *e = value;
    if (atomic_fetch_sub(&e->holders, 1) != 1) return;
    for (uint32_t i = 0; e->versions && i < e->count; i++) version_release(e->versions[i]);
    pmap_free(&e->set);
    free(e->versions);
    free(e->text);
    free(e);
}

static const struct pmap_kind entry_kind = {entry_key, entry_hold, entry_release};

struct registry *registry_create(void) {
    struct registry *r = xcalloc(1, sizeof *r);
    atomic_init(&r->holders, 1);
    for (int i = 0; i < MAPS; i++) pmap_init(&r->maps[i], &entry_kind);
    associations_init(&r->maps[ASSOCIATIONS]);
    r->cache = parsed_cache_create();
    return r;
}

static struct registry *share(const struct registry *r, uint64_t generation) {
    struct registry *s = xmalloc(sizeof *s);
    *s = (struct registry){.holders = 1,
                           .generation = generation,
                           .references = r->references,
                           .count = r->count,
                           .live = r->live,
                           .lost = r->lost,
                           .min_id = r->min_id,
                           .highest_id = r->highest_id,
                           .cache = parsed_cache_hold(r->cache)};
    for (int i = 0; i < MAPS; i++) s->maps[i] = pmap_share(&r->maps[i]);
    return s;
}

struct registry *registry_snapshot(struct registry *r) {
    return share(r, r->generation++);
}

/* No entry of the snapshot has a later generation than the snapshot itself, so none is changed in place. */
struct registry *registry_fork(const struct registry *snapshot) {
    return share(snapshot, snapshot->generation + 1);
}

const struct pmap *registry_association_map(const struct registry *r) { return &r->maps[ASSOCIATIONS]; }

struct registry *registry_hold(struct registry *snapshot) {
    atomic_fetch_add(&snapshot->holders, 1);
    return snapshot;
}

void registry_release(struct registry *r) {
    if (!r || atomic_fetch_sub(&r->holders, 1) != 1) return;

    ASSERT(!r->count == !r->maps[SUBJECTS].count); /* 1, 3 */
    ASSERT(r->maps[SUBJECTS].count <= r->count && r->maps[IDS].count <= r->count &&
           r->maps[GUIDS].count <= r->count);
    for (int i = 0; i < MAPS; i++) pmap_free(&r->maps[i]);
    parsed_cache_release(r->cache);
    free(r);
}

struct parsed_cache *registry_cache(const struct registry *r) {
    return r->cache;
}

struct parse_key registry_parse_key(const struct registry *r, const struct registry_version *v) {
    return (struct parse_key){body_of(v)->serial, v->schema->reference_count ? r->references : 0};
}

/* ---- keys ---- */

/* What does not fit is cut: no entry has so long a name. */
static void key_add(struct key *k, const void *bytes, size_t n) {
    if (n > sizeof k->bytes - 1 - k->len) n = sizeof k->bytes - 1 - k->len;
    memcpy(k->bytes + k->len, bytes, n);
    k->bytes[k->len += n] = 0;
}

static struct key *key_in_context(struct key *k, const char *subject, const void *what, size_t n) {
    k->len = 0;
    key_add(k, subject, subject_context_len(subject));
    key_add(k, what, n);
    return k;
}

/* As subject_qualify, without memory of its own. */
static struct key *key_referenced(struct key *k, const char *from,
                                  const struct registry_reference *reference) {
    const char *name = reference->subject;
    if (!strncmp(name, ":.:", 3)) return key_in_context(k, "", name + 3, strlen(name + 3));
    return key_in_context(k, subject_context_len(name) ? "" : from, name, strlen(name));
}

static const struct entry *named(const struct registry *r, enum map map, const char *name) {
    return pmap_get(&r->maps[map], name, strlen(name));
}

static const struct entry *keyed(const struct registry *r, enum map map, const struct key *k) {
    return pmap_get(&r->maps[map], k->bytes, k->len);
}

static const struct entry *context_of(const struct registry *r, const char *subject) {
    return pmap_get(&r->maps[CONTEXTS], subject, subject_context_len(subject));
}

/* ---- reading ---- */

/* Where the version is, or would be. */
static uint32_t place_of(const struct entry *subject, int32_t version) {
    return lower_bound(i, subject->count, subject->versions[i]->number < version);
}

const struct registry_version *registry_version(const struct registry *r, const char *subject,
                                                int32_t version, bool deleted) {
    const struct entry *e = named(r, SUBJECTS, subject);
    if (!e) return NULL;
    if (version == VERSION_LATEST) {
        for (uint32_t i = e->live ? e->count : 0; i--;)
            if (!e->versions[i]->v.deleted) return &e->versions[i]->v;
        return NULL;
    }
    uint32_t at = place_of(e, version);
    const struct registry_version *v = at < e->count ? &e->versions[at]->v : NULL;
    return v && v->version == version && (deleted || !v->deleted) ? v : NULL;
}

size_t registry_versions(const struct registry *r, const char *subject,
                         const struct registry_version *const **versions) {
    const struct entry *e = named(r, SUBJECTS, subject);
    *versions = e ? (const struct registry_version *const *)e->versions : NULL;
    return e ? e->count : 0;
}

const struct registry_version *registry_id_in_subject(const struct registry *r, const char *subject,
                                                      int32_t id) {
    const struct registry_version *const *all;
    for (size_t i = registry_versions(r, subject, &all); i--;)
        if (all[i]->id == id) return all[i];
    return NULL;
}

/* One that is not deleted, if that is found soon. */
static const struct registry_version *any_of(const struct entry *e) {
    enum { TRIES = 8 };
    const struct registry_version *v, *found = NULL;
    struct pmap_iter it;
    if (!e) return NULL;
    pmap_iterate(&e->set, &it);
    for (int i = 0; i < TRIES && (!found || found->deleted) && (v = pmap_next(&it)); i++) found = v;
    return found;
}

const char **registry_namesakes(const struct registry *r, const char *subject, size_t *count) {
    const char **names = xcalloc(r->maps[CONTEXTS].count + 1, sizeof *names);
    const struct entry *context;
    struct pmap_iter it;
    struct key k;
    *count = 0;
    pmap_iterate(&r->maps[CONTEXTS], &it);
    while (!subject_context_len(subject) && (context = pmap_next(&it))) {
        const struct entry *e =
            keyed(r, SUBJECTS, key_in_context(&k, context->key, subject, strlen(subject)));
        if (e && context->key_len) names[(*count)++] = e->key;
    }
    sort_values(names, *count);
    return names;
}

const struct registry_version *registry_by_id(const struct registry *r, int32_t id, const char *hint) {
    struct key k;
    if (hint && !subject_is_context(hint)) {
        const struct registry_version *v = registry_id_in_subject(r, hint, id);
        if (v || subject_context_len(hint)) return v;
        size_t n;
        const char **names = registry_namesakes(r, hint, &n);
        for (size_t i = 0; i < n && !v; i++) v = registry_id_in_subject(r, names[i], id);
        free(names);
        if (v) return v;
    }
    return any_of(keyed(r, IDS, key_in_context(&k, hint ? hint : "", &id, sizeof id)));
}

const struct registry_version *registry_by_guid(const struct registry *r, const uint8_t guid[GUID_BYTES],
                                                const char *context) {
    struct key k;
    const struct registry_version *v =
        any_of(keyed(r, GUIDS, key_in_context(&k, context ? context : "", guid, GUID_BYTES)));
    if (v || context) return v;
    const struct entry *e;
    struct pmap_iter it;
    for (pmap_iterate(&r->maps[CONTEXTS], &it); (e = pmap_next(&it));) {
        const struct registry_version *other = registry_by_guid(r, guid, e->key);
        if (other && (!v || strcmp(other->subject, v->subject) < 0)) v = other;
    }
    return v;
}

const struct registry_version *registry_by_schema(const struct registry *r, const char *subject,
                                                  const struct registry_schema *s) {
    const struct registry_version *v;
    struct pmap_iter it;
    struct key k;
    const struct entry *e = keyed(r, GUIDS, key_in_context(&k, subject, s->guid, GUID_BYTES));
    if (!e) return NULL;
    for (pmap_iterate(&e->set, &it); (v = pmap_next(&it));)
        if (records_same_schema(v->schema, s)) return v;
    return NULL;
}

const struct registry_version *registry_referenced(const struct registry *r, const char *from,
                                                   const struct registry_reference *reference) {
    struct key k;
    return registry_version(r, key_referenced(&k, from, reference)->bytes, reference->version, true);
}

bool registry_has(const struct registry *r, const char *subject, bool deleted) {
    if (!strcmp(subject, GLOBAL_CONTEXT)) return deleted ? r->count : r->live;
    const struct entry *e = named(r, subject_is_context(subject) ? CONTEXTS : SUBJECTS, subject);
    return e && (deleted ? e->count : e->live);
}

int32_t registry_max_id(const struct registry *r, const char *subject) {
    const struct entry *e = context_of(r, subject);
    return e ? e->max_id : 0;
}

int64_t registry_next_id(const struct registry *r, const char *subject) {
    const struct entry *e = context_of(r, subject);
    int64_t next = (e ? e->max_id - e->lost_before : 0) + r->lost + 1;
    return next > r->min_id ? next : r->min_id;
}

int32_t registry_highest_id(const struct registry *r) { return r->highest_id; }

struct registry *registry_with_min_id(const struct registry *snapshot, int64_t min_id) {
    struct registry *r = share(snapshot, snapshot->generation);
    r->min_id = min_id;
    return r;
}

void registry_replay_loss(struct registry *r, int64_t records) { r->lost += records; }

bool registry_lists_context(const struct registry *r, const char *subject) {
    const struct entry *e = context_of(r, subject);
    return e && e->is_listed;
}

int32_t registry_deleted_up_to(const struct registry *r, const char *subject) {
    const struct entry *e = named(r, SUBJECTS, subject);
    for (uint32_t i = e ? e->count : 0; i--;)
        if (e->versions[i]->by_subject) return e->versions[i]->number;
    return 0;
}

static bool each_of(const struct entry *e, registry_visit *visit, void *context) {
    const struct registry_version *v;
    struct pmap_iter it;
    if (!e) return true;
    for (pmap_iterate(&e->set, &it); (v = pmap_next(&it));)
        if (!visit(context, v)) return false;
    return true;
}

bool registry_each_with_id(const struct registry *r, const struct registry_version *v, registry_visit *visit,
                           void *context) {
    struct key k;
    return each_of(keyed(r, IDS, key_in_context(&k, v->subject, &v->id, sizeof v->id)), visit, context);
}

static const struct entry *referrers_of(const struct registry *r, const struct registry_version *v) {
    struct key k;
    key_add(key_in_context(&k, "", v->subject, strlen(v->subject)), &v->version, sizeof v->version);
    return keyed(r, REFERRERS, &k);
}

bool registry_each_referrer(const struct registry *r, const struct registry_version *v, registry_visit *visit,
                            void *context) {
    return each_of(referrers_of(r, v), visit, context);
}

/* A search by breadth. */
struct dependents {
    struct hashmap seen;
    VEC(const struct registry_version *) queue;
    registry_visit *visit;
    void *context;
};

static bool enqueue(void *context, const struct registry_version *v) {
    struct dependents *d = context;
    size_t len;
    const void *key = version_key(v, &len);
    if (hashmap_put(&d->seen, key, len, (void *)v)) return true;
    vec_push(&d->queue, v);
    return d->visit(d->context, v);
}

bool registry_each_dependent(const struct registry *r, const struct registry_version *v,
                             registry_visit *visit, void *context) {
    struct dependents d = {.visit = visit, .context = context};
    hashmap_init(&d.seen, r->generation);
    bool goes_on = registry_each_referrer(r, v, enqueue, &d);
    for (int i = 0; goes_on && i < d.queue.n; i++)
        goes_on = registry_each_referrer(r, d.queue.at[i], enqueue, &d);
    hashmap_free(&d.seen);
    vec_free(&d.queue);
    return goes_on;
}

const char **registry_names(const struct registry *r, enum registry_names kind, const char *prefix,
                            size_t *count) {
    static const enum map maps[] = {[NAMES_SUBJECTS] = SUBJECTS,
                                    [NAMES_CONTEXTS] = CONTEXTS,
                                    [NAMES_WITH_CONFIG] = CONFIGS,
                                    [NAMES_WITH_MODE] = MODES};
    const struct pmap *map = &r->maps[maps[kind]];
    const char **names = xcalloc(map->count + 1, sizeof *names);
    const struct entry *e;
    struct pmap_iter it;
    *count = 0;
    for (pmap_iterate(map, &it); (e = pmap_next(&it));) {
        if (kind == NAMES_CONTEXTS && (!e->key_len || (!e->is_listed && !e->count))) continue;
        if (!prefix || subject_has_prefix(e->key, prefix)) names[(*count)++] = e->key;
    }
    sort_values(names, *count);
    return names;
}

const char *registry_own_config(const struct registry *r, const char *subject) {
    const struct entry *e = named(r, CONFIGS, subject);
    return e ? e->text : NULL;
}

const char *registry_own_mode(const struct registry *r, const char *subject) {
    const struct entry *e = named(r, MODES, subject);
    return e ? e->text : NULL;
}

/* ---- changing ---- */

/* Numbers that no registry of this process has used yet. */
static uint64_t next_serial(void) {
    static _Atomic uint64_t last;
    return atomic_fetch_add(&last, 1) + 1;
}

/* The entry, which may be changed until the next snapshot. It is created if it is missing. */
static struct entry *edit(struct registry *r, enum map map, const void *key, size_t len) {
    struct entry *old = pmap_get(&r->maps[map], key, len);
    ASSERT(!old || old->generation <= r->generation); /* 5 */
    if (old && old->generation == r->generation) return old;

    struct entry *e = xcalloc(1, sizeof *e + len + 1);
    pmap_init(&e->set, &version_kind);
    if (old) {
        *e = (struct entry){.set = pmap_share(&old->set),
                            .count = old->count,
                            .live = old->live,
                            .max_id = old->max_id,
                            .lost_before = old->lost_before,
                            .is_listed = old->is_listed};
        if (old->versions) e->versions = xmalloc((e->cap = e->count + 1) * sizeof(void *));
        for (uint32_t i = 0; old->versions && i < e->count; i++)
            version_hold(e->versions[i] = old->versions[i]);
    }
    atomic_init(&e->holders, 1);
    e->generation = r->generation;
    e->key_len = (uint32_t)len;
    memcpy(e->key, key, len);
    pmap_put(&r->maps[map], e);
    return e;
}

static void index_in(struct registry *r, enum map map, const struct key *k, struct version *v, bool adds) {
    struct entry *e = edit(r, map, k->bytes, k->len);
    size_t len;
    const void *key = version_key(v, &len);
    /* 2. A schema may name the same reference twice. */
    ASSERT(map == REFERRERS || pmap_get(&e->set, key, len) == (adds ? NULL : v));

    if (adds) {
        version_hold(v);
        pmap_put(&e->set, v);
    } else {
        pmap_del(&e->set, key, len);
        if (!e->set.count) pmap_del(&r->maps[map], k->bytes, k->len);
    }
}

/* Enters the version in everything but its subject's array, or takes it out. */
static void index_version(struct registry *r, struct entry *subject, struct version *v, bool adds) {
    const struct registry_schema *s = v->v.schema;
    struct entry *context = edit(r, CONTEXTS, v->subject, subject_context_len(v->subject));
    int step = adds ? 1 : -1, live = v->v.deleted ? 0 : step;
    ASSERT(adds || (context->count > 0 && v->v.id <= context->max_id));       /* 3, 4 */
    ASSERT(adds || v->v.deleted || (subject->live > 0 && context->live > 0)); /* 3 */

    r->count += (size_t)step;
    r->live += (size_t)live;
    context->count += (uint32_t)step;
    context->live += (uint32_t)live;
    subject->live += (uint32_t)live;
    if (v->v.id > context->max_id) context->max_id = v->v.id;
    if (v->v.id > r->highest_id) r->highest_id = v->v.id;

    struct key k;
    index_in(r, IDS, key_in_context(&k, v->subject, &v->v.id, sizeof v->v.id), v, adds);
    index_in(r, GUIDS, key_in_context(&k, v->subject, s->guid, GUID_BYTES), v, adds);
    for (size_t i = 0; i < s->reference_count; i++) {
        key_add(key_referenced(&k, v->subject, &s->references[i]), &s->references[i].version,
                sizeof(int32_t));
        index_in(r, REFERRERS, &k, v, adds);
    }
}

/* Checks a subject after a change at the place `at`. It takes constant time, so that replay stays linear. */
static void assert_subject(const struct registry *r, const struct entry *e, uint32_t at) {
    for (uint32_t i = at ? at : 1; i <= at + 1 && i < e->count; i++)
        ASSERT(e->versions[i - 1]->number < e->versions[i]->number); /* 1 */

    const struct entry *context = context_of(r, e->key);
    ASSERT(context && e->count <= context->count && context->count <= r->count); /* 3 */
    ASSERT(e->live <= context->live && context->live <= r->live);
    ASSERT(e->live <= e->count && context->live <= context->count && r->live <= r->count);
}

static void drop_version(struct registry *r, const char *subject, int32_t number) {
    if (!registry_version(r, subject, number, true)) return;
    struct entry *e = edit(r, SUBJECTS, subject, strlen(subject));
    uint32_t at = place_of(e, number);
    ASSERT(at < e->count && e->versions[at]->number == number);

    struct version *v = e->versions[at];
    if (referrers_of(r, &v->v)) r->references = next_serial();
    index_version(r, e, v, false);
    memmove(e->versions + at, e->versions + at + 1, (--e->count - at) * sizeof(void *));
    assert_subject(r, e, at);

    if (!e->count) pmap_del(&r->maps[SUBJECTS], v->subject, strlen(v->subject));
    version_release(v);
}

/* Stores a copy, which holds the schema. */
static void put_version(struct registry *r, const struct registry_version *from, bool by_subject) {
    ASSERT(from->version > 0 && from->id >= 0); /* 1, 4 */

    size_t len = strlen(from->subject);
    struct version *v = xmalloc(sizeof *v + len + 1);
    *v = (struct version){*from, 1, by_subject, from->version};
    v->v.subject = memcpy(v->subject, from->subject, len + 1);
    atomic_fetch_add(&body_of(from)->holders, 1);

    struct entry *e = edit(r, SUBJECTS, v->subject, len);
    uint32_t at = place_of(e, v->number);
    struct version *old = at < e->count && e->versions[at]->number == v->number ? e->versions[at] : NULL;
    if ((!old || old->v.schema != v->v.schema) && referrers_of(r, &v->v)) r->references = next_serial();
    if (old) {
        index_version(r, e, old, false);
        version_release(old);
    } else {
        if (e->count == e->cap)
            e->versions = xrealloc(e->versions, (e->cap = 2 * e->cap + 1) * sizeof(void *));
        memmove(e->versions + at + 1, e->versions + at, (e->count++ - at) * sizeof(void *));
    }
    e->versions[at] = v;
    index_version(r, e, v, true);
    assert_subject(r, e, at);
}

static size_t size_of_text(const char *text) { return text ? strlen(text) + 1 : 0; }

static const char *copy_text(char **to, const char *text, size_t size) {
    if (!text) return NULL;
    *to += size;
    return memcpy(*to - size, text, size);
}

/* In one piece of memory. NULL: there is none. */
static struct schema_body *copy_schema(const struct registry_schema *s) {
    size_t size = s->len + 1 + size_of_text(s->type) + size_of_text(s->metadata) + size_of_text(s->rule_set);
    for (size_t i = 0; i < s->reference_count; i++)
        size += sizeof *s->references + size_of_text(s->references[i].name) +
                size_of_text(s->references[i].subject);
    struct schema_body *b = malloc(sizeof *b + size);
    if (!b) return NULL;
    char *to = (char *)(b->references + s->reference_count);
    *b = (struct schema_body){*s, 1, next_serial()};
    b->schema.references = b->references;
    b->schema.text = copy_text(&to, s->text, s->len + 1);
    b->schema.type = copy_text(&to, s->type, size_of_text(s->type));
    b->schema.metadata = copy_text(&to, s->metadata, size_of_text(s->metadata));
    b->schema.rule_set = copy_text(&to, s->rule_set, size_of_text(s->rule_set));
    for (size_t i = 0; i < s->reference_count; i++) {
        struct registry_reference *r = &b->references[i];
        *r = s->references[i];
        r->name = copy_text(&to, r->name, size_of_text(r->name));
        r->subject = copy_text(&to, r->subject, size_of_text(r->subject));
    }
    return b;
}

/* ---- replay ---- */

struct replay {
    struct registry *registry;
    const char *subject;              /* "" if the key has none */
    const struct jvalue *key, *value; /* value NULL: a tombstone */
    int64_t timestamp;
    struct arena memory;
};

static bool read_guid(const struct jvalue *md5, struct registry_schema *s) {
    struct strbuf b;
    strbuf_init(&b, 4 * GUID_BYTES);
    bool is_given =
        jvalue_is(md5, J_STRING) && !base64_decode(md5->text, md5->len, &b) && b.len == GUID_BYTES;
    if (is_given) memcpy(s->guid, b.s, GUID_BYTES);
    strbuf_free(&b);
    return is_given || records_guid(s, s->guid);
}

static int replay_schema(struct replay *p) {
    struct registry_schema s;
    struct registry_version v = {p->subject, 0, -1, records_flag_at(p->value, "deleted"), p->timestamp};
    struct key k;
    if (!records_read_int(jvalue_get(p->key, "version"), &v.version) || v.version < 1) return OE_MALFORMED;
    if (!p->value) {
        drop_version(p->registry, p->subject, v.version);
        return 0;
    }
    if (!records_read_int(jvalue_get(p->value, "id"), &v.id) || v.id < 0 ||
        records_read_schema(p->value, &p->memory, &s) || !s.text)
        return OE_MALFORMED;
    const struct registry_version *twin =
        any_of(keyed(p->registry, IDS, key_in_context(&k, p->subject, &v.id, sizeof v.id)));
    if (twin && (twin->schema->len != s.len || memcmp(twin->schema->text, s.text, s.len) != 0))
        return OE_EXISTS;
    struct schema_body *copy = NULL;
    if (twin && records_same_schema(twin->schema, &s))
        v.schema = twin->schema;
    else if (read_guid(jvalue_get(p->value, "md5"), &s) && (copy = copy_schema(&s)))
        v.schema = &copy->schema;
    else
        return OE_NOMEM;
    put_version(p->registry, &v, false);
    if (copy) body_release(copy);
    return 0;
}

static int replay_delete_subject(struct replay *p) {
    const struct registry_version *const *all;
    int32_t last = 0;
    if (!records_read_int(jvalue_get(p->value, "version"), &last)) return OE_MALFORMED;
    for (size_t i = 0; i < registry_versions(p->registry, p->subject, &all) && all[i]->version <= last; i++) {
        struct registry_version v = *all[i];
        if (v.deleted) continue;
        v.deleted = true;
        put_version(p->registry, &v, true);
    }
    return 0;
}

static void clear_subject(struct registry *r, const struct registry *before, const char *subject) {
    const struct registry_version *const *all;
    for (size_t i = registry_versions(before, subject, &all); i--;)
        if (all[i]->deleted) drop_version(r, subject, all[i]->version);
}

static int replay_clear_subject(struct replay *p) {
    struct registry *before = registry_snapshot(p->registry);
    if (p->value && subject_is_context(p->subject)) {
        bool is_all = !*p->subject || !strcmp(p->subject, GLOBAL_CONTEXT);
        size_t n;
        const char **names = registry_names(before, NAMES_SUBJECTS, is_all ? NULL : p->subject, &n);
        for (size_t i = 0; i < n; i++) clear_subject(p->registry, before, names[i]);
        free(names);
    } else if (p->value) {
        clear_subject(p->registry, before, p->subject);
    }
    registry_release(before);
    return 0;
}

static int put_setting(struct replay *p, enum map map, const char *text) {
    if (p->value && !text) return OE_MALFORMED;
    pmap_del(&p->registry->maps[map], p->subject, strlen(p->subject));
    if (text) edit(p->registry, map, p->subject, strlen(p->subject))->text = xstrdup(text);
    return 0;
}

static int replay_config(struct replay *p) {
    if (!p->value) return put_setting(p, CONFIGS, NULL);

    struct registry_config config;
    struct strbuf text;
    settings_read_config(p->value, &p->memory, &config);
    strbuf_init(&text, MEMORY_MAX);
    registry_config_print(&config, &text);

    int err = strbuf_ok(&text) ? put_setting(p, CONFIGS, text.s) : OE_NOMEM;
    strbuf_free(&text);
    return err;
}

static int replay_mode(struct replay *p) {
    return put_setting(p, MODES, settings_mode_named(records_text_at(p->value, "mode")));
}

/* That the key names; NULL: none. */
static struct entry *edit_context(struct replay *p) {
    const char *name = records_text_at(p->key, "context");
    if (!name || *name != '.' || strchr(name, ':') || strlen(name) > SUBJECT_MAX) return NULL;
    name = name[1] ? arena_printf(&p->memory, ":%s:", name) : "";
    return name ? edit(p->registry, CONTEXTS, name, strlen(name)) : NULL;
}

static int replay_context(struct replay *p) {
    struct entry *context = edit_context(p);
    if (context) context->is_listed = p->value != NULL;
    return context ? 0 : OE_MALFORMED;
}

static int replay_noop(struct replay *p) {
    struct entry *context = p->value ? edit_context(p) : NULL;
    int32_t id = 0;
    if (!context || !records_read_int(jvalue_get(p->value, "maxId"), &id)) return 0;

    if (id > context->max_id) context->max_id = id;
    if (id > p->registry->highest_id) p->registry->highest_id = id;
    context->lost_before = p->registry->lost; /* its writer has counted them in */
    return 0;
}

static int replay(struct replay *p) {
    const char *type = records_text_at(p->key, "keytype");
    const char *subject = records_text_at(p->key, "subject");
    if (!type || (subject && strlen(subject) >= NAME_LIMIT)) return OE_MALFORMED;
    p->subject = subject_qualify(&p->memory, subject ? subject : "", NULL);
    if (!p->subject) return OE_NOMEM;
    if (!strcmp(type, "SCHEMA")) return subject ? replay_schema(p) : OE_MALFORMED;
    if (!strcmp(type, "DELETE_SUBJECT")) return replay_delete_subject(p);
    if (!strcmp(type, "CLEAR_SUBJECT")) return replay_clear_subject(p);
    if (!strcmp(type, "CONFIG")) return replay_config(p);
    if (!strcmp(type, "MODE")) return replay_mode(p);
    if (!strcmp(type, "CONTEXT")) return replay_context(p);
    if (!strcmp(type, "ASSOC"))
        return associations_replay(&p->registry->maps[ASSOCIATIONS], p->subject, p->key, p->value,
                                   p->timestamp);
    return strcmp(type, "NOOP") != 0 ? 0 : replay_noop(p);
}

int registry_replay(struct registry *r, const struct record *record) {
    struct replay p = {r, .timestamp = record->timestamp};
    arena_init(&p.memory, MEMORY_MAX);

    size_t key_len = record->key ? (size_t)record->key_len : 0;
    int err = records_load((const char *)record->key, key_len, VALUES_MAX, &p.memory, &p.key);
    if (!err && record->value)
        err = records_load((const char *)record->value, (size_t)record->value_len, VALUES_MAX, &p.memory,
                           &p.value);
    if (!err) err = replay(&p);

    arena_free(&p.memory);
    return err == OE_LIMIT ? OE_MALFORMED : err;
}

/* ---- names ---- */

enum schema_type registry_type(const char *name) {
    enum schema_type type = SCHEMA_AVRO;
    while (name && type < SCHEMA_TYPES && strcmp(name, schema_type_name(type)) != 0) type++;
    return type;
}

static const char hex_digits[] = "0123456789abcdef";

static bool has_dash_before(int byte) { return byte == 4 || byte == 6 || byte == 8 || byte == 10; }

char *guid_format(const uint8_t guid[GUID_BYTES], char text[GUID_TEXT]) {
    char *to = text;
    for (int i = 0; i < GUID_BYTES; i++) {
        if (has_dash_before(i)) *to++ = '-';
        *to++ = hex_digits[guid[i] >> 4];
        *to++ = hex_digits[guid[i] & 15];
    }
    *to = 0;
    return text;
}

bool guid_parse(const char *text, uint8_t guid[GUID_BYTES]) {
    memset(guid, 0, GUID_BYTES);
    for (int i = 0; i < 2 * GUID_BYTES; i++, text++) {
        if (i % 2 == 0 && has_dash_before(i / 2) && *text == '-') text++;
        const char *digit = *text >= '0' ? strchr(hex_digits, *text | 32) : NULL;
        if (!digit) return false;
        guid[i / 2] = (uint8_t)(guid[i / 2] << 4 | (digit - hex_digits));
    }
    return !*text;
}
