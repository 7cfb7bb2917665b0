/* Notices a client of the registry or the REST API that keeps getting the same refusal for the same path, and
 * puts it into the service's figures, where health finds it. A scan, which tries each path once, is
 * left out. */
#ifndef OTTLA_SERVICES_HTTP_REFUSALS_H
#define OTTLA_SERVICES_HTTP_REFUSALS_H

#include "kafka/diagnosis/symptom.h"

struct service_figures;
struct web_request;

enum { REFUSALS_KEPT = 64, SUBJECT_CHANGES_KEPT = 32 };

/* It begins zeroed. One thread at a time. */
struct refusals {
    struct repeated_refusal {
        uint64_t key;
        int64_t count;
        bool is_logged;
        struct streak streak;
    } kept[REFUSALS_KEPT];

    struct noted_change {
        uint64_t subject; /* a hash of its name, which is empty for the whole registry */
        int32_t kind;     /* enum subject_event */
        int64_t at_ms;
    } changes[SUBJECT_CHANGES_KEPT]; /* that were made through this process, the newest first */
};

/* The error_code of the answer in q->json, if that is a refusal which may hold a client up; else 0. */
int32_t refusal_code_of(const struct web_request *q);
void refusals_note(struct refusals *all, const struct web_request *q, uint64_t path_hash, int32_t code,
                   struct service_figures *figures);

/* The enum subject_event of an answered request; 0: it has changed nothing that explains a refusal. */
int32_t refusal_cause_of(const struct web_request *q);
void refusals_note_cause(struct refusals *all, const struct web_request *q, int32_t kind);

#endif
