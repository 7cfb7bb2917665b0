"""The proof that the sweep's judge can fail."""

from lib.case import case, check, equal, main
from sweeps.health.happening import Event
from sweeps.health.judge import Experience, false_alarms, leftovers, reports_of, suffers

PRODUCER, CONSUMER, NEIGHBOUR = Experience("checkout", "orders"), Experience("invoicer", "orders", "billing"), Experience("tracker", "clicks")
STALLED = {"delay": 30, "worst_delay": 30, "idle": 30}


def finding(severity, problem="", **labels):
    return {"severity": severity, "problem": problem, "labels": labels}


@case(needs=())
def the_judge_wants_the_right_name_and_severity():
    producer, consumer = PRODUCER._replace(**STALLED), CONSUMER._replace(**STALLED)
    check(suffers(producer, Event()) and not suffers(PRODUCER._replace(delay=10), Event()), "only a long delay is suffering")
    check(suffers(PRODUCER._replace(has_lost_records=True), Event(is_loss=True)), "a loss is suffering")

    for client, said, is_report in [
        (producer, finding("error", topic="orders"), True),
        (producer, finding("error", "it refuses checkout."), True),
        (producer, finding("error", node="2"), True),
        (producer, finding("error", node="1"), False),
        (producer, finding("error", "it refuses tracker at 127.0.0.2", topic="clicks"), False),
        (producer, finding("warning", topic="orders"), False),
        (consumer, finding("warning", group="billing"), True),
        (consumer, finding("warning", group="statistics"), False),
        (consumer, finding("advice", group="billing"), False),
    ]:
        equal(bool(reports_of([said], client, Event(nodes=(2,)))), is_report, f"whether {said} reports {client.name}")


@case(needs=())
def the_judge_finds_false_alarms():
    orders, clicks, node = finding("error", topic="orders"), finding("error", topic="clicks"), finding("error", node="1")
    said = [orders, clicks, node, finding("warning", topic="clicks")]

    equal(false_alarms(said, [PRODUCER, NEIGHBOUR], Event()), [orders, clicks, node], "all are well")
    equal(false_alarms(said, [PRODUCER._replace(worst_delay=10), NEIGHBOUR], Event()), [clicks], "one is in the grey zone")
    equal(false_alarms(said, [PRODUCER, NEIGHBOUR], Event(is_damage=True)), [], "a disk is broken")


@case(needs=())
def the_judge_wants_findings_to_end():
    for said, is_left in [
        ({"severity": "error", "id": "other", "cause": "LooksBack"}, True),
        ({"severity": "warning", "id": "report", "cause": "Present"}, True),
        ({"severity": "warning", "id": "report", "cause": "LooksBack"}, False),
        ({"severity": "warning", "id": "other", "cause": "Present"}, False),
        ({"severity": "advice", "id": "other", "cause": "Unchecked", "unknown": True}, True),
    ]:
        equal(bool(leftovers([said], {"report"}, {"LooksBack"})), is_left, f"whether {said} is left over")


if __name__ == "__main__":
    main()
