/* Something that happened on a node and explains a symptom: a member left its group, a replica left an ISR, a
 * client was refused. The node keeps events in its event log (node/server/observe/events/event_log.h), and
 * tools read them with DescribeCauses (client/diagnosis/events.h). */
#ifndef OTTLA_KAFKA_DIAGNOSIS_EVENT_H
#define OTTLA_KAFKA_DIAGNOSIS_EVENT_H

#include "base/kstr.h"

/* The numbers are part of DescribeCauses. */
enum event_chapter {
    EVENTS_GROUP,      /* members that come and go, rebalances */
    EVENTS_REPLICA,    /* changes of ISRs, and records that a change of leader has cost */
    EVENTS_BROKER,     /* brokers that stop and return */
    EVENTS_CONNECTION, /* connections that were refused or closed; their clients may not have logged in */
    EVENTS_REFUSAL,    /* requests that were denied, or answered with an error */
    EVENTS_THROTTLE,   /* answers that a quota delayed */
    EVENTS_ADDRESS,    /* clients that never arrived at an advertised address */
    EVENTS_PROBE,      /* the refusals of ottla's own probes (kafka/wire/probe.h) */
    EVENT_CHAPTERS
};

enum {
    EVENTS_OF_CLIENTS =
        1 << EVENTS_CONNECTION | 1 << EVENTS_REFUSAL | 1 << EVENTS_THROTTLE | 1 << EVENTS_ADDRESS
};

/* An event that has not repeated for this long is no longer a present problem. */
enum { EVENT_RECENT_MS = 10 * 60 * 1000 };

#define EVENT_DEAD_LETTERS "dead-letters" /* a cause among refusals; its amount is in records */
#define EVENT_RECORDS_CUT "records-cut"   /* among those of replicas; likewise */
#define EVENT_TAIL_CUT "tail-cut"         /* the same after a crash, when their acks are not known */

static inline const char *event_chapter_name(int chapter) {
    static const char *const names[] = {"group",   "replica",  "broker",  "connection",
                                        "refusal", "throttle", "address", "probe"};
    return chapter >= 0 && chapter < EVENT_CHAPTERS ? names[chapter] : "other";
}

/* All strings are borrowed, and may be empty. */
struct event {
    enum event_chapter chapter;
    const char *cause;   /* a static word for programs: "session-timeout", "MESSAGE_TOO_LARGE" */
    const char *request; /* the static name of an API, or NULL */
    /* What it is about: enum acl_resource, and the name. 0: nothing that ACLs protect, such as a listener. */
    int8_t resource_type;
    struct kstr resource;
    int32_t partition, broker; /* -1: none */
    struct kstr client, user, host, member;
    int64_t amount; /* for a throttle, its ms; for a rebalance, its generation or epoch */
    /* What happened, for people. It does not name the resource, which a reader may not be allowed to see. */
    struct kstr text;
    struct kstr detail; /* in the words of the client or the broker; it may name the resource */
};

static inline struct event event_new(enum event_chapter chapter, const char *cause) {
    return (struct event){.chapter = chapter, .cause = cause, .partition = -1, .broker = -1};
}

/* Where the parts below server/ report their events. Any thread, also with a log's lock held. */
struct event_sink {
    void (*note)(void *arg, const struct event *e); /* NULL: nobody listens */
    void *arg;
};

static inline void event_note(const struct event_sink *to, const struct event *e) {
    if (to->note) to->note(to->arg, e);
}

#endif
