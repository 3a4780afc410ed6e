"""SQL text as a tree that knows its simpler forms, so that a failing statement can be minimized."""

from dataclasses import dataclass


@dataclass(eq=False)
class Parameter:
    type: str
    values: list  # for each execution; None is NULL


class Text:
    """Pieces in a row, each a string, a Parameter or a Text. Any one of `simpler` may replace them all."""

    def __init__(self, *pieces, simpler=()):
        self.pieces, self.simpler = list(pieces), list(simpler)

    def parts(self):
        return self.pieces

    def candidates(self):
        """Shorter values for `pieces`."""
        return [[one] for one in self.simpler if self.pieces != [one] and len(render(one)) < len(render(self))]


class Joined(Text):
    """A list, of which all items but one may go."""

    def __init__(self, separator, items):
        super().__init__(*items)
        self.separator = separator

    def parts(self):
        return [part for item in self.pieces for part in (self.separator, item)][1:]

    def candidates(self):
        return [self.pieces[:at] + self.pieces[at + 1:] for at in range(len(self.pieces))] if len(self.pieces) > 1 else []


def optional(*pieces):
    return Text(*pieces, simpler=[""])


def separated(separator, items):
    """A list that must stay whole."""
    return Text(*Joined(separator, items).parts())


def render(piece, parameters=None):
    """Appends the parameters that it finds to `parameters`."""
    parameters = [] if parameters is None else parameters
    if isinstance(piece, Text):
        return "".join(render(part, parameters) for part in piece.parts())
    if isinstance(piece, Parameter):
        if piece not in parameters:
            parameters.append(piece)
        return f"${parameters.index(piece) + 1}"
    return piece


def minimize(root, still_fails, attempts):
    """Simplifies `root` in place. `still_fails` must be false for a text that is not valid."""
    def simplify(node):
        nonlocal attempts
        changed, before = False, None
        while before is not node.pieces:
            before = node.pieces
            for candidate in node.candidates():
                node.pieces, attempts = candidate, attempts - 1
                if attempts >= 0 and still_fails():
                    changed = True
                    break
                node.pieces = before
        return any([changed, *(simplify(piece) for piece in node.pieces if isinstance(piece, Text))])

    while simplify(root):
        pass
