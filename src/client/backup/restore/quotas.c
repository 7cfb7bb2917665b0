#include "client/backup/restore/quotas.h"

#include "api/alter_client_quotas.h"
#include "api/describe_client_quotas.h"
#include "base/io/clock.h"
#include "base/sort.h"

enum { QUOTAS_PER_REQUEST = 1000 };

/* ---- what the target has ---- */

/* The same text for the same entity, in whatever order its parts are. In the admin's arena. */
static const char *name_entity(struct admin *admin, const struct point_config *parts, int n) {
    struct point_config *sorted = arena_calloc(&admin->arena, (size_t)n + 1, sizeof *sorted);
    ASSERT(sorted);
    for (int i = 0; i < n; i++) sorted[i] = parts[i];
    sort_by(sorted, n, name);

    const char *text = "";
    for (int i = 0; i < n; i++) {
        struct kstr name = kstr_of(sorted[i].value); /* its length is -1 for the default */
        text = arena_printf(&admin->arena, "%s%s %d %s ", text, sorted[i].name, name.len, name.s ?: "");
        ASSERT(text);
    }
    return text;
}

static const char *name_quota(struct admin *admin, const char *entity, const char *key) {
    const char *text = arena_printf(&admin->arena, "%s%s", entity, key);
    ASSERT(text);
    return text;
}

/* *values maps name_quota to a double in the admin's arena; the caller frees it in any case. It stays empty
 * for a user who may only change quotas. */
static int ask_values(struct backup_worker *worker, struct hashmap *values) {
    struct admin *admin = &worker->admin;
    struct describe_client_quotas_request request = {0};
    struct describe_client_quotas_response response;
    hashmap_init(values, clock_entropy());
    if (admin_ask(admin, API_DESCRIBE_CLIENT_QUOTAS, &request, &response)) return BACKUP_FAILED;

    for (int i = 0; i < response.entries_n; i++) {
        typeof(response.entries) entry = &response.entries[i];
        struct point_config *parts;
        BACKUP_ALLOC(worker, parts, entry->entity_n);
        for (int k = 0; k < entry->entity_n; k++) {
            struct kstr name = entry->entity[k].entity_name;
            parts[k] = (struct point_config){admin_cstr(admin, entry->entity[k].entity_type),
                                             name.len < 0 ? NULL : admin_cstr(admin, name)};
        }

        const char *entity = name_entity(admin, parts, entry->entity_n);
        for (int k = 0; k < entry->values_n; k++) {
            const char *name = name_quota(admin, entity, admin_cstr(admin, entry->values[k].key));
            hashmap_put(values, name, strlen(name), &entry->values[k].value);
        }
    }
    return 0;
}

/* NULL: the target has none. */
static const double *find_value(struct admin *admin, const struct hashmap *values,
                                const struct point_quota *quota) {
    const char *name = name_quota(admin, name_entity(admin, quota->entity.at, quota->entity.n), quota->key);
    return hashmap_get(values, name, strlen(name));
}

int restore_quotas_verify(struct backup *backup, const struct point *point) {
    if (!point->quotas.n) return 0;

    struct hashmap values;
    int status = ask_values(&backup->main, &values);
    for (int i = 0; i < point->quotas.n && !status; i++) {
        const struct point_quota *quota = &point->quotas.at[i];
        const double *value = find_value(&backup->main.admin, &values, quota);
        if (!value || *value != quota->value)
            status = backup_fail(backup, "a quota %s has not come back", quota->key);
    }
    hashmap_free(&values);
    return status;
}

/* ---- setting them ---- */

