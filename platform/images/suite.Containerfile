# The suite, which runs as a Job in the cluster that it tests: a small layer on top of its dependencies.
ARG BASE
FROM ${BASE}
USER root
COPY . /suite
RUN pip install --no-deps --no-build-isolation --editable . \
 && mkdir -p reports/runs && chown 10001:10001 reports/runs
# Compile now, because the code's folder is read-only later: otherwise each process would compile all modules and tests.
RUN python -m compileall -q chaosblink platform/blinkchamber platform/eventrelay \
 && PYTHONDONTWRITEBYTECODE= pytest -q --collect-only -p no:cacheprovider suites >/dev/null
USER 10001:10001
