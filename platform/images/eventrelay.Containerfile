# The event relay and its consumer.
ARG PYTHON
FROM ${PYTHON}
USER root
COPY pyproject.toml README.md /src/
COPY eventrelay /src/eventrelay
RUN PIP_CONSTRAINT=/opt/constraints.txt pip install /src && rm -rf /src
USER 10001:10001
