/* Addresses, anchors and references. The part of a $ref before '#' names a resource: one of this document, a
 * reference of the registry by its name, or a resource that such a reference knows. Nothing is fetched. A
 * pointer may lead to JSON that is no schema by its position (#/components/schemas/Order), even in another
 * document: it is loaded then, and its nodes belong to this one. */

#include "base/err.h"
#include "data/formats/json/loader.h"
#include "data/formats/json/uri.h"

enum { URI_MAX = 2048, ANCHOR_MAX = 256, STEPS_PER_ADDRESS = 100 };

struct anchor_key {
    const struct resource *resource;
    char name[ANCHOR_MAX];
};

/* Returns the key's length. */
static size_t anchor_key(const struct resource *r, const struct jvalue *name, struct anchor_key *key) {
    key->resource = r;
    memcpy(key->name, name->text, name->len);
    return offsetof(struct anchor_key, name) + name->len;
}

const struct anchor *resource_anchor(const struct resource *r, const struct jvalue *name) {
    struct anchor_key key;
    if (name->len > ANCHOR_MAX) return NULL;
    return hashmap_get(&r->document->anchors, &key, anchor_key(r, name, &key));
}

static void add_anchor(struct loader *l, struct node *n, const struct jvalue *name, bool dynamic,
                       const struct jplace *place) {
    if (!name || n->resource->document != l->document) return;
    if (name->kind != J_STRING || name->len > ANCHOR_MAX) {
        loader_refuse(l, OE_MALFORMED, place, "an anchor must be a string of at most %d bytes", ANCHOR_MAX);
        return;
    }
    struct anchor_key key;
    size_t len = anchor_key(n->resource, name, &key);
    struct anchor *a = loader_alloc(l, 1, sizeof *a + len);
    if (!a) return;
    *a = (struct anchor){n, dynamic};
    hashmap_put(&l->document->anchors, memcpy(a + 1, &key, len), len, a);
    l->document->dynamic_resources += dynamic && !n->resource->has_dynamic_anchors;
    n->resource->has_dynamic_anchors |= dynamic;
}

/* Splits at '#'; returns the length of what is before it. */
static uint32_t split(const struct jvalue *uri, struct jvalue *fragment) {
    const char *mark = memchr(uri->text, '#', uri->len);
    uint32_t n = mark ? (uint32_t)(mark - uri->text) : uri->len, skipped = n + (mark != NULL);
    *fragment = (struct jvalue){J_STRING, uri->len - skipped, .text = uri->text + skipped};
    return n;
}

/* In the arena. NULL after an error. */
static const char *resolve(struct loader *l, const char *base, const char *text, size_t n) {
    struct strbuf uri;
    strbuf_init(&uri, URI_MAX);
    char *copy = loader_alloc(l, 1, n + 1);
    if (copy) uri_resolve(base, memcpy(copy, text, n), &uri);
    if (!strbuf_ok(&uri)) loader_refuse(l, OE_LIMIT, NULL, "an address has more than %d bytes", URI_MAX);
    copy = l->error ? NULL : loader_alloc(l, 1, uri.len + 1);
    if (copy) memcpy(copy, strbuf_str(&uri), uri.len);
    strbuf_free(&uri);
    return copy;
}

/* The first resource with an address keeps it. */
static void add_address(struct loader *l, const char *uri, struct resource *r) {
    struct hashmap *known = &l->document->resources;
    l->steps -= STEPS_PER_ADDRESS;
    if (uri && *uri && !hashmap_get(known, uri, strlen(uri))) hashmap_put(known, uri, strlen(uri), r);
}

bool loader_identify(struct loader *l, struct node *n, struct resource *in, const struct jplace *place) {
    const struct jvalue *json = n->source;
    int named = draft_named(jvalue_get(json, "$schema"));
    enum draft draft = named >= 0 ? (enum draft)named : in ? in->draft : DRAFT_7;
    const struct jvalue *id = jvalue_get(json, draft == DRAFT_4 ? "id" : "$id");
    if (id && id->kind != J_STRING) return loader_refuse(l, OE_MALFORMED, place, "its id must be a string");
    if (in && draft <= DRAFT_7 && jvalue_get(json, "$ref")) id = NULL;
    struct jvalue fragment = {0};
    uint32_t len = id ? split(id, &fragment) : 0;
    if (!in || len) {
        const char *uri = resolve(l, in ? in->uri : "", len ? id->text : "", len);
        in = loader_alloc(l, 1, sizeof *in);
        if (!uri || !in) return false;
        *in = (struct resource){uri, draft, json, l->document, false};
        add_address(l, uri, in);
    }
    n->resource = in;
    /* Generators write "$id": "#/properties/a", which says nothing new. */
    if (fragment.len && fragment.text[0] != '/') add_anchor(l, n, &fragment, false, place);
    if (draft >= DRAFT_2019) add_anchor(l, n, jvalue_get(json, "$anchor"), false, place);
    if (draft == DRAFT_2020) add_anchor(l, n, jvalue_get(json, "$dynamicAnchor"), true, place);
    const struct jvalue *recursive = draft == DRAFT_2019 ? jvalue_get(json, "$recursiveAnchor") : NULL;
    if (recursive && recursive->kind == J_TRUE && in->root == json)
        add_anchor(l, n, &(struct jvalue){J_STRING, 0, .text = ""}, true, place);
    return !l->error;
}

