/* Where rotation puts a log's files. Those in its own folder with the stamp at the end, app.log.1, always
 * belong to its family. There are three more layouts:
 *
 *   app.1.log, app-2026-01-31-1.log.gz   an inner stamp: logrotate's `extension`, log4j, logback
 *   old/app.log.1                        another folder: logrotate's `olddir`
 *   2026-01/app-01-31-2026.log, app1.log any other path with numbers: a template (template.h)
 *
 * Such a name proves nothing, since worker.1.log may be a log of its own. So a family takes on a layout only
 * when its live generation has turned up in such a file, and keeps it from then on. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_LAYOUT_H
#define OTTLA_SERVICES_COLLECT_FILES_LAYOUT_H

#include "services/collect/files/match.h"

/* The family that a name in this folder belongs to; or NULL. By a template, it may be another folder's. */
struct family *layout_find_family(const struct folder *folder, const char *name);
/* Does a listing of the family have this file? */
bool layout_has_file(const struct family *family, const char *folder, const char *name);

/* Adds the files that the folder's families have in other folders. 0, or an errno. */
int layout_list_olddirs(struct follower *f, struct folder *folder, struct listed_files *files);

/* For a generation whose file has changed since its `stat`. May that have been copied to a place without
 * events, truncated, and written again with the same beginning? Then only a plan can tell. */
bool layout_may_hide_copy(struct follower *f, const struct generation *g);
/* Call it before each check, and at the end. */
void layout_forget_surveys(struct follower *f);

/* Call it between making the folder's plans and applying them. true: they must not be applied, because a
 * family has taken on a layout, or the files have changed meanwhile. */
bool layout_learn(struct follower *f, struct folder *folder, struct listed_files *files);

#endif
