/* The life of this node as a broker, as the controller sees it. The broker registers. Its heartbeats say that
 * it is alive, how much of the metadata it has, and which directories have failed or are cordoned. It leaves
 * by a controlled shutdown. Source: BrokerLifecycleManager, BrokerRegistrationTracker.
 *
 *     STARTING   registers; its metadata is behind   → RECOVERY  the controller says that it has caught up
 *     RECOVERY   node_open_broker: replicas          → RUNNING   it is unfenced: node_serve_broker
 *     RUNNING                                        → LEAVING   broker_life_leave
 *     LEAVING    other brokers take over its         → OVER      it may stop; or no controller has answered
 *                partitions                                      for the time of a session; or after minutes
 *
 * When the active controller runs in the same process, the broker's session lasts as long as both do, and the
 * broker sends heartbeats only when it has something to say (a single node never does on its own). */
#ifndef OTTLA_NODE_SERVER_CONTROL_BROKER_LIFE_H
#define OTTLA_NODE_SERVER_CONTROL_BROKER_LIFE_H

#include <stdbool.h>

struct broker_life;
struct image;
struct node;

struct broker_life *broker_life_create(struct node *n);
void broker_life_destroy(struct broker_life *l); /* NULL is allowed */

/* Control thread, or before it runs. Registers the broker. If the active controller is in this process, the
 * broker is registered when this returns; if that fails: an error, and *why (to be freed). Otherwise
 * registration continues in the background, and ends the process if, for
 * initial.broker.registration.timeout.ms, it is refused or no controller can be reached. */
int broker_life_begin(struct broker_life *l, char **why);
/* Control thread, or before it runs: the replicas are open, so the controller may unfence the broker. */
void broker_life_ready(struct broker_life *l);

/* Any thread except the control thread: begins the controlled shutdown and waits until the broker may stop.
 */
void broker_life_leave(struct broker_life *l);
/* Any thread: has that begun? */
bool broker_life_is_leaving(const struct broker_life *l);
/* Control thread: is there no other broker that could take over, or would have to know? */
bool broker_life_is_alone(const struct broker_life *l);
/* After the control thread has ended: leaves on the caller's thread. */
void broker_life_leave_alone(struct broker_life *l);

/* Control thread: the metadata has changed; another controller has become active. */
void broker_life_published(struct broker_life *l, const struct image *image);
void broker_life_moved(struct broker_life *l);
/* Any thread: the set of directories that are offline or cordoned has changed. */
void broker_life_directories(struct broker_life *l);

#endif
