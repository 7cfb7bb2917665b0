#include "client/service_copy/missing.h"

#include "base/prefix.h"

enum { LINE_BYTES = 400, LINES_MAX = 25 };

/* Those with a name of their own, and what a sentence says before and after the names. */
static const struct list {
    const char *prefix, *before, *after;
} lists[] = {
    {MISSING_USER, "the passwords of these users cannot be copied",
     "Add them to the copy with `ottla user add`"},
    {MISSING_TOKENS, "the delegation tokens of these users cannot be copied",
     "They need new ones in the copy"},
    {MISSING_QUOTAS, "a link does not copy the quotas of these",
     "Set them in the copy with `ottla quota set`"},
    {MISSING_RECEIVERS, "the receivers of alerts are not copied, because they are in the nodes' settings",
     "Set them on the nodes of the copy"},
};

static void warn_of_list(struct service_cluster *cluster, const struct service_list *services,
                         const struct service_list *present, const struct list *list) {
    struct strbuf names;
    int lines = 0, unnamed = 0;
    strbuf_init(&names, SIZE_MAX / 2);

    service_each(service, services) {
        struct kstr name = kstr_after(kstr_of(service->name), list->prefix);
        if (service->kind != SERVICE_MISSING || name.len < 0) continue;
        if (present && services_find(present, SERVICE_MISSING, service->name)) continue;

        if (names.len > LINE_BYTES && lines + 1 < LINES_MAX) {
            service_cluster_warn(cluster, "%s: %s", list->before, strbuf_str(&names));
            strbuf_reset(&names);
            lines++;
        }
        if (names.len > LINE_BYTES)
            unnamed++;
        else
            strbuf_addf(&names, "%s%s", names.len ? ", " : "", name.s);
    }

    if (unnamed) strbuf_addf(&names, " and %d more", unnamed);
    if (names.len) service_cluster_warn(cluster, "%s: %s. %s", list->before, strbuf_str(&names), list->after);
    strbuf_free(&names);
}

void services_warn_of_missing(struct service_cluster *cluster, struct service_list *services,
                              const struct service_list *present) {
    service_each(service, services) {
        if (service->kind != SERVICE_MISSING) continue;

        struct kstr name = kstr_of(service->name);
        if (kstr_begins_with(name, MISSING_UNREAD)) service_cluster_warn(cluster, "%s", service->text);
        for (enum service_kind kind = SERVICE_CONNECTOR; kind < SERVICE_SHARE; kind++) {
            struct kstr own_name =
                kstr_after(name, services_printf(services, "%s/", service_kind_name(kind)));
            if (own_name.len >= 0)
                service_cluster_warn(cluster, "the %s '%s' is left out: %s", service_kind_name(kind),
                                     own_name.s, service->text);
        }
    }

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        warn_of_list(cluster, services, present, &lists[i]);
}

void services_warn_of_uncopied(struct service_cluster *cluster, struct service_list *services) {
    services_warn_of_missing(cluster, services, NULL);

    service_each(service, services) {
        const char *secrets = service_secrets(services, service);
        if (secrets)
            service_cluster_warn(
                cluster,
                "the connector '%s' is copied without its secrets: %s. A reference to a secret, "
                "such as ${file:PATH:KEY}, would be copied",
                service->name, secrets);
    }
}
