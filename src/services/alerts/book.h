/* The state of a cluster's alerts, as the records of its topic build it. The topic's order settles every
 * race between web processes.
 *
 *   rule/RULE/SETTING   the value, as rule_set reads it
 *   silence/ID          {"rule", "labels", "until", "by", "reason"}
 *   sender/RECEIVER     {"term", "door"}: a lease; an empty "door" frees it (ledger.h)
 *   sent/RECEIVER/ID    an alert (alert_write) with "cluster", "ends" and "told" (ledger.h)
 *   history/ID/SINCE    an alert with "ends" and "silenced" (alert_history.h)
 *   web/NAME            a failure of a separate web process (web_reports.h)
 *   test                who last sent a test alert; writing it proves the right to do so
 *
 * alert_keys.h deletes the keys of ended silences and former receivers.
 *
 * A record that cannot be read is skipped, because a newer release may have written it. Pure. One owner. */
#ifndef OTTLA_SERVICES_ALERTS_BOOK_H
#define OTTLA_SERVICES_ALERTS_BOOK_H

#include "base/hashmap.h"
#include "base/vec.h"
#include "client/state/log.h"
#include "services/alerts/web_reports.h"
#include "services/health/rules/judge.h"
#include "services/health/survey/seen.h"

enum { SILENCES_MAX = 1000, RECORD_TREE_MAX = 64 << 20 /* bytes, for json_of_record */ };

/* Covers the alerts that have its rule and all of its labels. A label that ends with "*" is a prefix. */
struct silence {
    char id[ALERT_ID]; /* follows from rule and labels, so a second silence of the same replaces the first */
    int rule;          /* -1: all */
    bool is_former;    /* it names the rule that was merged into that one, and covers only its findings */
    struct subject subject;
    int64_t until_ms; /* since 1970; 0: until it is removed */
    const char *by, *reason;
};

/* What operators and separate web processes have said. */
struct book {
    struct rule_values values[RULES];
    struct hashmap silences; /* id → struct silence */
    struct web_reports web;
    VEC(int32_t) maintenance; /* the brokers, by the last probe */
};

void book_init(struct book *b, uint64_t seed);
void book_free(struct book *b);
/* Takes a record about a rule, a silence or a web process, and skips others. */
void book_apply(struct book *b, const struct state_record *r, int64_t wall_ms);
/* Takes over which brokers are in maintenance, unless the probe has not reached the cluster. */
void book_follow_probe(struct book *b, const struct probe_result *probe);
/* Does a silence cover the alert, or is each node that it blames silenced? A broker's maintenance silences
 * only what reports its absence, and not what clients suffer from that. */
bool book_silences(const struct book *b, const struct alert *a, int64_t wall_ms);
/* Lets the judge ask the book which findings are silenced. The judge borrows it. */
void book_advise_judge(const struct book *b, struct judge *judge);
/* Has an operator accepted the unclean election that the alert reports? Nothing can undo one, so a silence
 * that names both its rule and a topic says that. A wider one, as for maintenance, does not. */
bool book_accepts(const struct book *b, const struct alert *a, int64_t wall_ms);
/* Can this silence be added? Drops those that have ended. */
bool book_has_room(struct book *b, const struct silence *s, int64_t wall_ms);

static inline bool silence_has_ended(const struct silence *s, int64_t wall_ms) {
    return s->until_ms && s->until_ms <= wall_ms;
}
/* Sets rule, id and end from what an operator has typed; the subject is set already. rule: a name or "all";
 * duration: as for alert_duration_read, or "forever". Returns NULL, or a static text about the mistake. */
const char *silence_prepare(struct silence *s, const char *rule, const char *duration, int64_t wall_ms);
/* The rule as the operator has named it, or "all". */
const char *silence_rule_name(const struct silence *s);
void silence_write(struct json *j, const struct silence *s);

/* Records of an operator's changes, in the arena. s NULL: removes the silence. value NULL: the default. */
struct state_record silence_record(struct arena *a, const char *id, const struct silence *s);
struct state_record setting_record(struct arena *a, const char *rule, const char *setting, const char *value);

/* The rest of the text after the prefix; NULL: it does not begin with it. */
const char *key_after(const char *text, const char *prefix);
/* A record whose value is the JSON text, which is freed. If the arena is full, its key is NULL. */
struct state_record json_record(struct arena *a, const char *key, struct json *j);
/* The value as a tree in the arena. NULL: it is a tombstone, or not JSON. */
const struct jvalue *json_of_record(struct arena *a, const struct state_record *r);

#endif
