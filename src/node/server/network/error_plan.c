#include "node/server/network/error_plan.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

void error_plan_free(struct error_plan *p) {
    for (int i = 0; p && i < p->branches_n; i++) error_plan_free(p->branches[i].plan);
    free(p);
}

static bool is_code(const struct field *f, bool all_names) {
    if (f->type != FIELD_INT16 || f->array) return false;
    if (!strcmp(f->name, "errorCode")) return true;
    return all_names && (!strcmp(f->name, "partitionErrorCode") || !strcmp(f->name, "acknowledgeErrorCode"));
}

struct error_plan *error_plan_new(const struct shape *s, bool all_names) {
    struct error_plan *p = xcalloc(1, sizeof *p);
    p->shape = s;
    for (int i = 0; i < s->n; i++) {
        const struct field *f = &s->fields[i];
        if (is_code(f, all_names)) {
            ASSERT(p->codes_n < PLAN_CODES);
            p->codes[p->codes_n++] = f->offset;
        }
        struct error_plan *inner = f->type == FIELD_STRUCT ? error_plan_new(f->of, all_names) : NULL;
        if (!inner) continue;
        ASSERT(p->branches_n < PLAN_BRANCHES);
        p->branches[p->branches_n].field = f;
        p->branches[p->branches_n++].plan = inner;
    }
    if (p->codes_n || p->branches_n) return p;
    free(p);
    return NULL;
}
