apiVersion: v2
name: zitadel
description: A stand-in for ZITADEL, with the labels and the administrator's Secret of ZITADEL's own chart
version: 1.0.0
