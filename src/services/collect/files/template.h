/* The paths of a log's rotated files, with a placeholder for each number and each English name of a month or
 * a weekday. It is derived from one example:
 *
 *   the log       /srv/web2/app.log
 *   an example    /srv/web2/2026-01/app-01-31-2026-1.log.gz
 *   the template  /srv/web2/%n-%n/app-%n-%n-%n-%n.log
 *
 * Numbers that tell logs apart stay: those that the example shares with the log's own path, those before a
 * date, and those of folders without a date. The endings of compressed and temporary files are ignored, and a
 * percent sign is doubled. All paths are absolute. Any thread. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_TEMPLATE_H
#define OTTLA_SERVICES_COLLECT_FILES_TEMPLATE_H

#include <stdbool.h>
#include <stdint.h>

/* The caller frees these two. NULL: it would have no placeholder. */
char *template_of_rotation(const char *log, const char *example);
/* For two files of one series: all numbers vary from the first difference on. */
char *template_of_series(const char *earlier, const char *later);

bool template_matches(const char *template, const char *folder, const char *name);
bool template_has_varying_folder(const char *template);
/* Does the name have something that a placeholder stands for? */
bool template_name_varies(const char *name);

typedef void template_visit(void *context, const char *folder, const char *name, uint64_t inode);
/* Visits the regular files that match. Blocks. 0, or the errno of a folder that cannot be listed. */
int template_list(const char *template, template_visit *visit, void *context);

#endif
