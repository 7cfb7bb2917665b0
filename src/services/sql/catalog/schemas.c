/* The schemas: five that are built in, and those that users have created for their views. Only a question
 * that the built-in ones cannot answer goes to the cluster. */
#include "kafka/record/murmur2.h"
#include "services/sql/catalog/internal.h"

/* Above the OIDs of topics, and below 2^31. */
enum { FIRST_OBJECT_OID = 2001000000, OBJECT_OIDS = 140000000 };

static const struct {
    uint32_t oid;
    const char *name;
} built_in[] = {
    {11, "pg_catalog"}, {13207, "information_schema"}, {2200, "public"}, {16385, "latest"}, {16386, "ottla"},
};
enum { BUILT_IN = sizeof built_in / sizeof *built_in };

uint32_t catalog_object_oid(const char *name) {
    return FIRST_OBJECT_OID + murmur2(name, strlen(name)) % OBJECT_OIDS;
}

uint32_t catalog_schema_oid(const char *name) {
    for (int i = 0; i < BUILT_IN; i++)
        if (!strcmp(built_in[i].name, name)) return built_in[i].oid;
    return catalog_object_oid(name);
}

int catalog_schema_at(struct sql_catalog *catalog, int index, const char **name, struct sql_error *error) {
    *name = index < BUILT_IN ? built_in[index].name : NULL;
    if (*name) return 0;

    /* The keys of schemas sort before all others. */
    const struct sql_objects *objects;
    if (sql_snapshot_objects(catalog->snapshot, &objects, error)) return OE_INVALID;
    index -= BUILT_IN;
    if (index < objects->n && objects->at[index].kind == SQL_OBJECT_SCHEMA) *name = objects->at[index].name;
    return 0;
}

int catalog_schema_by_oid(struct sql_catalog *catalog, int64_t oid, const char **name,
                          struct sql_error *error) {
    for (int i = 0;; i++) {
        if (catalog_schema_at(catalog, i, name, error)) return OE_INVALID;
        if (!*name || catalog_schema_oid(*name) == oid) return 0;
    }
}

int sql_catalog_has_schema(struct sql_catalog *catalog, const char *name, bool *exists,
                           struct sql_error *error) {
    *exists = catalog_schema_oid(name) < FIRST_OBJECT_OID;
    if (!sql_is_user_schema_name(name)) return 0;

    const struct sql_objects *objects;
    if (sql_snapshot_objects(catalog->snapshot, &objects, error)) return OE_INVALID;
    *exists = sql_objects_schema(objects, name) != NULL;
    return 0;
}

int sql_catalog_current_schema(struct sql_catalog *catalog, const char **name, struct sql_error *error) {
    *name = NULL;
    for (int i = !catalog->names_pg_catalog; i < catalog->path.n && !*name; i++) {
        bool exists;
        if (sql_catalog_has_schema(catalog, catalog->path.at[i], &exists, error)) return OE_INVALID;
        if (exists) *name = catalog->path.at[i];
    }
    return 0;
}
