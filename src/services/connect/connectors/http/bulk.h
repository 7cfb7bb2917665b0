/* The _bulk API of Elasticsearch and OpenSearch. It answers 200 even if it has refused every document, and
 * gives each a status of its own in the body. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_BULK_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_BULK_H

#include "base/strbuf.h"
#include "services/connect/data/error.h"
#include "services/connect/data/record.h"

enum { BULK_ANSWER_MAX = 32 << 20 }; /* bytes */

/* Appends the line before a record's document. It names the document after the record, so that the server
 * takes it only once. */
void bulk_write_action(const struct connect_record *record, struct strbuf *out);
/* The status of each of n documents. One that was there already counts as taken. 0 or OE_INVALID. */
int bulk_read_answer(const struct strbuf *answer, int *statuses, int n, struct connect_error *error);

#endif
