title: One identity node signs with an old key
patches: # the second node ignores the stored key and creates a new one
  - {file: platform/identity/zitadel_standin/keys.py, old: "if found:", new: "if False:"}
suite: identity
breaks: identity/every-node-publishes-the-same-keys-and-description
because: assert False
