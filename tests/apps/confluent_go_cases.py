"""confluent-kafka-go's serializers, in the story of tests/clients/schemas. It is here because its modules take minutes to fetch
and build."""

import os

from clients.schemas.cases import converse
from lib.case import case, main


@case(seconds=120, needs=["python", "confluent_go"])
def serializers():
    converse([os.environ["CONFLUENT_GO"]])


if __name__ == "__main__":
    main()
