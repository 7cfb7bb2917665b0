/* The associations that a registry has, and their records. One persistent map holds all indexes: under the
 * letter of an index and a name lies a set of associations, each under the key of its record. A set is copied
 * for each change, which shares all but one path. */
#include "data/subjects/association.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/pmap.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"

enum { TEXT_MAX = 2 * SUBJECT_MAX }; /* the most bytes in any member of a record */

/* An association or a set. */
struct item {
    struct association association;
    _Atomic int32_t holders;
    struct pmap set;
    size_t key_len;
    char key[]; /* then the other texts */
};

static const void *item_key(const void *value, size_t *len) {
    const struct item *x = value;
    *len = x->key_len;
    return x->key;
}

static void item_hold(void *value) { atomic_fetch_add(&((struct item *)value)->holders, 1); }

static void item_release(void *value) {
    struct item *x = value;
    if (atomic_fetch_sub(&x->holders, 1) != 1) return;
    pmap_free(&x->set);
    free(x);
}

static const struct pmap_kind item_kind = {item_key, item_hold, item_release};

void associations_init(struct pmap *all) { pmap_init(all, &item_kind); }

static struct item *item_create(size_t size) {
    struct item *x = xcalloc(1, sizeof *x + size);
    atomic_init(&x->holders, 1);
    pmap_init(&x->set, &item_kind);
    return x;
}

/* An empty one. */
static struct item *set_create(enum association_index index, const char *name) {
    size_t len = strlen(name);
    struct item *set = item_create(len + 2);
    set->key[0] = (char)index;
    memcpy(set->key + 1, name, len + 1);
    set->key_len = len + 1;
    return set;
}

/* ---- reading ---- */

/* NULL: it is empty. */
static const struct pmap *set_of(const struct pmap *all, enum association_index index, const char *name) {
    if (!all->count) return NULL;
    struct item *wanted = set_create(index, name);
    const struct item *found = pmap_get(all, wanted->key, wanted->key_len);
    item_release(wanted);
    return found ? &found->set : NULL;
}

size_t registry_association_count(const struct registry *r, enum association_index index, const char *key) {
    const struct pmap *set = set_of(registry_association_map(r), index, key);
    return set ? set->count : 0;
}

static int by_key(const void *a, const void *b) {
    const struct item *x = *(const struct item *const *)a, *y = *(const struct item *const *)b;
    return memcmp(x->key, y->key, x->key_len < y->key_len ? x->key_len : y->key_len);
}

const struct association **registry_associations(const struct registry *r, enum association_index index,
                                                 const char *key) {
    const struct pmap *set = set_of(registry_association_map(r), index, key);
    const struct association **list = xcalloc(set ? set->count + 1 : 1, sizeof(void *));
    struct pmap_iter it;
    if (!set) return list;
    pmap_iterate(set, &it);
    for (size_t i = 0; i < set->count; i++) list[i] = pmap_next(&it);
    qsort(list, set->count, sizeof(void *), by_key);
    return list;
}

const struct association *registry_association(const struct registry *r, const char *id, const char *type) {
    const struct association *found = NULL, **list = registry_associations(r, BY_RESOURCE_ID, id);
    for (size_t i = 0; list[i] && !found; i++)
        if (!strcmp(list[i]->type, type) && !strcmp(list[i]->resource.type, RESOURCE_TOPIC)) found = list[i];
    free(list);
    return found;
}

/* ---- records ---- */

void association_put(struct registry_answer *a, const struct association *x, bool exists) {
    const struct resource *r = &x->resource;
    struct record_writer w;
    records_begin(&w, "ASSOC");
    json_text(&w.key, "tenant", "default");
    json_text(&w.key, "resourceName", r->name);
    json_text(&w.key, "resourceNamespace", r->space);
    json_text(&w.key, "resourceType", r->type);
    json_text(&w.key, "associationType", x->type);
    json_text(&w.key, "subject", x->subject);
    json_int(&w.key, "magic", 0);

    json_text(&w.value, "guid", x->guid);
    json_text(&w.value, "tenant", "default");
    association_write_resource(&w.value, r);
    json_text(&w.value, "associationType", x->type);
    json_text(&w.value, "subject", x->subject);
    json_text(&w.value, "lifecycle", association_lifecycle(x));
    json_bool(&w.value, "frozen", x->is_frozen);
    records_put(a, &w, !exists);
}

