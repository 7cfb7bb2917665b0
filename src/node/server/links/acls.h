/* Private to links/: the ACLs that a link copies. kafka/security/acl_copy.h decides which those are. The
 * controller knows which ACLs the link has created, and deletes those of them that are no longer wanted. The
 * task's thread, unless a function says otherwise. */
#ifndef OTTLA_NODE_SERVER_LINKS_ACLS_H
#define OTTLA_NODE_SERVER_LINKS_ACLS_H

#include "kafka/security/acl_copy.h"
#include "node/server/links/work.h"

typedef struct describe_links_response_skipped_acl skipped_acl;

/* What the operator should know about a link's ACLs. */
struct acl_report {
    bool is_known; /* the source's ACLs have been read */
    skipped_acl *skipped;
    int32_t skipped_n, skipped_count; /* a very long list is cut short, but counted in full */
    struct kstr *warnings;
    int32_t warnings_n;
};

#define ACLS_NEED_AUTHORIZER                                                                                 \
    "This cluster has no authorizer, so copied ACLs would have no effect, and everybody could read the "     \
    "mirrors. Set authorizer.class.name on all its nodes, or use the link without --acls."

/* ---- acls.c; a report is in `scratch`, and stays unknown if the source's ACLs cannot be read ---- */

/* Any thread. Does this node let everybody use what has no ACL? */
bool acls_allow_everyone(const struct node *n);
/* The source's ACLs, sorted, with their texts in `scratch`. The caller frees the list, which is empty after a
 * failure. */
bool acls_read_source(struct work *w, struct acl_rules *rules, enum acl_default *source_default);
/* Sets the request's ACLs; in `scratch`. It borrows their texts. */
void acls_put(struct work *w, struct alter_mirrors_request *q, const struct acl_rules *rules);
/* After work_read_source: brings the link's ACLs in line with the source's. Topics that are about to be
 * created get only claims and the rules that deny. If the source does not report its ACLs, it does what
 * acls_narrow does, and fails. is_last: mirrors are about to end, so the controller is asked even if nothing
 * seems to differ. */
bool acls_sync(struct work *w, bool is_last, struct acl_report *report);
/* The same before mirrors are created. False: they would lack a claim or a Deny. */
bool acls_precede_mirrors(struct work *w);
/* Without the source: takes the link's ACLs off the names that are this cluster's own. Allows nothing new. */
bool acls_narrow(struct work *w);
/* After work_read_source: changes nothing. ends: as it would be after the end of the whole link. */
bool acls_preview(struct work *w, bool ends, struct acl_report *report);
/* After the whole link has ended, and work_refresh: applications must be able to use new names now. So the
 * source's prefixes, which *report lists, are copied where they are free. Updates *report. */
bool acls_finish(struct work *w, struct acl_report *report);

/* ---- acl_report.c; any thread ---- */

/* From a plan that is complete; in the arena. */
struct acl_report acl_report_make(const struct acl_copy *copy, struct arena *a);
void acl_report_warn(struct acl_report *report, struct arena *a, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Warns of wildcards that an earlier release has copied for this link, and that nobody narrows any more. */
void acl_report_warn_of_wildcards(struct acl_report *report, struct arena *a, const struct image *image,
                                  const struct link_config *link);
/* The task's thread; in `scratch`. If this cluster was the source: names each of its own ACLs that applies to
 * a mirror or a copied group, and that the source lacks. Each warning begins with ACL_LEFTOVER, and ends with
 * a command. */
#define ACL_LEFTOVER "The source lacks "
void acl_report_warn_of_leftovers(struct acl_report *report, struct work *w, const struct acl_copy *copy);
struct acl_report acl_report_copy(const struct acl_report *report, struct arena *a);
/* To and from the fields of DescribeLinks. Both borrow. */
void acl_report_put(const struct acl_report *report, struct describe_links_response_link *link);
struct acl_report acl_report_of(const struct describe_links_response_link *link);

/* ---- names.c ---- */

/* Tells the plan which groups and transactional ids this cluster has. False: some may be missing. */
bool names_gather(struct work *w, struct acl_copy *copy);
/* Fails with the likely reason for that. */
bool names_fail(struct work *w);
/* Any thread. Serves MirrorCommits with wantsNames, as coordinator_take_commits does the others. */
void names_report(struct node *n, const struct mirror_commits_request *in, struct arena *a,
                  void (*done)(void *arg, const struct mirror_commits_response *out), void *arg);

#endif