/* ---- references ---- */

static void add_references(struct loader *l) {
    struct document *d = l->document;
    for (size_t i = 0; i < d->reference_count && !l->error; i++) {
        const char *name = d->references[i].name;
        struct resource *top = ((const struct document *)d->references[i].schema)->root->resource;
        add_address(l, resolve(l, d->root->resource->uri, name, strcspn(name, "#")), top);
        add_address(l, resolve(l, "", name, strcspn(name, "#")), top);
    }
    for (size_t i = 0; i < d->reference_count && l->steps >= 0; i++) {
        const struct document *other = (const struct document *)d->references[i].schema;
        const struct hashmap_entry *e;
        for (size_t at = 0; (e = hashmap_next(&other->resources, &at));) add_address(l, e->key, e->value);
        d->weight += other->weight;
        d->dynamic_resources += other->dynamic_resources;
    }
    if (d->dynamic_resources > 2) d->dynamic_resources = 2;
}

/* By the whole address, or else by the name as it is written. */
static struct resource *find_resource(struct loader *l, struct resource *in, const char *text, uint32_t len) {
    if (!len) return in;
    const char *bases[] = {in->uri, ""};
    for (size_t i = 0; i < 2; i++) {
        const char *uri = resolve(l, bases[i], text, len);
        struct resource *r = uri ? hashmap_get(&in->document->resources, uri, strlen(uri)) : NULL;
        if (r) return r;
    }
    return NULL;
}

static struct node *node_at(const struct loader *l, const struct resource *r, const struct jvalue *json) {
    struct node *n = hashmap_get(&r->document->nodes, &json, sizeof(const struct jvalue *));
    return n ? n : hashmap_get(&l->document->nodes, &json, sizeof(const struct jvalue *));
}

/* One step of a JSON pointer; undoes ~0 and ~1 in place. */
static const struct jvalue *step_into(const struct jvalue *v, char *token, uint32_t len) {
    uint32_t n = 0;
    uint64_t index = len && len < 10 ? 0 : UINT32_MAX;
    for (uint32_t i = 0; i < len; i++) {
        char c = token[i];
        if (c == '~' && i + 1 < len && (token[i + 1] == '0' || token[i + 1] == '1'))
            c = token[++i] == '0' ? '~' : '/';
        token[n++] = c;
        index = c >= '0' && c <= '9' && index < UINT32_MAX ? index * 10 + (uint64_t)(c - '0') : UINT32_MAX;
    }
    if (v->kind == J_ARRAY) return index < v->len ? &v->items[index] : NULL;
    const struct jmember *m = jvalue_member(v, &(struct jvalue){J_STRING, n, .text = token});
    return m ? &m->value : NULL;
}

static struct node *follow_pointer(struct loader *l, struct resource *r, char *pointer, uint32_t len,
                                   const struct jplace *place) {
    const struct jvalue *json = r->root;
    for (uint32_t at = 1, end; json && at <= len; at = end + 1) {
        for (end = at; end < len && pointer[end] != '/';) end++;
        const struct node *passed = node_at(l, r, json);
        if (passed) r = passed->resource;
        json = step_into(json, pointer + at, end - at);
    }
    if (!json) return NULL;
    struct node *n = node_at(l, r, json);
    return n ? n : loader_node(l, json, r, place);
}

/* The meta-schemas are not built in. A reference to one stands for any object or boolean. */
static struct node *any_schema(struct loader *l, struct resource *in) {
    static const char text[] = "{\"type\":[\"object\",\"boolean\"]}";
    struct jvalue *json = loader_alloc(l, 1, sizeof *json);
    if (json) l->error = jvalue_parse(text, sizeof text - 1, &l->document->arena, json, l->why->text);
    return json && !l->error ? loader_node(l, json, in, NULL) : NULL;
}

