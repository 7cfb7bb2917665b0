/* Parses schemas with their references, and keeps the results: the least recently used go when the cache is
 * full. Its lock is never held while something is parsed, so two threads may parse the same schema at once.
 * One parse remembers all that it has met, so a schema that is reached by many paths is parsed once.
 *
 * A registration goes through all versions of its subject. If these did not fit, each would push out the one
 * that is needed next. So the digests of their meanings, which are small, are kept apart from the schemas,
 * and such a scan keeps a schema only while there is room. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"
#include "data/formats/format.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"

enum {
    CACHE_BYTES = 64 << 20,
    DIGESTS_MAX = 200000, /* about 20 MiB; then they are collected again */
    CHAIN_MAX = 100,      /* references from one schema to the next */
    MEANING_MAX = 256 << 20,
};

/* The outcome of a parse. */
struct parsed {
    struct parse_key key;
    struct schema *schema; /* held; NULL after an error, and in a walk while its references are parsed */
    int depth;             /* the length of the longest chain of references */
    int error;
};

struct digest {
    struct parse_key key;
    bool has_meaning;
    uint8_t meaning[GUID_BYTES];
};

struct cached {
    struct parsed parsed;
    struct cached *newer, *older;
    size_t size;
    char why[]; /* the error's message */
};

struct parsed_cache {
    _Atomic int32_t holders;
    struct mutex lock; /* guards all fields below */
    struct hashmap by_key;
    struct hashmap digests; /* the values are struct digest, and the cache owns them */
    struct cached *newest, *oldest;
    size_t size;
};

/* ---- the cache ---- */

struct parsed_cache *parsed_cache_create(void) {
    struct parsed_cache *c = xcalloc(1, sizeof *c);
    atomic_init(&c->holders, 1);
    mutex_init(&c->lock);
    hashmap_init(&c->by_key, 0);
    hashmap_init(&c->digests, 0);
    return c;
}

struct parsed_cache *parsed_cache_hold(struct parsed_cache *c) {
    atomic_fetch_add(&c->holders, 1);
    return c;
}

static void free_cached(struct cached *e) {
    for (struct cached *older; e; e = older) {
        older = e->older;
        schema_release(e->parsed.schema);
        free(e);
    }
}

static void free_digests(struct hashmap *digests) {
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(digests, &i));) free(e->value);
    hashmap_free(digests);
}

void parsed_cache_release(struct parsed_cache *c) {
    if (atomic_fetch_sub(&c->holders, 1) != 1) return;
    free_cached(c->newest);
    hashmap_free(&c->by_key);
    free_digests(&c->digests);
    mutex_destroy(&c->lock);
    free(c);
}

static void unlink_cached(struct parsed_cache *c, struct cached *e) {
    *(e->newer ? &e->newer->older : &c->newest) = e->older;
    *(e->older ? &e->older->newer : &c->oldest) = e->newer;
}

static void link_newest(struct parsed_cache *c, struct cached *e) {
    e->newer = NULL;
    e->older = c->newest;
    *(c->newest ? &c->newest->newer : &c->oldest) = e;
    c->newest = e;
}

/* Fills in *p by its key. */
static bool cache_get(struct parsed_cache *c, struct parsed *p, struct schema_problem *why) {
    mutex_lock(&c->lock);
    struct cached *e = hashmap_get(&c->by_key, &p->key, sizeof p->key);
    if (e) {
        unlink_cached(c, e);
        link_newest(c, e);
        *p = e->parsed;
        if (p->schema)
            schema_hold(p->schema);
        else
            schema_refuse(why, p->error, "%s", e->why);
    }
    mutex_unlock(&c->lock);
    return e != NULL;
}

/* With the lock. What it takes out is freed afterwards, by way of *gone. */
static void evict(struct parsed_cache *c, struct cached *e, struct cached **gone) {
    ASSERT(hashmap_get(&c->by_key, &e->parsed.key, sizeof e->parsed.key) == e && e->size <= c->size);
    hashmap_del(&c->by_key, &e->parsed.key, sizeof e->parsed.key);
    unlink_cached(c, e);
    c->size -= e->size;
    e->older = *gone;
    *gone = e;
}

