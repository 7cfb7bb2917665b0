#include "client/service_copy/catalog.h"

#include "base/mem.h"
#include "base/prefix.h"

/* NULL: the cluster has no such topic. */
static const char *key_of_table(struct service_list *services, const struct service_cluster *cluster,
                                const char *name) {
    const struct service_topic *topic = service_cluster_topic(cluster, name);
    if (!topic) return NULL;

    char id[UUID_TEXT];
    uuid_format(&topic->described->topic_id, id);
    return services_printf(services, DEFINITION_TABLE "%s/%s", name, id);
}

static struct service_copy *add_copy(struct service_list *services, const struct state_entry *entry) {
    struct service_copy *copy =
        services_add(services, SERVICE_DEFINITION, services_keep(services, entry->key));
    copy->text = services_keep(services, entry->value);
    copy->origin = jvalue_text(jvalue_get(services_parse_json(services, entry->value), "origin")) ?: "";
    return copy;
}

static void load_table(struct service_list *services, const struct service_cluster *cluster,
                       const struct state_entry *entry) {
    const char *rest = state_entry_name(entry, DEFINITION_TABLE);
    const char *topic = services_keep(services, (struct kstr){rest, (int32_t)strcspn(rest, "/")});
    const char *key = key_of_table(services, cluster, topic);
    if (key && kstr_is(entry->key, key)) catalog_copy_rename(services, add_copy(services, entry), topic);
}

static void load_view_or_schema(struct service_list *services, const struct service_cluster *cluster,
                                const struct state_entry *entry) {
    struct service_copy *copy = add_copy(services, entry);
    const struct jvalue *topics = jvalue_get(services_parse_json(services, entry->value), "topics");
    for (size_t i = 0; i < jvalue_count(topics); i++) {
        const char *topic = jvalue_text(jvalue_item(topics, i));
        if (topic && service_cluster_topic(cluster, topic) &&
            service_cluster_is_application_topic(cluster, topic))
            services_append(services, &copy->topics, topic);
    }
}

void catalog_copies_load(struct service_list *services, const struct service_cluster *cluster,
                         const struct state_table *table) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        if (state_entry_name(entry, DEFINITION_TABLE))
            load_table(services, cluster, entry);
        else if (state_entry_name(entry, DEFINITION_VIEW) || state_entry_name(entry, DEFINITION_SCHEMA))
            load_view_or_schema(services, cluster, entry);
    }
}

bool catalog_copy_is_newer(const struct service_copy *copy, const char *own) {
    struct service_list scratch;
    services_init(&scratch);
    const struct jvalue *theirs = services_parse_json(&scratch, kstr_of(copy->text)),
                        *ours = services_parse_json(&scratch, kstr_of(own));

    const char *origin = jvalue_text(jvalue_get(ours, "origin"));
    bool is_newer =
        origin && kstr_is(jvalue_kstr(jvalue_get(theirs, "origin")), origin) &&
        jvalue_real(jvalue_get(theirs, "changed_ms")) > jvalue_real(jvalue_get(ours, "changed_ms"));
    services_free(&scratch);
    return is_newer;
}

bool catalog_copies_share_origin(const struct service_list *services, const struct service_copy *own) {
    service_each(other, services) {
        if (other->kind == SERVICE_DEFINITION && !strcmp(other->origin, own->origin)) return true;
    }
    return false;
}

const char *catalog_copy_topic(const struct service_copy *copy) {
    bool is_table =
        copy->kind == SERVICE_DEFINITION && kstr_begins_with(kstr_of(copy->name), DEFINITION_TABLE);
    return is_table ? copy->topics.at[0] : NULL;
}

void catalog_copy_rename(struct service_list *services, struct service_copy *copy, const char *topic) {
    copy->name = services_printf(services, DEFINITION_TABLE "%s", topic);
    copy->topics.n = 0;
    services_append(services, &copy->topics, topic);
}

/* A copy of some topics has their views, but no schemas. The time 0 lets the real record replace this one. */
static void add_missing_schema(struct state_batch *batch, struct service_list *services,
                               const struct state_table *table, const struct service_copy *view) {
    const char *name = view->name + strlen(DEFINITION_VIEW);
    const char *key = services_printf(services, DEFINITION_SCHEMA "%.*s", (int)strcspn(name, "."), name);
    if (!strcmp(key, DEFINITION_SCHEMA "public") || state_table_get(table, "", key)) return;

    const struct jvalue *members = services_parse_json(services, kstr_of(view->text));
    struct json value;
    json_init(&value);
    json_open(&value, '{');
    json_value(&value, "owner", jvalue_get(members, "owner"));
    json_value(&value, "origin", jvalue_get(members, "origin"));
    json_int(&value, "changed_ms", 0);
    json_close(&value, '}');
    state_batch_add(batch, xstrdup(key), &value, NULL);
}

bool catalog_copy_add(struct state_batch *batch, struct service_list *services,
                      const struct service_cluster *cluster, const struct state_table *table,
                      const struct service_copy *copy) {
    const char *topic = catalog_copy_topic(copy);
    const char *key = topic ? key_of_table(services, cluster, topic) : copy->name;
    ASSERT(key);

    const struct state_entry *own = state_table_get(table, "", key);
    if (own && !catalog_copy_is_newer(copy, own->value.s)) return kstr_is(own->value, copy->text);

    if (kstr_begins_with(kstr_of(key), DEFINITION_VIEW)) add_missing_schema(batch, services, table, copy);
    service_batch_add_text(batch, key, copy->text);
    return true;
}
