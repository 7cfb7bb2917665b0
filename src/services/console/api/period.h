/* The query's `from` and `to`, for routes that look back. */
#ifndef OTTLA_SERVICES_CONSOLE_API_PERIOD_H
#define OTTLA_SERVICES_CONSOLE_API_PERIOD_H

#include "services/http/request.h"

/* In ms since 1970; if they are absent, 0 and INT64_MAX. false: an error answer is set. */
bool web_read_period(struct web_request *q, int64_t *from_ms, int64_t *to_ms);
/* One parameter that is a time of base/time/parse.h; *ms stays if it is absent, and is 0 before 1970. false:
 * the request is refused. */
bool web_query_time(struct web_request *q, const char *name, int64_t now_ms, int64_t *ms);

#endif
