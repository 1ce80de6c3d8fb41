# The user's own build of ZITADEL's Login v2, with their Node.js and kubectl, for ZITADEL's chart without a registry.
# A script stands in for wait4x, with which that chart waits for ZITADEL.
ARG BASE
FROM ${BASE}
USER root
COPY local /usr/local
COPY app /app
RUN printf '#!/bin/sh\nuntil curl --fail --silent --max-time 5 "$2"; do sleep 1; done\n' >/usr/local/bin/wait4x \
 && chmod 755 /usr/local/bin/wait4x && node --version
WORKDIR /app
ENV HOSTNAME=:: PORT=3000 NODE_ENV=production
USER 10001:10001
ENTRYPOINT ["sh", "/app/entrypoint.sh", "node", "apps/login/server.js"]
