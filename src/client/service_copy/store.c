#include "client/service_copy/store.h"

#include "client/service_copy/cluster.h"

#define SIGNED "(signed)/"

static const char *key_of(struct service_list *services, const char *link,
                          const struct service_copy *service) {
    return services_printf(services, "%s/%s/%s", link, service_kind_name(service->kind), service->name);
}

static struct kstr link_of(const struct state_entry *entry) {
    return (struct kstr){entry->key.s, (int32_t)strcspn(entry->key.s, "/")};
}

static bool is_service(const struct state_entry *entry) {
    return !state_entry_name(entry, SIGNED) && !kstr_is(link_of(entry), STORE_WORKERS);
}

void service_store_load(struct service_list *services, const struct state_table *table, const char *link) {
    if (!table) return;

    hashmap_each (const struct state_entry, entry, &table->entries) {
        if (!is_service(entry) || (link && !kstr_is(link_of(entry), link))) continue;

        struct service_copy *service =
            services_add_parsed(services, services_parse_json(services, entry->value));
        if (service) service->is_stored = true;
    }
    services_sort(services);
}

struct service_names service_store_links(struct service_list *services, const struct state_table *table) {
    struct service_names links = {0};
    if (!table) return links;

    hashmap_each (const struct state_entry, entry, &table->entries) {
        bool is_listed = !is_service(entry) || kstr_is(link_of(entry), STORE_RESUME);
        service_each(link, &links) is_listed |= kstr_is(link_of(entry), *link);
        if (!is_listed) services_append(services, &links, services_keep(services, link_of(entry)));
    }
    return links;
}

void service_store_put(struct state_batch *batch, struct service_list *services,
                       const struct state_table *table, const char *link,
                       const struct service_copy *service) {
    const char *key = key_of(services, link, service), *text = service_text(services, service);
    const struct state_entry *entry = table ? state_table_get(table, "", key) : NULL;
    if (!entry || !kstr_is(entry->value, text)) service_batch_add_text(batch, key, text);
}

void service_store_remove(struct state_batch *batch, struct service_list *services, const char *link,
                          const struct service_copy *service) {
    service_batch_add_text(batch, key_of(services, link, service), NULL);
}

bool service_store_is_signed(const struct state_table *table, const struct service_copy *query) {
    const struct state_entry *entry = table ? state_table_get(table, SIGNED, query->origin) : NULL;
    return entry && kstr_is(entry->value, query->text);
}

void service_store_put_signed(struct state_batch *batch, struct service_list *services,
                              const struct state_table *table, const struct service_copy *query) {
    if (query->is_signed == service_store_is_signed(table, query)) return;
    service_batch_add_text(batch, services_printf(services, SIGNED "%s", query->origin),
                           query->is_signed ? query->text : NULL);
}

void service_store_forget_signed(struct state_batch *batch, const struct state_table *table,
                                 const struct service_list *own) {
    hashmap_each (const struct state_entry, entry, &table->entries) {
        const char *id = state_entry_name(entry, SIGNED);
        if (!id) continue;

        bool waits = false;
        service_each(query, own) waits |=
            query->kind == SERVICE_QUERY && query->hold.is_held && !strcmp(query->origin, id);
        if (!waits) service_batch_add_text(batch, entry->key.s, NULL);
    }
}
