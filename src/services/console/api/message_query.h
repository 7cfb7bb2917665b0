/* Which records of a topic a request means: the query of the routes that show, copy and replay them.
 *
 *   from=end           the newest first (the default), =start, =OFFSET (with partition=), or =TIME
 *   since=, until=     not before this time, and not after that one
 *   live=true          continues with new records as they are written
 *   partition=N        only of this one
 *   key=, key_base64=  records with this key
 *   value=, find=      with this text in the value; in key, value or a header
 *   ignore_case=true   for those two
 *   header=, where=    see client/scan/filter.h
 *   key_decoder=, value_decoder=   see message_decoders.h
 *   newest=true        only the newest record that fits
 *   limit=N            so many at most
 *   paged=true         in the order of time, and the answer says where the page starts and ends
 *   before=, after=    the page before or after a position: the partitions' offsets, joined by dots
 *   now=MS             the time from which "15m" counts, so that several requests mean the same records
 *
 * value=, find= and where= see the decoded text; key= compares the bytes, as the key index does. All of this
 * runs on the request's worker. */
#ifndef OTTLA_SERVICES_CONSOLE_API_MESSAGE_QUERY_H
#define OTTLA_SERVICES_CONSOLE_API_MESSAGE_QUERY_H

#include "client/scan/search.h"
#include "services/console/api/message_decoders.h"

struct message_query {
    struct web_request *q;
    const struct metadata_response_metadata_response_topic *topic; /* in the request's arena */
    struct search_options options; /* without `format`; its `ctx` is this query */
    struct message_decoders decoders;
    struct strbuf key; /* the decoded key_base64 */
    int64_t now_ms;
    int32_t leader_epoch; /* leader epoch of the record that is being formatted */
    bool is_crowded;      /* a record was left out, because the budget had no room for `where` to parse it */
};

/* The topic is the route's first argument. The query must not move afterwards, and must be freed in any case.
 * false: an error answer is set. */
bool message_query_read(struct message_query *query, struct web_request *q);
void message_query_free(struct message_query *query);

/* Parses a position into the request's arena; a null text leaves *out as it is. false: an error answer is
 * set. */
bool message_query_parse_position(struct web_request *q, struct kstr text, struct search_position *out);

enum span_edge { EDGE_FROM, EDGE_TO, EDGE_END }; /* members of struct search_span */
/* Adds that edge of all partitions as a position. search: a resumable one for this query. */
void message_query_add_position(struct json *j, const char *name, const struct message_query *query,
                                const struct search *search, enum span_edge edge);

#endif