static void index_in(struct pmap *all, enum association_index index, const char *name, struct item *x,
                     bool adds) {
    struct item *set = set_create(index, name);
    const struct item *old = pmap_get(all, set->key, set->key_len);
    if (old) set->set = pmap_share(&old->set);
    /* An association is in all indexes or in none, and leaves them before another takes its key. */
    ASSERT(pmap_get(&set->set, x->key, x->key_len) == (adds ? NULL : x));

    pmap_del(all, set->key, set->key_len);
    if (adds) {
        item_hold(x);
        pmap_put(&set->set, x);
    } else {
        pmap_del(&set->set, x->key, x->key_len);
    }

    if (set->set.count)
        pmap_put(all, set);
    else
        item_release(set);
}

/* A removal frees x in its last step, unless a snapshot has it. */
static void index_item(struct pmap *all, struct item *x, bool adds) {
    index_in(all, BY_SUBJECT, x->association.subject, x, adds);
    index_in(all, BY_RESOURCE_ID, x->association.resource.id, x, adds);
    index_in(all, BY_RESOURCE_NAME, x->association.resource.name, x, adds);
    index_in(all, BY_NOTHING, "", x, adds);
}

/* NULL: a member is missing or too long. */
static struct item *item_read(const char *subject, const struct jvalue *key, const struct jvalue *value) {
    enum { IN_KEY = 5, TEXTS = 7 };
    struct association x = {{records_text_at(key, "resourceName"), records_text_at(key, "resourceNamespace"),
                             value ? records_text_at(value, "resourceId") : "",
                             records_text_at(key, "resourceType")},
                            records_text_at(key, "associationType"),
                            subject,
                            value ? records_text_at(value, "guid") : "",
                            !strcmp(records_text_at(value, "lifecycle") ?: "", "STRONG"),
                            records_flag_at(value, "frozen")};
    const char **texts[TEXTS] = {&x.resource.name, &x.resource.space, &x.resource.type, &x.type,
                                 &x.subject,       &x.resource.id,    &x.guid};
    size_t size = 0;
    for (int i = 0; i < TEXTS; i++) {
        if (!*texts[i] || strlen(*texts[i]) > TEXT_MAX) return NULL;
        size += strlen(*texts[i]) + 1;
    }
    struct item *item = item_create(size);
    char *to = item->key;
    for (int i = 0; i < TEXTS; i++) {
        size_t n = strlen(*texts[i]) + 1;
        *texts[i] = memcpy(to, *texts[i], n);
        to += n;
        if (i < IN_KEY) item->key_len += n;
    }
    item->association = x;
    return item;
}

int associations_replay(struct pmap *all, const char *subject, const struct jvalue *key,
                        const struct jvalue *value, int64_t timestamp) {
    struct item *x = subject_is_context(subject) ? NULL : item_read(subject, key, value);
    if (!x) return OE_MALFORMED;
    const struct pmap *set = set_of(all, BY_NOTHING, "");
    struct item *old = set ? pmap_get(set, x->key, x->key_len) : NULL;
    x->association.created = old ? old->association.created : timestamp;
    x->association.updated = timestamp;
    if (old) index_item(all, old, false);
    if (value) index_item(all, x, true);
    item_release(x);
    return 0;
}

/* ---- answers ---- */

void association_write_resource(struct json *j, const struct resource *resource) {
    if (resource->name) json_text(j, "resourceName", resource->name);
    if (resource->space) json_text(j, "resourceNamespace", resource->space);
    if (resource->id) json_text(j, "resourceId", resource->id);
    json_text(j, "resourceType", resource->type);
}

void association_answer_begin(struct json *j, const struct resource *resource) {
    json_init(j);
    j->escapes = ESCAPES_JACKSON_BYTES;
    json_open(j, '{');
    association_write_resource(j, resource);
    json_open_member(j, "associations", '[');
}

void association_answer_add(struct json *j, const struct association *x,
                            const struct registry_version *schema) {
    json_open(j, '{');
    json_text(j, "subject", x->subject);
    json_text(j, "associationType", x->type);
    json_text(j, "lifecycle", association_lifecycle(x));
    json_bool(j, "frozen", x->is_frozen);

    if (schema) {
        char guid[GUID_TEXT];
        json_open_member(j, "schema", '{');
        records_write_version(j, schema);
        json_text(j, "guid", guid_format(schema->schema->guid, guid));
        json_close(j, '}');
    }
    json_close(j, '}');
}

void association_answer_end(struct json *j, struct registry_answer *a) {
    json_close(j, ']');
    json_close(j, '}');
    strbuf_free(&a->body.out);
    a->body.out = j->out;
}
