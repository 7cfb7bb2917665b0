/* Creates missing topics: those that clients name in Metadata requests (auto.create.topics.enable), and the
 * coordinators' own topics. It works in the background; the client asks again. Source:
 * DefaultAutoTopicCreationManager. */
#ifndef OTTLA_NODE_SERVER_CONTROL_AUTO_CREATE_H
#define OTTLA_NODE_SERVER_CONTROL_AUTO_CREATE_H

#include <stdbool.h>

#include "base/kstr.h"

struct auto_create;
struct create_topics_request_creatable_topic;
struct node;
struct request;

bool auto_create_enabled(const struct node *n);
/* Loop thread. Fill one list with names, then submit it, which gives it up (an empty one does nothing). Names
 * are left out if their topic is being created already, or exists when its turn comes. The coordinators'
 * topics get their own settings. `r`: the request whose client is charged by the quota on changes of topics.
 */
struct auto_create *auto_create_begin(struct request *r);
/* Any thread: a request of the node itself, which no quota charges. */
struct auto_create *auto_create_begin_own(struct node *n);
void auto_create_add(struct auto_create *c, struct kstr name);
/* Creates the topic with the settings that it names. Errors are kept for keep_ms in the node's topic_errors,
 * whose topic_errors_begin has let the topic through; with 0 they are only logged. */
void auto_create_add_topic(struct auto_create *c, const struct create_topics_request_creatable_topic *topic,
                           int64_t keep_ms);
void auto_create_submit(struct auto_create *c);
/* The same for the client of `r`: the audit log names it, and another controller authorizes it. */
void auto_create_submit_for(struct auto_create *c, struct request *r);

#endif
