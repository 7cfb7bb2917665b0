"""SELECT's grammar as psql's help has it. It gives the lists of clauses, FROM items and grouping elements, and it spells each of them."""

import re
import subprocess
import typing

from lib.postgres import find_programs

TOKEN = re.compile(r"\[,? ?\.\.\.\]|\w+|\S")
CLOSERS = {"[": "]", "{": "}", "(": ")"}


class Group(typing.NamedTuple):
    """bracket: "[" for what is optional, "{" for a choice, "(" for SQL's own brackets. An alternative is a list of words and groups."""

    bracket: str
    alternatives: list


def parse(tokens, bracket="{"):
    """tokens: an iterator. Signs of repetition are dropped, since a list is filled in as a whole."""
    alternatives = [[]]
    for token in tokens:
        if token == CLOSERS[bracket]:
            break
        if token == "|":
            alternatives.append([])
        elif "..." not in token:
            alternatives[-1].append(parse(tokens, token) if token in CLOSERS else token)
    return Group(bracket, alternatives)


def words_of(node):
    if isinstance(node, str):
        return [node]
    return [word for alternative in node.alternatives for part in alternative for word in words_of(part)]


def outline(node):
    """The words that a form cannot do without. They serve as its name."""
    if isinstance(node, str):
        return node
    inner = " ".join(filter(None, map(outline, node.alternatives[0])))
    return {"[": "", "{": inner, "(": f"({inner})"}[node.bracket]


def forms_in(paragraph):
    """A line that is indented further continues the one before it."""
    return [parse(iter(TOKEN.findall(text))) for text in re.split(r"\n {4}(?=\S)", paragraph)]


class Synopsis:
    """clauses: by their first keyword. from_items, grouping_elements: by their outline."""

    def __init__(self, port):
        command = [f"{find_programs('15')}/psql", "-X", "-h", "127.0.0.1", "-p", str(port), "-U", "ottla", "-c", r"\h SELECT"]
        text = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True, env={"LC_ALL": "C"}).stdout
        main, _, items, _, elements, _, with_query, table, _ = text.partition("Syntax:\n")[2].strip().split("\n\n")

        self.clauses = {}
        for line in [*main.splitlines(), table]:
            form = parse(iter(TOKEN.findall(line)))
            if line.lstrip().startswith("["):
                form = Group("{", form.alternatives[0][0].alternatives)
            self.clauses[words_of(form)[0]] = form
        self.from_items = {outline(form): form for form in forms_in(items)}
        self.grouping_elements = {outline(form): form for form in forms_in(elements)}
        (self.with_query,) = forms_in(with_query)

    def keywords(self):
        forms = [*self.clauses.values(), *self.from_items.values(), *self.grouping_elements.values(), self.with_query]
        return {word for form in forms for word in words_of(form) if word.isupper()}


def spell(form, choices, **given):
    """One sentence of a form. `given` has the text of a placeholder, or a list with one for each of its uses. It has True for a keyword
    that must appear, and False for one that must not. All other keywords are left to chance."""

    def is_possible(node):
        if isinstance(node, str):
            return bool(given.get(node, not node.islower()))
        return node.bracket == "[" or any(all(map(is_possible, alternative)) for alternative in node.alternatives)

    def write(node):
        if isinstance(node, str):
            text = given[node] if node.islower() else node
            return text.pop(0) if isinstance(text, list) else text

        possible = [alternative for alternative in node.alternatives if all(map(is_possible, alternative))]
        wanted = [alternative for alternative in possible if any(map(given.get, words_of(Group("{", [alternative]))))]
        chosen = choices.pick(wanted or [[]] * (node.bracket == "[") + possible)
        text = " ".join(filter(None, map(write, chosen)))
        return f"({text})" if node.bracket == "(" else text

    return write(form)
