# Keycloak, built ahead for PostgreSQL. Its distribution is in the context.
# Base: base
ARG BASE
FROM ${BASE}
USER root
# Java's package links to manual pages, whose folder a slim Debian does not have.
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends openjdk-17-jre-headless \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
ADD keycloak-quarkus-dist-*.tar.gz /opt/
# The optimizing compiler and a parallel collector would use more CPU than the logins of a test.
ENV JAVA_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xms256m -Xmx512m -XX:MetaspaceSize=192m -XX:-UsePerfData \
-XX:+ExitOnOutOfMemoryError -Dfile.encoding=UTF-8"
RUN mv /opt/keycloak-* /opt/keycloak \
 && /opt/keycloak/bin/kc.sh build --db=postgres --health-enabled=true \
 && install -d -o 10001 -g 10001 /opt/keycloak/data /opt/keycloak/data/import
USER 10001:10001
ENTRYPOINT ["/opt/keycloak/bin/kc.sh"]
