/* A sink's files, by the URLs that Iceberg's metadata has for them. A URL must lie beneath the configured
 * directory or prefix, or beneath a location that has been admitted.
 *
 * One owner. Calls block, and use task->wait while the store is unreachable. Errors are those of
 * data/error.h, and OE_NOTFOUND and OE_EXISTS as in base/io/objects/store.h, each with a message. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_STORE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_STORE_H

#include "services/connect/connectors/iceberg/settings.h"

struct iceberg_store;

/* Borrows the task and the settings, which are valid. Of the task it uses only the guards, is_stopping and
 * wait. It creates a directory that is missing. */
int iceberg_store_open(struct connect_task *task, const struct iceberg_settings *settings,
                       struct iceberg_store **out, struct connect_error *error);
/* NULL is allowed. */
void iceberg_store_close(struct iceberg_store *store);

/* The URL of the configured directory or prefix, without a slash at its end. */
const char *iceberg_store_url(const struct iceberg_store *store);
/* Makes a table's location reachable, if the connectors' guards allow it. */
int iceberg_store_admit(struct iceberg_store *store, const char *location, struct connect_error *error);
/* The same only until iceberg_store_end_job, since each admitted folder keeps its connections. */
int iceberg_store_admit_for_job(struct iceberg_store *store, const char *folder, struct connect_error *error);
void iceberg_store_end_job(struct iceberg_store *store);
/* What follows the folder's URL and a slash, however the two spell their scheme; NULL: it is elsewhere. */
const char *iceberg_url_beneath(const char *url, const char *folder);

/* Overwrites *content, whose limit applies. */
int iceberg_store_read(struct iceberg_store *store, const char *url, struct strbuf *content,
                       struct connect_error *error);
int iceberg_store_write(struct iceberg_store *store, const char *url, const struct strbuf *content,
                        struct connect_error *error);
/* For a name that writers compete for: it never falls back to a put without a condition. */
int iceberg_store_write_exclusive(struct iceberg_store *store, const char *url, const struct strbuf *content,
                                  struct connect_error *error);
/* For a small file that has new content now and then. Readers get the old or the new one. OE_EXISTS: the
 * bucket has locked the old one. */
int iceberg_store_replace(struct iceberg_store *store, const char *url, const struct strbuf *content,
                          struct connect_error *error);
/* These read and write local files of any size. */
int iceberg_store_download(struct iceberg_store *store, const char *url, int64_t bytes, const char *path,
                           struct connect_error *error);
int iceberg_store_upload(struct iceberg_store *store, const char *url, const char *path, int64_t *bytes,
                         struct connect_error *error);
/* OE_EXISTS: the bucket has locked the file. */
int iceberg_store_delete(struct iceberg_store *store, const char *url, struct connect_error *error);

/* Visits what lies directly in the folder, and has a name that begins with the prefix. An entry's name is
 * relative to the folder. The visitor returns 0. */
int iceberg_store_list(struct iceberg_store *store, const char *folder, const char *prefix,
                       object_visitor *visit, void *arg, struct connect_error *error);
/* The time to compare with those of files: this machine's, or the bucket's if that is earlier. */
int64_t iceberg_store_now_ms(struct iceberg_store *store);
/* Removes the unfinished files that killed writers have left before that time, in ms since 1970. */
int iceberg_store_clean(struct iceberg_store *store, int64_t before_ms, struct connect_error *error);

#endif
