"""The random choices behind one statement, made so that a statement that fails can be shrunk.

A choice belongs to a place in the statement's tree, and its first option is the simplest. Simplifying one choice leaves the rest of
the tree as it was. A shrunk statement still comes from the generator, so it still has only one right answer."""

import collections
import functools
import random


class Choices:
    """simplified: the places whose choice is the first option. made: the places with any other choice, in their order."""

    def __init__(self, seed, simplified=()):
        self.simplified, self.made = set(simplified), []
        self.path, self.counts = str(seed), collections.Counter()

    def enter(self, name):
        self.counts[self.path, name] += 1
        return f"{self.path}/{name}{self.counts[self.path, name]}"

    def pick(self, options):
        place = self.enter("")
        index = 0 if place in self.simplified else random.Random(place).randrange(len(options))
        if index:
            self.made.append(place)
        return options[index]

    def chance(self, percent):
        """The simplest outcome is False."""
        return self.pick([False] * (100 - percent) + [True] * percent)


def production(method):
    """For a method of Choices that makes one node of the tree."""

    @functools.wraps(method)
    def within_node(self, *args, **named):
        parent, self.path = self.path, self.enter(method.__name__)
        try:
            return method(self, *args, **named)
        finally:
            self.path = parent

    return within_node


def shrink(generate, still_fails, tries):
    """generate(simplified) returns a statement and its `made`. Returns the shortest statement found that still fails."""
    simplified, tried = [], set()
    best, made = generate(simplified)
    while tries and (untried := [place for place in made if place not in tried]):
        tried.add(untried[0])
        candidate, its_made = generate([*simplified, untried[0]])
        if len(candidate.text) >= len(best.text):
            continue

        tries -= 1
        if still_fails(candidate):
            best, made = candidate, its_made
            simplified.append(untried[0])
    return best
