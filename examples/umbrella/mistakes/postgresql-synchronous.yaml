# A primary that is cut off from its standbys goes on committing.
postgresql:
  synchronous: false
