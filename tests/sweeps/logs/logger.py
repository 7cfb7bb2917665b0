"""What the sweep asks of a program that writes a log."""

import os

# Python's names and Java's. The agent turns UTF-16 and UTF-32 into UTF-8, and leaves other bytes as they are.
ENCODINGS = {"utf-8": "UTF-8", "latin-1": "ISO-8859-1", "shift_jis": "Shift_JIS", "utf-16": "UTF-16", "utf-16-le": "UTF-16LE",
             "utf-16-be": "UTF-16BE", "utf-32": "UTF-32"}
FILE_CHARACTERS = 4096  # in a file that is rotated by size


class Logger:
    """A subclass draws its set-up from the dice, opens the log, and sets `patterns`."""

    patterns = ()  # what people would give the agent; a case takes one
    options = ()  # of the agent
    encoding = "utf-8"
    rotates = True
    keeps_order = True  # its files show in which order they were written

    def __init__(self, dice, folder):
        self.dice, self.folder = dice, folder

    def path(self, name):
        return os.path.join(self.folder, name)

    def pick_encoding(self, *more):
        self.encoding = self.dice.pick("encoding", ["utf-8"] * 6 + [*ENCODINGS, *more])

    def unit_bytes(self):
        return {"utf-16": 2, "utf-32": 4}.get(self.encoding[:6], 1)

    def file_bytes(self):
        return FILE_CHARACTERS * self.unit_bytes()

    def write_configuration(self, name, text):
        path = os.path.join(os.path.dirname(self.folder), name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        os.chmod(path, 0o644)
        return path

    def log(self, lines):
        """Returns when they are in a file. A compression may still be running."""
        raise NotImplementedError

    def pass_time(self):
        """A log that is rotated by time is rotated now, or with its next line."""

    def close(self):
        raise NotImplementedError