static void cache_put(struct parsed_cache *c, const struct parsed *p, const char *why, bool evicts) {
    size_t len = strlen(why) + 1;
    struct cached *gone = NULL, *e = xmalloc(sizeof *e + len);
    *e = (struct cached){*p, .size = sizeof *e + len + (p->schema ? schema_size(schema_hold(p->schema)) : 0)};
    memcpy(e->why, why, len);
    mutex_lock(&c->lock);
    struct cached *old = hashmap_get(&c->by_key, &p->key, sizeof p->key);
    if (old) evict(c, old, &gone);
    if (evicts || c->size + e->size <= CACHE_BYTES) {
        while (c->oldest && c->size + e->size > CACHE_BYTES) evict(c, c->oldest, &gone);
        hashmap_put(&c->by_key, &e->parsed.key, sizeof e->parsed.key, e);
        link_newest(c, e);
        c->size += e->size;
    } else {
        e->older = gone;
        gone = e;
    }
    ASSERT(c->size <= CACHE_BYTES || c->by_key.count == 1); /* one schema alone may be larger */
    ASSERT(!c->newest == !c->by_key.count && !c->oldest == !c->size);
    mutex_unlock(&c->lock);
    free_cached(gone);
}

/* Fills in *d by its key. */
static bool digest_get(struct parsed_cache *c, struct digest *d) {
    mutex_lock(&c->lock);
    const struct digest *kept = hashmap_get(&c->digests, &d->key, sizeof d->key);
    if (kept) *d = *kept;
    mutex_unlock(&c->lock);
    return kept != NULL;
}

static void digest_put(struct parsed_cache *c, const struct digest *d) {
    mutex_lock(&c->lock);
    if (c->digests.count >= DIGESTS_MAX) {
        free_digests(&c->digests);
        hashmap_init(&c->digests, 0);
    }
    if (!hashmap_get(&c->digests, &d->key, sizeof d->key)) {
        struct digest *kept = memcpy(xmalloc(sizeof *d), d, sizeof *d);
        hashmap_put(&c->digests, &kept->key, sizeof kept->key, kept);
    }
    mutex_unlock(&c->lock);
}

/* ---- one parse ---- */

struct walk {
    const struct registry *registry;
    struct hashmap met; /* the values are struct parsed, and the walk owns them */
    struct schema_problem *why;
    bool is_new;    /* the schema at level 0; all others have been accepted before */
    bool is_placed; /* *why names the version that is at fault */
};

static int parse_schema(struct walk *w, const char *subject, const struct registry_schema *s, int level,
                        struct parsed *out);

static int refuse_chain(struct walk *w) {
    w->is_placed = true;
    return schema_refuse(w->why, OE_LIMIT, "its references are more than %d levels deep", CHAIN_MAX);
}

static int parse_reference(struct walk *w, const struct registry_version *v, int level,
                           const struct parsed **out) {
    struct parse_key key = registry_parse_key(w->registry, v);
    struct parsed *p = hashmap_get(&w->met, &key, sizeof key);
    if ((*out = p)) {
        if (p->schema) return 0;
        w->is_placed = true;
        return schema_refuse(w->why, OE_MALFORMED,
                             "its references go in a circle through version %d of subject '%s'", v->version,
                             v->subject);
    }
    if (level > CHAIN_MAX) return refuse_chain(w);
    *out = p = xcalloc(1, sizeof *p);
    p->key = key;
    hashmap_put(&w->met, &p->key, sizeof p->key, p);
    if (!cache_get(registry_cache(w->registry), p, w->why)) {
        /* a failure here may depend on the level, so it is not kept */
        p->error = parse_schema(w, v->subject, v->schema, level, p);
        if (!p->error) cache_put(registry_cache(w->registry), p, "", true);
    }
    if (!p->error || w->is_placed) return p->error;
    struct schema_problem inner = *w->why;
    w->is_placed = true;
    return schema_refuse(w->why, p->error, "in the referenced version %d of subject '%s': %s", v->version,
                         v->subject, inner.text);
}

