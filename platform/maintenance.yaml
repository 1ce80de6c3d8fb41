# What BlinkChamber promises during `chaosblink watch`, in the keys of a platform file. Each interruption gets the bound
# that promises.yaml has for a rolling restart of that store, and no acknowledged write may be lost.
vault: {back_within: 10s}
postgresql: {back_within: 15s}
redis: {back_within: 10s}
identity: {back_within: 15s}
