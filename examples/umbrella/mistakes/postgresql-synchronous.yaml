# A primary that is cut off from its standbys goes on committing.
postgresql:
  synchronous: false
redis: {enabled: false}
openbao: {enabled: false}
zitadel: {enabled: false}
