"""Warming up servers whose code is compiled while they run."""

from collections.abc import Callable

TOLERANCE = 1.05


def until_steady(rate: Callable[[], float], runs_min: int, runs_max: int) -> int:
    """Repeats a load until two runs in a row are at most 5 % faster than the best before them. Returns the number of runs."""
    rates: list[float] = []
    while len(rates) < max(runs_min, 3) or max(rates[-2:]) > TOLERANCE * max(rates[:-2]):
        if len(rates) == runs_max:
            raise RuntimeError(f"The rate is still rising after {runs_max} runs: {rates}")
        rates.append(rate())
    return len(rates)
