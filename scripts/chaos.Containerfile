# Debian with all that `make chaos` installs. It has no code of ours, so it stays valid while the checkout changes.
ARG BASE
FROM ${BASE}
COPY packages /tmp/packages
RUN /tmp/packages/scripts/install-packages.sh ca-certificates git make && apt-get clean
COPY constraints.txt /tmp/
ENV VENV=/opt/tox UV_LINK_MODE=copy
# The last installation only fills uv's cache, from which tox makes its environment.
RUN python3 -m venv $VENV \
 && $VENV/bin/pip install --quiet --no-cache-dir --constraint /tmp/constraints.txt tox tox-uv \
 && $VENV/bin/uv pip install --quiet --system-certs --target /tmp/all --requirement /tmp/constraints.txt \
 && rm -r /tmp/all
