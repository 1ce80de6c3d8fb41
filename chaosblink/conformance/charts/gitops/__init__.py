"""Renders the charts that Argo CD and Flux would install for the objects in manifests."""
