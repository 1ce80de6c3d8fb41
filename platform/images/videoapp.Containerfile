# The video application, with ffmpeg to convert films.
ARG PYTHON
FROM ${PYTHON}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends ffmpeg \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
COPY pyproject.toml README.md /src/
COPY videoapp /src/videoapp
RUN PIP_CONSTRAINT=/opt/constraints.txt pip install /src && rm -rf /src
USER 10001:10001