static void resolve_ref(struct loader *l, const struct pending_ref *pending) {
    struct node *n = pending->from;
    struct jvalue *name = loader_alloc(l, 1, sizeof *name + pending->text->len + 1);
    if (!name) return;
    uint32_t len = split(pending->text, name);
    struct resource *r = find_resource(l, n->resource, pending->text->text, len);
    char *copy = (char *)(name + 1);
    if (!r && !name->len && draft_named(pending->text) >= 0) {
        n->one[REF] = any_schema(l, n->resource);
        return;
    }
    if (!r) {
        bool address = uri_has_scheme(memcpy(copy, pending->text->text, len));
        loader_refuse(l, OE_MALFORMED, NULL,
                      "$ref '%.*s' %s: register that schema, and add it to the references under this name",
                      JVALUE_SHOWN(pending->text),
                      address ? "is an address, which is never fetched" : "is unknown");
        return;
    }
    name->len = (uint32_t)uri_unescape(memcpy(copy, name->text, name->len), name->len);
    name->text = copy;
    const struct anchor *a = resource_anchor(r, name);
    if (a)
        n->one[REF] = a->node;
    else if (!name->len || *copy == '/')
        n->one[REF] =
            follow_pointer(l, r, copy, name->len, &(struct jplace){.keyword = "$ref", pending->text, 0});
    if (a && a->dynamic && pending->dynamic) n->dynamic_anchor = name;
    if (!n->one[REF])
        loader_refuse(l, OE_MALFORMED, NULL, "$ref '%.*s' leads nowhere", JVALUE_SHOWN(pending->text));
}

/* ---- edges in place ---- */

static void visit(struct loader *l, struct node *n, const struct jvalue *last_ref);

/* Returns the types that `to` admits. */
static uint8_t visit_edge(struct loader *l, struct node *from, struct node *to,
                          const struct jvalue *last_ref) {
    if (!to || l->error) return T_ANY;
    visit(l, to, last_ref);
    from->combines = true;
    if (to->height >= from->height) from->height = to->height + 1;
    return to->admits;
}

/* Nodes of other documents have their height already, so they are only read. */
static void visit(struct loader *l, struct node *n, const struct jvalue *last_ref) {
    if (n->is_visiting)
        loader_refuse(
            l, OE_MALFORMED, NULL,
            "$ref '%.*s' goes in a circle; a schema can refer to itself only for a property or item",
            JVALUE_SHOWN(last_ref));
    if (n->height || l->error) return;
    n->is_visiting = true;
    n->height = 1;
    n->admits = n->types;
    if (++l->depth <= SCHEMA_DEPTH_MAX) {
        const struct jvalue *ref = jvalue_get(n->source, "$ref");
        if (!n->dynamic_anchor)
            n->admits &= visit_edge(l, n, n->one[REF], ref && ref->kind == J_STRING ? ref : last_ref);
        n->combines |= n->dynamic_anchor != NULL;
        for (int k = NOT; k <= ELSE; k++) visit_edge(l, n, n->one[k], last_ref);
        for (int g = ALL_OF; g <= DEPENDENT; g++) {
            uint8_t all = T_ANY, any = 0;
            for (uint32_t i = 0; i < n->many[g].n; i++) {
                uint8_t types = visit_edge(l, n, n->many[g].at[i].node, last_ref);
                all &= types;
                any |= types;
            }
            if (n->many[g].n && g != DEPENDENT) n->admits &= g == ALL_OF ? all : any;
        }
    }
    if (l->depth-- > SCHEMA_DEPTH_MAX || n->height > SCHEMA_DEPTH_MAX)
        loader_refuse(l, OE_LIMIT, NULL, "references are nested more than %d deep", SCHEMA_DEPTH_MAX);
    uint8_t listed = n->values ? 0 : T_ANY;
    for (uint32_t i = 0; n->values && i < n->values->len; i++) listed |= type_of(&n->values->items[i]);
    n->admits &= listed;
    n->is_visiting = false;
}

void loader_resolve_refs(struct loader *l) {
    struct document *d = l->document;
    add_references(l);
    while (l->pending_refs && !l->error) {
        const struct pending_ref *pending = l->pending_refs;
        l->pending_refs = pending->next;
        resolve_ref(l, pending);
    }
    const struct hashmap_entry *e;
    const struct jvalue top = jvalue_string("#");
    if (!l->error) visit(l, d->root, &top);
    for (size_t at = 0; !l->error && (e = hashmap_next(&d->nodes, &at));) visit(l, e->value, &top);
    if (d->weight > WEIGHT_MAX) d->weight = WEIGHT_MAX;
}
