"""The proof that the sweep's judge can fail."""

from decimal import Decimal

from lib.case import case, equal, main
from sweeps.values.judge import Binary, Duration, Real, Sent, Time, judge

FIELDS = {"price": Decimal("19.99"), "code": "007", "paid": True, "at": Time(1_000_001_001, 9), "part": Real(0.5, "<f"),
          "deep": [{"blob": Binary(b"\0")}], "took": Duration(14, 2, Decimal("0.003"))}  # fmt: skip
SHOWN = {**FIELDS, "at": "1970-01-01T00:00:01.000001001Z", "part": Decimal("0.5"), "deep": [{"blob": "AA=="}], "took": "P14M2DT0.003S"}
CHANGES = [("price", Decimal(20)), ("price", "19.99"), ("price", None), ("code", Decimal(7)), ("paid", Decimal(1)), ("part", "NaN"),
           ("at", "1970-01-01 00:00:01.000001+00"), ("deep", []), ("deep", [{"blob": "\ufffd"}]), ("took", "1 year 2 days"), ("new", "")]  # fmt: skip


@case(needs=())
def the_judge_finds_changes_and_losses():
    sent = [Sent(number, {**FIELDS, "id": Decimal(number)}, b"", is_odd=number == 1, place=(0, number)) for number in range(2)]
    good, odd, stranger = ({**SHOWN, "id": Decimal(number)} for number in range(3))

    def symptoms(*arrived, **told):
        return [symptom for symptom, _ in judge(sent, arrived, **told)]

    equal(symptoms(good, odd), [], "all has arrived")
    for name, value in CHANGES:
        equal(symptoms({**good, name: value}, odd, said="at offset 1"), ["a value changes in silence"], f"{name} as {value!r}")
    equal(symptoms(good, odd, stranger), ["a record arrives that was not sent"], "one too many")

    equal(symptoms(good, said="at offset 1"), [], "a warning names the odd record")
    equal(symptoms(good, said="at offset 10"), ["a record is lost in silence"], "a warning names another record")
    equal(symptoms(odd, said="at offset 1"), ["a record is lost in silence"], "a warning excuses no good record")
    equal(symptoms(refused={0: "", 1: ""}), ["a good record is refused"], "all is refused")


if __name__ == "__main__":
    main()
