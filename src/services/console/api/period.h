/* The query's `from` and `to`, for routes that look back. */
#ifndef OTTLA_SERVICES_CONSOLE_API_PERIOD_H
#define OTTLA_SERVICES_CONSOLE_API_PERIOD_H

#include "services/http/request.h"

/* In ms since 1970; if they are absent, 0 and INT64_MAX. false: an error answer is set. */
bool web_read_period(struct web_request *q, int64_t *from_ms, int64_t *to_ms);

#endif
