# The suite's dependencies and build tools: large, but they change rarely.
ARG PYTHON
FROM ${PYTHON}
USER root
# the agent needs nft for partitions, and strace for a slow disk
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends nftables strace \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
WORKDIR /suite
COPY pyproject.toml /suite/
RUN python -c 'import tomllib; project = tomllib.load(open("pyproject.toml", "rb")); \
      print(*project["build-system"]["requires"], *project["project"]["dependencies"], sep="\n")' >/tmp/requirements \
 && pip install --requirement /tmp/requirements \
 && rm /tmp/requirements
USER 10001:10001
