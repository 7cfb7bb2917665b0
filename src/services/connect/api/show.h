/* Connectors as the API shows them: each function writes one value into the answer. No secret is among it.
 * false: an error answer is set. */
#ifndef OTTLA_SERVICES_CONNECT_API_SHOW_H
#define OTTLA_SERVICES_CONNECT_API_SHOW_H

#include "services/connect/api/call.h"
#include "services/connect/plugins/check.h"

bool kc_show_config(struct web_request *q, const struct connect_stored *connector);
/* check: of a change that has been stored, for its warnings; or NULL. */
bool kc_show_info(struct web_request *q, const struct connect_stored *connector,
                  const struct connect_check *check);
bool kc_show_tasks(struct web_request *q, const struct connect_stored *connector);

/* With expand=progress or expand=warnings in the query, these add what Kafka Connect does not tell. */
void kc_show_status(struct web_request *q, const struct connect_stored *connector);
void kc_show_task_status(struct web_request *q, const struct connect_stored *connector, int task);

#endif
