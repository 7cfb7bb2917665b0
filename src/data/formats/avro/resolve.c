/* Whether one schema can read another's data: "Schema Resolution" in Avro's specification. Rules and paths
 * are named as in Java's SchemaCompatibility; a path leads through the reader's schema.
 *
 * A reader's union gets no second try: each of the writer's types goes to the branch that a decoder would
 * pick. So any conflict decides the whole, and a pair of named types is compared once, however often it is
 * used and even while it is being compared.
 *
 * The same rules match types for data/formats/resolver.h, at the end of this file. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/hashmap.h"
#include "data/formats/avro/types.h"

enum {
    CONFLICTS_MAX = 100,
    STEPS_MAX = 20 << 20,
    STEPS_PER_TYPE = 8, /* comparing two types, against looking at one name */
    PAIRS_BYTES_MAX = 16 << 20,
    DEPTH_MAX = 4 * SCHEMA_DEPTH_MAX,
    SYMBOLS_SHOWN = 10,
};

struct pair {
    const struct avro_type *types[2];
    bool failed;
};

struct resolver {
    const struct schema_conflicts *to;
    const char *reader, *writer; /* "new", "old" */
    struct hashmap pairs;
    struct arena arena;
    struct strbuf path;
    const struct avro_type *record; /* the reader's, and its field that is being compared */
    const char *field;
    int64_t steps;
    int conflicts, depth;
    bool stopped;
};

/* step: the path's end. Returns false. */
__attribute__((format(printf, 4, 5))) static bool conflict(struct resolver *r, const char *rule,
                                                           const char *step, const char *format, ...) {
    if (r->stopped) return false;
    r->stopped = ++r->conflicts == CONFLICTS_MAX || !r->to->tell;
    if (!r->to->tell) return false;
    struct schema_problem text;
    char what[2 * sizeof text.text];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    if (r->field)
        schema_refuse(&text, 0, "The field '%s' of %s %s", r->field, r->record->name, what);
    else
        schema_refuse(&text, 0, "The schema %s", what);
    size_t len = r->path.len;
    strbuf_adds(&r->path, step);
    r->to->tell(r->to->context, &(struct schema_conflict){rule, r->path.len ? r->path.s : "/", text.text});
    if (r->path.s) r->path.s[r->path.len = len] = '\0';
    return false;
}

static bool give_up(struct resolver *r) {
    r->field = NULL;
    conflict(r, "SCHEMA_TOO_COMPLEX", "", "is too complex to be compared with the other one");
    r->stopped = true;
    return false;
}

static bool spend(struct resolver *r, int64_t steps) {
    return !r->stopped && ((r->steps -= steps) > 0 || give_up(r));
}

/* Long names cost more. */
static int64_t cost_of(const char *name) { return 1 + (int64_t)strlen(name) / 64; }

static const struct avro_member *find(struct resolver *r, const struct avro_type *t, const char *name) {
    r->steps -= STEPS_PER_TYPE * cost_of(name);
    return avro_find(t, name, strlen(name));
}

static bool has_alias(struct resolver *r, const struct avro_type *reader, const struct avro_type *writer) {
    r->steps -= reader->notes->alias_count * cost_of(writer->name);
    for (uint32_t i = 0; i < reader->notes->alias_count; i++)
        if (!strcmp(reader->notes->aliases[i], writer->name)) return true;
    return false;
}

static bool has_same_name(struct resolver *r, const struct avro_type *reader,
                          const struct avro_type *writer) {
    return !strcmp(reader->short_name, writer->short_name) || has_alias(r, reader, writer);
}

static bool promotes(enum avro_kind from, enum avro_kind to) {
    return (from >= AVRO_INT && from < to && to <= AVRO_DOUBLE) ||
           (from == AVRO_STRING && to == AVRO_BYTES) || (from == AVRO_BYTES && to == AVRO_STRING);
}

/* The branch that reads a type: the one with its full name; else one with that as an alias; else the first
 * with its short name, or to which it can be promoted. */
static const struct avro_member *pick_branch(struct resolver *r, const struct avro_type *reader,
                                             const struct avro_type *writer) {
    const struct avro_member *best = find(r, reader, writer->name);
    if (best && best->kind == writer->kind) return best;
    best = NULL;
    int64_t cost = cost_of(writer->short_name);
    for (const struct avro_member *m = reader->members; m < reader->members + reader->count; m++) {
        if (!spend(r, cost)) return NULL;
        if (promotes(writer->kind, m->kind)) return m;
        if (m->kind != writer->kind) continue;
        if (has_alias(r, m->type, writer)) return m;
        if (!best && !strcmp(m->type->short_name, writer->short_name)) best = m;
    }
    return best;
}

static bool resolve(struct resolver *r, const struct avro_type *reader, const struct avro_type *writer);

/* Adds to the path, and returns its length before. index: -1 for none. */
static size_t enter(struct resolver *r, const char *step, int64_t index) {
    size_t len = r->path.len;
    if (step) strbuf_addf(&r->path, "/%s", step);
    if (index >= 0) strbuf_addf(&r->path, "/%d", (int)index);
    return len;
}

