"""What the scripts beside it share: the ratio of two things that were measured in turns."""

import math
import statistics
from collections.abc import Iterable


def ratio(firsts: Iterable[float], seconds: Iterable[float]) -> str:
    """The geometric mean of second / first, with its 95 % interval."""
    logs = [math.log(second / first) for first, second in zip(firsts, seconds)]
    # Student's t for 95 %, to within 2 % from five pairs on.
    t = 1.96 + 2.4 / (len(logs) - 1) + 3 / (len(logs) - 1) ** 2
    mean, error = statistics.mean(logs), t * statistics.stdev(logs) / math.sqrt(len(logs))
    return f"{math.exp(mean):.3f} ({math.exp(mean - error):.3f} to {math.exp(mean + error):.3f})"
