# The suite's dependencies and build tools: large, but they change rarely.
ARG PYTHON
FROM ${PYTHON}
USER root
# the agent needs nft for partitions, tc for a slow link, and strace for a slow disk
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends iproute2 nftables strace \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
WORKDIR /suite
COPY requirements.txt /tmp/
RUN PIP_CONSTRAINT=/opt/constraints.txt pip install --requirement /tmp/requirements.txt && rm /tmp/requirements.txt
# the conformance suite renders the chart
COPY helm /usr/local/bin/helm
USER 10001:10001
