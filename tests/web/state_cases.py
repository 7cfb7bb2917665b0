"""Writers that race, in every topic in which ottla keeps state (state_topics.py). state_slow_cases.py has the faults."""

import threading
from concurrent.futures import ThreadPoolExecutor

from lib.broker import Broker
from lib.case import case, check, main, wait_for
from lib.proxy import Proxy

from state_topics import TIMEOUT, SMALL, TOPICS, Catalog, Process, create_data, for_each


def race_at(proxy):
    def race(marker, first, second):
        is_held, is_released = threading.Event(), threading.Event()

        def hold(request):
            if request[4:6] == b"\0\0" and marker in request:
                is_held.set()
                is_released.wait()

        proxy.inspect = hold
        with ThreadPoolExecutor(1) as pool:
            slow = pool.submit(first)
            try:
                wait_for(lambda: is_held.is_set() or slow.done(), "a Produce request", TIMEOUT)
                check(is_held.is_set(), lambda: f"nothing has been written: {slow.result()}")
                fast = second()
            finally:
                is_released.set()
            return slow.result(), fast

    return race


def racing_writers(kind="ottla", other_program=None):
    broker = Broker(kind, extra=SMALL)
    proxy = Proxy(broker)
    with broker.start(), Process(proxy.address) as slow, Process(broker.bootstrap, other_program) as fast:
        create_data(broker.bootstrap)

        def story(topic):
            # The first two also race to create the topic.
            with ThreadPoolExecutor(4) as pool:
                list(pool.map(lambda n: topic.put((slow, fast)[n % 2], n), range(4)))
            for process in (slow, fast):
                topic.expect(process, set(range(4)), "after four changes at once")
            if topic.is_guarded:
                topic.conflict(slow, fast, race_at(proxy))

        # The previous release has no views.
        for_each(story, [topic for topic in TOPICS if not (other_program and isinstance(topic, Catalog))])


@case(seconds=600, needs=())
def no_writer_undoes_another():
    racing_writers()


if __name__ == "__main__":
    main()
