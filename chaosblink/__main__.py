"""`python -m chaosblink`: the command line, as the pytest plugin starts it."""

from chaosblink.cli import main

if __name__ == "__main__":
    main(prog_name="chaosblink")
