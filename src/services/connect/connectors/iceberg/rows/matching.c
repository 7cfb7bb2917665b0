#include "services/connect/connectors/iceberg/rows/matching.h"

#include <stdio.h>
#include <stdlib.h>

#include "services/connect/connectors/parquet/values.h"

#define ONEOF_TAG "[Protobuf oneof]"

/* The ways to a column, the surest first. All fields try one before any tries the next. */
enum way { BY_NAME_DESPITE_NUMBER, BY_NUMBER, BY_RECORDED_NAME, BY_NAME, BY_ALIAS, BY_RECORDED_ALIAS, WAYS };

/* ---- tags ---- */

struct tag {
    char text[PARQUET_NAME_MAX + 32];
};

static struct tag make_tag(const char *kind, struct kstr name) {
    struct tag tag;
    snprintf(tag.text, sizeof tag.text, "[%s %.*s]", kind, name.len, name.s);
    return tag;
}

static bool has_tag(const struct iceberg_field *field, const char *tag) {
    return field->doc.len && strstr(field->doc.s, tag);
}

/* false: it has it already. */
static bool add_tag(struct iceberg_schema *schema, struct iceberg_field *field, const char *tag) {
    if (has_tag(field, tag)) return false;

    strbuf_addf(&field->doc, "%s%s", field->doc.len ? " " : "", tag);
    if (!strbuf_ok(&field->doc)) abort();
    schema->has_altered = true;
    return true;
}

/* Takes the first of names that blanks separate. Empty: there is none. */
static struct kstr take_alias(const char **aliases) {
    struct kstr alias = {*aliases, (int32_t)strcspn(*aliases, " ")};
    *aliases += alias.len + (alias.s[alias.len] == ' ');
    return alias;
}

/* ---- finding; NULL: there is none that is free ---- */

bool iceberg_matching_is_free(const struct iceberg_schema *schema, const struct iceberg_field *field) {
    return !field->is_own && field->taken != schema->adoptions && !has_tag(field, ONEOF_TAG);
}

static struct iceberg_field *find_named(const struct iceberg_matching *matching,
                                        const struct iceberg_field *parent, struct kstr name) {
    if (!parent) return NULL;

    struct iceberg_spelling room;
    struct iceberg_field *field =
        iceberg_field_find(parent, iceberg_field_spell(matching->schema, parent, name, &room));
    return field && iceberg_matching_is_free(matching->schema, field) ? field : NULL;
}

/* Also looks into the parent's oneofs. */
static struct iceberg_field *find_tagged(const struct iceberg_matching *matching, const char *kind,
                                         struct kstr name) {
    const struct tag tag = make_tag(kind, name);
    vec_each (child, &matching->parent->children) {
        bool is_oneof = has_tag(*child, ONEOF_TAG) && (*child)->taken != matching->schema->adoptions;
        for (int i = 0; i < (is_oneof ? (*child)->children.n : 1); i++) {
            struct iceberg_field *field = is_oneof ? (*child)->children.at[i] : *child;
            if (has_tag(field, tag.text) && iceberg_matching_is_free(matching->schema, field)) return field;
        }
    }
    return NULL;
}

struct iceberg_field *iceberg_matching_home(struct iceberg_matching *matching,
                                            const struct iceberg_link *link) {
    if (link->member < 0) return matching->parent;

    vec_each (other, &matching->links)
        if (other->field == link->field && other->column && other->column->parent != matching->parent)
            return other->column->parent;

    const char *name = matching->source->fields[link->field].name;
    struct iceberg_spelling room;
    struct iceberg_field *named = iceberg_field_find(
        matching->parent, iceberg_field_spell(matching->schema, matching->parent, kstr_of(name), &room));
    return named && named->type == ICEBERG_STRUCT && named->taken != matching->schema->adoptions ? named
                                                                                                 : NULL;
}

static struct iceberg_field *find_by_name(struct iceberg_matching *matching, const struct iceberg_link *link,
                                          bool has_number) {
    struct kstr name = kstr_of(link->name);
    struct iceberg_field *column = find_named(matching, iceberg_matching_home(matching, link), name)
                                       ?: find_named(matching, matching->parent, name);

    /* A new number has taken over the name that a renamed field has given up. */
    return column && has_number && has_tag(column, "[field ") ? NULL : column;
}

static bool is_numbered_by_order(const struct iceberg_matching *matching) {
    for (int i = 0; i < matching->links.n; i++) {
        const struct iceberg_link *link = &matching->links.at[i];
        const char *mark =
            strrchr(connect_field_identity(link->name, link->source, CONNECT_FIELD_NUMBER), '#');
        if (!mark || strtol(mark + 1, NULL, 10) != i + 1) return false;
    }
    return true;
}

static bool is_named_after(const struct iceberg_schema *schema, const struct iceberg_field *column,
                           const char *name) {
    struct iceberg_spelling room;
    return kstr_is(iceberg_field_spell(schema, column->parent, kstr_of(name), &room), column->name.s);
}

static bool has_field_for(const struct iceberg_matching *matching, const struct iceberg_field *column) {
    for (int i = 0; i < matching->links.n; i++) {
        const char *name = matching->links.at[i].name;
        if (is_named_after(matching->schema, column, name) ||
            has_tag(column, make_tag("field", kstr_of(name)).text))
            return true;
    }
    return false;
}

