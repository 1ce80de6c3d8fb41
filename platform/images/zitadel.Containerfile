# Adds the user's own copy of ZITADEL to the identity image, whose Python runs its start script.
# The licence is AGPL-3.0: add its text and offer its source before you pass this image on.
ARG BASE
FROM ${BASE}
COPY zitadel /usr/local/bin/zitadel
ENTRYPOINT ["zitadel"]