/* Returns `result`. */
static bool leave(struct resolver *r, size_t len, bool result) {
    if (r->path.s) r->path.s[r->path.len = len] = '\0';
    return result;
}

static bool resolve_field(struct resolver *r, const struct avro_member *field,
                          const struct avro_type *writer) {
    const struct avro_member *written = find(r, writer, field->name);
    for (uint32_t i = 0; i < field->notes->alias_count; i++) {
        const struct avro_member *other = find(r, writer, field->notes->aliases[i]);
        if (other && written && other != written)
            return conflict(r, "NAME_MISMATCH", "/aliases", "matches both '%s' and '%s' in the %s schema",
                            written->name, other->name, r->writer);
        if (other) written = other;
    }
    if (written) {
        size_t len = enter(r, "type", -1);
        return leave(r, len, resolve(r, field->type, written->type));
    }
    return field->default_fits ||
           conflict(r, "READER_FIELD_MISSING_DEFAULT_VALUE", "",
                    "is missing in the %s schema, and %s in the %s one", r->writer,
                    field->notes->default_value ? "its default is invalid" : "has no default", r->reader);
}

static bool resolve_fields(struct resolver *r, const struct avro_type *reader,
                           const struct avro_type *writer) {
    const struct avro_type *outer = r->record;
    const char *outer_field = r->field;
    bool ok = true;
    r->record = reader;
    for (uint32_t i = 0; i < reader->count && spend(r, STEPS_PER_TYPE); i++) {
        size_t len = enter(r, "fields", i);
        r->field = reader->members[i].name;
        ok &= leave(r, len, resolve_field(r, &reader->members[i], writer));
    }
    r->record = outer;
    r->field = outer_field;
    return ok;
}

static bool resolve_symbols(struct resolver *r, const struct avro_type *reader,
                            const struct avro_type *writer) {
    if (reader->notes->default_value) return true;
    struct strbuf list;
    strbuf_init(&list, sizeof(struct schema_problem) / 2);
    uint32_t missing = 0;
    for (uint32_t i = 0; i < writer->count && spend(r, 1); i++)
        if (!find(r, reader, writer->members[i].name) && missing++ < SYMBOLS_SHOWN)
            strbuf_addf(&list, "%s%s", list.len ? ", " : "", writer->members[i].name);
    if (missing)
        conflict(
            r, "MISSING_ENUM_SYMBOLS", "/symbols",
            "has the enum %s, which in the %s schema has no default and lacks symbols of the %s one: [%s%s]",
            reader->name, r->reader, r->writer, strbuf_str(&list),
            missing > SYMBOLS_SHOWN || !strbuf_ok(&list) ? ", ..." : "");
    strbuf_free(&list);
    return !missing;
}

static bool resolve_named(struct resolver *r, const struct avro_type *reader,
                          const struct avro_type *writer) {
    struct pair key = {{reader, writer}, false}, *pair = hashmap_get(&r->pairs, key.types, sizeof key.types);
    if (pair) return !pair->failed;
    if (!(pair = arena_memdup(&r->arena, &key, sizeof key))) return give_up(r);
    hashmap_put(&r->pairs, pair->types, sizeof pair->types, pair);
    bool ok = has_same_name(r, reader, writer) ||
              conflict(r, "NAME_MISMATCH", "/name",
                       "has the name %s in the %s schema and %s in the %s one, which needs an alias for it",
                       writer->name, r->writer, reader->name, r->reader);
    if (reader->kind == AVRO_RECORD)
        ok &= resolve_fields(r, reader, writer);
    else if (reader->kind == AVRO_ENUM)
        ok &= resolve_symbols(r, reader, writer);
    else if (reader->count != writer->count)
        ok = conflict(r, "FIXED_SIZE_MISMATCH", "/size", "has %u bytes in the %s schema and %u in the %s one",
                      reader->count, r->reader, writer->count, r->writer);
    pair->failed = !ok;
    return ok;
}

static bool resolve_kinds(struct resolver *r, const struct avro_type *reader,
                          const struct avro_type *writer) {
    if (writer->kind == AVRO_UNION) {
        bool ok = true;
        for (uint32_t i = 0; i < writer->count && !r->stopped; i++) {
            size_t len = enter(r, NULL, i);
            ok &= leave(r, len, resolve(r, reader, writer->members[i].type));
        }
        return ok;
    }
    if (reader->kind == AVRO_UNION) {
        const struct avro_member *branch = pick_branch(r, reader, writer);
        return (branch && resolve(r, branch->type, writer)) ||
               conflict(r, "MISSING_UNION_BRANCH", "",
                        "is a union in the %s schema, with no type that can read the %s one's %s", r->reader,
                        r->writer, writer->name);
    }
    if (reader->kind != writer->kind)
        return promotes(writer->kind, reader->kind) ||
               conflict(r, "TYPE_MISMATCH", "",
                        "has the type %s in the %s schema, which cannot read the %s one's %s", reader->name,
                        r->reader, r->writer, writer->name);
    if (avro_named(reader)) return resolve_named(r, reader, writer);
    if (!reader->members) return true;
    size_t len = enter(r, reader->members->name, -1);
    return leave(r, len, resolve(r, reader->members->type, writer->members->type));
}

