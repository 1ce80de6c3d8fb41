# The ZITADEL stand-in of platform/identity, under a name that says so in the report.
# Base: identity
ARG BASE
FROM ${BASE}
CMD ["python", "-m", "zitadel_standin"]
