/* GET /api/subjects: a row for each subject that the user may see. The registry's own lists have either only
 * the names, or the schemas' whole texts. */
#include <stdlib.h>

#include "services/console/routes.h"
#include "services/registry/call.h"
#include "services/registry/rights.h"

static void put_subject(struct json *j, const struct registry *r, const char *subject) {
    const struct registry_version *const *all, *v = registry_version(r, subject, VERSION_LATEST, false);
    size_t n = v ? 0 : registry_versions(r, subject, &all);
    if (n) v = all[n - 1];
    if (!v) return;
    json_open(j, '{');
    json_text(j, "subject", subject);
    json_text(j, "type", v->schema->type);
    json_int(j, "version", v->version);
    json_int(j, "id", v->id);
    if (v->deleted) json_bool(j, "deleted", true);
    json_close(j, '}');
}

REGISTRY_ROUTE(api_subjects) {
    size_t n;
    const char **names = registry_names(k->snapshot, NAMES_SUBJECTS, NULL, &n);
    if (rights_filter(k, names, &n)) {
        json_open(&q->json, '[');
        for (size_t i = 0; i < n; i++) put_subject(&q->json, k->snapshot, names[i]);
        json_close(&q->json, ']');
    }
    free(names);
}
