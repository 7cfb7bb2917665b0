/* Reads the brokers' recent events (kafka/diagnosis/event.h). All memory is from the admin's arena. */
#ifndef OTTLA_CLIENT_DIAGNOSIS_EVENTS_H
#define OTTLA_CLIENT_DIAGNOSIS_EVENTS_H

#include "api/describe_causes.h"
#include "client/admin/admin.h"
#include "kafka/diagnosis/classify.h"
#include "kafka/diagnosis/event.h"

struct node_event {
    struct describe_causes_response_event is;
    int32_t node;  /* that has noted it */
    int32_t order; /* private */
};

struct events {
    struct node_event *v; /* by the time of their last occurrence, the oldest first */
    int32_t n;
    bool offered;     /* false: the brokers note no events, as Apache Kafka's do not */
    bool partial;     /* the user may not describe the cluster, and sees no events of other users */
    int64_t since_ms; /* when the broker that started last began to note them; wall clock */
    int32_t *silent;  /* brokers that did not answer */
    int32_t silent_n;
    bool has_symptoms; /* with EVENTS_OF_CLIENTS: some client may have a symptom that lasts */
};

/* chapters: a bit for each enum event_chapter. name: only events with this resource, client id, user or host;
 * NULL: all. The bootstrap server is asked on the connection that is open, so its events can be read even if
 * its advertised address is wrong. 0 or ADMIN_FAILED. */
int events_ask(struct admin *a, int32_t chapters, const char *name, struct events *e);

/* ERROR_OTHER if its cause is none of Kafka's errors. */
static inline enum error_class event_class(const struct describe_causes_response_event *e) {
    return error_class_of(error_of_cause(e->cause));
}

/* The event as a sentence, and what to do about it ("": nothing). They hold names that clients chose. */
const char *event_sentence(struct admin *a, const struct node_event *e);
const char *event_fix(struct admin *a, const struct node_event *e);
/* The message of a refusal at that time of the broker's clock, with a raw timestamp put into words. */
const char *refusal_in_words(struct admin *a, struct kstr message, int64_t at_ms);
/* What to do about a cause, or about the refusal that narrows it down; "": nothing. */
const char *event_advice(struct kstr cause, enum refusal refusal);

#endif
