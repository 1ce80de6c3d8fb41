# The ZITADEL stand-in, with OpenBao's agent to fetch its secrets.
ARG OPENBAO
ARG PYTHON
FROM ${OPENBAO} AS openbao
# podman removes its stages at the end, and a stage without instructions would be the original image.
USER root

FROM ${PYTHON}
USER root
COPY --from=openbao /usr/local/bin/bao /usr/local/bin/bao
COPY pyproject.toml /src/
COPY zitadel_standin /src/zitadel_standin
RUN PIP_CONSTRAINT=/opt/constraints.txt pip install /src && rm -rf /src
USER 10001:10001
