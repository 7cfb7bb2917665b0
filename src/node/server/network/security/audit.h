/* The log of the authorizer: who may or may not do what, and by which rule. Its lines are those of Kafka's
 * kafka.authorizer.logger, and its level applies. With ottla.authorizer.log=FILE they are written there
 * instead, as JSON. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_AUDIT_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_AUDIT_H

#include <stdint.h>

#include "base/log.h"

struct acl_question;
struct audit;
struct node;
struct request;
struct verdict;

struct audit *audit_create(struct node *n);
/* Any thread; never waits for the disk. */
void audit_add(struct audit *a, enum log_level level, const struct request *r, const struct acl_question *q,
               const struct verdict *v, int32_t uses);
/* After the workers have ended, which write the file. */
void audit_free(struct audit *a);

#endif
