"""pgcli's completer on the tables of tools_slow_cases.py, filled as at pgcli's start. The argument is the port."""

import sys

from pgcli.completion_refresher import CompletionRefresher
from pgcli.pgcompleter import PGCompleter
from pgcli.pgexecute import PGExecute
from prompt_toolkit.document import Document

session = PGExecute("ottla", "ottla", "", "127.0.0.1", sys.argv[1])
completer = PGCompleter(smart_completion=True)
for refresh in CompletionRefresher.refreshers.values():
    refresh(completer, session)

for typed, wanted in {"select * from ord": "orders", "select * from dea": "dear", "select * from latest.cu": "customers",
                      "select * from customers where na": "name", "select * from dear d where d.am": "amount",
                      "select pg_catalog.date_bi": "date_bin"}.items():  # fmt: skip
    offered = [completion.text.strip('"').partition("(")[0] for completion in completer.get_completions(Document(typed), None)]
    assert wanted in offered, (typed, offered)
print("done")
