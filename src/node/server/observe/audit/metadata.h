/* Describes a decision of the active controller by the records that it writes. A request that is refused,
 * only validated, or repeated writes none, and so leaves no entry. Pure. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_AUDIT_METADATA_H
#define OTTLA_NODE_SERVER_OBSERVE_AUDIT_METADATA_H

#include "node/cluster/image/image.h"
#include "node/cluster/image/record.h"
#include "node/server/observe/audit/changes.h"

/* key: of the request's API. before: the metadata without these records. */
void changes_add_records(struct changes *c, int16_t key, const struct record_list *records,
                         const struct image *before);

#endif
