"""What every other package needs of its machine: files, child processes, the environment and the terminal."""