static bool resolve(struct resolver *r, const struct avro_type *reader, const struct avro_type *writer) {
    if (!spend(r, STEPS_PER_TYPE)) return false;
    if (reader == writer) return true;
    if (r->depth == DEPTH_MAX) return give_up(r);
    r->depth++;
    bool ok = resolve_kinds(r, reader, writer);
    r->depth--;
    return ok;
}

bool avro_reads(const struct schema *reader, const struct schema *writer, const struct schema_conflicts *to) {
    struct resolver r = {.to = to,
                         .reader = to->reader_is_new ? "new" : "old",
                         .writer = to->reader_is_new ? "old" : "new",
                         .steps = STEPS_MAX};
    hashmap_init(&r.pairs, (uintptr_t)&r);
    arena_init(&r.arena, PAIRS_BYTES_MAX);
    strbuf_init(&r.path, SCHEMA_TEXT_MAX);
    resolve(&r, avro_of(reader)->root.type, avro_of(writer)->root.type);
    strbuf_free(&r.path);
    arena_free(&r.arena);
    hashmap_free(&r.pairs);
    return !r.conflicts;
}

/* ---- matching types, to decode ---- */

/* NULL: there is none. */
static const struct avro_type *find_reading_type(const struct avro_type *writer,
                                                 const struct avro_type *reader) {
    struct resolver r = {.to = &(struct schema_conflicts){0}, .steps = INT64_MAX};
    if (reader->kind == AVRO_UNION) {
        const struct avro_member *branch = pick_branch(&r, reader, writer);
        if (!branch) return NULL;
        reader = branch->type;
    }

    if (reader->kind != writer->kind) return promotes(writer->kind, reader->kind) ? reader : NULL;
    if (reader->kind == AVRO_FIXED && reader->count != writer->count) return NULL;
    return !avro_named(reader) || has_same_name(&r, reader, writer) ? reader : NULL;
}

/* Gives the writer's field of this name to the reader's. false: there is none, or it is taken. */
static bool claim_field(struct avro_match *match, const struct avro_type *writer, const char *name,
                        const struct avro_member *field) {
    const struct avro_member *written = avro_find(writer, name, strlen(name));
    if (!written || match->fields[written - writer->members]) return false;
    match->fields[written - writer->members] = field;
    return true;
}

/* An alias renames the writer's field. So aliases come first: another field may have taken the old name. But
 * a field without a default keeps the value of its name, because it could have no other. */
static void match_fields(struct schema_resolver *resolver, struct avro_match *match,
                         const struct avro_type *writer) {
    const struct avro_type *reader = match->reader;
    match->fields =
        (const struct avro_member **)resolver_alloc(resolver, (writer->count + 1) * sizeof(void *));
    match->defaults = (const char **)resolver_alloc(resolver, (reader->count + 1) * sizeof(char *));
    bool *is_written = resolver_alloc(resolver, reader->count + 1);
    if (resolver->is_full) return;

    for (uint32_t i = 0; i < reader->count; i++) {
        const struct avro_member *field = &reader->members[i];
        if (avro_find(writer, field->name, field->name_len)) continue;
        for (uint32_t k = 0; k < field->notes->alias_count && !is_written[i]; k++) {
            const char *alias = field->notes->aliases[k];
            const struct avro_member *namesake = avro_find(reader, alias, strlen(alias));
            if (!namesake || namesake->default_fits) is_written[i] = claim_field(match, writer, alias, field);
        }
    }

    for (uint32_t i = 0; i < reader->count; i++) {
        const struct avro_member *field = &reader->members[i];
        if (!is_written[i] && !claim_field(match, writer, field->name, field))
            match->defaults[i] = avro_show_default(field, &resolver->arena);
    }
}

const struct avro_match *avro_match(struct schema_resolver *resolver, const struct avro_type *writer,
                                    const struct avro_type *reader) {
    bool is_new;
    struct avro_match *match = resolver_match(resolver, writer, reader, sizeof *match, &is_new);
    if (!match || !is_new) return match;

    match->reader = find_reading_type(writer, reader);
    if (match->reader && writer->kind == AVRO_RECORD) match_fields(resolver, match, writer);
    return resolver->is_full ? NULL : match;
}

bool avro_resolves(const struct schema_resolver *resolver) {
    const struct avro_type *writer = avro_of(resolver->writer)->root.type;
    const struct avro_type *reader = avro_of(resolver->reader)->root.type;
    if (writer->kind != AVRO_UNION) return find_reading_type(writer, reader);

    for (const struct avro_member *branch = writer->members; branch < writer->members + writer->count;
         branch++)
        if (branch->kind == AVRO_RECORD && find_reading_type(branch->type, reader)) return true;
    return false;
}
