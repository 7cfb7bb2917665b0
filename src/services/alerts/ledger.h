/* What one receiver has been sent, what is still due, and which web process notifies it. All web processes
 * that know the receiver keep a copy, through the records of the cluster's topic (book.h). Pure. One owner.
 *
 * Each alert has a note:
 *
 *   fires --> pending -- delivered --> known -- is over --> ends -- delivered --> (gone)
 *
 * An alert that is over before it was sent is still delivered, first as firing and then as resolved. So a
 * receiver that was down misses nothing, and there is never more than one note for an alert.
 *
 * 1. Only the holder of the lease changes notes and delivers. A lease record names the next term; the first
 *    one in the topic wins, whether it renews or takes over. So the web processes' clocks need not agree.
 * 2. A web process asks for the lease only while there are notes or news. A quiet cluster writes nothing.
 * 3. A note is saved before it is delivered, and again afterwards. A web process that dies in between causes
 *    the one repetition that no protocol can avoid.
 * 4. A web process that cannot reach the topic is `alone`: it delivers without the lease, and saves later.
 * 5. One note may be the reason why a message fails. So notes that have failed wait behind all others, and
 *    are retried in ever smaller messages, until that note is alone in one.
 * 6. If NOTES_MAX notes wait, a new alert takes the place of the one that has ended first. */
#ifndef OTTLA_SERVICES_ALERTS_LEDGER_H
#define OTTLA_SERVICES_ALERTS_LEDGER_H

#include "services/alerts/book.h"
#include "services/health/rules/judge.h"

enum { LEASE_MS = 4000, NOTES_MAX = 4096 };

struct note {
    struct alert alert;
    char *cluster;   /* its label, which must not change before the alert is resolved */
    int64_t ends_ms; /* since 1970; 0: it fires */
    bool delivered;
    /* not saved: */
    bool gone;
    bool is_test;                    /* it has no rule, and is in no ledger */
    bool confirmed;                  /* it has fired in this process, too */
    int64_t noticed_ms;              /* monotonic */
    uint32_t changes, saving, saved; /* counters: made, being written, written */
    uint64_t retry_turn;             /* notes with the same one are retried together; 0: it has not failed */
};

static inline const char *note_rule_name(const struct note *n) {
    return n->is_test ? "TestAlert" : alert_rule_name(&n->alert);
}

/* The same for an alert of one cluster, whichever web process sends it. */
static inline void note_fingerprint(const struct note *n, char id[ALERT_ID]) {
    subject_id(n->alert.id, &(struct subject){{n->cluster}}, id);
}

struct ledger {
    char receiver[ALERT_ID], process[ALERT_ID]; /* ids: the receiver's, and this process's */
    struct hashmap notes;                       /* an alert's id → struct note */
    int message_max;                            /* alerts in one message; the owner may lower it */
    uint64_t retry_turns;                       /* given to notes so far */
    int evicted;                                /* by rule 6; the owner reports them, and resets it */
    int64_t term;
    char holder[ALERT_ID];
    /* monotonic: */
    int64_t heard_ms;      /* when the holder's last record was read */
    int64_t asked_ms;      /* when this process last asked for the lease, */
    int64_t asked_term;    /* and for which term */
    int64_t held_until_ms; /* by this process */
};

/* What a web process knows at the moment. */
struct ledger_facts {
    struct judge *judge;
    const struct book *book;
    const char *cluster;
    struct moment now;
    bool alone;
};

void ledger_init(struct ledger *o, const char *receiver, const char *process, uint64_t seed);
void ledger_free(struct ledger *o);

/* ---- the topic ---- */

/* Takes a record about this receiver, and skips others. */
void ledger_apply(struct ledger *o, struct judge *judge, const struct state_record *r, int64_t mono_ms);
/* The topic is read from its start. A new topic gets the notes that this process knows. */
void ledger_start_over(struct ledger *o);
/* The topic can be read again after a failure. The holder gets a moment to renew its lease. */
void ledger_resume(struct ledger *o, int64_t mono_ms);

/* Brings the notes in line with the judge, if this process may. Returns whether there are news that it may
 * not note yet. */
bool ledger_update(struct ledger *o, const struct ledger_facts *f);
/* The record that takes or renews the lease. Its key is NULL if that is not due, or the lease is taken. */
struct state_record ledger_lease(struct ledger *o, struct arena *a, int64_t mono_ms);
/* The record that frees the lease, so that no peer has to wait. Its key is NULL if it is not held. */
struct state_record ledger_resign(const struct ledger *o, struct arena *a, int64_t mono_ms);
/* Appends the records of unsaved notes to v, up to `most` records and about *room bytes. Returns how many. */
int ledger_unsaved(struct ledger *o, struct arena *a, struct state_record *v, int most, size_t *room);
/* Those records have been written, or not. */
void ledger_saved(struct ledger *o, bool done);

/* ---- the receiver ---- */

/* Alerts that all fire, or that are all resolved. Owns copies of their notes. */
enum { MESSAGE_ALERTS = 200 };
struct message_alerts {
    bool resolved;
    int n;
    struct note notes[MESSAGE_ALERTS];
};

bool ledger_may_deliver(const struct ledger *o, const struct ledger_facts *f);
/* The next message with alerts that have not failed. false: none is due, or this process may not deliver. */
bool ledger_next(const struct ledger *o, const struct ledger_facts *f, struct message_alerts *m);
/* The same with alerts that have failed, those that have waited longest. */
bool ledger_retry(const struct ledger *o, const struct ledger_facts *f, struct message_alerts *m);
/* Alerts that have been sent and still fire, for a receiver that wants to hear of them again and again. *at
 * begins as 0. false: there are no more. */
bool ledger_repeat(const struct ledger *o, const struct ledger_facts *f, size_t *at,
                   struct message_alerts *m);
/* The message of ledger_next or ledger_retry is done with: the receiver has accepted it, or never will. */
void ledger_delivered(struct ledger *o, const struct message_alerts *m);
/* Its alerts are left to ledger_retry. splits: as two messages, because one alert may be the reason. */
void ledger_failed(struct ledger *o, const struct message_alerts *m, bool splits);
/* Frees all alerts but the first `kept`. */
void message_alerts_shorten(struct message_alerts *m, int kept);
void message_alerts_free(struct message_alerts *m);
/* How many alerts wait for their delivery. */
int ledger_waiting(const struct ledger *o, const struct ledger_facts *f);

#endif
