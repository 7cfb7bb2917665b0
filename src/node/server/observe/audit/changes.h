/* The changes that one request has made, on their way to the audit log (audit_log.h). One owner. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_AUDIT_CHANGES_H
#define OTTLA_NODE_SERVER_OBSERVE_AUDIT_CHANGES_H

#include "base/kstr.h"
#include "node/server/observe/audit/audit_log.h"

/* The sender of a request. Borrows its texts. */
struct actor {
    struct kstr type, name; /* the principal */
    struct kstr address, client_id;
};

/* As in printf("%.*s%s", AUDIT_SHOWN(text)): a client's text, with an ellipsis if it had to be cut. */
#define AUDIT_SHOWN(text) changes_shown_len(text), (text).s ?: "", (text).len > AUDIT_TEXT_MAX ? "…" : ""
enum { AUDIT_TEXT_MAX = 300 }; /* bytes */
int changes_shown_len(struct kstr text);
/* The text, or "(hidden)" if it may be a URL with a password. */
struct kstr changes_hide_login(struct kstr text);

struct changes;

/* Copies the actor's texts. */
struct changes *changes_begin(struct audit_log *log, enum audit_file file, struct actor actor);
/* Says what the following details are about; action is static, such as "topic.delete". Calls in a row with
 * the same action and resource share an entry. */
void changes_add(struct changes *c, const char *action, struct kstr resource);
/* Adds to that entry. When it is full, another one continues it. Never pass a secret. */
void changes_detail(struct changes *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

enum changes_outcome { CHANGES_MADE, CHANGES_UNCONFIRMED, CHANGES_NOT_MADE };
/* Writes the entries to the node's log and the audit log, unless they were not made, and frees. Never waits
 * for the disk. c may be NULL. */
void changes_end(struct changes *c, enum changes_outcome outcome);

#endif
