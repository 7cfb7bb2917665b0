/* The memory that parsed JSON takes in the web process. A tree has many times the bytes of its
 * text, so its size is estimated, and taken from the budget, before the text is parsed. Any thread. */
#ifndef OTTLA_SERVICES_HOST_BUDGET_H
#define OTTLA_SERVICES_HOST_BUDGET_H

#include <stddef.h>

#include "base/kstr.h"
#include "services/host/tenants.h"

/* The memory budget of all requests. */
struct web_budget {
    size_t limit;
    _Atomic size_t taken;
};

/* Bytes for the tree of the text, and for one more copy of its strings. The text need not be JSON. */
size_t budget_estimate(struct kstr text);
/* 0; OE_LIMIT: no request may have so much; OE_NOMEM: other requests have it now. had: what the request has
 * taken already. */
int budget_take(struct web_budget *b, struct tenant *tenant, size_t bytes, size_t had);
/* After the memory has been freed. */
void budget_give(struct web_budget *b, struct tenant *tenant, size_t bytes);
/* The sentence for the client, for an error of budget_take. */
const char *budget_why(int err);

#endif
