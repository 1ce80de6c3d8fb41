"""The child processes of a run, and the address book through which they follow servers that move."""