/* A number proves nothing against a column that is older than the tags. Nor does it if a field was dropped,
 * and a producer that numbers its fields by their order has moved the next one up. */
static struct iceberg_field *find_despite_number(struct iceberg_matching *matching,
                                                 const struct iceberg_link *link, const char *number) {
    struct iceberg_field *named = find_by_name(matching, link, true);
    if (!named || !has_tag(named, "[Protobuf ")) return named;

    const struct iceberg_field *numbered = find_tagged(matching, "Protobuf", kstr_of(number));
    bool has_moved_up =
        numbered && numbered != named && is_numbered_by_order(matching) && !has_field_for(matching, numbered);
    return has_moved_up ? named : NULL;
}

static struct iceberg_field *find_column(struct iceberg_matching *matching, const struct iceberg_link *link,
                                         enum way way) {
    const char *number = connect_field_identity(link->name, link->source, CONNECT_FIELD_NUMBER);
    if (way == BY_NAME) return find_by_name(matching, link, *number);
    if (way == BY_NAME_DESPITE_NUMBER) return *number ? find_despite_number(matching, link, number) : NULL;
    if (*number) return way == BY_NUMBER ? find_tagged(matching, "Protobuf", kstr_of(number)) : NULL;
    if (way == BY_RECORDED_NAME) {
        /* What a number has decided ends with match.fields.by.number=false. */
        struct iceberg_field *column = find_tagged(matching, "field", kstr_of(link->name));
        return column && has_tag(column, "[Protobuf ") ? NULL : column;
    }
    if (way == BY_RECORDED_ALIAS) return find_tagged(matching, "alias", kstr_of(link->name));

    const char *aliases = connect_field_identity(link->name, link->source, CONNECT_FIELD_ALIASES);
    struct iceberg_field *column = NULL;
    while (way == BY_ALIAS && *aliases && !column) {
        struct kstr alias = take_alias(&aliases);
        column = find_tagged(matching, "field", alias) ?: find_named(matching, matching->parent, alias);
    }
    return column;
}

/* If fields would have the same column in lower case, only one that is spelled so gets it. Otherwise
 * their order would decide, which the next schema may change. */
static void exclude_twins(struct iceberg_matching *matching) {
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct kstr *names = arena_calloc(&arena, (size_t)matching->links.n + 1, sizeof *names);
    for (int i = 0; i < matching->links.n; i++) {
        struct iceberg_spelling room;
        names[i] = iceberg_field_spell(matching->schema, matching->parent,
                                       kstr_of(matching->links.at[i].name), &room);
        if (names[i].s == room.text) names[i].s = arena_strndup(&arena, room.text, (size_t)names[i].len);
    }

    for (int i = 0; i < matching->links.n; i++) {
        struct iceberg_link *link = &matching->links.at[i];
        bool is_respelled = names[i].s != link->name;
        for (int j = 0; is_respelled && j < matching->links.n; j++)
            if (j != i && kstr_equal(names[i], names[j])) link->why = ICEBERG_CONFUSING_NAME;
    }
    arena_free(&arena);
}

void iceberg_matching_find(struct iceberg_matching *matching) {
    for (int i = 0; i < matching->source->fields_n; i++) {
        const struct connect_field *field = &matching->source->fields[i], *members = field->schema->fields;
        if (!field->schema->fields_n ||
            !*connect_field_identity(field->name, field->schema, CONNECT_FIELD_ONEOF))
            vec_push(&matching->links, (struct iceberg_link){field->name, field->schema, i, -1});
        else
            for (int j = 0; j < field->schema->fields_n; j++)
                vec_push(&matching->links, (struct iceberg_link){members[j].name, members[j].schema, i, j});
    }

    if (matching->schema->lowers_names) exclude_twins(matching);

    /* Most structs have no tags, and their records may alternate between schemas. */
    bool has_tags = false;
    vec_each (child, &matching->parent->children) has_tags |= has_tag(*child, "[");

    for (enum way way = 0; way < WAYS; way++) {
        if (!has_tags && way != BY_NAME && way != BY_ALIAS) continue;
        vec_each (link, &matching->links) {
            if (link->column || link->why) continue;
            link->column = find_column(matching, link, way);
            if (link->column) iceberg_matching_take(matching, link);
        }
    }
}

/* ---- recording ---- */

void iceberg_matching_take(const struct iceberg_matching *matching, const struct iceberg_link *link) {
    struct iceberg_schema *schema = matching->schema;
    struct iceberg_field *column = link->column;
    column->taken = schema->adoptions;
    if (column->parent != matching->parent) add_tag(schema, column->parent, ONEOF_TAG);

    const char *number = connect_field_identity(link->name, link->source, CONNECT_FIELD_NUMBER);
    if (*number) add_tag(schema, column, make_tag("Protobuf", kstr_of(number)).text);
    for (const char *aliases = connect_field_identity(link->name, link->source, CONNECT_FIELD_ALIASES);
         *aliases;)
        add_tag(schema, column, make_tag("alias", take_alias(&aliases)).text);

    if (is_named_after(schema, column, link->name) ||
        !add_tag(schema, column, make_tag("field", kstr_of(link->name)).text))
        return;
    vec_push(
        &schema->news,
        arena_printf(&schema->arena,
                     "the field %.100s is in the column %.100s, because a column follows its field's number "
                     "or alias, and keeps its name.",
                     link->name, column->name.s));
}
