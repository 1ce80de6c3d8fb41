"""What `helm upgrade` would do to an installed earlier version of a chart, for `--upgrade-from`."""
