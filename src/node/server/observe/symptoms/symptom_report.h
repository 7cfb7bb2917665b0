/* This broker's symptoms in the answer to DescribeCauses, each with the change that came before it.
 *
 *   to see                     the sender needs
 *   a symptom                  Describe on its resource or on the cluster, or to be its user
 *   its resource and change    Describe on the resource
 *   its clients, and an ACL    Describe on the cluster; for the clients it is enough to be their user
 *   a setting or a quota       DescribeConfigs on the topic, the group or the cluster */
#ifndef OTTLA_NODE_SERVER_OBSERVE_SYMPTOMS_SYMPTOM_REPORT_H
#define OTTLA_NODE_SERVER_OBSERVE_SYMPTOMS_SYMPTOM_REPORT_H

#include <stdbool.h>

struct describe_causes_response;
struct request;

/* Loop thread; out->partial must be set. False: the request's memory is full. */
bool symptom_report(struct request *r, struct describe_causes_response *out);

#endif
