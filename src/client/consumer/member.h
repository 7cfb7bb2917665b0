/* A member of a classic group. It joins, sends heartbeats and takes part in rebalances by itself, whether or
 * not anybody reads, so a client that does not poll holds up nobody. It has no thread: each step is a job for
 * a worker, and between the steps it waits in base/io/waiting.h. Any thread. */
#ifndef OTTLA_CLIENT_CONSUMER_MEMBER_H
#define OTTLA_CLIENT_CONSUMER_MEMBER_H

#include "base/io/worker.h"
#include "base/java/regex.h"
#include "base/io/waiting.h"
#include "client/consumer/uplink.h"

struct member;

/* The member copies what it needs. */
struct member_options {
    struct workers *workers;
    struct waiting *waiting;
    /* the workers' lane, so that one user's waiting requests hold up no other user; may be NULL */
    const void *lane;
    struct login login;
    const char *group, *client_id;
    const char *protocol_type, *log_area; /* literals */
    const struct kstr *topics;            /* sorted */
    int32_t topics_n;
    struct regex *pattern;       /* instead of topics; the member takes it over */
    const struct kstr *excluded; /* topics that the pattern does not stand for, though it matches them */
    int32_t excluded_n;
    const char *only_assignor; /* a literal; NULL: it offers the usual strategies of assignor.h */
    int32_t session_ms;
    int32_t refresh_ms;     /* how often it looks for new topics and partitions */
    _Atomic int64_t *meter; /* counts its memory, in bytes; may be NULL */
    /* Called on a worker before the member joins again; member_look then shows it as not stable. false: call
     * again soon. Both callbacks may be NULL. */
    bool (*revoke)(void *owner, struct member *m, struct admin *a);
    void (*ended)(void *owner); /* no more calls follow */
    void *owner;
};

/* NULL: no memory; `ended` is not called then. */
struct member *member_begin(const struct member_options *o);
/* Leaves the group, and gives up the caller's hold. Blocks briefly. If `a` is NULL, the member leaves in its
 * next step. */
void member_leave(struct member *m, struct admin *a);
/* New connections log in as this user. */
void member_set_login(struct member *m, struct login who);
/* An idle member sends fewer heartbeats, and leaves the search for new partitions to the group's leader. */
void member_set_idle(struct member *m, bool is_idle);

struct member_view {
    uint64_t serial; /* changes with the assignment */
    bool is_stable;  /* the assignment is its own right now */
    int16_t error;   /* Kafka's code for a problem that waiting does not fix */
    /* Only if the serial has changed; in the arena: */
    const char *id;     /* NULL: no memory */
    int32_t generation; /* -1: it is in no group */
    bool is_continued;  /* nobody else can have had a partition that it had before and still has */
    struct kbytes assignment;
};

void member_look(struct member *m, uint64_t known_serial, struct arena *a, struct member_view *v);
/* The topics that it subscribes to, sorted; with a pattern, those that match now. 0 or Kafka's error code. */
int16_t member_topics(struct member *m, struct admin *a, struct kstr **topics, int32_t *n);
/* Takes any member out of its group; blocks briefly. */
void member_remove(struct admin *a, const char *group, struct kstr id);

#endif