static void warn_of_own_value(struct backup *backup, const struct point_quota *quota, double own) {
    struct strbuf whose;
    strbuf_init(&whose, BACKUP_LINE_MAX);
    point_each (entity, &quota->entity) {
        if (whose.len) strbuf_addf(&whose, " with ");
        if (entity->value)
            strbuf_addf(&whose, "%s '%s'", entity->name, entity->value);
        else
            strbuf_addf(&whose, "the default %s", entity->name);
    }

    backup_warn(
        backup,
        "this cluster keeps its own %s=%.15g for %s; the backup has %.15g, which `ottla quota set` can set",
        quota->key, own, strbuf_str(&whose), quota->value);
    strbuf_free(&whose);
}

/* A request may name an entity only once, and a point has an entity's quotas next to each other. */
static struct alter_client_quotas_request make_request(struct backup_worker *worker,
                                                       const struct point_quota *const *quotas, int n) {
    struct alter_client_quotas_request request = {0};
    typeof(request.entries->ops) ops;
    BACKUP_ALLOC(worker, request.entries, n);
    BACKUP_ALLOC(worker, ops, n);

    const char *previous = NULL;
    for (int i = 0; i < n; i++) {
        const struct point_quota *quota = quotas[i];
        const char *entity = name_entity(&worker->admin, quota->entity.at, quota->entity.n);
        if (!previous || strcmp(entity, previous) != 0) {
            typeof(request.entries) entry = &request.entries[request.entries_n++];
            *entry = (typeof(*entry)){.entity_n = quota->entity.n, .ops = &ops[i]};
            BACKUP_ALLOC(worker, entry->entity, entry->entity_n);
            for (int k = 0; k < entry->entity_n; k++) {
                entry->entity[k].entity_type = kstr_of(quota->entity.at[k].name);
                entry->entity[k].entity_name = kstr_of(quota->entity.at[k].value);
            }
        }

        ops[i] = (typeof(*ops)){.key = kstr_of(quota->key), .value = quota->value};
        request.entries[request.entries_n - 1].ops_n++;
        previous = entity;
    }
    return request;
}

static int send_quotas(struct backup *backup, const struct point_quota *const *quotas, int n,
                       bool validate_only) {
    struct admin *admin = &backup->main.admin;
    struct alter_client_quotas_request request = make_request(&backup->main, quotas, n);
    struct alter_client_quotas_response response;
    request.validate_only = validate_only;
    if (admin_ask(admin, API_ALTER_CLIENT_QUOTAS, &request, &response)) return BACKUP_FAILED;
    if (response.entries_n != request.entries_n)
        return backup_fail(backup, "the cluster did not accept all quotas");

    for (typeof(response.entries) entry = response.entries; entry < response.entries + response.entries_n;
         entry++) {
        if (entry->error_code)
            return backup_fail(backup, "cannot restore the quotas: %s; `--without quotas` leaves them out",
                               admin_error_text(admin, entry->error_code, entry->error_message));
    }
    return 0;
}

int restore_quotas(struct backup *backup, const struct plan *plan, bool validate_only, int64_t *count) {
    const struct point *point = &plan->point;
    *count = 0;
    if (!point->quotas.n) return 0;

    /* A drill's node has only the quotas that the drill has set for itself. */
    bool keeps_own = !plan->options->observer;
    struct hashmap values;
    int status = ask_values(&backup->main, &values);

    VEC(const struct point_quota *) chosen = {0};
    for (int i = 0; i < point->quotas.n && !status; i++) {
        const struct point_quota *quota = &point->quotas.at[i];
        const double *own = find_value(&backup->main.admin, &values, quota);
        if (keeps_own && own && *own != quota->value)
            warn_of_own_value(backup, quota, *own);
        else
            vec_push(&chosen, quota);
    }

    for (int first = 0; first < chosen.n && !status; first += QUOTAS_PER_REQUEST) {
        int left = chosen.n - first;
        status = send_quotas(backup, chosen.at + first, left < QUOTAS_PER_REQUEST ? left : QUOTAS_PER_REQUEST,
                             validate_only);
    }
    *count = chosen.n;
    vec_free(&chosen);
    hashmap_free(&values);
    return status;
}
