name: ${component}-upgrade
description: Helm gives the release the `values` of the file's `configuration`, and then rolls it back.
ends: after-its-steps
steps:
  - name: upgrade the release
    action: upgrade
    arguments: {victim: "${component}/*", values: "${values}"}
  - name: ${component} is redundant with it
    probe: becomes_redundant
    arguments: {component: "${component}", within: 60}
