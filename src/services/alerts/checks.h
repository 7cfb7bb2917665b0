/* The function of each rule in rules.c. It reads what was seen, and reports through judge.h. Pure. */
#ifndef OTTLA_SERVICES_ALERTS_CHECKS_H
#define OTTLA_SERVICES_ALERTS_CHECKS_H

enum { FLAPS_MOST = 16 };

struct look;
typedef void rule_check(struct look *l);

rule_check check_unreachable, check_no_controller, check_two_controllers, check_node_down, check_certificate;
rule_check check_offline, check_unclean, check_under_min_isr, check_silent, check_invalid;
rule_check check_under_replicated, check_flapping, check_unbalanced;
rule_check check_directory_failed, check_disk_low, check_disk_filling, check_damaged, check_lost;
rule_check check_behind, check_lag_growing, check_stuck;
rule_check check_gone, check_lost_records, check_crashing, check_churn, check_open_transaction;
rule_check check_connector_failed, check_connector_waiting, check_connector_skipping;
rule_check check_slot_growing, check_slot_unread;
/* in checks_copies.c: */
rule_check check_link_behind, check_link_paused, check_mirror_stopped, check_tier_behind, check_backup_old;

#endif
