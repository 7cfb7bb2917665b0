/* Notices a client of the registry or the REST API that keeps getting the same refusal for the same path, and
 * puts it into the service's figures, where health finds it. A scan, which tries each path once, is
 * left out. */
#ifndef OTTLA_SERVICES_HTTP_REFUSALS_H
#define OTTLA_SERVICES_HTTP_REFUSALS_H

#include "kafka/wire/symptom.h"

struct service_figures;
struct web_request;

enum { REFUSALS_KEPT = 64 };

/* It begins zeroed. One thread at a time. */
struct refusals {
    struct repeated_refusal {
        uint64_t key;
        int64_t count;
        bool is_logged;
        struct streak streak;
    } kept[REFUSALS_KEPT];
};

/* The error_code of the answer in q->json, if that is a refusal which holds a client up; else 0. */
int32_t refusal_code_of(const struct web_request *q);
void refusals_note(struct refusals *all, const struct web_request *q, uint64_t path_hash, int32_t code,
                   struct service_figures *figures);

#endif
