"""The proof that the sweep's judge can fail."""

from lib.case import case, equal, main
from sweeps.readers.judge import judge_deliveries, judge_stop
from sweeps.readers.reader import FORK, HARMLESS

KEPT, LOST, NEW = ["kept-0000", "kept-0001"], ["lost-0002"], ["new-0003", "new-0004"]


@case(needs=())
def the_judge_finds_skips_repeats_and_needless_stops():
    def symptoms(delivered, has_stopped=False, before_commit=None):
        return [symptom for symptom, _ in judge_deliveries(delivered, KEPT + NEW, KEPT, has_stopped, before_commit)]

    equal(symptoms(KEPT + LOST + NEW), [], "it has gone back to the fork")
    equal(symptoms(KEPT + LOST + NEW[1:]), ["skips records"], "it has kept its offset")
    equal(symptoms(KEPT + LOST + KEPT + NEW), ["repeats records"], "it has gone back to the start")
    twice = dict.fromkeys(KEPT, 2)
    equal(symptoms(2 * KEPT + NEW, before_commit=twice), [], "it had repeated them before its commit")
    equal(symptoms(3 * KEPT + NEW, before_commit=twice), ["repeats records"], "and again after it")
    equal(symptoms(KEPT + LOST), ["makes no progress"], "it waits")
    equal(symptoms(KEPT + LOST, has_stopped=True), [], "it has stopped")
    equal(symptoms(KEPT + LOST + NEW[1:], has_stopped=True), ["skips records before it stops"], "it has stopped too late")

    def of_stop(failure, event):
        return [symptom for symptom, _ in judge_stop(failure, event, may_stop=(FORK,))]

    equal(of_stop("the log was truncated", FORK), [], "it names the cause")
    equal(of_stop("an error", FORK), ["stops without naming the cause"], "it names none")
    equal(of_stop("the log was truncated", HARMLESS), ["stops although it could go on"], "nothing was lost")


if __name__ == "__main__":
    main()
