"""`python -m chaosblink`: the command line, as the pytest plugin starts it."""

from chaosblink.cli import main
from chaosblink.runs import for_pytest

if __name__ == "__main__":
    for_pytest.end_with_it()
    main(prog_name="chaosblink")
