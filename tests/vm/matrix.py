"""The combinations that the tests run in."""

from itertools import product

import pytest

from data import Data
from kernels import RELEASES
from set_up import SetUp
from volumes import FORMAT

# Each is a kernel, a file system, a number of nodes and a scenario.
MATRIX = list(product(RELEASES, FORMAT, [1, 3], [Data, SetUp]))

# scripts/test all boots only the newer kernel.
each_kernel = pytest.mark.parametrize("kernel", [pytest.param("6.1", marks=pytest.mark.long), "6.12"])