static int parse_schema(struct walk *w, const char *subject, const struct registry_schema *s, int level,
                        struct parsed *out) {
    struct schema_source source = {registry_type(s->type), s->text, s->len, NULL, s->reference_count};
    int err = 0;
    if (source.type == SCHEMA_TYPES)
        return schema_refuse(w->why, OE_MALFORMED, "the type '%s' is not AVRO, JSON or PROTOBUF", s->type);
    if (s->reference_count > REFERENCES_MAX)
        return schema_refuse(w->why, OE_LIMIT, "it has %zu references; the limit is %d", s->reference_count,
                             REFERENCES_MAX);
    struct schema_reference *references = xcalloc(s->reference_count + 1, sizeof *references);
    for (size_t i = 0; i < s->reference_count && !err; i++) {
        const struct registry_reference *r = &s->references[i];
        const struct registry_version *v = registry_referenced(w->registry, subject, r);
        const struct parsed *p = NULL;
        if (!v) {
            err = schema_refuse(w->why, OE_MALFORMED,
                                "No schema reference found for subject \"%s\" and version %d", r->subject,
                                r->version);
        } else if (!(err = parse_reference(w, v, level + 1, &p)) && p) {
            references[i] = (struct schema_reference){r->name, p->schema};
            if (p->depth >= out->depth) out->depth = p->depth + 1;
        }
    }
    source.references = references;
    source.stored = level || !w->is_new;
    if (!err) err = out->depth > CHAIN_MAX ? refuse_chain(w) : schema_parse(&source, &out->schema, w->why);
    if (err) out->schema = NULL;
    free(references);
    return err;
}

static void parse(const struct registry *r, const char *subject, const struct registry_schema *s, bool is_new,
                  struct parsed *out, struct schema_problem *why) {
    struct walk w = {r, .why = why, .is_new = is_new};
    struct hashmap_entry *e;
    hashmap_init(&w.met, 0);
    out->error = parse_schema(&w, subject, s, 0, out);
    for (size_t i = 0; (e = hashmap_next(&w.met, &i));) {
        schema_release(((struct parsed *)e->value)->schema);
        free(e->value);
    }
    hashmap_free(&w.met);
}

int parsed_draft(const struct registry *r, const char *subject, const struct registry_schema *s, bool is_new,
                 struct schema **out, struct schema_problem *why) {
    struct parsed p = {0};
    parse(r, subject, s, is_new, &p, why);
    *out = p.schema;
    return p.error;
}

static struct parsed parsed_of(const struct registry *r, const struct registry_version *v, bool evicts,
                               struct schema_problem *why) {
    struct parsed p = {registry_parse_key(r, v)};
    if (cache_get(registry_cache(r), &p, why)) return p;
    parse(r, v->subject, v->schema, false, &p, why);
    if (p.error != OE_NOMEM) cache_put(registry_cache(r), &p, p.error ? why->text : "", evicts);
    return p;
}

int registry_parse(const struct registry *r, const struct registry_version *v, struct schema **out,
                   struct schema_problem *why) {
    struct parsed p = parsed_of(r, v, true, why);
    *out = p.schema;
    return p.error;
}

int parsed_in_scan(const struct registry *r, const struct registry_version *v, struct schema **out,
                   struct schema_problem *why) {
    struct parsed p = parsed_of(r, v, false, why);
    *out = p.schema;
    return p.error;
}

/* ---- meaning ---- */

bool parsed_meaning(const struct schema *s, uint8_t digest[GUID_BYTES]) {
    struct strbuf b;
    strbuf_init(&b, MEANING_MAX);
    schema_print(s, FORM_MEANING, &b);
    bool ok = records_digest(&b, digest);
    strbuf_free(&b);
    return ok;
}

bool parsed_meaning_of(const struct registry *r, const struct registry_version *v,
                       uint8_t digest[GUID_BYTES]) {
    struct digest d = {registry_parse_key(r, v)};
    if (!digest_get(registry_cache(r), &d)) {
        struct schema_problem why;
        struct parsed p = parsed_of(r, v, false, &why);
        d.has_meaning = p.schema && parsed_meaning(p.schema, d.meaning);
        bool lacked_memory = p.schema ? !d.has_meaning : p.error == OE_NOMEM;
        if (!lacked_memory) digest_put(registry_cache(r), &d);
        schema_release(p.schema);
    }

    memcpy(digest, d.meaning, GUID_BYTES);
    return d.has_meaning;
}
